//! The journal of connections: what began, ended, failed and was refused. Only the newest entries are kept, so no
//! reader holds up the bridge.

use crate::limits::MAX_JOURNAL;
use libp2p::{Multiaddr, PeerId};
use std::collections::VecDeque;
use std::time::SystemTime;
use tokio::sync::watch;

/// The characters of a reason that are kept. That of a failed dial names each address that was tried.
const MAX_REASON: usize = 1024;

/// What has happened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A connection began.
    Connected,
    /// A connection ended.
    Disconnected,
    /// This node dialed in vain.
    DialFailed,
    /// This node refused a peer.
    Refused,
}

/// An entry of the journal.
#[derive(Clone, Debug)]
pub struct Entry {
    /// When it happened.
    pub time: SystemTime,
    /// What happened.
    pub kind: Kind,
    /// The peer, if it is known.
    pub peer: Option<PeerId>,
    /// Its address.
    pub address: Option<Multiaddr>,
    /// Why it happened.
    pub reason: String,
}

#[derive(Debug, Default)]
struct Ring {
    entries: VecDeque<Entry>,
    /// The number of entries that have made room.
    dropped: u64,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Journal(watch::Sender<Ring>);

impl Journal {
    pub(crate) fn add(
        &self,
        kind: Kind,
        peer: Option<PeerId>,
        address: Option<&Multiaddr>,
        reason: &str,
    ) {
        let reason = reason.chars().take(MAX_REASON).collect();
        let entry =
            Entry { time: SystemTime::now(), kind, peer, address: address.cloned(), reason };
        self.0.send_modify(|ring| {
            if ring.entries.len() >= MAX_JOURNAL {
                ring.entries.pop_front();
                ring.dropped += 1;
            }
            ring.entries.push_back(entry);
        });
    }

    pub(crate) fn reader(&self) -> Reader {
        let ring = self.0.subscribe();
        let next = ring.borrow().dropped;
        Reader { ring, next }
    }
}

/// Reads the journal, from the oldest entry that is kept.
#[derive(Debug)]
pub struct Reader {
    ring: watch::Receiver<Ring>,
    next: u64,
}

impl Reader {
    /// Returns how many entries were dropped before it could read them, and those that follow.
    pub fn read(&mut self) -> (u64, Vec<Entry>) {
        let ring = self.ring.borrow_and_update();
        let missed = ring.dropped.saturating_sub(self.next);
        let read = usize::try_from(self.next.saturating_sub(ring.dropped)).unwrap_or(usize::MAX);
        self.next = ring.dropped + ring.entries.len() as u64;
        (missed, ring.entries.iter().skip(read).cloned().collect())
    }

    /// Waits for an entry that it has not read. Returns false once the bridge is gone.
    pub async fn wait(&mut self) -> bool {
        self.ring.changed().await.is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_reader_is_told_what_it_has_missed_and_a_new_one_is_not() {
        let journal = Journal::default();
        let add = |n: usize| journal.add(Kind::Refused, None, None, &n.to_string());
        let mut slow = journal.reader();
        add(0);
        assert_eq!(slow.read().1.len(), 1);
        (1..MAX_JOURNAL + 4).for_each(add);
        let (missed, entries) = slow.read();
        assert_eq!((missed, entries.len(), &*entries[0].reason), (3, MAX_JOURNAL, "4"));
        assert_eq!(journal.reader().read().0, 0);
        add(7);
        let (missed, entries) = slow.read();
        assert_eq!((missed, entries.len(), &*entries[0].reason), (0, 1, "7"));
    }
}
