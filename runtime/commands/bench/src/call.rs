//! `synod bench call`: goals that a program has the agent of another node solve.

use super::clients::{Turns, at_once};
use super::latency::median;
use super::local_cluster::{LocalCluster, SPACE};
use super::machine::{resident, with_children};
use super::node::{AGENT, BenchNode, Folder};
use super::pengines::Pengines;
use super::report::Report;
use crate::rivals::without;
use bytes::Bytes;
use clap::Args;
use hyper::Method;
use serde_json::json;
use std::process::{Command, Stdio};
use std::time::Instant;
use synod_api::Answers;
use synod_cli::{Client, Failure, units};

const CALLEE: &str = include_str!("shop.pl");
const CALLER: &str = include_str!("caller.pl");
/// The name of the agent that is called.
const SHOP: &str = "shop";
/// Each figure is the median of so many runs.
const RUNS: u64 = 21;
const CALLS_PER_RUN: u64 = 100;
const CALLS_PER_EVENT: u64 = 10_000;
/// The answers that `synod query` prints.
const PRINTED: u64 = 10_000;

/// Measure calls to an agent on another node
///
/// Measures goals with one answer, with many answers, and the first of many answers, and then goals from many
/// concurrent clients. Compares with SWI-Prolog's pengines server if swipl is installed.
#[derive(Debug, Args)]
pub(crate) struct Call {
    /// Number of concurrent clients
    #[arg(long, value_name = "N", default_value_t = 64)]
    clients: usize,
    /// Number of calls over which memory use is compared
    #[arg(long, value_name = "N", default_value = "100k", value_parser = units::count)]
    count: u64,
}

impl Call {
    pub(crate) async fn run(self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        let cluster = LocalCluster::start(folder, 2).await?;
        let (here, there) = (cluster.node(0)?, cluster.node(1)?);
        there.run_named(SHOP, CALLEE, Some(SPACE), true).await?;
        here.run_named(AGENT, CALLER, Some(SPACE), true).await?;
        let rival = Pengines::start(folder)?;
        if rival.is_none() {
            without("pengines", "install swipl (Debian's swi-prolog-nox) for the comparison");
        }
        // The first call starts an engine.
        micros(here, "calls(100)", 1).await?;
        let rows = [
            ("a call of another node's agent", "calls(100)", 100, RUNS, "true", "[]"),
            (
                "1,000 answers",
                "answers(1000, 10)",
                10,
                RUNS,
                "between(1, 1000, _)",
                "[chunk(1000)]",
            ),
            (
                "100,000 answers",
                "answers(100000, 1)",
                1,
                5,
                "between(1, 100000, _)",
                "[chunk(1000)]",
            ),
            (
                "the first of 1,000,000",
                "first(20)",
                20,
                RUNS,
                "first(between(1, 1000000, _))",
                "[]",
            ),
        ];
        for (name, event, goals, runs, goal, options) in rows {
            let mut times = Vec::new();
            for _ in 0..runs {
                times.push(micros(here, event, goals).await?);
            }
            let ours = median(times);
            report.figure(name, ours, "µs")?;
            if let Some(rival) = &rival {
                let theirs = rival.micros(None, goals.min(20), goal, options)?;
                report.figure(&format!("  {name}, pengine_rpc"), theirs, "µs")?;
                report.figure("  times as fast", theirs / ours, "times")?;
            }
        }
        let data = folder.path().join("n1");
        if let Some(rival) = &rival {
            let socket = data.join("control.sock");
            let calls = [
                ("a call", 20, "true", "[]"),
                ("1,000 answers", 1, "between(1, 1000, _)", "[chunk(1000)]"),
            ];
            for (name, count, goal, options) in calls {
                let ours = rival.micros(Some(&socket), count, goal, options)?;
                report.figure(&format!("pengine_rpc to an agent, {name}"), ours, "µs")?;
                let theirs = rival.micros(None, count, goal, options)?;
                report.figure(&format!("  to swipl, {name}"), theirs, "µs")?;
                report.figure("  times as fast", theirs / ours, "times")?;
            }
        }
        report.figure(&format!("synod query, {PRINTED} answers"), printed(&data)?, "ms")?;
        let rate = self.clients(there).await?;
        report.figure(&format!("calls of {} clients at once", self.clients), rate, "calls/s")?;
        self.memory(&cluster, report).await
    }

    /// Returns the rate of calls that all clients make at once.
    async fn clients(&self, node: &BenchNode) -> Result<f64, Failure> {
        let mut rates = Vec::new();
        for _ in 0..5 {
            let calls = self.clients as u64 * CALLS_PER_RUN;
            let client = |_, turns| ask(node.client.clone(), turns);
            rates.push(at_once(self.clients, calls, client).await?.rate);
        }
        Ok(median(rates))
    }

    /// Reports how much the processes grow over many calls. Many events make them: in the machine, `between/3` keeps some
    /// 150 bytes for each of its answers until the event is handled, whatever the answers are used for.
    async fn memory(&self, cluster: &LocalCluster, report: &mut Report) -> Result<(), Failure> {
        let here = cluster.node(0)?;
        let events = self.count.div_ceil(CALLS_PER_EVENT);
        let event = format!("calls({CALLS_PER_EVENT})");
        for _ in 0..events.div_ceil(10) {
            micros(here, &event, 1).await?;
        }
        let before = processes(cluster);
        for n in 0..events {
            micros(here, &event, 1).await?;
            report.progress("events handled", n, events);
        }
        let after = processes(cluster);
        let grown = after as f64 - before as f64;
        report.figure(
            &format!("memory added by {} calls, all processes", events * CALLS_PER_EVENT),
            grown / f64::from(1 << 20),
            "MiB",
        )
    }
}

/// Has the caller handle an event. Returns the microseconds that each of its goals takes.
async fn micros(node: &BenchNode, event: &str, goals: u64) -> Result<f64, Failure> {
    let took = node.took(event, Some(SPACE)).await?;
    // Fails if a handler has.
    node.agent().await?;
    Ok(took.as_secs_f64() * 1e6 / goals as f64)
}

/// Returns the milliseconds that `synod query` takes to print many answers.
fn printed(data: &std::path::Path) -> Result<f64, Failure> {
    let failed = |e: std::io::Error| Failure::error(format!("synod query: {e}"));
    let program = std::env::current_exe().map_err(failed)?;
    let mut times = Vec::new();
    for _ in 0..RUNS {
        let start = Instant::now();
        let ran = Command::new(&program)
            .args(["query", &format!("n({PRINTED}, X)"), "--agent", SHOP, "--data"])
            .arg(data)
            .stderr(Stdio::inherit())
            .output()
            .map_err(failed)?;
        times.push(start.elapsed().as_secs_f64() * 1e3);
        let lines = ran.stdout.iter().filter(|&&byte| byte == b'\n').count();
        if lines as u64 != PRINTED {
            return Err(Failure::error(format!("synod query printed {lines} answers")));
        }
    }
    Ok(median(times))
}

async fn ask(client: Client, mut turns: Turns) -> Result<Turns, Failure> {
    let request = Bytes::from(json!({"goal": "stock(apple, N)", "agent": SHOP}).to_string());
    let mut connection = client.connect().await?;
    while turns.take().is_some() {
        let call = connection.call(Method::POST, "/v1/query", request.clone());
        let answers: Answers = turns.timed(call).await?;
        if answers.answers.len() != 1 {
            return Err(Failure::error("a call has no answer: the measurement is invalid"));
        }
    }
    Ok(turns)
}

/// Returns the resident memory of all processes that the bench has started, without the rival's.
fn processes(cluster: &LocalCluster) -> u64 {
    let nodes: Vec<u32> = cluster.nodes.iter().flatten().map(BenchNode::pid).collect();
    with_children(&nodes).into_iter().filter_map(resident).sum()
}
