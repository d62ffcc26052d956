//! The addresses that devices have while their packets cross a private network.
//!
//! Two sites may have the same subnet, so a device's own address does not say which member it is behind. Each member has a
//! block of 240.0.0.0/4, which no network uses: the low 16 bits of its address in the private network, and then 12 bits
//! for a device.

use super::device_id::DeviceId;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

/// All blocks.
pub(super) const TRANSIT: &str = "240.0.0.0/4";
/// The length of a block's prefix.
pub const BLOCK_BITS: u8 = 20;
pub(super) const SLOTS: u16 = 1 << 12;
/// A slot that was not asked for so long can be given to another device. Peers have forgotten it by then.
const REST: Duration = Duration::from_secs(60);

/// The address of the device in a slot, behind the member with this address. Slot 0 is the start of its block.
pub fn transit_address(member: Ipv4Addr, slot: u16) -> Ipv4Addr {
    Ipv4Addr::from_bits(0xf000_0000 | (member.to_bits() & 0xffff) << 12 | u32::from(slot % SLOTS))
}

/// Whether an address is in a block.
pub fn is_transit(address: Ipv4Addr) -> bool {
    address.octets()[0] >= 240
}

/// Who has a slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Holder {
    /// A device, at whatever address.
    Device(DeviceId),
    /// An address, whichever device has it.
    Address(Ipv4Addr),
}

/// The slots of a node's block, which all its tunnels share.
#[derive(Debug, Default)]
pub struct Slots {
    of_device: BTreeMap<Holder, u16>,
    used: BTreeMap<u16, (Holder, Duration)>,
}

impl Slots {
    /// Returns the slot of a device; none if all are in use. The first choice follows from the holder, so that it is the
    /// same after a restart.
    pub(super) fn of(&mut self, now: Duration, device: Holder) -> Option<u16> {
        let first = match device {
            Holder::Device(id) => id.number,
            Holder::Address(address) => address.to_bits() as u16,
        };
        let is_free =
            |slot: &u16| self.used.get(slot).is_none_or(|(_, at)| now.saturating_sub(*at) >= REST);
        let mut all = (0..SLOTS).map(|n| first.wrapping_add(n) % SLOTS);
        let slot = self.of_device.get(&device).copied().or_else(|| all.find(is_free))?;
        if let Some((before, _)) = self.used.insert(slot, (device, now)) {
            self.of_device.remove(&before);
        }
        self.of_device.insert(device, slot);
        Some(slot)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_and_slots_have_addresses_of_their_own() {
        let member = Ipv4Addr::new(10, 10, 0x12, 0x34);
        assert_eq!(transit_address(member, 0x567), Ipv4Addr::new(0xf1, 0x23, 0x45, 0x67));
        assert!(is_transit(transit_address(Ipv4Addr::new(10, 0, 0, 1), 0)));
    }

    #[test]
    fn a_device_keeps_its_slot_while_it_is_asked_for() {
        let (one, other) =
            (Holder::Address([192, 168, 1, 5].into()), Holder::Address([10, 0, 1, 5].into()));
        let mut slots = Slots::default();
        assert_eq!(slots.of(Duration::ZERO, one), Some(0x105));
        assert_eq!(slots.of(Duration::ZERO, other), Some(0x106));
        assert_eq!(slots.of(REST, other), Some(0x106));
        assert_eq!(slots.of(REST, Holder::Address([172, 16, 1, 5].into())), Some(0x105));
        assert_eq!(slots.of(REST, one), Some(0x107));
    }
}
