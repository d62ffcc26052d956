//! The beginning of an engine's process: its first frame says which machine it runs.

use crate::engine::{exit, take_socket, unexpected};
use crate::frame::{Frame, ToEngine};
use crate::{scryer, swi};
use std::io;
use std::os::fd::RawFd;
use std::process::ExitCode;
use std::thread;

/// The stack size of the machine's thread, most of which is never resident. Machines read and copy terms
/// recursively, and 8 MiB last for less than 200,000 levels.
const STACK_BYTES: usize = 2 << 30;

/// Runs the engine, whose socket is descriptor `fd` ([`crate::spawn()`] makes it 0), until the node ends it.
pub fn main(fd: RawFd) -> ExitCode {
    // A panic is not unwound, because the machine's destructors would abort.
    std::panic::set_hook(Box::new(|info| exit::by_panic(&info.to_string())));
    let machine = thread::Builder::new().name("machine".into()).stack_size(STACK_BYTES);
    match machine.spawn(move || run(fd)).map(thread::JoinHandle::join) {
        Ok(Ok(Ok(()))) => exit::success(),
        Ok(Err(_)) => exit::fail(exit::PANIC, "the Prolog machine panicked"),
        Ok(Ok(Err(error))) | Err(error) => {
            exit::fail(exit::SETUP, &format!("cannot set up the engine: {error}"))
        }
    }
}

fn run(fd: RawFd) -> io::Result<()> {
    let mut socket = take_socket(fd)?;
    match ToEngine::read_from(&mut socket) {
        Ok(Some(ToEngine::Template)) => scryer::run_template(socket),
        Ok(Some(ToEngine::Start { start })) => match start.swi.clone() {
            Some(installed) => swi::run(socket, *start, &installed),
            None => scryer::run(socket, *start),
        },
        Ok(None) => Ok(()),
        Ok(Some(other)) => unexpected("a start", &other),
        Err(error) => Err(io::Error::other(error)),
    }
}
