//! Partitions of an agent: which one handles an event, which node runs it, and how far all of them have come.
//!
//! Each is an [`Agent`](crate::Agent) of its own that takes only its share of the log. It has no standby: a node starts it when
//! [`Placement`] says so, and it ends when it loses its epoch. The agent's main engine is number 0, and takes the rest.

mod placement;
mod progress;
mod router;

pub use placement::{Placement, Seat, Seats};
pub use progress::Progress;
pub use router::Router;
