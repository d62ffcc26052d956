//! Opens what a space's history says of subjects, for people who read it.

use crate::files::SUBJECT_KEYS;
use bytes::Bytes;
use std::path::Path;
use std::sync::Arc;
use synod_api::json::text_in;
use synod_core::subject::{Opened, Subjects};
use synod_term::Term;

/// What stands for a term about a subject whose key is destroyed.
pub const FORGOTTEN: &str = "forgotten";

/// The subjects of a space, if this node has their keys.
#[derive(Clone, Debug, Default)]
pub(super) struct Opener {
    subjects: Option<Arc<Subjects>>,
    /// Whether terms are shown for SWI-Prolog.
    pub(super) is_spelled: bool,
}

/// Reads the subjects of the space in a folder, if their keys are there.
pub fn subjects_of(folder: &Path) -> Option<Arc<Subjects>> {
    let bytes = std::fs::read(folder.join(SUBJECT_KEYS)).ok()?;
    Subjects::decode(&bytes).ok().map(Arc::new)
}

impl Opener {
    /// Reads the keys in a space's folder. Without them, terms are shown as they are stored.
    pub(super) fn of_folder(folder: &Path) -> Self {
        Self { subjects: subjects_of(folder), is_spelled: false }
    }

    /// Uses keys that are in memory.
    pub(super) fn of(subjects: Arc<Subjects>) -> Self {
        Self {
            subjects: Some(subjects).filter(|subjects| !subjects.keys.is_missing()),
            is_spelled: false,
        }
    }

    /// Returns a term as it was written. `None` if it is lost with a forgotten subject.
    pub(super) fn open(&self, term: &Bytes) -> Option<Bytes> {
        self.subjects.as_ref().map_or(Opened::Same, |subjects| subjects.open_event(term)).of(term)
    }

    /// Returns a term as text. What stands around a forgotten part is shown, since it is still in the log.
    pub(super) fn shown(&self, term: &Bytes) -> String {
        let remains = || self.subjects.as_ref()?.remains(term, &Term::atom(FORGOTTEN));
        self.open(term)
            .or_else(remains)
            .map_or_else(|| FORGOTTEN.to_owned(), |term| text_in(&term, self.is_spelled))
    }

    /// Returns the reason in a letter as it was written.
    pub(super) fn reason(&self, reason: String) -> String {
        match &self.subjects {
            Some(subjects) => subjects.open_text(&reason).unwrap_or_else(|| FORGOTTEN.to_owned()),
            None => reason,
        }
    }

    /// Returns a call with its subjects as they stand in facts.
    pub(super) fn call(&self, call: &Bytes) -> Bytes {
        let sealed = self.subjects.as_ref().and_then(|subjects| {
            let call = Term::decode(call).ok()?;
            subjects.seal_call(&call)?.encode().ok()
        });
        sealed.map_or_else(|| call.clone(), Bytes::from)
    }
}

/// A term in one line, for people.
pub(super) fn shown(bytes: &[u8]) -> String {
    match Term::decode_spelled(bytes) {
        Ok(term) => term.to_string(),
        // Leaders check terms, so this should not happen.
        Err(e) => format!("<no term: {e}>"),
    }
}
