//! Decides how the schedules of a space must change to be those that its agents' programs declare.

use super::note;
use std::collections::BTreeSet;
use synod_calendar::When;
use synod_core::agenda::{
    BY_DECLARATION, Entry, SCHEDULES, author_by, author_in, cancelled, cancelled_by,
    schedule_progress, taken,
};
use synod_core::command::Op;
use synod_core::level::Level;
use synod_term::Term;

/// A directive `:- schedule(Rule, Event).`
#[derive(Clone, Debug)]
pub struct Declared {
    /// The agent whose program has the directive, without the name of a node.
    pub agent: String,
    /// Whether a node holds that agent.
    pub is_held: bool,
    /// When the event is due.
    pub rule: Term,
    /// The event.
    pub event: Term,
}

impl Declared {
    /// Reads an encoded `schedule(Rule, Event)` of an agent that is held.
    pub fn read(agent: &str, encoded: &[u8]) -> Option<Self> {
        let Ok(Term::Compound(_, args)) = Term::decode_spelled(encoded) else { return None };
        let [rule, event] = args.try_into().ok()?;
        Some(Self { agent: agent.to_owned(), is_held: true, rule, event })
    }

    /// Whether this is the declaration of an event. The agenda does not tell spellings apart.
    pub fn is_of(&self, event: &Term) -> bool {
        is_same_event(&self.event, event)
    }
}

/// A schedule in the agenda.
#[derive(Clone, Debug)]
pub struct Planned {
    /// The number of its entry.
    pub number: i64,
    /// The entry, decrypted.
    pub entry: Entry,
    /// The agent whose declaration it comes from; `None` if a handler or a goal has set it.
    pub declared_by: Option<String>,
    /// The agent that has set it in any way, if that is known.
    author: Option<String>,
}

impl Planned {
    /// Reads a decrypted entry.
    pub fn read(number: i64, opened: &[u8]) -> Option<Self> {
        let declared_by = author_by(opened, BY_DECLARATION).map(str::to_owned);
        let author = author_in(opened).map(str::to_owned);
        Some(Self { number, entry: Entry::decode(opened)?, declared_by, author })
    }
}

/// The change of one schedule.
#[derive(Clone, Debug)]
pub struct Step {
    /// The schedule so far; `None` if it is added.
    pub old: Option<Planned>,
    /// What takes its place; `None` if it is removed.
    pub new: Option<Declared>,
}

/// Whether two events have the same place in the agenda.
pub fn is_same_event(one: &Term, other: &Term) -> bool {
    one.functor() == other.functor()
        && one.clone().normalized().encode().ok() == other.clone().normalized().encode().ok()
}

/// Whether two rules recur at the same times, however they are written.
pub fn has_same_times(one: &Term, other: &Term) -> bool {
    When::read(one).is_ok_and(|one| When::read(other).is_ok_and(|other| one == other))
}

/// Returns what is to be changed. `declared` is in the order of the agents' claims, and `planned` has at least the schedules of
/// all events that were ever declared.
///
/// Only the agent that was `claimed` just now replaces the schedule that its handler has set for the same event. The
/// missing schedule of an agent without a holder is not added, so that people can cancel the work of a stopped agent.
pub fn difference(
    declared: &[Declared],
    planned: &[Planned],
    claimed: Option<&str>,
    level: Level,
) -> Vec<Step> {
    // Such a space has room for one schedule of each event.
    if level < Level::FIFTH {
        return one_for_each_event(declared, planned, claimed);
    }
    let authors = planned.iter().filter_map(|it| it.declared_by.as_deref());
    let agents: BTreeSet<_> = declared.iter().map(|it| &*it.agent).chain(authors).collect();
    let of_agent = |agent: &str| {
        let declared: Vec<_> = declared.iter().filter(|it| it.agent == agent).cloned().collect();
        let is_own = |it: &&Planned| it.author.as_deref().is_none_or(|it| it == agent);
        let planned: Vec<_> = planned.iter().filter(is_own).cloned().collect();
        one_for_each_event(&declared, &planned, claimed)
    };
    agents.into_iter().flat_map(of_agent).collect()
}

fn one_for_each_event(
    declared: &[Declared],
    planned: &[Planned],
    claimed: Option<&str>,
) -> Vec<Step> {
    let mut steps = Vec::new();
    for old in planned {
        let wanted: Vec<_> = declared.iter().filter(|it| it.is_of(&old.entry.key)).collect();
        let of_agent = |agent: Option<&str>| wanted.iter().find(|it| Some(&*it.agent) == agent);
        let (claimant, author) = (of_agent(claimed), of_agent(old.declared_by.as_deref()));
        if old.declared_by.is_none() && claimant.is_none() {
            continue;
        }
        let new = claimant.or(author).or(wanted.last()).copied();
        let is_respelled =
            claimant.is_some_and(|it| it.event.encode().ok() != old.entry.key.encode().ok());
        let is_kept = author.is_some()
            && !is_respelled
            && new.is_some_and(|it| has_same_times(&it.rule, &old.entry.rule));
        if !is_kept {
            steps.push(Step { old: Some(old.clone()), new: new.cloned() });
        }
    }
    let mut added: Vec<&Declared> = Vec::new();
    for new in declared.iter().rev().filter(|it| it.is_held) {
        let known = planned.iter().map(|it| &it.entry.key);
        if !known.chain(added.iter().map(|it| &it.event)).any(|event| new.is_of(event)) {
            added.push(new);
        }
    }
    steps.extend(added.into_iter().rev().map(|new| Step { old: None, new: Some(new.clone()) }));
    steps
}

impl Step {
    /// Whether the schedule stays at its times, and only its author or spelling changes.
    pub fn keeps_times(&self) -> bool {
        let both = self.old.as_ref().zip(self.new.as_ref());
        both.is_some_and(|(old, new)| has_same_times(&old.entry.rule, &new.rule))
    }

    /// Returns the operations that carry it out. They conflict if the schedule has fired meanwhile, unless `is_forced`: that is
    /// for a schedule that fires faster than a command commits, and has it begin anew.
    pub fn ops(&self, now: u64, is_forced: bool, level: Level) -> Vec<Op> {
        // An entry with other times replaces the old one by itself.
        let old = self.old.as_ref().filter(|_| self.new.is_none() || self.keeps_times());
        let removal = old.map(|old| match &old.author {
            _ if !is_forced => taken(old.number),
            Some(by) if level >= Level::FIFTH => cancelled_by(SCHEDULES, old.entry.key.clone(), by),
            _ => cancelled(SCHEDULES, old.entry.key.clone()),
        });
        let addition = self.new.as_ref().and_then(|new| {
            let kept = old.filter(|_| !is_forced).map(|it| it.entry.due);
            let due = kept.or_else(|| When::read(&new.rule).ok()?.first(now))?;
            let progress = schedule_progress(&new.agent, Term::atom(BY_DECLARATION));
            let entry = Entry::schedule(new.event.clone(), due, new.rule.clone());
            Some(Entry { progress, ..entry }.note())
        });
        removal.iter().chain(&addition).filter_map(note).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn every(seconds: i64) -> Term {
        Term::structure("every", [Term::Integer(seconds)])
    }

    fn declared(agent: &str, seconds: i64) -> Declared {
        let (agent, event) = (agent.to_owned(), Term::atom("report"));
        Declared { agent, is_held: true, rule: every(seconds), event }
    }

    fn planned(by: Option<&str>, seconds: i64) -> Planned {
        let entry = Entry::schedule(Term::atom("report"), 7, every(seconds));
        Planned {
            number: 1,
            entry,
            declared_by: by.map(str::to_owned),
            author: by.map(str::to_owned),
        }
    }

    /// Returns the next time that each step plans, or 0 for a removal.
    fn dues(declared: &[Declared], planned: &[Planned], claimed: Option<&str>) -> Vec<u64> {
        dues_at(Level::FIFTH, declared, planned, claimed)
    }

    fn dues_at(
        level: Level,
        declared: &[Declared],
        planned: &[Planned],
        claimed: Option<&str>,
    ) -> Vec<u64> {
        let due = |step: &Step| match step.ops(0, false, level).last() {
            Some(Op::Note { note }) => Entry::decode(note).map_or(0, |it| it.due),
            _ => panic!("no operation"),
        };
        difference(declared, planned, claimed, level).iter().map(due).collect()
    }

    #[test]
    fn schedules_follow_the_declarations_of_their_agent() {
        let own = [planned(Some("a"), 1)];
        for claimed in [None, Some("a")] {
            assert_eq!(dues(&[declared("a", 1)], &[], claimed), [1_000_000]);
            assert!(dues(&[declared("a", 1)], &own, claimed).is_empty());
            assert_eq!(dues(&[declared("a", 2)], &own, claimed), [2_000_000]);
            assert_eq!(dues(&[], &own, claimed), [0]);
        }
        assert!(dues(&[Declared { is_held: false, ..declared("a", 1) }], &[], None).is_empty());
    }

    #[test]
    fn only_a_claim_takes_over_the_schedule_of_a_handler() {
        let made = [planned(None, 1)];
        assert!(dues(&[], &made, Some("a")).is_empty());
        assert!(dues(&[declared("a", 2)], &made, None).is_empty());
        assert_eq!(dues(&[declared("a", 1)], &made, Some("a")), [7]);
        assert_eq!(dues(&[declared("a", 2)], &made, Some("a")), [2_000_000]);
    }

    #[test]
    fn agents_that_declare_the_same_event_each_have_a_schedule() {
        let (both, of_a) = ([declared("a", 1), declared("b", 2)], [planned(Some("a"), 1)]);
        assert_eq!(dues(&both, &[], None), [1_000_000, 2_000_000]);
        let steps = difference(&both, &of_a, Some("b"), Level::FIFTH);
        assert!(matches!(&steps[..], [Step { old: None, new: Some(it) }] if it.agent == "b"));
        assert_eq!(dues(&[declared("b", 1)], &of_a, None), [0, 1_000_000]);
    }

    #[test]
    fn below_the_fifth_level_they_share_one() {
        let dues = |declared: &[Declared], planned: &[Planned], claimed| {
            dues_at(Level::FOURTH, declared, planned, claimed)
        };
        let (both, of_a) = ([declared("a", 1), declared("b", 2)], [planned(Some("a"), 1)]);
        assert_eq!(dues(&both, &[], None), [2_000_000]);
        assert!(dues(&both, &of_a, None).is_empty());
        assert_eq!(dues(&both, &of_a, Some("b")), [2_000_000]);
        assert_eq!(dues(&[declared("b", 1)], &of_a, None), [7]);
    }
}
