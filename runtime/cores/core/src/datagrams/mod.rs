//! Datagrams of tunnels as events of a space: each captured datagram becomes an event at most once, and all nodes see
//! them in the same order.
//!
//! A datagram is an ordinary event, emitted by a session of the tunnel. So logs, exports and replicas need no knowledge
//! of tunnels, and as for clients' transactions, the session and a number make it happen once. The capturing node puts
//! each datagram into one command, with others that have arrived meanwhile. Contents are never compared.

mod batch_size;
mod event;
mod publisher;
#[cfg(test)]
mod tests;

pub use batch_size::BatchSize;
pub use event::{
    Capturer, Datagram, MAX_SITE_BYTES, SESSION_PREFIX, endpoint, label, octets, read_endpoint,
};
pub use publisher::{
    Batch, Captured, Counts, End, MAX_BATCH, MAX_BATCH_BYTES, MAX_WAIT, MAX_WAITING,
    MAX_WAITING_BYTES, Publisher,
};
