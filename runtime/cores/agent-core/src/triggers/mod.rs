//! The triggers that wait for an agent: those of the log, of its timers, and of its mailbox.

mod item;
mod mailbox;
mod queue;
mod scan;
mod timers;
mod window;

pub(crate) use item::Item;
pub use mailbox::{MAILBOX_BYTES, Mailbox};
pub(crate) use queue::{Batch, Queue};
pub use scan::{Read, Steps};
pub(crate) use timers::{MAX_TIMERS, Timers};
