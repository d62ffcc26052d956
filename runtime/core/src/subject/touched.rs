//! Which subjects each run of a command has touched, and so which keys seal its note.

use super::declared::is_sealed;
use super::ring::KeyId;
use super::runs::user_subject;
use super::seal::{Subjects, outer_key};
use crate::command::Op;
use crate::runs::{Input, RunNote, Work, user_in};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use synod_term::Term;

/// What the operations of a command do not tell of its runs.
pub struct Circumstances<'a> {
    /// The retracted facts that name subjects, as they are stored, by the numbers of their operations.
    pub retracted: &'a BTreeMap<usize, Bytes>,
    /// Returns the keys of the subjects in the trigger of a run.
    pub of_trigger: &'a dyn Fn(&Work) -> BTreeSet<KeyId>,
    /// Whether a key was destroyed since the runs began.
    pub is_overtaken: bool,
}

impl Subjects {
    /// Seals the notes of runs among the operations of a command. The others may be sealed already.
    ///
    /// This adds no reads: if a key is destroyed before the commit, the record is lost, as it would be a moment later.
    pub fn seal_runs(&self, ops: &mut [Op], known: &Circumstances<'_>) {
        let find = |term: &Term, ids: &mut _| self.find_touched(term, known.is_overtaken, ids);
        let (mut runs, mut written) = (Vec::new(), BTreeSet::new());
        for (n, op) in ops.iter().enumerate() {
            let term = match op {
                Op::Note { note } if RunNote::is_one(note) => {
                    let ids = std::mem::take(&mut written);
                    runs.extend(RunNote::decode(note).map(|run| (n, run, ids)));
                    continue;
                }
                _ if self.declared.is_empty() => continue,
                Op::Assert { fact: term, .. }
                | Op::Emit { event: term }
                | Op::Note { note: term } => Some(term),
                Op::Retract { .. } => known.retracted.get(&n),
            };
            if let Some(Ok(term)) = term.map(|term| Term::decode_spelled(term)) {
                find(&term, &mut written);
            }
        }
        // An entangled run has taken a write of some earlier one out of the command.
        let entangled = runs.iter().rposition(|(_, run, _)| run.is_entangled).map_or(0, |n| n + 1);
        let shared: BTreeSet<_> = runs[..entangled].iter().flat_map(|it| &it.2).copied().collect();
        for (nth, (n, run, mut ids)) in runs.into_iter().enumerate() {
            if run.has_record() && !self.declared.is_empty() {
                if nth < entangled {
                    ids.clone_from(&shared);
                }
                ids.extend((known.of_trigger)(&run.work));
                find(&run.taken, &mut ids);
                if let Input::Recorded(input) = &run.input {
                    find(input, &mut ids);
                }
            }
            let user = user_in(&run.caller).map(user_subject);
            let user = user.map(|user| self.key_for(&user, known.is_overtaken));
            if let Some(note) = self.keys.seal_run(run, user, ids) {
                ops[n] = Op::Note { note };
            }
        }
    }

    /// Returns the keys of the subjects that an encoded term names, whether it is sealed or not.
    pub fn touched_by(&self, term: &[u8]) -> BTreeSet<KeyId> {
        let mut found = BTreeSet::new();
        if (is_sealed(term) || !self.declared.is_empty())
            && let Ok(term) = Term::decode_spelled(term)
        {
            self.find_touched(&term, false, &mut found);
        }
        found
    }

    fn find_touched(&self, term: &Term, is_overtaken: bool, found: &mut BTreeSet<KeyId>) {
        self.declared.each_subject(term, |subject| {
            let of_plain = || Some(self.key_for(&subject.encode().ok()?, is_overtaken));
            found.extend(outer_key(subject).or_else(of_plain));
        });
    }

    /// Returns the key for a record about a subject. One that is forgotten during the run would get a new key, which kept
    /// readable what the run knew. Its first key is destroyed, so the record is erased at once.
    fn key_for(&self, subject: &[u8], is_overtaken: bool) -> KeyId {
        if is_overtaken { self.keys.only([]).id_of(subject) } else { self.keys.id_of(subject) }
    }
}
