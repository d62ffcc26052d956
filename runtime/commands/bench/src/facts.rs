//! `synod bench facts`: what a large knowledge base costs.

use super::latency::median;
use super::machine::with_children;
use super::node::{BenchNode, Folder};
use super::report::Report;
use super::rivals::{is_installed, without};
use super::stream::{Stream, event};
use clap::Args;
use std::process::Command;
use std::time::{Duration, Instant};
use synod_cli::{EngineArg, Failure, units};
use synod_term::Term;
use tokio::time::sleep;

const PROGRAM: &str = include_str!("facts.pl");
const READER: &str =
    ":- use_module(library(synod)).\n:- replicated(item/3).\non(start) :- item(17, _, _).\n";
const IN_FLIGHT: usize = 4;
const CALLS: u64 = 200;
const DEVICES: u64 = 1000;
/// Time for tables to be merged, and for replaced files to be removed.
const SETTLE_TIME: Duration = Duration::from_secs(3);
/// The size of a fact whose updates are counted in bytes written.
const PAYLOAD_BYTES: u64 = 1000;

/// Measure a space with many facts
///
/// Measures memory use, start-up time, updates by key, range reads (compared with sqlite3), queues, retractall, and
/// bytes written.
#[derive(Debug, Args)]
pub(crate) struct Facts {
    /// Number of facts
    ///
    /// Range reads use a tenth of this number, and retractall a third, up to 2M. Bytes written are measured with a
    /// hundredth, at 1 KB per fact.
    #[arg(long, value_name = "N", default_value = "3M", value_parser = units::count)]
    facts: u64,
    #[command(flatten)]
    engine: EngineArg,
}

impl Facts {
    pub(crate) async fn run(mut self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        self.facts = self.facts.max(10_000);
        let node = self.start(folder, 0)?;
        node.run(PROGRAM).await?;
        let began = Instant::now();
        let item = |n| {
            Term::structure(
                "item",
                [Term::integer(n), Term::string(format!("customer-{n}")), 4.into()],
            )
        };
        fill(&node, self.facts, item, report).await?;
        report.figure(
            "facts written",
            self.facts as f64 / began.elapsed().as_secs_f64(),
            "facts/s",
        )?;
        node.took("nothing", None).await?;
        sleep(SETTLE_TIME).await;
        report.figure(
            "first query, with the start of its engine",
            query(&node, "item(17, _, _)").await?,
            "ms",
        )?;
        self.updates(&node, report).await?;
        node.stop().await?;

        let began = Instant::now();
        let node = self.start(folder, 0)?;
        node.took("sold(1)", None).await?;
        report.figure("restart to first event handled", began.elapsed().as_secs_f64(), "s")?;
        self.ranges(&node, report).await?;
        self.sqlite(folder, report)?;
        self.queue(&node, report).await?;
        node.stop().await?;
        self.written(folder, report).await
    }

    fn start(&self, folder: &Folder, n: usize) -> Result<BenchNode, Failure> {
        let mut node = BenchNode::start_with(folder, n, &[])?;
        node.engine = self.engine.asked.unwrap_or_default();
        node.max_memory = synod_api::AgentOptions::default().max_memory;
        Ok(node)
    }

    async fn updates(&self, node: &BenchNode, report: &mut Report) -> Result<(), Failure> {
        let (count, (_, before)) = (self.facts.min(200_000), node.progress().await?);
        sell(node, count, self.facts).await?;
        let time = before.again()?.time().saturating_sub(before.time());
        report.figure(
            "an update by key: processor time",
            time.as_secs_f64() * 1e6 / count as f64,
            "µs",
        )?;
        let readers = ["second", "third", "fourth", "fifth"];
        for name in readers {
            node.run_named(name, READER, None, true).await?;
        }
        sleep(SETTLE_TIME).await;
        let all = with_children(&with_children(&[node.pid()]))
            .into_iter()
            .collect::<std::collections::BTreeSet<_>>();
        let kilobytes: u64 = all.into_iter().map(|pid| counter(pid, "smaps_rollup", "Pss:")).sum();
        for name in readers {
            let _: serde_json::Value =
                node.client.post(&format!("/v1/agents/{name}/stop"), &()).await?;
        }
        report.figure(
            "memory with five agents, mapped files included",
            kilobytes as f64 / 1024.0,
            "MiB",
        )
    }

    async fn ranges(&self, node: &BenchNode, report: &mut Report) -> Result<(), Failure> {
        let count = self.facts / 10;
        let reading = |n| Term::structure("reading", [n % DEVICES, n, n % 97].map(Term::integer));
        fill(node, count, reading, report).await?;
        sleep(SETTLE_TIME).await;
        for (what, rule) in [("a range with 334 hits", "window"), ("the top three", "top")] {
            let time = calls(node, rule, |n| n * (count - 334) / CALLS).await?;
            report.figure(&format!("{what}, of {count}: a query"), time, "ms")?;
        }
        report.figure(
            "floor: a query that reads nothing",
            calls(node, "integer", |n| n).await?,
            "ms",
        )
    }

    fn sqlite(&self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        if !is_installed("sqlite3") {
            without("SQLite", "install sqlite3");
            return Ok(());
        }
        let run = |statements: Vec<String>| {
            let began = Instant::now();
            let ran = Command::new("sqlite3")
                .arg(folder.path().join("readings.db"))
                .args(statements)
                .output();
            let is_done = ran.map_err(Failure::of)?.status.success();
            is_done
                .then(|| began.elapsed().as_secs_f64() * 1e3)
                .ok_or_else(|| Failure::error("sqlite3 has failed"))
        };
        let count = self.facts / 10;
        run(vec![format!(
            "CREATE TABLE reading AS SELECT value % {DEVICES} AS d, value AS t, value % 97 AS v \
             FROM generate_series(0, {count} - 1); CREATE INDEX by_time ON reading(t)"
        )])?;
        let window = |n| {
            format!(
                "SELECT d, v FROM reading WHERE t >= {0} AND t < {0} + 334",
                n * (count - 334) / CALLS
            )
        };
        let top = |_| "SELECT d, v FROM reading ORDER BY t DESC LIMIT 3".to_owned();
        report.figure(
            "SQLite, in its process: the range",
            run((0..CALLS).map(window).collect())? / CALLS as f64,
            "ms",
        )?;
        report.figure(
            "SQLite, in its process: the top three",
            run((0..CALLS).map(top).collect())? / CALLS as f64,
            "ms",
        )
    }

    async fn queue(&self, node: &BenchNode, report: &mut Report) -> Result<(), Failure> {
        let count = (self.facts / 3).min(2_000_000);
        fill(
            node,
            count,
            |n| Term::structure("job", [Term::integer(n), Term::atom("waiting")]),
            report,
        )
        .await?;
        sleep(SETTLE_TIME).await;
        report.figure(
            &format!("retract the first of {count}: a query"),
            calls(node, "take_first", |n| n).await?,
            "ms",
        )?;
        report.figure("  by key", calls(node, "take_by_key", |n| count - 1 - n).await?, "ms")?;
        report.figure(
            "retractall of the rest",
            node.took("clear", None).await?.as_secs_f64(),
            "s",
        )?;
        node.query("count_facts(job(_, _), 0)").await
    }

    async fn written(&self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        let (node, count) = (self.start(folder, 1)?, self.facts / 100);
        node.run(PROGRAM).await?;
        let _: serde_json::Value = node
            .client
            .post("/v1/spaces/local/retain", &serde_json::json!({"retain": "1MiB"}))
            .await?;
        let text = Term::string("x".repeat(PAYLOAD_BYTES as usize));
        fill(
            &node,
            count,
            |n| Term::structure("item", [Term::integer(n), text.clone(), 4.into()]),
            report,
        )
        .await?;
        // A file that is removed soon never reaches the disk.
        let read = || {
            ["write_bytes:", "cancelled_write_bytes:"]
                .map(|it| counter(node.pid(), "io", it) as f64)
        };
        let (before, updates) = (read(), 5 * count);
        sell(&node, updates, count).await?;
        let [all, cancelled] =
            [0, 1].map(|n| (read()[n] - before[n]) / (updates * PAYLOAD_BYTES) as f64);
        report.figure("written to files, with short retention", all, "times the payload")?;
        report.figure("  of that to the disk", all - cancelled, "times the payload")?;
        node.stop().await
    }
}

async fn fill(
    node: &BenchNode,
    count: u64,
    fact: impl Fn(u64) -> Term,
    report: &mut Report,
) -> Result<(), Failure> {
    let progress = |done| report.progress("facts written", done, count);
    Stream::open(&node.client).await?.write_facts(count, IN_FLIGHT, fact, progress).await
}

/// Has the agent update items all over, at the pace that it keeps.
async fn sell(node: &BenchNode, count: u64, items: u64) -> Result<(), Failure> {
    const ROUND: u64 = 2000;
    let mut stream = Stream::open(&node.client).await?;
    for first in (0..count).step_by(ROUND as usize) {
        let key = |n: u64| ((first + n).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 24) % items;
        let sold = |n| event(&Term::structure("sold", [Term::integer(key(n))]));
        stream.run(ROUND.min(count - first), 256, sold, |_| {}).await?;
        node.took("nothing", None).await?;
    }
    node.agent().await.map(drop)
}

/// Returns the milliseconds of a query.
async fn query(node: &BenchNode, goal: &str) -> Result<f64, Failure> {
    let began = Instant::now();
    node.query(goal).await.map(|()| began.elapsed().as_secs_f64() * 1e3)
}

/// Returns the median of many.
async fn calls(
    node: &BenchNode,
    rule: &str,
    argument: impl Fn(u64) -> u64,
) -> Result<f64, Failure> {
    let mut times = Vec::new();
    for n in 0..CALLS {
        times.push(query(node, &format!("{rule}({})", argument(n))).await?);
    }
    Ok(median(times))
}

fn counter(pid: u32, file: &str, name: &str) -> u64 {
    let text = std::fs::read_to_string(format!("/proc/{pid}/{file}")).unwrap_or_default();
    text.lines()
        .find_map(|line| line.strip_prefix(name)?.split_whitespace().next()?.parse().ok())
        .unwrap_or(0)
}
