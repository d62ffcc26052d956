//! Synod's engine: a Prolog machine in a process of its own.
//!
//! - [`spawn()`] starts the process and returns its socket. A node starts most of its engines as copies of a [`Template`].
//! - [`frame`] is the protocol between the two.
//! - [`engine`] runs in the process: sandbox, limits, a replica of the facts, batches and goals.
//! - `scryer` and `swi` are its machines. Only [`main`] names them.
//!
//! A crash, an abort, a goal without end or leaked memory costs one agent a restart, and never ends the node. This
//! crate uses no Raft, network or disk. The engine requests what needs them from the node.

mod declaration_text;
pub mod engine;
mod entry;
pub mod installation;
pub mod library;
pub mod lint;
mod near;
mod passing;
mod problem_kind;
mod process;
mod scryer;
mod source;
mod spawn;
mod swi;
mod template;
pub mod workflow;

pub use engine::sandbox::paths::landlock_warning;
pub use entry::main;
pub use installation::NoSwi;
pub use library::warns_of_order;
pub use process::Process;
pub use scryer::{SWI_HINT, prepared};
pub use source::{decoded as decoded_source, text_of as source_text};
pub use spawn::{Spawned, spawn};
use synod_engine_api::terms;
pub use synod_engine_api::terms::errors::{stored_secret, why_too_many_answers};
pub use synod_engine_api::{Death, activity, frame, invariant, mistakes, reading, trigger_term};
pub use template::Template;
