//! What `synod run` does while it shows an agent's output, whether the node is in this process or another.

use super::watch::Watch;
use std::path::Path;
use std::time::Duration;
use synod_api::{AgentInfo, Reloaded, RunRequest};
use synod_cli::{Failure, Verdict};

/// All lines that a program has printed before its log is followed.
pub(super) const MAX_EARLIER_LINES: usize = usize::MAX;
/// The interval at which is checked whether an agent is back.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Whether an agent has been restarted.
pub(super) fn is_there(agents: &[AgentInfo], name: &str) -> bool {
    agents.iter().any(|agent| agent.name == name && is_alive(agent))
}

/// Whether an agent is about to run again, as during the swap with its rebuild.
pub(super) fn is_starting(agents: &[AgentInfo], name: &str) -> bool {
    agents.iter().any(|agent| agent.name == name && agent.state == "starting")
}

pub(super) fn is_alive(agent: &AgentInfo) -> bool {
    matches!(&*agent.state, "running" | "standby" | "waiting" | "paused")
}

pub(super) fn watch(request: &RunRequest, is_watched: bool) -> Result<Option<Watch>, Failure> {
    is_watched.then(|| Watch::new(Path::new(&request.program))).transpose()
}

/// Reloads the program whenever it is saved, if it is watched. Returns only errors.
pub(super) async fn reload_if<R>(watch: Option<Watch>, reload: impl Fn() -> R) -> Failure
where
    R: Future<Output = Result<Reloaded, Failure>>,
{
    match watch {
        Some(mut watch) => watch.reload_on_change(reload).await,
        None => std::future::pending().await,
    }
}

/// Returns the result of an agent whose log has ended.
pub(super) fn verdict(agents: &[AgentInfo], name: &str) -> Result<Verdict, Failure> {
    match agents.iter().find(|agent| agent.name == name) {
        Some(AgentInfo { state, why, .. }) if state == "failed" => {
            let why = why.as_deref().unwrap_or("see `synod agent logs`");
            Err(Failure::error(format!("agent {name} failed: {why}")))
        }
        _ => Ok(Verdict::Yes),
    }
}
