//! Which devices of a box's LANs take part, by the table of devices and the owner's rules.

use super::access::{Access, Policy, Selector, Subject};
use super::announced::{Announced, common_ports};
use super::device_id::DeviceId;
use super::devices::{ANSWER_TIME, Entry, Sign};
use super::lan::Lan;
use super::packet::Mac;
use super::range::AddressRange;
use super::{Site, SiteSpec, names, urls};
use crate::tunnel::{Carried, Reason};
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

/// Whether other sites reach a device, or why not.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// Other sites reach it.
    Reachable,
    /// It has never used the tunnel.
    Private,
    /// It has been silent for the idle time, or has lost its address.
    Away,
    /// A rule keeps it out.
    Excluded,
}

impl SiteSpec {
    /// How other sites reach a device. One that the owner has listed need not speak, and so announces nothing.
    pub(super) fn access(&self, subject: Subject) -> &Access {
        match self.policy.access(subject) {
            Access::Announced if subject.address.is_some_and(|it| self.listed.contains(&it)) => {
                &Access::Open
            }
            access => access,
        }
    }
}

impl Lan {
    pub(super) fn subject(&self, address: Ipv4Addr) -> Subject {
        let unknown = Subject { address: Some(address), ..Subject::default() };
        self.devices.at(address).map_or(unknown, Entry::subject)
    }

    pub(super) fn standing(&self, spec: &SiteSpec, subject: Subject) -> Standing {
        let rule = spec.policy.rule(subject);
        if let Some((_, Access::Excluded)) = rule {
            return Standing::Excluded;
        }
        let is_here = |address: &Ipv4Addr| {
            self.interface.as_ref().is_some_and(|it| it.subnet_of(*address).is_some())
                && !self.devices.is_contested(*address)
        };
        let Some(address) = subject.address.filter(is_here) else { return Standing::Away };
        if spec.listed.contains(&address) || rule.is_some_and(|(selector, _)| selector.is_single())
        {
            return Standing::Reachable;
        }
        match self.devices.at(address).map(|it| (it.device.has_spoken, it.device.is_awake)) {
            Some((true, true)) => Standing::Reachable,
            Some((true, false)) => Standing::Away,
            _ => Standing::Private,
        }
    }

    /// The addresses of the table, and those of this LAN that the owner has named.
    pub(super) fn addresses(&self, spec: &SiteSpec) -> BTreeSet<Ipv4Addr> {
        let named = spec.listed.iter().copied().chain(spec.policy.addresses());
        let named = named.filter(|address| {
            self.interface.as_ref().is_some_and(|it| it.subnet_of(*address).is_some())
        });
        self.devices.all().filter_map(|entry| entry.device.address).chain(named).collect()
    }

    pub(super) fn is_reachable(&self, spec: &SiteSpec, address: Ipv4Addr) -> bool {
        self.standing(spec, self.subject(address)) == Standing::Reachable
    }

    /// The addresses that other sites reach, in order.
    pub(super) fn reachable(&self, spec: &SiteSpec) -> Vec<Ipv4Addr> {
        self.addresses(spec).into_iter().filter(|it| self.is_reachable(spec, *it)).collect()
    }

    /// The excluded addresses of the LAN, also those at which no device is known yet.
    pub(super) fn excluded(&self, spec: &SiteSpec) -> Vec<AddressRange> {
        let subnets = self.interface.as_ref().map_or(&[][..], |it| &it.subnets);
        let ruled = spec.policy.0.iter().filter_map(|(selector, _)| match selector {
            Selector::Addresses(range) => Some((range.first(), range.last())),
            _ => None,
        });
        let ends = subnets.iter().map(|net| (net.network(), net.broadcast())).chain(ruled);
        let ends = ends.chain(self.addresses(spec).into_iter().map(|it| (it, it)));
        // Between two of these borders, one rule counts for all addresses.
        let borders: BTreeSet<u32> = ends
            .flat_map(|(first, last)| [first.to_bits(), last.to_bits().saturating_add(1)])
            .collect();
        let (mut ranges, mut start) = (Vec::new(), None);
        for border in borders.into_iter().map(Ipv4Addr::from_bits) {
            if subnets.iter().any(|net| net.contains(&border))
                && *spec.policy.access(self.subject(border)) == Access::Excluded
            {
                start.get_or_insert(border);
            } else if let Some(start) = start.take() {
                ranges.extend(AddressRange::new(start, Ipv4Addr::from_bits(border.to_bits() - 1)));
            }
        }
        ranges
    }

    /// Decides on a far datagram for one device.
    pub(super) fn lets_in(
        &self,
        spec: &SiteSpec,
        now: Duration,
        to: SocketAddr,
    ) -> Result<(), Reason> {
        let (IpAddr::V4(address), port) = (to.ip(), to.port()) else {
            return Err(Reason::NotReachable);
        };
        let entry = self.devices.at(address);
        let is_answer = |within| entry.is_some_and(|it| it.has_sent_from(now, port, within));
        let is_open = match spec.access(self.subject(address)) {
            Access::Excluded => return Err(Reason::Excluded),
            _ if !self.is_reachable(spec, address) => return Err(Reason::NotReachable),
            Access::Open => true,
            Access::Limited(open) => {
                open.udp.iter().any(|it| it.has(port)) || is_answer(ANSWER_TIME)
            }
            Access::Announced => {
                is_answer(spec.idle)
                    || common_ports(&spec.groups).any(|it| it.has(port))
                    || entry.is_some_and(|it| it.device.announced.udp.contains(&port))
            }
        };
        if is_open { Ok(()) } else { Err(Reason::ClosedPort) }
    }

    /// Decides on a device's datagram for the tunnel. False if the datagram waits until its device is known.
    pub(super) fn lets_out(
        &mut self,
        policy: &Policy,
        now: Duration,
        mac: Mac,
        datagram: &Carried<'_>,
    ) -> Result<bool, Reason> {
        let is_excluded = |subject| *policy.access(subject) == Access::Excluded;
        let by_mac = Subject { mac: Some(mac), ..Subject::default() };
        let IpAddr::V4(address) = datagram.source.ip() else {
            let mut known = self.devices.with(mac).map(Entry::subject).peekable();
            let is_out =
                if known.peek().is_some() { known.any(is_excluded) } else { is_excluded(by_mac) };
            return if is_out { Err(Reason::Excluded) } else { Ok(true) };
        };
        // A host's second interface may have a rule of its own.
        let is_barred = is_excluded(Subject { mac: Some(mac), ..self.subject(address) });
        if !self.heard(now, mac, address, if is_barred { Sign::Use } else { Sign::Speech }) {
            return self.put_off(mac, address, datagram).map(|()| false);
        }
        self.learn_name(now, address, datagram);
        if is_barred || is_excluded(self.subject(address)) {
            return Err(Reason::Excluded);
        }
        if let Some(entry) = self.devices.at_mut(address) {
            entry.usage.sent += datagram.bytes.len() as u64;
            entry.sent_from(now, datagram.source.port());
        }
        self.offer(address, Announced::by(datagram, address));
        Ok(true)
    }

    /// Notes what a device announces while another box forwards, so that its ports stay open when this one takes over.
    pub(super) fn overhear(&mut self, now: Duration, mac: Mac, datagram: &Carried<'_>) {
        let IpAddr::V4(address) = datagram.source.ip() else { return };
        let ports = Announced::by(datagram, address);
        // Until the forwarder is known, its aliases would pass for devices.
        if ports != Announced::default()
            && self.election.others(now).any(|(_, is_forwarder)| is_forwarder)
            && self.is_device(mac, address)
            && self.heard(now, mac, address, Sign::Use)
        {
            self.offer(address, ports);
        }
    }

    /// Notes ports that the device at an address has announced.
    pub(super) fn offer(&mut self, address: Ipv4Addr, ports: Announced) {
        if let Some(entry) = self.devices.at_mut(address) {
            self.is_changed |= entry.device.announced.add(ports);
        }
    }

    /// A device's name is its host name. The product that it tells by SSDP is better than none.
    fn learn_name(&mut self, now: Duration, address: Ipv4Addr, datagram: &Carried<'_>) {
        let Some(entry) = self.devices.at_mut(address) else { return };
        if names::PORTS.contains(&datagram.source.port()) {
            let name = names::host_name(datagram.bytes, address);
            self.is_changed |= name.is_some_and(|name| entry.set_name(now, name));
        } else if entry.device.name.is_empty()
            && let Some(product) = urls::product(datagram.bytes)
        {
            (entry.device.name, self.is_changed) = (product, true);
        }
    }
}

impl Site {
    /// Replaces the owner's rules.
    pub fn set_policy(&mut self, policy: Policy) {
        self.lans.iter_mut().for_each(|lan| lan.devices.tie_rules(policy.addresses()));
        (self.spec.policy, self.is_changed) = (policy, true);
    }

    /// Whether a range is known to have no address of any LAN.
    pub fn is_elsewhere(&self, range: AddressRange) -> bool {
        self.lans.iter().all(|lan| lan.interface.as_ref().is_some_and(|it| !it.overlaps(range)))
    }

    /// Removes a device from the table.
    pub fn forget_device(&mut self, id: DeviceId) {
        self.lans.iter_mut().for_each(|lan| lan.devices.retain(|device| device.id != id));
    }

    /// Frees an alias for other devices.
    pub fn forget_alias(&mut self, alias: Ipv4Addr) {
        for aliases in self.lans.iter_mut().filter_map(|lan| lan.aliases.as_mut()) {
            aliases.remove(alias);
        }
    }
}
