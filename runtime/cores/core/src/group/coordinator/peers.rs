//! Members and their peer ids, and members that were removed or left behind.

use super::super::Frame;
use super::{Action, Context, Coordinator, ProposalError};
use crate::apply::Membership;
use crate::order;
use crate::time::Time;
use bytes::Bytes;
use std::time::Duration;

/// The shortest time between two notices of removal to one node.
const REMOVAL_NOTICE_INTERVAL: Duration = Duration::from_millis(200);

impl<T, A> Coordinator<T, A> {
    /// Returns a member's peer id.
    pub fn peer_of(&self, membership: &Membership, member: u64) -> Option<Bytes> {
        let known = membership.members().get(&member).map(|member| member.peer.clone());
        known.or_else(|| self.me.contacts.get(&member).cloned())
    }

    /// Whether a peer is this member. The first peer that claims to be a member with a later id than the applied log
    /// contains is believed, because it has the space's key.
    pub(super) fn is_member(&mut self, membership: &Membership, member: u64, peer: &Bytes) -> bool {
        match membership.members().get(&member) {
            Some(known) => known.peer == *peer,
            None if member > membership.last_id() => {
                *self.me.contacts.entry(member).or_insert_with(|| peer.clone()) == *peer
            }
            None => false,
        }
    }

    /// Notifies a peer that it was removed, unless it has joined again. It may not learn that from its own log, because
    /// nobody sends it entries any more.
    pub(super) fn notify_removed(&mut self, cx: &Context<'_, T>, peer: &Bytes) {
        let Some((member, index)) = cx.membership.removed_peer(peer) else { return };
        self.removal_notices.retain(|_, at| cx.now.since(*at) < REMOVAL_NOTICE_INTERVAL);
        if self.removal_notices.contains_key(&member) {
            return;
        }
        self.removal_notices.insert(member, cx.now);
        let frame = Frame::Removed { member, index };
        self.actions.push_back(Action::Send { peer: peer.clone(), urgent: true, frame });
    }

    /// Records that this node was removed from the space, and ends its proposals.
    pub(super) fn removed(&mut self, cx: &mut Context<'_, T>, at: u64) {
        if self.removed_at.replace(at).is_none() {
            self.actions.push_back(Action::Removed(at));
            self.end_proposals(cx, ProposalError::Removed);
        }
    }

    /// Why this node's proposals cannot be accepted any more, if that is so.
    pub(super) fn exclusion(&self) -> Option<ProposalError> {
        let removed = self.removed_at.map(|_| ProposalError::Removed);
        removed.or_else(|| self.superseded_by.map(ProposalError::Superseded))
    }

    /// Records that the space was recovered without this node, and ends its proposals. The node stops voting, so that
    /// the former members can acknowledge nothing more and elect no leader of their own.
    pub(super) fn superseded(&mut self, cx: &mut Context<'_, T>, generation: u64) {
        let known = self.superseded_by.unwrap_or(self.me.generation);
        if generation <= known {
            return;
        }
        self.superseded_by = Some(generation);
        self.actions.push_back(Action::Superseded(generation));
        self.actions.push_back(Action::Raft(order::Input::StopVoting));
        self.end_proposals(cx, ProposalError::Superseded(generation));
    }

    /// Ends all proposals: for this reason, or as unknown if they may be in the log.
    fn end_proposals(&mut self, cx: &mut Context<'_, T>, reason: ProposalError) {
        cx.own.end_all(|waiter, is_certain| {
            let why = if is_certain { reason } else { ProposalError::Unknown };
            self.actions.push_back(Action::Ended(waiter, why));
        });
    }

    /// How long a member has been silent; zero if it was never heard from.
    pub fn silence(&self, member: u64, now: Time) -> Duration {
        self.last_heard.get(&member).map_or(Duration::ZERO, |at| now.since(*at))
    }
}
