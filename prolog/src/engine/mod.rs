//! The engine's process.
//!
//! ```text
//! node ══ socket ══ link ─┬─ replica: the facts, from a base file and the changes since
//!                         ├─ facts: what the running goal sees, its calls and writes
//!   machine ⇄ host ───────┼─ run: side effects and nested transactions, until the commit
//!   (Scryer)              ├─ batch: triggers and their handlers (an agent's engine)
//!                         ├─ goals: goals and their answers (a side engine)
//!                         └─ loading: problems in a program
//! watchdog: a thread that ends the process at a limit
//! ```
//! The machine runs one query for the life of the process: `synod_engine:main`, a failure-driven loop. It reaches
//! everything outside of itself by host calls, which `host::Host` answers one at a time.

mod alias;
mod arguments;
mod ask;
mod bare_operators;
mod cbor;
mod char_lists;
mod clauses;
mod conflict;
mod copies;
mod descriptors;
mod diagnostics;
mod dynamic;
mod earlier_reads;
mod errors;
mod evaluator;
pub mod exit;
mod exports;
mod facts;
mod fork;
mod grammar_text;
mod host;
mod includes;
mod libraries;
mod link;
mod machine;
mod near;
mod output;
mod plain;
mod recorded;
mod renewal;
mod replica;
mod reply;
mod run;
mod sandbox;
mod simple_goal;
mod source_text;
mod subject_keys;
mod symbols;
mod syntax;
mod tables;
mod template;
mod text;
mod values;
mod visitors;
mod watchdog;
mod watched;

use crate::frame::{self, Frame, Start, ToEngine};
use host::Host;
use link::Link;
use output::Output;
pub use source_text::decoded as decoded_source;
use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd, RawFd};
use std::os::unix::net::UnixStream;
use std::process::ExitCode;
use std::thread;
use watchdog::Watchdog;

/// The stack size of the machine's thread, most of which is never resident. The machine reads and copies terms
/// recursively, and 8 MiB last for less than 200,000 levels.
const STACK_BYTES: usize = 2 << 30;

/// Runs the engine, whose socket is descriptor `fd` ([`crate::spawn()`] makes it 0), until the node ends it.
pub fn main(fd: RawFd) -> ExitCode {
    let set_up = || {
        let mut socket = take_socket(fd)?;
        // A panic is not unwound, because the machine's destructors would abort.
        std::panic::set_hook(Box::new(|info| exit::by_panic(&info.to_string())));
        let first: Box<dyn FnOnce() -> Host + Send> = match ToEngine::read_from(&mut socket) {
            Ok(Some(ToEngine::Template)) => {
                let watch = template::BootWatch::start(&socket)?;
                Box::new(|| template::copies(socket, watch))
            }
            Ok(Some(ToEngine::Start { start })) => {
                let host = host(socket, *start)?;
                Box::new(|| host)
            }
            Ok(None) => exit::success(),
            other => return Err(io::Error::other(format!("expected a start, got {other:?}"))),
        };
        Ok(first)
    };
    match set_up() {
        Ok(host) => run(host),
        Err(error) => exit::fail(exit::SETUP, &format!("cannot set up: {error}")),
    }
}

/// Starts the watchdog of an engine, and returns its host.
fn host(socket: UnixStream, start: Start) -> io::Result<Host> {
    if start.version != frame::VERSION {
        return Err(io::Error::other(format!(
            "expected version {}, got {start:?}",
            frame::VERSION
        )));
    }
    let output = Output::open()?;
    let node = socket.try_clone()?;
    let link = Link::new(socket)?;
    let watchdog = Watchdog::start(&start.limits, output.try_clone()?, node, link.outgoing())?;
    Ok(Host::new(start, link, output, watchdog))
}

/// Runs a machine, whose host is made when it first needs one.
fn run(host: impl FnOnce() -> Host + Send + 'static) -> ExitCode {
    let machine = thread::Builder::new().name("machine".into()).stack_size(STACK_BYTES);
    match machine.spawn(move || machine::run(host)).map(thread::JoinHandle::join) {
        Ok(Ok(())) => exit::success(),
        Ok(Err(_)) => exit::fail(exit::PANIC, "the machine panicked"),
        Err(error) => exit::fail(exit::SETUP, &format!("cannot start the machine: {error}")),
    }
}

/// Moves the socket to a high descriptor and replaces it by an empty input.
fn take_socket(fd: RawFd) -> io::Result<UnixStream> {
    // SAFETY: the caller passes an open descriptor, which is only duplicated.
    let socket = high(unsafe { BorrowedFd::borrow_raw(fd) })?;
    let null = std::fs::File::open("/dev/null")?;
    rustix::stdio::dup2_stdin(&null)?;
    Ok(socket)
}

/// Duplicates a socket to a descriptor above those that programs use.
fn high(socket: impl AsFd) -> io::Result<UnixStream> {
    let socket: OwnedFd = rustix::io::fcntl_dupfd_cloexec(socket, 64)?;
    Ok(UnixStream::from(socket))
}
