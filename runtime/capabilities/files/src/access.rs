//! Who belongs to an audience.

use crate::types::Audience;
use synod_bridge::PeerId;
use synod_net::Net;

/// Whether somebody belongs to an audience, given which spaces and groups it is a member of.
fn admits(
    audience: &Audience,
    is_in_space: impl FnOnce(&[u8; 32]) -> bool,
    is_in_group: impl FnOnce(&str) -> bool,
) -> bool {
    match audience {
        Audience::Space(id) => is_in_space(&id.0),
        Audience::Group(name) => is_in_group(name),
        Audience::Open => true,
    }
}

/// Returns the test of whether a peer that has sent these tokens may have what is for an audience. No token names the
/// space `local`.
pub(crate) fn may_have<'a>(
    net: &'a Net,
    peer: PeerId,
    tokens: &[[u8; 16]],
) -> impl Fn(&Audience) -> bool + use<'a> {
    let (rights, mut spaces) = (net.rights_of_anyone(peer, tokens), net.spaces());
    spaces.retain(|space| rights.cover(space));
    move |audience| {
        let is_in_space = |id: &[u8; 32]| spaces.iter().any(|space| space.id() == *id);
        admits(audience, is_in_space, |group| net.is_in_group(peer, group))
    }
}

/// Whether a peer may offer this node something for an audience. So a stranger cannot put a file among those of a
/// space. Anybody may give a file to a group.
pub(crate) fn may_offer(net: &Net, peer: PeerId, audience: &Audience) -> bool {
    let has_both = |id: &[u8; 32]| {
        let space = net.spaces().into_iter().find(|space| space.id() == *id);
        space.is_some_and(|space| space.admits(&peer.to_bytes()))
    };
    admits(audience, has_both, |group| net.is_in_group(net.me(), group))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::Hash;

    #[test]
    fn only_members_belong() {
        let member = |audience| admits(&audience, |id| *id == [1; 32], |group| group == "chat");
        assert!(member(Audience::Space(Hash([1; 32]))) && !member(Audience::Space(Hash([2; 32]))));
        assert!(member(Audience::Group("chat".into())) && !member(Audience::Group("Chat".into())));
        assert!(admits(&Audience::Open, |_| false, |_| false));
        assert!(!admits(&Audience::Group("chat".into()), |_| true, |_| false));
        assert!(!admits(&Audience::Space(Hash([1; 32])), |_| false, |_| true));
    }
}
