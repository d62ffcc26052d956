//! Which files a space has imported: facts `'$import'(Name, Path, Id)`.
//!
//! Rows alone do not tell a file that was corrected from the next day's, nor a file that is sent again from another with equal
//! rows. Name is a hash of the file's name and its first predicate, and Path one of its path as it was given.

use super::progress::MAX_IMPORTS;
use synod_core::command::Op;
use synod_core::kb::{End, Indicator, Kb};
use synod_store::past::IMPORTS;
use synod_term::{Term, shape};

/// The path of rows that come from no file.
const PIPE: &str = "-";

/// The file of an import.
#[derive(Clone)]
pub(super) struct Source {
    name: String,
    path: String,
    /// The id of its facts.
    id: String,
    is_pipe: bool,
}

fn predicate() -> Indicator {
    Indicator::new(IMPORTS, 3)
}

/// Whether one of the files of a space passes a test of its name, its path and its id.
fn any(kb: &Kb, is_it: impl Fn([&str; 3]) -> bool) -> bool {
    kb.predicate(&predicate()).into_iter().flat_map(|it| it.facts_after(None)).any(|(_, fact)| {
        let text = |n| shape::argument(&fact.bytes, n).and_then(shape::predicate);
        is_it([1, 2, 3].map(|n| text(n).map_or("", |it| it.0)))
    })
}

impl Source {
    pub(super) fn new(path: &str, of: &Indicator, id: &str) -> Self {
        let hash = |text: &str| blake3::hash(text.as_bytes()).to_hex()[..32].to_owned();
        let name = format!("{}/{of}", path.rsplit('/').next().unwrap_or(path));
        Self { name: hash(&name), path: hash(path), id: id.to_owned(), is_pipe: path == PIPE }
    }

    /// Whether an import was of this file, as far as is known. Earlier releases have noted none.
    pub(super) fn was_of(&self, kb: &Kb, import: &str) -> bool {
        let may_be_same = !self.is_pipe || self.id == import;
        may_be_same && any(kb, |[_, path, id]| id == import && path == self.path)
            || !any(kb, |[.., id]| id == import)
    }

    /// Whether a file of this name was imported with other facts.
    pub(super) fn has_changed(&self, kb: &Kb) -> bool {
        !self.is_pipe && any(kb, |[name, _, id]| name == self.name && id != self.id)
    }

    /// Returns what notes it, unless the space has done so.
    pub(super) fn note(&self, kb: &Kb) -> Vec<Op> {
        let own = [&*self.name, &*self.path, &*self.id];
        if any(kb, |it| it == own) {
            return Vec::new();
        }
        let all = kb.predicate(&predicate()).filter(|all| all.len() >= MAX_IMPORTS);
        let oldest = all.and_then(|it| it.facts_after(None).next());
        let oldest = oldest.map(|(order, _)| Op::Retract { predicate: predicate(), order });
        let fact = Term::structure(IMPORTS, own.map(Term::atom)).encode().unwrap_or_default();
        oldest.into_iter().chain([Op::Assert { end: End::Last, fact: fact.into() }]).collect()
    }
}
