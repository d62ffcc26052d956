//! Which subjects each run of a command has touched, and so which keys seal its note.
//!
//! A command does not tell that: it has neither triggers nor retracted facts, its handlers have no bounds, and writes that
//! cancel out are gone. So the engine lists those subjects in a last item of what the run took, which the node removes.

use super::declared::Declared;
use super::ring::KeyId;
use super::runs::user_subject;
use super::seal::{Subjects, outer_key};
use crate::command::Op;
use crate::runs::{Input, RunNote, Work, user_in};
use bytes::Bytes;
use std::collections::BTreeSet;
use synod_term::Term;

/// The functor of the item `'$about'([s(Subject), …])`.
const ABOUT: &str = "$about";

impl Declared {
    /// Lists the subjects of a run in its note, if that has a record. `touched` returns its trigger and its writes, encoded.
    pub fn list_in(&self, run: &mut RunNote, touched: impl FnOnce() -> Vec<Bytes>) {
        if self.is_empty() || !run.has_record() {
            return;
        }
        let mut subjects = BTreeSet::new();
        for term in touched().iter().flat_map(|term| Term::decode_spelled(term)) {
            self.each_subject(&term, |subject| subjects.extend(subject.encode()));
        }
        if !subjects.is_empty() {
            // A bare list of atoms with one letter would be a text.
            let subjects = subjects.iter().flat_map(|it| Term::decode(it));
            let subjects = Term::list(subjects.map(|it| Term::structure("s", [it])).collect());
            let items = run.taken.parts().cloned().chain([Term::structure(ABOUT, [subjects])]);
            run.taken = Term::list(items.collect());
        }
    }
}

impl Subjects {
    /// Seals the notes of runs among the operations of a command. The others may be sealed already. `is_overtaken` if a key
    /// was destroyed since the runs began.
    ///
    /// This adds no reads: if a key is destroyed before the commit, the record is lost, as it would be a moment later.
    pub fn seal_runs(&self, ops: &mut [Op], is_overtaken: bool) {
        // A subject that is forgotten during a run gets a new key, which would keep readable what the run knew. Its first key
        // is destroyed, so with that one the record is erased at once.
        let first_keys = self.keys.only([]);
        let key_for = |it: &[u8]| if is_overtaken { &first_keys } else { &self.keys }.id_of(it);
        let mut notes = Vec::new();
        for op in ops {
            let Op::Note { note } = op else { continue };
            let Some(mut run) = RunNote::decode(note) else {
                notes.push(note.clone());
                continue;
            };
            let mut ids = BTreeSet::<KeyId>::new();
            self.each_touched(&mut run, std::mem::take(&mut notes), |subject| {
                ids.extend(outer_key(subject).or_else(|| Some(key_for(&subject.encode().ok()?))));
            });
            let user = user_in(&run.caller).map(|name| key_for(&user_subject(name)));
            if let Some(sealed) = self.keys.seal_run(run, user, ids) {
                *note = sealed;
            }
        }
    }

    /// Takes the list of subjects out of a run. Passes these to a function, and those that its record names. `notes` are the
    /// other notes since the run before.
    fn each_touched(&self, run: &mut RunNote, notes: Vec<Bytes>, mut with: impl FnMut(&Term)) {
        if self.declared.is_empty() || !run.has_record() {
            return;
        }
        if let Term::List(items) = &mut run.taken
            && let Some(about) = items.pop_if(|it| it.predicate() == Some((ABOUT, 1)))
        {
            about.parts().flat_map(Term::parts).flat_map(Term::parts).for_each(&mut with);
            run.taken = Term::list(std::mem::take(items));
        }
        self.declared.each_subject(&run.taken, &mut with);
        if let Input::Recorded(input) = &run.input {
            self.declared.each_subject(input, &mut with);
        }
        // The engine does not know the key of an activity, which is in the result before the writes of its goal.
        if matches!(run.work, Work::Call(_) | Work::Goal(_)) {
            for note in notes.iter().flat_map(|note| Term::decode_spelled(note)) {
                self.declared.each_subject(&note, &mut with);
            }
        }
    }
}
