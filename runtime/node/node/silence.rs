//! Members that do not answer their leader. A connection says nothing of that: it outlasts a full or hung disk.

use std::collections::BTreeSet;
use std::time::Duration;
use synod_space::Space;

/// A member counts as away after this time without a message.
const MAX_SILENCE: Duration = Duration::from_secs(3);

/// Returns the ids of the members that do not answer. Only the leader knows of any.
pub(super) fn silent_members(space: &Space) -> BTreeSet<u64> {
    let leader = space.leader().leader;
    let others = space.member_progress().into_iter().filter(|(id, _)| Some(*id) != leader);
    others.filter(|(_, progress)| progress.silent >= MAX_SILENCE).map(|(id, _)| id).collect()
}

/// Says why a node that has a connection counts as not connected.
pub(super) fn remark(node: &str) -> String {
    format!(
        "{node} has a connection but does not answer, as when it sleeps, has lost its network, or its disk is full or \
         hangs: see `synod status` there"
    )
}
