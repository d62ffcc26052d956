//! What an engine's process needs with any Prolog.
//!
//! ```text
//! node ══ socket ══ link ─┬─ replica: the facts, from a base file and the changes since
//!                         ├─ facts: what the running goal sees, its calls and writes
//!                         ├─ tables: the answers of tabled predicates, and what each has read
//!   machine ⇄ host ───────┼─ run: side effects and nested transactions, until the commit
//!                         ├─ batch: triggers and their handlers (an agent's engine)
//!                         ├─ group: goals and their answers (a side engine)
//!                         └─ loading: problems in a program
//! watchdog: a thread that ends the process at a limit
//! ```
//! The *machine* is the Prolog system. It runs a main loop for the life of the process, and reaches everything outside of
//! itself by host calls, which `Host::request` answers one at a time. The host knows it only by three traits: `Notation`,
//! and optionally `Mirror` and `Evaluator`.

mod alias;
mod base;
mod cbor;
mod conflict;
mod conversions;
mod descriptors;
mod diagnostics;
mod earlier_reads;
mod enumerations;
pub(crate) mod evaluator;
pub mod exit;
mod explain;
mod exports;
pub(crate) mod facts;
mod fork;
pub(crate) mod host;
mod invariants;
mod journal;
mod link;
mod memo;
pub(crate) mod mirror;
pub(crate) mod output;
mod renewal;
mod replica;
pub(crate) mod request;
mod run;
pub(crate) mod sandbox;
mod scans;
mod secrets;
mod subjects;
pub(crate) mod symbols;
pub(crate) mod tables;
mod test_actors;
mod test_agenda;
mod values;
mod visitors;
mod watchdog;
mod watched;

pub(crate) use run::unexpected;

use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd, RawFd};
use std::os::unix::net::UnixStream;

/// Moves the socket to a high descriptor and replaces it by an empty input.
pub(crate) fn take_socket(fd: RawFd) -> io::Result<UnixStream> {
    // SAFETY: the caller passes an open descriptor, which is only duplicated.
    let socket = high(unsafe { BorrowedFd::borrow_raw(fd) })?;
    let null = std::fs::File::open("/dev/null")?;
    rustix::stdio::dup2_stdin(&null)?;
    sandbox::prepare(&socket)?;
    Ok(socket)
}

/// Duplicates a socket to a descriptor above those that programs use.
pub(crate) fn high(socket: impl AsFd) -> io::Result<UnixStream> {
    let socket: OwnedFd = rustix::io::fcntl_dupfd_cloexec(socket, 64)?;
    Ok(UnixStream::from(socket))
}
