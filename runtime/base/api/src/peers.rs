//! The network, its peers, and gossip.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The identity of this node in the network.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct MeInfo {
    /// Its peer id.
    pub peer: String,
    /// Its name.
    pub node: String,
    /// The addresses on which it listens.
    pub listening: Vec<String>,
    /// Whether it is a relay for browsers.
    #[serde(default)]
    pub relay: bool,
}

/// The state of a node in the network, for `status`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct NetInfo {
    /// Its peer id.
    pub peer: String,
    /// The number of connected peers.
    pub connected: u64,
    /// The number of observers' requests that were answered since the node started.
    #[serde(default)]
    pub served: u64,
    /// The number of observers' requests that were rejected because too many were in progress.
    #[serde(default)]
    pub busy: u64,
    /// The number of peers that are two nodes with one identity.
    #[serde(default)]
    pub duplicates: u64,
    /// The counters of the bridge.
    pub stats: PeerStats,
}

/// Counters since the start of the node.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct PeerStats {
    /// Counters, by name.
    pub counters: BTreeMap<String, u64>,
    /// Rejected peers and connections, by reason.
    pub refusals: BTreeMap<String, u64>,
}

/// A peer in the address book.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct KnownPeer {
    /// Its peer id; none for an address whose peer is not known yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub peer: Option<String>,
    /// Its node's name, if known from the directory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// Whether the user has added it, so that a connection is maintained.
    pub wanted: bool,
    /// Whether it is connected.
    pub connected: bool,
    /// Its possible addresses.
    pub addresses: Vec<KnownAddress>,
}

/// An address, with the results of dialing it.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct KnownAddress {
    /// The address.
    pub address: String,
    /// The number of successful attempts.
    pub successes: u64,
    /// The number of failed attempts.
    pub failures: u64,
    /// The time of the last success (RFC 3339).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reached: Option<String>,
}

/// A connection.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ConnectionInfo {
    /// The peer id.
    pub peer: String,
    /// Its node's name, if known from the directory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// The peer's address.
    pub address: String,
    /// Whether the peer dialed.
    pub inbound: bool,
    /// The age of the connection, in seconds.
    pub seconds: u64,
    /// The last measured round-trip time, in microseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rtt_us: Option<u64>,
    /// The number of received bytes.
    pub bytes_in: u64,
    /// The number of sent bytes.
    pub bytes_out: u64,
    /// What is known of the peer if it speaks libp2p and is no node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub guest: Option<GuestInfo>,
}

/// A peer that speaks libp2p and is no node.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct GuestInfo {
    /// What it calls its program.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub program: Option<String>,
    /// The topics that the node carries for it.
    pub topics: Vec<String>,
    /// What was last wrong with it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}

/// An address to dial or to add.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AddressRequest {
    /// An address such as `/ip4/192.0.2.1/tcp/4001`, followed by `/p2p/ID` if the peer id is known.
    pub address: String,
}

/// A selection of a peer.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PeerRequest {
    /// The peer id, its node's name, or an address.
    pub peer: String,
}

/// The selected peer.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PeerAnswer {
    /// Its peer id, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub peer: Option<String>,
}

/// A term to publish.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PublishTerm {
    /// The topic.
    pub topic: String,
    /// The term as Prolog text.
    pub term: String,
    /// The name of the sender; `cli` by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
}

/// The result of publishing terms.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PublishedLines {
    /// The number of published terms.
    pub published: u64,
}

/// An event in the stream of a topic.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "event", rename_all = "snake_case")]
pub enum TopicMessage {
    /// A message.
    Message {
        /// The topic.
        topic: String,
        /// The sender: an agent's name, or the name that a client has given.
        from: String,
        /// The sender's node.
        node: String,
        /// The id of the peer that has signed it, unless that is this node or a member of the space. The two names of a
        /// stranger prove nothing.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        stranger: Option<String>,
        /// The term as text.
        term: String,
    },
    /// The client was too slow, and messages were dropped.
    Missed {
        /// The number of dropped messages.
        messages: u64,
    },
}

/// A node's entry in the directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NodeRecord {
    /// Its peer id.
    pub peer: String,
    /// Its name.
    pub node: String,
    /// The addresses on which it listens.
    pub addresses: Vec<String>,
    /// The ids of its spaces, in hexadecimal.
    pub spaces: Vec<String>,
    /// Its agents.
    pub agents: Vec<RecordedAgent>,
    /// The names of its tunnels.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tunnels: Vec<String>,
    /// The estimated difference between its clock and this node's, in milliseconds; positive if its clock is ahead.
    pub clock_ahead_ms: i64,
}

/// An agent of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RecordedAgent {
    /// Its name.
    pub name: String,
    /// The id of its space, in hexadecimal; none for the node's own space `local`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
    /// Whether it runs on the node; otherwise the node is a standby.
    pub runs: bool,
}

/// Whether a node can serve a request: each of its spaces has a leader and accepts writes, it has applied everything that
/// was acknowledged before the request, and each of its agents runs or is a standby.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Ready {
    /// Whether the node is ready.
    pub ready: bool,
    /// The reasons why not, one line for each space or agent.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub why: Vec<String>,
}

/// A listener of the node.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ListenerInfo {
    /// The address that was asked for, or that of the relay.
    pub asked: String,
    /// Why the node has it.
    pub origin: ListenerOrigin,
    /// Where it is reached.
    pub addresses: Vec<String>,
    /// Why it does not listen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}

/// Why a node has a listener.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ListenerOrigin {
    /// The node was started without `--listen`.
    Default,
    /// `--listen`.
    Flag,
    /// `synod peer listen`.
    Verb,
    /// A relay in `peers.json`.
    Relay,
}

/// An address of this node.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct OwnAddress {
    /// The address, with the node's id at its end.
    pub address: String,
    /// Whether the node listens there. If not, the address is only what peers say.
    pub listening: bool,
    /// The number of connected peers that say that they see the node there.
    pub seen_by: u64,
}

/// An event of `synod peer log`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "event", rename_all = "snake_case")]
pub enum PeerEvent {
    /// A connection began.
    Connected(PeerLogEntry),
    /// A connection ended.
    Disconnected(PeerLogEntry),
    /// The node dialed in vain.
    DialFailed(PeerLogEntry),
    /// The node refused a peer.
    Refused(PeerLogEntry),
    /// Events were dropped, because the client read too slowly.
    Missed {
        /// How many.
        count: u64,
    },
}

/// When something happened with which peer, and why.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PeerLogEntry {
    /// When, by RFC 3339.
    pub time: String,
    /// The peer's id, if it is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub peer: Option<String>,
    /// Its address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// Why.
    pub reason: String,
}
