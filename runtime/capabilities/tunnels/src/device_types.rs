//! The types of devices in the control API.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::net::Ipv4Addr;

/// A rule for devices of a tunnel's LANs. The narrowest rule for a device counts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DeviceRule {
    /// A MAC address, an address, a range of addresses, or `all`.
    pub device: String,
    /// Whether the device is kept out of the tunnel.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub exclude: bool,
    /// The only ports that other sites reach: `631`, `80/tcp`, `5000-5010/udp`. By default, all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ports: Vec<String>,
}

/// Which device a box is to forget.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ForgetDevice {
    /// As in a rule; or the name of a device, or the alias of a far one.
    pub device: String,
}

/// A device that a box knows, on its own LAN or at another site.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TunnelDevice {
    /// The tunnel's name.
    pub tunnel: String,
    /// The interface of the LAN on which the device is, or has its alias.
    pub lan: String,
    /// What the device calls itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Its MAC address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mac: Option<String>,
    /// Its address at its own site, unless another device has got that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<Ipv4Addr>,
    /// For a far device, and only for one: its address here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alias: Option<Ipv4Addr>,
    /// For a far device: the node that forwards there, if one does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// For a device of this site: its addresses at other sites.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub aliases: Vec<DeviceAlias>,
    /// `reachable`, `away`, `excluded`, or `private` if it has never used the tunnel.
    pub state: String,
    /// For a device of this site: the only ports that other sites reach, unless all are open.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ports: Vec<String>,
    /// For a device of this site: whether it has no rule, so that `ports` are those that it has announced.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub announced_only: bool,
    /// The bytes that it has sent through this box since the tunnel was opened.
    pub sent_bytes: u64,
    /// Likewise the bytes that were sent to it, without multicast and broadcast.
    pub received_bytes: u64,
    /// For a device of this site: how long ago it was heard, if it was since the tunnel was opened.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub silent_ms: Option<u64>,
}

/// The address of a device at another site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DeviceAlias {
    /// The node that forwards there.
    pub node: String,
    /// The address.
    pub alias: Ipv4Addr,
}
