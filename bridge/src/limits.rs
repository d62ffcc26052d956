//! The limits of the bridge.

use std::time::Duration;

/// The limits that can be configured.
#[derive(Clone, Debug)]
pub struct Limits {
    /// Connections, inbound and outbound together. Peers that the user added to the address book are not limited.
    pub connections: u32,
    /// Connections with one peer. Both sides may dial at once, and a relayed connection may precede a direct one.
    pub connections_per_peer: u32,
    /// Inbound connections from one IP address, established or not.
    pub connections_per_host: usize,
    /// Inbound connections from one IP address that are not authenticated yet.
    pub pending_per_host: usize,
    /// Inbound connections that are not authenticated yet. The same limit holds for pending outbound ones.
    pub pending: u32,
    /// Inbound connections by WebSocket, so that browsers leave room for nodes.
    pub websockets: usize,
    /// The bytes of memory that the process may use before new connections are refused; 90 % of the machine's memory if
    /// not given.
    pub memory: Option<usize>,
    /// Bytes that may wait to be sent to one peer on the normal lane.
    pub queue_normal: usize,
    /// Bytes that may wait to be sent to one peer on the urgent lane.
    pub queue_urgent: usize,
    /// Bytes of one peer's normal lane that were delivered and not dropped yet. Beyond it the lane is not read, so its
    /// sender has to wait.
    pub inflow_normal: usize,
    /// The same for the urgent lane.
    pub inflow_urgent: usize,
    /// Streams that one peer may have opened to this node at a time, and as many that this node may open to it.
    pub streams_per_peer: usize,
    /// Bytes of gossip that may wait to be signed and sent.
    pub gossip_queue: usize,
    /// Bytes of gossip that were delivered and not dropped yet, from all peers. Messages beyond it are lost and
    /// counted, since gossip is best effort.
    pub gossip_inflow: usize,
    /// The same for the messages that one neighbour forwarded, so that a flood affects only its sender.
    pub gossip_inflow_per_peer: usize,
    /// The largest message between two gossip routers. It has to exceed [`MAX_GOSSIP`], and what [`MAX_TOPICS`]
    /// subscriptions take.
    pub gossip_transmit: usize,
    /// How often a gossip beacon is sent to each neighbour.
    pub beacon_interval: Duration,
    /// The unacknowledged beacons after which the connection is closed.
    pub beacons_missed: u32,
    /// How long a peer that broke the protocol is blocked.
    pub block: Duration,
    /// The number of connections that the node makes by itself, beyond the peers that the user added.
    pub peers: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            connections: 1024,
            connections_per_peer: 4,
            connections_per_host: 256,
            pending_per_host: 32,
            pending: 256,
            websockets: 512,
            memory: None,
            queue_normal: 16 << 20,
            queue_urgent: 1 << 20,
            inflow_normal: 16 << 20,
            inflow_urgent: 1 << 20,
            streams_per_peer: 64,
            gossip_queue: 8 << 20,
            gossip_inflow: 32 << 20,
            gossip_inflow_per_peer: 8 << 20,
            gossip_transmit: 384 << 10,
            beacon_interval: Duration::from_secs(5),
            beacons_missed: 3,
            block: Duration::from_secs(60),
            peers: 8,
        }
    }
}

/// The largest message of the normal lane.
pub const MAX_NORMAL: usize = 6 << 20;
/// The largest message of the urgent lane.
pub const MAX_URGENT: usize = 64 << 10;
/// The largest gossip message: any UDP datagram fits with room for a header.
pub const MAX_GOSSIP: usize = 80 << 10;
/// The longest name of a topic or of a stream, in bytes.
pub const MAX_NAME: usize = 255;
/// Topics that one peer may subscribe to. One of them is its own, for beacons.
pub const MAX_TOPICS: usize = 1024;
/// Topics that a node subscribes to for one guest.
pub const MAX_TOPICS_OF_GUEST: usize = 64;
/// Topics that it subscribes to for all its guests.
pub const MAX_GUEST_TOPICS: usize = 256;
/// The size of the message by which a gossip router sends all of its subscriptions to a new neighbour.
pub(crate) const SUBSCRIPTIONS_BYTES: usize = MAX_TOPICS * (MAX_NAME + 32);
/// Message ids that a gossip router offers or requests at a time. By default routers accept 16 KiB of them, and ignore
/// all further gossip after a larger list. An id is an author of 52 letters and a number.
pub(crate) const MAX_GOSSIP_IDS: usize = ((16 << 10) - MAX_NAME - 64) / (52 + 20 + 2);
/// The streams of the normal lane in each direction. Further flows share them.
pub(crate) const MAX_TRACKS: usize = 8;
/// Commands that may wait for the swarm.
pub(crate) const MAX_COMMANDS: usize = 1024;
/// Events other than messages that may wait for the user before the swarm is no longer polled.
pub(crate) const MAX_EVENTS: usize = 4096;
/// Requests to open a stream that may wait for one connection.
pub(crate) const MAX_STREAM_REQUESTS: usize = 64;
/// Streams of plain libp2p protocols that may wait to be delivered. Further ones are reset.
pub(crate) const MAX_RAW_STREAMS: usize = 1024;
/// Entries that the journal of connections keeps.
pub const MAX_JOURNAL: usize = 1024;
/// Refusals that are remembered, so that each is reported once.
pub(crate) const MAX_REFUSALS: usize = 1024;
/// How long setting up a connection, a lane or a stream may take.
pub(crate) const SETUP_TIMEOUT: Duration = Duration::from_secs(10);
