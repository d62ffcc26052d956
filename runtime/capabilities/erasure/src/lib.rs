//! Erasure: a space forgets a subject, such as a person. What the space's log, snapshots and exports say of it is sealed
//! by a key of its own ([`synod_core::subject`]), and all nodes destroy that key.

mod blobs;
mod forget;
mod letters;
mod part;
mod pending;
mod presence;
mod routes;
mod unsealed;
mod users;
mod verb;

pub use part::CAPABILITY;
