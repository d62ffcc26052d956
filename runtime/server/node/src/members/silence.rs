//! Members that do not follow their leader. A connection says nothing of that: it outlasts a full or hung disk. Only the
//! leader knows of any, and a node without a leader of those that it does not hear at all.

use std::collections::BTreeSet;
use std::time::Duration;
use synod_bridge::PeerId;
use synod_net::Net;
use synod_space::{MemberProgress, Space};

/// A member counts as away after this time without a message.
const MAX_SILENCE: Duration = Duration::from_secs(3);
/// A member counts as stalled after this time without a new entry in its log.
const MAX_STALL: Duration = Duration::from_secs(10);

/// Returns the ids of the members that do not answer.
pub(super) fn silent_members(space: &Space) -> BTreeSet<u64> {
    members_with(space, |progress| progress.silent >= MAX_SILENCE)
}

/// Returns the ids of the members that answer, and do not store what they lack.
pub(super) fn stalled_members(space: &Space) -> BTreeSet<u64> {
    members_with(space, |progress| progress.stalled >= MAX_STALL)
}

/// Returns the ids of the members that cannot help to commit a write.
pub(crate) fn absent_members(space: &Space) -> BTreeSet<u64> {
    &silent_members(space) | &stalled_members(space)
}

/// Whether a voter can be reached, as far as a node can tell that does not lead.
pub(crate) fn is_reachable(net: &Net, space: &Space, peer: &[u8]) -> bool {
    let is_adrift = space.leaderless_for().is_some_and(|time| time >= MAX_SILENCE);
    net.reaches(peer, &space.id())
        && (!is_adrift || net.nodes().is_heard(peer))
        && !is_silent(net, space, peer)
}

/// Whether a member is heard of no longer, though its connection may last. A leader knows better, by the answers that it gets.
pub(super) fn is_silent(net: &Net, space: &Space, peer: &[u8]) -> bool {
    space.leader().role != "leader"
        && PeerId::from_bytes(peer).is_ok_and(|it| net.has_fallen_silent(it))
}

fn members_with(space: &Space, is_so: impl Fn(&MemberProgress) -> bool) -> BTreeSet<u64> {
    let leader = space.leader().leader;
    let others = space.member_progress().into_iter().filter(|(id, _)| Some(*id) != leader);
    others.filter(|(_, progress)| is_so(progress)).map(|(id, _)| id).collect()
}

/// Says why a node that has a connection counts as not connected.
pub(super) fn remark(node: &str) -> String {
    format!(
        "{node} is connected but does not answer. Its host may be asleep or offline, or its disk \
         may be full or hung: run `synod status` on that node"
    )
}

/// Says what is wrong with a stalled member.
pub(super) fn stall_remark(node: &str) -> String {
    format!(
        "{node} answers but is not catching up. It may be receiving a large snapshot, or be \
         unable to store one: run `synod status` on that node"
    )
}
