//! The blocks of transit addresses, in which the devices of LANs cross the network for a tunnel that serves them.

use super::Running;
use crate::claim::Claim;
use std::net::IpAddr;
use std::sync::Arc;
use synod_capability::PrivateNetwork;
use synod_udp_shim::network::Prefix;
use synod_udp_shim::site::{BLOCK_BITS, transit_address};

/// The block of the member with an address.
pub(super) fn block(member: IpAddr) -> Option<Prefix> {
    let IpAddr::V4(member) = member else { return None };
    Some(Prefix { address: transit_address(member, 0).into(), bits: BLOCK_BITS })
}

impl Running {
    /// Describes the network for another capability. It carries the blocks while that is held.
    pub(crate) fn lease(&self) -> Option<PrivateNetwork> {
        let IpAddr::V4(address) = self.address.address else { return None };
        let (was_leased, lease) = (self.is_leased(), Arc::clone(&self.leases));
        if !was_leased {
            self.wanted.notify_one();
        }
        let members = self.members();
        // In a network of more than 65,536 addresses, two members may have the same block.
        let blocks: Vec<_> =
            members.iter().map(Claim::ip).chain([address.into()]).map(block).collect();
        let member = |claim: &Claim| match claim.ip() {
            IpAddr::V4(ip) if blocks.iter().filter(|it| **it == block(ip.into())).count() == 1 => {
                Some((claim.peer.to_bytes(), ip))
            }
            _ => None,
        };
        let members = members.iter().filter_map(member).collect();
        Some(PrivateNetwork { device: self.config.device(), address, members, lease })
    }

    pub(super) fn is_leased(&self) -> bool {
        Arc::strong_count(&self.leases) > 1
    }

    /// What this host takes from the members: its addresses, the ranges behind it, and its block if that leads anywhere.
    pub(super) fn own_ranges(&self) -> Vec<Prefix> {
        let ipv6 = self.has_ipv6.then_some(self.ipv6.address);
        let own = [self.address.address].into_iter().chain(ipv6).map(Prefix::of);
        let block = block(self.address.address).filter(|_| self.is_leased());
        own.chain(self.config.ranges()).chain(block).collect()
    }
}
