//! Input lines, from a terminal with editing, history and completion, or from a file or pipe. Reading blocks, so it has
//! a thread of its own.

use super::complete::Names;
use rustyline::config::{BellStyle, CompletionType};
use rustyline::error::ReadlineError;
use rustyline::history::FileHistory;
use rustyline::{Config, Editor, ExternalPrinter};
use std::io::{self, BufRead, Read};
use std::path::PathBuf;
use std::sync::mpsc;
use synod_cli::{Failure, say};
use tokio::sync::oneshot;

pub(super) const MAX_GOAL_BYTES: usize = 1 << 20;
const MAX_HISTORY_ENTRIES: usize = 1000;
/// Longer goals are not added to the history.
const MAX_HISTORY_ENTRY_BYTES: usize = 4096;

/// The result of reading a line.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Line {
    Text(String),
    /// Ctrl-C, which discards what has been typed.
    Interrupted,
    End,
    /// The input cannot be read, is no text or is too long.
    Bad(String),
}

/// A handle of the thread that reads.
pub(super) struct Input {
    requests: mpsc::Sender<Request>,
}

/// Prints above the line that is being edited.
pub(super) type Printer = Box<dyn ExternalPrinter + Send>;

enum Request {
    Read { prompt: String, line: oneshot::Sender<Line> },
    Remember(String),
}

impl Input {
    /// Reads lines from the terminal. Returns `None` if lines cannot be edited there, as with `TERM=dumb`.
    pub(super) fn terminal(
        history: Option<PathBuf>,
        names: Names,
    ) -> Result<Option<(Self, Printer)>, Failure> {
        let failed = |error: ReadlineError| Failure::error(format!("the terminal: {error}"));
        let config = Config::builder()
            .max_history_size(MAX_HISTORY_ENTRIES)
            .map_err(failed)?
            .completion_type(CompletionType::List)
            .bell_style(BellStyle::None)
            .build();
        let mut editor: Editor<Names, FileHistory> = Editor::with_config(config).map_err(failed)?;
        let printer: Printer = match editor.create_external_printer() {
            Ok(printer) => Box::new(printer),
            Err(ReadlineError::Errno(errno)) if errno as i32 == libc::ENOTTY => return Ok(None),
            Err(error) => return Err(failed(error)),
        };
        editor.set_helper(Some(names));
        if let Some(history) = &history {
            load_history(&mut editor, history);
        }
        let (requests, receiver) = mpsc::channel();
        std::thread::spawn(move || edit(editor, history.as_deref(), &receiver));
        Ok(Some((Self { requests }, printer)))
    }

    /// Reads lines as they are from stdin.
    pub(super) fn lines() -> Self {
        let (requests, receiver) = mpsc::channel();
        std::thread::spawn(move || {
            let (mut stdin, mut number) = (crate::line_feeds::stdin(), 0);
            for request in receiver {
                if let Request::Read { line, .. } = request {
                    number += 1;
                    drop(line.send(read_line(&mut stdin, number)));
                }
            }
        });
        Self { requests }
    }

    /// Returns the next line.
    pub(super) async fn read(&mut self, prompt: &str) -> Line {
        let (line, read) = oneshot::channel();
        let request = Request::Read { prompt: prompt.to_owned(), line };
        if self.requests.send(request).is_err() {
            return Line::End;
        }
        read.await.unwrap_or(Line::End)
    }

    /// Adds a goal to the history of a terminal.
    pub(super) fn remember(&self, goal: &str) {
        if goal.len() <= MAX_HISTORY_ENTRY_BYTES {
            drop(self.requests.send(Request::Remember(goal.to_owned())));
        }
    }
}

fn edit(
    mut editor: Editor<Names, FileHistory>,
    history: Option<&std::path::Path>,
    requests: &mpsc::Receiver<Request>,
) {
    for request in requests {
        match request {
            Request::Read { prompt, line } => {
                let read = match editor.readline(&prompt) {
                    Ok(text) => Line::Text(text),
                    Err(ReadlineError::Interrupted) => Line::Interrupted,
                    Err(ReadlineError::Eof) => Line::End,
                    Err(error) => Line::Bad(format!("the terminal: {error}")),
                };
                drop(line.send(read));
            }
            Request::Remember(goal) => {
                // Errors are reported when the next session loads the history.
                drop(editor.add_history_entry(goal));
                drop(history.map(|history| editor.append_history(history)));
            }
        }
    }
}

/// Reads a line, which has to be UTF-8 text of at most [`MAX_GOAL_BYTES`].
fn read_line(input: &mut impl BufRead, number: u64) -> Line {
    let mut bytes = Vec::new();
    let limit = MAX_GOAL_BYTES as u64 + 1;
    match input.take(limit).read_until(b'\n', &mut bytes) {
        Err(error) => return Line::Bad(format!("standard input: {error}")),
        Ok(0) => return Line::End,
        Ok(_) => {}
    }
    if bytes.len() > MAX_GOAL_BYTES {
        return Line::Bad(too_long(number));
    }
    match String::from_utf8(bytes) {
        Ok(line) if !line.contains('\0') => Line::Text(line.trim_end_matches('\n').to_owned()),
        _ => Line::Bad(format!(
            "line {number} of standard input is not text: a toplevel reads Prolog goals in UTF-8"
        )),
    }
}

fn too_long(number: u64) -> String {
    format!(
        "line {number} of standard input has more than {} MiB, the limit for a goal: put the data \
         in facts",
        MAX_GOAL_BYTES >> 20
    )
}

fn load_history(editor: &mut Editor<Names, FileHistory>, history: &std::path::Path) {
    let loaded = match history.parent().map_or(Ok(()), std::fs::create_dir_all) {
        Ok(()) => editor.load_history(history),
        Err(error) => Err(ReadlineError::Io(error)),
    };
    match loaded {
        Err(ReadlineError::Io(error)) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) => say(format_args!("synod: no history from {}: {error}", history.display())),
        Ok(()) => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::IsTerminal;

    #[test]
    fn lines_are_not_edited_without_a_usable_terminal() {
        // The test may have been started from a terminal.
        if !io::stdin().is_terminal() {
            let input = Input::terminal(None, Names::default());
            assert!(matches!(input, Ok(None)));
        }
    }

    #[test]
    fn lines_are_text_of_a_bounded_length() {
        let mut input = &b"p.\n\nq"[..];
        assert_eq!(read_line(&mut input, 1), Line::Text("p.".into()));
        assert_eq!(read_line(&mut input, 2), Line::Text(String::new()));
        assert_eq!(read_line(&mut input, 3), Line::Text("q".into()));
        assert_eq!(read_line(&mut input, 4), Line::End);
        for bad in [&b"\xff\xfe\n"[..], b"a\0b\n", &vec![b'a'; MAX_GOAL_BYTES + 1]] {
            let mut input = bad;
            assert!(matches!(read_line(&mut input, 7), Line::Bad(why) if why.contains("line 7")));
        }
    }
}
