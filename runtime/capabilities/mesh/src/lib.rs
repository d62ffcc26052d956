//! Private networks: each member of a space gets a network device, with an address by which the others reach it.
//!
//! ```text
//! DATA/networks.json     the networks of this node, with its keys
//! DATA/network-keys/     the keys that all members of a network share (`epochs`)
//! '$net'(Network, Node, Address, member(...))   a fact of the space for each member (`claim`)
//! ```
//!
//! Packets travel by WireGuard's protocol, directly between the hosts (`plane`). The space says who takes part, and
//! with which key and address; without a quorum packets go on, and changes of the members wait.
//!
//! The same paths carry the datagrams of tunnels (`channel`), also between nodes that share no network (`pairs`).

mod addresses;
mod admission;
mod candidates;
mod channel;
mod claim;
mod config;
mod device;
mod doctor;
mod epochs;
mod guests;
mod info;
mod join;
mod metrics;
mod networks;
pub mod offload;
mod pairs;
mod part;
pub mod plane;
mod ports;
mod post;
mod reach;
mod rotation;
mod routes;
mod running;
mod socket;
mod sockets;
mod types;
mod verbs;
mod worker;

pub use part::CAPABILITY;
pub use types::{
    GuestRequest, GuestSettings, KeyInfo, KeyRequest, NetworkChange, NetworkGuest, NetworkInfo,
    NetworkPeer, NetworkRequest, Ports, ReachRequest, Reached,
};
