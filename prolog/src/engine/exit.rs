//! Exit statuses of an engine's process, which tell the node why it ended.

use super::diagnostics;

/// A handler, a goal or the load passed the time limit.
pub const TIME: i32 = 71;
/// The process passed the memory limit.
pub const MEMORY: i32 = 72;
/// A handler or a goal passed the inference limit.
pub const INFERENCES: i32 = 73;
/// The process could not be set up, or received a frame that it did not expect.
pub const SETUP: i32 = 74;
/// Earlier events have left too few file descriptors for the next one, which needs a new engine.
pub const FILES: i32 = 75;
/// A forked child has solved its goal. Only its parent sees this status.
pub(crate) const SOLVED: i32 = 76;
/// The machine panicked: Rust's own status.
pub const PANIC: i32 = 101;

/// Logs the reason and ends the process.
pub(crate) fn fail(status: i32, why: &str) -> ! {
    diagnostics::warn(format_args!("{why}"));
    with(status)
}

/// Ends the process at a panic. That is also how the machine's integers say that a result such as `1 << 10^20` has no room.
pub(crate) fn by_panic(message: &str) -> ! {
    let lacks_memory = message.ends_with("out of memory") || message.ends_with("too much memory");
    fail(if lacks_memory { MEMORY } else { PANIC }, message)
}

/// Ends the process as its node has asked.
pub(crate) fn success() -> ! {
    with(0)
}

/// Ends the process at once, from any thread. No destructor runs: those of a machine that is running abort.
pub(crate) fn with(status: i32) -> ! {
    // SAFETY: `_exit` takes any status, does not return, and runs no code of this program.
    unsafe { libc::_exit(status) }
}

/// Ends the process by the signal that ended its child.
pub(crate) fn by_signal(signal: i32) -> ! {
    // SAFETY: these calls take numbers only. A signal that does not end the process continues to the line below.
    unsafe {
        libc::signal(signal, libc::SIG_DFL);
        libc::raise(signal);
    }
    with(PANIC)
}
