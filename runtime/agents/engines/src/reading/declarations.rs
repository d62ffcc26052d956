//! Refuses a declaration under which stored facts would mean something else, although they have its types: a record type
//! with its fields in another order, or a text that would be a list.

use super::stored::each_fact;
use std::collections::HashSet;
use synod_api::stopping;
use synod_api::{Code, ErrorBody, error};
use synod_bulk::staging::Stage;
use synod_context::AgentHandle;
use synod_core::migration::Migration;
use synod_programs::Loaded;
use synod_programs::columns::{Columns, Succession};
use synod_programs::shapes::Shapes;
use synod_prolog::invariant::relation::predicate;
use synod_space::Space;
use synod_term::Term;

/// Reads the facts of a predicate only if its columns are reordered or get other types.
pub(super) async fn check(
    space: &Space,
    loaded: &Loaded,
    due: &[Migration],
) -> Result<(), ErrorBody> {
    if loaded.columns.relations.is_empty() {
        return Ok(());
    }
    let shapes = Shapes::of(loaded);
    let all = space.read_state(move |state| shapes.successions(state.kb()));
    for it in all.await.ok_or_else(stopping)? {
        let (difference, of) = (it.difference(), predicate(&it.old));
        if !difference.is_reordered && !difference.is_retyped {
            continue;
        }
        let is_shown = space.subjects().declared().arguments(&of).is_none();
        let checked = each_fact(space, of, (it, due.to_vec()), move |(it, due), fact| {
            let why = it.misreading(due, fact, is_shown.then_some(fact));
            why.map_or(Ok(()), |why| Err(error(Code::Refused, why)))
        });
        checked.await?;
    }
    Ok(())
}

/// Returns the declarations that a rebuild changes.
pub async fn changed_by(
    rebuild: &AgentHandle,
) -> Result<Vec<(Succession, Option<Migration>)>, ErrorBody> {
    let columns = Columns::of(&rebuild.definition, &rebuild.status.doubts().invariants, false);
    let mut written = rebuild.status.doubts().migrations.clone();
    written.retain(|it| it.derived.is_none());
    let all = rebuild.space.read_state(move |state| columns.of_rebuild(state.kb(), &written));
    all.await.ok_or_else(stopping)
}

/// As `check`, before a swap. Only facts that both the agent and its rebuild have can be misread: the others are computed anew.
pub async fn check_rebuilt(agent: &AgentHandle, rebuild: &AgentHandle) -> Result<(), ErrorBody> {
    let (space, stage) = (&agent.space, Stage::of_rebuild(&agent.definition.name));
    for (it, by) in changed_by(rebuild).await? {
        let (difference, of) = (it.difference(), predicate(&it.old));
        if !difference.is_reordered && !difference.is_retyped {
            continue;
        }
        let (_, staged) = stage.pair(&predicate(&it.new));
        let rebuilt = each_fact(space, staged, HashSet::new(), |all, fact| {
            all.insert(hash_of_values(fact));
            Ok(())
        });
        let known = (it, Vec::from_iter(by), rebuilt.await?);
        let is_shown = space.subjects().declared().arguments(&of).is_none();
        let checked = each_fact(space, of, known, move |(it, by, rebuilt), fact| {
            let converted = by.first().and_then(|by| by.convert(fact));
            let is_kept = rebuilt.contains(&hash_of_values(converted.as_ref().unwrap_or(fact)));
            let why = it.misreading(by, fact, is_shown.then_some(fact)).filter(|_| is_kept);
            why.map_or(Ok(()), |why| Err(error(Code::Refused, why)))
        });
        checked.await?;
    }
    Ok(())
}

/// Leaves out the name of the fact, since a rebuild stores its facts under other names.
fn hash_of_values(fact: &Term) -> blake3::Hash {
    let values = Term::List(fact.parts().cloned().collect()).normalized();
    blake3::hash(&values.encode().unwrap_or_default())
}
