//! `synod bench transact`: Prolog transactions of an agent, one for each event.

use super::floor::Appends;
use super::load;
use super::node::{BenchNode, Folder};
use super::report::Report;
use clap::Args;
use synod_cli::{Failure, units};
use synod_term::Term;

const PROGRAM: &str = include_str!("total.pl");
/// Number of appends for the floor.
const APPENDS: u64 = 1000;
/// The part of the events that is handled before the sustained rate is measured.
const WARM_UP: f64 = 0.1;

/// Transactions of one agent: for each event it reads a fact, adds to it, and writes it back
#[derive(Debug, Args)]
pub(crate) struct Transact {
    /// Events
    #[arg(long, env = "SYNOD_COUNT", value_name = "N", default_value = "400k",
          value_parser = units::count, hide_env = true)]
    count: u64,
    /// Facts that they are spread over
    #[arg(long, env = "SYNOD_FACTS", value_name = "N", default_value = "1k",
          value_parser = units::count, hide_env = true)]
    facts: u64,
    /// Nodes; with several, each has the agent, which makes a transaction of every event: on keys of
    /// its own, and a tenth as many on one key that all of them write
    #[arg(long, env = "SYNOD_NODES", value_name = "N", default_value_t = 1, hide_env = true)]
    nodes: usize,
}

impl Transact {
    pub(crate) async fn run(self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        if self.nodes > 1 {
            let facts = self.facts.max(1);
            return super::contended::run(folder, self.nodes, self.count, facts, report).await;
        }
        let node = BenchNode::start(folder)?;
        node.run(PROGRAM).await?;
        let mut floor = Appends::create(folder.path())?.run(APPENDS)?;
        let facts = self.facts.max(1);
        let samples = load::run(&node, self.count, |n| add(n % facts), report).await?;
        node.query(&format!("sum({})", self.count)).await?;
        report.latencies("floor: append 256 bytes, fdatasync", &mut floor)?;
        let count = self.count as f64;
        let warm = load::when(&samples, count * WARM_UP);
        let end = load::when(&samples, count);
        if let (Some((warm_at, warm_time)), Some((at, time))) = (warm, end) {
            let events = count * (1.0 - WARM_UP);
            let rate = events / (at - warm_at);
            report.figure("transactions, sustained", rate, "events/s")?;
            let busy = (time - warm_time) / events * 1e6;
            report.figure("processor time of node and engine", busy, "µs an event")?;
        }
        if let (Some(warm), Some(last)) =
            (samples.iter().find(|sample| sample.handled as f64 >= count * WARM_UP), samples.last())
        {
            let engine = last.usage.engine_time.saturating_sub(warm.usage.engine_time);
            let events = (last.handled - warm.handled).max(1) as f64;
            report.figure(
                "  of it the engine",
                engine.as_secs_f64() / events * 1e6,
                "µs an event",
            )?;
        }
        node.stop().await
    }
}

/// Returns the event `add(Key, 1)`.
pub(crate) fn add(key: u64) -> Term {
    Term::structure("add", [Term::integer(key), Term::integer(1)])
}
