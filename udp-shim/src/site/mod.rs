//! The decisions of a *box*: a node that carries a tunnel for all devices of its LANs. It has no socket and no clock.
//!
//! - One box of a LAN forwards, and the others stand by (`election`).
//! - It carries what devices send to the tunnel's groups, and delivers what other sites send. It never holds a datagram
//!   back. It carries only sources of the LAN's own subnets, and none that another box has delivered, so nothing circles.
//! - A far device is heard from its *alias*, an address of the LAN for which the box answers ARP. Addresses in the messages
//!   of discovery are translated (`names`, `urls`). Without a range of aliases it is heard from its own address.
//! - UDP to an alias travels in the tunnel's frames, too: the answer to a question may be the first that its sender says.
//!   All else is translated by the kernel, and crosses a private network (`translation`).
//! - Other sites reach only devices that have spoken on the tunnel, or are listed.

mod aliases;
mod election;
mod lan;
mod messages;
mod names;
mod packet;
mod range;
mod report;
mod transit;
mod translation;
mod urls;

pub use aliases::MAX_ALIASES;
pub use election::BOX_TIMEOUT;
pub use ipnet::Ipv4Net;
pub use lan::{LanInterface, MAX_DEVICES};
pub use messages::{Alias, Far, Notice, SiteBeacon, SiteId};
pub use packet::{Arp, Frame, Mac, Packet, Parser, segment_frame};
pub use range::{AddressRange, ParseRangeError};
pub use report::{Connection, LanReport, Overlay, Role};
pub use transit::{BLOCK_BITS, Slots, is_transit, transit_address};
pub use translation::{LOUD, MAX_TRANSLATED, QUIET, Served, TAKEN, Translation};
pub use urls::rewrite_urls;

use crate::tunnel::{Carried, Groups, Reason, SUBNET_BROADCAST, is_broadcast, virtual_address};
use lan::Lan;
use names::Fate;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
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
    /// How long a device can be reached after it has spoken.
    pub idle: Duration,
}

/// A box.
#[derive(Debug)]
pub struct Site {
    spec: SiteSpec,
    lans: Vec<Lan>,
    /// The last notice of each box, by its virtual address.
    notices: BTreeMap<Ipv4Addr, Notice>,
    /// The box that has last said that it forwards for a site.
    forwarders: BTreeMap<SiteId, Ipv4Addr>,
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
            Lan::new(name.clone(), own_site(&spec.me, n), *range, spec.idle)
        };
        let lans = spec.lans.iter().enumerate().map(lan).collect();
        let (notices, forwarders) = Default::default();
        Self { spec, lans, notices, forwarders, overlay: None, is_changed: false }
    }

    /// Takes over the id and the aliases that a LAN had in an earlier run.
    pub fn remember(&mut self, lan: usize, site: SiteId, aliases: impl Iterator<Item = Alias>) {
        let lan = &mut self.lans[lan];
        lan.site = site;
        if let Some(known) = &mut lan.aliases {
            aliases.for_each(|alias| _ = known.adopt(alias, None));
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
        let flags =
            self.lans.iter_mut().map(|lan| &mut lan.is_changed).chain([&mut self.is_changed]);
        flags.map(std::mem::take).fold(false, |any, one| any | one)
    }

    /// Takes the frames that are to be sent on a LAN.
    pub fn take_frames(&mut self, lan: usize) -> Vec<Vec<u8>> {
        std::mem::take(&mut self.lans[lan].frames)
    }

    /// To be called every 50 ms or more often. Returns a beacon if one is due, whose tunnel, id and number are left to
    /// the caller.
    pub fn tick(&mut self, now: Duration, lan: usize, is_cut_off: bool) -> Option<SiteBeacon> {
        self.lans[lan].tick(now, is_cut_off)
    }

    /// Handles a beacon that a peer of the tunnel has signed.
    pub fn heard_beacon(&mut self, now: Duration, lan: usize, beacon: SiteBeacon) {
        self.lans[lan].heard_beacon(now, beacon);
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
        let Some(interface) = lan.served(now) else { return Ok(None) };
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
            return Ok(None);
        }
        if !self.is_device(n, mac, datagram) {
            return Err(Reason::OtherSubnet);
        }
        if let IpAddr::V4(device) = datagram.source.ip() {
            self.lans[n].has_spoken(now, device, mac, Duration::ZERO);
        }
        Ok(Some(Way::Everywhere(to)))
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
        let Some(far) = lan.aliases.as_mut().and_then(|it| it.device_at(now, alias)) else {
            return Ok(None);
        };
        if let IpAddr::V4(device) = datagram.source.ip() {
            lan.has_spoken(now, device, mac, Duration::ZERO);
        }
        let peer = self.peer_of(far.site).ok_or(Reason::NoFlow)?;
        Ok(Some(Way::Peer(peer, (far.device, datagram.to.port()).into())))
    }

    /// The peer that forwards for a site.
    fn peer_of(&self, site: SiteId) -> Option<Ipv4Addr> {
        let host = Ipv4Addr::from_bits((site >> 32) as u32);
        if site == host_site(host) { Some(host) } else { self.forwarders.get(&site).copied() }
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

    /// Handles the notice of the box with this id.
    pub fn noticed(&mut self, now: Duration, id: &[u8], notice: Notice) {
        let peer = virtual_address(id);
        let is_claimed =
            |site: &SiteId| notice.lans.iter().any(|it| it.site == *site && it.is_forwarder);
        self.forwarders.retain(|site, of| *of != peer || is_claimed(site));
        for theirs in notice.lans.iter().take(MAX_LANS).filter(|lan| lan.is_forwarder) {
            self.is_changed |= self.forwarders.insert(theirs.site, peer) != Some(peer);
            for (n, lan) in
                self.lans.iter_mut().enumerate().filter(|(_, lan)| lan.served(now).is_some())
            {
                if lan.site != theirs.site {
                    let devices = theirs.devices.iter().take(MAX_DEVICES);
                    lan.offer_aliases(
                        devices.map(|(device, _)| Far { site: theirs.site, device: *device }),
                    );
                } else if lan
                    .forwarding
                    .is_some_and(|since| now.saturating_sub(since) > 2 * BOX_TIMEOUT)
                    && !lan.election.others(now).any(|(other, _)| other == id)
                {
                    // One of the two has moved, or the LAN is split.
                    (lan.site, lan.is_changed) = (own_site(&self.spec.me, n), true);
                }
            }
        }
        self.is_changed |= self.notices.get(&peer) != Some(&notice);
        self.notices.insert(peer, notice);
    }

    /// The virtual addresses of the boxes that forward for no LAN, and so need no datagrams.
    pub fn idle_boxes(&self) -> Vec<Ipv4Addr> {
        let idle = self
            .notices
            .iter()
            .filter(|(_, notice)| !notice.lans.iter().any(|lan| lan.is_forwarder));
        idle.map(|(peer, _)| *peer).collect()
    }

    /// Whether a peer is known as a box, by its virtual address.
    pub fn has_notice(&self, peer: Ipv4Addr) -> bool {
        self.notices.contains_key(&peer)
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
        let theirs = self.notices.get(&peer).map(|notice| notice.lans.as_slice());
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
            let has_device = matches!(to.ip(), IpAddr::V4(ip) if interface.subnet_of(ip).is_some()
                && (lan.spoken.contains_key(&ip) || self.spec.listed.contains(&ip)));
            let is_rival =
                theirs.into_iter().flatten().any(|it| it.site == lan.site && it.is_forwarder);
            if site == lan.site || (is_rival && source.is_ipv6()) || !(is_for_all || has_device) {
                continue;
            }
            match translate(lan, now, site, datagram) {
                Ok(delivery) => {
                    deliveries.push(Delivery { lan: n, is_quiet: is_for_all && n > 0, ..delivery });
                    result = if is_for_all { result } else { Ok(()) };
                }
                Err(reason) => result = Err(reason),
            }
        }
        result
    }

    /// Replaces the far addresses in the URLs of a document that the device with an alias has served.
    pub fn rewrite_document<'a>(&self, alias: Ipv4Addr, text: &'a [u8]) -> Cow<'a, [u8]> {
        let mut all = self.lans.iter().filter_map(|lan| lan.aliases.as_ref());
        let found = all.find_map(|aliases| Some((aliases, aliases.get(alias)?.far.site)));
        let Some((aliases, site)) = found else { return Cow::Borrowed(text) };
        rewrite_urls(text, |device, _| aliases.of(Far { site, device }))
    }
}

/// A datagram of a site, as the devices of a LAN are to see it.
fn translate<'a>(
    lan: &mut Lan,
    now: Duration,
    site: SiteId,
    datagram: &Carried<'a>,
) -> Result<Delivery<'a>, Reason> {
    let Carried { mut source, to, ttl, bytes } = *datagram;
    let mut bytes = Cow::Borrowed(bytes);
    if let (IpAddr::V4(device), true) = (source.ip(), lan.aliases.is_some()) {
        source.set_ip(lan.alias_of(now, Far { site, device }).ok_or(Reason::NoAlias)?.into());
    }
    let interface = lan.interface.as_ref().ok_or(Reason::Undelivered)?;
    match &mut lan.aliases {
        None if has_source(interface, source) || source.ip().is_loopback() => {
            return Err(Reason::NoAlias);
        }
        None => {}
        Some(aliases)
            if [source.port(), to.port()].iter().any(|port| names::PORTS.contains(port)) =>
        {
            let fate = |device| match aliases.of(Far { site, device }) {
                Some(alias) => Fate::Replaced(alias),
                None if interface.subnet_of(device).is_some() => Fate::Removed,
                None => Fate::Kept,
            };
            bytes = names::rewrite(datagram.bytes, fate).map_or(bytes, Cow::Owned);
        }
        Some(aliases) if urls::is_discovery(datagram.bytes) => {
            bytes = rewrite_urls(datagram.bytes, |device, port| {
                let alias = aliases.of(Far { site, device }).filter(|alias| *alias != device)?;
                lan.is_changed |= port.is_some_and(|port| aliases.add_port(alias, port));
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

fn own_site(me: &[u8], lan: usize) -> SiteId {
    host_site(virtual_address(me)) + 1 + lan as u64
}

#[cfg(test)]
mod tests;
