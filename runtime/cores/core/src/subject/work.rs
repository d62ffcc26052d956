//! Work that is added for a subject: an event, a schedule or an activity. It would be lost with the subject's key. So from the
//! fifth level on it raises the version of a key, which whoever forgets the subject reads.

use super::declared::is_sealed;
use super::private::{OWN_KEY, may_be_private, private_keys};
use super::ring::KeyId;
use super::seal::outer_key;
use crate::agenda::owner_in;
use crate::command::Op;
use crate::kb::key::{Key, key_of_hash};
use std::collections::BTreeSet;
use synod_term::Term;

/// Returns the key that new work for a subject writes.
pub fn work_key(subject: KeyId) -> Key {
    key_of_hash(blake3::hash(&[&b"work of a subject"[..], &subject.0.to_be_bytes()].concat()))
}

/// Returns the subjects for which an operation adds work. That needs none of their keys.
pub(crate) fn subjects_of_work(op: &Op) -> BTreeSet<KeyId> {
    let work = match op {
        Op::Emit { event } => Some(event),
        Op::Note { note } => owner_in(note).map(|_| note),
        Op::Assert { .. } | Op::Retract { .. } => None,
    };
    let work = work.filter(|it| is_sealed(it) || may_be_private(it));
    let work = work.and_then(|it| Term::decode_spelled(it).ok());
    let (mut ids, mut open) = (BTreeSet::new(), Vec::from_iter(&work));
    while let Some(part) = open.pop() {
        ids.extend(outer_key(part).into_iter().chain(private_keys(part).into_iter().flatten()));
        open.extend(part.parts());
    }
    ids.remove(&OWN_KEY);
    ids
}

#[cfg(test)]
mod tests {
    use super::super::tests::{subjects, term};
    use super::*;
    use crate::agenda::{Entry, ONCE};

    #[test]
    fn events_and_activities_name_their_subjects() {
        let subjects = subjects();
        let [erika, max] = ["erika", "max"].map(|it| subjects.keys.id_of(&term(it)));
        let event = subjects.seal_event(&term("all([paid(erika, max, 1)])"), &mut BTreeSet::new());
        let event = event.unwrap().unwrap();
        assert_eq!(subjects_of_work(&Op::Emit { event: event.clone() }), [erika, max].into());
        assert_eq!(subjects_of_work(&Op::Note { note: event }), [].into());
        let work = subjects.keys.seal_work(&term("mail"), &[OWN_KEY, max].into()).unwrap();
        let entry = Entry { work, ..Entry::schedule(Term::atom("key"), 0, Term::atom(ONCE)) };
        let note = entry.note().encode().unwrap().into();
        assert_eq!(subjects_of_work(&Op::Note { note }), [max].into());
    }
}
