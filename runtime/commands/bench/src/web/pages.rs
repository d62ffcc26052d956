//! Open pages that show the console's overview.

use super::node::WebNode;
use super::socket::Socket;
use super::{ACCOUNTS, Web};
use crate::machine::{allow_files, processor_time, resident, with_children};
use crate::node::Folder;
use crate::report::Report;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};
use synod_cli::Failure;
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval_at, sleep};

/// What the overview asks for, and how often.
const STATUS: &str = "/v1/status";
const PAUSE: Duration = Duration::from_secs(1);
/// The requests of a page.
const ASK: u64 = 1;
const LIVE: u64 = 2;
/// The pause before the pages are measured.
const SETTLE_TIME: Duration = Duration::from_secs(2);

/// Measures pages with the overview alone, and pages that follow a goal, too.
pub(super) async fn run(web: &Web, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
    allow_files()?;
    let count = web.pages.max(1);
    for (n, has_goal, what) in [(2, false, "the overview"), (3, true, "a live goal, too")] {
        // A new node, since one keeps memory of pages that are closed.
        let node = WebNode::start(folder, n, ACCOUNTS).await?;
        // The first page has the node take what all of them share.
        let mut first = open(&node, 0, has_goal).await?;
        ask(&mut first).await?;
        sleep(SETTLE_TIME).await;
        let before = memory(&node);
        let mut sockets = Vec::new();
        for n in 1..=count {
            sockets.push(open(&node, n, has_goal).await?);
            report.progress("pages open", n, count);
        }
        let (mut pages, answers) = (JoinSet::new(), Arc::new(AtomicU64::new(0)));
        for (n, socket) in sockets.into_iter().enumerate() {
            // People open them at different times.
            let at = PAUSE.mul_f64(n as f64 / count as f64);
            pages.spawn(poll(socket, Instant::now() + at, Arc::clone(&answers)));
        }
        sleep(SETTLE_TIME).await;
        let (start, busy, answered) = (Instant::now(), time(&node), answers.load(Relaxed));
        tokio::select! {
            () = sleep(Duration::from_millis(web.time)) => {}
            Some(ended) = pages.join_next() => {
                ended.map_err(|e| Failure::error(e.to_string()))??;
            }
        }
        let (end, busy) = (start.elapsed().as_secs_f64(), time(&node).saturating_sub(busy));
        let answered = answers.load(Relaxed) - answered;
        let each = (memory(&node) as f64 - before as f64) / count as f64;
        let (rate, busy) = (answered as f64 / end, busy.as_secs_f64() / end * 100.0);
        report.figure(&format!("{count} pages with {what}: memory of each"), each / 1e3, "KB")?;
        report.figure(&format!("  status asked for, {what}"), rate, "answers/s")?;
        report.figure(&format!("  processor time, {what}"), busy, "%")?;
        drop((first, pages));
        node.node.stop().await?;
    }
    Ok(())
}

/// Opens page number `n`.
async fn open(node: &WebNode, n: u64, has_goal: bool) -> Result<Socket, Failure> {
    let mut socket = Socket::open(node).await?;
    if has_goal {
        socket.follow(LIVE, &format!("account({n}, N)")).await?;
    }
    Ok(socket)
}

/// Asks for what the overview shows.
async fn ask(socket: &mut Socket) -> Result<(), Failure> {
    socket.ask(ASK, STATUS, None).await?;
    while socket.reply().await?.id != ASK {}
    Ok(())
}

/// Asks again and again from a time on, and counts the answers.
async fn poll(mut socket: Socket, from: Instant, answers: Arc<AtomicU64>) -> Result<(), Failure> {
    let mut again = interval_at(from.into(), PAUSE);
    again.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        again.tick().await;
        ask(&mut socket).await?;
        answers.fetch_add(1, Relaxed);
    }
}

/// Returns the memory of the node and its engines.
fn memory(node: &WebNode) -> u64 {
    with_children(&[node.node.pid()]).into_iter().filter_map(resident).sum()
}

/// Returns the processor time of the node and its engines.
fn time(node: &WebNode) -> Duration {
    with_children(&[node.node.pid()]).into_iter().filter_map(processor_time).sum()
}
