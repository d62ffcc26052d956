//! The packets that a network has dropped, by the reason.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// Why a packet is dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// Nobody has its destination.
    NoMember,
    /// Nobody knows where the member may be.
    NoPath,
    /// It has waited for a session in vain, or too many wait.
    NoSession,
    /// It is a datagram of the network itself, which would travel in itself.
    Loop,
    /// It is no packet of IP, or cannot be split.
    Malformed,
    /// It belongs to no session, or is damaged, or has come before.
    Unreadable,
    /// Its source is no address of the member that sends it.
    WrongSource,
    /// Its destination is neither this host nor behind it.
    WrongDestination,
    /// The kernel has not sent it.
    SendFailed,
    /// The kernel has not taken it from the device.
    DeviceRefused,
    /// The connection between the nodes is behind, or has ended.
    StreamFull,
    /// This host's programs send more than the path carries.
    Congested,
    /// This host's programs send faster than the node reads.
    DeviceFull,
    /// Members send faster than the node reads.
    ReceiveFull,
}

/// What users read, in the order of [`Reason`].
const NAMES: [&str; Reason::ReceiveFull as usize + 1] = [
    "no_member",
    "no_path",
    "no_session",
    "loop",
    "malformed",
    "unreadable",
    "wrong_source",
    "wrong_destination",
    "send_failed",
    "device_refused",
    "stream_full",
    "congested",
    "device_full",
    "receive_full",
];

/// The counters of a network. Clones count together.
#[derive(Clone, Debug, Default)]
pub struct Drops(Arc<[AtomicU64; NAMES.len()]>);

impl Drops {
    /// Counts packets.
    pub fn add(&self, reason: Reason, count: usize) {
        self.0[reason as usize].fetch_add(count as u64, Ordering::Relaxed);
    }

    /// Takes over what the kernel has counted for a reason.
    pub fn raise_to(&self, reason: Reason, total: u64) {
        self.0[reason as usize].fetch_max(total, Ordering::Relaxed);
    }

    /// The counts that are not zero, by the names of their reasons.
    pub fn by_name(&self) -> BTreeMap<String, u64> {
        let all = NAMES.iter().zip(self.0.iter().map(|count| count.load(Ordering::Relaxed)));
        all.filter(|(_, count)| *count > 0).map(|(name, n)| ((*name).to_owned(), n)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::NAMES;

    #[test]
    fn the_manual_explains_each_reason() {
        let manual = include_str!("../../../../../docs/reference/networking.md");
        for name in NAMES {
            assert!(manual.contains(&format!("| `{name}` |")), "{name}");
        }
    }
}
