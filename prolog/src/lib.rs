//! Synod's engine: a Scryer Prolog machine in a process of its own.
//!
//! - [`spawn()`] starts the process and returns its socket. A node starts most of its engines as copies of a [`Template`].
//! - [`frame`] is the protocol between the two.
//! - [`engine`] runs in the process: sandbox, limits, a replica of the facts, batches and goals.
//! - [`scryer`] is its machine. No other module names it.
//!
//! A crash, an abort, a goal without end or leaked memory costs one agent a restart, and never ends the node. This
//! crate uses no Raft, network or disk. The engine requests what needs them from the node.

pub mod activity;
pub mod engine;
pub mod frame;
pub mod invariant;
pub mod library;
mod process;
pub mod scryer;
mod spawn;
mod template;
mod terms;

pub use frame::trigger_term;
pub use library::warns_of_order;
pub use process::Process;
pub use scryer::decoded_source;
pub use spawn::{Death, Spawned, spawn};
pub use template::Template;
