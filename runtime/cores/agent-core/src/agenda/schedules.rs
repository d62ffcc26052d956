//! Turns the schedules that are due into events.

use super::{MAX_TAKEN_BYTES, note};
use bytes::Bytes;
use std::collections::BTreeSet;
use synod_calendar::When;
use synod_core::agenda::{
    Entry, ONCE, SCHEDULES, derive_origin, is_marked_for_space, marked_for_space,
    origin as origin_note, schedule_cause, taken, workflow_in,
};
use synod_core::apply::State;
use synod_core::command::Op;
use synod_core::subject::{Opened, Subjects};
use synod_engine_api::activity::is_origin;
use synod_term::{shape, spelling};

/// Returns the first schedules that are due, for one command: their numbers, and how they are stored.
pub fn due_schedules(state: &State, now: u64, max: usize) -> Vec<(i64, Bytes)> {
    let due = state.agenda().queues(SCHEDULES).flat_map(|it| it.range(..=(now, i64::MAX)));
    let stored = due.filter_map(|&(_, number)| Some((number, state.planned(number)?)));
    let mut room = MAX_TAKEN_BYTES;
    let has_room = |(_, it): &(i64, Bytes)| {
        let left = room.saturating_sub(it.len());
        std::mem::replace(&mut room, left) > 0
    };
    let mut all: Vec<_> = stored.take(max).take_while(has_room).collect();
    // What several agents have scheduled for one time is one event, so it must not be left for the next command.
    let mut taken: BTreeSet<_> = all.iter().map(|it| it.0).collect();
    let mut twins = Vec::new();
    for (_, stored) in &all {
        let event = shape::argument(stored, 2).unwrap_or_default();
        let others = state.agenda().numbers_of(SCHEDULES, event).filter(|it| !taken.contains(it));
        let others: Vec<_> = others.filter_map(|it| Some((it, state.planned(it)?))).collect();
        let is_twin = |it: &(i64, Bytes)| shape::argument(&it.1, 3) == shape::argument(stored, 3);
        twins.extend(others.into_iter().filter(|it| is_twin(it) && taken.insert(it.0)));
    }
    all.append(&mut twins);
    all
}

/// Returns what emits their events, and plans the next occurrences. Events stay sealed as they are, so that a subject that is
/// forgotten meanwhile does not come back. With `keys`, the schedules about forgotten subjects end.
pub fn fire(
    space: &[u8; 32],
    due: Vec<(i64, Bytes)>,
    now: u64,
    keys: Option<&Subjects>,
) -> Vec<Op> {
    let (mut ops, mut later, mut emitted) = (Vec::new(), Vec::new(), BTreeSet::new());
    for (number, stored) in due {
        ops.extend(note(&taken(number)));
        let Some(entry) = Entry::decode(&stored) else { continue };
        let Ok(event) = entry.key.encode() else { continue };
        if keys.is_some_and(|keys| keys.open_event(&event) == Opened::Forgotten) {
            continue;
        }
        if emitted.insert((entry.due, spelling::normal(&event).into_owned())) {
            let origin = origin_of(space, &stored, &event, &entry);
            ops.push(Op::Emit { event: event.into() });
            ops.extend(origin.and_then(|it| note(&origin_note(it))));
        }
        let next = next_occurrence(&entry, now);
        let entry = Entry { progress: marked_for_space(entry.progress), ..entry };
        later.extend(next.and_then(|due| note(&Entry { due, ..entry }.note())));
    }
    // A schedule joins the time of its twin, which therefore has to be taken first.
    ops.append(&mut later);
    ops
}

/// Returns when a schedule that was due is due again after `now`, if it repeats.
pub fn next_occurrence(entry: &Entry, now: u64) -> Option<u64> {
    When::read(&entry.rule).ok()?.next(entry.due, now)
}

/// Returns the origin of a schedule's event. The due time tells the occurrences of a recurring schedule apart. It is left out
/// where it follows from the time of a trigger that a restored space would repeat. A restored space keeps its id.
pub(super) fn origin_of(
    space: &[u8; 32],
    stored: &[u8],
    event: &[u8],
    entry: &Entry,
) -> Option<u64> {
    let repeats = entry.rule.predicate() != Some((ONCE, 0));
    let cause = schedule_cause(stored).or(repeats.then_some(&[][..]))?;
    // The deadline of a workflow counts from its commit, and its event names the wait.
    let is_fixed = !is_origin(cause) && workflow_in(event).is_none();
    let due = if repeats || is_fixed { entry.due } else { 0 };
    let parts = [event, cause, &due.to_be_bytes(), space];
    Some(derive_origin(&parts[..if is_marked_for_space(stored) { 4 } else { 3 }]))
}
