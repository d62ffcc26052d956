//! The members of a space, as those see them who copy blobs.

use crate::files::find::has_files;
use crate::names::printable;
use std::collections::BTreeSet;
use synod_bridge::PeerId;
use synod_core::apply::MemberRole;
use synod_core::level::Level;
use synod_net::{Net, Place};
use synod_space::Space;

/// The members at one moment.
#[derive(Default)]
pub(super) struct Members {
    /// With this node, if it votes.
    pub(super) voters: BTreeSet<PeerId>,
    /// The other members that can be reached.
    pub(super) reached: Vec<Place>,
    /// Whether those are all others.
    pub(super) is_all: bool,
}

impl Members {
    /// `None` if blobs are not copied in the space: this node is no member of it, or members may lack the protocol.
    pub(super) fn of(space: &Space, net: &Net) -> Option<Self> {
        let membership = space.membership();
        if space.level() < Level::FIFTH || membership.of_peer(&net.me().to_bytes()).is_none() {
            return None;
        }
        let mut members = Self { is_all: true, ..Self::default() };
        for member in membership.members().values() {
            let Ok(peer) = PeerId::from_bytes(&member.peer) else { continue };
            members.voters.extend((member.part == MemberRole::Voter).then_some(peer));
            if peer != net.me() {
                let is_reached = net.reaches(&member.peer, &space.id());
                members
                    .reached
                    .extend(is_reached.then(|| Place { peer, node: printable(&member.node) }));
                members.is_all &= is_reached;
            }
        }
        Some(members)
    }

    /// Whether most voters are such.
    pub(super) fn most(&self, is_such: impl Fn(&PeerId) -> bool) -> bool {
        self.voters.iter().filter(|it| is_such(it)).count() * 2 > self.voters.len()
    }

    /// Those whose files this node follows. Learners do not follow each other, since there may be many.
    pub(super) fn sources(&self, net: &Net) -> Vec<Place> {
        let is_source = |place: &&Place| {
            (self.voters.contains(&net.me()) || self.voters.contains(&place.peer))
                && net.nodes().record_of(place.peer).is_none_or(|record| has_files(&record))
        };
        self.reached.iter().filter(is_source).cloned().collect()
    }
}
