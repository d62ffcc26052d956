//! The parts that the verbs of the command line share: the client of the control socket, output as text or JSON,
//! errors with their exit status, quantities with units.
//!
//! **Data goes to stdout, everything else to stderr.** Exit status 0 is yes, 1 is no (a goal failed, nothing was
//! found), 2 is an error, reported in one line that says what to do. A reader that has closed the pipe is no error.

mod call_error;
pub mod client;
pub mod consent;
mod engine_arg;
mod events;
mod failover;
mod failure;
mod global;
pub mod lock;
mod out;
pub mod path;
mod progress;
mod remote;
mod repeated;
mod replacing;
mod signals;
mod stderr;
pub mod table;
pub mod units;
mod upload;
mod verb;

pub use call_error::CallError;
pub use client::{Client, encode};
pub use engine_arg::{EngineArg, PackArgs};
pub use events::{EventBuffer, Events, Streamed};
pub use failure::{Failure, format_problem};
pub use global::{Global, Verdict};
pub use out::Out;
pub use progress::{Progress, bar};
pub use repeated::by_name;
pub use replacing::{BACKUP_MAGIC, check_replaceable, is_backup, is_data_folder};
pub use signals::{Signals, until_stopped};
pub use stderr::{eprint, say};
pub use table::Table;
pub use upload::{SourceReader, Upload, growing_body, upload, whole};
pub use verb::{Examples, Verb};
