//! The types of tunnels in the control API.

use crate::device_types::DeviceRule;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use synod_store::folder::LOCAL;

/// The options of a tunnel.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TunnelRequest {
    /// The name. Tunnels of the same name on different nodes are connected.
    pub name: String,
    /// The multicast groups.
    #[serde(default)]
    pub groups: Vec<IpAddr>,
    /// The ports of each group: `20005`, or `5004-5007`.
    #[serde(default)]
    pub ports: Vec<String>,
    /// Whether UDP broadcast at these ports is carried, too.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub broadcast: bool,
    /// Whether what programs send by the interface `lo` is carried, too.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lo: bool,
    /// `mirror`, `redirect`, `join` or `lo`. By default, the first of the former three that is possible.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub capture: Option<String>,
    /// The time-to-live of datagrams that are delivered here. With 0, the default, each has that of its sender.
    #[serde(default)]
    pub ttl: u8,
    /// How long a source may be silent, in milliseconds, before it is forgotten and its stand-ins are closed. By
    /// default, an hour.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub idle_ms: Option<u64>,
    /// The key that peers must have: 32 hexadecimal digits. Without `key`, `open`, `peers` and `space`, the tunnel is for
    /// the members of the space of `order`, or else gets a new key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// Whether every node that can connect may take part.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub open: bool,
    /// The ids of the only peers that may take part.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub peers: Vec<String>,
    /// The space whose members alone may take part.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
    /// The interfaces whose devices are served, in place of this host's programs alone. It needs `space` or `peers`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lans: Vec<String>,
    /// For each of them in order, the addresses that far devices get there: `192.168.1.200-192.168.1.239`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub aliases: Vec<String>,
    /// Devices of these LANs, or ranges of them, that other sites can reach before they have spoken on the tunnel.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub devices: Vec<String>,
    /// Which devices of these LANs are excluded, or reached only at some ports.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rules: Vec<DeviceRule>,
    /// How frames are sent: `streams`, `gossip`, or `auto`, the default: streams to few peers, and gossip to many.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub carry: Option<String>,
    /// The space in which captured datagrams also become events. By default, none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub order: Option<String>,
    /// The site that handlers are told for what this node captures. By default, the node's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub site: Option<String>,
    /// The ports at which TCP is carried between hosts that do not reach each other: `8200`, or `9000-9010`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tcp: Vec<String>,
}

impl TunnelRequest {
    /// Whether it names the nodes that may take part, by their ids or by a space.
    pub(crate) fn names_nodes(&self) -> bool {
        self.space.is_some() || !self.peers.is_empty()
    }

    /// Whether it says in any way who may take part.
    pub(crate) fn names_access(&self) -> bool {
        self.names_nodes() || self.key.is_some() || self.open
    }

    /// The space of `order`, if other nodes can be members of it.
    pub(crate) fn shared_order(&self) -> Option<String> {
        self.order.clone().filter(|space| space != LOCAL)
    }

    /// Whether it says what is carried.
    pub(crate) fn names_traffic(&self) -> bool {
        self.broadcast || !self.groups.is_empty() || !self.ports.is_empty()
    }
}

/// A change of a tunnel's options.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TunnelChange {
    /// The tunnel's name, and the options that change. Those with their default values stay as they are.
    pub options: TunnelRequest,
    /// How they change.
    #[serde(default)]
    pub how: How,
    /// Whether to switch on a tunnel that a restore has switched off.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub on: bool,
}

/// How options change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(rename = "TunnelChangeKind")]
pub enum How {
    /// The items of lists are added, and the other options are set. `lans` and `aliases` are replaced.
    #[default]
    Add,
    /// The same, but `groups`, `ports` and `broadcast` replace what is carried.
    Replace,
    /// The items of lists are removed, and the other options return to their defaults.
    Remove,
    /// No option changes: the request is refused unless the tunnel has these already.
    Check,
}

/// The state of a tunnel.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TunnelInfo {
    /// The name.
    pub name: String,
    /// The multicast groups.
    pub groups: Vec<IpAddr>,
    /// The ports of each group.
    pub ports: Vec<String>,
    /// Whether UDP broadcast at these ports is carried, too.
    #[serde(default)]
    pub broadcast: bool,
    /// Whether what programs send by the interface `lo` is carried, too.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lo: bool,
    /// The ports at which TCP is carried.
    #[serde(default)]
    pub tcp: Vec<String>,
    /// How datagrams are captured: `mirror`, `redirect`, `join`, `lo`, `lan`, or `none` if the tunnel could not be opened.
    pub capture: String,
    /// The space whose members alone may take part.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
    /// Whether every node that can connect may take part.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub open: bool,
    /// The key that peers must have. Only the answers to adding and changing a tunnel have it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// The LANs that it serves.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lans: Vec<TunnelLan>,
    /// The rules for their devices.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rules: Vec<DeviceRule>,
    /// Whether frames are sent by gossip, not over a stream to each peer.
    #[serde(default)]
    pub by_gossip: bool,
    /// The time-to-live of datagrams that are delivered here, or 0 if each has that of its sender.
    pub ttl: u8,
    /// How long a source may be silent before it is forgotten, in milliseconds.
    #[serde(default)]
    pub idle_ms: u64,
    /// This node's virtual address on its peers' hosts.
    pub address: Ipv4Addr,
    /// The peers that take part.
    pub peers: Vec<TunnelPeer>,
    /// Datagrams that were captured here.
    pub captured: TunnelTraffic,
    /// Datagrams of peers that were accepted.
    pub received: TunnelTraffic,
    /// The numbers of dropped datagrams, by reason.
    pub drops: BTreeMap<String, u64>,
    /// The number of stand-ins, which are sockets that represent sources on other hosts.
    pub stand_ins: u64,
    /// The number of sources on this host that can receive replies.
    pub sources: u64,
    /// The median time from the capture of a datagram until it was written to a peer, in microseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub p50_us: Option<u64>,
    /// The 99th percentile of this time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub p99_us: Option<u64>,
    /// The datagrams that have become events of a space, if the tunnel has the option `order`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub order: Option<TunnelOrder>,
    /// The name of this node's site, if the tunnel has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub site: Option<String>,
    /// Remarks for the user.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remarks: Vec<String>,
}

/// The datagrams of a tunnel that become events of a space. Those that do not are counted in [`TunnelInfo::drops`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TunnelOrder {
    /// The space's name.
    pub space: String,
    /// Datagrams of this host that have become events since the tunnel was opened.
    pub datagrams: u64,
    /// The bytes in them.
    pub bytes: u64,
    /// Datagrams that are not events yet.
    pub waiting: u64,
    /// Why no datagrams become events, if none do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trouble: Option<String>,
}

/// A peer of a tunnel.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TunnelPeer {
    /// The peer's id in the network.
    pub peer: String,
    /// The node's name.
    pub node: String,
    /// Its virtual address here, which its sources' stand-ins have.
    pub address: Ipv4Addr,
    /// Whether datagrams can be sent to it now.
    pub open: bool,
    /// Whether they travel by UDP, and not in the connection between the nodes.
    #[serde(default)]
    pub by_udp: bool,
    /// Whether its tunnel is for other nodes only.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub refuses: bool,
    /// Whether it is on the same network segment, so that it receives captured datagrams without the tunnel.
    pub near: bool,
    /// With `mirror`, if its host is reached: whether unicast answers go there directly, and not through the tunnel.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub direct: Option<bool>,
}

/// The number of datagrams and of the bytes in them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TunnelTraffic {
    /// Datagrams.
    pub datagrams: u64,
    /// Bytes.
    pub bytes: u64,
}

/// A LAN that a tunnel serves.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TunnelLan {
    /// The name of its interface.
    pub interface: String,
    /// What this node does there: `forwarder`, `standby` while another node forwards, `listening` for such a node, or
    /// `down`.
    pub role: String,
    /// The addresses that far devices get there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alias_range: Option<String>,
    /// Its devices that other sites can reach.
    pub devices: Vec<Ipv4Addr>,
    /// The far devices that have an alias there.
    pub aliases: Vec<TunnelAlias>,
}

/// A far device.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TunnelAlias {
    /// Its address here.
    pub alias: Ipv4Addr,
    /// Its address at its site; 0.0.0.0 since another device has got that.
    pub device: Ipv4Addr,
    /// What it calls itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The node that forwards there, if one does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
}

/// Where to listen for multicast and broadcast.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ScanRequest {
    /// The name of an interface.
    pub lan: String,
    /// For how many milliseconds. By default, ten seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_ms: Option<u64>,
}

/// What was heard on a LAN.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Scan {
    /// Each destination, in order.
    pub seen: Vec<Scanned>,
    /// Whether all destinations and senders are listed.
    pub is_complete: bool,
}

/// A destination of datagrams on a LAN.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Scanned {
    /// The group, or 255.255.255.255 for broadcast.
    pub group: IpAddr,
    /// The port.
    pub port: u16,
    /// The number of datagrams.
    pub datagrams: u64,
    /// Who has sent them.
    pub senders: Vec<IpAddr>,
    /// The preset that carries them, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preset: Option<String>,
}
