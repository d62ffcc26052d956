//! What the nodes of a space keep in it for each other: texts by their keys.
//!
//! An entry is a fact `Name(Key, Before, Text)` that only the equal note writes, so no program or client can forge one.

use crate::command::{Op, REGISTRIES};
use crate::kb::{Indicator, Kb, key};
use crate::level::Level;
use synod_term::{Term, shape};

const FENCE: &str = "$program";

/// A set of entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Registry {
    /// Tokens of the API, by their hashes.
    Tokens,
    /// Deployed programs, by their agents.
    Deployments,
    /// Settings that all members follow, by their names.
    Settings,
}

/// An entry of a [`Registry`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Entry {
    /// Its key.
    pub key: String,
    /// The index at which it was written, or 0 if there is none. A change names that of the entry which it replaces.
    pub index: u64,
    /// Its text. A change without one removes it.
    pub text: String,
}

impl Entry {
    pub(crate) fn of(note: &[u8]) -> Option<Self> {
        let Term::Compound(_, args) = Term::decode(note).ok()? else { return None };
        let [Term::Atom(key), Term::Integer(index), Term::Atom(text)] = &args[..] else {
            return None;
        };
        Some(Self {
            key: key.to_string(),
            index: (*index).try_into().ok()?,
            text: text.to_string(),
        })
    }
}

impl Registry {
    /// All of them.
    pub const ALL: [Self; 3] = [Self::Tokens, Self::Deployments, Self::Settings];

    fn name(self) -> &'static str {
        REGISTRIES[self as usize]
    }

    pub(crate) fn of(predicate: (&str, usize)) -> Option<Self> {
        Self::ALL.into_iter().find(|it| (it.name(), 3) == predicate)
    }

    /// The level from which a space has it.
    pub(crate) fn level(self) -> Level {
        match self {
            Self::Tokens | Self::Deployments => Level::SECOND,
            Self::Settings => Level::THIRD,
        }
    }

    /// The predicate of its facts.
    pub fn predicate(self) -> Indicator {
        Indicator::new(self.name(), 3)
    }

    /// The key that its conflicts name.
    pub fn conflict(self) -> u64 {
        key::whole(&self.predicate()).0
    }

    /// Returns the note that makes a change, unless that is too large. It conflicts if the entry has changed meanwhile.
    pub fn note(self, change: Entry) -> Option<Op> {
        let args = [Term::atom(change.key), Term::integer(change.index), Term::atom(change.text)];
        Some(Op::Note { note: Term::structure(self.name(), args).encode().ok()?.into() })
    }

    /// Returns its entries.
    pub fn entries(self, kb: &Kb) -> Vec<Entry> {
        let facts = kb.predicate(&self.predicate()).into_iter().flat_map(|it| it.facts_after(None));
        facts
            .filter_map(|(_, it)| Some(Entry { index: it.id.index, ..Entry::of(&it.bytes)? }))
            .collect()
    }

    /// Returns the entry with a key.
    pub fn entry(self, kb: &Kb, key: &str) -> Option<Entry> {
        let (order, index) = self.place_of(kb, key)?;
        Some(Entry { index, ..Entry::of(&kb.predicate(&self.predicate())?.fact(order)?.bytes)? })
    }

    /// Returns the clause order and the index of an entry.
    pub(crate) fn place_of(self, kb: &Kb, key: &str) -> Option<(i64, u64)> {
        let mut facts = kb.predicate(&self.predicate())?.facts_after(None);
        facts
            .find(|(_, it)| atom(&it.bytes, 1) == Some(key))
            .map(|(order, it)| (order, it.id.index))
    }

    /// Returns a value that changes whenever an entry does.
    pub fn stamp(self, kb: &Kb) -> (usize, i64) {
        kb.predicate(&self.predicate()).map_or((0, 0), |it| (it.len(), it.ends().1))
    }
}

/// Returns the note with which a transaction conflicts if a deployment has replaced the program that made it.
pub fn fence(agent: &str, program: &[u8; 32]) -> Op {
    let note = Term::structure(FENCE, [Term::atom(agent), Term::Integer(short(program))]);
    Op::Note { note: note.encode().unwrap_or_default().into() }
}

/// Returns the agent and the [`short`] hash in such a note.
pub(crate) fn fence_in(note: &[u8]) -> Option<(&str, i64)> {
    let hash = shape::argument(note, 2).filter(|_| shape::predicate(note) == Some((FENCE, 2)))?;
    let Term::Integer(hash) = Term::decode(hash).ok()? else { return None };
    Some((atom(note, 1)?, hash))
}

/// Takes both ends of a hash, since its end names the engine.
pub(crate) fn short(program: &[u8; 32]) -> i64 {
    i64::from_be_bytes(std::array::from_fn(|n| program[n] ^ program[24 + n]))
}

fn atom(term: &[u8], n: usize) -> Option<&str> {
    Some(shape::predicate(shape::argument(term, n)?)?.0)
}
