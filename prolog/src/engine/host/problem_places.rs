//! The texts of a loading program, by which a problem gets its exact place, or is dropped because the line is meant.

use crate::frame::{Problem, Severity};
use crate::lint::places::{Culprit, ignored_lines, line_and_column, offset_of};
use crate::source::text_of;
use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

/// The most bytes of files that are kept until the program has loaded.
const MAX_BYTES: usize = 16 << 20;

#[derive(Debug, Default)]
pub(super) struct Texts {
    files: BTreeMap<String, File>,
    bytes: usize,
}

#[derive(Debug)]
struct File {
    bytes: Vec<u8>,
    /// Its text and its ignored lines. Only a file with a problem pays for them.
    read: OnceCell<(String, BTreeSet<u32>)>,
}

impl Texts {
    pub(super) fn note(&mut self, path: &str, bytes: &[u8]) {
        if !self.files.contains_key(path) && self.bytes + bytes.len() <= MAX_BYTES {
            self.bytes += bytes.len();
            self.files
                .insert(path.to_owned(), File { bytes: bytes.to_vec(), read: OnceCell::new() });
        }
    }

    fn read(&self, path: &str) -> Option<&(String, BTreeSet<u32>)> {
        let file = self.files.get(path)?;
        Some(file.read.get_or_init(|| {
            let text = text_of(&file.bytes);
            let ignored = ignored_lines(&text);
            (text, ignored)
        }))
    }

    pub(super) fn text(&self, path: &str) -> Option<&str> {
        Some(&self.read(path)?.0)
    }

    /// Returns the path and the text of each file.
    pub(super) fn all(&self) -> impl Iterator<Item = (&str, &str)> {
        self.files.keys().filter_map(|path| Some((&**path, self.text(path)?)))
    }

    pub(super) fn is_ignored(&self, problem: &Problem) -> bool {
        problem.severity == Severity::Warning
            && self.read(&problem.file).is_some_and(|(_, lines)| lines.contains(&problem.line))
    }

    /// One loader reports lost changes at the declaration, and the other at a write. A comment on the first serves both.
    pub(super) fn ignores_declaration(&self, file: &str, culprit: &Culprit) -> bool {
        self.read(file).is_some_and(|(text, ignored)| {
            text.lines()
                .zip(1..)
                .any(|(line, n)| ignored.contains(&n) && culprit.is_declared_in(line))
        })
    }

    pub(super) fn place(&self, problem: &Problem, culprit: &Culprit) -> Option<(u32, u32)> {
        let (text, _) = self.read(&problem.file)?;
        let clause = offset_of(text, problem.line, problem.column)?;
        Some(line_and_column(text, clause + culprit.offset_in(&text[clause..])?))
    }
}
