//! Ends an engine's process, with a status that tells the node why.

use super::diagnostics;
pub use synod_engine_api::death::{
    CONFLICT, DAMAGED, FILES, INFERENCES, MEMORY, PANIC, RESERVED, SETUP, SOLVED, TIME,
};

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
