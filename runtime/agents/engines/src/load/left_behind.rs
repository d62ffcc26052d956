//! The facts, the pending work and the callers that a program would leave behind.

use crate::dependents;
use crate::in_flight;
use futures_util::future::BoxFuture;
use synod_api::{DeployPlan, ErrorBody};
use synod_context::{AgentHandle, Context};
use synod_programs::shapes::Shapes;
use synod_programs::{Loaded, warning};

/// Returns the part of a plan that applies however the program reaches its agent.
pub fn find<'a>(
    context: &'a Context,
    handle: &'a AgentHandle,
    loaded: &'a Loaded,
) -> BoxFuture<'a, Result<DeployPlan, ErrorBody>> {
    Box::pin(async move {
        let (space, shapes, name) =
            (&handle.space, Shapes::of(loaded), handle.definition.name.clone());
        let unhandled = in_flight::unhandled(space, &name, loaded).await?;
        let removed_exports = dependents::of_exports(context, space, &name, &loaded.exports).await;
        let look = space
            .read_state(move |state| (shapes.orphans(state, &name), shapes.renames(state.kb())));
        let (orphans, renames) = look.await.unwrap_or_default();
        Ok(DeployPlan {
            orphaned_facts: orphans.into_iter().map(|it| it.text).collect(),
            renames,
            removed_exports,
            unhandled,
            ..DeployPlan::default()
        })
    })
}

/// Adds that to the warnings about a program.
pub(super) async fn add_warnings(context: &Context, handle: &AgentHandle, loaded: &mut Loaded) {
    let found = find(context, handle, loaded).await;
    let texts = found.map_or_else(|why| vec![why.message], |it| it.warnings());
    let file = handle.definition.program.display().to_string();
    loaded.warnings.extend(texts.into_iter().map(|it| warning(&file, it)));
}
