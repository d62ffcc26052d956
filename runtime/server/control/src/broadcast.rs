//! `POST /v1/broadcast`.

use super::bindings::{bound, read_term};
use super::handler::{By, Reply, require_proof, stopping};
use super::limits::Slot;
use axum::extract::State;
use axum::{Extension, Json};
use synod_api::{BroadcastRequest, Broadcasted, EventReply, EventStatus, Outcome};
use synod_capability::JsonInSpace;
use synod_node::Node;
use synod_node::requests::sessions;

pub(super) async fn broadcast(
    State(node): State<Node>,
    visitor: By,
    Extension(slot): Extension<Slot>,
    JsonInSpace(request): JsonInSpace<BroadcastRequest>,
) -> Reply<Broadcasted> {
    require_proof(visitor.is_some(), request.once)?;
    let as_written =
        node.spaces.get(request.space.as_deref()).is_ok_and(|it| it.levels().wants_spellings());
    let term = read_term(&bound(&request.term, &request.bindings)?, as_written)?;
    let BroadcastRequest { space, once, wait, .. } = request;
    let space = sessions::space_for_event(&node.spaces, space.as_deref(), once).await?;
    if let Some(wait) = &wait {
        slot.listen()?;
        node.agents.replies.check(&space, wait).await?;
    }
    let outcome = sessions::broadcast(&space, term.clone(), once, wait.as_ref()).await?;
    let (Some(wait), Outcome::Committed { index }) = (wait, &outcome) else {
        return Ok(Json(Broadcasted { outcome, reply: None }));
    };
    // From here on nothing is an error, which a client could take for an event that is not committed.
    let reply = tokio::select! {
        reply = node.agents.replies.wait(&space, *index, &term, wait) => reply,
        () = stopping(&node) => EventReply::remark(EventStatus::Pending, None, "the node is going down"),
    };
    Ok(Json(Broadcasted { outcome, reply: Some(reply) }))
}
