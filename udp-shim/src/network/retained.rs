//! Memberships for applications that joined a group while a redirecting tunnel was open. The tunnel's route made them
//! join on `lo`, where nothing arrives once the tunnel is closed. As long as this host is a member on the interface
//! where the route leads now, the kernel delivers what arrives there to these applications too (`IP_MULTICAST_ALL`,
//! which is on by default).

use super::members;
use socket2::{Domain, InterfaceIndexOrAddress, Protocol, Socket, Type};
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};

/// Memberships by group. Each ends when it is dropped.
#[derive(Debug, Default)]
pub struct Kept(BTreeMap<Ipv4Addr, Socket>);

impl Kept {
    /// Joins those of the groups that applications have joined on `lo`, on the interface where the route leads. Returns
    /// them.
    pub fn keep(&mut self, groups: &[Ipv4Addr]) -> Vec<Ipv4Addr> {
        let on_lo = joined_on_lo();
        let mut joined = Vec::new();
        for group in groups.iter().filter(|group| on_lo.contains(group)) {
            let join = || {
                let socket = Socket::new(Domain::IPV4, Type::DGRAM, Some(Protocol::UDP))?;
                let by_route = InterfaceIndexOrAddress::Address(Ipv4Addr::UNSPECIFIED);
                socket.join_multicast_v4_n(group, &by_route).map(|()| socket)
            };
            // Without a route nothing is sent to the group either.
            if let Ok(socket) = join() {
                self.0.insert(*group, socket);
                joined.push(*group);
            }
        }
        joined
    }

    /// Ends the memberships that no application needs any more.
    pub fn prune(&mut self) {
        if !self.0.is_empty() {
            let on_lo = joined_on_lo();
            self.0.retain(|group, _| on_lo.contains(group));
        }
    }
}

fn joined_on_lo() -> Vec<Ipv4Addr> {
    let on_lo = members::list().into_iter().filter(|one| one.interface == "lo");
    let groups = on_lo.filter_map(|one| match one.group {
        IpAddr::V4(group) => Some(group),
        IpAddr::V6(_) => None,
    });
    groups.collect()
}
