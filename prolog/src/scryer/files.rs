//! The files from which the machine reads a program.

use super::source::includes::{Origins, Spliced, spliced};
use super::source::source_text::{blank, converted_file};
use super::source::width::check_width;
use crate::engine::host::Host;
use crate::library::ON_DEMAND;
use crate::source::decoded;
use crate::terms::arguments::chars;
use crate::terms::errors::{self, Ball};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Write};
use std::ops::Range;
use std::os::fd::AsRawFd;
use std::path::Path;
use synod_term::Term;
use synod_term::plain_text::TextError;

#[derive(Default)]
pub(super) struct Files {
    /// The texts of the files with problems.
    texts: BTreeMap<String, String>,
    /// Where the lines of these texts are from, if files include others.
    pub(super) origins: BTreeMap<String, Origins>,
    /// The bytes of files that conditional compilation leaves out.
    pub(super) left_out: BTreeMap<String, Vec<Range<usize>>>,
    /// The offsets of the line breaks in texts.
    breaks: BTreeMap<String, Vec<usize>>,
    /// The text that the machine reads next.
    text_file: Option<File>,
}

impl Files {
    /// Sets the text that the machine reads in place of a file, to which the offsets of problems belong.
    pub(super) fn set_text(&mut self, file: &str, text: String) {
        self.texts.insert(file.to_owned(), text);
    }

    pub(super) fn text(&mut self, file: &str) -> String {
        let read = || std::fs::read_to_string(file).unwrap_or_default();
        self.texts.entry(file.to_owned()).or_insert_with(read).clone()
    }

    /// Returns `File-Line` for an offset in a text, which may be in an included file.
    pub(super) fn line(&mut self, file: &str, offset: usize) -> Term {
        if !self.breaks.contains_key(file) {
            let breaks = self.text(file).match_indices('\n').map(|(at, _)| at).collect();
            self.breaks.insert(file.to_owned(), breaks);
        }
        let line = self.breaks[file].partition_point(|at| *at < offset) as u32 + 1;
        let origin = self.origins.get(file).and_then(|origins| origins.of(line));
        let (file, line) = origin.unwrap_or((file.to_owned(), line));
        Term::structure("-", [Term::atom(file), Term::integer(line)])
    }

    /// Returns the path of a library's text, for the machine to load; an empty string if the machine has it.
    pub(super) fn library(&mut self, library: &Term) -> Result<Term, Ball> {
        let name = chars(library);
        let found = ON_DEMAND.iter().find(|(known, _)| *known == name);
        found.map_or(Ok(Term::EMPTY), |(_, text)| self.file_of(text))
    }

    /// Returns the path of a file with this text. It has to be opened before the next one is made.
    pub(super) fn file_of(&mut self, text: &(impl AsRef<[u8]> + ?Sized)) -> Result<Term, Ball> {
        let (file, path) = text_file(text)?;
        self.text_file = Some(file);
        Ok(Term::string(path))
    }

    /// Returns the path of a text for the machine to read in place of a file; an empty string if it can read the file.
    pub(super) fn source(&mut self, host: &mut Host, file: &str) -> Result<Term, Ball> {
        let saved = std::fs::read(file).ok();
        // The machine reports a file that cannot be read.
        let Some(bytes) = host.contents(file, saved.clone()) else { return Ok(Term::EMPTY) };
        let text = match decoded(&bytes) {
            Ok(text) => text,
            Err(error) => return Err(self.undecodable(file, &error)),
        };
        let text = converted_file(&text);
        let Spliced { mut text, origins } =
            spliced(file, text, &mut |user, path| Self::included_text(host, user, path));
        self.origins.insert(file.to_owned(), origins);
        for part in self.left_out.get(file).into_iter().flatten() {
            blank(&mut text, part.clone());
        }
        if let Err(ball) = check_width(&text, usize::MAX) {
            self.set_text(file, text);
            return Err(ball);
        }
        if saved.is_some_and(|saved| saved == text.as_bytes()) {
            return Ok(Term::EMPTY);
        }
        let path = self.file_of(&text);
        self.set_text(file, text);
        path
    }

    /// Returns the path and the text of a file that another one includes.
    fn included_text(host: &mut Host, user: &str, path: &str) -> Option<(String, String)> {
        // A file has to have one path, or a circle through `..` would have no end.
        let path = std::fs::canonicalize(file_named(user, path)?).ok()?;
        let (saved, path) = (std::fs::read(&path).ok(), path.to_string_lossy().into_owned());
        let bytes = host.contents(&path, saved)?;
        let text = decoded(&bytes).ok()?;
        Some((path, converted_file(&text)))
    }

    /// Leaves some bytes of a file out of the text that [`Self::source`] gives.
    pub(super) fn leave_out(&mut self, file: String, part: Range<usize>) {
        self.left_out.entry(file).or_default().push(part);
    }

    /// Returns `error(encoding(Offset, Why), _)`.
    fn undecodable(&mut self, file: &str, error: &TextError) -> Ball {
        // The text up to there gives the line and the column.
        self.set_text(file, error.before.replace("\r\n", " \n").replace('\r', "\n"));
        let (offset, why) = (error.before.len(), crate::source::advice(error.flaw));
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

/// Creates a file in memory with a text for the machine to read. Returns it with its path.
pub(super) fn text_file(text: &(impl AsRef<[u8]> + ?Sized)) -> Result<(File, String), Ball> {
    let create = || {
        let fd = rustix::fs::memfd_create("synod-text", rustix::fs::MemfdFlags::CLOEXEC)?;
        let mut file = File::from(fd);
        file.write_all(text.as_ref())?;
        io::Result::Ok(file)
    };
    let file = create().map_err(|error| errors::system(error.to_string()))?;
    let path = format!("/proc/self/fd/{}", file.as_raw_fd());
    Ok((file, path))
}
