//! Promoting and removing members, and handing the lead to one.

use super::Roster;
use super::silence::absent_members;
use super::tickets::{ban, open_tickets};
use futures_util::future::BoxFuture;
use std::time::Duration;
use synod_api::quorum::{needed, successors};
use synod_api::{Code, ErrorBody, MemberInfo, Members, error};
use synod_core::apply::MemberRole;
use synod_core::group::LeaderRequest;
use synod_net::Net;
use synod_space::Space;

/// How long this node waits until it has applied the removal of a member.
const REMOVE_TIMEOUT: Duration = Duration::from_secs(5);

/// Asks the leader to promote or remove a member, or to transfer the leadership to it. `member` is an id or the
/// name of a node.
pub fn change_member<'a>(
    roster: &'a Roster<'a>,

    action: &'a str,
    member: &'a str,
) -> BoxFuture<'a, Result<Members, ErrorBody>> {
    Box::pin(async move {
        let found = roster.space_to_change()?;
        let membership = found.membership();
        let by_name = membership.members().iter().rev().find(|(_, m)| m.node == member);
        let id = member.parse().ok().or(by_name.map(|(&id, _)| id));
        let Some(id) = id else {
            let observers = roster.net.nodes().observers_of(&found.id());
            if observers.iter().any(|(node, ..)| node == member) {
                let text = not_a_member(action, member, found.name());
                return Err(error(Code::Observer, text));
            }
            let text = format!(
                "no member has the node name or id {member}: `synod space members` lists them"
            );
            return Err(error(Code::NotFound, text));
        };
        let ask = match action {
            "promote" => LeaderRequest::Promote(id),
            "remove" => return remove_member(roster, id).await,
            _ => LeaderRequest::Transfer(id),
        };
        found.ask(ask).await.map_err(|why| error(Code::Refused, why))?;
        roster.list().await
    })
}

/// Returns the error message for a change of an observer as if it were a member.
fn not_a_member(action: &str, node: &str, space: &str) -> String {
    if action == "remove" {
        return format!(
            "{node} only observes {space}, and is not a member that could be removed: on that \
             node, `synod space leave {space}` ends it"
        );
    }
    format!(
        "{node} only observes {space}, and is not a member: on that node, `synod space leave \
         {space}`, then `synod space join TICKET`"
    )
}

/// Transfers the leadership of a space to another voter. Active, connected voters with the least lag are tried
/// first.
pub(crate) async fn transfer_leadership(
    space: &Space,
    me: u64,
    net: &Net,
) -> Result<(), ErrorBody> {
    let (membership, reached) = (space.membership(), space.member_progress());
    let voters = membership.members().iter().filter(|(_, m)| m.part == MemberRole::Voter);
    let mut others: Vec<_> = voters.filter(|(id, _)| **id != me).collect();
    let follows = |id: &u64| reached.get(id).is_some_and(|reached| reached.active);
    let lag = |id: &u64| reached.get(id).map_or(u64::MAX, |reached| reached.lag);
    others.sort_by_key(|(id, m)| (!follows(id), !net.is_connected(&m.peer), lag(id)));
    let mut refused = Ok(());
    for (&id, _) in others {
        match space.ask(LeaderRequest::Transfer(id)).await {
            Ok(()) => return Ok(()),
            Err(why) => refused = Err(error(Code::Refused, why)),
        }
    }
    refused
}

async fn remove_member(roster: &Roster<'_>, id: u64) -> Result<Members, ErrorBody> {
    let space = &roster.space;
    // First, since the space may have no quorum afterwards. A member is removed even if this fails.
    let is_banned = ban(space, id).await;
    keep_quorum_without(roster, id).await?;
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
    let mut members = roster.list().await?;
    for member in &mut members.members {
        member.is_connected &= !absent.contains(&member.id);
    }
    members.remarks.extend(lost_quorum(&members.members));
    members.remarks.extend(open_tickets(space, is_banned));
    Ok(members)
}

/// Promotes connected learners if most voters would not be connected without a member. Afterwards no leader could.
pub(crate) async fn keep_quorum_without(roster: &Roster<'_>, id: u64) -> Result<(), ErrorBody> {
    for learner in successors(&roster.list().await?.members, id) {
        if let Err(why) = roster.space.ask(LeaderRequest::Promote(learner)).await {
            tracing::warn!("cannot promote member {learner} to replace the voter {id}: {why}");
        }
    }
    Ok(())
}

fn lost_quorum(members: &[MemberInfo]) -> Option<String> {
    needed(members).map(|away| {
        format!(
            "too few of the remaining voters are connected, so nothing can be written without {away}: bring them \
             back, or if they are lost for good, see `synod space recover`"
        )
    })
}
