//! `synod outcome ID`.

use super::broadcast;
use super::space_arg::SpaceArg;
use clap::Args;
use synod_cli::{CallError, Failure, Global, Verdict, encode, units};

/// Ask how a transaction ended whose outcome was unknown
#[derive(Debug, Args)]
#[command(
    after_help = "Exits 0 if it was committed, 1 if it was refused or is not known, and 2 if no leader can be asked. \
One that is not known can still be committed, as long as a network or a disk holds it up."
)]
pub(crate) struct Outcome {
    /// Its id, as the command that proposed it printed it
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
