//! The files that a program is made of. They may change on disk at any time, but all engines of an agent have to run
//! the same program. So the agent's engine notes what it has read, and the node gives these bytes to the other engines.
//! The caller passes each file that the machine reads through here.

use super::asking;
use crate::engine::link::Link;
use crate::engine::run::{Phase, RunState};
use crate::frame::{Ask, MAX_FRAME, Role, SourceFile, Start};
use crate::source::text_of;
use crate::terms::arguments::chars;
use crate::terms::errors::Ball;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use synod_term::Term;

/// The most bytes of files that an engine notes. They have to fit into a frame.
const MAX_NOTED_BYTES: usize = MAX_FRAME / 4 * 3;

/// The files and modules that the program has asked for.
#[derive(Debug, Default)]
pub(super) struct ProgramFiles {
    /// The files that have been read, for the agent's engines for goals.
    files: Vec<SourceFile>,
    /// The paths of all that were read while the program loaded, and that the node has not given.
    read: BTreeSet<String>,
    /// The files of the space's modules by name, or why there is none.
    modules: BTreeMap<String, Result<Term, Ball>>,
}

impl ProgramFiles {
    /// Returns the path of a module of the space. While the program loads, a name stands for one file, so that the file
    /// that was checked is the one that is loaded.
    pub(super) fn module(
        &mut self,
        link: &mut Link,
        run: &RunState,
        name: String,
    ) -> Result<Term, Ball> {
        let is_loading = run.phase == Phase::Loading;
        if is_loading && let Some(found) = self.modules.get(&name) {
            return found.clone();
        }
        let found = asking::ask(link, Ask::Module { name: name.clone() });
        // The loader needs an atom.
        let found = found.map(|path| Term::atom(chars(&path)));
        if is_loading {
            self.modules.insert(name, found.clone());
        }
        found
    }

    pub(super) fn chosen_contents(
        &mut self,
        start: &Start,
        run: &RunState,
        is_trial: bool,
        path: &str,
        saved: Option<Vec<u8>>,
    ) -> Option<Vec<u8>> {
        let is_loading = run.phase == Phase::Loading;
        let mut known = start.files.iter().chain(&self.files);
        let known = known.find(|file| file.path == path);
        // A goal that consults a file wants it as it is now.
        if let Some(file) = known.filter(|_| is_loading || is_trial || path == start.program) {
            return Some(file.bytes.clone());
        }
        let bytes = saved?;
        self.read.extend(is_loading.then(|| path.to_owned()));
        let noted: usize = self.files.iter().map(|file| file.bytes.len()).sum();
        let is_agent = matches!(start.role, Role::Agent { .. });
        let is_published = Path::new(path).starts_with(&start.modules);
        if is_loading && is_agent && !is_published && noted + bytes.len() <= MAX_NOTED_BYTES {
            self.files.push(SourceFile { path: path.to_owned(), bytes: bytes.clone() });
        }
        Some(bytes)
    }

    /// Returns the paths and texts of the program's files and modules. The main file is the first.
    pub(super) fn texts(&self, start: &Start) -> Vec<(String, String)> {
        let given = || start.files.iter().chain(&self.files);
        let modules = self.modules.values().flatten().map(chars);
        let others =
            given().map(|it| it.path.clone()).chain(self.read.iter().cloned()).chain(modules);
        let others: BTreeSet<_> = others.filter(|path| *path != start.program).collect();
        let with_text = |path: String| {
            let bytes = given().find(|it| it.path == path).map(|it| it.bytes.clone());
            let text = text_of(&bytes.or_else(|| std::fs::read(&path).ok())?);
            Some((path, text))
        };
        [start.program.clone()].into_iter().chain(others).filter_map(with_text).collect()
    }

    pub(super) fn take_noted(&mut self) -> Vec<SourceFile> {
        std::mem::take(&mut self.files)
    }
}
