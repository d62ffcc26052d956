//! What is promised of an agent, checked against the log: each event and each watched change is handled once and in order,
//! or is a letter, or lies in a gap that the program is told of, or has no clause in the program of that time.

use super::engine::{WATCHED, is_of_odd_client, is_picky, kills, position_in, throws};
use crate::space::check::Checker;
use crate::space::clients::arguments;
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use synod_agent_core::partitions::Router;
use synod_core::apply::{Change, Effect, Outcome, Partitioning};
use synod_core::command::{Command, LetterNote, Op, Origin, Transaction, split_name};
use synod_core::kb::Position;
use synod_core::time::Time;
use synod_engine_api::frame::Trigger;

#[derive(Debug)]
struct Due {
    at: Position,
    /// Otherwise it is a change, which counts only while the holder watches.
    is_event: bool,
    /// Whether some versions of the program have no clause for it.
    is_optional: bool,
    committed: Time,
}

#[derive(Default)]
pub(crate) struct Oracle {
    /// The changes of the log, up to `last`.
    pub(super) changes: BTreeMap<u64, Arc<Change>>,
    last: u64,
    /// With partitions: the router of the last claim, which knows of no earlier one; whose command is being checked; and the
    /// last position that is handled.
    pub(super) router: Option<Router>,
    layout: synod_core::command::Layout,
    partition: u32,
    newest: Position,
    /// The node of the last claim.
    holder: Option<String>,
    /// Whether its program is one that lacks clauses.
    is_picky: bool,
    watching: BTreeSet<Option<String>>,
    due: VecDeque<Due>,
    letters: BTreeSet<Position>,
    /// What committed handlers have to send, and is not sent yet.
    unsent: BTreeSet<Vec<u8>>,
    /// How often an engine was lost with this trigger in its hands.
    pub(super) deaths: BTreeMap<Position, u32>,
    pub(super) last_timer: Time,
    pub(super) promised: super::agenda::Promised,
}

impl Oracle {
    /// A node has applied commands from an index on.
    pub(crate) fn applied(
        &mut self,
        (now, checker): (Time, &mut Checker),
        first: u64,
        commands: &[(Bytes, Outcome)],
        changes: Vec<Change>,
    ) {
        self.changes.extend(changes.into_iter().map(|change| (change.index, Arc::new(change))));
        let known = self.last;
        for (index, (bytes, outcome)) in (first..).zip(commands).filter(|(index, _)| *index > known)
        {
            self.last = index;
            let command =
                Command::decode(bytes).ok().filter(|_| *outcome == Outcome::Committed(index));
            if let Some(Command::Transact(transaction)) = &command {
                self.promised.committed(now.as_micros(), checker, transaction);
            }
            match command {
                Some(Command::Claim(claim)) if split_name(&claim.agent).1 > 0 => {
                    checker.count("partitions claimed", 1)
                }
                Some(Command::Claim(claim)) => {
                    if claim.layout != self.layout {
                        let is_ahead = self.due.front().is_some_and(|due| due.at < self.newest);
                        checker.count("layouts changed with events ahead", is_ahead.into());
                        self.layout = claim.layout.clone();
                        self.router = Some(Router::new(Partitioning {
                            layout: claim.layout,
                            ..Default::default()
                        }));
                    }
                    self.is_picky = is_picky(claim.program[0]);
                    let is_same = self.holder.replace(claim.node) == self.holder;
                    checker.count(if is_same { "claims by the holder" } else { "takeovers" }, 1);
                }
                Some(Command::Transact(Transaction {
                    origin: Origin::Agent { name, to, letter, .. },
                    ops,
                    ..
                })) => {
                    self.partition = split_name(&name).1;
                    ops.iter().for_each(|op| self.wrote(checker, op, letter));
                    // The model engine gives each letter a run of its own.
                    for (at, letter) in LetterNote::all_in(&ops, index) {
                        self.set_aside(checker, &letter.event, at);
                    }
                    self.pass(to);
                }
                Some(Command::Letter(letter)) => {
                    self.partition = split_name(&letter.agent).1;
                    let at = Position { n: letter.to.n.saturating_sub(1), ..letter.to };
                    self.set_aside(checker, &letter.event, at);
                    self.pass(letter.to);
                }
                _ => self.expect(now, index),
            }
        }
    }

    fn expect(&mut self, committed: Time, index: u64) {
        let change = self.changes.get(&index).filter(|_| self.holder.is_some());
        for (n, effect) in change.into_iter().flat_map(|change| &change.effects) {
            let is_event = match effect {
                _ if effect.is_trigger() => true,
                Effect::Asserted { predicate, .. } | Effect::Retracted { predicate, .. }
                    if &*predicate.name == WATCHED && self.router.is_none() =>
                {
                    false
                }
                _ => continue,
            };
            let is_optional =
                matches!(effect, Effect::Emitted { event } if is_of_odd_client(event));
            self.due.push_back(Due {
                at: Position { index, n: *n },
                is_event,
                is_optional,
                committed,
            });
        }
    }

    fn wrote(&mut self, checker: &mut Checker, op: &Op, letter: Option<Position>) {
        let Op::Assert { fact, .. } = op else { return };
        let (name, args) = arguments(fact).expect("the model writes numbers");
        match (&*name, &args[..]) {
            ("watching", [1]) => drop(self.watching.insert(self.holder.clone())),
            ("watching", _) => drop(self.watching.remove(&self.holder)),
            ("gap", &[from, to]) => {
                self.due.retain(|due| !(from as u64..=to as u64).contains(&due.at.index));
                checker.count("gaps", 1);
            }
            (_, &[index, n]) => {
                let at = Position { index: index as u64, n: n as u32 };
                self.unsent.insert(fact.to_vec());
                if letter.is_some() {
                    assert!(
                        self.letters.remove(&at) && letter == Some(at),
                        "{at} is not {letter:?}"
                    );
                    return checker.count("letters handled", 1);
                }
                checker.count(if self.take(at) { "events handled" } else { "changes handled" }, 1);
            }
            _ => panic!("{name} is written"),
        }
    }

    fn set_aside(&mut self, checker: &mut Checker, trigger: &[u8], position: Position) {
        if let Some(at) = position_in(trigger) {
            let deaths = self.deaths.get(&at).copied().unwrap_or(0);
            assert!(
                deaths >= 3 || throws(at) && !kills(at),
                "{at} is a letter after {deaths} deaths"
            );
            self.take(at);
            self.letters.insert(at);
            checker.count("letters", 1);
        } else if synod_term::shape::predicate(trigger) == Some(("activity", 2)) {
            self.take(position);
        }
    }

    /// Checks that a trigger is the next one. Returns whether it is an event.
    fn take(&mut self, at: Position) -> bool {
        self.pass(at);
        self.newest = self.newest.max(at);
        let due = self.next_before(Position { n: at.n + 1, ..at });
        let due = due.unwrap_or_else(|| panic!("{at} is handled twice, or out of order"));
        assert!(!(due.is_optional && self.is_picky), "{at} has no clause, and reaches an engine");
        assert!(due.is_event || self.watching.contains(&self.holder), "{at} is not watched");
        due.is_event
    }

    /// Checks that nothing before a position is left to handle.
    fn pass(&mut self, to: Position) {
        while let Some(due) = self.next_before(to) {
            assert!(
                due.is_optional && self.is_picky
                    || !due.is_event && !self.watching.contains(&self.holder),
                "{due:?} is passed over"
            );
        }
    }

    fn next_before(&mut self, end: Position) -> Option<Due> {
        let mut before = self.due.iter().take_while(|due| due.at < end);
        let n = before.position(|due| self.partition_of(due.at) == self.partition)?;
        self.due.remove(n)
    }

    fn partition_of(&self, at: Position) -> u32 {
        let (Some(router), change) = (&self.router, &self.changes[&at.index]) else { return 0 };
        let (_, effect) = change.effects.iter().find(|(n, _)| *n == at.n).unwrap();
        router.route(change, at.n, effect).unwrap()
    }

    pub(super) fn check_handled_up_to(&self, index: u64) {
        let first = self.due.iter().find(|due| !due.is_optional);
        assert!(first.is_none_or(|due| due.at.index > index), "{first:?} is taken for handled");
    }

    pub(super) fn sent(&mut self, term: &[u8]) {
        assert!(self.unsent.remove(term), "an effect comes twice, or without its commit");
    }

    /// Returns the first index in a range at which the program's module is taken to be published.
    pub(super) fn module_in(&self, after: u64, last: u64) -> Option<u64> {
        (after + 1..=last)
            .find(|index| index.is_multiple_of(17) && !self.changes.contains_key(index))
    }

    /// Checks a trigger for an engine whose module was current at an index.
    pub(super) fn check_trigger(&mut self, now: Time, trigger: &Trigger, module: u64) {
        if let Some(at) = trigger.position() {
            assert_eq!(at.time, self.changes[&at.index].time);
            assert_eq!(self.module_in(module, at.index), None, "{at:?} meets an old module");
        }
        if let Trigger::Timer { term } = trigger {
            let (_, args) = arguments(&term.clone().into()).expect("it has its time");
            let due = Time::from_micros(args[0] as u64);
            assert!(due <= now, "a timer is early");
            if self.router.is_none() {
                self.check_handled_before(due);
            }
            self.last_timer = now;
        }
    }

    pub(super) fn check_handled_before(&self, time: Time) {
        let late =
            self.due.iter().find(|due| due.is_event && !due.is_optional && due.committed < time);
        assert!(late.is_none(), "{late:?} is not handled, and it is {time}");
    }
}
