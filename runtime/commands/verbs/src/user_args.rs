//! The flags `--as` and `--claim`, by which an administrator acts as a user.

use clap::Args;
use serde_json::Value;
use std::time::Duration;
use synod_api::{ActAs, ExportInfo, Status};
use synod_cli::{Client, Failure, by_name, units};
use tokio::time::{Instant, sleep};

/// How long an agent that is starting may take to make its exports known.
const START_TIMEOUT: Duration = Duration::from_secs(30);
const INTERVAL: Duration = Duration::from_millis(50);

#[derive(Clone, Debug, Args)]
pub(crate) struct UserArgs {
    /// Act as this user, whom the program sees in caller(user(Name)); only for administrators, and logged
    #[arg(long = "as", env = "SYNOD_AS_USER", value_name = "NAME", hide_env = true)]
    user: Option<String>,
    /// Give that user a claim with a text value, or with any value as NAME:=JSON; may be repeated
    #[arg(long, env = "SYNOD_AS_CLAIM", value_name = "NAME=TEXT", hide_env = true,
          requires = "user", value_parser = units::claim)]
    claim: Vec<(String, Value)>,
}

impl UserArgs {
    pub(crate) fn into_request(self) -> Option<ActAs> {
        let claims = by_name("--claim", self.claim).into_iter().collect();
        self.user.map(|user| ActAs { user, claims })
    }
}

/// Whether an agent exports anything `to(users)`. Without a name, any agent of the space counts.
pub(crate) async fn has_users(
    client: &Client,
    space: &str,
    agent: Option<&str>,
) -> Result<bool, Failure> {
    let is_meant =
        |name: &str| agent.is_none_or(|it| it.split('@').next() == name.split('@').next());
    let is_for_users = |export: &ExportInfo| export.to.iter().any(|to| to == "users");
    let deadline = Instant::now() + START_TIMEOUT;
    loop {
        let Status { mut agents, .. } = client.get("/v1/status").await?;
        agents.retain(|it| it.space == space && is_meant(&it.name));
        if agents.is_empty() {
            break;
        }
        if agents.iter().all(|it| it.state != "starting") || Instant::now() >= deadline {
            return Ok(agents.iter().flat_map(|it| &it.exports).any(is_for_users));
        }
        sleep(INTERVAL).await;
    }
    let Status { whole, .. } = client.get("/v1/status?whole=true").await?;
    let agents = whole.iter().filter(|it| it.space == space).flat_map(|it| &it.agents);
    Ok(agents.filter(|it| is_meant(&it.name)).flat_map(|it| &it.exports).any(is_for_users))
}
