//! Output to stderr. Unlike `eprint!`, it does not panic if the reader has closed the pipe.

use std::fmt;
use std::io::Write;

/// Prints a program's output as it is.
pub fn eprint(text: &str) {
    let _ = std::io::stderr().write_all(text.as_bytes());
}

/// Prints a line.
pub fn say(line: fmt::Arguments<'_>) {
    // In one piece, since stdout may lead to the same pipe.
    let _ = std::io::stderr().write_all(format!("{line}\n").as_bytes());
}
