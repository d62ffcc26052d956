//! Seals the activities that a run has started before it wrote the first fact of their subject. The engine could not know
//! that subject yet, but the transaction shows it.

use super::declared::is_sealed;
use super::private::private_keys;
use super::ring::KeyId;
use super::seal::{SealError, Subjects, find_keys};
use crate::agenda::{Entry, has_schedules, owner_in, workflow_in};
use crate::command::{Op, Transaction};
use std::collections::BTreeSet;
use synod_term::{Term, shape};

impl Subjects {
    /// Seals the work of each activity that names a subject of the transaction's facts, which are sealed already. Returns
    /// whether there was any. The result needs the fifth level.
    ///
    /// # Errors
    /// If a sealed term would exceed the limits of terms.
    pub fn seal_activities(&self, transaction: &mut Transaction) -> Result<bool, SealError> {
        let mut written = BTreeSet::new();
        if transaction.ops.iter().any(|op| matches!(op, Op::Note { note } if is_activity(note))) {
            for op in &transaction.ops {
                if let Op::Assert { fact, .. } = op {
                    find_keys(fact, &mut written);
                }
            }
        }
        let mut is_changed = false;
        for op in transaction.ops.iter_mut().filter(|_| !written.is_empty()) {
            let Op::Note { note } = op else { continue };
            let entry = is_activity(note).then(|| Entry::decode(note)).flatten();
            let Some(mut entry) = entry else { continue };
            if let Some(work) = self.sealed_work(&entry, &written)? {
                entry.work = work;
                *note = entry.note().encode()?.into();
                is_changed = true;
            }
        }
        Ok(is_changed)
    }

    /// Returns the work under the keys that it has, and those of the written subjects that it names. `None` if these add nothing.
    fn sealed_work(
        &self,
        entry: &Entry,
        written: &BTreeSet<KeyId>,
    ) -> Result<Option<Term>, SealError> {
        let before = private_keys(&entry.work).unwrap_or_default();
        let opened = self.keys.open_private(&entry.work);
        let Some(work) = opened.as_ref().or(before.is_empty().then_some(&entry.work)) else {
            return Ok(None);
        };
        // A number among the arguments is more often an amount than a subject.
        let mut candidates: Vec<&Term> =
            work.parts().filter(|it| !matches!(it, Term::Integer(_))).collect();
        let mut open = vec![&entry.key];
        while let Some(term) = open.pop() {
            open.extend(term.parts());
            candidates.push(term);
        }
        let named = candidates.iter().filter_map(|it| Some(self.keys.id_of(&it.encode().ok()?)));
        let ids: BTreeSet<KeyId> =
            named.filter(|id| written.contains(id)).chain(before.iter().copied()).collect();
        if ids == before {
            return Ok(None);
        }
        self.keys.seal_work(&work.encode()?, &ids).map(Some).ok_or(SealError::NoKeys)
    }
}

/// Whether a note starts an activity. Those of workflows, and those with a sealed key, go with the subjects of their keys.
fn is_activity(note: &[u8]) -> bool {
    owner_in(note).is_some_and(|it| !has_schedules(it))
        && shape::argument(note, 2).is_some_and(|key| !is_sealed(key) && workflow_in(key).is_none())
}

#[cfg(test)]
mod tests {
    use super::super::tests::{sealed, subjects, term};
    use super::*;
    use crate::command::Origin;
    use crate::kb::End;

    #[test]
    fn an_activity_goes_with_the_written_subjects_that_it_names() {
        let subjects = subjects();
        let decoded = |text: &str| Term::decode_spelled(&term(text)).unwrap();
        let keys = |names: &[&str]| names.iter().map(|it| subjects.keys.id_of(&term(it))).collect();
        let of_max = subjects.keys.seal_work(&term("mail(erika)"), &keys(&["max"])).unwrap();
        for (key, work, sealing) in [
            ("mail(erika)", decoded("send(\"Erika\")"), &["erika"][..]),
            ("k", decoded("mail(erika, 17)"), &["erika"]),
            ("mail([17])", decoded("send"), &["17"]),
            ("k", of_max, &["erika", "max"]),
            ("mail(max)", decoded("send(17)"), &[]),
        ] {
            let entry = Entry {
                owner: "shop".into(),
                work,
                ..Entry::schedule(decoded(key), 5, Term::atom("once"))
            };
            let written = ["person(erika, a, b)", "person(17, a, b)"]
                .map(|it| Op::Assert { end: End::Last, fact: sealed(&subjects, &term(it)) });
            let note = Op::Note { note: entry.note().encode().unwrap().into() };
            let origin = Origin::Session { id: 1, seq: 1, acked: 0 };
            let ops = [note].into_iter().chain(written).collect();
            let mut transaction = Transaction::new(origin, 1, Vec::new(), ops);
            assert_eq!(
                subjects.seal_activities(&mut transaction),
                Ok(!sealing.is_empty()),
                "{key}"
            );
            assert_eq!(subjects.seal_activities(&mut transaction), Ok(false));
            let Op::Note { note } = &transaction.ops[0] else { unreachable!() };
            let work = Entry::decode(note).unwrap().work;
            assert_eq!(private_keys(&work).unwrap_or_default(), keys(sealing), "{key}");
        }
    }
}
