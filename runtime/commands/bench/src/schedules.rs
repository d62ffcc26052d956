//! `synod bench schedules`: what pending schedules cost, and how late their events are.

use super::floor::Appends;
use super::latency::Latencies;
use super::machine::now;
use super::node::{BenchNode, Folder, Usage};
use super::report::Report;
use clap::Args;
use serde_json::Value;
use std::time::{Duration, Instant};
use synod_cli::{Failure, units};
use tokio::time::{sleep, timeout};

const PROGRAM: &str = include_str!("schedules.pl");
const PER_TRANSACTION: u64 = 1000;
/// How far ahead an event is scheduled, in seconds: the space is idle again when it is due.
const LEAD: f64 = 0.1;
const EVENT_TIMEOUT: Duration = Duration::from_secs(60);
const MIB: f64 = (1 << 20) as f64;

/// Measure the cost and punctuality of scheduled events
///
/// Measures the CPU time and memory of an idle node with many pending schedules, and how late scheduled events arrive.
#[derive(Debug, Args)]
pub(crate) struct Schedules {
    /// Number of schedules that stay pending
    #[arg(long, value_name = "N", default_value = "1M", value_parser = units::count)]
    count: u64,
    /// Number of events whose delay is measured, one at a time
    #[arg(long, value_name = "N", default_value = "500", value_parser = units::count)]
    events: u64,
    /// How long to measure the idle node, both without and with the schedules
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = units::milliseconds)]
    time: u64,
}

impl Schedules {
    pub(crate) async fn run(self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        let node = BenchNode::start(folder)?;
        node.run(PROGRAM).await?;
        let empty = self.idle(&node, "no schedules", report).await?;
        let (count, start) = (self.count.max(1), Instant::now());
        for from in (0..count).step_by(PER_TRANSACTION as usize) {
            let upto = count.min(from + PER_TRANSACTION);
            node.took(&format!("fill({}, {upto})", from + 1), None).await?;
            report.progress("scheduled", upto, count);
        }
        if node.agent().await?.letters > 0 {
            return Err(Failure::error("not all schedules were accepted"));
        }
        report.figure("scheduled", count as f64 / start.elapsed().as_secs_f64(), "schedules/s")?;
        let full = self.idle(&node, &format!("{count} schedules"), report).await?;
        let each = full.node.saturating_sub(empty.node) as f64 / count as f64;
        report.figure("memory of the node for each", each, "bytes")?;
        let mut floor = Appends::create(folder.path())?.run(self.events.max(1))?;
        report.latencies("floor: append 256 bytes, fdatasync", &mut floor)?;
        let mut late = self.lateness(&node, report).await?;
        report.latencies("from due until a client sees the handler's write", &mut late)?;
        node.stop().await
    }

    async fn idle(
        &self,
        node: &BenchNode,
        with: &str,
        report: &mut Report,
    ) -> Result<Usage, Failure> {
        let time = Duration::from_millis(self.time);
        // A snapshot and the log's index follow a burst of writes.
        sleep(time * 2).await;
        let ((_, before), start) = (node.progress().await?, Instant::now());
        sleep(time).await;
        let after = before.again()?;
        let share = after.time().saturating_sub(before.time()).div_duration_f64(start.elapsed());
        report.figure(&format!("idle node and engine, {with}"), share * 100.0, "% of a core")?;
        report.figure(&format!("  memory of the node, {with}"), after.node as f64 / MIB, "MiB")?;
        report.figure(
            &format!("  memory of the engine, {with}"),
            after.engine as f64 / MIB,
            "MiB",
        )?;
        Ok(after)
    }

    async fn lateness(&self, node: &BenchNode, report: &mut Report) -> Result<Latencies, Failure> {
        let mut changes = node.client.get_events::<Value>("/v1/changes?predicate=fired/1").await?;
        let (mut late, mut random) = (Latencies::default(), fastrand::Rng::with_seed(1));
        for n in 0..self.events.max(1) {
            // At random, so as not to fall into step with a timer of the node.
            let due = now() + LEAD * (0.5 + random.f64());
            node.broadcast(&format!("probe({due:.6})"), None).await?;
            let change = timeout(EVENT_TIMEOUT, changes.next()).await.unwrap_or(Ok(None))?;
            if change.is_none_or(|change| change["event"] != "asserted") {
                return Err(Failure::error("a scheduled event did not come"));
            }
            let time = Duration::try_from_secs_f64(now() - due);
            late.add(time.map_err(|_| Failure::error("a scheduled event came early"))?);
            report.progress("events", n + 1, self.events);
        }
        Ok(late)
    }
}
