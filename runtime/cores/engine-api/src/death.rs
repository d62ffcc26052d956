//! Why an engine's process ended, and the exit statuses that say so.

use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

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
pub const SOLVED: i32 = 76;
/// A file with facts is damaged or missing.
pub const DAMAGED: i32 = 77;
/// The transaction of a forked child has met a conflict. Only its parent sees this status, and runs it again.
pub const CONFLICT: i32 = 78;
/// The same, and others wait for that run.
pub const RESERVED: i32 = 79;
/// The machine panicked: Rust's own status.
pub const PANIC: i32 = 101;

/// Why an engine's process ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Death {
    /// The node ended it, or it announced its end by a frame.
    #[error("ended")]
    Ended,
    /// A handler, a goal or the load passed the time limit.
    #[error("took more time than allowed")]
    Time,
    /// It passed the memory limit.
    #[error("took more memory than allowed")]
    Memory,
    /// A handler or a goal passed the inference limit.
    #[error("took more inferences than allowed")]
    Inferences,
    /// Earlier events had left too few file descriptors for the next one.
    #[error("ran out of file descriptors")]
    Spent,
    /// A file with facts is damaged or missing.
    #[error("found a file of facts damaged or missing")]
    Damaged,
    /// The machine panicked.
    #[error("panicked")]
    Panic,
    /// It could not be set up, or received a frame that it did not expect.
    #[error("could not work with its node")]
    Setup,
    /// A signal ended it (6 is an abort, 9 a kill, 11 a segmentation fault).
    #[error("was ended by signal {0}")]
    Signal(i32),
    /// It ended with another status.
    #[error("ended with status {0}")]
    Exit(i32),
}

impl From<ExitStatus> for Death {
    fn from(status: ExitStatus) -> Self {
        match (status.code(), status.signal()) {
            (Some(0), _) => Self::Ended,
            (Some(TIME), _) => Self::Time,
            (Some(MEMORY), _) => Self::Memory,
            (Some(INFERENCES), _) => Self::Inferences,
            (Some(FILES), _) => Self::Spent,
            (Some(DAMAGED), _) => Self::Damaged,
            (Some(PANIC), _) => Self::Panic,
            (Some(SETUP), _) => Self::Setup,
            (Some(code), _) => Self::Exit(code),
            (None, signal) => Self::Signal(signal.unwrap_or(0)),
        }
    }
}
