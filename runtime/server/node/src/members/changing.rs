//! Promoting and removing members, removing observers, and handing the lead to a voter.

use super::silence::absent_members;
use super::{Roster, peer_text, tickets};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use std::time::Duration;
use synod_api::quorum::{needed, successors};
use synod_api::{Code, ErrorBody, MemberInfo, Members, error};
use synod_core::apply::MemberRole;
use synod_core::group::LeaderRequest;
use synod_core::level::Level;
use synod_net::Net;
use synod_space::Space;

/// How long this node waits until it has applied the removal of a member.
const REMOVE_TIMEOUT: Duration = Duration::from_secs(5);

/// Asks the leader to promote or remove a member, or to transfer the leadership to it. `member` is an id or the
/// name of a node. An observer is removed by its name or its peer id.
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
            // It may have been admitted by another member a moment ago.
            found.quorum_index().await;
            let observers = observers_named(roster, member);
            if !observers.is_empty() {
                return match action {
                    "remove" => remove_observers(roster, &observers).await,
                    _ => Err(error(Code::Observer, not_a_member(member, found.name()))),
                };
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

/// The peer ids of the observers with this name or peer id.
fn observers_named(Roster { space, net, .. }: &Roster<'_>, name: &str) -> Vec<Bytes> {
    let mut all: Vec<(String, Bytes)> =
        synod_net::observers_of(net, space).into_iter().map(|it| (it.node, it.peer)).collect();
    if space.roll().is_open() {
        let heard = net.nodes().observers_of(&space.id()).into_iter();
        all.extend(heard.map(|(node, peer, _)| (node, peer.into())));
    }
    let named = all.into_iter().filter(|(node, peer)| node == name || peer_text(peer) == name);
    let mut peers: Vec<Bytes> = named.map(|(_, peer)| peer).collect();
    peers.sort();
    peers.dedup();
    peers
}

async fn remove_observers(roster: &Roster<'_>, peers: &[Bytes]) -> Result<Members, ErrorBody> {
    let space = &roster.space;
    let (before, refused) =
        (space.feed().applied(), |e: ErrorBody| error(Code::Refused, e.message));
    // First, so that they cannot join again in between.
    let has_revoked = tickets::revoke_up_to(space, before).await.map_err(refused)?;
    synod_net::drop_observers(space, peers).await.map_err(refused)?;
    let mut members = roster.list().await?;
    members.remarks.extend(tickets::remark(space, before, has_revoked));
    if space.level() < Level::FIFTH {
        let text = "members that run an earlier Synod still serve removed observers: upgrade them";
        members.remarks.push(text.to_owned());
    }
    Ok(members)
}

/// Returns the error message for a change of an observer as if it were a member.
fn not_a_member(node: &str, space: &str) -> String {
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
    let is_member = || space.membership().members().contains_key(&id);
    // The first try fails if the member was the leader, and is gone.
    let has_quorum = space.quorum_index().await.is_some() || space.quorum_index().await.is_some();
    // First, since the space may have no quorum afterwards. A member is removed even if this fails.
    let mut has_revoked = has_quorum
        && is_member()
        && tickets::revoke_up_to(space, space.feed().applied()).await.unwrap_or(false);
    keep_quorum_without(roster, id).await?;
    // Only a leader knows them, and this node may be none afterwards.
    let absent = absent_members(space);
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
    let lost = lost_quorum(&members.members);
    let removal = space.membership().removed_at(id).unwrap_or_else(|| space.feed().applied());
    if lost.is_none() {
        // The member could issue tickets until its removal.
        has_revoked |= tickets::revoke_up_to(space, removal).await.unwrap_or(false);
    }
    members.remarks.extend(lost);
    members.remarks.extend(tickets::remark(space, removal, has_revoked));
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
