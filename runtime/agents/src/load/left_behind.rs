//! The facts, the pending work and the callers that a program would leave behind.

use crate::agenda::in_flight;
use crate::context::{AgentHandle, Context};
use crate::dependents;
use crate::program::shapes::Shapes;
use crate::program::{Loaded, warning};
use synod_api::{DeployPlan, ErrorBody};

/// Returns the part of a plan that applies however the program reaches its agent.
pub(crate) async fn find(
    context: &Context,
    handle: &AgentHandle,
    loaded: &Loaded,
) -> Result<DeployPlan, ErrorBody> {
    let (space, shapes, name) = (&handle.space, Shapes::of(loaded), handle.definition.name.clone());
    let unhandled = in_flight::unhandled(space, &name, loaded).await?;
    let removed_exports = dependents::of_exports(context, space, &name, &loaded.exports).await;
    let look =
        space.read_state(move |state| (shapes.orphans(state, &name), shapes.renames(state.kb())));
    let (orphaned_facts, renames) = look.await.unwrap_or_default();
    Ok(DeployPlan { orphaned_facts, renames, removed_exports, unhandled, ..DeployPlan::default() })
}

/// Adds that to the warnings about a program.
pub(super) async fn add_warnings(context: &Context, handle: &AgentHandle, loaded: &mut Loaded) {
    let found = find(context, handle, loaded).await;
    let texts = found.map_or_else(|why| vec![why.message], |it| it.warnings());
    let file = handle.definition.program.display().to_string();
    loaded.warnings.extend(texts.into_iter().map(|it| warning(&file, it)));
}
