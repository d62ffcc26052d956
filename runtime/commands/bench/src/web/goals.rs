//! Many live goals while many events are written, of which few concern them.

use super::change::shown;
use super::node::WebNode;
use super::socket::Socket;
use super::{ACCOUNTS, Web};
use crate::latency::{Latencies, median};
use crate::load;
use crate::node::Folder;
use crate::report::Report;
use crate::stream::{Stream, event};
use std::time::{Duration, Instant};
use synod_cli::Failure;
use synod_term::Term;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::task::JoinSet;
use tokio::time::timeout;

/// One key in so many has a goal.
const ONE_IN: u64 = 10;
/// Goals of one client, which may have 64 requests under way.
const GOALS_PER_SOCKET: u64 = 50;
/// Full speed with goals and without alternate, so that other load affects both.
const ROUNDS: u64 = 3;
/// The part of the events that is handled before their rate is measured.
const WARM_UP: f64 = 0.1;
/// How long the last changes may take.
const LAST_TIMEOUT: Duration = Duration::from_secs(60);

/// A change that has arrived.
struct Shown {
    key: u64,
    n: u64,
    at: Instant,
}

/// Goals that clients follow. They end when this is dropped.
struct Goals {
    changes: UnboundedReceiver<Result<Shown, Failure>>,
    _clients: JoinSet<()>,
}

/// Measures how fast writers are with live goals and without, and then how long changes take at a given rate.
pub(super) async fn run(web: &Web, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
    let node = WebNode::start(folder, 1, ACCOUNTS).await?;
    let keys = web.goals.max(1) * ONE_IN;
    let set = |n: u64| Term::structure("set", [Term::integer(n % keys), Term::integer(n)]);
    let (mut alone, mut followed) = (Vec::new(), Vec::new());
    let count = web.count.div_ceil(ROUNDS).max(keys);
    for _ in 0..ROUNDS {
        alone.push(rate(&load::run(&node.node, count, set, report).await?, count));
        let _goals = Goals::follow(&node, keys).await?;
        followed.push(rate(&load::run(&node.node, count, set, report).await?, count));
    }
    let (alone, followed) = (median(alone), median(followed));
    report.figure("events at full speed, no live goals", alone, "events/s")?;
    report.figure(&format!("  with {} live goals", web.goals), followed, "events/s")?;
    report.figure("  the rate falls by", (1.0 - followed / alone) * 100.0, "%")?;

    let goals = Goals::follow(&node, keys).await?;
    // Numbers that no earlier event has had.
    let first = count;
    let events = (web.rate as f64 * web.time as f64 / 1e3).ceil() as u64;
    let mut sent = Vec::new();
    let mut stream = Stream::open(&node.node.client).await?;
    let write = |n| {
        sent.push(Instant::now());
        event(&set(first + n))
    };
    let start = Instant::now();
    stream.run_at_rate(events, web.rate as f64, write, |_| {}).await?;
    let written = events as f64 / start.elapsed().as_secs_f64();
    let mut latencies = goals.latencies(first, &sent, keys).await?;
    report.figure("events written at a rate", written, "events/s")?;
    let name = format!("from a write to the change, {} live goals", web.goals);
    report.latencies(&name, &mut latencies)?;
    node.node.stop().await
}

/// Returns the rate at which events were handled.
fn rate(samples: &[load::Sample], count: u64) -> f64 {
    let at = |part: f64| load::when(samples, count as f64 * part).map(|(at, _)| at);
    let time = at(1.0).zip(at(WARM_UP)).map(|(end, warm)| end - warm);
    time.map_or(f64::NAN, |time| count as f64 * (1.0 - WARM_UP) / time)
}

impl Goals {
    /// Follows one in ten of the keys, and waits until all clients have their first answers.
    async fn follow(node: &WebNode, keys: u64) -> Result<Self, Failure> {
        let (sender, changes) = unbounded_channel();
        let mut clients = JoinSet::new();
        let followed: Vec<u64> = (0..keys).step_by(ONE_IN as usize).collect();
        for some in followed.chunks(GOALS_PER_SOCKET as usize) {
            let mut socket = Socket::open(node).await?;
            for &key in some {
                socket.follow(key, &format!("account({key}, N)")).await?;
            }
            let sender = sender.clone();
            clients.spawn(async move {
                loop {
                    let reply = socket.reply().await;
                    let at = Instant::now();
                    let change = reply.map(|reply| (reply.id, shown(&reply.data)));
                    let has_failed = change.is_err();
                    let change = match change {
                        Ok((key, Some(n))) => Ok(Shown { key, n, at }),
                        Ok((_, None)) => continue,
                        Err(why) => Err(why),
                    };
                    if sender.send(change).is_err() || has_failed {
                        return;
                    }
                }
            });
        }
        Ok(Self { changes, _clients: clients })
    }

    /// Returns the time from when each write was sent to the change that shows it, or shows a later one: while a client is
    /// busy, several become one.
    async fn latencies(
        mut self,
        first: u64,
        sent: &[Instant],
        keys: u64,
    ) -> Result<Latencies, Failure> {
        let mut latencies = Latencies::default();
        // For each key, the next write that has not been shown.
        let mut next: Vec<u64> = (0..keys).map(|key| (key + keys - first % keys) % keys).collect();
        let is_left = |next: u64| next < sent.len() as u64;
        let mut left = next.iter().step_by(ONE_IN as usize).filter(|next| is_left(**next)).count();
        while left > 0 {
            let change = timeout(LAST_TIMEOUT, self.changes.recv()).await.ok().flatten();
            let Shown { key, n, at } =
                change.ok_or_else(|| Failure::error("a change did not arrive"))??;
            let Some((shown, next)) = n.checked_sub(first).zip(next.get_mut(key as usize)) else {
                continue;
            };
            let was_left = is_left(*next);
            while *next <= shown
                && let Some(sent) = sent.get(*next as usize)
            {
                latencies.add(at - *sent);
                *next += keys;
            }
            left -= usize::from(was_left && !is_left(*next));
        }
        Ok(latencies)
    }
}
