//! The time from a write to the change that a live answer shows.

use super::node::WebNode;
use super::socket::Socket;
use super::{ACCOUNTS, Web};
use crate::floor::Appends;
use crate::latency::Latencies;
use crate::node::Folder;
use crate::report::Report;
use serde_json::{Value, json};
use std::time::Instant;
use synod_cli::Failure;

/// The part of the writes that is not measured, before the rest.
const WARM_UP: u64 = 10;
/// The requests of the client.
const LIVE: u64 = 1;
const WRITE: u64 = 2;

/// Measures writes of one client, each made when the last one has arrived.
pub(super) async fn run(web: &Web, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
    let node = WebNode::start(folder, 0, ACCOUNTS).await?;
    let mut floor = Appends::create(folder.path())?.run(web.single)?;
    report.latencies("floor: append 256 bytes, fdatasync", &mut floor)?;
    let mut socket = Socket::open(&node).await?;
    socket.follow(LIVE, "account(1, N)").await?;
    let ways = [("/v1/broadcast", "term"), ("/v1/transact", "goal")];
    let mut n = 0;
    for (path, field) in ways {
        let mut latencies = Latencies::default();
        for done in 0..web.single + web.single / WARM_UP {
            n += 1;
            let body = json!({ field: format!("set(1, {n})") });
            let start = Instant::now();
            socket.ask(WRITE, path, Some(body)).await?;
            let (mut is_shown, mut is_answered) = (false, false);
            while !(is_shown && is_answered) {
                let reply = socket.reply().await?;
                is_answered |= reply.id == WRITE && reply.is_last;
                if reply.id == LIVE && shown(&reply.data) == Some(n) {
                    is_shown = true;
                    if done >= web.single / WARM_UP {
                        latencies.add(start.elapsed());
                    }
                }
            }
            report.progress("written", done, web.single);
        }
        report.latencies(&format!("{path} to the change of a live answer"), &mut latencies)?;
    }
    node.node.stop().await
}

/// Returns the `N` that an answer has come with.
pub(super) fn shown(change: &Value) -> Option<u64> {
    change.pointer("/added/0/bindings/N")?.as_u64()
}
