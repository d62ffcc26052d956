//! The virtual clock of a program's test, with the schedules, timers, activities and broadcasts that are pending in it.

use super::request::AgendaRequest as R;
use super::test_actors::{Thing, Uses};
use crate::activity::{Policy, micros};
use crate::frame::Effect;
use crate::terms::arguments::{arguments, index, number};
use crate::terms::errors::{self, Ball};
use std::collections::BTreeMap;
use synod_calendar::When;
use synod_core::agenda::{BY_DECLARATION, Entry, ONCE, SCHEDULES, WORKFLOW};
use synod_term::Term;

/// 2026-01-01T00:00:00Z.
const BEGINNING: u64 = 1_767_225_600_000_000;
/// The owner of timers, which is the name of no agent.
const TIMERS: &str = "\0";
/// The owner of the events that the test has not delivered.
const BROADCASTS: &str = "\0\0";
/// Where these events stand, behind all times: those of the program, and those that wake workflows.
const UNDELIVERED: u64 = u64::MAX - 1;
const WAKES: u64 = u64::MAX;

/// When an entry is due, and its number, which orders it among others of that time.
type Place = (u64, usize);

#[derive(Debug, Default)]
pub(super) struct TestAgenda {
    elapsed: u64,
    /// How many entries there have been, and how many events the program has been given.
    added: usize,
    events: u64,
    entries: BTreeMap<Place, Entry>,
    /// What was at each place before it changed.
    undo: Vec<(Place, Option<Entry>)>,
    /// What has been used beside facts, since a search has last asked.
    pub(super) uses: Uses,
}

impl TestAgenda {
    /// Returns the agenda at the beginning of a test, given the times and events of the declared schedules.
    pub(super) fn with_declared(schedules: &[[Term; 2]]) -> Self {
        let mut agenda = Self::default();
        for [rule, event] in schedules {
            if let Some(due) = When::read(rule).ok().and_then(|it| it.first(BEGINNING)) {
                let entry = Entry::schedule(event.clone(), due, rule.clone());
                agenda.add(Entry { progress: Term::atom(BY_DECLARATION), ..entry });
            }
        }
        agenda
    }

    pub(super) fn now(&self) -> u64 {
        BEGINNING + self.elapsed
    }

    /// Returns a copy that cannot be rolled back.
    pub(super) fn snapshot(&self) -> Self {
        Self { entries: self.entries.clone(), undo: Vec::new(), uses: Uses::default(), ..*self }
    }

    /// Keeps an event until the test delivers it.
    pub(super) fn broadcast(&mut self, event: &Term) {
        let entry = Entry::schedule(event.clone(), 0, Term::atom(ONCE));
        let queue = if is_of_workflow(event) { WAKES } else { UNDELIVERED };
        self.add_at(queue, Entry { owner: BROADCASTS.to_owned(), ..entry });
    }

    /// Plans or cancels an entry as a space does.
    pub(super) fn set(&mut self, owner: &str, key: &Term, new: Option<Entry>) {
        self.note_change(key);
        let is_it = |it: &Entry| it.owner == owner && has_key(it, key);
        if let Some(new) = new.as_ref().filter(|it| is_activity(it) && !is_of_workflow(key)) {
            let is_same = |it: &Entry| is_it(it) && is_equal(&it.work, &new.work);
            if Policy::read(&new.rule).is_some_and(|it| it.replaces) {
                self.remove(|it| is_it(it) && !is_same(it));
            }
            if !self.entries.values().any(is_same) {
                self.add(new.clone());
            }
            return;
        }
        if let Some(new) = new.as_ref().filter(|it| repeats(it))
            && self
                .entries
                .range(..(UNDELIVERED, 0))
                .any(|(_, it)| is_it(it) && (&it.rule, &it.work) == (&new.rule, &new.work))
        {
            return;
        }
        self.remove(is_it);
        new.into_iter().for_each(|new| self.add(new));
    }

    /// Follows an effect, if it is about timers.
    pub(super) fn follow(&mut self, effect: &Effect) {
        let goal = effect.goal().unwrap_or(Term::EMPTY);
        let (delay, rule, key) = match (effect, arguments(&goal)) {
            (Effect::After { micros, .. }, [_, key]) => (micros, Term::atom(ONCE), key),
            (Effect::Every { micros, .. }, [period, key]) => {
                self.remove(|it| it.owner == TIMERS && has_key(it, key) && repeats(it));
                (micros, Term::structure("every", [period.clone()]), key)
            }
            (Effect::Cancel { .. }, [key]) => return self.set(TIMERS, key, None),
            _ => return,
        };
        self.note_change(key);
        let timer = Entry::schedule(key.clone(), self.now() + delay, rule);
        self.add(Entry { owner: TIMERS.to_owned(), ..timer });
    }

    /// Answers a request of `library(synod_test)`.
    pub(super) fn answer(&mut self, request: R<'_>) -> Result<Term, Ball> {
        let none = || Term::atom("none");
        Ok(match request {
            R::After(seconds) => {
                let delay =
                    micros(seconds).ok_or_else(|| errors::domain("seconds", seconds.clone()));
                Term::integer(self.now().saturating_add(delay?).min(UNDELIVERED - 1))
            }
            R::Next(until) => self.next(number(until)?).unwrap_or_else(none),
            R::Broadcast => self.take_first(UNDELIVERED).unwrap_or_else(none),
            R::Wake => self.take_first(WAKES).unwrap_or_else(none),
            R::Pending => {
                self.uses.reads.extend([Thing::Agenda, Thing::Clock]);
                let planned = self.entries.range(..(UNDELIVERED, 0));
                let own =
                    planned.filter(|(_, it)| it.progress.predicate() != Some((BY_DECLARATION, 0)));
                Term::List(own.map(listed).collect())
            }
            R::Conditions => {
                let is_until = |it: &Entry| {
                    arguments(&it.key).get(2).and_then(Term::predicate) == Some(("$until", 2))
                };
                Term::List(
                    self.entries
                        .iter()
                        .filter(|(_, it)| is_of_workflow(&it.key) && is_until(it))
                        .map(listed)
                        .collect(),
                )
            }
            R::Entries => Term::List(self.entries.iter().map(listed).collect()),
            // Replies the highest number so far, which is that of the next occurrence if the entry recurs.
            R::Take(wanted, time) => {
                let wanted = index(wanted)?;
                self.advance(number(time)?);
                if let Some(place) = self.entries.keys().find(|it| it.1 == wanted).copied() {
                    self.take(place);
                }
                Term::integer(self.added)
            }
            R::ReadsClock => {
                self.uses.reads.insert(Thing::Clock);
                none()
            }
            R::Index => {
                self.events += 1;
                Term::integer(self.events)
            }
        })
    }

    /// Moves the clock to the next event or timer and returns that, or else to `until`.
    fn next(&mut self, until: u64) -> Option<Term> {
        let first = self.entries.range(..=(until, usize::MAX)).find(|(_, it)| !is_activity(it));
        let place = first.map(|(place, _)| *place);
        self.advance(place.map_or(until, |(due, _)| due));
        self.take(place?)
    }

    fn advance(&mut self, time: u64) {
        self.uses.writes.extend((time > self.now()).then_some(Thing::Clock));
        self.elapsed = time.max(self.now()) - BEGINNING;
    }

    fn take_first(&mut self, queue: u64) -> Option<Term> {
        let (place, _) = self.entries.range((queue, 0)..=(queue, usize::MAX)).next()?;
        self.take(*place)
    }

    /// Removes an entry, and plans its next occurrence.
    fn take(&mut self, place: Place) -> Option<Term> {
        let entry = self.entries.remove(&place)?;
        if entry.owner != BROADCASTS {
            self.note_change(&entry.key);
        }
        let next = When::read(&entry.rule).ok().and_then(|it| it.next(entry.due, self.now()));
        next.into_iter().for_each(|due| self.add(Entry { due, ..entry.clone() }));
        let trigger = shown(&entry);
        self.undo.push((place, Some(entry)));
        Some(trigger)
    }

    fn note_change(&mut self, key: &Term) {
        self.uses.change(Thing::Named(key.clone().normalized().encode().unwrap_or_default()));
        self.uses.writes.insert(Thing::Agenda);
    }

    fn add(&mut self, entry: Entry) {
        self.add_at(entry.due, entry);
    }

    fn add_at(&mut self, time: u64, entry: Entry) {
        self.added += 1;
        let place = (time, self.added);
        self.undo.push((place, self.entries.insert(place, entry)));
    }

    fn remove(&mut self, is_it: impl Fn(&Entry) -> bool) {
        let removed = self.entries.extract_if(..(UNDELIVERED, 0), |_, it| is_it(it));
        self.undo.extend(removed.map(|(place, it)| (place, Some(it))));
    }

    pub(super) fn mark(&self) -> usize {
        self.undo.len()
    }

    pub(super) fn roll_back(&mut self, mark: usize) {
        for (place, before) in self.undo.drain(mark.min(self.undo.len())..).rev() {
            match before {
                Some(entry) => self.entries.insert(place, entry),
                None => self.entries.remove(&place),
            };
        }
    }
}

fn repeats(entry: &Entry) -> bool {
    entry.rule.predicate() != Some((ONCE, 0))
}

fn is_activity(entry: &Entry) -> bool {
    !matches!(&*entry.owner, SCHEDULES | TIMERS | BROADCASTS)
}

/// Whether an event or the key of an activity is a workflow's own, and so no effect that a test is shown.
pub(super) fn is_of_workflow(term: &Term) -> bool {
    term.predicate() == Some((WORKFLOW, 3))
}

/// Returns `entry(Number, Due, Rule, What)`. Rule is `once` unless the entry recurs.
fn listed(((_, number), entry): (&Place, &Entry)) -> Term {
    let recurs = repeats(entry) && !is_activity(entry);
    let rule = if recurs { entry.rule.clone() } else { Term::atom("once") };
    Term::structure("entry", [Term::integer(*number), Term::integer(entry.due), rule, shown(entry)])
}

fn shown(Entry { owner, key, work, .. }: &Entry) -> Term {
    match &**owner {
        SCHEDULES => Term::structure("event", [key.clone()]),
        TIMERS => Term::structure("timer", [key.clone()]),
        BROADCASTS => Term::structure("broadcast", [key.clone()]),
        _ => Term::structure("activity", [key.clone(), work.clone()]),
    }
}

fn has_key(entry: &Entry, key: &Term) -> bool {
    is_equal(&entry.key, key)
}

fn is_equal(one: &Term, other: &Term) -> bool {
    let normal = |it: &Term| it.clone().normalized().encode();
    normal(one) == normal(other)
}
