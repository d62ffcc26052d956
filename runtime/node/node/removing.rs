//! Removing a member of a space on a person's request.

use super::Node;
use super::silence::absent_members;
use std::time::Duration;
use synod_api::clock::unix_micros;
use synod_api::quorum::{needed, successors};
use synod_api::{Code, ErrorBody, MemberInfo, Members, error};
use synod_core::group::LeaderRequest;
use synod_space::Space;

/// How long this node waits until it has applied the removal of a member.
const REMOVE_TIMEOUT: Duration = Duration::from_secs(5);

impl Node {
    pub(super) async fn remove_member(&self, space: &Space, id: u64) -> Result<Members, ErrorBody> {
        // First, since the space may have no quorum afterwards. A member is removed even if this fails.
        let is_banned = ban(space, id).await;
        self.keep_quorum_without(space, id).await?;
        // Only a leader knows them, and this node may be none afterwards.
        let absent = absent_members(space);
        let is_member = || space.membership().members().contains_key(&id);
        let was_member = is_member();
        // A leader that removes itself may end before it has answered.
        if let Err(why) = space.ask(LeaderRequest::Remove(id)).await
            && (!was_member || is_member())
        {
            return Err(error(Code::Refused, why));
        }
        // The leader has applied it. This node may lag behind.
        let mut applied = space.feed().follow();
        let is_gone = |_: &u64| !is_member();
        drop(tokio::time::timeout(REMOVE_TIMEOUT, applied.wait_for(is_gone)).await);
        let mut members = self.members(Some(space.name())).await?;
        for member in &mut members.members {
            member.is_connected &= !absent.contains(&member.id);
        }
        members.remarks.extend(lost_quorum(&members.members));
        members.remarks.extend(open_tickets(space, is_banned));
        Ok(members)
    }

    /// Promotes connected learners if most voters would not be connected without a member. Afterwards no leader could.
    pub(super) async fn keep_quorum_without(
        &self,
        space: &Space,
        id: u64,
    ) -> Result<(), ErrorBody> {
        for learner in successors(&self.members(Some(space.name())).await?.members, id) {
            if let Err(why) = space.ask(LeaderRequest::Promote(learner)).await {
                tracing::warn!("member {learner} does not vote in the place of member {id}: {why}");
            }
        }
        Ok(())
    }
}

fn lost_quorum(members: &[MemberInfo]) -> Option<String> {
    needed(members).map(|away| {
        format!(
            "too few of the remaining voters are connected, so nothing can be written without {away}: bring them \
             back, or if they are lost for good, see `synod space recover`"
        )
    })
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
    let now = unix_micros();
    let membership = space.membership();
    let open = membership.tickets().values().filter(|ticket| ticket.until >= now);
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
