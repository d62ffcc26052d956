//! Removing a member of a space on a person's request.

use super::Node;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use synod_api::{ErrorBody, Members, error};
use synod_core::group::LeaderRequest;
use synod_space::Space;

/// How long this node waits until it has applied the removal of a member.
const REMOVE_TIMEOUT: Duration = Duration::from_secs(5);

impl Node {
    pub(super) async fn remove_member(&self, space: &Space, id: u64) -> Result<Members, ErrorBody> {
        // First, since the space may have no quorum afterwards. A member is removed even if this fails.
        let is_banned = ban(space, id).await;
        space.ask(LeaderRequest::Remove(id)).await.map_err(|why| error("refused", why))?;
        // The leader has applied it. This node may lag behind.
        let mut applied = space.feed().follow();
        let is_gone = |_: &u64| !space.membership().members().contains_key(&id);
        drop(tokio::time::timeout(REMOVE_TIMEOUT, applied.wait_for(is_gone)).await);
        let mut members = self.members(Some(space.name())).await?;
        members.remarks.extend(open_tickets(space, is_banned));
        Ok(members)
    }
}

/// Bars a member from the tickets that are open. Returns whether it is.
async fn ban(space: &Space, id: u64) -> bool {
    // The first try fails if the member was the leader, and is gone.
    if space.read_index().await.is_none() && space.read_index().await.is_none() {
        return false;
    }
    let membership = space.membership();
    match synod_net::ban(&membership, id).filter(|_| membership.members().contains_key(&id)) {
        Some(ban) => super::committed(space.commit(&ban).await).is_ok(),
        None => true,
    }
}

/// Says how many tickets are open after a removal, if any are.
pub(super) fn open_tickets(space: &Space, is_banned: bool) -> Option<String> {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_micros();
    let membership = space.membership();
    let open = membership.tickets().values().filter(|ticket| u128::from(ticket.until) >= now);
    let (count, them) = match open.count() {
        0 => return None,
        1 => ("1 ticket is".to_owned(), "it"),
        count => (format!("{count} tickets are"), "them"),
    };
    let how = if is_banned { " under a new identity" } else { "" };
    Some(format!(
        "{count} still open, by which a removed node can join again{how}: `synod space ticket {} --revoke` revokes {them}",
        space.name()
    ))
}
