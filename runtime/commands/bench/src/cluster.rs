//! `synod bench cluster`: a space of several nodes on this machine, compared with an etcd cluster of the same size.

use super::etcd::Etcd;
use super::floor::Appends;
use super::latency::Latencies;
use super::local_cluster::{LocalCluster, SPACE};
use super::machine::allow_files;
use super::node::{BenchNode, Folder};
use super::puts;
use super::report::Report;
use super::stream::{Stream, event};
use clap::Args;
use std::time::{Duration, Instant};
use synod_cli::{Failure, units};
use synod_term::Term;
use tokio::time::sleep;

/// Single writes to the disk, the leader and another node alternate, so that other load affects all.
const ROUNDS: u64 = 10;
/// How long an idle cluster is measured.
const IDLE_TIME: Duration = Duration::from_secs(15);
/// The pause before that, for the after-effects of earlier work.
const SETTLE_TIME: Duration = Duration::from_secs(15);

/// Measure writes and failover in a cluster on this machine
///
/// Writes 256-byte events, one at a time and with many in flight. Then replaces facts by typed calls over TCP, and
/// compares that with etcd if it is installed. Also measures failover after the leader is killed, and an idle cluster.
#[derive(Debug, Args)]
pub(crate) struct Cluster {
    /// Number of nodes
    #[arg(long, value_name = "N", default_value_t = 3)]
    nodes: usize,
    /// Number of events and of facts to write one at a time
    #[arg(long, value_name = "N", default_value = "4k", value_parser = units::count)]
    single: u64,
    /// Number of events to write with many in flight; a tenth as many facts are
    #[arg(long, value_name = "N", default_value = "400k", value_parser = units::count)]
    count: u64,
    /// Number of writes in flight at once
    #[arg(long, value_name = "N", default_value_t = 500)]
    in_flight: usize,
    /// Number of times to kill the leader
    #[arg(long, value_name = "N", default_value_t = 5)]
    kills: u32,
}

impl Cluster {
    pub(crate) async fn run(self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        allow_files()?;
        let mut cluster = LocalCluster::start_serving(folder, self.nodes).await?;
        self.one_at_a_time(folder, &cluster, report).await?;
        self.in_flight(&cluster, report).await?;
        let etcd = Etcd::start(folder, cluster.nodes.len(), report).await?;
        let loads = [(1, self.single), (self.in_flight.max(1), self.count / 10)];
        puts::measure(&cluster, etcd.as_ref(), loads, report).await?;
        drop(etcd);
        idle(&cluster, report).await?;
        self.kills(&mut cluster, folder, report).await
    }

    async fn one_at_a_time(
        &self,
        folder: &Folder,
        cluster: &LocalCluster,
        report: &mut Report,
    ) -> Result<(), Failure> {
        let mut appends = Appends::create(folder.path())?;
        let mut stream = Stream::open(&cluster.leader().await?.client).await?;
        let mut follower = Stream::open(&cluster.follower().await?.client).await?;
        let each = self.single.div_ceil(ROUNDS).max(1);
        // All warm up.
        stream.run(each, 1, blob, |_| {}).await?;
        follower.run(each, 1, blob, |_| {}).await?;
        let [mut floor, mut ours, mut elsewhere] = <[Latencies; 3]>::default();
        for round in 0..ROUNDS {
            floor.append(appends.run(each)?);
            ours.append(stream.run(each, 1, blob, |_| {}).await?);
            elsewhere.append(follower.run(each, 1, blob, |_| {}).await?);
            report.progress("one at a time", round + 1, ROUNDS);
        }
        report.latencies("floor: append 256 bytes, fdatasync", &mut floor)?;
        report.latencies("one 256-byte event at a time, at the leader", &mut ours)?;
        report.latencies("the same, at another node", &mut elsewhere)?;
        let rate = ours.count() as f64 / ours.total() * 1e6;
        report.figure("one at a time, at the leader", rate, "events/s")
    }

    async fn in_flight(&self, cluster: &LocalCluster, report: &mut Report) -> Result<(), Failure> {
        let stream = Stream::open(&cluster.leader().await?.client).await?;
        let in_flight = self.in_flight.max(1);
        let load = stream.measure(self.count, in_flight, blob, report).await?;
        report.load(&format!("{in_flight} in flight, 256-byte events"), load, "events/s")
    }

    /// Measures the time from the death of the leader until another node acknowledges a write.
    async fn kills(
        &self,
        cluster: &mut LocalCluster,
        folder: &Folder,
        report: &mut Report,
    ) -> Result<(), Failure> {
        if cluster.nodes.len() < 3 {
            return Ok(());
        }
        let mut latencies = Latencies::default();
        for kill in 0..self.kills {
            let leader = cluster.leader_place().await?;
            let other = (leader + 1) % cluster.nodes.len();
            // Dropping the node kills it.
            cluster.nodes[leader] = None;
            let start = Instant::now();
            cluster.node(other)?.broadcast("tick(1)", Some(SPACE)).await?;
            latencies.add(start.elapsed());
            cluster.nodes[leader] = Some(BenchNode::listening(folder, leader, &[])?);
            cluster.all_agree().await?;
            report.progress("leaders killed", u64::from(kill) + 1, u64::from(self.kills));
        }
        report.latencies("leader killed to first write acknowledged", &mut latencies)
    }
}

/// Measures the processor time and the traffic of an idle cluster.
async fn idle(cluster: &LocalCluster, report: &mut Report) -> Result<(), Failure> {
    let time = || -> Result<f64, Failure> {
        let times = cluster.nodes.iter().flatten().map(BenchNode::processor_time);
        Ok(times.collect::<Result<Vec<_>, _>>()?.iter().map(Duration::as_secs_f64).sum())
    };
    sleep(SETTLE_TIME).await;
    let (before, sent, start) = (time()?, cluster.sent().await?, Instant::now());
    sleep(IDLE_TIME).await;
    let (took, nodes) = (start.elapsed().as_secs_f64(), cluster.nodes.len());
    let share = (time()? - before) / took / nodes as f64;
    report.figure("idle: processor time of a node", share * 100.0, "% of a core")?;
    let pairs = (nodes * nodes.saturating_sub(1) / 2).max(1);
    let rate = (cluster.sent().await? - sent) as f64 / 1e3 / took / pairs as f64;
    report.figure("idle: messages of a pair of nodes, both ways", rate, "KB/s")
}

/// Returns the draft of an event of 256 bytes.
fn blob(n: u64) -> Result<Vec<u8>, Failure> {
    let text = format!("{n:020}").repeat(12);
    event(&Term::structure("blob", [Term::string(text)]))
}
