//! `synod bench web`: the API over the network.

mod change;
mod goals;
mod node;
mod pages;
mod restate;
pub(crate) mod rpc;
pub(crate) mod rules;
mod socket;
mod transfers;
mod turns;
pub(crate) mod workflows;

use crate::node::Folder;
use crate::report::Report;
use clap::{Args, ValueEnum};
use synod_cli::{Failure, units};

/// The program whose facts clients follow.
const ACCOUNTS: &str = include_str!("accounts.pl");

/// Measure the web API
///
/// Measures how soon the answers of live goals change, alone and among many goals; the cost of open pages; and
/// transfers between accounts. Compares the transfers with PostgreSQL and SQLite behind an HTTP server if they are
/// installed.
#[derive(Debug, Args)]
pub(crate) struct Web {
    /// Run only this part; may be repeated
    #[arg(long, value_enum, value_name = "PART")]
    only: Vec<Part>,
    /// Number of writes of each kind to make one at a time
    #[arg(long, value_name = "N", default_value = "2k", value_parser = units::count)]
    single: u64,
    /// Number of concurrent live goals
    #[arg(long, value_name = "N", default_value = "1k", value_parser = units::count)]
    goals: u64,
    /// Number of events to send at full speed, both with and without live goals
    #[arg(long, value_name = "N", default_value = "300k", value_parser = units::count)]
    count: u64,
    /// Events per second while changes of live answers are measured
    #[arg(long, value_name = "N", default_value = "10k", value_parser = units::count)]
    rate: u64,
    /// Number of open pages
    #[arg(long, value_name = "N", default_value = "1k", value_parser = units::count)]
    pages: u64,
    /// Number of clients, each of which makes one transfer at a time
    #[arg(long, value_name = "N", default_value_t = 64)]
    clients: usize,
    /// Number of accounts
    #[arg(long, value_name = "N", default_value = "100k", value_parser = units::count)]
    accounts: u64,
    /// Duration of each timed phase: events at --rate, open pages, and each kind of transfer
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = units::milliseconds)]
    time: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Part {
    /// Time from a write until a live answer changes
    Change,
    /// Many live goals during many writes
    Goals,
    /// Cost of open console pages
    Pages,
    /// Transfers between accounts
    Transfers,
}

impl Web {
    pub(crate) async fn run(self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        for part in Part::value_variants() {
            if !self.only.is_empty() && !self.only.contains(part) {
                continue;
            }
            match part {
                Part::Change => change::run(&self, folder, report).await?,
                Part::Goals => goals::run(&self, folder, report).await?,
                Part::Pages => pages::run(&self, folder, report).await?,
                Part::Transfers => transfers::run(&self, folder, report).await?,
            }
        }
        Ok(())
    }
}
