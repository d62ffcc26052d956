//! Transfers between accounts, as SpacetimeDB's benchmark `keynote-2` makes them: by an agent, and by databases behind an
//! HTTP server. Each is acknowledged when it is on disk.

mod bank;
mod choice;
mod server;

use super::Web;
use super::node::WebNode;
use crate::clients::{Turns, at_once};
use crate::latency::Load;
use crate::node::Folder;
use crate::postgres::Postgres;
use crate::report::Report;
use crate::rivals::{node_runs, without};
use crate::stream::Stream;
use bank::{Bank, Kind};
use choice::Choice;
use fastrand::Rng;
use server::Server;
use std::ffi::OsStr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_cli::Failure;
use synod_term::Term;

const PROGRAM: &str = include_str!("transfer.pl");
const POSTGRES: (&str, &str) = ("postgres.mjs", include_str!("postgres.mjs"));
const SQLITE: (&str, &str) = ("sqlite.mjs", include_str!("sqlite.mjs"));
/// What each account holds at first: so much that no transfer is refused.
const BALANCE: u64 = 1_000_000;
/// How the accounts are chosen, with the exponent of Zipf's law.
const CHOICES: [(&str, f64); 2] = [("uniform", 0.0), ("Zipf 1.5", 1.5)];
/// The part of the time that is not measured, before the rest.
const WARM_UP: f64 = 0.2;
/// Transactions at a time that open the accounts.
const IN_FLIGHT: usize = 4;

/// Measures all that are installed, one after the other.
pub(super) async fn run(web: &Web, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
    let accounts = web.accounts.max(2);
    let choices = CHOICES.map(|(name, exponent)| (name, Arc::new(Choice::new(accounts, exponent))));
    let mut measure = Measure { web, accounts, choices, ours: Vec::new() };
    let node = WebNode::start(folder, 4, PROGRAM).await?;
    let account = |n| Term::structure("account", [Term::integer(n), Term::integer(BALANCE)]);
    let mut stream = Stream::open(&node.node.client).await?;
    stream.write_facts(accounts, IN_FLIGHT, account, |_| {}).await?;
    let bank = Bank { client: node.client()?, kind: Kind::Rpc };
    measure.ours = measure.run("an agent", &bank, report).await?;
    for (name, kind) in [("an agent, with keys", Kind::Keyed), ("an agent, by goals", Kind::Agent)]
    {
        measure.run(name, &Bank { kind, ..bank.clone() }, report).await?;
    }
    node.node.stop().await?;

    let (count, balance) = (accounts.to_string(), BALANCE.to_string());
    let [count, balance] = [&count, &balance].map(OsStr::new);
    if node_runs("new (require('better-sqlite3'))(':memory:')") {
        let file = folder.path().join("sqlite.db");
        let server = Server::start(folder, SQLITE, &[file.as_os_str(), count, balance])?;
        let bank = Bank { client: server.client.clone(), kind: Kind::Server("/transfer") };
        measure.run("SQLite", &bank, report).await?;
    } else {
        let install = "install node and npm's better-sqlite3, and set NODE_PATH=$(npm root -g)";
        without("SQLite", install);
    }
    let postgres = match node_runs("require('pg')") {
        true => Postgres::start(folder, web.clients).await?,
        false => None,
    };
    if let Some(postgres) = postgres {
        let clients = web.clients.to_string();
        let arguments = [postgres.folder.as_os_str(), OsStr::new(&clients), count, balance];
        let server = Server::start(folder, POSTGRES, &arguments)?;
        for (name, path) in [("PostgreSQL", "/transfer"), ("PostgreSQL, a function", "/call")] {
            let bank = Bank { client: server.client.clone(), kind: Kind::Server(path) };
            measure.run(name, &bank, report).await?;
        }
    } else {
        let install = "install postgresql, node and npm's pg, and set NODE_PATH=$(npm root -g)";
        without("PostgreSQL", install);
    }
    Ok(())
}

/// What is the same for all.
struct Measure<'a> {
    web: &'a Web,
    accounts: u64,
    choices: [(&'static str, Arc<Choice>); 2],
    /// The rates of the agent, which others are compared with.
    ours: Vec<f64>,
}

impl Measure<'_> {
    /// Reports the rate of transfers for each choice of accounts, and returns it.
    async fn run(&self, name: &str, bank: &Bank, report: &mut Report) -> Result<Vec<f64>, Failure> {
        let mut rates = Vec::new();
        let time = Duration::from_millis(self.web.time);
        for (n, (which, choice)) in self.choices.iter().enumerate() {
            self.transfers(bank, choice, time.mul_f64(WARM_UP)).await?;
            let Load { mut latencies, rate } = self.transfers(bank, choice, time).await?;
            if bank.total().await? != Some(self.accounts * BALANCE) {
                return Err(Failure::error(format!("{name}: the sum of all balances has changed")));
            }
            let name = format!("{which}, {name}");
            report.figure(&format!("transfers, {name}"), rate, "transfers/s")?;
            report.figure(&format!("  p50, {name}"), latencies.quantile(0.5) / 1e3, "ms")?;
            report.figure(&format!("  p99, {name}"), latencies.quantile(0.99) / 1e3, "ms")?;
            if let Some(ours) = self.ours.get(n) {
                report.figure(&format!("  the agent's rate / {name}"), ours / rate, "times")?;
            }
            rates.push(rate);
        }
        Ok(rates)
    }

    /// Has all clients make transfers, each one at a time, and returns how long these took.
    async fn transfers(
        &self,
        bank: &Bank,
        choice: &Arc<Choice>,
        time: Duration,
    ) -> Result<Load, Failure> {
        let until = Instant::now() + time;
        let client = |n: usize, mut turns: Turns| {
            let (bank, choice) = (bank.clone(), Arc::clone(choice));
            async move {
                let (mut teller, mut random) = (bank.teller().await?, Rng::with_seed(n as u64));
                while Instant::now() < until {
                    turns.timed(teller.transfer(choice.pair(&mut random))).await?;
                }
                Ok(turns)
            }
        };
        at_once(self.web.clients.max(1), u64::MAX, client).await
    }
}
