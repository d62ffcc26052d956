//! `synod agent invariants`.

use super::space_arg::SpaceArg;
use clap::Args;
use synod_api::{DropInvariants, InvariantInfo};
use synod_cli::{Client, Failure, Global, Table, Verdict, say};

/// List the invariants of a space, or drop those of a retired agent
///
/// An invariant applies to all writers, even while its agent is stopped. To drop an invariant of a running agent,
/// remove it from the program and reload the agent.
#[derive(Debug, Args)]
pub(crate) struct Invariants {
    /// Drop all invariants of this agent, which must not be running on any node
    #[arg(long, value_name = "AGENT")]
    drop: Option<String>,
    #[command(flatten)]
    space: SpaceArg,
}

impl Invariants {
    pub(crate) async fn run(self, client: &Client, global: &Global) -> Result<Verdict, Failure> {
        let all: Vec<InvariantInfo> = match self.drop {
            None => client.get(&format!("/v1/invariants{}", self.space.as_query())).await?,
            Some(agent) => {
                let request = DropInvariants { agent, space: self.space.space };
                let dropped = client.post("/v1/invariants/drop", &request).await?;
                say(format_args!("synod: these invariants are dropped"));
                dropped
            }
        };
        let mut table = Table::new(["AGENT", "GUARDS", "INVARIANT"]);
        all.iter()
            .for_each(|it| table.row([it.agent.clone(), it.guards.join(" "), it.text.clone()]));
        table.answer(&all, &mut global.out())
    }
}
