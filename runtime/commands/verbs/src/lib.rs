//! The verbs of the command line that contain no node: most are clients of a running one.
//!
//! A verb's file has its arguments, its code, and a [`synod_cli::Verb`] with its name and examples. The program `synod`
//! lists those. This crate must not depend on `synod-node` or `synod-control`, so that it compiles while they do.

pub mod agent;
mod answers;
pub mod broadcast;
pub mod call;
mod call_args;
pub mod check;
mod comparison;
mod create;
mod csv_out;
pub mod deploy;
pub mod diff;
pub mod down;
pub mod facts;
pub mod import;
mod insights;
mod invariants;
mod last_index;
mod letters;
mod line_feeds;
pub mod lines;
mod live;
pub mod log;
pub mod log_level;
mod members;
pub mod module;
mod no_answer;
pub mod outcome;
mod page;
pub mod peer;
mod peer_files;
mod peer_listen;
mod peer_log;
pub mod pending;
pub mod project;
pub mod publish;
pub mod query;
mod quorum;
pub mod rebuild;
mod recover;
pub mod repl;
pub mod replay;
mod rows;
mod schema;
mod space_arg;
pub mod spaces;
mod spool;
pub mod status;
mod status_tunnels;
mod strict;
mod swi_terms;
pub mod templates;
pub mod test_files;
mod text_args;
pub mod transact;
mod user_args;
pub mod why;
pub mod workflow;

pub use space_arg::SpaceArg;
