//! Concurrent transactions of agents on several nodes: on distinct keys, and all on one key.

use super::local_cluster::{LocalCluster, SPACE};
use super::node::Folder;
use super::report::Report;
use super::stream::{Stream, event};
use std::time::{Duration, Instant};
use synod_cli::Failure;
use synod_term::Term;
use tokio::time::{MissedTickBehavior, interval};

const PROGRAM: &str = include_str!("each.pl");
const IN_FLIGHT: usize = 256;
/// Maximum number of events in the log that the slowest agent has not handled.
const MAX_AHEAD: u64 = 4096;
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Has the agent of each node handle each of `count` events with a transaction on keys of its own, then a tenth as many
/// on one key for all nodes.
pub(crate) async fn run(
    folder: &Folder,
    nodes: usize,
    count: u64,
    keys: u64,
    report: &mut Report,
) -> Result<(), Failure> {
    let cluster = LocalCluster::start(folder, nodes).await?;
    for place in 0..cluster.nodes.len() {
        cluster.node(place)?.run_in(PROGRAM, Some(SPACE), true).await?;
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
    let mut stream = Stream::open(&cluster.leader().await?.client).await?;
    let before = handled(cluster).await?;
    let mut look = interval(POLL_INTERVAL);
    look.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (mut made, mut done) = (0, 0);
    while done < count {
        while made < count.min(done + MAX_AHEAD) && stream.in_flight() < IN_FLIGHT {
            stream.propose(&event(&Term::structure(kind, [Term::integer(made % keys)]))?);
            made += 1;
        }
        stream.send();
        tokio::select! {
            biased;
            _ = look.tick() => {
                let now = handled(cluster).await?;
                let each = now.iter().zip(&before).map(|(now, before)| now.saturating_sub(*before));
                done = each.min().unwrap_or(count);
                report.progress(kind, done, count);
            }
            answered = stream.answered(), if stream.in_flight() > 0 => answered?,
        }
    }
    Ok(())
}

/// Returns the number of events that the agent of each node has handled.
async fn handled(cluster: &LocalCluster) -> Result<Vec<u64>, Failure> {
    let mut all = Vec::new();
    for place in 0..cluster.nodes.len() {
        all.push(cluster.node(place)?.agent().await?.handled);
    }
    Ok(all)
}
