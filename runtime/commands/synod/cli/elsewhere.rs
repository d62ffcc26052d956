//! `synod run --on NODE` and `--standby N`: agents on other members of a space.

use super::space_setup::SpaceSetup;
use synod_api::{AgentInfo, PlaceRequest, Placed, RunRequest};
use synod_cli::{Client, Failure, Global, Verdict};
use synod_verbs::lines;

/// Runs the agent on another member of its space. Without `on` it runs here, and others only stand by.
pub(super) async fn run(
    client: &Client,
    global: &Global,
    mut request: RunRequest,
    setup: SpaceSetup,
    on: Option<String>,
    standby: u64,
) -> Result<Verdict, Failure> {
    setup.apply(client, &mut request).await?;
    let author = std::env::var("USER").ok().filter(|user| !user.is_empty());
    let place = PlaceRequest { run: request, on, standby, author };
    let placed: Placed = client.post("/v1/agents/place", &place).await?;
    lines::print_warnings(&placed.agent.warnings);
    let mut out = global.out();
    if out.is_json() {
        out.json(&placed)?;
        return Ok(Verdict::Yes);
    }
    let Placed { node, agent: AgentInfo { name, space, state, .. }, standby } = placed;
    // It may have run on another node before.
    let verb = if state == "standby" { "stands by" } else { "runs" };
    let mut line = format!("agent {name} {verb} in space {space}, on {node}");
    if !standby.is_empty() {
        line = format!("{line}, and stands by on {}", standby.join(", "));
    }
    out.line(line)?;
    Ok(Verdict::Yes)
}
