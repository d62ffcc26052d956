//! Gives the activities and stored answers of a run to the subjects that the run names after them, as when it checks a new
//! customer before it writes the first fact. An activity is still part of the run's transaction, and is sealed again. An answer is
//! in the log already, and is [tied](synod_core::subject::Tie) to them.

use super::private::{Seal, forgotten};
use super::{Host, asking};
use crate::frame::Ask;
use crate::terms::arguments::encoded;
use crate::terms::errors::Ball;
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use synod_core::agenda::Entry;
use synod_core::subject::KeyId;
use synod_term::Term;

/// What the running handler or goal has stored so far.
#[derive(Debug, Default)]
pub(super) struct Stored {
    activities: Vec<Activity>,
    answers: Vec<Answer>,
}

/// An activity in the running transaction.
#[derive(Debug)]
pub(super) struct Activity {
    /// With its work in the clear.
    pub(super) entry: Entry,
    /// As the transaction has it.
    pub(super) note: Bytes,
    pub(super) sealed_by: BTreeSet<KeyId>,
    /// How many subjects the run had named.
    pub(super) named: usize,
}

/// A private answer of `once_outside/2`.
#[derive(Debug)]
struct Answer {
    key: Term,
    sealed_by: BTreeSet<KeyId>,
    named: usize,
    is_of_this_run: bool,
}

impl Stored {
    pub(super) fn add_activity(&mut self, activity: Activity) {
        self.activities.push(activity);
    }

    /// Notes an answer. `named` is how many subjects this run had named when it sealed the answer, unless an earlier run did that.
    pub(super) fn add_answer(&mut self, key: &Term, ids: BTreeSet<KeyId>, named: Option<usize>) {
        self.answers.push(Answer {
            key: key.clone(),
            sealed_by: ids,
            named: named.unwrap_or(0),
            is_of_this_run: named.is_some(),
        });
    }
}

/// Precedes each commit of a run, and its end.
pub(super) fn settle(host: &mut Host) -> Result<(), Ball> {
    tie_answers(host)?;
    let mut notes = BTreeMap::new();
    for activity in std::mem::take(&mut host.stored.activities) {
        let Activity { mut entry, note, sealed_by, named } = activity;
        let (subjects, _) = host.facts.named.since(named, &entry.key);
        if !subjects.is_empty() {
            let Seal { ring, ids } = Seal::new(&mut host.link, subjects, None, sealed_by)?;
            entry.work = ring.seal_work(&encoded(&entry.work)?, &ids).ok_or_else(forgotten)?;
            notes.insert(note, encoded(&entry.note())?);
        }
    }
    host.facts.replace_notes(&notes)
}

fn tie_answers(host: &mut Host) -> Result<(), Ball> {
    for answer in &mut host.stored.answers {
        let (subjects, are_in_key) = host.facts.named.since(answer.named, &answer.key);
        if !subjects.is_empty() {
            let tie = Ask::TieOutside {
                key: encoded(&answer.key)?.to_vec(),
                sealed_by: answer.sealed_by.iter().map(|it| it.0).collect(),
                subjects,
                // An answer that all runs share, such as an exchange rate, must not collect the subjects of them all.
                is_only_if_untied: !answer.is_of_this_run && !are_in_key,
            };
            asking::ask(&mut host.link, tie)?;
        }
        answer.named = host.facts.named.count();
    }
    Ok(())
}
