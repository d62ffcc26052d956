//! Privilege separation: the **monitor** is a process that does what needs CAP_NET_ADMIN and CAP_NET_RAW. The node,
//! which communicates with peers, has no privileges.
//!
//! ```text
//! node (no capabilities) ══ socket pair ══ monitor (two capabilities) ── nft, iptables, netlink
//!   Monitor::open ── Open ──►  checks, claims, opens sockets, installs rules
//!                 ◄─ sockets, remarks ──
//! ```
//!
//! - The monitor accepts requests only from the process that started it, and checks them all: groups must be multicast,
//!   the address must be in 127.64.0.0/10, and the names of rules must be Synod's. It writes to one folder, which is an
//!   argument of its own.
//! - It runs as the node's user, so it can write no file that the node could not.
//! - When the socket pair closes, for whatever reason, it removes its configuration from the kernel, and ends.
//! - The sockets that it passes on can do little more than they were opened for. Those that send from other hosts'
//!   addresses have a mark that cannot be removed without privileges, and while a tunnel is open nothing with this mark
//!   leaves the host. A node can send to applications of this host from any address, since that is its purpose.
//!   The sockets of a LAN are the exception: with them a node can read UDP and ARP, and send any frame.

mod client;
mod encoding;
mod lan_message;
mod message;
mod serve;
#[cfg(test)]
mod tests;
mod transport;

pub use client::{Lease, MONITOR_CAPABILITIES, Monitor};
pub(super) use client::{PortBinder, RemoteProbe};
pub use encoding::{Refused, VERSION};
pub use message::{Answer, MAX_MESSAGE_BYTES, Message, Open, Request, Restored};
pub use serve::serve;

/// Open networks, at most.
const MAX_OPEN: usize = 64;
/// The first port that needs no privilege.
const PRIVILEGED_PORTS: u16 = 1024;
