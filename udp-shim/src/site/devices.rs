//! The devices of one LAN, by their hardware addresses.
//!
//! A known interface with a new address has either got a new lease, or has several addresses, as a server or a Wi-Fi
//! repeater does. A known address at a new interface has either changed hands, or belongs to a host with two interfaces.
//! The packet does not tell which, so the table has a *doubt*, and asks by ARP whether the known pair is still there.

use super::access::Subject;
use super::announced::Announced;
use super::device_id::DeviceId;
use super::messages::Spoken;
use super::packet::Mac;
use super::transit::SLOTS;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::time::Duration;

/// Devices of one LAN, at most.
pub const MAX_DEVICES: usize = 2048;
/// Doubts at a time, at most.
const MAX_DOUBTS: usize = 256;
/// How often a doubt asks, and how long it waits each time. A device on Wi-Fi dozes for some tenths of a second.
const QUESTIONS: u8 = 3;
const QUESTION_TIME: Duration = Duration::from_millis(250);
/// How long a second interface counts as that of the same host, and a name is not replaced.
const TRUST_TIME: Duration = Duration::from_secs(60);
/// How long a port that a rule closes takes answers after it has sent, as in Linux's firewall, and how many ports of a device
/// take answers at most.
pub(super) const ANSWER_TIME: Duration = Duration::from_secs(30);
const MAX_ASKING_PORTS: usize = 256;
/// Ports at which a device takes events of UPnP, at most, and how long they outlast its last subscription or renewal.
const MAX_DEVICE_CALLBACKS: usize = 8;
const CALLBACK_TIME: Duration = Duration::from_secs(24 * 3600);

/// What is remembered of a device from one run to the next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Device {
    /// Its id.
    pub id: DeviceId,
    /// None since another device has got its address.
    pub address: Option<Ipv4Addr>,
    /// What it calls itself; empty if that is not known.
    pub name: String,
    /// Whether it has ever sent to the tunnel's groups or to an alias.
    pub has_spoken: bool,
    /// Whether it was heard within the idle time. Time in which the box could not listen does not count.
    pub is_awake: bool,
    /// The address by which a rule has named the device. That rule follows the device to its next lease.
    pub ruled_as: Option<Ipv4Addr>,
    /// The ports at which it takes events of UPnP.
    pub callbacks: Vec<u16>,
    /// The ports that it has announced.
    pub announced: Announced,
}

/// The bytes of a device that have crossed the tunnel.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// From the device.
    pub sent: u64,
    /// To the device alone.
    pub received: u64,
}

impl std::ops::AddAssign for Usage {
    fn add_assign(&mut self, more: Self) {
        self.sent = self.sent.saturating_add(more.sent);
        self.received = self.received.saturating_add(more.received);
    }
}

/// What a packet says of its sender.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Sign {
    /// A reply of ARP, which a host with two interfaces sends from both.
    Reply,
    /// The interface uses the address.
    Use,
    /// The interface uses the address on the tunnel.
    Speech,
}

#[derive(Debug)]
pub(super) struct Entry {
    pub(super) device: Device,
    pub(super) usage: Usage,
    /// None if the device has not been heard in this run.
    pub(super) heard: Option<Duration>,
    /// Until when the device is awake.
    pub(super) until: Duration,
    name_until: Duration,
    subscribed: Duration,
    /// Another interface of the same host, and until when that is believed.
    twin: Option<(Mac, Duration)>,
    /// The ports that take answers, each with the time at which it has last sent.
    asking: BTreeMap<u16, Duration>,
}

impl Entry {
    pub(super) fn subject(&self) -> Subject {
        let Device { id, address, ruled_as, .. } = self.device;
        Subject { mac: Some(id.mac), address, ruled_as }
    }

    pub(super) fn sent_from(&mut self, now: Duration, port: u16) {
        self.asking.insert(port, now);
        if self.asking.len() > MAX_ASKING_PORTS
            && let Some((&oldest, _)) = self.asking.iter().min_by_key(|(_, at)| **at)
        {
            self.asking.remove(&oldest);
        }
    }

    pub(super) fn has_sent_from(&self, now: Duration, port: u16, within: Duration) -> bool {
        self.asking.get(&port).is_some_and(|at| *at + within > now)
    }

    /// Returns whether the name is new. A device that announces several names keeps one of them.
    pub(super) fn set_name(&mut self, now: Duration, name: String) -> bool {
        if self.device.name != name && self.name_until > now {
            return false;
        }
        self.name_until = now + TRUST_TIME;
        std::mem::replace(&mut self.device.name, name) != self.device.name
    }

    /// Notes a subscription to events, or without a port its renewal. Returns whether the port is new.
    pub(super) fn subscribe(&mut self, now: Duration, port: Option<u16>) -> bool {
        self.subscribed = now;
        port.is_some_and(|port| add(&mut self.device.callbacks, port, MAX_DEVICE_CALLBACKS))
    }
}

#[derive(Debug)]
struct Doubt {
    sign: Sign,
    /// The device that has had the address so far.
    holder: Option<DeviceId>,
    /// The device of the same interface that may have moved to the address.
    mover: Option<DeviceId>,
    questions: u8,
    due: Duration,
}

#[derive(Debug, Default)]
pub(super) struct Devices {
    pub(super) idle: Duration,
    all: BTreeMap<DeviceId, Entry>,
    at: BTreeMap<Ipv4Addr, DeviceId>,
    doubts: BTreeMap<(Ipv4Addr, Mac), Doubt>,
    pub(super) is_changed: bool,
}

impl Devices {
    pub(super) fn new(idle: Duration) -> Self {
        Self { idle, ..Self::default() }
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Entry> {
        self.all.values()
    }

    pub(super) fn at(&self, address: Ipv4Addr) -> Option<&Entry> {
        self.all.get(self.at.get(&address)?)
    }

    pub(super) fn at_mut(&mut self, address: Ipv4Addr) -> Option<&mut Entry> {
        self.all.get_mut(self.at.get(&address)?)
    }

    pub(super) fn with(&self, mac: Mac) -> impl Iterator<Item = &Entry> + Clone {
        let ids = DeviceId { mac, number: 0 }..=DeviceId { mac, number: u16::MAX };
        self.all.range(ids).map(|(_, entry)| entry)
    }

    pub(super) fn is_in_doubt(&self, mac: Mac, address: Ipv4Addr) -> bool {
        self.doubts.contains_key(&(address, mac))
    }

    /// Whether a stranger uses the address of a device, and would get what is sent there.
    pub(super) fn is_contested(&self, address: Ipv4Addr) -> bool {
        let twin = || Some(self.at(address)?.twin?.0);
        let mut doubts = self.doubts.range((address, [0; 6])..=(address, [0xff; 6]));
        doubts.any(|((_, mac), it)| {
            it.holder.is_some() && it.sign > Sign::Reply && twin() != Some(*mac)
        })
    }

    /// Notes that an interface has sent from an address. Returns false while it is not known which device that is.
    pub(super) fn heard(&mut self, now: Duration, mac: Mac, address: Ipv4Addr, sign: Sign) -> bool {
        if let Some(Entry { device, twin, .. }) = self.at(address) {
            let (id, is_first_speech) = (device.id, sign == Sign::Speech && !device.has_spoken);
            if id.mac != mac {
                if twin.is_some_and(|(twin, until)| twin == mac && until > now) {
                    self.refresh(now, address, sign);
                    return true;
                }
            } else if is_first_speech && self.mover(mac).is_some_and(|mover| mover != id) {
                // The device may have had both its old and its new lease for a while.
                self.retain(|other| other.id != id);
            } else {
                self.refresh(now, address, sign);
                self.confirm(now, id);
                return true;
            }
        }
        if let Some(doubt) = self.doubts.get_mut(&(address, mac)) {
            self.is_changed |= sign > doubt.sign;
            doubt.sign = doubt.sign.max(sign);
            return false;
        }
        let (holder, mover) = (self.at.get(&address).copied(), self.mover(mac));
        let doubt = Doubt { sign, holder, mover, questions: QUESTIONS, due: now };
        if asked(&self.all, &doubt).next().is_none() {
            self.settle(now, (address, mac), &doubt);
            return true;
        }
        if self.doubts.len() < MAX_DOUBTS {
            self.is_changed |= holder.is_some();
            self.doubts.insert((address, mac), doubt);
        }
        false
    }

    /// The device that a new address of an interface may belong to. Of several devices behind one interface, nothing
    /// tells which has moved.
    fn mover(&self, mac: Mac) -> Option<DeviceId> {
        let speakers = self.with(mac).map(|it| &it.device);
        let mut speakers = speakers.filter(|it| it.has_spoken && it.address.is_some());
        if speakers.nth(1).is_some() {
            return None;
        }
        Some(self.with(mac).max_by_key(|it| (it.device.has_spoken, it.until))?.device.id)
    }

    /// Notes traffic of the device at an address.
    pub(super) fn refresh(&mut self, now: Duration, address: Ipv4Addr, sign: Sign) {
        let until = now + self.idle;
        let Some(entry) = self.at_mut(address) else { return };
        (entry.heard, entry.until) = (Some(now), until);
        let device = &mut entry.device;
        let before = (device.is_awake, device.has_spoken);
        let after = (true, device.has_spoken || sign == Sign::Speech);
        (device.is_awake, device.has_spoken) = after;
        self.is_changed |= before != after;
    }

    /// Ends the doubts about a device that is still at its address.
    fn confirm(&mut self, now: Duration, id: DeviceId) {
        let ended = self.doubts.extract_if(.., |_, doubt| {
            let has_stayed = doubt.mover.take_if(|mover| *mover == id).is_some();
            doubt.holder.map_or(has_stayed, |holder| holder == id)
        });
        for ((address, mac), doubt) in ended.collect::<Vec<_>>() {
            match doubt.holder.and_then(|holder| self.all.get_mut(&holder)) {
                Some(holder) => holder.twin = Some((mac, now + TRUST_TIME)),
                None => self.settle(now, (address, mac), &doubt),
            }
            self.is_changed = true;
        }
    }

    /// Gives an address to the device that has moved there, or to a new one.
    fn settle(&mut self, now: Duration, (address, mac): (Ipv4Addr, Mac), doubt: &Doubt) {
        let mover = doubt.mover.filter(|id| self.all.contains_key(id));
        self.doubts.values_mut().filter(|it| it.mover == mover).for_each(|it| it.mover = None);
        let id = mover.unwrap_or_else(|| self.new_id(mac, address));
        self.place(id, Some(address));
        self.refresh(now, address, doubt.sign);
    }

    /// The number follows from the first address, so that the boxes of a LAN mostly choose the same.
    fn new_id(&self, mac: Mac, address: Ipv4Addr) -> DeviceId {
        let used: BTreeSet<_> = self.all.keys().map(|id| id.number).collect();
        let mut numbers = (0..SLOTS).map(|n| (address.to_bits() as u16).wrapping_add(n) % SLOTS);
        DeviceId { mac, number: numbers.find(|it| !used.contains(it)).unwrap_or_default() }
    }

    /// Sets the address of a device, which is added if there is room.
    fn place(&mut self, id: DeviceId, address: Option<Ipv4Addr>) -> Option<&mut Entry> {
        self.is_changed = true;
        let holder = address.and_then(|it| self.at.remove(&it));
        if let Some(holder) = holder.and_then(|it| self.all.get_mut(&it)) {
            holder.device.address = None;
            let Device { id: old, has_spoken, .. } = holder.device;
            // Such as an address that a router has answered for.
            if old != id && !has_spoken && self.with(old.mac).nth(1).is_some() {
                self.all.remove(&old);
            }
        }
        if self.all.len() >= MAX_DEVICES && !self.all.contains_key(&id) {
            let spare = self.all().filter(|it| !(it.device.has_spoken && it.device.is_awake));
            let worth =
                |it: &&Entry| (it.device.ruled_as.is_some(), it.device.has_spoken, it.until);
            let spare = spare.min_by_key(worth)?.device.id;
            self.retain(|device| device.id != spare);
        }
        let entry = self.all.entry(id).or_insert_with(|| Entry {
            device: Device {
                id,
                address: None,
                name: String::new(),
                has_spoken: false,
                is_awake: false,
                ruled_as: None,
                callbacks: Vec::new(),
                announced: Announced::default(),
            },
            usage: Usage::default(),
            heard: None,
            until: Duration::ZERO,
            name_until: Duration::ZERO,
            subscribed: Duration::ZERO,
            twin: None,
            asking: BTreeMap::new(),
        });
        if let Some(before) = std::mem::replace(&mut entry.device.address, address) {
            self.at.remove(&before);
        }
        self.at.extend(address.map(|address| (address, id)));
        Some(entry)
    }

    /// Takes over a device of an earlier run.
    pub(super) fn remember(&mut self, device: Device) {
        if let Some(entry) = self.place(device.id, device.address) {
            entry.device = device;
        }
    }

    /// Takes over a device that has spoken to the forwarder. A forwarder of 0.3.0 tells no number.
    pub(super) fn adopt(&mut self, now: Duration, spoken: &Spoken) {
        let Spoken { address, mac, silence, number } = *spoken;
        let known = self.at.get(&address).copied().filter(|id| id.mac == mac);
        let id = number.map(|number| DeviceId { mac, number }).or(known);
        let id = id.unwrap_or_else(|| self.new_id(mac, address));
        if known != Some(id) {
            self.retain(|device| Some(device.id) != known);
            self.place(id, Some(address));
        }
        let left = self.idle.saturating_sub(Duration::from_secs(silence.into()));
        let Some(entry) = self.all.get_mut(&id) else { return };
        entry.until = entry.until.max(now + left);
        let is_awake = entry.until > now;
        self.is_changed |= (entry.device.has_spoken, entry.device.is_awake) != (true, is_awake);
        (entry.device.has_spoken, entry.device.is_awake) = (true, is_awake);
    }

    pub(super) fn retain(&mut self, is_kept: impl Fn(&Device) -> bool) {
        for (_, entry) in self.all.extract_if(.., |_, entry| !is_kept(&entry.device)) {
            entry.device.address.and_then(|address| self.at.remove(&address));
            self.is_changed = true;
        }
    }

    /// Forgets the aliases that another box has spoken for before it was known as a box.
    pub(super) fn belongs_to_box(&mut self, mac: Mac, own: Ipv4Addr) {
        self.doubts.retain(|(address, of), _| *of != mac || *address == own);
        self.retain(|it| it.id.mac != mac || it.has_spoken || it.address == Some(own));
    }

    /// Ties the rules for single addresses to the devices that have these addresses now.
    pub(super) fn tie_rules(&mut self, ruled: impl Iterator<Item = Ipv4Addr>) {
        let mut untied: BTreeSet<_> = ruled.collect();
        for entry in self.all.values_mut() {
            self.is_changed |= entry.device.ruled_as.take_if(|it| !untied.remove(it)).is_some();
        }
        for address in untied {
            if let Some(entry) = self.at_mut(address).filter(|it| it.device.ruled_as.is_none()) {
                entry.device.ruled_as = Some(address);
                self.is_changed = true;
            }
        }
    }

    /// Begins the idle time anew after the box could not listen.
    pub(super) fn resume(&mut self, now: Duration) {
        self.doubts.clear();
        let awake = self.all.values_mut().filter(|entry| entry.device.is_awake);
        awake.for_each(|entry| entry.until = now + self.idle);
    }

    pub(super) fn expire(&mut self, now: Duration) {
        for Entry { device, until, asking, subscribed, .. } in self.all.values_mut() {
            asking.retain(|_, at| *at + self.idle.max(ANSWER_TIME) > now);
            if *until <= now {
                self.is_changed |= std::mem::take(&mut device.is_awake);
            }
            if *subscribed + CALLBACK_TIME <= now {
                self.is_changed |= !std::mem::take(&mut device.callbacks).is_empty();
            }
        }
    }

    /// Ends the doubts that nobody has answered. Returns the interfaces that are to be asked now, each for an address.
    pub(super) fn questions(&mut self, now: Duration) -> BTreeSet<(Mac, Ipv4Addr)> {
        let is_over = |doubt: &Doubt| doubt.due <= now && doubt.questions == 0;
        let over: Vec<_> =
            self.doubts.iter().filter(|(_, it)| is_over(it)).map(|(pair, _)| *pair).collect();
        // One by one, since a device moves to only one of the addresses.
        for pair in over {
            if let Some(doubt) = self.doubts.remove(&pair) {
                self.settle(now, pair, &doubt);
            }
        }
        let mut questions = BTreeSet::new();
        for doubt in self.doubts.values_mut().filter(|doubt| doubt.due <= now) {
            (doubt.questions, doubt.due) = (doubt.questions - 1, now + QUESTION_TIME);
            questions.extend(asked(&self.all, doubt));
        }
        questions
    }
}

/// The interfaces and addresses whose answer ends a doubt.
fn asked(all: &BTreeMap<DeviceId, Entry>, doubt: &Doubt) -> impl Iterator<Item = (Mac, Ipv4Addr)> {
    let ids = doubt.holder.into_iter().chain(doubt.mover);
    ids.filter_map(|id| Some((id.mac, all.get(&id)?.device.address?)))
}

/// Adds an item to a short list, in the place of the oldest if the list is full. Returns whether the item is new.
pub(super) fn add<T: PartialEq>(all: &mut Vec<T>, item: T, most: usize) -> bool {
    let is_new = !all.contains(&item);
    if is_new {
        all.drain(..(all.len() + 1).saturating_sub(most));
        all.push(item);
    }
    is_new
}
