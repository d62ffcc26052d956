//! `synod outcome ID`.

use super::broadcast;
use super::space_arg::SpaceArg;
use clap::Args;
use synod_cli::client::block_on;
use synod_cli::{CallError, Failure, Global, Verb, Verdict, encode, units};

/// The verb `outcome`.
pub static OUTCOME: Verb = Verb {
    path: &["outcome"],
    command: || Outcome::augment_args(clap::Command::new("outcome")),
    run: |given, global| block_on(Verb::parse::<Outcome>(given)?.run(global)),
    examples: &[("outcome", &["synod outcome 12-1"])],
};

/// Check whether a write with an unknown outcome was committed
///
/// Exits with 0 if the transaction was committed, with 1 if it was refused or is still unknown, and with 2 if no leader
/// is reachable. An unknown transaction can still commit later, if a network or a disk is delaying it.
#[derive(Debug, Args)]
pub(crate) struct Outcome {
    /// Id of the transaction, as printed by the command that proposed it
    #[arg(value_parser = units::id)]
    id: String,
    #[command(flatten)]
    space: SpaceArg,
}

impl Outcome {
    pub(crate) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let client = global.client()?;
        let path = format!("/v1/outcome/{}{}", encode(&self.id), self.space.as_query());
        let outcome: synod_api::Outcome = client.get(&path).await.map_err(CallError::or_no)?;
        broadcast::print(&mut global.out().for_verdict(), &outcome)?;
        let is_committed = matches!(outcome, synod_api::Outcome::Committed { .. });
        Ok(if is_committed { Verdict::Yes } else { Verdict::No })
    }
}
