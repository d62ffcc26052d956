//! `synod log show|tail|export|import|verify|repair`. The log is read from the node if it runs, otherwise from the data
//! folder.

mod entries;
mod events;
mod export;
mod import;
mod repair;
mod show;
mod source;
mod style;
mod tail;
mod target;
mod verify;

use clap::Subcommand;
pub use source::{Source, chunks, past, path};
use synod_cli::client::block_on;
use synod_cli::{Failure, Global, Verb, Verdict};

/// The verb `log`.
pub static LOG: Verb = Verb {
    path: &["log"],
    command: || Log::augment_subcommands(Verb::with_subcommands("log")),
    run: |given, global| block_on(Verb::parse::<Log>(given)?.run(global)),
    examples: &[
        ("log show", &["synod log show", "synod log show --fact 'account(alice, _)'"]),
        ("log tail", &["synod log tail"]),
        ("log export", &["synod log export bank.cbor", "synod log export --events bank.csv"]),
        ("log import", &["synod log import bank.cbor"]),
        ("log repair", &["synod log repair bank /mnt/gamma/spaces/bank"]),
        ("log verify", &["synod log verify"]),
    ],
};

/// Show, export, import, verify or repair the log of a space
#[derive(Debug, Subcommand)]
pub(crate) enum Log {
    Show(show::Show),
    Tail(tail::Tail),
    Export(export::Export),
    Import(import::Import),
    Verify(verify::Verify),
    Repair(repair::Repair),
}

impl Log {
    pub(crate) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        match self {
            Self::Show(show) => show.run(global).await,
            Self::Tail(tail) => tail.run(global).await,
            Self::Export(export) => export.run(global).await,
            Self::Import(import) => import.run(global).await,
            Self::Verify(verify) => verify.run(global),
            Self::Repair(repair) => repair.run(global),
        }
    }
}
