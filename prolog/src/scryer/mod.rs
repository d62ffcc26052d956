//! Scryer Prolog as the machine of an engine. It runs one query for the life of the process, a failure-driven loop, whose
//! host calls `adapter` takes.

mod adapter;
mod cells;
mod copies;
mod evaluator;
mod files;
mod libraries;
mod machine;
mod near;
mod notation;
mod plain;
pub mod prepared;
mod problem_text;
mod simple_goal;
mod source;
mod swi_hint;
mod template;
mod text;
mod typed;
mod workarounds;

use crate::engine::host::Host;
use crate::frame::Start;
use notation::Notation;
use std::io;
use std::os::unix::net::UnixStream;

pub use swi_hint::HINT as SWI_HINT;

/// Runs the machine on this thread until the engine ends.
pub(crate) fn run(socket: UnixStream, start: Start) -> io::Result<()> {
    host(socket, start).map(|host| machine::run(|| host))
}

/// Boots a machine, and does the same in each copy of this process.
pub(crate) fn run_template(socket: UnixStream) -> io::Result<()> {
    template::BootWatch::start(&socket)
        .map(|watch| machine::run(|| template::copies(socket, watch)))
}

fn host(socket: UnixStream, start: Start) -> io::Result<Host> {
    Host::new(socket, start, Box::new(Notation::default()))
}
