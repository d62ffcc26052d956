//! Scryer Prolog as the machine of an engine. It runs one query for the life of the process, a failure-driven loop, whose
//! host calls `adapter` takes.

mod adapter;
mod copies;
mod evaluator;
mod files;
mod libraries;
mod machine;
mod near;
mod notation;
mod plain;
mod problem_text;
mod simple_goal;
mod source;
mod template;
mod text;
mod typed;
mod workarounds;

use crate::engine::host::Host;
use crate::engine::{exit, take_socket};
use crate::frame::{Frame, Start, ToEngine};
use notation::Notation;
pub use source::source_text::decoded as decoded_source;
use std::io;
use std::os::fd::RawFd;
use std::os::unix::net::UnixStream;
use std::process::ExitCode;
use std::thread;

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

/// Runs a machine, whose host is made when it first needs one.
fn run(host: impl FnOnce() -> Host + Send + 'static) -> ExitCode {
    let machine = thread::Builder::new().name("machine".into()).stack_size(STACK_BYTES);
    match machine.spawn(move || machine::run(host)).map(thread::JoinHandle::join) {
        Ok(Ok(())) => exit::success(),
        Ok(Err(_)) => exit::fail(exit::PANIC, "the machine panicked"),
        Err(error) => exit::fail(exit::SETUP, &format!("cannot start the machine: {error}")),
    }
}

fn host(socket: UnixStream, start: Start) -> io::Result<Host> {
    Host::new(socket, start, Box::new(Notation::default()))
}
