//! Ending the process where it could otherwise contradict what it has acknowledged.

use std::io::Write;
use std::process::exit;
use std::thread;
use std::time::Duration;

const EXIT_STATUS: i32 = 70;
/// How long it may take to print the reason.
const PRINT_TIMEOUT: Duration = Duration::from_millis(500);

/// Prints the reason and ends the process. Printing may block, because stderr may be a file on the disk that has
/// failed, or a pipe that is not read: the process ends nevertheless.
pub(super) fn fatal(why: &str) -> ! {
    let end = || {
        thread::sleep(PRINT_TIMEOUT);
        exit(EXIT_STATUS)
    };
    if thread::Builder::new().name("end".to_owned()).spawn(end).is_ok() {
        let text = format!("{why}; the node ends, and reads its log again when it is started");
        tracing::error!("{text}");
        drop(writeln!(std::io::stderr(), "synod: {text}"));
    }
    exit(EXIT_STATUS)
}

/// Runs the body of a space's thread, and ends the process if it panics. Without the thread, the node would accept
/// requests that it never carries out.
pub(super) fn exit_on_panic(name: &str, run: impl FnOnce()) {
    if std::panic::catch_unwind(std::panic::AssertUnwindSafe(run)).is_err() {
        fatal(&format!("the thread `{name}` has panicked"));
    }
}
