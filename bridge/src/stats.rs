//! Counters.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

macro_rules! counters {
    ($($(#[$doc:meta])* $name:ident),* $(,)?) => {
        #[derive(Debug, Default)]
        pub(crate) struct Counters {
            $(pub(crate) $name: AtomicU64,)*
            refusals: Mutex<BTreeMap<&'static str, u64>>,
        }

        /// The values of all counters since the start.
        #[derive(Clone, Debug, Default, PartialEq, Eq)]
        #[non_exhaustive]
        pub struct Stats {
            $($(#[$doc])* pub $name: u64,)*
            /// Refused peers and connections, by the [name](crate::Refusal::name) of the reason.
            pub refusals: BTreeMap<&'static str, u64>,
        }

        impl Counters {
            pub(crate) fn read(&self) -> Stats {
                Stats {
                    $($name: self.$name.load(Ordering::Relaxed),)*
                    refusals: self.refusals.lock().clone(),
                }
            }
        }

        impl Stats {
            /// Returns the name and value of each counter except the refusals.
            pub fn named(&self) -> impl Iterator<Item = (&'static str, u64)> {
                [$((stringify!($name), self.$name)),*].into_iter()
            }
        }
    };
}

counters! {
    /// Connections established, inbound and outbound.
    connected,
    /// Connections that ended.
    disconnected,
    /// Failed attempts to connect.
    dial_failures,
    /// Messages written to lanes.
    messages_out,
    /// Messages read from lanes.
    messages_in,
    /// Bytes written to lanes, headers included.
    message_bytes_out,
    /// Bytes read from lanes, headers included.
    message_bytes_in,
    /// Messages refused because the queue was full.
    queue_full,
    /// Messages that were still queued when their connection ended.
    lost,
    /// Streams opened to peers.
    streams_out,
    /// Streams that peers opened.
    streams_in,
    /// Gossip messages accepted for sending.
    published,
    /// Gossip frames signed and sent. Each holds many messages.
    gossip_frames_out,
    /// Gossip frames received.
    gossip_frames_in,
    /// Gossip messages received.
    gossip_in,
    /// Gossip messages dropped because the user was slow.
    gossip_dropped,
    /// Gossip frames whose topic had no subscribers.
    gossip_unheard,
    /// Gossip messages refused because the queue was full.
    gossip_queue_full,
    /// Malformed gossip frames.
    gossip_garbage,
    /// Gossip beacons sent to neighbours.
    beacons_out,
    /// Gossip beacons received.
    beacons_in,
    /// Connections closed because the peer no longer received gossip.
    deaf,
    /// Peers that returned as another process while their old connection seemed alive.
    restarts,
    /// Events that arose after [`Events`](crate::Events) was dropped.
    undelivered,
}

impl Counters {
    pub(crate) fn add(&self, counter: &AtomicU64, amount: u64) {
        counter.fetch_add(amount, Ordering::Relaxed);
    }

    pub(crate) fn refuse(&self, reason: &'static str) {
        *self.refusals.lock().entry(reason).or_default() += 1;
    }
}

/// The bytes of a connection's messages and streams.
#[derive(Debug, Default)]
pub(crate) struct Traffic {
    pub(crate) bytes_in: AtomicU64,
    pub(crate) bytes_out: AtomicU64,
}
