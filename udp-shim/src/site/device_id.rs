//! The identity of a device.

use super::packet::Mac;

/// Names a device for good, whatever address it has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DeviceId {
    /// Its hardware address.
    pub mac: Mac,
    /// Tells apart the addresses of one interface. No two devices of a LAN have the same number.
    pub number: u16,
}
