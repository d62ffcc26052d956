//! Applies a transaction: the sessions or the agents check its origin, the other parts check what it has read and would
//! write, and only then is anything written. The order of the checks decides which refusal a transaction gets. Refusals are
//! stored, so all replicas must use the same order.

use super::agents::CursorMove;
use super::chain::Chain;
use super::outcome::{Outcome, Refusal, bound};
use super::{State, agenda, records};
use crate::change::{Change, Effect};
use crate::command::{ClientNumber, LetterNote, Op, Origin, RangeRead, Transaction, whole_name};
use crate::kb::{Fact, Indicator, Position};
use crate::subject::{FORGOTTEN, subjects_of_work, work_key};
use bytes::Bytes;

impl State {
    pub(super) fn transact(&mut self, transaction: &Transaction) -> (Outcome, Option<Change>) {
        match transaction.origin {
            Origin::Session { id, seq, acked } => {
                self.transact_once(&[ClientNumber { id, seq, acked }], transaction)
            }
            Origin::Sessions(ref numbers) => self.transact_once(numbers, transaction),
            Origin::Agent { ref name, epoch, seq, from, to, record: _, letter } => {
                let command = CursorMove { agent: name, epoch, seq, from, to };
                if let Some(outcome) = self.agents.check(&command, self.index()) {
                    return (outcome, None);
                }
                let (outcome, change) = match letter {
                    Some(letter) if !self.agents.has_letter(name, letter) => {
                        (self.refused(Refusal::NoLetter), None)
                    }
                    _ => self.validate_and_write(transaction),
                };
                self.agents.settle(&command, letter, &outcome);
                self.agenda.remove_passed_results(&mut self.facts, &self.agents, name);
                (outcome, change)
            }
        }
    }

    /// Applies a transaction, unless it was applied before under these numbers.
    fn transact_once(
        &mut self,
        numbers: &[ClientNumber],
        transaction: &Transaction,
    ) -> (Outcome, Option<Change>) {
        if let Some(outcome) = self.sessions.check(numbers, self.index()) {
            return (outcome, None);
        }
        let (outcome, change) = self.validate_and_write(transaction);
        self.sessions.settle(numbers, &outcome, &transaction.on_commit.answers);
        (outcome, change)
    }

    fn validate_and_write(&mut self, transaction: &Transaction) -> (Outcome, Option<Change>) {
        if let Some(refusal) = self.validate(transaction) {
            return (self.refused(refusal), None);
        }
        let Chain { index, time, .. } = self.place;
        if let Some(id) = transaction.on_commit.ends {
            self.reservations.unreserve(id, index);
        }
        if let Origin::Agent { name, letter, .. } = &transaction.origin {
            letter.iter().for_each(|it| self.agenda.handle_dead_result(&mut self.facts, name, *it));
            self.agents.add_noted_letters(name, &transaction.ops, index);
        }
        if self.skips_changes {
            for (n, op) in (0..).zip(&transaction.ops) {
                self.write(n, op);
            }
            return (Outcome::Committed(index), None);
        }
        let by = match &transaction.origin {
            Origin::Agent { name, .. } => Some(whole_name(name).to_owned()),
            origin => {
                let session = origin.session().and_then(|id| self.session(id));
                session.map(|session| agenda::sender_of(&session.label, &transaction.ops))
            }
        };
        let mut effects = Vec::with_capacity(transaction.ops.len());
        for (n, op) in (0..).zip(&transaction.ops) {
            effects.extend(self.write(n, op).map(|effect| (n, effect)));
        }
        let is_by_agent = matches!(transaction.origin, Origin::Agent { .. });
        let change = Change { index, time, by: by.unwrap_or_default(), is_by_agent, effects };
        (Outcome::Committed(index), (!change.effects.is_empty()).then_some(change))
    }

    /// Returns the reason why a transaction must be refused, if there is one.
    fn validate(&mut self, transaction: &Transaction) -> Option<Refusal> {
        let (Transaction { version, ops, .. }, index, level) =
            (transaction, self.index(), self.level());
        if *version >= index {
            return Some(Refusal::Malformed);
        }
        if self.conflicts.is_too_old(transaction) {
            return Some(Refusal::TooOld);
        }
        let written = ops.iter().filter_map(|op| match op {
            Op::Assert { fact, .. } => Indicator::of(fact),
            Op::Retract { .. } | Op::Emit { .. } | Op::Note { .. } => None,
        });
        if !self.facts.has_room_for(ops.len(), written) {
            return Some(Refusal::Full(bound::PREDICATES));
        }
        let facts = &mut self.facts;
        let check_op = |op| {
            agenda::check(facts.kb(), op).or_else(|| records::check(facts, &self.agents, level, op))
        };
        (ops.iter().find_map(check_op))
            .or_else(|| self.conflicts.check_migrated(facts.kb(), level, transaction))
            .or_else(|| self.guards.check(facts.kb(), level, transaction))
            .or_else(|| self.agenda.check_keys(facts.kb(), level, ops))
            .or_else(|| self.conflicts.check(facts, transaction, index))
    }

    /// Carries out an operation. If a transaction retracts a fact twice, the second time has no effect.
    pub(super) fn write(&mut self, n: u32, op: &Op) -> Option<Effect> {
        let Chain { index, time, .. } = self.place;
        if self.level().tracks_work_of_subjects() {
            subjects_of_work(op)
                .into_iter()
                .for_each(|id| self.conflicts.raise(work_key(id), index));
        }
        match op {
            Op::Emit { event } => Some(Effect::Emitted { event: Bytes::copy_from_slice(event) }),
            Op::Note { note } if RangeRead::is_one(note) || LetterNote::is_one(note) => None,
            Op::Note { note } => {
                let timed = crate::agenda::with_due_time(note, time);
                let note = timed.map_or_else(|| Bytes::copy_from_slice(note), Bytes::from);
                let (id, level) = (Position { index, n }, self.level());
                self.agenda.follow_note(&mut self.facts, &self.agents, level, id, &note);
                records::follow(&mut self.facts, level, time, id, &note);
                Some(Effect::Noted { note })
            }
            Op::Assert { end, fact } => {
                // Decoding has rejected facts that are neither atoms nor compounds.
                let predicate = self.facts.predicate_of(fact)?;
                self.guards.note_write(&predicate);
                if &*predicate.name == FORGOTTEN {
                    // Any of them may tell of the subject.
                    self.sessions.drop_answers();
                }
                // A copy, since a slice would keep the whole log record in memory.
                let fact = Bytes::copy_from_slice(fact);
                let reported = (!self.skips_changes).then(|| fact.clone());
                let new = Fact { id: Position { index, n }, bytes: fact };
                let raise = |key| self.conflicts.raise(key, index);
                let order = self.facts.assert(&predicate, *end, new, raise);
                reported.map(|fact| Effect::Asserted { predicate, order, fact })
            }
            Op::Retract { predicate, order } => {
                let raise = |key| self.conflicts.raise(key, index);
                let fact = self.facts.retract(predicate, *order, raise)?;
                self.guards.note_write(predicate);
                let predicate = predicate.clone();
                Some(Effect::Retracted { predicate, order: *order, fact: fact.bytes })
            }
        }
    }
}
