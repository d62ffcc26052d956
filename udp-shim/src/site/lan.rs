//! One LAN of a box: its election, and the ARP for its devices and its aliases.

use super::SiteSpec;
use super::aliases::Aliases;
use super::devices::{Devices, Entry, MAX_DEVICES, Sign, Usage};
use super::election::{COMPANY, Election, MAX_BOXES};
use super::messages::{Alias, Far, NoticedLan, SiteBeacon, SiteId, Spoken};
use super::packet::{Arp, EVERYONE, Mac};
use super::range::AddressRange;
use super::waiting::Waiting;
use crate::tunnel::{Carried, Reason};
use ipnet::Ipv4Net;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

/// Aliases, and devices, in one beacon, which has to fit into a frame.
const BEACON_ITEMS: usize = 12;
/// Likewise the descriptions of all its aliases.
const BEACON_DESCRIPTIONS: usize = 96;
/// How often ARP is sent that nobody has asked for, since some may be lost.
const REPEATS: u8 = 3;
/// How often a device is asked for that has been silent for half of the idle time.
const ROLL_CALL_INTERVAL: Duration = Duration::from_secs(30);
/// Devices that are asked for at a time, at most.
const MAX_CALLED: usize = 64;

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

    /// Whether a range has an address of one of its subnets.
    pub fn overlaps(&self, range: AddressRange) -> bool {
        self.subnets
            .iter()
            .any(|net| net.network() <= range.last() && range.first() <= net.broadcast())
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

    fn question(&self, target: Ipv4Addr) -> Arp {
        let sender = self.subnet_of(target).map_or(self.address(), Ipv4Net::addr);
        Arp { is_request: true, mac: self.mac, sender, target }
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
    pub(super) devices: Devices,
    /// The datagrams of interfaces and addresses that are in doubt.
    pub(super) waiting: Waiting<(Mac, Ipv4Addr)>,
    /// The address of the box that has last told other rules than this box has, and when.
    pub(super) dissenter: Option<(Ipv4Addr, Duration)>,
    /// The boxes that are no peers, such as those of other tunnels, each with its address and the time of its last beacon.
    strangers: BTreeMap<Mac, (Ipv4Addr, Duration)>,
    /// Frames to be sent.
    pub(super) frames: Vec<Vec<u8>>,
    /// Whether there is news for the peers, or for the kernel.
    pub(super) is_changed: bool,
    reserved: Duration,
    /// Up to when the absence of far devices is counted.
    aged: Duration,
    /// When silent devices were last asked whether they are there.
    called: Duration,
    /// How many of the next beacons go with a probe of the range, and with an announcement of all aliases.
    probes: u8,
    announcements: u8,
    /// Where in the aliases and the devices the next beacon begins.
    cursors: (usize, usize),
}

impl Lan {
    pub(super) fn new(
        name: String,
        site: SiteId,
        range: Option<AddressRange>,
        spec: &SiteSpec,
    ) -> Self {
        Self {
            name,
            site,
            interface: None,
            election: Election::new(Duration::ZERO, &[]),
            aliases: range.map(Aliases::new),
            forwarding: None,
            devices: Devices::new(spec.idle),
            waiting: Waiting::default(),
            dissenter: None,
            strangers: BTreeMap::new(),
            frames: Vec::new(),
            is_changed: false,
            reserved: spec.reserved,
            aged: Duration::ZERO,
            called: Duration::ZERO,
            probes: 0,
            announcements: 0,
            cursors: (0, 0),
        }
    }

    pub(super) fn set_interface(
        &mut self,
        now: Duration,
        me: &[u8],
        interface: Option<LanInterface>,
    ) {
        self.devices.resume(now);
        self.waiting = Waiting::default();
        (self.interface, self.election) = (interface, Election::new(now, me));
        (self.forwarding, self.probes, self.is_changed) = (None, REPEATS, true);
    }

    /// The interface, if this box forwards for the LAN.
    pub(super) fn served(&self, now: Duration) -> Option<&LanInterface> {
        self.interface.as_ref().filter(|_| self.election.is_forwarder(now))
    }

    pub(super) fn take_changed(&mut self) -> bool {
        let of_aliases = self.aliases.as_mut().is_some_and(|it| std::mem::take(&mut it.is_changed));
        of_aliases
            | std::mem::take(&mut self.devices.is_changed)
            | std::mem::take(&mut self.is_changed)
    }

    /// Notes traffic of a device. Returns false while it is not known which device that is.
    pub(super) fn heard(&mut self, now: Duration, mac: Mac, address: Ipv4Addr, sign: Sign) -> bool {
        self.devices.heard(now, mac, address, sign) || {
            self.ask_devices(now);
            self.devices.at(address).is_some_and(|entry| entry.device.id.mac == mac)
        }
    }

    /// Keeps a datagram until the doubt about its source has ended.
    pub(super) fn put_off(
        &mut self,
        mac: Mac,
        source: Ipv4Addr,
        datagram: &Carried<'_>,
    ) -> Result<(), Reason> {
        match self.devices.is_in_doubt(mac, source) {
            true => self.waiting.push((mac, source), datagram),
            false => Err(Reason::FlowsFull),
        }
    }

    /// Asks silent devices whether they are there. A sleeping printer says nothing for days, but answers ARP.
    pub(super) fn call_roll(&mut self, now: Duration) {
        let is_due = now.saturating_sub(self.called) >= ROLL_CALL_INTERVAL;
        let Some(interface) = self.interface.as_ref().filter(|_| is_due) else { return };
        self.called = now;
        let is_silent =
            |it: &&Entry| it.device.has_spoken && it.until <= now + self.devices.idle / 2;
        // Those that were heard last come first: the table also has every guest of the past.
        let mut silent: Vec<_> = self.devices.all().filter(is_silent).collect();
        silent.sort_by_key(|entry| std::cmp::Reverse(entry.until));
        let question =
            |it: &&Entry| Some(interface.question(it.device.address?).frame(it.device.id.mac));
        self.frames.extend(silent.iter().filter_map(question).take(MAX_CALLED));
    }

    /// Asks whether devices in doubt are still at their addresses.
    fn ask_devices(&mut self, now: Duration) {
        let Some(interface) = &self.interface else { return };
        for (mac, address) in self.devices.questions(now) {
            if mac != interface.mac {
                self.frames.push(interface.question(address).frame(mac));
            } else if interface.is_own(address) {
                self.devices.heard(now, mac, address, Sign::Reply);
            }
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
        self.aliases.iter_mut().for_each(|it| it.leave_to(address, mac));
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

    /// Returns the alias of a far device that has sent some bytes. The alias is made if the device has none.
    pub(super) fn alias_of(&mut self, far: Far, sent: usize) -> Option<Ipv4Addr> {
        let aliases = self.aliases.as_mut()?;
        let known = aliases
            .of(far)
            .or_else(|| super::host_of(far.site).and_then(|_| aliases.follow_host(far)));
        let address = known.or_else(|| self.assign(Alias::new(far, Ipv4Addr::UNSPECIFIED)))?;
        self.aliases.as_mut()?.used(address, Usage { sent: sent as u64, received: 0 });
        Some(address)
    }

    /// Has the aliases follow the devices of a notice, and gives aliases to new ones.
    pub(super) fn give_aliases(&mut self, theirs: &NoticedLan) -> Option<()> {
        let (aliases, mut new) = (self.aliases.as_mut()?, Vec::new());
        for device in
            theirs.devices.iter().take(MAX_DEVICES).filter(|it| !it.address.is_unspecified())
        {
            let far = Far { site: theirs.site, device: device.address };
            match device.id.map_or(aliases.of(far), |id| aliases.follow(far, id)) {
                Some(alias) => aliases.is_present(alias, &device.name),
                None => new.push((far, device)),
            }
        }
        // The first that finds no alias ends the search, and devices with an id find more than offers do.
        new.sort_by_key(|(_, device)| device.id.is_none());
        for (far, device) in new {
            let (id, is_offer) = (device.id, device.id.is_none());
            let alias =
                self.assign(Alias { id, is_offer, ..Alias::new(far, Ipv4Addr::UNSPECIFIED) })?;
            self.aliases.as_mut()?.is_present(alias, &device.name);
        }
        Some(())
    }

    /// Chooses the address of a new alias.
    fn assign(&mut self, alias: Alias) -> Option<Ipv4Addr> {
        let (aliases, interface) = (self.aliases.as_mut()?, self.interface.as_ref()?);
        let free = aliases.free(alias.far.device, |it| interface.can_be_alias(it));
        let address =
            free.or_else(|| aliases.abandoned(self.reserved).filter(|_| !alias.is_offer))?;
        aliases.set(Alias { address, ..alias }.into());
        self.frames.push(announcement(interface.mac, address));
        Some(address)
    }

    pub(super) fn heard_arp(&mut self, now: Duration, arp: Arp) {
        if self.is_device(arp.mac, arp.sender) {
            self.heard(
                now,
                arp.mac,
                arp.sender,
                if arp.is_request { Sign::Use } else { Sign::Reply },
            );
        }
        let Some(mac) = self.served(now).map(|interface| interface.mac) else { return };
        let is_question = arp.is_request && arp.sender != arp.target && arp.mac != mac;
        if is_question
            && self.aliases.as_mut().and_then(|it| it.used(arp.target, Usage::default())).is_some()
        {
            let reply = Arp { is_request: false, mac, sender: arp.target, target: arp.sender };
            self.frames.push(reply.frame(arp.mac));
        }
    }

    pub(super) fn heard_beacon(&mut self, now: Duration, beacon: SiteBeacon, rules: u32) {
        if !self.election.heard(now, &beacon) {
            return;
        }
        self.aliases.iter_mut().for_each(|aliases| aliases.belongs_to_box(beacon.mac));
        self.devices.belongs_to_box(beacon.mac, beacon.address);
        if beacon.rules.unwrap_or_default() != rules {
            self.dissenter = Some((beacon.address, now));
        }
        if !beacon.is_forwarder {
            return;
        }
        if self.election.is_forwarder(now) {
            // If this box keeps the role, devices have to unlearn the other's answers.
            self.announcements = REPEATS;
            return;
        }
        self.is_changed |= std::mem::replace(&mut self.site, beacon.site) != beacon.site;
        if let Some(aliases) = &mut self.aliases {
            beacon.aliases.into_iter().for_each(|alias| aliases.adopt(alias));
        }
        beacon.devices.iter().for_each(|spoken| self.devices.adopt(now, spoken));
    }

    /// Returns a beacon if one is due. The caller fills in what names the node.
    pub(super) fn tick(&mut self, now: Duration, is_cut_off: bool) -> Option<SiteBeacon> {
        let (mac, address) = self.interface.as_ref().map(|it| (it.mac, it.address()))?;
        self.ask_devices(now);
        if !self.election.tick(now, is_cut_off) {
            return None;
        }
        self.devices.expire(now);
        let passed = now.saturating_sub(std::mem::replace(&mut self.aged, now));
        self.aliases.iter_mut().filter(|_| self.forwarding.is_some()).for_each(|it| it.age(passed));
        self.strangers.retain(|_, (_, at)| now.saturating_sub(*at) < COMPANY);
        let is_forwarder = self.election.is_forwarder(now);
        if is_forwarder != self.forwarding.is_some() {
            (self.forwarding, self.is_changed) = (is_forwarder.then_some(now), true);
            self.announcements = REPEATS;
        }
        self.send_arp(mac, is_forwarder);
        let (skip, take) = (self.cursors, if is_forwarder { BEACON_ITEMS } else { 0 });
        let aliases: Vec<_> = self.aliases.iter().flat_map(Aliases::all).collect();
        let aliases = window(&aliases, skip.0, take).scan(BEACON_DESCRIPTIONS, |room, alias| {
            *room = room.checked_sub(alias.descriptions.len())?;
            Some((*alias).clone())
        });
        let aliases: Vec<_> = aliases.collect();
        self.cursors = (skip.0.wrapping_add(aliases.len()), skip.1.wrapping_add(take));
        let devices = self.devices.all().filter_map(|Entry { device, until, .. }| {
            let address = device.address.filter(|_| device.has_spoken)?;
            let silence = self.devices.idle.saturating_sub(until.saturating_sub(now));
            let silence = if device.is_awake { silence.as_secs() as u32 } else { u32::MAX };
            Some(Spoken { address, mac: device.id.mac, silence, number: Some(device.id.number) })
        });
        Some(SiteBeacon {
            tunnel: String::new(),
            id: Vec::new(),
            number: (0, 0),
            is_forwarder,
            is_cut_off,
            mac,
            address,
            site: self.site,
            aliases,
            devices: window(&devices.collect::<Vec<_>>(), skip.1, take).copied().collect(),
            rules: None,
        })
    }

    /// Asks who has the addresses of the range (RFC 5227), and tells devices where the aliases are now.
    fn send_arp(&mut self, mac: Mac, is_forwarder: bool) {
        let is_probing = self.probes > 0;
        self.probes = self.probes.saturating_sub(1);
        if let Some(interface) = self.interface.as_ref().filter(|_| is_probing) {
            // While the box could not listen, other devices may have got the addresses that it remembers.
            let reached =
                self.devices.all().map(|it| &it.device).filter(|it| it.has_spoken && it.is_awake);
            let reached = reached.filter_map(|it| it.address).filter(|it| !interface.is_own(*it));
            self.frames.extend(reached.map(|it| interface.question(it).frame(EVERYONE)));
        }
        let Some(aliases) = &self.aliases else { return };
        if is_probing {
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
