//! The warning that a recovery has left two histories of a space.
//!
//! Nodes of different histories ignore each other's frames, so they ask each other where they stand. The warning is
//! kept in the space's folder, and lasts until the other node is seen to have given its history up.

use crate::spaces::Spaces;
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::Duration;
use synod_bridge::PeerId;
use synod_net::{Net, Standing};
use synod_space::Space;
use synod_store::files::TWO_HISTORIES;
use synod_store::folder::replace_file;

/// The interval at which connected nodes are asked.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// How another node's history differs from this node's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Split {
    /// Each goes on without the other.
    Apart,
    /// It was recovered at this index, and this node has other commands from there on.
    Lacks(u64),
}

impl Split {
    /// `index` is the last that this node has applied.
    fn between(ours: &Standing, index: u64, theirs: &Standing) -> Option<Self> {
        if ours.has_removed.is_some() {
            // In one history, one of two removals comes first, and the other node knows of it.
            let is_mutual = ours.member.is_some()
                && (ours.member, ours.has_removed) == (theirs.has_removed, theirs.member);
            return is_mutual.then_some(Self::Apart);
        }
        let at = theirs.recovered_at.filter(|_| theirs.generation > ours.generation)?;
        (at <= index).then_some(Self::Lacks(at))
    }

    fn describe(self, node: &str) -> String {
        match self {
            Self::Apart => format!(
                "{node} goes on without this node, and this node without {node}: neither has what was written on the \
                 other side"
            ),
            Self::Lacks(at) => format!(
                "{node} was recovered without this node, and lacks what this side has committed from index {at} on"
            ),
        }
    }
}

/// The warning, if a space has another history on another node.
pub(crate) fn two_histories(spaces: &Spaces, name: &str) -> Option<String> {
    let (_, what) = noted_split(spaces, name)?;
    Some(format!(
        "there are two histories: {what}. Choose the side to keep. On each node of the other, save what is needed \
         (`synod facts --local`), then `synod space leave {name}` and join by a new ticket. Nodes of the kept side \
         that refuse writes have to be started again before that ticket. If the other side is gone for good, remove \
         {} to end this warning",
        split_file(spaces, name).display()
    ))
}

/// The file has two lines: the other node's peer id, and what is known of it.
fn split_file(spaces: &Spaces, name: &str) -> PathBuf {
    spaces.path_of(name).join(TWO_HISTORIES)
}

fn noted_split(spaces: &Spaces, name: &str) -> Option<(PeerId, String)> {
    let text = std::fs::read_to_string(split_file(spaces, name)).ok()?;
    let (peer, what) = text.trim_end().split_once('\n')?;
    Some((peer.parse().ok()?, what.to_owned()))
}

/// Asks the connected nodes that may have another history, and begins or ends the warning.
async fn compare_histories(spaces: &Spaces, space: &Space, net: &Net) {
    let membership = space.membership();
    let is_left_out = space.superseded_by().is_some() || space.divergence_warning().is_some();
    let recovered_at = membership.recovery().map_or(0, |recovery| recovery.index);
    let mut noted = noted_split(spaces, space.name());
    if !is_left_out && recovered_at == 0 && noted.is_none() {
        return;
    }
    for connection in net.bridge().map(|bridge| bridge.connections()).unwrap_or_default() {
        let (peer, id) = (connection.peer, connection.peer.to_bytes());
        let may_differ = match membership.removed_peer(&id) {
            Some((_, at)) => at <= recovered_at,
            None => is_left_out && membership.of_peer(&id).is_some(),
        };
        let is_noted = noted.as_ref().is_some_and(|(noted, _)| *noted == peer);
        let is_asked = is_noted || may_differ && net.reaches(&id, &space.id());
        if !is_asked {
            continue;
        }
        let Ok(theirs) = net.standing_of(space, peer).await else { continue };
        let (ours, index) = (net.own_standing(space, peer).await, space.feed().applied());
        let split = theirs.and_then(|theirs| Split::between(&ours, index, &theirs));
        // If the space has been replaced, the file would belong to the new one.
        let _guard = spaces.member_files.lock();
        if !spaces.has_opened(space) {
            return;
        }
        let file = split_file(spaces, space.name());
        // A node's name is gossiped, and may be known only later.
        let node = net.nodes().node_of(peer).or_else(|| (!is_noted).then(|| peer.to_string()));
        let stored = match (split, node) {
            (Some(split), Some(node)) if is_noted || noted.is_none() => {
                let what = split.describe(&node);
                if noted.replace((peer, what.clone())).is_some_and(|(_, old)| old == what) {
                    continue;
                }
                tracing::error!("the space {} has two histories: {what}", space.name());
                replace_file(&file, format!("{peer}\n{what}\n").as_bytes())
            }
            (None, _) if is_noted => std::fs::remove_file(&file),
            _ => Ok(()),
        };
        if let Err(e) = stored {
            tracing::warn!("{}: {e}", file.display());
        }
    }
}

/// Looks for another history of a space while it is open, and for removals that this node has missed.
pub(crate) async fn watch_histories(spaces: Weak<Spaces>, net: Arc<Net>, space: Space) {
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let Some(spaces) = spaces.upgrade().filter(|it| it.has_opened(&space)) else { return };
        tokio::join!(compare_histories(&spaces, &space, &net), net.learn_of_removals(&space));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn standing(generation: u64, member: u64, has_removed: Option<u64>) -> Standing {
        let recovered_at = (generation > 0).then_some(20);
        Standing {
            generation,
            member: Some(member),
            has_removed,
            recovered_at,
            ..Standing::default()
        }
    }

    #[test]
    fn nodes_that_have_removed_each_other_are_apart_and_a_stale_one_is_not() {
        let survivor = standing(1, 1, Some(3));
        let split = |theirs| Split::between(&survivor, 30, &theirs);
        assert_eq!(split(standing(1, 3, Some(1))), Some(Split::Apart), "recovered as well");
        assert_eq!(split(standing(0, 3, Some(1))), Some(Split::Apart), "it had removed this one");
        assert_eq!(split(standing(0, 3, None)), None, "it is told, and stops");
        assert_eq!(split(standing(0, 3, Some(2))), None, "an earlier membership of this node");
        assert_eq!(split(Standing { member: None, ..standing(1, 3, None) }), None);
    }

    #[test]
    fn a_dropped_node_knows_whether_it_has_more_than_the_survivor() {
        let (dropped, survivor) = (standing(0, 3, None), standing(1, 1, Some(3)));
        assert_eq!(Split::between(&dropped, 19, &survivor), None);
        assert_eq!(Split::between(&dropped, 20, &survivor), Some(Split::Lacks(20)));
        assert_eq!(Split::between(&standing(1, 4, None), 30, &standing(1, 1, None)), None);
    }
}
