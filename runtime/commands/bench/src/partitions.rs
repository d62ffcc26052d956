//! `synod bench partitions`: what further partitions add on one node.

use super::load;
use super::node::{BenchNode, Folder};
use super::report::Report;
use clap::Args;
use synod_cli::Failure;
use synod_term::Term;

const PROGRAM: &str = include_str!("partitions.pl");
const KEYS: u64 = 1000;
/// The events of each of the rounds that find how many steps take 1 ms.
const TRIAL_EVENTS: u64 = 1000;

/// Measure how partitions increase an agent's throughput
///
/// Measures events per second with handlers that compute for 1 ms: without partitions, with one partition, and with
/// several.
#[derive(Debug, Args)]
pub(crate) struct Partitions {
    /// Number of partitions to compare with a single partition
    #[arg(long, value_name = "N", default_value_t = 2)]
    partitions: u32,
    /// Number of events in each run
    #[arg(long, value_name = "N", default_value_t = 10_000)]
    events: u64,
}

impl Partitions {
    pub(crate) async fn run(self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        let (node, events) = (BenchNode::start(folder)?, self.events.max(1));
        node.run(PROGRAM).await?;
        let (mut steps, mut total, mut rates) = (1000, 0, Vec::new());
        for _ in 0..3 {
            steps = (steps as f64 * rate(&node, TRIAL_EVENTS, steps, report).await? / 1e3) as u64;
            total += TRIAL_EVENTS;
        }
        let plain = rate(&node, events, steps, report).await?;
        report.figure("without partitions", plain, "events/s")?;
        for count in [1, self.partitions] {
            node.end().await?;
            node.run(&format!("{PROGRAM}:- agent(partitions({count})).\n")).await?;
            // Meanwhile all engines start.
            rate(&node, TRIAL_EVENTS, 0, report).await?;
            total += TRIAL_EVENTS;
            let rate = rate(&node, events, steps, report).await?;
            report.figure(&format!("partitions({count})"), rate, "events/s")?;
            rates.push(rate);
        }
        node.query(&format!("total({})", total + 3 * events)).await?;
        report.figure(&format!("  {} / 1", self.partitions), rates[1] / rates[0], "times")?;
        node.stop().await
    }
}

async fn rate(
    node: &BenchNode,
    events: u64,
    steps: u64,
    report: &mut Report,
) -> Result<f64, Failure> {
    let event = |n| Term::structure("work", [n % KEYS, steps].map(Term::integer));
    let samples = load::run(node, events, event, report).await?;
    // The count includes `on(engine)` and `on(start)`, so a few events may be left.
    while node.agent().await?.lag > 0 {
        tokio::time::sleep(std::time::Duration::from_millis(10)).await;
    }
    let (seconds, _) =
        load::when(&samples, events as f64).ok_or_else(|| Failure::error("events are missing"))?;
    Ok(events as f64 / seconds)
}
