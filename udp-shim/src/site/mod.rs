//! The decisions of a *box*: a node that carries a tunnel for all devices of its LANs. It has no socket and no clock.
//!
//! - One box of a LAN forwards, and the others stand by (`election`).
//! - It carries what devices send to the tunnel's groups, and delivers what other sites send.
//!   It carries only sources of the LAN's own subnets, and none that another box has delivered, so nothing circles.
//! - A far device is heard from its *alias*, an address of the LAN for which the box answers ARP. Addresses in the messages
//!   of discovery are translated (`names`, `urls`). Without a range of aliases it is heard from its own address.
//! - UDP to an alias travels in the tunnel's frames, too: the answer to a question may be the first that its sender says.
//!   All else is translated by the kernel, and crosses a private network (`translation`).
//! - The box knows its devices by their hardware addresses (`devices`), and tells other boxes of them (`notices`). Other sites
//!   reach only devices that have spoken on the tunnel, or are listed, as far as the owner's rules allow (`reach`). Without
//!   a rule, they reach only the ports that a device has offered (`announced`).

mod access;
mod aliases;
mod announced;
mod device_id;
mod devices;
mod documents;
mod election;
mod lan;
mod messages;
mod names;
mod notices;
mod packet;
mod range;
mod reach;
mod report;
mod transit;
mod translation;
mod urls;
mod visitors;
mod waiting;

pub use access::{Access, MAX_RULES, OpenPorts, Policy, Selector, mac_text, read_mac};
pub use aliases::{FarDevice, MAX_ALIASES, RESERVED};
pub use announced::Announced;
pub use device_id::DeviceId;
pub use devices::{Device, MAX_DEVICES, Usage};
pub use documents::{Dictionary, Exchange};
pub use election::BOX_TIMEOUT;
pub use ipnet::Ipv4Net;
pub use lan::LanInterface;
pub use messages::{Alias, Far, Format, Notice, SiteBeacon, SiteId};
pub use notices::Number;
pub use packet::{Arp, Frame, Mac, Packet, Parser, segment_frame};
pub use range::{AddressRange, ParseRangeError};
pub use reach::Standing;
pub use report::{Connection, DeviceReport, FarReport, LanReport, Overlay, Role};
pub use transit::{BLOCK_BITS, Slots, is_transit, transit_address};
pub use translation::{LOUD, Limit, MAX_TRANSLATED, QUIET, Served, TAKEN, Translation};
pub use waiting::{Waited, Waiting};

use crate::tunnel::{Carried, Groups, Reason, SUBNET_BROADCAST, is_broadcast, virtual_address};
use devices::Sign;
use lan::Lan;
use names::Fate;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, SocketAddrV4};
use std::time::Duration;

/// LANs of a tunnel on one box, at most.
pub const MAX_LANS: usize = 16;
/// The ports of DHCP. A server that answered at another site would cut devices off.
pub const DHCP: [u16; 2] = [67, 68];

/// The options of a box.
#[derive(Clone, Debug)]
pub struct SiteSpec {
    /// What it carries.
    pub groups: Groups,
    /// The node's id.
    pub me: Vec<u8>,
    /// The interface of each LAN, and its range of aliases.
    pub lans: Vec<(String, Option<AddressRange>)>,
    /// Devices that can be reached without having spoken.
    pub listed: BTreeSet<Ipv4Addr>,
    /// How long a device can be reached after it was last heard.
    pub idle: Duration,
    /// Whether silent devices are asked by ARP, and so stay reachable for as long as they are there.
    pub calls_roll: bool,
    /// How long the alias of an absent device is given to no other.
    pub reserved: Duration,
    /// The owner's rules.
    pub policy: Policy,
}

/// A box.
#[derive(Debug)]
pub struct Site {
    spec: SiteSpec,
    lans: Vec<Lan>,
    /// The last notice of each box, by its virtual address.
    notices: BTreeMap<Ipv4Addr, (Number, Notice)>,
    /// The box that has last said that it forwards for a site.
    forwarders: BTreeMap<SiteId, Ipv4Addr>,
    /// The peers without `--lan` that can be visitors, by their virtual addresses.
    hosts: BTreeSet<Ipv4Addr>,
    /// The far callbacks that the kernel leads to the proxy.
    proxied: Vec<SocketAddrV4>,
    overlay: Option<Overlay>,
    is_changed: bool,
}

/// Where a captured datagram goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Way {
    /// To all peers, with this destination.
    Everywhere(SocketAddr),
    /// To the peer with this virtual address, for a device of its site.
    Peer(Ipv4Addr, SocketAddr),
}

/// A datagram to be sent on a LAN.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Delivery<'a> {
    /// The number of the LAN.
    pub lan: usize,
    /// The source.
    pub source: SocketAddr,
    /// The destination.
    pub to: SocketAddr,
    /// The time-to-live.
    pub ttl: u8,
    /// The payload, which is owned if addresses in it were translated.
    pub bytes: Cow<'a, [u8]>,
    /// Whether the box's own programs must not hear it, since they hear it on another LAN.
    pub is_quiet: bool,
}

impl Site {
    /// Creates a box whose interfaces are not [known](Self::set_interface) yet.
    pub fn new(spec: SiteSpec) -> Self {
        let lan = |(n, (name, range)): (usize, &(String, _))| {
            Lan::new(name.clone(), own_site(&spec.me, n), *range, &spec)
        };
        let lans = spec.lans.iter().enumerate().map(lan).collect();
        let (notices, forwarders, hosts, proxied) = Default::default();
        Self { spec, lans, notices, forwarders, hosts, proxied, overlay: None, is_changed: false }
    }

    /// Takes over the id, the devices and the aliases that a LAN had in an earlier run.
    pub fn remember(&mut self, lan: usize, site: SiteId, near: Vec<Device>, far: Vec<FarDevice>) {
        let lan = &mut self.lans[lan];
        lan.site = site;
        near.into_iter().for_each(|device| lan.devices.remember(device));
        if let Some(aliases) = &mut lan.aliases {
            far.into_iter().for_each(|device| aliases.set(device));
        }
    }

    /// Sets the interface of a LAN; none while it cannot be used. The box listens anew for others.
    pub fn set_interface(&mut self, now: Duration, lan: usize, interface: Option<LanInterface>) {
        self.lans[lan].set_interface(now, &self.spec.me, interface);
    }

    /// Sets the private network that the box shares with others.
    pub fn set_overlay(&mut self, overlay: Option<Overlay>) {
        self.is_changed |= self.overlay != overlay;
        self.overlay = overlay;
    }

    /// Forgets the boxes that take part no longer.
    pub fn retain_peers(&mut self, takes_part: impl Fn(Ipv4Addr) -> bool) {
        let before = self.notices.len();
        self.notices.retain(|peer, _| takes_part(*peer));
        self.forwarders.retain(|_, peer| takes_part(*peer));
        self.is_changed |= before != self.notices.len();
    }

    /// Whether the [notice](Self::notice), the [translation](Self::translation) or the aliases may have changed since the
    /// last call.
    pub fn take_changed(&mut self) -> bool {
        let mut is_changed = std::mem::take(&mut self.is_changed);
        for lan in &mut self.lans {
            if lan.devices.is_changed {
                lan.devices.tie_rules(self.spec.policy.addresses());
            }
            is_changed |= lan.take_changed();
        }
        is_changed
    }

    /// Takes the datagrams of a LAN that have waited until their devices were known. They are to be
    /// [captured](Self::captured) again.
    pub fn take_waited(&mut self, lan: usize) -> Vec<(Mac, Waited)> {
        let Lan { devices, waiting, .. } = &mut self.lans[lan];
        let taken = waiting.take(|(mac, source), _| !devices.is_in_doubt(*mac, *source));
        taken.into_iter().map(|((mac, _), datagram)| (mac, datagram)).collect()
    }

    /// Takes the frames that are to be sent on a LAN.
    pub fn take_frames(&mut self, lan: usize) -> Vec<Vec<u8>> {
        std::mem::take(&mut self.lans[lan].frames)
    }

    /// To be called every 50 ms or more often. Returns a beacon if one is due, whose tunnel, id and number are left to
    /// the caller.
    pub fn tick(&mut self, now: Duration, lan: usize, is_cut_off: bool) -> Option<SiteBeacon> {
        let had_forwarded = self.lans[lan].forwarding.is_some();
        let beacon = self.lans[lan].tick(now, is_cut_off)?;
        if beacon.is_forwarder && self.spec.calls_roll {
            self.lans[lan].call_roll(now);
        }
        if beacon.is_forwarder && !had_forwarded {
            self.catch_up(lan);
        }
        Some(SiteBeacon { rules: Some(self.spec.policy.digest()), ..beacon })
    }

    /// Whether a LAN has another box of this tunnel.
    pub fn has_company(&self, now: Duration, lan: usize) -> bool {
        self.lans[lan].election.others(now).next().is_some()
    }

    /// Handles a beacon that a peer of the tunnel has signed.
    pub fn heard_beacon(&mut self, now: Duration, lan: usize, beacon: SiteBeacon) {
        self.lans[lan].heard_beacon(now, beacon, self.spec.policy.digest());
    }

    /// Handles a beacon of a box that is no peer. What that delivers is not carried, or two tunnels would pass it to and fro.
    pub fn heard_stranger(&mut self, now: Duration, lan: usize, beacon: &SiteBeacon) {
        self.lans[lan].heard_stranger(now, beacon.mac, beacon.address);
    }

    /// Whether an address is in a range of aliases, and belongs to no device there.
    pub fn may_be_alias(&self, address: Ipv4Addr) -> bool {
        self.lans.iter().any(|lan| {
            let is_own = lan.interface.as_ref().is_some_and(|it| it.is_own(address));
            !is_own && lan.aliases.as_ref().is_some_and(|it| it.may_have(address))
        })
    }

    /// Handles ARP.
    pub fn heard_arp(&mut self, now: Duration, lan: usize, arp: Arp) {
        self.lans[lan].heard_arp(now, arp);
    }

    /// Whether a node is a box on one of the LANs.
    pub fn is_near(&self, now: Duration, id: &[u8]) -> bool {
        self.lans.iter().any(|lan| lan.election.others(now).any(|(other, _)| other == id))
    }

    /// Handles a datagram that an interface has sent on a LAN. None if it is no business of this box.
    pub fn captured(
        &mut self,
        now: Duration,
        (n, mac): (usize, Mac),
        datagram: &Carried<'_>,
    ) -> Result<Option<Way>, Reason> {
        let lan = &mut self.lans[n];
        let Some(interface) = lan.served(now) else {
            if self.spec.groups.contains(datagram.to) {
                lan.overhear(now, mac, datagram);
            }
            return Ok(None);
        };
        let (is_own, mut to) = (mac == interface.mac, datagram.to);
        if let IpAddr::V4(ip) = to.ip() {
            if lan.aliases.as_ref().is_some_and(|aliases| aliases.range.contains(ip)) {
                // It may be a device's own address, to which a switch has flooded this.
                let is_device = self.is_device(n, mac, datagram);
                return if is_device {
                    self.way_to_alias(now, (n, mac), ip, datagram)
                } else {
                    Ok(None)
                };
            }
            if interface.is_broadcast(ip) {
                to.set_ip(SUBNET_BROADCAST.into());
            }
        }
        let is_dhcp = is_broadcast(to.ip()) && DHCP.contains(&to.port());
        // The box's programs send by each interface themselves, if they want to.
        if !self.spec.groups.contains(to) || is_dhcp || (is_own && n > 0) {
            if let IpAddr::V4(source) = datagram.source.ip()
                && lan.is_device(mac, source)
            {
                lan.heard(now, mac, source, Sign::Use);
            }
            return Ok(None);
        }
        if !self.is_device(n, mac, datagram) {
            return Err(Reason::OtherSubnet);
        }
        Ok(self.lans[n]
            .lets_out(&self.spec.policy, now, mac, datagram)?
            .then_some(Way::Everywhere(to)))
    }

    /// Handles a datagram of the box's own programs that the [rules](Translation) have taken from a LAN.
    pub fn taken(
        &mut self,
        now: Duration,
        n: usize,
        datagram: &Carried<'_>,
    ) -> Result<Option<Way>, Reason> {
        let lan = &self.lans[n];
        let (IpAddr::V4(taken), Some(aliases), Some(interface)) =
            (datagram.to.ip(), &lan.aliases, lan.served(now))
        else {
            return Ok(None);
        };
        let Some(alias) = translation::alias_of_taken(aliases.range, taken) else {
            return Ok(None);
        };
        let mac = interface.mac;
        match self.is_device(n, mac, datagram) {
            true => self.way_to_alias(now, (n, mac), alias, datagram),
            false => Err(Reason::OtherSubnet),
        }
    }

    fn is_device(&mut self, n: usize, mac: Mac, datagram: &Carried<'_>) -> bool {
        match datagram.source.ip() {
            IpAddr::V4(source) => self.lans[n].is_device(mac, source),
            // Any subnet may have the address, so what another box has delivered is known by its interface.
            IpAddr::V6(_) => !self.lans[n].is_box(mac),
        }
    }

    fn way_to_alias(
        &mut self,
        now: Duration,
        (n, mac): (usize, Mac),
        alias: Ipv4Addr,
        datagram: &Carried<'_>,
    ) -> Result<Option<Way>, Reason> {
        let lan = &mut self.lans[n];
        let datagram = &Carried { to: (alias, datagram.to.port()).into(), ..*datagram };
        if lan.aliases.as_ref().and_then(|it| it.get(alias)).is_none()
            || !lan.lets_out(&self.spec.policy, now, mac, datagram)?
        {
            return Ok(None);
        }
        let usage = Usage { sent: 0, received: datagram.bytes.len() as u64 };
        let far = lan
            .aliases
            .as_mut()
            .and_then(|it| it.used(alias, usage))
            .ok_or(Reason::NotReachable)?;
        let peer = self.peer_of(far.site).ok_or(Reason::NoFlow)?;
        Ok(Some(Way::Peer(peer, (far.device, datagram.to.port()).into())))
    }

    /// The peer that forwards for a site.
    fn peer_of(&self, site: SiteId) -> Option<Ipv4Addr> {
        host_of(site).or_else(|| self.forwarders.get(&site).copied())
    }

    /// The copies for the box's other LANs of a datagram that goes [everywhere](Way::Everywhere), and has that destination.
    pub fn relayed<'a>(
        &self,
        now: Duration,
        (from, mac): (usize, Mac),
        datagram: Carried<'a>,
    ) -> impl Iterator<Item = Delivery<'a>> {
        let is_own = self.lans[from].interface.as_ref().is_some_and(|it| it.mac == mac);
        let others = self.lans.iter().enumerate().filter(move |(n, _)| *n != from && !is_own);
        others.filter_map(move |(lan, other)| {
            let Carried { source, to, ttl, bytes } = datagram;
            let interface = other.served(now).filter(|it| !has_source(it, source))?;
            let to = local_destination(interface, source.ip(), to);
            Some(Delivery { lan, source, to, ttl, bytes: bytes.into(), is_quiet: true })
        })
    }

    /// Handles a peer's datagram, and adds what is to be sent to `deliveries`. A peer without a notice counts as a host.
    pub fn received<'a>(
        &mut self,
        now: Duration,
        peer: Ipv4Addr,
        datagram: &Carried<'a>,
        deliveries: &mut Vec<Delivery<'a>>,
    ) -> Result<(), Reason> {
        let Carried { source, to, .. } = *datagram;
        let is_for_all = self.spec.groups.contains(to);
        if !is_for_all && (to.ip().is_multicast() || is_broadcast(to.ip())) {
            return Err(Reason::NotCarried);
        }
        let theirs = self.notices.get(&peer).map(|(_, notice)| notice.lans.as_slice());
        let site = match (theirs, source.ip()) {
            (Some(lans), IpAddr::V4(ip)) => {
                let found = lans.iter().find(|lan| lan.subnets.iter().any(|net| net.contains(&ip)));
                found.ok_or(Reason::Source)?.site
            }
            // Its messages may name addresses of IPv4, which are most likely those of the first LAN.
            (Some([first, ..]), IpAddr::V6(_)) => first.site,
            _ => host_site(peer),
        };
        let mut result = if is_for_all { Ok(()) } else { Err(Reason::NotReachable) };
        for (n, lan) in self.lans.iter_mut().enumerate() {
            let Some(interface) = lan.served(now) else { continue };
            let has_device = matches!(to.ip(), IpAddr::V4(ip) if interface.subnet_of(ip).is_some());
            let is_rival =
                theirs.into_iter().flatten().any(|it| it.site == lan.site && it.is_forwarder);
            if site == lan.site || (is_rival && source.is_ipv6()) || !(is_for_all || has_device) {
                continue;
            }
            let admitted = if is_for_all { Ok(()) } else { lan.lets_in(&self.spec, now, to) };
            match admitted.and_then(|()| translate(lan, site, datagram)) {
                Ok(delivery) => {
                    if let IpAddr::V4(ip) = to.ip()
                        && let Some(entry) = lan.devices.at_mut(ip)
                    {
                        entry.usage.received += datagram.bytes.len() as u64;
                    }
                    deliveries.push(Delivery { lan: n, is_quiet: is_for_all && n > 0, ..delivery });
                    result = if is_for_all { result } else { Ok(()) };
                }
                Err(reason) => result = Err(reason),
            }
        }
        result
    }
}

/// A datagram of a site, as the devices of a LAN are to see it.
fn translate<'a>(
    lan: &mut Lan,
    site: SiteId,
    datagram: &Carried<'a>,
) -> Result<Delivery<'a>, Reason> {
    let Carried { mut source, to, ttl, bytes } = *datagram;
    let mut bytes = Cow::Borrowed(bytes);
    if let (IpAddr::V4(device), true) = (source.ip(), lan.aliases.is_some()) {
        source
            .set_ip(lan.alias_of(Far { site, device }, bytes.len()).ok_or(Reason::NoAlias)?.into());
    }
    let interface = lan.interface.as_ref().ok_or(Reason::Undelivered)?;
    match &mut lan.aliases {
        None if has_source(interface, source) || source.ip().is_loopback() => {
            return Err(Reason::NoAlias);
        }
        None => {}
        Some(aliases) if names::is_about_names(datagram) => {
            let fate = |device| match aliases.of(Far { site, device }) {
                Some(alias) => Fate::Replaced(alias),
                None if interface.subnet_of(device).is_some() => Fate::Removed,
                None => Fate::Kept,
            };
            bytes = names::rewrite(datagram.bytes, fate).map_or(bytes, Cow::Owned);
        }
        Some(aliases) if urls::is_discovery(datagram.bytes) => {
            bytes = urls::rewrite_urls(datagram.bytes, |device, place| {
                let alias = aliases.of(Far { site, device }).filter(|alias| *alias != device)?;
                if let Some(place) = place {
                    aliases.add_server(alias, place.port, place.digest());
                }
                Some(alias)
            });
        }
        Some(_) => {}
    }
    let to = local_destination(interface, source.ip(), to);
    Ok(Delivery { lan: 0, source, to, ttl, bytes, is_quiet: false })
}

/// Whether a source would be taken for a device of the LAN.
fn has_source(interface: &LanInterface, source: SocketAddr) -> bool {
    matches!(source.ip(), IpAddr::V4(ip) if interface.subnets.iter().any(|net| net.contains(&ip)))
}

/// Puts a subnet's broadcast address in the place of [`SUBNET_BROADCAST`]: that of the source, if it has an alias.
fn local_destination(interface: &LanInterface, source: IpAddr, to: SocketAddr) -> SocketAddr {
    let (IpAddr::V4(source), true) = (source, to.ip() == SUBNET_BROADCAST) else { return to };
    let subnet = interface.subnet_of(source).or(interface.subnets.first());
    let address = subnet.map(Ipv4Net::broadcast).filter(|it| interface.is_broadcast(*it));
    (address.unwrap_or(Ipv4Addr::BROADCAST), to.port()).into()
}

fn host_site(peer: Ipv4Addr) -> SiteId {
    u64::from(peer.to_bits()) << 32
}

/// The virtual address of the host without `--lan` that is a site.
fn host_of(site: SiteId) -> Option<Ipv4Addr> {
    Some(Ipv4Addr::from_bits((site >> 32) as u32)).filter(|host| host_site(*host) == site)
}

fn own_site(me: &[u8], lan: usize) -> SiteId {
    host_site(virtual_address(me)) + 1 + lan as u64
}

#[cfg(test)]
mod tests;
