//! The sources on this side, to which peers may reply.
//!
//! An application that is not bound to an address has several: it sends to a group from the address that the route
//! determines, and to a stand-in, which has a loopback address, from 127.0.0.1. Peers should see one source. So a
//! loopback source is known by the node's virtual address, or by the address that was seen before with the same port.

use super::usage::Usage;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

/// Known sources, at most.
pub const MAX_FLOWS: usize = 4096;

/// Sources by the port and the address that peers know.
#[derive(Clone, Debug)]
pub(super) struct Flows {
    me: Ipv4Addr,
    /// How long a source may be unused before it is forgotten.
    idle: Duration,
    flows: BTreeMap<(u16, IpAddr), Flow>,
}

#[derive(Clone, Copy, Debug)]
struct Flow {
    /// Its latest actual address, to which replies are sent.
    actual: SocketAddr,
    /// Whether it has only replied so far, from an address that the kernel chose.
    is_chosen: bool,
    used: Usage,
}

/// There are too many sources.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Full;

impl Flows {
    pub(super) fn new(me: Ipv4Addr, idle: Duration) -> Self {
        Self { me, idle, flows: BTreeMap::new() }
    }

    /// Registers a source that has sent to a group. Returns the address that peers know.
    pub(super) fn sent_to_group(
        &mut self,
        now: Duration,
        actual: SocketAddr,
    ) -> Result<SocketAddr, Full> {
        // Also if it has replied under the node's address before: listeners that are tied to a card hear no stand-in.
        let ip = if actual.ip().is_loopback() { self.me.into() } else { actual.ip() };
        self.register(now, (actual.port(), ip), actual, false)
    }

    /// Registers a source that has sent to a stand-in. Returns the address that peers know.
    pub(super) fn replied(
        &mut self,
        now: Duration,
        actual: SocketAddr,
    ) -> Result<SocketAddr, Full> {
        let port = actual.port();
        let known = |flows: &Self| {
            let ips = (Ipv4Addr::UNSPECIFIED.into(), Ipv4Addr::BROADCAST.into());
            let same = flows.flows.range((port, ips.0)..=(port, ips.1));
            let latest = same.max_by_key(|(_, flow)| flow.used.latest());
            latest.map_or(flows.me.into(), |((_, ip), _)| *ip)
        };
        let is_loopback = actual.ip().is_loopback();
        let ip = if is_loopback { known(self) } else { actual.ip() };
        self.register(now, (port, ip), actual, actual.ip() == Ipv4Addr::LOCALHOST)
    }

    /// The actual address of a source that a peer replies to. None if the source is unknown.
    pub(super) fn actual_address(
        &mut self,
        now: Duration,
        known_as: SocketAddr,
    ) -> Option<SocketAddr> {
        let flow = self.flows.get_mut(&(known_as.port(), known_as.ip()))?;
        if flow.used.idle(now) >= self.idle {
            return None;
        }
        flow.used.record(now);
        Some(flow.actual)
    }

    /// Forgets the idle sources.
    pub(super) fn expire(&mut self, now: Duration) {
        let idle = self.idle;
        self.flows.retain(|_, flow| flow.used.idle(now) < idle);
    }

    /// The actual IPv4 addresses of the sources.
    pub(super) fn addresses(&self) -> BTreeSet<Ipv4Addr> {
        let of = |flow: &Flow| match flow.actual {
            SocketAddr::V4(actual) => Some(*actual.ip()),
            SocketAddr::V6(_) => None,
        };
        self.flows.values().filter_map(of).collect()
    }

    pub(super) fn len(&self) -> usize {
        self.flows.len()
    }

    fn register(
        &mut self,
        now: Duration,
        key: (u16, IpAddr),
        actual: SocketAddr,
        is_chosen: bool,
    ) -> Result<SocketAddr, Full> {
        let known_as = SocketAddr::new(key.1, key.0);
        if let Some(flow) = self.flows.get_mut(&key) {
            // An address that the kernel chose does not replace one that was seen before.
            let actual = if is_chosen && !flow.is_chosen { flow.actual } else { actual };
            *flow = Flow { actual, is_chosen: is_chosen && flow.is_chosen, ..*flow };
            flow.used.record(now);
            return Ok(known_as);
        }
        if self.flows.len() >= MAX_FLOWS {
            let first = self.flows.iter().min_by_key(|(_, flow)| flow.used.evictable_at());
            let Some((&key, _)) = first.filter(|(_, flow)| flow.used.evictable_at() <= now) else {
                return Err(Full);
            };
            self.flows.remove(&key);
        }
        self.flows.insert(key, Flow { actual, is_chosen, used: Usage::new(now) });
        Ok(known_as)
    }
}

#[cfg(test)]
mod tests {
    use super::super::IDLE;
    use super::*;

    const ME: Ipv4Addr = Ipv4Addr::new(127, 70, 1, 2);
    const LO: Ipv4Addr = Ipv4Addr::LOCALHOST;
    const NIC: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 7);

    fn at(ip: Ipv4Addr, port: u16) -> SocketAddr {
        SocketAddr::new(ip.into(), port)
    }

    fn s(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn an_application_without_an_address_is_one_source() {
        let mut flows = Flows::new(ME, IDLE);
        // It sends to the group from the route's address, and replies from 127.0.0.1.
        assert_eq!(flows.sent_to_group(s(0), at(ME, 5)), Ok(at(ME, 5)));
        assert_eq!(flows.replied(s(1), at(LO, 5)), Ok(at(ME, 5)));
        assert_eq!(flows.actual_address(s(1), at(ME, 5)), Some(at(ME, 5)));
        // It sends to the group from an interface's address.
        assert_eq!(flows.sent_to_group(s(0), at(NIC, 6)), Ok(at(NIC, 6)));
        assert_eq!(flows.replied(s(1), at(LO, 6)), Ok(at(NIC, 6)));
        assert_eq!(flows.actual_address(s(1), at(NIC, 6)), Some(at(NIC, 6)));
        // It replies first, and is known by its own address from its first datagram to the group on.
        assert_eq!(flows.replied(s(1), at(LO, 7)), Ok(at(ME, 7)));
        assert_eq!(flows.actual_address(s(1), at(ME, 7)), Some(at(LO, 7)));
        assert_eq!(flows.sent_to_group(s(2), at(NIC, 7)), Ok(at(NIC, 7)));
        assert_eq!(flows.sent_to_group(s(2), at(NIC, 7)), Ok(at(NIC, 7)));
        assert_eq!(flows.replied(s(3), at(LO, 7)), Ok(at(NIC, 7)));
        // With IPv6 it is another source.
        let other = "[fe80::1]:7".parse().unwrap();
        assert_eq!(flows.sent_to_group(s(4), other), Ok(other));
        assert_eq!(flows.replied(s(4), at(LO, 7)), Ok(at(NIC, 7)));
        assert_eq!(flows.len(), 5);
    }

    #[test]
    fn applications_with_addresses_of_their_own_are_told_apart() {
        let mut flows = Flows::new(ME, IDLE);
        assert_eq!(flows.sent_to_group(s(0), at(ME, 5)), Ok(at(ME, 5)));
        assert_eq!(flows.sent_to_group(s(0), at(NIC, 5)), Ok(at(NIC, 5)));
        assert_eq!(flows.replied(s(1), at(NIC, 5)), Ok(at(NIC, 5)));
        assert_eq!(flows.actual_address(s(1), at(NIC, 5)), Some(at(NIC, 5)));
        assert_eq!(flows.actual_address(s(1), at(ME, 5)), Some(at(ME, 5)));
    }

    #[test]
    fn only_who_was_seen_is_answered_and_only_while_that_is_known() {
        let mut flows = Flows::new(ME, IDLE);
        flows.sent_to_group(s(0), at(NIC, 5)).unwrap();
        assert_eq!(flows.actual_address(s(0), at(NIC, 6)), None);
        assert_eq!(flows.actual_address(s(0), at(ME, 5)), None);
        assert_eq!(flows.actual_address(IDLE - s(1), at(NIC, 5)), Some(at(NIC, 5)));
        // A reply counts as use.
        assert_eq!(flows.actual_address(IDLE + s(1), at(NIC, 5)), Some(at(NIC, 5)));
        assert_eq!(flows.actual_address(IDLE * 3, at(NIC, 5)), None);
        flows.expire(IDLE * 3);
        assert_eq!(flows.len(), 0);
    }

    #[test]
    fn there_is_room_for_so_many_and_the_idle_make_room() {
        let mut flows = Flows::new(ME, IDLE);
        for n in 0..MAX_FLOWS {
            flows.sent_to_group(s(0), at(NIC, n as u16 + 1)).unwrap();
        }
        assert_eq!(flows.sent_to_group(s(0), at(NIC, 60_000)), Err(Full));
        flows.sent_to_group(s(5), at(NIC, 1)).unwrap();
        for n in 0..MAX_FLOWS as u16 - 1 {
            assert!(flows.sent_to_group(s(9), at(NIC, 60_000 - n)).is_ok());
        }
        assert_eq!(flows.sent_to_group(s(9), at(NIC, 60_001)), Err(Full));
        assert_eq!(flows.len(), MAX_FLOWS);
        assert_eq!(flows.actual_address(s(40), at(NIC, 1)), Some(at(NIC, 1)));
    }
}
