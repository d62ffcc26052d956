//! Decides which pending work a change of the program leaves without a clause.
//!
//! A program may ignore events and results on purpose. So only the work that was pending when a clause was dropped
//! needs that clause. It is recognised by its origin, which stays the same through retries and reveals no subject.

use super::activities::Activity;
use super::schedules::origin_of;
use bytes::Bytes;
use std::collections::BTreeSet;
use std::sync::Arc;
use synod_api::PendingKind;
use synod_core::agenda::{Entry, SCHEDULES, SENDER, WORKFLOW, ended_in, has_private_work};
use synod_core::command::MAX_LETTERS;
use synod_core::kb::Pattern;
use synod_core::subject::Subjects;
use synod_engine_api::frame::Trigger;
use synod_term::{Term, shape};

/// The most origins that all dropped clauses of an agent keep together, and how many a clause counts for itself.
const MAX_ORIGINS: usize = 16 * MAX_LETTERS;
const ORIGINS_PER_CLAUSE: usize = 16;

/// The head of a clause of `on/1`: `start`, `event(From, Term)`, `activity(Key, Result)`, or one for datagrams as
/// [`crate::filter`] lists them.
#[derive(Clone, Debug)]
pub struct Head {
    encoded: Vec<u8>,
    term: Term,
    pattern: Pattern,
}

impl Head {
    /// Reads a head as an engine reports it.
    pub fn read(encoded: &[u8]) -> Option<Self> {
        let term = Term::decode(encoded).ok()?;
        Some(Self { encoded: encoded.to_vec(), pattern: Pattern::exact(term.clone()), term })
    }

    /// The head as an engine reports it.
    pub fn encoded(&self) -> &[u8] {
        &self.encoded
    }

    /// Whether it is that of `on(start)`.
    pub fn is_start(&self) -> bool {
        self.term.predicate() == Some(("start", 0))
    }

    /// Whether it is that of a clause for events.
    pub fn is_event(&self) -> bool {
        self.term.predicate() == Some(("event", 2))
    }

    /// Returns the form of the events that both heads match, unless only one of them takes any event.
    pub fn shared_events(&self, other: &Self) -> Option<String> {
        let takes_any = |it: &Self| matches!(it.term.parts().nth(1), Some(Term::Var(_)));
        if self.is_event() && takes_any(self) && takes_any(other) {
            return self.pattern.matches(&other.encoded).then(|| "any event".to_owned());
        }
        let form = |it: &Self| {
            let event = it.term.parts().nth(1).filter(|it| !matches!(it, Term::Var(_)))?;
            it.is_event().then(|| form_of(event))
        };
        form(other).and(form(self)).filter(|_| self.pattern.matches(&other.encoded))
    }

    /// Whether it is that of a clause for events or datagrams.
    pub fn takes_emitted(&self) -> bool {
        matches!(self.term.predicate(), Some(("event", 2) | ("udp", 1) | ("datagram", 0)))
    }

    /// Whether it matches a trigger that is an event or an ordered datagram.
    pub fn matches_emitted(&self, trigger: &Trigger) -> bool {
        let as_head = match trigger {
            Trigger::Event { from, term, .. } => Term::decode(term)
                .map(|it| Term::structure("event", [Term::atom(from.as_str()), it])),
            Trigger::OrderedDatagram { heard, .. } if heard.is_term => {
                Term::decode(&heard.payload).map(|it| Term::structure("udp", [it]))
            }
            Trigger::OrderedDatagram { .. } => Ok(Term::atom("datagram")),
            _ => return false,
        };
        as_head.is_ok_and(|it| matches_any(std::slice::from_ref(self), &it))
    }

    /// Whether one of these heads matches all that this one does.
    fn is_covered_by(&self, heads: &[Self]) -> bool {
        if heads.iter().any(|it| it.encoded == self.encoded) {
            return true;
        }
        // With constants in place of its variables, it unifies only with heads that are at least as general.
        let mut frozen = self.term.clone();
        let mut pending = vec![&mut frozen];
        while let Some(term) = pending.pop() {
            if let Term::Var(n) = *term {
                *term = Term::atom(format!("$variable{n}"));
            } else {
                pending.extend(term.parts_mut());
            }
        }
        matches_any(heads, &frozen)
    }
}

fn matches_any(heads: &[Head], term: &Term) -> bool {
    term.encode().is_ok_and(|term| heads.iter().any(|it| it.pattern.matches(&term)))
}

/// Returns the heads of a program that match something for which the next program has no clause.
pub fn lost_heads(before: &[Head], after: &[Head]) -> Vec<Head> {
    before.iter().filter(|it| !it.is_start() && !it.is_covered_by(after)).cloned().collect()
}

/// Returns a term without its arguments, which may be about a subject: `charge(_,_)`.
fn form_of(term: &Term) -> String {
    match term.predicate() {
        Some((name, 0)) => Term::atom(name).to_string(),
        Some((name, arity)) => format!("{}({})", Term::atom(name), vec!["_"; arity].join(",")),
        None => "_".to_owned(),
    }
}

/// An activity or a scheduled event that an agent has yet to handle.
#[derive(Debug)]
pub struct Work {
    /// Which of the two.
    pub kind: PendingKind,
    /// Its key or event.
    pub term: Term,
    /// The result of an activity that has ended.
    result: Option<Term>,
    /// The origin of its trigger, or 0.
    origin: u64,
}

impl Work {
    /// Reads an entry of the agenda. `None` if it is about a forgotten subject, or if its result is in the log.
    pub fn of_entry(
        space: &[u8; 32],
        stored: &Bytes,
        keys: Option<&Arc<Subjects>>,
    ) -> Option<Self> {
        let entry = Entry::decode(stored).filter(|_| ended_in(stored).is_none())?;
        let (kind, term, origin) = if entry.owner == SCHEDULES {
            let opened = keys.map_or(Some(stored.clone()), |it| it.open(stored).of(stored))?;
            let origin = origin_of(space, stored, &entry.key.encode().ok()?, &entry).unwrap_or(0);
            (PendingKind::Schedule, Term::decode(shape::argument(&opened, 2)?).ok()?, origin)
        } else {
            // Only its key and its cause count, so private work need not be opened.
            let stored = match has_private_work(stored) {
                true => &Entry { work: Term::EMPTY, ..entry }.note().encode().ok()?.into(),
                false => stored,
            };
            let activity = Activity::open(0, stored, keys.cloned()).ok()?;
            (PendingKind::Activity, activity.entry.key.clone().normalized(), activity.origin())
        };
        Some(Self { kind, term, result: None, origin })
    }

    /// Reads a trigger, if it is a result or a scheduled event.
    pub fn of_trigger(trigger: &Trigger) -> Option<Self> {
        let (kind, term, result) = match trigger {
            Trigger::Activity { key, result, .. } => {
                (PendingKind::Activity, key, Some(Term::decode(result).ok()?))
            }
            Trigger::Event { from, term, .. } if from == SENDER => {
                (PendingKind::Schedule, term, None)
            }
            _ => return None,
        };
        let (term, origin) = (Term::decode(term).ok()?, trigger.position()?.origin);
        Some(Self { kind, term, result, origin })
    }

    /// The form of its key or event, such as `charge(_,_)`.
    pub fn form(&self) -> String {
        form_of(&self.term)
    }

    /// Whether one of the `lost` heads matches it, and none of the new program's.
    pub fn is_unhandled(&self, lost: &[Head], now: &[Head]) -> bool {
        lost.iter().filter_map(|it| self.matched_by(it)).any(|it| !matches_any(now, &it))
    }

    /// Returns its trigger in the form of a head, if this head matches it. A result that is not there yet is the head's.
    fn matched_by(&self, head: &Head) -> Option<Term> {
        // No clause of `on/1` gets the waits of workflows.
        if self.term.predicate() == Some((WORKFLOW, 3)) {
            return None;
        }
        let trigger = match self.kind {
            PendingKind::Schedule => {
                Term::structure("event", [Term::atom(SENDER), self.term.clone()])
            }
            PendingKind::Activity => {
                let result = self.result.as_ref().or(head.term.parts().nth(1))?;
                Term::structure("activity", [self.term.clone(), result.clone()])
            }
        };
        head.pattern.matches(&trigger.encode().ok()?).then_some(trigger)
    }
}

/// Returns the key under which the registry of deployments has the dropped clauses of an agent or instance. No agent has it for a
/// name.
pub fn dropped_key(agent: &str) -> String {
    format!("{agent}/dropped")
}

/// A clause that an agent's program has lost, and the work that was pending for it.
#[derive(Clone, Debug)]
pub struct DroppedClause {
    /// Its head.
    pub head: Head,
    /// The index up to which the log has its events, and the triggers of work that had ended by then.
    pub until: u64,
    /// The origins of the other work. `None` stands for all that the head matches: before the agenda is searched, and if there are
    /// many of them.
    pub origins: Option<BTreeSet<u64>>,
}

impl DroppedClause {
    /// Returns a clause whose work is not known yet.
    pub fn new(head: Head) -> Self {
        Self { head, until: 0, origins: None }
    }

    /// Adds pending work, if the clause matches it.
    pub fn add(&mut self, work: &Work) {
        if let Some(origins) = &mut self.origins
            && work.matched_by(&self.head).is_some()
        {
            origins.insert(work.origin);
            self.origins.take_if(|it| it.len() > MAX_LETTERS);
        }
    }

    /// Whether work may still need it, given the heads of the agent's program and the index of its cursor.
    pub fn is_needed(&self, heads: &[Head], cursor: u64) -> bool {
        let has_work = self.origins.as_ref().is_none_or(|it| !it.is_empty());
        (has_work || cursor <= self.until) && !self.head.is_covered_by(heads)
    }
}

/// Removes the oldest clauses, until the others are few enough to be stored.
pub fn limit_dropped(all: &mut Vec<DroppedClause>) {
    let mut count = 0;
    let fitting = all.iter().rev().take_while(|it| {
        count += ORIGINS_PER_CLAUSE + it.origins.as_ref().map_or(0, BTreeSet::len);
        count <= MAX_ORIGINS
    });
    let surplus = all.len() - fitting.count();
    all.drain(..surplus);
}

/// Marks a trigger that was pending for a dropped clause, so that it becomes a letter unless another clause matches it.
pub fn mark_if_pending(dropped: &[DroppedClause], trigger: &mut Trigger) {
    let Some(index) = trigger.position().map(|it| it.index) else { return };
    let work = Work::of_trigger(trigger);
    let needs_clause = dropped.iter().any(|it| match &work {
        Some(work) => {
            let is_known = it.origins.as_ref().is_none_or(|it| it.contains(&work.origin));
            (is_known || index <= it.until) && work.matched_by(&it.head).is_some()
        }
        None => (it.until == 0 || index <= it.until) && it.head.matches_emitted(trigger),
    });
    trigger.position_mut().into_iter().for_each(|it| it.needs_clause = needs_clause);
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_engine_api::frame::Position;
    use synod_term::text::{Dialect, read};

    fn encoded(text: &str) -> Vec<u8> {
        read(text, Dialect::Scryer).unwrap().encode().unwrap()
    }

    fn heads(texts: &[&str]) -> Vec<Head> {
        texts.iter().map(|it| Head::read(&encoded(it)).unwrap()).collect()
    }

    fn charge(origin: u64) -> Work {
        let term = read("charge(1, eur)", Dialect::Scryer).unwrap();
        Work { kind: PendingKind::Activity, term, result: None, origin }
    }

    #[test]
    fn an_activity_is_unhandled_if_one_of_its_results_loses_its_clause() {
        let before =
            heads(&["activity(charge(_,_), ok(_))", "activity(charge(_,_), error(declined))"]);
        for (after, is_unhandled) in [
            (&["activity(_, ok(_))", "activity(_, error(_))"][..], false),
            (&["activity(charge(_,eur), ok(response(_)))", "activity(_, error(_))"], false),
            (&["activity(charge(_,usd), ok(_))", "activity(_, error(_))"], true),
            (&["activity(_, ok(_))", "activity(_, error(timeout))"], true),
            (&["activity(charge(_), _)", "event(_, _)"], true),
        ] {
            let now = heads(after);
            assert_eq!(
                charge(1).is_unhandled(&lost_heads(&before, &now), &now),
                is_unhandled,
                "{after:?}"
            );
        }
        assert!(!charge(1).is_unhandled(&heads(&["activity(mail(_), ok(_))", "event(_, _)"]), &[]));
    }

    #[test]
    fn only_work_from_before_the_change_needs_the_clause() {
        let head = heads(&["activity(charge(_,_), ok(_))"]).remove(0);
        let mut dropped = DroppedClause { head, until: 10, origins: Some(BTreeSet::new()) };
        assert!(dropped.is_needed(&[], 10) && !dropped.is_needed(&[], 11));
        dropped.add(&charge(5));
        assert!(dropped.is_needed(&[], 11) && !dropped.is_needed(&heads(&["activity(_, _)"]), 1));
        let needs_clause = |key: &str, index: u64, origin: u64| {
            let position = Position { origin, ..Position::new(index, 0, 0) };
            let mut trigger =
                Trigger::Activity { position, key: encoded(key), result: encoded("ok(1)") };
            mark_if_pending(std::slice::from_ref(&dropped), &mut trigger);
            trigger.position().unwrap().needs_clause
        };
        assert!(needs_clause("charge(1, eur)", 11, 5) && needs_clause("charge(2, eur)", 10, 7));
        assert!(!needs_clause("charge(1, eur)", 11, 7) && !needs_clause("mail(1)", 10, 5));
    }
}
