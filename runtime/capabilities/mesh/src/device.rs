//! The network device: packets, each behind the header of its offload.

use super::offload::{HEADER_BYTES, Header};
use super::plane::{Drops, Reason};
use rustix::io::{read, write};
use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use synod_udp_shim::network::OpenDevice;

/// A device that is open. It is gone when this is dropped.
#[derive(Debug)]
pub(crate) struct Device {
    file: OwnedFd,
    /// Whether the kernel takes many datagrams of UDP as one.
    pub(crate) joins_udp: bool,
    drops: Drops,
}

impl Device {
    pub(crate) fn new(OpenDevice { file, joins_udp }: OpenDevice, drops: Drops) -> Self {
        Self { file, joins_udp, drops }
    }

    /// Reads a packet and its header. `WouldBlock` if none waits.
    pub(crate) fn read(&self, into: &mut [u8]) -> io::Result<usize> {
        Ok(read(&self.file, into)?)
    }

    /// Writes a packet and its header. What the kernel cannot take is lost, as at any device.
    pub(crate) fn write(&self, packet: &[u8]) {
        if let Err(e) = write(&self.file, packet) {
            tracing::trace!("a packet is lost: {e}");
            let parts = Header::read(packet).map_or(1, |it| it.parts(packet.len() - HEADER_BYTES));
            self.drops.add(Reason::DeviceRefused, parts);
        }
    }
}

impl AsFd for Device {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.file.as_fd()
    }
}
