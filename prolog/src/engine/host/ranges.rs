//! `ascending/3`, `descending/3` and `retract_range/3`.

use super::{Host, Reply, writes};
use crate::terms::arguments::{arguments, arity_of, chars, index, items, take, unknown};
use crate::terms::errors::Ball;
use crate::terms::ranges::narrow;
use synod_core::kb::{Indicator, ORDERED, Range};
use synod_term::Term;

/// Carries out `range(Goal, Argument, Verb, Bounds, Limit)`. A bound is a comparison with one side.
pub(super) fn range(host: &mut Host, request: &mut [Term]) -> Result<Reply, Ball> {
    let [goal, argument, verb, bounds, limit] = request else {
        return Err(unknown("range"));
    };
    let (name, arity) = goal.predicate().ok_or_else(|| unknown("range"))?;
    let (predicate, argument) = (Indicator::new(name, arity as u32), arity_of(argument)?);
    if !host.facts.replica.has_key(&predicate, ORDERED + argument) {
        let of = Term::structure("/", [Term::atom(name), Term::integer(arity)]);
        let key = Term::structure("+", [of, Term::structure("ordered", [Term::integer(argument)])]);
        let wanted = Term::structure("replicated", [key]);
        let formal = Term::structure("existence_error", [Term::atom("declaration"), wanted]);
        let context = Term::structure("/", [take(verb), Term::Integer(3)]);
        return Err(Term::structure("error", [formal, context]));
    }
    let mut range = Range::all(argument);
    for bound in items(bounds) {
        let (Some((test, _)), [value]) = (bound.predicate(), arguments(bound)) else {
            continue;
        };
        narrow(&mut range, test, value);
    }
    let (goal, limit) = (take(goal), index(limit).ok());
    match &*chars(verb) {
        "retract_range" => {
            let max = limit.unwrap_or(usize::MAX);
            writes::write_facts(host, |facts| facts.retract_range(goal, range, max))
                .map(|()| Reply::Done)
        }
        // A caller that takes only the first answer has then read no more.
        verb => host
            .facts
            .find_range(goal, range, verb == "descending", limit.unwrap_or(1))
            .map(Reply::Facts),
    }
}
