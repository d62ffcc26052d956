//! An introducer by libp2p's rendezvous protocol, with its registrations in SQLite; and the part of every node that
//! registers with one.
//!
//! `wire` has the messages. `rules`, `slots` and `schedule` decide without I/O: what is accepted, how many streams a
//! peer may have, and when a node asks its introducers. `server` answers streams from the `registry`, whose thread owns
//! the `store`. `registrar` is a node's side, and sends its requests by `client`.

mod client;
mod listing;
pub mod load;
mod part;
mod registrar;
mod registry;
mod rules;
mod schedule;
mod server;
mod slots;
mod store;
mod wire;

pub use part::CAPABILITY;

/// The namespace under which nodes register.
const NAMESPACE: &str = "synod";

/// Returns the seconds since 1970.
fn unix_time() -> i64 {
    i64::try_from(synod_api::clock::unix_time().as_secs()).unwrap_or_default()
}
