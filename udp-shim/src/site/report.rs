//! What a box derives from its state: the notice for other boxes, the kernel's translation, and the report for people.

use super::Site;
use super::aliases::Aliases;
use super::lan::{Lan, MAX_DEVICES};
use super::messages::{Alias, Far, Notice, NoticedLan, SiteId};
use super::range::AddressRange;
use super::transit::{Slots, transit_address};
use super::translation::{MAX_TRANSLATED, Served, Translation};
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
    /// Each alias, with the virtual address of the peer that leads to its device.
    pub aliases: Vec<(Alias, Option<Ipv4Addr>)>,
    /// Addresses of the range that devices of the LAN have.
    pub taken: Vec<Ipv4Addr>,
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
    fn devices(&self, lan: &Lan) -> BTreeSet<Ipv4Addr> {
        let is_there = |device: &&Ipv4Addr| {
            lan.interface.as_ref().is_some_and(|it| it.subnet_of(**device).is_some())
        };
        self.spec.listed.iter().chain(lan.spoken.keys()).filter(is_there).copied().collect()
    }

    /// What the other boxes have to know.
    pub fn notice(&self, now: Duration, slots: &mut Slots) -> Notice {
        let mut room = MAX_DEVICES;
        let mut noticed = |lan: &Lan| {
            let is_forwarder = lan.served(now).is_some();
            let devices = self.devices(lan).into_iter().take(if is_forwarder { room } else { 0 });
            let devices: Vec<_> = devices.filter_map(|it| Some((it, slots.of(now, it)?))).collect();
            room -= devices.len();
            let subnets = lan.interface.as_ref()?.subnets.clone();
            Some(NoticedLan { site: lan.site, is_forwarder, subnets, devices })
        };
        let lans = self.lans.iter().filter_map(&mut noticed).collect();
        Notice { member: self.overlay.as_ref().map(|overlay| overlay.address), lans }
    }

    /// The address of a box in the private network, if it uses the same one as this box.
    fn member(&self, peer: Ipv4Addr) -> Option<Ipv4Addr> {
        let address = *self.overlay.as_ref()?.members.get(&peer)?;
        (self.notices.get(&peer)?.member == Some(address)).then_some(address)
    }

    /// The virtual addresses of the boxes with which this one shares no private network.
    pub fn unconnected(&self) -> Vec<Ipv4Addr> {
        self.notices.keys().copied().filter(|peer| self.member(*peer).is_none()).collect()
    }

    fn transit_of(&self, Far { site, device }: Far) -> Option<Ipv4Addr> {
        let peer = self.peer_of(site)?;
        let lan = self.notices.get(&peer)?.lans.iter().find(|lan| lan.site == site)?;
        let at = lan.devices.binary_search_by_key(&device, |(known, _)| *known).ok()?;
        Some(transit_address(self.member(peer)?, lan.devices[at].1))
    }

    /// The way to the HTTP server at an alias, if its device has announced that.
    pub fn connection(&self, to: SocketAddrV4) -> Option<Connection> {
        let alias = self.lans.iter().find_map(|lan| lan.aliases.as_ref()?.get(*to.ip()))?;
        let transit = self.transit_of(alias.far).filter(|_| alias.ports.contains(&to.port()))?;
        Some(Connection { transit, device: alias.far.device })
    }

    /// What the kernel is to translate, given this box's [notice](Self::notice). The tag and the proxy's port are left to
    /// the caller.
    pub fn translation(&self, now: Duration, notice: &Notice) -> Translation {
        let mut room = MAX_TRANSLATED;
        let mut served = |lan: &Lan| {
            let aliases = lan.served(now).and(lan.aliases.as_ref())?;
            let far = aliases.all().filter_map(|it| Some((it.address, self.transit_of(it.far)?)));
            let servers = aliases
                .all()
                .flat_map(|it| it.ports.iter().map(|port| SocketAddrV4::new(it.address, *port)));
            let servers: Vec<_> = servers.take(room).collect();
            room -= servers.len();
            let (interface, taken) = (lan.name.clone(), aliases.taken().collect());
            Some(Served { interface, range: aliases.range, taken, far: far.collect(), servers })
        };
        let devices = notice.lans.iter().flat_map(|lan| &lan.devices);
        let near = devices
            .filter_map(|(device, slot)| Some((*device, transit_address(notice.member?, *slot))));
        Translation {
            tag: String::new(),
            lans: self.lans.iter().filter_map(&mut served).collect(),
            device: self.overlay.as_ref().map(|overlay| overlay.device.clone()),
            peers: self.notices.keys().filter_map(|peer| self.member(*peer)).collect(),
            near: near.collect(),
            proxy: 0,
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
            let aliases = lan.aliases.iter().flat_map(Aliases::all);
            LanReport {
                name: lan.name.clone(),
                site: lan.site,
                role,
                range: lan.aliases.as_ref().map(|aliases| aliases.range),
                devices: self.devices(lan).into_iter().collect(),
                aliases: aliases.map(|it| (it.clone(), self.peer_of(it.far.site))).collect(),
                taken: lan.aliases.iter().flat_map(Aliases::taken).collect(),
            }
        };
        self.lans.iter().map(report).collect()
    }
}
