//! The verbs of the command line that contain no node: most are clients of a running one.
//!
//! A verb's file has its arguments, its code, and a [`synod_cli::Verb`] with its name and examples. The program `synod`
//! lists those. This crate must not depend on `synod-node` or `synod-control`, so that it compiles while they do.

pub mod agent;
pub mod answers;
pub mod broadcast;
pub mod call;
mod call_args;
mod create;
mod csv_out;
pub mod diff;
pub mod down;
pub mod facts;
pub mod import;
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
pub mod outcome;
pub mod peer;
mod peer_files;
mod peer_listen;
mod peer_log;
pub mod pending;
pub mod publish;
pub mod query;
mod quorum;
mod recover;
pub mod repl;
mod rows;
mod schema;
mod space_arg;
pub mod spaces;
mod spool;
pub mod status;
mod status_tunnels;
mod swi_terms;
pub mod templates;
mod text_args;
pub mod transact;
mod user_args;
pub mod why;
pub mod workflow;

pub use space_arg::SpaceArg;
