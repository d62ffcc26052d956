//! `synod bench transact`: Prolog transactions of an agent, one for each event.

use super::floor::Appends;
use super::load;
use super::node::{BenchNode, Folder};
use super::report::Report;
use super::rivals::engines;
use clap::Args;
use synod_cli::{EngineArg, Failure, units};
use synod_term::Term;

struct Handler {
    name: &'static str,
    program: &'static str,
    /// Makes an event of a key and its number.
    event: fn(u64, u64) -> Term,
}

const HANDLERS: [Handler; 2] = [
    Handler { name: "best case", program: include_str!("total.pl"), event: |key, _| add(key) },
    Handler { name: "ordinary", program: include_str!("payments.pl"), event: pay },
];
/// Number of appends for the floor.
const APPENDS: u64 = 1000;
/// The part of the events that is handled before the sustained rate is measured.
const WARM_UP: f64 = 0.1;

/// Measure an agent's transactions on each engine
///
/// The best-case handler adds to one fact. The ordinary handler also validates its input, catches an error, sums facts
/// and formats a text.
#[derive(Debug, Args)]
pub(crate) struct Transact {
    /// Number of events
    #[arg(long, value_name = "N", default_value = "400k", value_parser = units::count)]
    count: u64,
    /// Number of facts that the events are spread over
    #[arg(long, value_name = "N", default_value = "1k", value_parser = units::count)]
    facts: u64,
    /// Number of nodes
    ///
    /// With several nodes, each runs the agent, which handles every event in a transaction: first on its own keys, and
    /// then, for a tenth as many events, on one key that all nodes write.
    #[arg(long, value_name = "N", default_value_t = 1)]
    nodes: usize,
    #[command(flatten)]
    engine: EngineArg,
}

impl Transact {
    pub(crate) async fn run(self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        if self.nodes > 1 {
            let (facts, engine) = (self.facts.max(1), self.engine.asked.unwrap_or_default());
            return super::contended::run(folder, self.nodes, engine, self.count, facts, report)
                .await;
        }
        let mut floor = Appends::create(folder.path())?.run(APPENDS)?;
        report.latencies("floor: append 256 bytes, fdatasync", &mut floor)?;
        let engines = engines(self.engine);
        let cases = engines.iter().flat_map(|engine| HANDLERS.iter().map(move |it| (*engine, it)));
        for (n, (engine, handler)) in cases.enumerate() {
            let mut node = BenchNode::start_with(folder, n, &[])?;
            node.engine = engine;
            report.setting("handler", &format!("{}, on {}", handler.name, engine.name()))?;
            self.measure(node, handler, report).await?;
        }
        Ok(())
    }

    async fn measure(
        &self,
        node: BenchNode,
        handler: &Handler,
        report: &mut Report,
    ) -> Result<(), Failure> {
        node.run(handler.program).await?;
        // The trigger `start` is not to be counted as an event.
        node.took("ready", None).await?;
        let event = |n| (handler.event)(n % self.facts.max(1), n);
        let samples = load::run(&node, self.count, event, report).await?;
        node.query(&format!("sum({})", self.count)).await?;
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

fn pay(account: u64, n: u64) -> Term {
    let amount = if n % 10 == 9 { Term::atom("much") } else { Term::integer(1000) };
    Term::structure("pay", [Term::integer(account), amount])
}

/// Returns the event `add(Key, 1)`.
pub(crate) fn add(key: u64) -> Term {
    Term::structure("add", [Term::integer(key), Term::integer(1)])
}
