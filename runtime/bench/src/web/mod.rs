//! `synod bench web`: the API over the network.

mod change;
mod goals;
mod node;
mod pages;
mod socket;
mod transfers;

use crate::node::Folder;
use crate::report::Report;
use clap::{Args, ValueEnum};
use synod_cli::{Failure, units};

/// The program whose facts clients follow.
const ACCOUNTS: &str = include_str!("accounts.pl");

/// The API over the network: how soon live answers change, alone and among many; what open pages cost;
/// and transfers between accounts, beside PostgreSQL and SQLite behind an HTTP server if these are
/// installed
#[derive(Debug, Args)]
pub(crate) struct Web {
    /// Only this part; may be repeated
    #[arg(long, env = "SYNOD_ONLY", value_enum, value_name = "PART", hide_env = true)]
    only: Vec<Part>,
    /// Writes one at a time, of each kind
    #[arg(long, env = "SYNOD_SINGLE", value_name = "N", default_value = "2k",
          value_parser = units::count, hide_env = true)]
    single: u64,
    /// Live goals at once
    #[arg(long, env = "SYNOD_GOALS", value_name = "N", default_value = "1k",
          value_parser = units::count, hide_env = true)]
    goals: u64,
    /// Events at full speed, with live goals and as many without
    #[arg(long, env = "SYNOD_COUNT", value_name = "N", default_value = "300k",
          value_parser = units::count, hide_env = true)]
    count: u64,
    /// Events a second while the changes of live answers are measured
    #[arg(long, env = "SYNOD_RATE", value_name = "N", default_value = "10k",
          value_parser = units::count, hide_env = true)]
    rate: u64,
    /// Open pages
    #[arg(long, env = "SYNOD_PAGES", value_name = "N", default_value = "1k",
          value_parser = units::count, hide_env = true)]
    pages: u64,
    /// Clients that make transfers, each one at a time
    #[arg(long, env = "SYNOD_CLIENTS", value_name = "N", default_value_t = 64, hide_env = true)]
    clients: usize,
    /// Accounts
    #[arg(long, env = "SYNOD_ACCOUNTS", value_name = "N", default_value = "100k",
          value_parser = units::count, hide_env = true)]
    accounts: u64,
    /// How long events are written at the rate, pages are open, and each kind of transfer is made
    #[arg(long, env = "SYNOD_TIME", value_name = "TIME", default_value = "10s",
          value_parser = units::milliseconds, hide_env = true)]
    time: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Part {
    /// A write until a live answer changes
    Change,
    /// Many live goals among many writes
    Goals,
    /// Open pages of the console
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
