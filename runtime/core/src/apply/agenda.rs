//! How notes change the agenda of a state.

use super::{Refusal, State};
use crate::agenda::{Agenda, Instruction, PLANNED, predicate};
use crate::command::Op;
use crate::kb::{End, Fact, Position, key};
use bytes::Bytes;
use synod_term::shape;

impl State {
    /// The index of the pending schedules and activities.
    pub fn agenda(&self) -> &Agenda {
        &self.agenda
    }

    /// Returns the entry of the agenda with a number, as it is stored.
    pub fn planned(&self, number: i64) -> Option<Bytes> {
        Some(self.kb.predicate(&predicate())?.fact(number)?.bytes)
    }

    pub(super) fn index_agenda(&mut self) {
        let all = self.kb.predicate(&predicate()).into_iter().flat_map(|it| it.facts_after(None));
        all.for_each(|(number, fact)| self.agenda.insert(number, &fact.bytes));
    }

    /// Refuses to take an entry that is gone, and to write entries as facts: an activity runs with its agent's permissions.
    pub(super) fn check_agenda(&self, op: &Op) -> Option<Refusal> {
        let written = match op {
            Op::Assert { fact, .. } => shape::predicate(fact)?,
            Op::Retract { predicate, .. } => (&*predicate.name, predicate.arity as usize),
            Op::Emit { .. } => return None,
            Op::Note { note } => {
                let Instruction::Take(number) = Instruction::of(note)? else { return None };
                let conflict = || Refusal::Conflict(vec![key::whole(&predicate()).0]);
                return self.planned(number).is_none().then(conflict);
            }
        };
        (written == (PLANNED, 6)).then_some(Refusal::Malformed)
    }

    pub(super) fn follow_note(&mut self, id: Position, note: &Bytes) {
        match Instruction::of(note) {
            None => {}
            Some(Instruction::Take(number)) => self.unplan(Some(number)),
            Some(Instruction::Cancel(owner, key)) => self.unplan(self.agenda.number_of(owner, key)),
            Some(Instruction::Plan(head)) => {
                let old = self.agenda.number_of(head.owner, head.key);
                if old.and_then(|it| self.planned(it)).is_some_and(|it| head.repeats(&it)) {
                    return;
                }
                self.unplan(old);
                let new = self.kb.assert(&predicate(), End::Last, Fact { id, bytes: note.clone() });
                self.agenda.insert(new, note);
            }
        }
    }

    fn unplan(&mut self, number: Option<i64>) {
        let (Some(number), predicate) = (number, predicate()) else { return };
        let Some(fact) = self.drop_record(&predicate, number) else { return };
        self.agenda.remove(number, &fact.bytes);
    }
}
