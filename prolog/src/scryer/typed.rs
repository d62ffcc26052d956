//! Goals that come as text.

use super::files::text_file;
use super::notation::Notation;
use super::source::source_text::converted;
use crate::engine::host::Host;
use crate::frame::GoalKind;
use crate::terms::errors::Ball;
use std::fs::File;
use synod_term::Term;

/// The last typed goal that the machine has got.
#[derive(Default)]
pub(super) struct Typed {
    /// Its text, with a full stop if the machine reads it.
    pub(super) text: String,
    /// The length of the text without that full stop.
    bytes: usize,
    /// The file from which the machine reads it.
    file: Option<File>,
}

impl Typed {
    /// Returns what the machine is to solve. `None` if the goal was answered without it.
    pub(super) fn begin(
        &mut self,
        host: &mut Host,
        notation: &Notation,
        text: &str,
        kind: &GoalKind,
    ) -> Result<Option<Term>, Ball> {
        // A goal that was copied with its prompt.
        let text = text.strip_prefix("?- ").unwrap_or(text);
        let converted = converted(text);
        let text = converted.as_deref().unwrap_or(text);
        self.bytes = text.len();
        if let Some(read) = notation.read_simple(text) {
            (self.text, self.file) = (text.to_owned(), None);
            return Ok(host.simple_goal(read, kind));
        }
        if notation.read_standard(text).is_some_and(|read| host.evaluate_read(read, kind)) {
            return Ok(None);
        }
        self.text = format!("{text}\n.\n");
        let (file, path) = text_file(&self.text)?;
        self.file = Some(file);
        Ok(Some(host.unread_goal(Term::string(path), kind)))
    }

    /// Whether only a full stop follows the offset up to which the machine has read the goal.
    pub(super) fn ends_at(&self, offset: usize) -> bool {
        let rest = self.text.as_bytes().get(offset..self.bytes).unwrap_or_default();
        String::from_utf8_lossy(rest).lines().all(|line| {
            let line = line.split('%').next().unwrap_or_default().trim();
            line.is_empty() || line == "."
        })
    }
}
