//! What a box derives from its state: the kernel's translation, and the report for people.

use super::access::{Access, OpenPorts, Subject};
use super::aliases::{Aliases, FarDevice};
use super::announced::common_ports;
use super::devices::{Device, Entry, Sign, Usage};
use super::lan::Lan;
use super::messages::{Alias, Far, Notice, SiteId};
use super::range::AddressRange;
use super::reach::Standing;
use super::transit::transit_address;
use super::translation::{Limit, MAX_TRANSLATED, Served, Translation};
use super::{BOX_TIMEOUT, Site, host_of};
use crate::tunnel::Ports;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;

/// The private network that carries connections between the sites.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Overlay {
    /// The name of its device.
    pub device: String,
    /// This box's address in it.
    pub address: Ipv4Addr,
    /// The addresses of the other members, by their virtual addresses.
    pub members: BTreeMap<Ipv4Addr, Ipv4Addr>,
}

/// What a box does on a LAN.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Nothing: its interface cannot be used.
    Down,
    /// It finds out whether another box forwards.
    Listening,
    /// Another box forwards.
    Standby,
    /// It forwards.
    Forwarder,
}

/// The state of a LAN.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LanReport {
    /// The name of its interface.
    pub name: String,
    /// Its id.
    pub site: SiteId,
    /// What the box does there.
    pub role: Role,
    /// The range of its aliases.
    pub range: Option<AddressRange>,
    /// The devices that other sites can reach.
    pub devices: Vec<Ipv4Addr>,
    /// All devices that the box knows there, and the addresses that the owner has named.
    pub table: Vec<DeviceReport>,
    /// The far devices that have an alias there.
    pub aliases: Vec<FarReport>,
    /// The address of another box there whose owner's rules differ.
    pub dissenter: Option<Ipv4Addr>,
    /// Addresses of the range that devices of the LAN have.
    pub taken: Vec<Ipv4Addr>,
}

/// A device of a LAN.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeviceReport {
    /// Its address, unless another device has got that.
    pub address: Option<Ipv4Addr>,
    /// None if no device has been heard at the address.
    pub device: Option<Device>,
    /// Whether other sites reach it.
    pub standing: Standing,
    /// What the owner's rules say of it.
    pub access: Access,
    /// Its aliases at other sites, each after the virtual address of the box there.
    pub aliases: Vec<(Ipv4Addr, Ipv4Addr)>,
    /// Its traffic.
    pub usage: Usage,
    /// How long ago it was heard, if it was in this run.
    pub silence: Option<Duration>,
}

/// A device of another site.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FarReport {
    /// The device.
    pub device: FarDevice,
    /// The virtual address of the peer that leads to the device.
    pub peer: Option<Ipv4Addr>,
    /// Whether that peer lets this site reach the device.
    pub is_reachable: bool,
}

/// The way to a far device's HTTP server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Connection {
    /// Its address in the private network.
    pub transit: Ipv4Addr,
    /// Its address at its site.
    pub device: Ipv4Addr,
}

impl Site {
    /// The address of a box in the private network, if it uses the same one as this box.
    fn member(&self, peer: Ipv4Addr) -> Option<Ipv4Addr> {
        let address = *self.overlay.as_ref()?.members.get(&peer)?;
        (self.notice_of(peer)?.member == Some(address)).then_some(address)
    }

    /// The virtual addresses of the boxes with which this one shares no private network.
    pub fn unconnected(&self) -> Vec<Ipv4Addr> {
        self.notices.keys().copied().filter(|peer| self.member(*peer).is_none()).collect()
    }

    /// The virtual addresses of the hosts that would be visitors if they were in the private network.
    pub fn unconnected_hosts(&self) -> Vec<Ipv4Addr> {
        self.hosts
            .iter()
            .copied()
            .filter(|host| !self.visitors().any(|(it, _)| it == *host))
            .collect()
    }

    fn transit_of(&self, Far { site, device }: Far) -> Option<Ipv4Addr> {
        let slot = self.noticed_lan(site)?.device(device)?.slot;
        Some(transit_address(self.member(self.peer_of(site)?)?, slot))
    }

    /// The HTTP servers of a far device: those that it has announced, and those at which it takes events.
    fn servers(&self, alias: &Alias) -> BTreeSet<SocketAddrV4> {
        let callbacks = self.noticed_lan(alias.far.site).into_iter().flat_map(|lan| &lan.callbacks);
        let callbacks = callbacks.filter(|it| *it.ip() == alias.far.device).map(SocketAddrV4::port);
        let ports = alias.ports.iter().copied().chain(callbacks);
        ports.map(|port| SocketAddrV4::new(alias.address, port)).collect()
    }

    /// The way to such a server at an alias.
    pub fn connection(&self, to: SocketAddrV4) -> Option<Connection> {
        let (_, alias, _) = self.behind(*to.ip())?;
        let transit = self.transit_of(alias.far).filter(|_| self.servers(alias).contains(&to))?;
        Some(Connection { transit, device: alias.far.device })
    }

    /// Adds the bytes that the kernel has carried for transit addresses. A device that has sent any is not idle.
    pub fn count(
        &mut self,
        now: Duration,
        installed: &Translation,
        more: &BTreeMap<Ipv4Addr, Usage>,
    ) {
        let usage =
            |(address, transit): &(Ipv4Addr, Ipv4Addr)| Some((*address, *more.get(transit)?));
        for lan in &mut self.lans {
            for (address, usage) in installed.near.iter().filter_map(usage) {
                let Some(entry) = lan.devices.at_mut(address) else { continue };
                entry.usage += usage;
                if usage.sent > 0 {
                    lan.devices.refresh(now, address, Sign::Use);
                }
            }
            for (alias, usage) in installed.lans.iter().flat_map(|it| &it.far).filter_map(usage) {
                lan.aliases.as_mut().and_then(|aliases| aliases.used(alias, usage));
            }
        }
    }

    /// What the kernel is to translate, given this box's [notice](Self::notice). The tag and the proxy's port are left to
    /// the caller.
    pub fn translation(&self, now: Duration, notice: &Notice) -> Translation {
        let mut room = MAX_TRANSLATED;
        let mut served = |lan: &Lan| {
            let aliases = lan.served(now).and(lan.aliases.as_ref())?;
            let far = aliases.all().filter_map(|it| Some((it.address, self.transit_of(it.far)?)));
            let servers: Vec<_> =
                aliases.all().flat_map(|it| self.servers(it)).take(room).collect();
            room -= servers.len();
            let (interface, taken) = (lan.name.clone(), aliases.taken().collect());
            Some(Served { interface, range: aliases.range, taken, far: far.collect(), servers })
        };
        let (mut near, mut limits) = (Vec::new(), BTreeMap::<&OpenPorts, Vec<_>>::new());
        // All devices without a rule share one limit, so that a packet passes the same few rules however many they are.
        let open = OpenPorts { tcp: Vec::new(), udp: common_ports(&self.spec.groups).collect() };
        let mut usual = Limit { open, ..Limit::default() };
        for lan in &self.lans {
            for device in
                notice.lans.iter().filter(|it| it.site == lan.site).flat_map(|it| &it.devices)
            {
                let Some(member) = notice.member else { break };
                let transit = transit_address(member, device.slot);
                near.push((device.address, transit));
                match self.spec.access(lan.subject(device.address)) {
                    Access::Limited(open) => limits.entry(open).or_default().push(transit),
                    Access::Announced => {
                        usual.devices.push(transit);
                        let Some(entry) = lan.devices.at(device.address) else { continue };
                        let own = entry.device.announced.with_callbacks(&entry.device.callbacks);
                        let at = |ports: &Ports| SocketAddrV4::new(transit, ports.first());
                        usual.own_tcp.extend(own.tcp.iter().map(at));
                        usual.own_udp.extend(own.udp.iter().map(at));
                    }
                    Access::Open | Access::Excluded => {}
                }
            }
        }
        usual.own_tcp.truncate(2 * MAX_TRANSLATED);
        usual.own_udp.truncate(MAX_TRANSLATED / 2);
        Translation {
            tag: String::new(),
            lans: self.lans.iter().filter_map(&mut served).collect(),
            device: self.overlay.as_ref().map(|overlay| overlay.device.clone()),
            peers: self.notices.keys().filter_map(|peer| self.member(*peer)).collect(),
            visitors: self.visitors().map(|(_, member)| member).collect(),
            near,
            limits: limits
                .into_iter()
                .map(|(open, devices)| Limit { devices, open: open.clone(), ..Limit::default() })
                .chain([usual])
                .collect(),
            excluded: self
                .lans
                .iter()
                .flat_map(|lan| lan.excluded(&self.spec))
                .take(MAX_TRANSLATED)
                .collect(),
            proxy: 0,
        }
    }

    fn table(&self, now: Duration, lan: &Lan) -> Vec<DeviceReport> {
        let mut aliases = BTreeMap::<_, Vec<_>>::new();
        for (site, peer) in &self.forwarders {
            let theirs = self.noticed_lan(*site).into_iter().flat_map(|it| &it.aliases);
            for (far, alias) in theirs.filter(|(far, _)| far.site == lan.site) {
                aliases.entry(far.device).or_default().push((*peer, *alias));
            }
        }
        let row = |(subject, entry): (Subject, Option<&Entry>)| DeviceReport {
            address: subject.address,
            device: entry.map(|it| it.device.clone()),
            standing: lan.standing(&self.spec, subject),
            access: self.spec.access(subject).clone(),
            aliases: subject.address.and_then(|it| aliases.remove(&it)).unwrap_or_default(),
            usage: entry.map(|it| it.usage).unwrap_or_default(),
            silence: entry.and_then(|it| Some(now.saturating_sub(it.heard?))),
        };
        let placed =
            lan.addresses(&self.spec).into_iter().map(|it| (lan.subject(it), lan.devices.at(it)));
        let displaced = lan.devices.all().filter(|it| it.device.address.is_none());
        placed.chain(displaced.map(|it| (it.subject(), Some(it)))).map(row).collect()
    }

    fn far_report(&self, device: &FarDevice) -> FarReport {
        let Far { site, device: address } = device.alias.far;
        let is_noticed = self.noticed_lan(site).is_some_and(|lan| lan.device(address).is_some());
        FarReport {
            device: device.clone(),
            peer: self.peer_of(site),
            is_reachable: is_noticed || host_of(site).is_some(),
        }
    }

    /// The state of each LAN.
    pub fn report(&self, now: Duration) -> Vec<LanReport> {
        let report = |lan: &Lan| {
            let role = match (&lan.interface, lan.served(now)) {
                (None, _) => Role::Down,
                (_, Some(_)) => Role::Forwarder,
                _ if lan.election.others(now).any(|(_, is_forwarder)| is_forwarder) => {
                    Role::Standby
                }
                _ => Role::Listening,
            };
            let aliases = lan.aliases.iter().flat_map(Aliases::devices);
            let dissenter = lan.dissenter.filter(|(_, at)| now.saturating_sub(*at) < BOX_TIMEOUT);
            LanReport {
                name: lan.name.clone(),
                site: lan.site,
                role,
                range: lan.aliases.as_ref().map(|aliases| aliases.range),
                devices: lan.reachable(&self.spec),
                table: self.table(now, lan),
                aliases: aliases.map(|it| self.far_report(it)).collect(),
                dissenter: dissenter.map(|(address, _)| address),
                taken: lan.aliases.iter().flat_map(Aliases::taken).collect(),
            }
        };
        self.lans.iter().map(report).collect()
    }
}
