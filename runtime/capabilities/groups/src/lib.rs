//! Groups of nodes by name: who belongs to `chat` on this network, with the address that their program gave.
//!
//! A node gossips its memberships (`record`) and keeps them in its data folder (`kept`). Every node keeps what it hears
//! (`table`), so a search asks nobody. `groups` drives these, `watcher` turns them into changes, and `routes`, `verbs` and
//! `programs` are the ways to them.

mod followers;
mod groups;
mod kept;
mod part;
mod programs;
mod record;
mod routes;
mod table;
mod verbs;
mod watcher;

pub use groups::PUBLISH_INTERVAL;
pub use part::CAPABILITY;
pub use record::{Record, TOPIC};
