//! The writes that clients have made in the past, which a replay or a rebuild makes again without the program.

use super::{Host, invariants};
use crate::engine::facts::Facts;
use crate::frame::{PastWrite, Start, Trigger, What};
use crate::terms::arguments::arguments;
use crate::terms::errors::Ball;
use synod_core::kb::{self, Indicator};

/// Makes the writes of the running trigger, if it has some. An error has no values, which may be about subjects.
pub(super) fn carry_over(host: &mut Host) -> Option<Result<(), String>> {
    let Trigger::PastWrites { writes, .. } = host.batch.handled_trigger()? else { return None };
    let (writes, before) = (writes.clone(), host.facts.savepoint());
    let mut written = Vec::new();
    for PastWrite { what, fact } in &writes {
        let Some(of) = Indicator::of(fact) else { continue };
        if !written.contains(&of) {
            if !owns(&host.start, &host.facts, &of) {
                continue;
            }
            written.push(of.clone());
        }
        let fits = match what {
            What::Assertz => host.facts.add(kb::End::Last, fact).map(|()| true),
            What::Asserta => host.facts.add(kb::End::First, fact).map(|()| true),
            What::Retract => host.facts.retract_equal(fact),
        };
        let why = match fits.inspect_err(|ball| host.handler.note_error(&mut host.facts, ball)) {
            Ok(true) => continue,
            Ok(false) => "a fact that was retracted is not there",
            Err(_) => "the writes are too large for one transaction",
        };
        return Some(Err(format!("{of}: {why}")));
    }
    Some(invariants::check_invariants(host, before).map_err(|ball| {
        let written: Vec<_> = written.iter().map(Indicator::to_string).collect();
        let name = invariant_in(&ball).unwrap_or_default();
        format!("{}: the writes break the invariant {name}", written.join(", "))
    }))
}

/// Whether the program declares a predicate, and has facts of its own for it.
fn owns(start: &Start, facts: &Facts, of: &Indicator) -> bool {
    let mut shared = start.alias.iter().flat_map(|alias| &alias.shared);
    facts.replica.predicates().any(|it| it == of)
        && !shared.any(|it| *it.name == *of.name && it.arity == of.arity)
}

/// Returns the name of the invariant that an error is about, without the values in its arguments.
fn invariant_in(ball: &Ball) -> Option<&str> {
    let formal = arguments(ball).first()?;
    Some(arguments(formal).first()?.predicate()?.0)
}
