//! Decides which schedules a swap removes and adds, and which activities do not fit the new facts.

use super::entries::{Agendas, Cause, Key, Planned};
use super::writers::{EntryKey, Writer, Writers};
use std::collections::BTreeSet;
use synod_agent_core::agenda::next_occurrence;
use synod_core::agenda::Entry;

/// An entry in which the two agendas differ.
pub(super) struct Dispute {
    pub(super) key: EntryKey,
    pending: Option<Planned>,
    wanted: Option<Planned>,
    /// When a wanted schedule that repeats is due, after the occurrences that have come.
    due: Option<u64>,
}

/// How an activity differs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mismatch {
    /// Only the rebuild has it.
    NotStarted,
    /// Only the agent has it.
    NotWanted,
    /// Both have its key.
    OtherWork,
}

#[derive(Default)]
pub(super) struct Comparison {
    /// The number of schedules that the space has.
    pub(super) pending: u64,
    pub(super) removed: Vec<Planned>,
    /// Each with another due time, if it needs one.
    pub(super) added: Vec<(Planned, Option<u64>)>,
    /// Each with the agent's entry, if there is one.
    pub(super) activities: Vec<(Mismatch, Entry)>,
}

/// Returns the entries that differ, without the schedules that are known to be those of other agents.
pub(super) fn disputes(all: &Agendas, agent: &str) -> Vec<Dispute> {
    let schedules: BTreeSet<&Key> = all.schedules.keys().chain(all.held_schedules.keys()).collect();
    let activities: BTreeSet<&Key> =
        all.activities.keys().chain(all.held_activities.keys()).collect();
    let schedules = schedules.into_iter().filter_map(|key| of_schedule(all, agent, key));
    schedules.chain(activities.into_iter().flat_map(|key| of_activities(all, key))).collect()
}

fn of_schedule(all: &Agendas, agent: &str, key: &Key) -> Option<Dispute> {
    let is_own = |it: &&Planned| it.author.as_ref().is_none_or(|author| author == agent);
    let (pending, held) = (all.schedules.get(key).filter(is_own), all.held_schedules.get(key));
    let came =
        all.occurrences.get(key).filter(|it| held.is_some_and(|held| held.number < it.number));
    // The event of an earlier schedule may have come before the agent got to the handler that set this one.
    let is_still_pending =
        |held: &Planned| pending.is_some_and(|it| it.entry.progress == held.entry.progress);
    let wanted = held.filter(|held| held.repeats() || came.is_none() || is_still_pending(held));
    let is_settled = match (pending, wanted) {
        (Some(pending), _) if pending.cause == Cause::Declared => true,
        (Some(pending), Some(wanted)) => {
            pending.entry.rule == wanted.entry.rule
                && (wanted.repeats() || pending.entry.due == wanted.entry.due)
        }
        (Some(_), None) => false,
        (None, wanted) => wanted.is_none(),
    };
    let due = wanted.zip(came).filter(|(wanted, came)| wanted.entry.due <= came.time);
    let due = due.and_then(|(wanted, came)| next_occurrence(&wanted.entry, came.time));
    let (key, pending, wanted) =
        (EntryKey::Schedule(key.clone()), pending.cloned(), wanted.cloned());
    (!is_settled).then_some(Dispute { key, pending, wanted, due })
}

fn of_activities(all: &Agendas, key: &Key) -> Vec<Dispute> {
    let [pending, wanted] = [&all.activities, &all.held_activities]
        .map(|it| it.get(key).map_or(&[][..], Vec::as_slice));
    let only_in = |these: &[Planned], those: &[Planned]| {
        let is_missing =
            |it: &&Planned| those.iter().all(|other| other.entry.work != it.entry.work);
        these.iter().filter(is_missing).cloned().collect::<Vec<_>>()
    };
    let (pending, wanted) = (only_in(pending, wanted), only_in(wanted, pending));
    let dispute = |n| Dispute {
        key: EntryKey::Activity(key.clone()),
        pending: pending.get(n).cloned(),
        wanted: wanted.get(n).cloned(),
        due: None,
    };
    (0..pending.len().max(wanted.len())).map(dispute).collect()
}

/// Decides the disputes by who has written their entries. The space has `pending` schedules.
pub(super) fn settle(disputes: Vec<Dispute>, writers: &Writers, pending: usize) -> Comparison {
    let mut found = Comparison { pending: pending as u64, ..Comparison::default() };
    for Dispute { key, pending, wanted, due } in disputes {
        let writer = writers.last.get(&key);
        let is_agents = |it: &Planned| match writer {
            Some(writer) => writer.is_repeated,
            None => writers.is_log_whole || matches!(it.cause, Cause::Event(_)),
        };
        match (key, pending, wanted) {
            (_, _, Some(wanted)) if writer.is_some_and(|it| overrules(it, &wanted)) => {}
            (EntryKey::Schedule(_), pending, Some(wanted)) => {
                found.removed.extend(pending);
                found.added.push((wanted, due));
            }
            (EntryKey::Schedule(_), pending, None) => {
                found.removed.extend(pending.filter(is_agents))
            }
            (EntryKey::Activity(_), Some(pending), Some(_)) => {
                found.activities.push((Mismatch::OtherWork, pending.entry));
            }
            (EntryKey::Activity(_), Some(pending), None) if is_agents(&pending) => {
                found.activities.push((Mismatch::NotWanted, pending.entry));
            }
            // `on(start)` starts its activities again in each rebuild, after their results have come.
            (EntryKey::Activity(_), None, Some(wanted))
                if wanted.cause != Cause::Unlogged
                    || !writer.is_some_and(|it| it.was_planned_by_agent) =>
            {
                found.activities.push((Mismatch::NotStarted, wanted.entry));
            }
            (EntryKey::Activity(_), ..) => {}
        }
    }
    found
}

/// Whether somebody else has cancelled or replaced an entry after it was planned.
fn overrules(writer: &Writer, wanted: &Planned) -> bool {
    let is_later = match wanted.cause {
        Cause::Event(index) => index < writer.index,
        Cause::Derived | Cause::Unlogged | Cause::Declared => writer.was_planned_by_agent,
    };
    is_later && !writer.is_repeated
}

#[cfg(test)]
mod tests {
    use super::super::entries::Occurrence;
    use super::*;
    use synod_core::agenda::{ONCE, schedule_progress};
    use synod_term::Term;

    /// The schedule of `e` that the handler of the event at an index has set.
    fn planned(number: i64, index: u64, due: u64, rule: Term) -> (Key, Planned) {
        let cause = Term::structure("at", [0, index, 0].map(Term::integer));
        let entry = Entry::schedule(Term::atom("e"), due, rule);
        let entry = Entry { progress: schedule_progress("a", cause), ..entry };
        Planned::of(number, &entry.note().encode().unwrap()).unwrap()
    }

    /// Returns the due times of what is removed, and of what is added.
    fn trades(all: &Agendas, writer: Option<Writer>) -> (Vec<u64>, Vec<u64>) {
        let disputes = disputes(all, "a");
        let last = disputes.iter().map(|it| it.key.clone()).zip(writer).collect();
        let found = settle(disputes, &Writers { last, is_log_whole: true }, 0);
        let added = found.added.iter().map(|(it, due)| due.unwrap_or(it.entry.due));
        (found.removed.iter().map(|it| it.entry.due).collect(), added.collect())
    }

    #[test]
    fn a_schedule_whose_event_has_come_is_not_made_again_unless_it_was_set_anew() {
        let (key, held) = planned(5, 20, 100, Term::atom(ONCE));
        let mut all =
            Agendas { held_schedules: [(key.clone(), held)].into(), ..Agendas::default() };
        assert_eq!(trades(&all, None), (vec![], vec![100]));
        all.occurrences.insert(key, Occurrence { number: 6, time: 50 });
        assert_eq!(trades(&all, None), (vec![], vec![]));
        all.schedules.extend([planned(1, 20, 90, Term::atom(ONCE))]);
        assert_eq!(trades(&all, None), (vec![90], vec![100]));
        all.schedules.extend([planned(1, 30, 90, Term::atom(ONCE))]);
        assert_eq!(trades(&all, None), (vec![90], vec![]));
    }

    #[test]
    fn a_schedule_that_repeats_goes_on_after_its_last_occurrence() {
        let every = |seconds| Term::structure("every", [Term::Integer(seconds)]);
        let (key, held) = planned(5, 20, 2_000_000, every(2));
        let all = Agendas {
            schedules: [planned(1, 20, 8_000_000, every(1))].into(),
            held_schedules: [(key.clone(), held)].into(),
            occurrences: [(key, Occurrence { number: 6, time: 9_000_000 })].into(),
            ..Agendas::default()
        };
        assert_eq!(trades(&all, None), (vec![8_000_000], vec![10_000_000]));
    }

    #[test]
    fn a_cancellation_stays_unless_the_rebuild_has_repeated_its_command() {
        let held_schedules = [planned(5, 20, 100, Term::atom(ONCE))].into();
        let all = Agendas { held_schedules, ..Agendas::default() };
        for (index, is_repeated, added) in [(30, false, 0), (30, true, 1), (10, false, 1)] {
            let writer = Writer { index, is_repeated, ..Writer::default() };
            assert_eq!(trades(&all, Some(writer)).1.len(), added, "{index} {is_repeated}");
        }
    }
}
