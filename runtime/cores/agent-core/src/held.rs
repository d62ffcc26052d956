//! Keeps the agenda that a rebuild would have, in the commands that write its facts. Nothing of it is carried out until a
//! swap makes its schedules pending.

use crate::agenda::note;
use crate::results::interleave;
use crate::triggers::Item;
use synod_core::agenda::{
    Entry, Held, ONCE, SCHEDULES, SENDER, cancelled, cancelled_by, cancelled_in, owner_in,
    schedule_cause,
};
use synod_core::command::Op;
use synod_engine_api::frame::Trigger;
use synod_term::{Term, shape};

/// Returns what the rebuild of an agent writes in place of a note that plans or cancels something, and whether that is a
/// schedule.
pub(crate) fn held_note(agent: &str, planned: &[u8]) -> Option<(Op, bool)> {
    let cancellation = cancelled_in(planned);
    let is_schedule = cancellation.map(|(owner, ..)| owner).or(owner_in(planned))? == SCHEDULES;
    let owner = if is_schedule { Held::Schedules } else { Held::Activities }.owner(agent);
    let held = match cancellation {
        Some((_, key, None)) => cancelled(&owner, Term::decode_spelled(key).ok()?),
        Some((_, key, Some(by))) => cancelled_by(&owner, Term::decode_spelled(key).ok()?, by),
        None => Entry { owner, ..Entry::decode(planned)? }.note(),
    };
    Some((note(&held)?, is_schedule))
}

/// Adds a note for each scheduled event and each result among the triggers of a rebuild's run.
pub(crate) fn note_arrivals(agent: &str, items: &[Item], ops: &mut Vec<Op>) {
    let note_of = |item: &Item| match &item.trigger {
        Trigger::Activity { key, .. } => {
            note(&cancelled(&Held::Activities.owner(agent), Term::decode_spelled(key).ok()?))
        }
        Trigger::Event { position, from, term } if from == SENDER => {
            let (event, owner) = (Term::decode_spelled(term).ok()?, Held::Occurrences.owner(agent));
            note(&Entry { owner, ..Entry::schedule(event, position.time, Term::atom(ONCE)) }.note())
        }
        _ => None,
    };
    interleave(items, ops, note_of, cause_in);
}

/// Returns the cause of the schedule or activity that an operation plans.
fn cause_in(op: &Op) -> Option<&[u8]> {
    let Op::Note { note } = op else { return None };
    owner_in(note)?;
    schedule_cause(note).or_else(|| shape::argument(shape::argument(note, 6)?, 1))
}
