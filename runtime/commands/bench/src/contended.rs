//! Concurrent transactions of agents on several nodes: on distinct keys, and all on one key.

use super::load::feed;
use super::local_cluster::{LocalCluster, SPACE};
use super::node::{AGENT, Folder};
use super::report::Report;
use super::stream::Stream;
use std::time::Instant;
use synod_api::EngineKind;
use synod_cli::Failure;
use synod_term::Term;

const PROGRAM: &str = include_str!("each.pl");
/// Maximum number of events in the log that the slowest agent has not handled.
const MAX_AHEAD: u64 = 4096;

/// Has the agent of each node handle each of `count` events with a transaction on keys of its own, then a tenth as many
/// on one key for all nodes.
pub(crate) async fn run(
    folder: &Folder,
    nodes: usize,
    engine: EngineKind,
    count: u64,
    keys: u64,
    report: &mut Report,
) -> Result<(), Failure> {
    let mut cluster = LocalCluster::start(folder, nodes).await?;
    for node in cluster.nodes.iter_mut().flatten() {
        node.engine = engine;
        node.run_named(AGENT, PROGRAM, Some(SPACE), true).await?;
    }
    for (kind, count, name) in [
        ("own", count, "transactions on distinct keys, all nodes"),
        ("hot", count.div_ceil(10), "transactions on one hot key, all nodes"),
    ] {
        let all = cluster.nodes.len() as u64 * count;
        let start = Instant::now();
        handle(&cluster, kind, count, keys, report).await?;
        let seconds = start.elapsed().as_secs_f64();
        cluster.all_agree().await?;
        cluster.node(0)?.query(&format!("sum({kind}, {all})")).await?;
        report.figure(name, all as f64 / seconds, "transactions/s")?;
    }
    Ok(())
}

/// Writes events, and waits until all agents have handled them.
async fn handle(
    cluster: &LocalCluster,
    kind: &str,
    count: u64,
    keys: u64,
    report: &mut Report,
) -> Result<(), Failure> {
    let stream = Stream::open(&cluster.leader().await?.client).await?;
    let before = handled(cluster).await?;
    let look = async || {
        let now = handled(cluster).await?;
        let each = now.iter().zip(&before).map(|(now, before)| now.saturating_sub(*before));
        let done = each.min().unwrap_or(count);
        report.progress(kind, done, count);
        Ok(done)
    };
    let term = |n: u64| Term::structure(kind, [Term::integer(n % keys)]);
    feed(stream, count, MAX_AHEAD, term, look).await
}

/// Returns the number of events that the agent of each node has handled.
async fn handled(cluster: &LocalCluster) -> Result<Vec<u64>, Failure> {
    let mut all = Vec::new();
    for place in 0..cluster.nodes.len() {
        all.push(cluster.node(place)?.agent().await?.handled);
    }
    Ok(all)
}
