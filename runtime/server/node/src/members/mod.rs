//! The members of a space of several nodes: who they are, and the changes that a person asks for.

pub mod changing;
pub(super) mod histories;
pub mod recovering;
pub(super) mod silence;
pub mod tickets;
pub mod voters;

use super::outcome::stopping_error;
use super::spaces::Spaces;
use histories::two_histories;
use std::sync::Arc;
use synod_api::hex::hex;
use synod_api::{Code, ErrorBody, MemberInfo, Members, ObserverInfo, Recovered, error, rfc3339};
use synod_bridge::PeerId;
use synod_core::apply::{Member, MemberRole};
use synod_net::{Net, Observer};
use synod_space::{Leader, OBSERVER_ERROR, Space};

const NO_LOG_YET: &str = "this node is admitted, but has no connection with the space's leader yet, and keeps trying. If \
    both are behind NAT, they need a relay: start a node that both can reach with --introducer, and give it to both \
    by `synod peer add ADDRESS`";

/// The members of one space, as this node sees them through the network.
pub struct Roster<'a> {
    pub(super) spaces: &'a Spaces,
    pub(super) space: Space,
    pub(super) net: Arc<Net>,
}

impl Roster<'_> {
    /// Returns the members and observers of the space.
    pub async fn list(&self) -> Result<Members, ErrorBody> {
        let Self { spaces, space, net } = self;
        let me = self.own_id();
        let Leader { role, term, leader } = space.leader();
        let (membership, reached) = (space.membership(), space.member_progress());
        // Raft names a removed leader until the next election.
        let leader = leader.filter(|&id| membership.removed_at(id).is_none());
        let index = space.read_state(|state| state.index()).await.ok_or_else(stopping_error)?;
        let is_waiting =
            leader.is_none() && !space.is_observed() && membership.members().is_empty();
        let waiting = is_waiting.then(|| NO_LOG_YET.to_owned());
        let silent = silence::silent_members(space);
        let stuck = silent.iter().filter_map(|id| membership.members().get(id));
        let stuck = stuck.filter(|member| net.is_connected(&member.peer));
        let remarks = waiting.into_iter().chain(stuck.map(|member| silence::remark(&member.node)));
        let stalled = silence::stalled_members(space);
        let stalled = stalled.iter().filter_map(|id| membership.members().get(id));
        let remarks = remarks.chain(stalled.map(|member| silence::stall_remark(&member.node)));
        let info = |(&id, member): (&u64, &Member)| {
            let reached = reached.get(&id).filter(|_| Some(id) != me);
            // The record of a node that has just joined does not name the space yet.
            let is_there = match member.part {
                MemberRole::Voter => silence::is_reachable(net, space, &member.peer),
                _ => {
                    net.is_connected(&member.peer) && !silence::is_silent(net, space, &member.peer)
                }
            };
            MemberInfo {
                id,
                node: member.node.clone(),
                peer: peer_text(&member.peer),
                restricted: member.is_restricted,
                part: match member.part {
                    MemberRole::Admitted => "admitted",
                    MemberRole::Learner => "learner",
                    MemberRole::Voter if space.is_being_promoted(id) => "learner",
                    MemberRole::Voter => "voter",
                }
                .to_owned(),
                is_leader: leader == Some(id),
                is_here: me == Some(id),
                is_connected: me == Some(id) || is_there && !silent.contains(&id),
                lag: reached.map(|reached| reached.lag),
            }
        };
        Ok(Members {
            space: space.name().to_owned(),
            id: hex(&space.id()),
            role: role.to_owned(),
            term,
            leader,
            index,
            generation: membership.generation(),
            level: membership.level().0,
            recovered: membership.recovery().map(|recovery| Recovered {
                index: recovery.index,
                time: rfc3339::format(recovery.time),
                node: recovery.node.clone(),
                dropped: recovery.dropped.clone(),
            }),
            gone_on: space.superseded_by(),
            members: membership.members().iter().map(info).collect(),
            observers: observers(&spaces.folder.name, space, net, index),
            remarks: remarks
                .chain(two_histories(spaces, space.name()))
                .chain(space.levels().level_remark())
                .collect(),
        })
    }

    pub(super) fn own_id(&self) -> Option<u64> {
        self.space.membership().of_peer(&self.net.me().to_bytes()).map(|(id, _)| id)
    }

    /// Returns the space, unless this node only observes it.
    fn space_to_change(&self) -> Result<&Space, ErrorBody> {
        match self.space.is_observed() {
            true => Err(error(Code::Observer, OBSERVER_ERROR)),
            false => Ok(&self.space),
        }
    }
}

/// Returns the observers of a space.
fn observers(node: &str, space: &Space, net: &Net, index: u64) -> Vec<ObserverInfo> {
    let info = |Observer { node, peer, index: theirs }| ObserverInfo {
        node,
        is_connected: net.is_connected(&peer),
        peer: peer_text(&peer),
        is_here: false,
        index: theirs.unwrap_or(0),
        lag: index.saturating_sub(theirs.unwrap_or(0)),
        age_ms: None,
        trouble: None,
    };
    let mut all: Vec<_> = synod_net::observers_of(net, space).into_iter().map(info).collect();
    if let Some(follows) = space.observer_status() {
        all.push(ObserverInfo {
            node: node.to_owned(),
            peer: peer_text(&net.me().to_bytes()),
            is_here: true,
            is_connected: true,
            index,
            lag: follows.lag,
            age_ms: Some(u64::try_from(follows.age.as_millis()).unwrap_or(u64::MAX)),
            trouble: follows.trouble,
        });
    }
    all.sort_by(|a, b| a.node.cmp(&b.node));
    all
}

fn peer_text(peer: &[u8]) -> String {
    PeerId::from_bytes(peer).map_or_else(|_| hex(peer), |peer| peer.to_string())
}
