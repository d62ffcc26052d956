//! Finds the exports that a goal calls.

use std::sync::Arc;
use synod_context::agent::exports::Exports;
use synod_context::agent::meter::Meter;
use synod_prolog::frame::GoalText;
use synod_term::text::{Dialect, read_as_written};
use synod_term::{Term, shape};

/// The longest goal that the node reads, in bytes. Reading a longer one would hold up other requests.
const MAX_READ_BYTES: usize = 16 << 10;

/// Returns the meters of the exports in a goal, each once.
pub(super) fn meters(exports: &Exports, goal: &GoalText) -> Vec<Arc<Meter>> {
    let only = |meter: Option<&Arc<Meter>>| meter.into_iter().cloned().collect();
    match goal {
        GoalText::Typed { name, .. } => only(exports.meter_of_route(name)),
        GoalText::Term { term } => match shape::predicate(term) {
            Some(called) if goal_arguments(called).is_empty() => only(exports.meter(called)),
            _ => Term::decode_spelled(term).map(|it| in_term(exports, &it)).unwrap_or_default(),
        },
        GoalText::Text { text } if exports.meters.iter().any(|it| text.contains(&it.name)) => {
            let read =
                (text.len() <= MAX_READ_BYTES).then(|| read_as_written(text, Dialect::Scryer));
            if let Some(Ok(goal)) = read {
                return in_term(exports, &goal);
            }
            // The engine may still read the goal, with the program's operators. Its first name has to do.
            let name = text.trim_start().split('(').next();
            only(exports.meters.iter().find(|it| name == Some(&it.name)))
        }
        GoalText::Text { .. } => Vec::new(),
    }
}

fn in_term(exports: &Exports, goal: &Term) -> Vec<Arc<Meter>> {
    let (mut found, mut open) = (Vec::new(), vec![goal]);
    while let Some(goal) = open.pop() {
        let Some(called) = goal.predicate() else { continue };
        match exports.meter(called) {
            Some(meter) if found.iter().any(|it| Arc::ptr_eq(it, meter)) => {}
            Some(meter) => found.push(Arc::clone(meter)),
            None => open
                .extend(goal_arguments(called).iter().rev().filter_map(|n| goal.parts().nth(*n))),
        }
    }
    found
}

/// Returns which arguments of a predicate are goals, counted from 0.
fn goal_arguments(predicate: (&str, usize)) -> &'static [usize] {
    match predicate {
        ("," | ";" | "->" | "*->" | "forall", 2) => &[0, 1],
        ("\\+" | "call" | "once" | "ignore" | "transaction", 1) | ("catch", 3) => &[0],
        ("findall" | "bagof" | "setof" | "aggregate_all", 3) | ("^", 2) => &[1],
        _ => &[],
    }
}
