//! The system's SWI-Prolog as the machine of an engine. Its library is loaded at run time, so Synod needs none to be built.

mod adapter;
mod export;
mod ffi;
mod import;
mod machine;
mod problem_text;

use crate::engine::exit;
use crate::engine::host::{Host, Notation};
use crate::frame::{Start, Swi};
use adapter::Adapter;
use machine::Machine;
use std::os::unix::net::UnixStream;
use synod_term::Term;

/// SWI-Prolog's own limit of its stacks, for an engine without a memory limit.
const STACK_BYTES: u64 = 1 << 30;

/// The machine writes all answers itself, since its flags and hooks decide how they look.
struct OwnNotation;

impl Notation for OwnNotation {
    fn write(&self, _: &Term) -> Option<String> {
        None
    }

    fn program_output(&self, output: &[u8]) -> Vec<u8> {
        output.to_vec()
    }
}

/// Runs the machine on this thread until the engine ends.
pub(crate) fn run(socket: UnixStream, start: Start, swi: &Swi) -> ! {
    // SAFETY: the only other thread waits for this one.
    unsafe { std::env::set_var("LANG", "C.UTF-8") };
    // A recursion without end is then an error that the program can catch, and does not cost the engine.
    let stack_bytes =
        Some(start.limits.memory_bytes / 2).filter(|bytes| *bytes > 0).unwrap_or(STACK_BYTES);
    let machine = Machine::boot(swi, stack_bytes)
        .unwrap_or_else(|why| exit::fail(exit::SETUP, &format!("cannot load SWI-Prolog: {why}")));
    let host = Host::new(socket, start, Box::new(OwnNotation))
        .unwrap_or_else(|why| exit::fail(exit::SETUP, &format!("cannot set up the engine: {why}")));
    let mut adapter = Adapter::new(host, machine);

    let stream = || Term::Var(0);
    let open = Term::structure("open_string", [Term::string(crate::library::SWI_BOOT), stream()]);
    let options = Term::List(vec![Term::structure("stream", [stream()])]);
    let load = Term::structure("load_files", [Term::atom("synod://lib/synod_boot.pl"), options]);
    let boot = Term::structure("findall", [Term::EMPTY, Term::structure(",", [open, load])]);
    let mut call = |module, closure| {
        machine.call(module, closure, &mut |name, args| adapter.serve(name, args))
    };
    match call("user", boot).and_then(|_| call("synod_boot", Term::atom("main"))) {
        Some(_) => exit::success(),
        None => exit::fail(exit::PANIC, "the main loop was aborted"),
    }
}
