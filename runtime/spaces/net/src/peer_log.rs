//! The bridge's journal of connections, as clients of the control API follow it.

use super::Net;
use super::peers::printable;
use std::time::UNIX_EPOCH;
use synod_api::{PeerEvent, PeerLogEntry, rfc3339};
use synod_bridge::journal::{Entry, Kind};
use tokio::sync::mpsc::Sender;

/// Sends the entries that are kept, and if it is to follow, further ones until the receiver is dropped.
pub fn send_log(net: &Net, to: Sender<PeerEvent>, follow: bool) {
    let Some(mut reader) = net.bridge().map(synod_bridge::Bridge::journal) else { return };
    net.runtime.spawn(async move {
        loop {
            let (count, entries) = reader.read();
            let missed = (count > 0).then_some(PeerEvent::Missed { count });
            for event in missed.into_iter().chain(entries.into_iter().map(event)) {
                if to.send(event).await.is_err() {
                    return;
                }
            }
            let has_more = follow
                && tokio::select! {
                    has_more = reader.wait() => has_more,
                    () = to.closed() => false,
                };
            if !has_more {
                return;
            }
        }
    });
}

fn event(Entry { time, kind, peer, address, reason }: Entry) -> PeerEvent {
    let micros = time.duration_since(UNIX_EPOCH).unwrap_or_default().as_micros();
    let entry = PeerLogEntry {
        time: rfc3339::format(u64::try_from(micros).unwrap_or(u64::MAX)),
        peer: peer.map(|peer| peer.to_string()),
        address: address.map(|address| printable(&address.to_string())),
        reason: printable(&reason),
    };
    match kind {
        Kind::Connected => PeerEvent::Connected(entry),
        Kind::Disconnected => PeerEvent::Disconnected(entry),
        Kind::DialFailed => PeerEvent::DialFailed(entry),
        Kind::Refused => PeerEvent::Refused(entry),
    }
}
