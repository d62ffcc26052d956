//! The aliases of one LAN: the addresses that far devices have there.
//!
//! An alias stays with its device until the range is used up, since other devices keep addresses in their caches.

use super::messages::{Alias, Far};
use super::packet::Mac;
use super::range::AddressRange;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

/// Addresses in the ranges of a tunnel, at most.
pub const MAX_ALIASES: u64 = 1024;
/// HTTP servers of one device, at most. A further one replaces the oldest.
const MAX_PORTS: usize = 8;

#[derive(Debug)]
pub(super) struct Aliases {
    pub(super) range: AddressRange,
    of_far: BTreeMap<Far, Ipv4Addr>,
    /// Each with its last use; none if it has had none since the node's start.
    all: BTreeMap<Ipv4Addr, (Alias, Option<Duration>)>,
    /// Addresses of the range that belong to devices of the LAN.
    taken: BTreeMap<Ipv4Addr, Mac>,
}

impl Aliases {
    pub(super) fn new(range: AddressRange) -> Self {
        Self { range, of_far: BTreeMap::new(), all: BTreeMap::new(), taken: BTreeMap::new() }
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Alias> + Clone {
        self.all.values().map(|(alias, _)| alias)
    }

    pub(super) fn of(&self, far: Far) -> Option<Ipv4Addr> {
        self.of_far.get(&far).copied()
    }

    pub(super) fn get(&self, address: Ipv4Addr) -> Option<&Alias> {
        self.all.get(&address).map(|(alias, _)| alias)
    }

    pub(super) fn may_have(&self, address: Ipv4Addr) -> bool {
        self.range.contains(address) && !self.taken.contains_key(&address)
    }

    /// The device that has an alias, which counts as used.
    pub(super) fn device_at(&mut self, now: Duration, address: Ipv4Addr) -> Option<Far> {
        let (alias, used) = self.all.get_mut(&address)?;
        *used = Some(now);
        Some(alias.far)
    }

    /// An address that nobody has. A device keeps its own if the range has that: then all addresses that it tells are right
    /// here, too.
    pub(super) fn free(
        &self,
        device: Ipv4Addr,
        is_usable: impl Fn(Ipv4Addr) -> bool,
    ) -> Option<Ipv4Addr> {
        let own = Some(device).filter(|own| self.range.contains(*own));
        let is_free = |it: &Ipv4Addr| {
            !self.all.contains_key(it) && !self.taken.contains_key(it) && is_usable(*it)
        };
        own.into_iter().chain(self.range.addresses()).find(is_free)
    }

    /// The alias that has been unused for longest, if that is at least `idle`.
    pub(super) fn unused(&self, now: Duration, idle: Duration) -> Option<Ipv4Addr> {
        let (oldest, used) = self.all.values().min_by_key(|(_, used)| *used)?;
        used.is_none_or(|used| now.saturating_sub(used) >= idle).then_some(oldest.address)
    }

    /// Takes over an alias of the forwarder, or of an earlier run. Returns whether it is new.
    pub(super) fn adopt(&mut self, mut alias: Alias, used: Option<Duration>) -> bool {
        alias.ports.truncate(MAX_PORTS);
        let is_new = self.may_have(alias.address)
            && self.all.get(&alias.address).is_none_or(|(known, _)| *known != alias);
        if is_new {
            self.set(alias, used);
        }
        is_new
    }

    pub(super) fn set(&mut self, alias: Alias, used: Option<Duration>) {
        self.remove(alias.address);
        if let Some(before) = self.of_far.insert(alias.far, alias.address) {
            self.all.remove(&before);
        }
        self.all.insert(alias.address, (alias, used));
    }

    fn remove(&mut self, address: Ipv4Addr) {
        if let Some((alias, _)) = self.all.remove(&address) {
            self.of_far.remove(&alias.far);
        }
    }

    /// Notes that the device with an alias has an HTTP server. Returns whether that is new.
    pub(super) fn add_port(&mut self, address: Ipv4Addr, port: u16) -> bool {
        let known = self.all.get_mut(&address).map(|(alias, _)| &mut alias.ports);
        let Some(ports) = known.filter(|ports| !ports.contains(&port)) else { return false };
        if ports.len() >= MAX_PORTS {
            ports.remove(0);
        }
        ports.push(port);
        true
    }

    /// Leaves an address to the device of the LAN that has used it. Returns whether that is new.
    pub(super) fn leave_to(&mut self, address: Ipv4Addr, mac: Mac) -> bool {
        let is_new = self.range.contains(address) && self.taken.insert(address, mac).is_none();
        if is_new {
            self.remove(address);
        }
        is_new
    }

    /// Forgets what an interface seemed to have taken: it is that of another box, which spoke for aliases.
    pub(super) fn belongs_to_box(&mut self, mac: Mac) {
        self.taken.retain(|_, of| *of != mac);
    }

    pub(super) fn taken(&self) -> impl Iterator<Item = Ipv4Addr> {
        self.taken.keys().copied()
    }
}
