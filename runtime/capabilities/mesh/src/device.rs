//! The network device: packets, each behind the header of its offload.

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
}

impl From<OpenDevice> for Device {
    fn from(OpenDevice { file, joins_udp }: OpenDevice) -> Self {
        Self { file, joins_udp }
    }
}

impl Device {
    /// Reads a packet and its header. `WouldBlock` if none waits.
    pub(crate) fn read(&self, into: &mut [u8]) -> io::Result<usize> {
        Ok(read(&self.file, into)?)
    }

    /// Writes a packet and its header. What the kernel cannot take is lost, as at any device.
    pub(crate) fn write(&self, packet: &[u8]) {
        if let Err(e) = write(&self.file, packet) {
            tracing::trace!("a packet is lost: {e}");
        }
    }
}

impl AsFd for Device {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.file.as_fd()
    }
}
