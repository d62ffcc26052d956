//! Segmentation offload (TSO, USO and GRO) for a network device of the kernel's `tun` driver.
//!
//! With offload, the kernel reads and writes *super packets*: many segments of one TCP connection, or datagrams of one
//! UDP flow, behind one set of headers. That saves most of the work for each packet, in the kernel and between it and
//! this program. Peers get ordinary packets: [`split()`] makes them, and [`Joiner`] puts them together again.
//!
//! Each packet is preceded by a [`Header`], `struct virtio_net_hdr` of `linux/virtio_net.h`.

pub(crate) mod checksum;
mod header;
mod join;
mod packet;
mod split;
#[cfg(test)]
mod tests;

pub use header::{Gso, HEADER_BYTES, Header};
pub use join::Joiner;
pub use packet::{Malformed, Packet, Transport};
pub use split::split;

/// The maximum size of an IP packet.
pub const MAX_PACKET: usize = 65_535;
