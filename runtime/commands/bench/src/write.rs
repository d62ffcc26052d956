//! `synod bench write`: latency and rate of events that no agent handles.

use super::clients::{Turns, at_once};
use super::floor::Appends;
use super::latency::{Latencies, median};
use super::node::{BenchNode, Folder, committed};
use super::report::Report;
use super::stream::{Stream, event};
use bytes::Bytes;
use clap::Args;
use hyper::Method;
use std::time::Instant;
use synod_cli::{Client, Failure, units};
use synod_term::Term;

/// Single writes and bare appends alternate, so that other load affects both.
const ROUNDS: u64 = 20;

/// Measure writing events from one client
///
/// Writes events one at a time (compared with a bare fdatasync), with many in flight, and as HTTP requests.
#[derive(Debug, Args)]
pub(crate) struct Write {
    /// Number of events to write one at a time
    #[arg(long, value_name = "N", default_value = "4k", value_parser = units::count)]
    single: u64,
    /// Number of events to write with many in flight
    #[arg(long, value_name = "N", default_value = "1M", value_parser = units::count)]
    count: u64,
    /// Number of events in flight at once
    #[arg(long, value_name = "N", default_value_t = 64)]
    in_flight: usize,
    /// Write this many events per second instead, without waiting for earlier ones (open loop)
    ///
    /// The latency of an event is counted from the time when it was due.
    #[arg(long, value_name = "N", value_parser = units::count)]
    rate: Option<u64>,
    /// Number of events to write with one HTTP request each, --in-flight at a time
    #[arg(long, value_name = "N", default_value = "50k", value_parser = units::count)]
    requests: u64,
}

impl Write {
    pub(crate) async fn run(self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        let node = BenchNode::start(folder)?;
        if let Some(rate) = self.rate {
            self.at_rate(&node, rate.max(1) as f64, report).await?;
            return node.stop().await;
        }
        self.one_at_a_time(folder, &node, report).await?;
        self.in_flight(&node, report).await?;
        self.requests(&node, report).await?;
        node.stop().await
    }

    async fn one_at_a_time(
        &self,
        folder: &Folder,
        node: &BenchNode,
        report: &mut Report,
    ) -> Result<(), Failure> {
        let mut appends = Appends::create(folder.path())?;
        let mut stream = Stream::open(&node.client).await?;
        let each = self.single.div_ceil(ROUNDS).max(1);
        // Both warm up.
        appends.run(each)?;
        stream.run(each, 1, tick, |_| {}).await?;
        let (mut floor, mut writes) = (Latencies::default(), Latencies::default());
        let mut ratios = Vec::new();
        for round in 0..ROUNDS {
            let mut bare = appends.run(each)?;
            let mut written = stream.run(each, 1, tick, |_| {}).await?;
            ratios.push(written.quantile(0.5) / bare.quantile(0.5));
            floor.append(bare);
            writes.append(written);
            report.progress("one at a time", round + 1, ROUNDS);
        }
        report.latencies("floor: append 256 bytes, fdatasync", &mut floor)?;
        report.latencies("one event at a time, /v1/propose", &mut writes)?;
        let (writes, floor) = (writes.total(), floor.total());
        report.figure("one at a time / floor, median of the rounds", median(ratios), "times")?;
        report.figure("one at a time / floor, by total time", writes / floor, "times")
    }

    async fn at_rate(
        &self,
        node: &BenchNode,
        rate: f64,
        report: &mut Report,
    ) -> Result<(), Failure> {
        let mut stream = Stream::open(&node.client).await?;
        let start = Instant::now();
        let progress = |done| report.progress("at a rate", done, self.count);
        stream.run_at_rate(self.count, rate, tick, progress).await?;
        let done = self.count as f64 / start.elapsed().as_secs_f64();
        report.latencies("events at a rate, each from when it was due", &mut stream.latencies)?;
        report.figure("asked for", rate, "events/s")?;
        report.figure("done", done, "events/s")
    }

    async fn in_flight(&self, node: &BenchNode, report: &mut Report) -> Result<(), Failure> {
        let (stream, in_flight) = (Stream::open(&node.client).await?, self.in_flight.max(1));
        let load = stream.measure(self.count, in_flight, tick, report).await?;
        report.load(&format!("{in_flight} in flight, /v1/propose"), load, "events/s")
    }

    async fn requests(&self, node: &BenchNode, report: &mut Report) -> Result<(), Failure> {
        let clients = self.in_flight.max(1);
        let client = |_, turns| broadcast(node.client.clone(), turns);
        let load = at_once(clients, self.requests, client).await?;
        report.load(&format!("{clients} at once, POST /v1/broadcast each"), load, "events/s")
    }
}

/// Returns the draft of a small event.
fn tick(n: u64) -> Result<Vec<u8>, Failure> {
    event(&Term::structure("tick", [Term::integer(n)]))
}

/// Broadcasts events one by one on one connection, until none are left.
async fn broadcast(client: Client, mut turns: Turns) -> Result<Turns, Failure> {
    let mut connection = client.connect().await?;
    while turns.take().is_some() {
        let body = Bytes::from_static(br#"{"term":"tick(1)"}"#);
        committed(turns.timed(connection.call(Method::POST, "/v1/broadcast", body)).await?)?;
    }
    Ok(turns)
}
