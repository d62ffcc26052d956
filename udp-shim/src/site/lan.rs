//! One LAN of a box: its election, the devices that have spoken there, and the ARP for its aliases.

use super::aliases::Aliases;
use super::election::{COMPANY, Election, MAX_BOXES};
use super::messages::{Alias, Far, SiteBeacon, SiteId};
use super::packet::{Arp, EVERYONE, Mac};
use super::range::AddressRange;
use ipnet::Ipv4Net;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

/// Devices of one LAN that can be reached, at most.
pub const MAX_DEVICES: usize = 2048;
/// Aliases, and devices, in one beacon, which has to fit into a frame.
const BEACON_ITEMS: usize = 24;
/// How often ARP is sent that nobody has asked for, since some may be lost.
const REPEATS: u8 = 3;

/// The interface of a box on a LAN.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LanInterface {
    /// Its number.
    pub index: u32,
    /// Its hardware address.
    pub mac: Mac,
    /// Its addresses with their subnets; at least one.
    pub subnets: Vec<Ipv4Net>,
}

impl LanInterface {
    /// The subnet in which an address is that of a host.
    pub fn subnet_of(&self, address: Ipv4Addr) -> Option<&Ipv4Net> {
        self.subnets.iter().find(|net| net.contains(&address) && !is_broadcast_of(net, address))
    }

    /// Whether a range is within one of its subnets.
    pub fn has_range(&self, range: AddressRange) -> bool {
        self.subnets.iter().any(|net| net.contains(&range.first()) && net.contains(&range.last()))
    }

    /// Whether an address is the broadcast address of one of its subnets.
    pub fn is_broadcast(&self, address: Ipv4Addr) -> bool {
        self.subnets.iter().any(|net| is_broadcast_of(net, address))
    }

    pub(super) fn is_own(&self, address: Ipv4Addr) -> bool {
        self.subnets.iter().any(|net| net.addr() == address)
    }

    fn address(&self) -> Ipv4Addr {
        self.subnets.first().map_or(Ipv4Addr::UNSPECIFIED, Ipv4Net::addr)
    }

    fn can_be_alias(&self, address: Ipv4Addr) -> bool {
        !self.is_own(address) && self.subnet_of(address).is_some_and(|net| net.network() != address)
    }
}

/// A subnet of one or two addresses has none (RFC 3021).
fn is_broadcast_of(net: &Ipv4Net, address: Ipv4Addr) -> bool {
    net.prefix_len() < 31 && net.broadcast() == address
}

#[derive(Debug)]
pub(super) struct Lan {
    pub(super) name: String,
    pub(super) site: SiteId,
    /// None while it is down, or has no address.
    pub(super) interface: Option<LanInterface>,
    pub(super) election: Election,
    pub(super) aliases: Option<Aliases>,
    /// Since when this box has forwarded.
    pub(super) forwarding: Option<Duration>,
    /// The devices that have spoken, each with its interface and the time until which it can be reached.
    pub(super) spoken: BTreeMap<Ipv4Addr, (Mac, Duration)>,
    /// The boxes that are no peers, such as those of other tunnels, each with its address and the time of its last beacon.
    strangers: BTreeMap<Mac, (Ipv4Addr, Duration)>,
    /// Frames to be sent.
    pub(super) frames: Vec<Vec<u8>>,
    /// Whether there is news for the peers, or for the kernel.
    pub(super) is_changed: bool,
    idle: Duration,
    /// How many of the next beacons go with a probe of the range, and with an announcement of all aliases.
    probes: u8,
    announcements: u8,
    /// Where in the aliases and the devices the next beacon begins.
    cursor: usize,
}

impl Lan {
    pub(super) fn new(
        name: String,
        site: SiteId,
        range: Option<AddressRange>,
        idle: Duration,
    ) -> Self {
        Self {
            name,
            site,
            interface: None,
            election: Election::new(Duration::ZERO, &[]),
            aliases: range.map(Aliases::new),
            forwarding: None,
            spoken: BTreeMap::new(),
            strangers: BTreeMap::new(),
            frames: Vec::new(),
            is_changed: false,
            idle,
            probes: 0,
            announcements: 0,
            cursor: 0,
        }
    }

    pub(super) fn set_interface(
        &mut self,
        now: Duration,
        me: &[u8],
        interface: Option<LanInterface>,
    ) {
        let subnets = |of: &LanInterface| of.subnets.iter().map(Ipv4Net::trunc).collect::<Vec<_>>();
        if self.interface.as_ref().map(subnets) != interface.as_ref().map(subnets) {
            // It may be another place, whose devices have not spoken.
            self.spoken.clear();
        }
        (self.interface, self.election) = (interface, Election::new(now, me));
        (self.forwarding, self.probes, self.is_changed) = (None, REPEATS, true);
    }

    /// The interface, if this box forwards for the LAN.
    pub(super) fn served(&self, now: Duration) -> Option<&LanInterface> {
        self.interface.as_ref().filter(|_| self.election.is_forwarder(now))
    }

    /// Notes that a device has spoken on the tunnel, as long ago as `silence`.
    pub(super) fn has_spoken(
        &mut self,
        now: Duration,
        device: Ipv4Addr,
        mac: Mac,
        silence: Duration,
    ) {
        let until = now + self.idle.saturating_sub(silence);
        if let Some(known) = self.spoken.get_mut(&device) {
            *known = (mac, until.max(known.1));
        } else if self.spoken.len() < MAX_DEVICES && until > now {
            self.spoken.insert(device, (mac, until));
            self.is_changed = true;
        }
    }

    /// Notes that an interface has sent from an address. Returns whether that is a device of this LAN.
    pub(super) fn is_device(&mut self, mac: Mac, address: Ipv4Addr) -> bool {
        let Some(interface) = self.interface.as_ref().filter(|it| it.subnet_of(address).is_some())
        else {
            return false;
        };
        if mac == interface.mac {
            return interface.is_own(address);
        }
        if let Some(own) = self.election.box_with(mac) {
            return own == address;
        }
        self.is_changed |= self.aliases.as_mut().is_some_and(|it| it.leave_to(address, mac));
        self.strangers.get(&mac).is_none_or(|(own, _)| *own == address)
    }

    /// Whether an interface is that of another box, of whatever tunnel.
    pub(super) fn is_box(&self, mac: Mac) -> bool {
        self.election.box_with(mac).is_some() || self.strangers.contains_key(&mac)
    }

    pub(super) fn heard_stranger(&mut self, now: Duration, mac: Mac, address: Ipv4Addr) {
        let has_room = self.strangers.len() < MAX_BOXES || self.strangers.contains_key(&mac);
        if has_room && self.strangers.insert(mac, (address, now)).is_none() {
            // It has to know this box before it begins to forward.
            self.election.hurry();
        }
    }

    /// Returns a far device's alias, which is made if it has none.
    pub(super) fn alias_of(&mut self, now: Duration, far: Far) -> Option<Ipv4Addr> {
        let (aliases, interface) = (self.aliases.as_mut()?, self.interface.as_ref()?);
        if let Some(alias) = aliases.of(far) {
            aliases.device_at(now, alias);
            return Some(alias);
        }
        let free = aliases.free(far.device, |it| interface.can_be_alias(it));
        let address = free.or_else(|| aliases.unused(now, self.idle))?;
        self.assign(far, address, Some(now))
    }

    /// Gives free addresses to devices that can be reached, and may never speak. They yield to those that do.
    pub(super) fn offer_aliases(&mut self, devices: impl Iterator<Item = Far>) -> Option<()> {
        for far in devices {
            let (aliases, interface) = (self.aliases.as_ref()?, self.interface.as_ref()?);
            if aliases.of(far).is_none() {
                self.assign(far, aliases.free(far.device, |it| interface.can_be_alias(it))?, None);
            }
        }
        Some(())
    }

    fn assign(&mut self, far: Far, address: Ipv4Addr, used: Option<Duration>) -> Option<Ipv4Addr> {
        self.aliases.as_mut()?.set(Alias { far, address, ports: Vec::new() }, used);
        self.frames.push(announcement(self.interface.as_ref()?.mac, address));
        self.is_changed = true;
        Some(address)
    }

    pub(super) fn heard_arp(&mut self, now: Duration, arp: Arp) {
        self.is_device(arp.mac, arp.sender);
        // Another device has got the address. Replies do not tell: a host with two interfaces sends them from both.
        if arp.is_request && self.spoken.get(&arp.sender).is_some_and(|(mac, _)| *mac != arp.mac) {
            self.spoken.remove(&arp.sender);
            self.is_changed = true;
        }
        let Some(mac) = self.served(now).map(|interface| interface.mac) else { return };
        let is_question = arp.is_request && arp.sender != arp.target && arp.mac != mac;
        if is_question
            && self.aliases.as_mut().and_then(|it| it.device_at(now, arp.target)).is_some()
        {
            let reply = Arp { is_request: false, mac, sender: arp.target, target: arp.sender };
            self.frames.push(reply.frame(arp.mac));
        }
    }

    pub(super) fn heard_beacon(&mut self, now: Duration, beacon: SiteBeacon) {
        if !self.election.heard(now, &beacon) {
            return;
        }
        self.aliases.iter_mut().for_each(|aliases| aliases.belongs_to_box(beacon.mac));
        if !beacon.is_forwarder {
            return;
        }
        if self.election.is_forwarder(now) {
            // If this box keeps the role, devices have to unlearn the other's answers.
            self.announcements = REPEATS;
            return;
        }
        self.is_changed |= std::mem::replace(&mut self.site, beacon.site) != beacon.site;
        for alias in beacon.aliases {
            self.is_changed |= self.aliases.as_mut().is_some_and(|it| it.adopt(alias, Some(now)));
        }
        for (device, mac, silence) in beacon.devices {
            self.has_spoken(now, device, mac, Duration::from_secs(silence.into()));
        }
    }

    /// Returns a beacon if one is due. The caller fills in what names the node.
    pub(super) fn tick(&mut self, now: Duration, is_cut_off: bool) -> Option<SiteBeacon> {
        let (mac, address) = self.interface.as_ref().map(|it| (it.mac, it.address()))?;
        if !self.election.tick(now, is_cut_off) {
            return None;
        }
        let before = self.spoken.len();
        self.spoken.retain(|_, (_, until)| *until > now);
        self.strangers.retain(|_, (_, at)| now.saturating_sub(*at) < COMPANY);
        let is_forwarder = self.election.is_forwarder(now);
        self.is_changed |= before != self.spoken.len();
        if is_forwarder != self.forwarding.is_some() {
            (self.forwarding, self.is_changed) = (is_forwarder.then_some(now), true);
            self.announcements = REPEATS;
        }
        self.send_arp(mac, is_forwarder);
        let (skip, take) = (self.cursor, if is_forwarder { BEACON_ITEMS } else { 0 });
        self.cursor = self.cursor.wrapping_add(take);
        let aliases: Vec<_> = self.aliases.iter().flat_map(Aliases::all).collect();
        let silence = |until: &Duration| self.idle.saturating_sub(until.saturating_sub(now));
        let devices = self
            .spoken
            .iter()
            .map(|(device, (mac, until))| (*device, *mac, silence(until).as_secs() as u32));
        Some(SiteBeacon {
            tunnel: String::new(),
            id: Vec::new(),
            number: (0, 0),
            is_forwarder,
            is_cut_off,
            mac,
            address,
            site: self.site,
            aliases: window(&aliases, skip, take).map(|alias| (*alias).clone()).collect(),
            devices: window(&devices.collect::<Vec<_>>(), skip, take).copied().collect(),
        })
    }

    /// Asks who has the addresses of the range (RFC 5227), and tells devices where the aliases are now.
    fn send_arp(&mut self, mac: Mac, is_forwarder: bool) {
        let Some(aliases) = &self.aliases else { return };
        if self.probes > 0 {
            self.probes -= 1;
            let probe =
                |target| Arp { is_request: true, mac, sender: Ipv4Addr::UNSPECIFIED, target };
            self.frames.extend(aliases.range.addresses().map(|it| probe(it).frame(EVERYONE)));
        }
        if is_forwarder && self.announcements > 0 {
            self.announcements -= 1;
            self.frames.extend(aliases.all().map(|alias| announcement(mac, alias.address)));
        }
    }
}

fn announcement(mac: Mac, alias: Ipv4Addr) -> Vec<u8> {
    Arp { is_request: true, mac, sender: alias, target: alias }.frame(EVERYONE)
}

/// Some items of a list that is read in a circle, none of them twice.
fn window<T>(all: &[T], skip: usize, take: usize) -> impl Iterator<Item = &T> {
    all.iter().cycle().skip(skip % all.len().max(1)).take(take.min(all.len()))
}
