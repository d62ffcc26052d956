//! Output to stdout, flushed after each line, so that readers of a pipe see results as they come.

use crate::Failure;
use rustix::event::{PollFd, PollFlags, poll};
use rustix::io::Errno;
use serde::Serialize;
use std::fmt::{Arguments, Display};
use std::io::{IsTerminal, Stdout, Write, stdout};

/// stdout, as text or as JSON.
#[derive(Debug)]
pub struct Out {
    stdout: Stdout,
    is_json: bool,
    is_terminal: bool,
    /// Whether the last text ended with a line break.
    is_at_line_start: bool,
    /// Whether a closed pipe is no error.
    outlasts_reader: bool,
}

impl Out {
    /// Returns stdout, with `--json` or without.
    pub fn new(is_json: bool) -> Self {
        let stdout = stdout();
        let is_terminal = stdout.is_terminal();
        Self { stdout, is_json, is_terminal, is_at_line_start: true, outlasts_reader: false }
    }

    /// Discards what is printed once the reader has closed the pipe. For verbs whose exit status is a verdict, which they
    /// have to reach.
    pub fn for_verdict(self) -> Self {
        Self { outlasts_reader: true, ..self }
    }

    /// Whether `--json` was given.
    pub fn is_json(&self) -> bool {
        self.is_json
    }

    /// Whether stdout is a terminal.
    pub fn is_terminal(&self) -> bool {
        self.is_terminal
    }

    /// Returns the text in colour if stdout is a terminal that shows it (<https://no-color.org>).
    pub fn highlighted(&self, text: &str) -> String {
        self.styled("33", text)
    }

    /// Returns the text in bold if stdout is a terminal that shows it.
    pub fn bold(&self, text: &str) -> String {
        self.styled("1", text)
    }

    fn styled(&self, style: &str, text: &str) -> String {
        let is_set = |name| std::env::var_os(name).is_some_and(|value| !value.is_empty());
        let is_dumb = std::env::var_os("TERM").is_none_or(|term| term == "dumb");
        if self.is_terminal && !is_dumb && !is_set("NO_COLOR") {
            format!("\x1b[{style}m{text}\x1b[0m")
        } else {
            text.to_owned()
        }
    }

    /// Prints a line, after a line break if the last text lacks one.
    pub fn line(&mut self, line: impl Display) -> Result<(), Failure> {
        let before = if std::mem::replace(&mut self.is_at_line_start, true) { "" } else { "\n" };
        self.write(format_args!("{before}{line}\n"))
    }

    /// Prints a line break if the last text lacks one.
    pub fn end_line(&mut self) -> Result<(), Failure> {
        if self.is_at_line_start { Ok(()) } else { self.text("\n") }
    }

    /// Prints text as it is.
    pub fn text(&mut self, text: &str) -> Result<(), Failure> {
        if let Some(last) = text.as_bytes().last() {
            self.is_at_line_start = *last == b'\n';
        }
        self.write(format_args!("{text}"))
    }

    fn write(&mut self, text: Arguments<'_>) -> Result<(), Failure> {
        let written = self.stdout.write_fmt(text).and_then(|()| self.stdout.flush());
        match written.map_err(Failure::from) {
            Err(Failure::PipeClosed) if self.outlasts_reader => Ok(()),
            written => written,
        }
    }

    /// Resolves when the reader has closed the pipe, so that a verb that waits for events can end. Never resolves if
    /// stdout is no pipe.
    pub async fn closed() {
        let (sender, closed) = tokio::sync::oneshot::channel();
        std::thread::spawn(move || {
            let stdout = stdout();
            let mut polled = [PollFd::new(&stdout, PollFlags::empty())];
            // Without flags, `poll` returns only for an error or when the reader has gone.
            while poll(&mut polled, None) == Err(Errno::INTR) {}
            let _ = sender.send(());
        });
        // The thread always sends before it ends.
        drop(closed.await);
    }

    /// Prints a value as one line of JSON.
    pub fn json(&mut self, value: &impl Serialize) -> Result<(), Failure> {
        let text = serde_json::to_string(value);
        self.line(text.map_err(|error| Failure::error(format!("JSON: {error}")))?)
    }

    /// Prints a value with `--json`, and otherwise a line.
    pub fn either(&mut self, value: &impl Serialize, line: impl Display) -> Result<(), Failure> {
        if self.is_json { self.json(value) } else { self.line(line) }
    }
}
