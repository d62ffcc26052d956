//! Synod's core: the knowledge base, transactions, and the two state machines of a space, *order* (Raft) and
//! *apply*. It uses no clock, thread, socket or file; time, randomness and identity are arguments.

pub mod agenda;
pub mod apply;
pub mod blobs;
pub mod causes;
mod change;
pub mod command;
pub mod datagrams;
pub mod deflate;
pub mod disk_forecast;
pub mod export;
pub mod group;
pub mod invariant;
pub mod kb;
pub mod level;
pub mod log;
pub mod member;
pub mod migration;
pub mod module_text;
pub mod order;
mod private_term;
pub mod readers;
pub mod readiness;
pub mod receipt;
pub mod registry;
pub mod replies;
pub mod restricted;
pub mod retention;
pub mod runs;
#[cfg(test)]
#[allow(dead_code, reason = "the tests of terms use the rest")]
#[path = "../../../base/term/src/samples.rs"]
mod samples;
pub mod similar;
pub mod snapshot;
pub mod spellings;
pub mod subject;
pub mod time;
pub mod transaction;
