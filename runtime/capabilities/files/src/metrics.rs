//! Counters of what is sent and fetched.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use synod_capability::{Kind, Metrics};

/// Why a peer is not asked any further.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// Its bytes do not have the hash, or not at the size that it has named.
    Wrong,
    /// It has announced more bytes than a piece has.
    Excess,
    Slow,
    /// It does not give what it has offered.
    Missing,
    /// Its offer, answer or manifest breaks the rules.
    Invalid,
    /// It cannot be reached, has broken off, or is busy.
    Gone,
}

/// Each fault, its label, and what a user is told.
const FAULTS: [(Fault, &str, &str); 6] = [
    (Fault::Wrong, "wrong", "sent wrong bytes"),
    (Fault::Excess, "excess", "sent too many bytes"),
    (Fault::Slow, "slow", "was too slow"),
    (Fault::Missing, "missing", "does not have what it offered"),
    (Fault::Invalid, "invalid", "broke the protocol"),
    (Fault::Gone, "gone", "is gone or busy"),
];

impl Fault {
    pub(crate) fn text(self) -> &'static str {
        FAULTS.iter().find(|(fault, ..)| *fault == self).map_or("", |(.., text)| text)
    }
}

#[derive(Debug, Default)]
pub(crate) struct Counters {
    pub(crate) sent: AtomicU64,
    pub(crate) fetched: AtomicU64,
    dropped: [AtomicU64; FAULTS.len()],
}

impl Counters {
    pub(crate) fn count(&self, fault: Fault) {
        self.dropped[fault as usize].fetch_add(1, Relaxed);
    }

    pub(crate) fn write(&self, out: &mut Metrics, stored: u64) {
        let (sent, fetched) = (self.sent.load(Relaxed), self.fetched.load(Relaxed));
        for (name, kind, help, value) in [
            ("stored_bytes", Kind::Gauge, "Bytes of files in the store.", stored),
            ("sent_bytes_total", Kind::Counter, "Bytes of files sent to peers.", sent),
            ("fetched_bytes_total", Kind::Counter, "Verified bytes from peers.", fetched),
        ] {
            let name = format!("synod_files_{name}");
            out.head(&name, kind, help);
            out.value(&name, &[], value as f64);
        }
        let name = "synod_files_peers_dropped_total";
        out.head(name, Kind::Counter, "Peers that were dropped from a fetch or a search.");
        for (fault, label, _) in FAULTS {
            let count = self.dropped[fault as usize].load(Relaxed);
            out.value(name, &[("reason", label)], count as f64);
        }
    }
}
