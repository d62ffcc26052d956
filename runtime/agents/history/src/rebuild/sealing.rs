//! Refuses a rebuild that would write in clear text what its agent seals. The log would keep that for good.

use super::predicates::declared;
use std::collections::BTreeSet;
use synod_api::stopping;
use synod_api::{Code, ErrorBody, error};
use synod_bulk::subjects::subjects_of;
use synod_context::AgentHandle;
use synod_core::kb::Indicator;
use synod_programs::Loaded;
use synod_programs::alias::prefix;
use synod_programs::definition::Definition;

/// Returns an error if the new program seems to have given a sealed predicate another name or arity, and no subject.
pub(super) async fn check(
    agent: &AgentHandle,
    rebuild: &Definition,
    loaded: &Loaded,
) -> Result<(), ErrorBody> {
    let (space, name) = (&agent.space, agent.definition.name.clone());
    let prefix = prefix(&name);
    let look = space.read_state(move |state| declared(state, &name).into_iter().cloned().collect());
    let old: BTreeSet<Indicator> = look.await.ok_or_else(stopping)?;
    let known =
        |name: &str, arity| Indicator::new(name.strip_prefix(&*prefix).unwrap_or(name), arity);
    let new = loaded.declared.iter().map(|of| known(&of.predicate.name, of.predicate.arity));
    let new: BTreeSet<Indicator> = new.collect();
    let (of_space, of_program) = (space.subjects().declared(), subjects_of(rebuild, loaded, space));
    let is_sealed = |of: &&Indicator| {
        of_space.arguments(of).is_some()
            || of_program.iter().any(|it| known(&it.name, it.arity) == **of)
    };
    let gone: Vec<&Indicator> = old.difference(&new).filter(is_sealed).collect();
    let (sealed, clear): (Vec<&Indicator>, Vec<&Indicator>) =
        new.difference(&old).partition(is_sealed);
    let has_other_arity = |of: &&Indicator| gone.iter().any(|before| before.name == of.name);
    // A new predicate beside the sealed successors of the old ones says nothing.
    if clear.is_empty() || (sealed.len() >= gone.len() && !clear.iter().any(has_other_arity)) {
        return Ok(());
    }
    let list =
        |all: &[&Indicator]| all.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    let (gone, clear) = (list(&gone), list(&clear));
    let text = format!(
        "the new program no longer declares {gone}, which is encrypted, and would write {clear} \
         to the log permanently in clear text: declare which argument names a subject with \
         `+subject(N)`, or, if none does, also declare {gone}"
    );
    Err(error(Code::Refused, text))
}
