//! A private network, as other capabilities use it.

use std::net::Ipv4Addr;
use std::sync::Arc;

/// A private network that is open. While this is held, it also carries the members' blocks of
/// [transit addresses](synod_udp_shim::site::transit_address).
#[derive(Clone, Debug)]
pub struct PrivateNetwork {
    /// The name of its device.
    pub device: String,
    /// This node's address in it.
    pub address: Ipv4Addr,
    /// The ids of the other members, with their addresses.
    pub members: Vec<(Vec<u8>, Ipv4Addr)>,
    /// The network counts its holders by this.
    pub lease: Arc<()>,
}
