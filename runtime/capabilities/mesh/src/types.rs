//! The types of private networks in the control API.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A network that this node is to take part in.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NetworkRequest {
    /// The name, which is the same on all members.
    pub name: String,
    /// The space whose members take part. By default, the only shared one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
    /// This node's address: `10.10.10.1`, and for the first member also the range: `10.10.10.1/24`. By default, the lowest
    /// free one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ip: Option<String>,
    /// Ranges behind this host that the others may reach, as in `192.168.5.0/24`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub routes: Vec<String>,
    /// Whether this host is to use the ranges behind others.
    #[serde(default)]
    pub accept: bool,
    /// The name of the network device. By default, `syn-` and the network's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dev: Option<String>,
    /// The port of UDP. By default, that of the node's other networks, or any free one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub port: Option<Ports>,
    /// To try and accept no direct path: packets travel in the connections between the nodes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub relay_only: bool,
}

/// A port, or several of which a free one is taken.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged, expecting = "a port is written as in 51820, and a range as in \"51820-51829\"")]
pub enum Ports {
    /// As in `51820`.
    One(u16),
    /// As in `"51820-51829"`, or `"51820"`.
    Range(String),
}

synod_capability::names_space!(NetworkRequest);

/// What to change about a network.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NetworkChange {
    /// This node's new address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ip: Option<String>,
    /// The ranges behind this host that the others may reach from now on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub routes: Option<Vec<String>>,
    /// Whether this host is to use the ranges behind others.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accept: Option<bool>,
    /// The new name of the network device.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dev: Option<String>,
    /// The new port of UDP.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub port: Option<Ports>,
    /// Whether to try and accept no direct path.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub relay_only: Option<bool>,
}

/// Whether a network's shared key is to be changed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct KeyRequest {
    /// To make another key now.
    #[serde(default)]
    pub now: bool,
    /// To make another key now, and to use it and its successors for so long, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub valid_ms: Option<u64>,
}

/// The key that all members of a network share.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct KeyInfo {
    /// Its number.
    pub number: u64,
    /// Since when it is used.
    pub since: String,
    /// Until when it is used at most. Its successor is there before.
    pub until: String,
    /// For how long each key is used, in milliseconds.
    pub valid_ms: u64,
}

/// A device with a stock client of WireGuard that is to take part by this node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct GuestRequest {
    /// Its name, such as `phone`.
    pub guest: String,
    /// Where it reaches this host: an address or a name, with a port if a router changes that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<String>,
    /// To remove it instead.
    #[serde(default)]
    pub remove: bool,
}

/// What a guest's client needs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct GuestSettings {
    /// The guest's address.
    pub address: String,
    /// The configuration for its client, with its secret key. Empty if it was removed.
    pub settings: String,
}

/// Whom to reach.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ReachRequest {
    /// A node's name, or an address of it.
    pub to: String,
    /// The network. By default, the first in which there is such a node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub network: Option<String>,
}

/// A peer that has answered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Reached {
    /// The node's name.
    pub node: String,
    /// Its address in the network.
    pub address: String,
    /// Where it is reached; none if it is relayed, or is this node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// The node that relays its packets, if there is no direct path.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub relay: Option<String>,
    /// How long a packet took there and back, in microseconds.
    pub latency_us: u64,
}

/// The state of a network.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NetworkInfo {
    /// The name.
    pub name: String,
    /// The space whose members take part.
    pub space: String,
    /// This node's address, with the network's range.
    pub address: String,
    /// Its address over IPv6. Empty if the host is without that.
    pub ipv6: String,
    /// The network device.
    pub device: String,
    /// The port of UDP at which this node expects the others.
    pub port: u16,
    /// Ranges behind this host that the others may reach.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub routes: Vec<String>,
    /// Whether this host uses the ranges behind others.
    pub accepts: bool,
    /// Whether it tries and accepts no direct path.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub relay_only: bool,
    /// Whether packets are carried.
    pub open: bool,
    /// The packets that were dropped here since the network was opened, by the reason.
    #[serde(default)]
    pub drops: BTreeMap<String, u64>,
    /// The other members.
    pub peers: Vec<NetworkPeer>,
    /// The guests that take part by this node, whether they have ever connected or not.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub guests: Vec<NetworkGuest>,
    /// Remarks for the user.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remarks: Vec<String>,
}

/// A guest of this node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NetworkGuest {
    /// Its name.
    pub name: String,
    /// Its address.
    pub address: String,
    /// Its public key, as WireGuard's clients show it.
    pub key: String,
    /// For how many seconds the current session has existed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub session_seconds: Option<u64>,
}

/// Another member of a network.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NetworkPeer {
    /// The node's name.
    pub node: String,
    /// Its id in the network of nodes.
    pub peer: String,
    /// Its address.
    pub address: String,
    /// Its address over IPv6.
    pub ipv6: String,
    /// Ranges behind its host.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub routes: Vec<String>,
    /// The addresses of the guests that take part by it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub guests: Vec<String>,
    /// Where it is reached directly.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// The node that relays its packets, if there is no direct path. Without both it was not heard of lately.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub relay: Option<String>,
    /// For how many seconds it has been reached in this way.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path_seconds: Option<u64>,
    /// The addresses at which it does not answer, if there is no direct path.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub silent: Vec<String>,
    /// Whether it has said that it accepts no direct path.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub relay_only: bool,
    /// Whether its path loses packets of full size, so that they are split.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub narrow: bool,
    /// Whether it answers with a shared key that this node lacks.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub other_key: bool,
    /// How long a packet took there and back when that was last measured, in microseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latency_us: Option<u64>,
    /// For how many seconds the current session has existed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub session_seconds: Option<u64>,
    /// Bytes sent to it, as they travelled.
    pub sent: u64,
    /// Bytes received from it.
    pub received: u64,
}

impl NetworkPeer {
    /// Whether it was heard of lately.
    pub(super) fn is_reached(&self) -> bool {
        self.path.is_some() || self.relay.is_some()
    }
}
