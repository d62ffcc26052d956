//! Why facts cannot be imported after a migration.

use std::collections::BTreeSet;
use synod_core::apply::State;
use synod_core::kb::Indicator;
use synod_core::migration::applied;

/// No program would see facts of a predicate that a migration has replaced.
pub(super) fn replaced(state: &State, of: &Indicator, line: u64) -> Option<String> {
    let (last, index) = applied(state.kb(), of).pop()?;
    let mut declared = state.agents().values().flat_map(|agent| &agent.declared);
    (!last.to.contains(of) && declared.all(|it| it.predicate != *of)).then(|| {
        format!("line {line}: {of} was migrated at index {index}, by `{last}`: give the facts their new shape")
    })
}

/// A migration after the index `began` has converted the first part of a file, and would not convert the rest.
pub(super) fn overtaken(
    state: &State,
    all: &BTreeSet<Indicator>,
    began: u64,
    line: u64,
) -> Option<String> {
    let (last, _) =
        all.iter().find_map(|of| applied(state.kb(), of).pop().filter(|it| it.1 > began))?;
    Some(format!(
        "the facts before line {line} are imported, and {} has been migrated by {} since: convert the others alike, and import \
         them as a file of their own",
        last.from, last.name
    ))
}
