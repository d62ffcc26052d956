//! The notes that say why the operations of a command were made. They change no state, and shared spaces below the fourth level
//! get none.
//!
//! A command of an agent may hold the writes of thousands of handlers. `'$handlers'(Numbers)` says which of them has added
//! each fact, in three numbers for each handler that has added any: how many facts, how far the index of its trigger is beyond
//! that of the handler before, and the trigger's number in its command. A trigger without a position has -1, and its number
//! among those. Facts are counted, not operations, since a node adds and drops notes.
//!
//! `'$trace'(Traceparent)` follows the operations that a span of a trace has made.

use crate::apply::{Change, Effect};
use crate::command::Op;
use crate::kb::Position;
use crate::runs::Work;
use synod_term::{Term, shape};

const HANDLERS: (&str, usize) = ("$handlers", 1);
const TRACE: (&str, usize) = ("$trace", 1);
const NO_POSITION: i64 = -1;

/// Whether a note is one of these. That decodes nothing.
pub fn is_one(note: &[u8]) -> bool {
    matches!(shape::predicate(note), Some(HANDLERS | TRACE))
}

/// Returns the note for handlers in their order, each with the number of its facts. `None` if they have added none.
pub fn handlers_note(handlers: impl Iterator<Item = (Work, u32)>) -> Option<Term> {
    let (mut numbers, mut before) = (Vec::new(), 0);
    for (work, facts) in handlers.filter(|(_, facts)| *facts > 0) {
        let (step, n) = match work {
            Work::At(at) => {
                let step = at.index.checked_sub(std::mem::replace(&mut before, at.index))?;
                (i64::try_from(step).ok()?, at.n)
            }
            Work::Nth(n) => (NO_POSITION, n),
            Work::Call(_) | Work::Goal(_) => return None,
        };
        numbers.extend([facts.into(), step, n.into()].map(Term::Integer));
    }
    (!numbers.is_empty()).then(|| Term::structure(HANDLERS.0, [Term::list(numbers)]))
}

/// Returns the handler that has added each fact of a command, by the number of its operation. `None` if the command does not say.
pub fn handlers_of(ops: &[Op]) -> Option<Vec<(u32, Work)>> {
    let note = ops.iter().rev().find_map(|op| match op {
        Op::Note { note } if shape::predicate(note) == Some(HANDLERS) => Term::decode(note).ok(),
        _ => None,
    })?;
    let number = |it: &Term| if let Term::Integer(n) = it { Some(*n) } else { None };
    let numbers: Vec<i64> = note.parts().next()?.parts().map(number).collect::<Option<_>>()?;
    let mut facts = (0..).zip(ops).filter(|(_, op)| matches!(op, Op::Assert { .. }));
    let (mut found, mut index) = (Vec::new(), 0_u64);
    for &[count, step, n] in numbers.as_chunks().0 {
        let n = u32::try_from(n).ok()?;
        let work = match step {
            NO_POSITION => Work::Nth(n),
            _ => {
                index = index.checked_add(step.try_into().ok()?)?;
                Work::At(Position { index, n })
            }
        };
        for _ in 0..count {
            found.push((facts.next()?.0, work.clone()));
        }
    }
    facts.next().is_none().then_some(found)
}

/// Returns the note of a span.
pub fn trace_note(traceparent: &str) -> Term {
    Term::structure(TRACE.0, [Term::atom(traceparent)])
}

/// Returns the span that has made an operation of a command.
pub fn trace_in(change: &Change, operation: u32) -> Option<&str> {
    let later = &change.effects[change.effects.partition_point(|(n, _)| *n < operation)..];
    later.iter().find_map(|(_, effect)| match effect {
        Effect::Noted { note } if shape::predicate(note) == Some(TRACE) => {
            Some(shape::predicate(shape::argument(note, 1)?)?.0)
        }
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kb::End;

    #[test]
    fn each_fact_has_its_handler_or_none_has() {
        let at = |index, n| Work::At(Position { index, n });
        let handlers = [(at(7, 0), 2), (at(7, 1), 0), (Work::Nth(0), 1), (at(900, 3), 1)];
        let note = handlers_note(handlers.into_iter()).unwrap().encode().unwrap();
        // Members of every later version read these bytes.
        assert_eq!(Term::decode(&note).unwrap().to_string(), "'$handlers'([2,7,0,1,-1,0,1,893,3])");
        let fact = || Op::Assert { end: End::Last, fact: Term::atom("a").encode().unwrap().into() };
        let other = Op::Emit { event: Term::atom("e").encode().unwrap().into() };
        let mut ops = vec![fact(), other, fact(), fact(), fact(), Op::Note { note: note.into() }];
        let expected = vec![(0, at(7, 0)), (2, at(7, 0)), (3, Work::Nth(0)), (4, at(900, 3))];
        assert_eq!(handlers_of(&ops), Some(expected));
        ops.push(fact());
        assert_eq!(handlers_of(&ops), None);
        assert_eq!(handlers_of(&ops[3..]), None);
    }
}
