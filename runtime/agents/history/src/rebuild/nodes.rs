//! A rebuild stays on the node where it began, also when another one takes its agent over. Other nodes leave its facts alone
//! while it runs.

use super::written;
use synod_api::stopping;
use synod_api::{Code, ErrorBody, REBUILD_SUFFIX, error};
use synod_core::transaction::Draft;
use synod_programs::rebuilder;
use synod_programs::rebuilder::holder_of_rebuild;
use synod_space::{Space, commit_draft};

/// Returns why this node's rebuild, or its way back, is of no use, if another node has cleared its facts.
pub(super) async fn why_overtaken(
    here: &str,
    space: &Space,
    name: &str,
) -> Result<Option<String>, ErrorBody> {
    let (agent, node) = (name.to_owned(), here.to_owned());
    let look = space.read_state(move |state| rebuilder::is_other(state, &agent, &node));
    Ok(look.await.ok_or_else(stopping)?.then(|| rebuilder::overtaken(name)))
}

/// Returns an error if another node has cleared the facts of this node's rebuild.
pub(super) async fn check_not_overtaken(
    here: &str,
    space: &Space,
    name: &str,
) -> Result<(), ErrorBody> {
    why_overtaken(here, space, name).await?.map_or(Ok(()), |why| Err(error(Code::Refused, why)))
}

/// Tells the other nodes that the facts of an agent's rebuild are this node's from here on.
pub(super) async fn become_rebuilder(
    here: &str,
    space: &Space,
    name: &str,
) -> Result<(), ErrorBody> {
    let (agent, node) = (name.to_owned(), here.to_owned());
    let look = space.read_state(move |state| {
        let ops = rebuilder::write(state, &agent, &node)?;
        Some(Draft { version: state.index(), reads: Vec::new(), ops })
    });
    let Some(draft) = look.await.ok_or_else(stopping)? else { return Ok(()) };
    if !written(commit_draft(space, &[], draft).await)? {
        return Err(error(
            Code::Busy,
            format!("another node is also rebuilding {name}: try again"),
        ));
    }
    Ok(())
}

/// Releases a rebuild that has ended here, so that the next one may be on another node.
pub(super) async fn release_rebuild(here: &str, space: &Space, name: &str) {
    if let Ok(Some((node, epoch))) = holder_of_rebuild(space, name).await
        && node == here
    {
        // If it stays held, the other node says to drop it here.
        drop(space.proposer().release_agent(format!("{name}{REBUILD_SUFFIX}"), epoch).await);
    }
}
