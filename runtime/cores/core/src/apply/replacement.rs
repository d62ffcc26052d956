//! The writes that the exchange of an import stands for. Watches and rebuilds need them, and the command has only names.

use super::Applied;
use crate::change::{Change, Effect};
use crate::command::{Command, Exchange};
use crate::kb::{Fact, Indicator, Kb};
use bytes::Bytes;
use synod_term::shape;

/// Returns the change of a command that has just been applied, if it is the exchange of an import.
pub(super) fn change_of(kb: &Kb, applied: &Applied, command: &Bytes) -> Option<Change> {
    let Ok(Command::Exchange(exchange)) = Command::decode(command) else { return None };
    exchange.is_import().then(|| {
        let all = exchange.predicates.iter().flat_map(|(of, stage)| writes(kb, of, stage));
        let (effects, by) = ((0..).zip(all).collect(), Exchange::IMPORTER.to_owned());
        Change { index: applied.index, time: applied.time, by, is_by_agent: false, effects }
    })
}

/// Returns the retractions and assertions that lead from the facts on a stage to those of a predicate, in their order.
fn writes(kb: &Kb, of: &Indicator, stage: &Indicator) -> Vec<Effect> {
    let facts = |of| kb.predicate(of).into_iter().flat_map(|it| it.facts_after(None));
    let (mut new, mut effects) = (facts(of).peekable(), Vec::new());
    for (order, Fact { bytes, .. }) in facts(stage) {
        let fact = shape::renamed(&bytes, &of.name).map_or(bytes, Bytes::from);
        if new.next_if(|(_, it)| it.bytes == fact).is_none() {
            effects.push(Effect::Retracted { predicate: of.clone(), order, fact });
        }
    }
    effects.extend(new.map(|(order, it)| Effect::Asserted {
        predicate: of.clone(),
        order,
        fact: it.bytes,
    }));
    effects
}
