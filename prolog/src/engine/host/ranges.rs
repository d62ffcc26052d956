//! `ascending/3`, `descending/3` and `retract_range/3`.

use super::{Host, Reply, writes};
use crate::engine::facts::Facts;
use crate::terms::arguments::{arguments, arity_of, chars, index, items, unknown};
use crate::terms::errors::Ball;
use crate::terms::ranges::narrow;
use synod_core::kb::{Indicator, ORDERED, Range};
use synod_term::Term;

/// Replies the first facts of a range, in the order that the verb names.
pub(super) fn find(
    facts: &mut Facts,
    goal: Term,
    [argument, verb, bounds]: [&Term; 3],
    limit: &Term,
) -> Result<Reply, Ball> {
    let range = range_of(facts, &goal, [argument, verb, bounds])?;
    // A caller that takes only the first answer has then read no more.
    let page = index(limit).unwrap_or(1);
    facts.find_range(goal, range, chars(verb) == "descending", page).map(Reply::Facts)
}

/// Retracts the first facts of a range.
pub(super) fn retract(
    host: &mut Host,
    goal: Term,
    range: [&Term; 3],
    limit: &Term,
) -> Result<(), Ball> {
    let (range, max) = (range_of(&host.facts, &goal, range)?, index(limit).unwrap_or(usize::MAX));
    writes::write_facts(host, |facts| facts.retract_range(goal, range, max))
}

/// The verb is the name of the predicate that the program has called. A bound is a comparison with one side.
fn range_of(
    facts: &Facts,
    goal: &Term,
    [argument, verb, bounds]: [&Term; 3],
) -> Result<Range, Ball> {
    let (name, arity) = goal.predicate().ok_or_else(|| unknown("range"))?;
    let (predicate, argument) = (Indicator::new(name, arity as u32), arity_of(argument)?);
    if !facts.replica.has_key(&predicate, ORDERED + argument) {
        let of = Term::structure("/", [Term::atom(name), Term::integer(arity)]);
        let key = Term::structure("+", [of, Term::structure("ordered", [Term::integer(argument)])]);
        let wanted = Term::structure("replicated", [key]);
        let formal = Term::structure("existence_error", [Term::atom("declaration"), wanted]);
        let context = Term::structure("/", [verb.clone(), Term::Integer(3)]);
        return Err(Term::structure("error", [formal, context]));
    }
    let mut range = Range::all(argument);
    for bound in items(bounds) {
        let (Some((test, _)), [value]) = (bound.predicate(), arguments(bound)) else {
            continue;
        };
        narrow(&mut range, test, value);
    }
    Ok(range)
}
