//! The source files that a program uses.

use super::Host;
use super::goals::text_file;
use crate::engine::arguments::chars;
use crate::engine::errors::{self, Ball};
use crate::engine::includes::{Spliced, spliced};
use crate::engine::run::Phase;
use crate::engine::source_text::{blank, converted_file, decoded};
use crate::frame::{Ask, MAX_FRAME, Role, SourceFile};
use crate::library::ON_DEMAND;
use std::ops::Range;
use std::path::Path;
use synod_core::plain_text::TextError;
use synod_term::Term;

/// The most bytes of files that an engine notes. They have to fit into a frame.
const MAX_NOTED_BYTES: usize = MAX_FRAME / 4 * 3;

impl Host {
    /// Returns the path of a module of the space. While the program loads, a name stands for one file, so that the file
    /// that was checked is the one that is loaded.
    pub(super) fn module(&mut self, name: String) -> Result<Term, Ball> {
        let is_loading = self.run.phase == Phase::Loading;
        if is_loading && let Some(found) = self.loading.modules.get(&name) {
            return found.clone();
        }
        let found = self.ask(Ask::Module { name: name.clone() });
        // The loader needs an atom.
        let found = found.map(|path| Term::atom(chars(&path)));
        if is_loading {
            self.loading.modules.insert(name, found.clone());
        }
        found
    }
}

impl Host {
    /// Returns the path of a text for the machine to read in place of a file; an empty string if it can read the file.
    pub(super) fn source(&mut self, file: &str) -> Result<Term, Ball> {
        let saved = std::fs::read(file).ok();
        // The machine reports a file that cannot be read.
        let Some(bytes) = self.contents(file, saved.clone()) else { return Ok(Term::EMPTY) };
        let text = match decoded(&bytes) {
            Ok(text) => text,
            Err(error) => return Err(self.undecodable(file, &bytes, &error)),
        };
        let text = converted_file(&text);
        let Spliced { mut text, origins } =
            spliced(file, text, &mut |user, path| self.included_text(user, path));
        self.loading.origins.insert(file.to_owned(), origins);
        for part in self.loading.left_out.get(file).into_iter().flatten() {
            blank(&mut text, part.clone());
        }
        if saved.is_some_and(|saved| saved == text.as_bytes()) {
            return Ok(Term::EMPTY);
        }
        let path = self.file_of(&text);
        self.loading.set_text(file, text);
        path
    }

    /// Returns the bytes to take for a file: those that the node has given, or else the saved ones. An agent's engine notes
    /// them, so that its goals are solved with the same program even if the file changes.
    fn contents(&mut self, path: &str, saved: Option<Vec<u8>>) -> Option<Vec<u8>> {
        let is_loading = self.run.phase == Phase::Loading;
        let mut known = self.start.files.iter().chain(&self.loading.files);
        let known = known.find(|file| file.path == path);
        // A goal that consults a file wants it as it is now.
        if let Some(file) = known.filter(|_| is_loading || path == self.start.program) {
            return Some(file.bytes.clone());
        }
        let bytes = saved?;
        let noted: usize = self.loading.files.iter().map(|file| file.bytes.len()).sum();
        let is_agent = matches!(self.start.role, Role::Agent { .. });
        let is_published = Path::new(path).starts_with(&self.start.modules);
        if is_loading && is_agent && !is_published && noted + bytes.len() <= MAX_NOTED_BYTES {
            self.loading.files.push(SourceFile { path: path.to_owned(), bytes: bytes.clone() });
        }
        Some(bytes)
    }

    /// Returns the path and the text of a file that another one includes.
    fn included_text(&mut self, user: &str, path: &str) -> Option<(String, String)> {
        // A file has to have one path, or a circle through `..` would have no end.
        let path = std::fs::canonicalize(file_named(user, path)?).ok()?;
        let (saved, path) = (std::fs::read(&path).ok(), path.to_string_lossy().into_owned());
        let bytes = self.contents(&path, saved)?;
        let text = decoded(&bytes).ok()?;
        Some((path, converted_file(&text)))
    }

    /// Leaves some bytes of a file out of the text that [`Host::source`] gives.
    pub(super) fn leave_out(&mut self, file: String, part: Range<usize>) {
        self.loading.left_out.entry(file).or_default().push(part);
    }

    /// Returns `error(encoding(Offset, Why), _)`.
    fn undecodable(&mut self, file: &str, bytes: &[u8], error: &TextError) -> Ball {
        let (offset, why) = match error {
            TextError::NotUtf8 { byte, offset, .. } => {
                // The text up to there gives the line and the column.
                let before = String::from_utf8_lossy(&bytes[..*offset]);
                self.loading.set_text(file, before.replace("\r\n", " \n").replace('\r', "\n"));
                let why = format!(
                    "byte 0x{byte:02x} is not UTF-8: save the file as UTF-8, or declare its encoding in the first \
                     line: `:- encoding(iso_latin_1).`"
                );
                (*offset, why)
            }
            TextError::Binary => (0, error.to_string()),
        };
        errors::error(Term::structure(
            "encoding",
            [Term::integer(offset as u64), Term::string(why)],
        ))
    }
}

/// Returns the path of a file that another one names relative to itself, with or without `.pl`; an empty string if
/// there is no such file.
pub(super) fn resolve(user: &Term, path: &Term) -> Term {
    Term::string(file_named(&chars(user), &chars(path)).unwrap_or_default())
}

fn file_named(user: &str, path: &str) -> Option<String> {
    let folder = Path::new(user).parent().unwrap_or(Path::new("/"));
    let whole = folder.join(path);
    let with_extension = folder.join(format!("{path}.pl"));
    let found = [whole, with_extension].into_iter().find(|path| path.is_file());
    found.map(|path| path.to_string_lossy().into_owned())
}

impl Host {
    /// Returns the path of a library's text, for the machine to load; an empty string if the machine has it.
    pub(super) fn library(&mut self, library: &Term) -> Result<Term, Ball> {
        let name = chars(library);
        let found = ON_DEMAND.iter().find(|(known, _)| *known == name);
        found.map_or(Ok(Term::EMPTY), |(_, text)| self.file_of(text))
    }

    /// Returns the path of a file with clauses that have come as text.
    pub(super) fn file_of_clauses(&mut self, text: &str) -> Result<Term, Ball> {
        self.file_of(&converted_file(text))
    }

    /// Returns the path of a file with this text. It has to be opened before the next one is made.
    pub(super) fn file_of(&mut self, text: &str) -> Result<Term, Ball> {
        let (file, path) = text_file(text)?;
        self.loading.text_file = Some(file);
        Ok(Term::string(path))
    }
}
