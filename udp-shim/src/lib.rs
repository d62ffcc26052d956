//! Captures and injects UDP multicast: it receives datagrams with their sources, and sends them from addresses that
//! represent other hosts' sources.
//!
//! - [`Join`] is membership of one group on one interface. It needs no privilege, shares its port with applications,
//!   and takes no datagram from them.
//! - [`network`] captures and sends a tunnel's datagrams on this host, and configures the kernel for that.
//! - [`privileges`] drops the capabilities that this needs, and passes them to a child process.
//! - [`tunnel`] decides which datagrams are carried, from which source, and to which peer. It has no socket and no
//!   clock.
//! - [`site`] decides the same for a node that serves all devices of a LAN.
//!
//! ```no_run
//! use synod_udp_shim::{Join, MAX_DATAGRAM_BYTES};
//!
//! let join = Join::open(&"239.0.0.2:20005%lo".parse()?)?;
//! for warning in join.warnings() {
//!     eprintln!("{warning}");
//! }
//! let mut buffer = [0; MAX_DATAGRAM_BYTES];
//! while let Some(datagram) = join.recv(&mut buffer, None)? {
//!     println!("{}: {} bytes", datagram.source, datagram.bytes.len());
//! }
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! The crate does not move frames between nodes, and has no thread or async runtime: callers wait with [`Join::recv`],
//! or register the file descriptor with a reactor. It runs on Linux only, since the socket options that it needs are
//! not portable.

#![deny(unsafe_code)]

mod agent_datagram;
mod buffers;
mod interface;
mod join;
pub mod network;
pub mod privileges;
mod recent;
pub mod site;
mod spec;
mod sys;
pub mod tunnel;
mod unsent;
mod voice;

pub use agent_datagram::AgentDatagram;
pub use join::{
    Datagram, Join, JoinError, MAX_DATAGRAM_BYTES, RECEIVE_BUFFER_BYTES, ReceiveBuffer, Warning,
};
pub use recent::Recent;
pub use spec::{Interface, JoinSpec, ParseJoinSpecError};
pub use sys::{allow_fragments, drop_count};
pub use unsent::{Unsent, UnsentCount};
pub use voice::Voice;
