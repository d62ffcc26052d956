//! Solving a goal in a forked copy of the process. What the goal leaves in the machine (clauses, operators, flags, open
//! files) ends with the copy, so the next goal finds the program as it was loaded.

use super::exit;
use super::watchdog::Watchdog;
use std::io;

/// The process in which [`fork`] returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Process {
    Child,
    /// The parent, which has to [`join`] this child.
    Parent(libc::pid_t),
}

/// Forks the process. The watchdog measures the child from then on.
pub(super) fn fork(watchdog: &Watchdog) -> io::Result<Process> {
    let parent = rustix::process::getpid();
    // SAFETY: the child has this thread only. It shares no locks with the other threads but those of the C library,
    // which handles forks, and that of standard error, to which they do not write while this thread forks.
    match unsafe { watchdog.fork() } {
        -1 => Err(io::Error::last_os_error()),
        0 => {
            // SAFETY: takes numbers only.
            let is_bound =
                unsafe { libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGKILL as libc::c_ulong) } == 0;
            // The parent may have ended before the call.
            if !is_bound || rustix::process::getppid() != Some(parent) {
                exit::success();
            }
            Ok(Process::Child)
        }
        child => {
            watchdog.set_child(child);
            Ok(Process::Parent(child))
        }
    }
}

/// How a child has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ending {
    Solved,
    /// Its transaction has to run again, which it would do with what the first run has left in the machine.
    Conflict {
        is_reserved: bool,
    },
}

/// Ends a child.
pub(super) fn end(ending: Ending) -> ! {
    exit::with(match ending {
        Ending::Solved => exit::SOLVED,
        Ending::Conflict { is_reserved: false } => exit::CONFLICT,
        Ending::Conflict { is_reserved: true } => exit::RESERVED,
    })
}

/// Waits for the end of a child. If the child dies, this process ends in the same way, so that the node learns why.
pub(super) fn join(watchdog: &Watchdog, child: libc::pid_t) -> Ending {
    let status = wait(child);
    watchdog.set_child(0);
    if !libc::WIFEXITED(status) {
        exit::by_signal(libc::WTERMSIG(status));
    }
    match libc::WEXITSTATUS(status) {
        exit::SOLVED => Ending::Solved,
        exit::CONFLICT => Ending::Conflict { is_reserved: false },
        exit::RESERVED => Ending::Conflict { is_reserved: true },
        other => exit::with(other),
    }
}

pub(super) fn wait(child: libc::pid_t) -> libc::c_int {
    let mut status = 0;
    // SAFETY: the status is written to a local variable, and nothing else waits for the child.
    while unsafe { libc::waitpid(child, &raw mut status, 0) } < 0 {
        if io::Error::last_os_error().kind() != io::ErrorKind::Interrupted {
            exit::fail(exit::SETUP, "cannot wait for a forked engine");
        }
    }
    status
}
