//! The aliases of one LAN: the addresses that far devices have there.
//!
//! People save addresses, as that of a printer. So an alias follows its device to a new lease, and leads nowhere while
//! another device has the old address. An alias is given away only if the range is used up and its device is long gone.

use super::device_id::DeviceId;
use super::devices::{Usage, add};
use super::messages::{Alias, Far, SiteId};
use super::packet::Mac;
use super::range::AddressRange;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

/// Addresses in the ranges of a tunnel, at most.
pub const MAX_ALIASES: u64 = 1024;
/// How long the alias of an absent device is reserved, by default.
pub const RESERVED: Duration = Duration::from_secs(30 * 24 * 3600);
/// A shorter absence may be that of a few lost notices.
const MIN_ABSENCE: Duration = Duration::from_secs(5);
/// HTTP servers of one device, and descriptions that they serve, at most. A further one replaces the oldest.
const MAX_SERVERS: usize = 8;
const MAX_DESCRIPTIONS: usize = 32;

/// A device of another site, with its alias.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FarDevice {
    /// The alias.
    pub alias: Alias,
    /// What the device calls itself; empty if that is not known.
    pub name: String,
    /// How long this box has forwarded since the alias was used, or the device's box named the device.
    pub absence: Duration,
    /// Its traffic with this LAN.
    pub usage: Usage,
}

impl From<Alias> for FarDevice {
    fn from(alias: Alias) -> Self {
        Self { alias, name: String::new(), absence: Duration::ZERO, usage: Usage::default() }
    }
}

#[derive(Debug)]
pub(super) struct Aliases {
    pub(super) range: AddressRange,
    all: BTreeMap<Ipv4Addr, FarDevice>,
    of_far: BTreeMap<Far, Ipv4Addr>,
    of_id: BTreeMap<(SiteId, DeviceId), Ipv4Addr>,
    /// Addresses of the range that belong to devices of the LAN.
    taken: BTreeMap<Ipv4Addr, Mac>,
    pub(super) is_changed: bool,
}

impl Aliases {
    pub(super) fn new(range: AddressRange) -> Self {
        let (all, of_far, of_id, taken) = Default::default();
        Self { range, all, of_far, of_id, taken, is_changed: false }
    }

    pub(super) fn devices(&self) -> impl Iterator<Item = &FarDevice> + Clone {
        self.all.values()
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Alias> + Clone {
        self.devices().map(|device| &device.alias)
    }

    pub(super) fn of(&self, far: Far) -> Option<Ipv4Addr> {
        self.of_far.get(&far).copied()
    }

    pub(super) fn get(&self, address: Ipv4Addr) -> Option<&Alias> {
        self.all.get(&address).map(|device| &device.alias)
    }

    pub(super) fn may_have(&self, address: Ipv4Addr) -> bool {
        self.range.contains(address) && !self.taken.contains_key(&address)
    }

    /// Counts a use of an alias. Returns the device, if the alias leads to one.
    pub(super) fn used(&mut self, address: Ipv4Addr, usage: Usage) -> Option<Far> {
        let device = self.all.get_mut(&address)?;
        device.usage += usage;
        device.absence = Duration::ZERO;
        self.is_changed |= std::mem::take(&mut device.alias.is_offer);
        Some(device.alias.far).filter(|far| !far.device.is_unspecified())
    }

    /// Notes that the box of a device has named the device in a notice.
    pub(super) fn is_present(&mut self, address: Ipv4Addr, name: &str) {
        let Some(device) = self.all.get_mut(&address) else { return };
        device.absence = Duration::ZERO;
        if !name.is_empty() && device.name != name {
            (device.name, self.is_changed) = (name.to_owned(), true);
        }
    }

    pub(super) fn age(&mut self, time: Duration) {
        self.all
            .values_mut()
            .for_each(|device| device.absence = device.absence.saturating_add(time));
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

    /// An alias that is only on offer, or else the one whose device has been absent for longest, and at least `reserved`.
    pub(super) fn abandoned(&self, reserved: Duration) -> Option<Ipv4Addr> {
        let FarDevice { alias, absence, .. } =
            self.devices().min_by_key(|it| (!it.alias.is_offer, Reverse(it.absence)))?;
        (alias.is_offer || *absence >= reserved.max(MIN_ABSENCE)).then_some(alias.address)
    }

    /// Has the alias of a device lead to the address that its box tells. Returns the alias, if the device has one.
    pub(super) fn follow(&mut self, far: Far, id: DeviceId) -> Option<Ipv4Addr> {
        let mut own = self.of_id.get(&(far.site, id)).copied();
        if own.is_some() && own == self.of(far) {
            return own;
        }
        // Where sites share out one subnet, an alias is the device's own address, and changes with its lease.
        let is_verbatim = |alias: &Alias| alias.address == alias.far.device;
        if self.range.contains(far.device)
            && let Some(old) = own.take_if(|own| self.get(*own).is_some_and(is_verbatim))
        {
            self.remove(old);
        }
        // The alias may be from before ids were told, or the far box has lost its table and numbers anew.
        let is_same =
            |alias: &&Alias| alias.id.is_none_or(|it| it.mac == id.mac) || is_verbatim(alias);
        let address = own.or_else(|| Some(self.get(self.of(far)?).filter(is_same)?.address));
        self.vacate(far, address);
        let device = self.remove(address?)?;
        self.set(FarDevice {
            alias: Alias { far, id: Some(id), is_offer: false, ..device.alias },
            ..device
        });
        address
    }

    /// Has the alias that a host without `--lan` has stopped using lead to its new address, as in another Wi-Fi.
    pub(super) fn follow_host(&mut self, far: Far) -> Option<Ipv4Addr> {
        let is_left = |it: &&FarDevice| {
            let Far { site, device } = it.alias.far;
            site == far.site
                && device.is_loopback() == far.device.is_loopback()
                && it.absence >= MIN_ABSENCE
        };
        let address = self.devices().find(is_left)?.alias.address;
        let device = self.remove(address)?;
        self.set(FarDevice { alias: Alias { far, ..device.alias }, ..device });
        Some(address)
    }

    /// Takes over an alias of the forwarder.
    pub(super) fn adopt(&mut self, mut alias: Alias) {
        let known = self.all.get(&alias.address).filter(|known| match alias.id {
            Some(_) => known.alias.id == alias.id,
            None => known.alias.far == alias.far,
        });
        // A beacon of version 3 has neither ids nor descriptions.
        if let Some(known) = known {
            alias.id = known.alias.id;
            if alias.descriptions.is_empty() {
                alias.descriptions.clone_from(&known.alias.descriptions);
            }
        }
        match known {
            Some(known) if known.alias == alias => {}
            Some(known) => self.set(FarDevice { alias, ..known.clone() }),
            None => self.set(alias.into()),
        }
    }

    pub(super) fn set(&mut self, mut device: FarDevice) {
        let Alias { far, address, id, .. } = device.alias;
        if !self.may_have(address) {
            return;
        }
        device.alias.ports.truncate(MAX_SERVERS);
        device.alias.descriptions.truncate(MAX_DESCRIPTIONS);
        self.remove(address);
        if let Some(before) = id.and_then(|id| self.of_id.get(&(far.site, id))) {
            self.remove(*before);
        }
        self.vacate(far, None);
        self.of_far.extend((!far.device.is_unspecified()).then_some((far, address)));
        self.of_id.extend(id.map(|id| ((far.site, id), address)));
        self.all.insert(address, device);
        self.is_changed = true;
    }

    /// Has no alias but one lead to a far address. A device with an id keeps its alias for its return.
    fn vacate(&mut self, far: Far, but: Option<Ipv4Addr>) {
        let removed = self.of(far).filter(|it| Some(*it) != but).and_then(|it| self.remove(it));
        if let Some(mut device) = removed.filter(|device| device.alias.id.is_some()) {
            device.alias.far.device = Ipv4Addr::UNSPECIFIED;
            self.set(device);
        }
    }

    pub(super) fn remove(&mut self, address: Ipv4Addr) -> Option<FarDevice> {
        let device = self.all.remove(&address)?;
        self.of_far.remove(&device.alias.far);
        device.alias.id.and_then(|id| self.of_id.remove(&(device.alias.far.site, id)));
        self.is_changed = true;
        Some(device)
    }

    /// Notes that the device with an alias has an HTTP server, and the digest of the place that it has announced there.
    pub(super) fn add_server(&mut self, address: Ipv4Addr, port: u16, description: u32) {
        let Some(FarDevice { alias, .. }) = self.all.get_mut(&address) else { return };
        self.is_changed |= add(&mut alias.ports, port, MAX_SERVERS);
        self.is_changed |= add(&mut alias.descriptions, description, MAX_DESCRIPTIONS);
    }

    /// Leaves an address to the device of the LAN that has used it.
    pub(super) fn leave_to(&mut self, address: Ipv4Addr, mac: Mac) {
        if self.range.contains(address) && self.taken.insert(address, mac).is_none() {
            self.remove(address);
            self.is_changed = true;
        }
    }

    /// Forgets what an interface seemed to have taken: it is that of another box, which spoke for aliases.
    pub(super) fn belongs_to_box(&mut self, mac: Mac) {
        self.taken.retain(|_, of| *of != mac);
    }

    pub(super) fn taken(&self) -> impl Iterator<Item = Ipv4Addr> {
        self.taken.keys().copied()
    }
}
