//! How notes change the agenda of a state. Its entries are stored as facts, so that snapshots and the digest hold them, and
//! are found by an index that is not stored. [`AgendaKeeper`] changes both together. The caller checks a transaction's notes
//! before it has any of them followed, and says when an agent's cursor or letters have changed.

use super::agents::Agents;
use super::fact_store::FactStore;
use super::outcome::Refusal;
use crate::agenda::{
    Agenda, Ended, Head, Held, Instruction, PLANNED, SCHEDULES, SENDER, Trade, author_in, due_at,
    ended_in, predicate,
};
use crate::command::{Op, whole_name};
use crate::kb::{Fact, Kb, Position, key};
use crate::level::Level;
use crate::subject::{Declared, is_sealed};
use bytes::Bytes;
use synod_term::{Term, shape};

/// The index of the agenda, and the only writer of its entries.
#[derive(Clone, Debug, Default)]
pub(super) struct AgendaKeeper {
    agenda: Agenda,
    /// The declarations for which the keys of the agenda are known to be sealed. It only saves a search.
    sealed_for: Declared,
}

impl AgendaKeeper {
    /// Indexes the entries of a restored state.
    pub(super) fn of(kb: &Kb) -> Self {
        let mut agenda = Agenda::default();
        entries(kb).for_each(|(number, fact)| agenda.insert(number, &fact.bytes));
        Self { agenda, ..Self::default() }
    }

    pub(super) fn index(&self) -> &Agenda {
        &self.agenda
    }

    /// Entries are found by their keys as these are stored, and a declaration of subjects changes how a key is stored. So a
    /// key that was proposed before the declaration conflicts. So does a sealed one, until all entries are sealed.
    pub(super) fn check_keys(&mut self, kb: &Kb, level: Level, ops: &[Op]) -> Option<Refusal> {
        if !level.guards_agenda_keys() {
            return None;
        }
        let mut keys = ops.iter().filter_map(|op| match instruction(op)? {
            Instruction::Plan(Head { key, .. }) | Instruction::Cancel(_, key, _) => Some(key),
            _ => None,
        });
        let first = keys.next()?;
        let declared = Some(Declared::of(kb)).filter(|it| !it.is_empty())?;
        let is_by_number = takes_entry(ops);
        let would_miss = |key: &[u8]| match is_sealed(key) {
            true => !is_by_number && self.has_unsealed_entries(kb, level),
            false => declared.is_unsealed_in(key),
        };
        [first].into_iter().chain(keys).any(would_miss).then(conflict)
    }

    /// Whether the key of an entry names a subject that was declared after it, and is not sealed yet.
    pub(super) fn has_unsealed_entries(&mut self, kb: &Kb, level: Level) -> bool {
        let declared = Declared::of(kb);
        if self.sealed_for == declared {
            return false;
        }
        let has_any = entries(kb)
            .any(|(_, it)| Head::of(&it.bytes).is_some_and(|it| declared.is_unsealed_in(it.key)));
        // A level that guards the keys takes no further unsealed entry.
        if !has_any && level.guards_agenda_keys() {
            self.sealed_for = declared;
        }
        has_any
    }

    pub(super) fn follow_note(
        &mut self,
        facts: &mut FactStore,
        agents: &Agents,
        level: Level,
        id: Position,
        note: &Bytes,
    ) {
        let Some(instruction) = Instruction::of(note) else { return };
        match instruction {
            Instruction::Take(number) => self.unplan(facts, Some(number)),
            Instruction::Cancel(owner, key, None) => {
                self.unplan(facts, self.agenda.number_of(owner, key))
            }
            Instruction::Cancel(owner, key, Some(by)) => {
                // Activities have no author, nor have schedules of version 0.3.0.
                let is_own = |stored: Bytes| author_in(&stored).is_none_or(|it| it == by);
                let mut all: Vec<_> = self.agenda.numbers_of(owner, key).collect();
                all.retain(|number| planned(facts.kb(), *number).is_some_and(is_own));
                all.into_iter().for_each(|number| self.unplan(facts, Some(number)));
            }
            Instruction::Handled(owner, at) => self.unplan(facts, self.agenda.ended_at(owner, at)),
            Instruction::Retry(number, due, progress) => {
                if let (Ok(due), Ok(progress)) = (Term::decode(due), Term::decode(progress)) {
                    self.amend(facts, id, number, due, Some(progress));
                }
            }
            Instruction::End(number, has_succeeded) => {
                let ended = Ended { at: Position { n: id.n + 1, ..id }, has_succeeded };
                self.amend(facts, id, number, ended.term(), None);
            }
            Instruction::Plan(head) => self.plan(facts, agents, level, id, &head, note),
        }
    }

    fn plan(
        &mut self,
        facts: &mut FactStore,
        agents: &Agents,
        level: Level,
        id: Position,
        head: &Head<'_>,
        note: &Bytes,
    ) {
        // Other options are no reason to do the same work twice.
        let is_by_work = level.shares_agenda_keys() && head.takes_turns();
        let like = self.agenda.number_like(note).filter(|_| is_by_work);
        let is_pending = |it: &Bytes| ended_in(it).is_none_or(|it| awaits(agents, head.owner, it));
        let mut is_repeated = false;
        for number in self.rivals(level, head) {
            let old = planned(facts.kb(), number).filter(is_pending);
            if old.is_some_and(|it| like == Some(number) || head.repeats(&it)) {
                is_repeated = true;
            } else {
                self.unplan(facts, Some(number));
            }
        }
        if !is_repeated {
            let joined = self.due_of_twin(facts.kb(), head).and_then(|due| due_at(note, due));
            self.add_entry(facts, id, joined.map_or_else(|| note.clone(), Bytes::from));
        }
    }

    /// Returns the numbers of the entries that cannot be pending beside a new one.
    fn rivals(&self, level: Level, head: &Head<'_>) -> Vec<i64> {
        if !level.shares_agenda_keys() || head.replaces() {
            return self.agenda.numbers_of(head.owner, head.key).collect();
        }
        // A schedule of version 0.3.0 does not say whose it is.
        let mut variants = vec![head.variant(), &[]];
        variants.dedup();
        let number = |it| self.agenda.number_of_variant(head.owner, head.key, it);
        variants.into_iter().filter_map(number).collect()
    }

    /// Returns the next time of another agent's schedule with the same event and rule. All agents get the events of both, so
    /// the two have to fire together, as one.
    fn due_of_twin(&self, kb: &Kb, head: &Head<'_>) -> Option<u64> {
        let others = head.recurs().then(|| self.agenda.numbers_of(head.owner, head.key))?;
        others
            .filter_map(|number| planned(kb, number))
            .find_map(|stored| Head::of(&stored).filter(|it| it.rule == head.rule).map(|it| it.due))
    }

    /// Replaces an entry by one with another due time, and perhaps another progress.
    fn amend(
        &mut self,
        facts: &mut FactStore,
        id: Position,
        number: i64,
        due: Term,
        progress: Option<Term>,
    ) {
        let amended = planned(facts.kb(), number).and_then(|stored| {
            let mut entry = Term::decode_spelled(&stored).ok()?;
            let Term::Compound(_, args) = &mut entry else { return None };
            *args.get_mut(2)? = due;
            if let Some(progress) = progress {
                *args.get_mut(5)? = progress;
            }
            entry.encode().ok()
        });
        self.unplan(facts, Some(number));
        if let Some(amended) = amended {
            self.add_entry(facts, id, amended.into());
        }
    }

    /// Makes schedules of an agent's rebuild pending, and gives pending ones to the rebuild.
    pub(super) fn trade_schedules(
        &mut self,
        facts: &mut FactStore,
        agent: &str,
        trades: &[Trade],
        level: Level,
        index: u64,
    ) {
        let (held, id) = (Held::Schedules.owner(agent), Position { index, n: 0 });
        let traded = |trade: &Trade| -> Option<Bytes> {
            let stored = planned(facts.kb(), trade.number)?;
            let owner = if Head::of(&stored)?.owner == SCHEDULES { &*held } else { SCHEDULES };
            let mut entry = Term::decode_spelled(&stored).ok()?;
            let Term::Compound(_, args) = &mut entry else { return None };
            *args.first_mut()? = Term::atom(owner);
            if let Some(due) = trade.due {
                *args.get_mut(2)? = Term::integer(due);
            }
            Some(entry.encode().ok()?.into())
        };
        let entries: Vec<Bytes> = trades.iter().filter_map(traded).collect();
        // All go first, since two with one key take each other's place.
        trades.iter().for_each(|trade| self.unplan(facts, Some(trade.number)));
        for entry in entries {
            let rivals = Head::of(&entry).map(|it| self.rivals(level, &it)).unwrap_or_default();
            rivals.into_iter().for_each(|number| self.unplan(facts, Some(number)));
            self.add_entry(facts, id, entry);
        }
    }

    fn add_entry(&mut self, facts: &mut FactStore, id: Position, bytes: Bytes) {
        let number = facts.add_record(&predicate(), Fact { id, bytes: bytes.clone() });
        self.agenda.insert(number, &bytes);
    }

    /// Removes the activity whose result was the dead letter at a position, which a transaction has handled.
    pub(super) fn handle_dead_result(
        &mut self,
        facts: &mut FactStore,
        agent: &str,
        letter: Position,
    ) {
        self.unplan(facts, self.agenda.ended_at(whole_name(agent), letter));
    }

    /// Removes the activities whose results an agent has passed without a note, such as dead letters that are dropped.
    pub(super) fn remove_passed_results(
        &mut self,
        facts: &mut FactStore,
        agents: &Agents,
        agent: &str,
    ) {
        let agent = whole_name(agent);
        if self.agenda.ended(agent).next().is_none() {
            return;
        }
        let cursor = agents.cursor_of(agent).unwrap_or_default();
        let passed = self.agenda.ended(agent).take_while(|(_, it)| it.at < cursor);
        let over: Vec<_> = passed.filter(|(_, it)| !awaits(agents, agent, *it)).collect();
        over.into_iter().for_each(|(number, _)| self.unplan(facts, Some(number)));
    }

    fn unplan(&mut self, facts: &mut FactStore, number: Option<i64>) {
        let (Some(number), predicate) = (number, predicate()) else { return };
        let Some(fact) = facts.drop_record(&predicate, number) else { return };
        self.agenda.remove(number, &fact.bytes);
    }
}

/// Returns the entry with a number, as it is stored.
pub(super) fn planned(kb: &Kb, number: i64) -> Option<Bytes> {
    Some(kb.predicate(&predicate())?.fact(number)?.bytes)
}

fn entries(kb: &Kb) -> impl Iterator<Item = (i64, Fact)> {
    kb.predicate(&predicate()).into_iter().flat_map(|it| it.facts_after(None))
}

/// Refuses to take an entry that is gone, and to write entries as facts: an activity runs with its agent's permissions.
pub(super) fn check(kb: &Kb, op: &Op) -> Option<Refusal> {
    let written = match op {
        Op::Assert { fact, .. } => shape::predicate(fact)?,
        Op::Retract { predicate, .. } => (&*predicate.name, predicate.arity as usize),
        Op::Emit { .. } => return None,
        Op::Note { note } => {
            use Instruction::{End, Retry, Take};
            let (Take(number) | Retry(number, ..) | End(number, _)) = Instruction::of(note)? else {
                return None;
            };
            return planned(kb, number).is_none().then(conflict);
        }
    };
    (written == (PLANNED, 6)).then_some(Refusal::Malformed)
}

/// Refuses to trade an entry that is gone, or that is no schedule of the space or of an agent's rebuild.
pub(super) fn check_trades(kb: &Kb, agent: &str, trades: &[Trade]) -> Option<Refusal> {
    let held = Held::Schedules.owner(agent);
    trades.iter().find_map(|trade| {
        let Some(stored) = planned(kb, trade.number) else { return Some(conflict()) };
        let is_schedule =
            Head::of(&stored).is_some_and(|it| [SCHEDULES, &held].contains(&it.owner));
        (!is_schedule).then_some(Refusal::Malformed)
    })
}

/// Whether an agent has yet to handle a result, as far as its cursors and dead letters tell.
fn awaits(agents: &Agents, agent: &str, ended: Ended) -> bool {
    match agents.has_letter(agent, ended.at) {
        true => ended.has_succeeded,
        false => agents.cursor_of(agent).is_some_and(|cursor| cursor <= ended.at),
    }
}

/// Returns the sender of a transaction in a session with this label. Only a node that carries out the agenda can take an
/// entry, so nobody else passes for the sender of scheduled events.
pub(super) fn sender_of(label: &str, ops: &[Op]) -> String {
    match label == SENDER && !takes_entry(ops) {
        true => format!("client:{label}"),
        false => label.to_owned(),
    }
}

fn takes_entry(ops: &[Op]) -> bool {
    ops.iter().any(|op| matches!(instruction(op), Some(Instruction::Take(_))))
}

fn instruction(op: &Op) -> Option<Instruction<'_>> {
    if let Op::Note { note } = op { Instruction::of(note) } else { None }
}

fn conflict() -> Refusal {
    Refusal::Conflict(vec![key::whole(&predicate()).0])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::agenda::{Entry, ONCE, taken};

    #[test]
    fn the_index_and_the_stored_entries_change_together() {
        let (mut keeper, mut facts) = (AgendaKeeper::default(), FactStore::default());
        let follow = |keeper: &mut AgendaKeeper, facts: &mut FactStore, note: Term| {
            let note = note.encode().unwrap().into();
            keeper.follow_note(facts, &Agents::default(), Level::FIFTH, Position::default(), &note);
        };
        let key = Term::atom("tick");
        for due in [10, 20] {
            let note = Entry::schedule(key.clone(), due, Term::atom(ONCE)).note();
            follow(&mut keeper, &mut facts, note);
        }
        let [(number, _)] = Vec::from_iter(entries(facts.kb()))[..] else {
            panic!("the second schedule replaces the first")
        };
        let key = key.encode().unwrap();
        assert_eq!(keeper.index().number_of(SCHEDULES, &key), Some(number));
        assert_eq!(AgendaKeeper::of(facts.kb()).index().summaries(), keeper.index().summaries());

        let take = Op::Note { note: taken(number).encode().unwrap().into() };
        assert_eq!(check(facts.kb(), &take), None);
        follow(&mut keeper, &mut facts, taken(number));
        assert_eq!(keeper.index().number_of(SCHEDULES, &key), None);
        assert_eq!(check(facts.kb(), &take), Some(conflict()));
    }
}
