//! Which box of a LAN forwards. Two would deliver everything twice, and carry each other's deliveries back.
//!
//! A box listens before it takes the role, and takes it only if no other has it. So one that returns does not disturb the
//! one that has taken its place. If two have it, as when two parts of a LAN are joined, the lower id keeps it. A box that
//! reaches no other site gives way to one that does.

use super::messages::SiteBeacon;
use super::packet::Mac;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

/// The interval of beacons while a LAN has several boxes, or may have.
const INTERVAL: Duration = Duration::from_millis(200);
/// That of a box that is alone. Each beacon wakes the devices of a wireless network.
const LONE_INTERVAL: Duration = Duration::from_secs(1);
/// How long after its last beacon a box counts as present, and how long one listens first.
pub const BOX_TIMEOUT: Duration = Duration::from_millis(900);
/// How long after its last beacon a box may forward. It ends before another can take the role.
const LEASE: Duration = Duration::from_millis(750);
/// How long the memory of another box keeps the beacons frequent.
pub(super) const COMPANY: Duration = Duration::from_secs(10);
/// Other boxes that are remembered, at most.
pub(super) const MAX_BOXES: usize = 64;

#[derive(Debug)]
pub(super) struct Election {
    me: Vec<u8>,
    /// Since when this box has listened without a pause.
    since: Duration,
    /// When it has sent its last beacon; none if the next one is due at once.
    said: Option<Duration>,
    is_forwarder: bool,
    is_alone: bool,
    boxes: BTreeMap<Vec<u8>, Other>,
}

#[derive(Debug)]
struct Other {
    at: Duration,
    number: (u64, u64),
    is_forwarder: bool,
    is_cut_off: bool,
    mac: Mac,
    address: Ipv4Addr,
}

impl Election {
    pub(super) fn new(now: Duration, me: &[u8]) -> Self {
        let (me, boxes) = (me.to_vec(), BTreeMap::new());
        Self { me, since: now, said: None, is_forwarder: false, is_alone: true, boxes }
    }

    /// Whether this box forwards. One that was held up does not: another may have taken its place meanwhile.
    pub(super) fn is_forwarder(&self, now: Duration) -> bool {
        self.is_forwarder && !self.was_held_up(now)
    }

    fn was_held_up(&self, now: Duration) -> bool {
        !self.is_alone && self.said.is_some_and(|said| now.saturating_sub(said) >= LEASE)
    }

    /// Registers another box's beacon. Returns false if it is no newer than its last one, and so may be a replay.
    pub(super) fn heard(&mut self, now: Duration, beacon: &SiteBeacon) -> bool {
        let SiteBeacon { id, number, is_forwarder, is_cut_off, mac, address, .. } = beacon;
        if *id == self.me || self.boxes.get(id).is_some_and(|other| other.number >= *number) {
            return false;
        }
        if self.boxes.len() >= MAX_BOXES {
            self.boxes.retain(|_, other| now.saturating_sub(other.at) < COMPANY);
        }
        if std::mem::take(&mut self.is_alone) {
            self.said = None;
        }
        let (number, is_forwarder, is_cut_off) = (*number, *is_forwarder, *is_cut_off);
        let other =
            Other { at: now, number, is_forwarder, is_cut_off, mac: *mac, address: *address };
        self.boxes.insert(id.clone(), other);
        true
    }

    /// Has the next beacon sent at once.
    pub(super) fn hurry(&mut self) {
        self.said = self.said.filter(|_| !self.is_alone);
    }

    /// Decides who forwards. Returns whether a beacon is to be sent now.
    pub(super) fn tick(&mut self, now: Duration, is_cut_off: bool) -> bool {
        let was_forwarder = self.is_forwarder;
        if self.was_held_up(now) {
            (self.is_forwarder, self.since) = (false, now);
        }
        let has_listened = now.saturating_sub(self.since) >= BOX_TIMEOUT;
        let is_better =
            |id: &Vec<u8>, other: &Other| (other.is_cut_off, id) < (is_cut_off, &self.me);
        let keeps_it = |(id, other): (&Vec<u8>, &Other)| match self.is_forwarder {
            true => {
                (other.is_forwarder && is_better(id, other)) || (is_cut_off && !other.is_cut_off)
            }
            false => other.is_forwarder || is_better(id, other),
        };
        self.is_forwarder = has_listened && !self.present(now).any(keeps_it);
        self.is_alone = self.boxes.values().all(|other| now.saturating_sub(other.at) >= COMPANY);
        let interval = if self.is_alone && has_listened { LONE_INTERVAL } else { INTERVAL };
        let is_due = self.said.is_none_or(|said| now.saturating_sub(said) >= interval)
            || was_forwarder != self.is_forwarder;
        if is_due {
            self.said = Some(now);
        }
        is_due
    }

    fn present(&self, now: Duration) -> impl Iterator<Item = (&Vec<u8>, &Other)> {
        self.boxes.iter().filter(move |(_, other)| now.saturating_sub(other.at) < BOX_TIMEOUT)
    }

    /// The ids of the other boxes that are present, and whether each forwards.
    pub(super) fn others(&self, now: Duration) -> impl Iterator<Item = (&[u8], bool)> {
        self.present(now).map(|(id, other)| (id.as_slice(), other.is_forwarder))
    }

    /// The address of the other box that has this interface.
    pub(super) fn box_with(&self, mac: Mac) -> Option<Ipv4Addr> {
        self.boxes.values().find(|other| other.mac == mac).map(|other| other.address)
    }
}
