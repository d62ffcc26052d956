//! Why facts cannot be imported after a migration, and which ones no program would see.

use std::collections::BTreeSet;
use synod_api::ErrorBody;
use synod_api::stopping;
use synod_core::apply::State;
use synod_core::kb::Indicator;
use synod_core::migration::applied;
use synod_core::similar::similar;
use synod_space::Space;

/// The most predicates that warnings of one kind name.
pub(super) const MAX_NAMED: usize = 10;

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

/// A migration after the index `began` may have given the values of a file another meaning.
pub(super) fn migrated_since(state: &State, of: &Indicator, began: u64) -> Option<String> {
    let (last, _) = applied(state.kb(), of).pop().filter(|it| it.1 > began)?;
    Some(format!(
        "{of} has just been migrated by {}: check that the file has the new shape",
        last.name
    ))
}

/// Names the predicates that no program would see.
pub(super) async fn warnings(
    space: &Space,
    predicates: &BTreeSet<Indicator>,
    has_lost_spellings: bool,
) -> Result<Vec<String>, ErrorBody> {
    let look = space.read_state(|state| {
        let all = state.agents().values().flat_map(|agent| &agent.declared);
        all.map(|it| it.predicate.clone()).collect::<BTreeSet<_>>()
    });
    let declared = look.await.ok_or_else(stopping)?;
    let known: Vec<_> = declared.iter().map(|of| (of.name.to_string(), of.arity)).collect();
    let mut warnings = Vec::new();
    for of in predicates.difference(&declared).take(MAX_NAMED) {
        let meant = match similar(&of.name, of.arity, &known).as_slice() {
            [] => String::new(),
            found => format!("; did you mean {}?", found.join(" or ")),
        };
        warnings.push(format!("no program of the space declares {of} as replicated yet{meant}"));
    }
    if has_lost_spellings && (space.levels().wants_spellings() || !warnings.is_empty()) {
        let text = "terms such as [a,b] and \"\" are stored in normal form, as \"ab\" and []: only a space with an \
                    agent on SWI-Prolog and feature level 2 keeps them apart";
        warnings.push(text.to_owned());
    }
    Ok(warnings)
}
