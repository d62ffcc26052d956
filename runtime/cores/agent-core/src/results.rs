//! Tells the space which results of activities a run has handled. Until then, starting such an activity again does nothing.

use crate::agenda::note;
use crate::triggers::Item;
use synod_core::agenda::{self, handled};
use synod_core::command::Op;
use synod_engine_api::activity::cause_of;
use synod_engine_api::frame::Trigger;
use synod_term::shape;

/// Adds a note for each result among the triggers of a run. It follows the activities that earlier handlers start, which have
/// not seen the result, and precedes those of its own handler and of later ones.
pub(crate) fn note_handled(agent: &str, items: &[Item], ops: &mut Vec<Op>) {
    let note_of = |item: &Item| match (&item.trigger, item.position) {
        (Trigger::Activity { .. }, Some((at, _))) => note(&handled(agent, at)),
        _ => None,
    };
    if items.iter().any(|it| matches!(it.trigger, Trigger::Activity { .. })) {
        interleave(items, ops, note_of, cause_in);
    }
}

/// Puts the note of each trigger before the operations that it and later triggers have caused, and after those of earlier ones.
pub(crate) fn interleave(
    items: &[Item],
    ops: &mut Vec<Op>,
    note_of: impl Fn(&Item) -> Option<Op> + Copy,
    cause_in: fn(&Op) -> Option<&[u8]>,
) {
    let has_caused = |item: &Item, cause: &[u8]| {
        item.trigger.position().is_some_and(|at| cause_of(at).encode().is_ok_and(|it| it == cause))
    };
    let (mut rest, mut last) = (items, None);
    for op in std::mem::take(ops) {
        if let Some(cause) = cause_in(&op).filter(|it| last.as_deref() != Some(*it))
            && let Some(n) = rest.iter().position(|it| has_caused(it, cause))
        {
            ops.extend(rest[..=n].iter().filter_map(note_of));
            (rest, last) = (&rest[n + 1..], Some(cause.to_vec()));
        }
        ops.push(op);
    }
    ops.extend(rest.iter().filter_map(note_of));
}

/// Returns the cause of the activity that an operation starts.
fn cause_in(op: &Op) -> Option<&[u8]> {
    let Op::Note { note } = op else { return None };
    let is_activity = agenda::owner_in(note)? != agenda::SCHEDULES;
    shape::argument(shape::argument(note, 6).filter(|_| is_activity)?, 1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_core::agenda::Entry;
    use synod_core::kb::Position;
    use synod_engine_api::activity::Progress;
    use synod_engine_api::frame;
    use synod_term::Term;

    #[test]
    fn a_result_counts_as_handled_from_its_own_handler_on() {
        let position =
            |index| frame::Position { origin: index % 2, ..frame::Position::new(index, 0, 9) };
        let item = |index, is_result| {
            let (position, at) = (position(index), Position { index, n: 0 });
            let trigger = match is_result {
                true => Trigger::Activity { position, key: Vec::new(), result: Vec::new() },
                false => Trigger::Event { position, from: String::new(), term: Vec::new() },
            };
            Item::positioned(trigger, at, at)
        };
        let start = |index| {
            let cause = cause_of(&position(index));
            let progress = Progress { cause, failed: 0, error: String::new() }.term();
            let entry = Entry::schedule(Term::atom("k"), 0, Term::EMPTY);
            note(&Entry { owner: "a".into(), progress, ..entry }.note()).unwrap()
        };
        let done = |index| note(&handled("a", Position { index, n: 0 })).unwrap();
        let items = [item(2, false), item(3, true), item(4, true), item(6, false), item(8, true)];
        let mut ops = vec![start(2), start(2), start(3), start(6)];
        note_handled("a", &items, &mut ops);
        assert_eq!(ops, [start(2), start(2), done(3), start(3), done(4), start(6), done(8)]);
    }
}
