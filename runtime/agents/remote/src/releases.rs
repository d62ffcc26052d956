//! Which release the members of a space run, as far as their connections tell.

use super::Peers;
use synod_api::{Code, ErrorBody, error};
use synod_net::HISTORY_SINCE;
use synod_space::Space;

/// Returns the members of a space that run an earlier release, which would refuse commands of this version of the
/// protocol, or that cannot be asked.
fn old_members(peers: &Peers, space: &Space, version: u16) -> Vec<String> {
    let membership = space.membership();
    let others = membership.members().values().filter(|member| member.node != peers.node);
    let net = peers.net();
    others
        .filter(|member| net.as_ref().is_none_or(|net| !net.speaks(&member.peer, version)))
        .map(|member| member.node.clone())
        .collect()
}

/// Whether all members and observers of a space are known to speak this version of the protocol.
pub fn all_speak(peers: &Peers, space: &Space, version: u16) -> bool {
    let net = peers.net();
    let observers =
        net.as_ref().map(|net| net.nodes().observers_of(&space.id())).unwrap_or_default();
    let speaks = |peer: &[u8]| net.as_ref().is_some_and(|net| net.speaks(peer, version));
    old_members(peers, space, version).is_empty()
        && observers.iter().all(|(_, peer, _)| speaks(peer))
}

/// Returns an error if a member of the space runs an earlier release, which would refuse commands that others apply.
pub fn check_members(peers: &Peers, space: &Space) -> Result<(), ErrorBody> {
    let old = old_members(peers, space, HISTORY_SINCE);
    if old.is_empty() {
        return Ok(());
    }
    let text = format!(
        "all members of the space {} must support this operation, but {} cannot be asked: start \
         those members with this release of Synod, or remove them",
        space.name(),
        old.join(", ")
    );
    Err(error(Code::Unreachable, text))
}

/// Whether a member or an observer of a space is connected, and does not speak this version of the protocol.
pub fn meets_older(peers: &Peers, space: &Space, version: u16) -> bool {
    let Some(net) = peers.net().filter(|_| !space.is_alone()) else { return false };
    let is_older = |peer: &[u8]| net.is_connected(peer) && !net.speaks(peer, version);
    space.membership().members().values().any(|member| is_older(&member.peer))
        || net.nodes().observers_of(&space.id()).iter().any(|(_, peer, _)| is_older(peer))
}
