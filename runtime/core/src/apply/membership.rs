//! The members of a space, with the ids that the log assigns only once, and the tickets by which nodes join.
//!
//! The roles follow from [`Command::Configure`](crate::command::Command::Configure), which accompanies each change of
//! Raft's members. During a change, only Raft's own list is exact.

use super::outcome::bound;
use super::{Corrections, Outcome, Refusal, State};
use crate::command::MAX_ADMITTED;
use crate::command::{Admit, Checkpoint, Configure, IssueTicket, Recover, Signature, codec};
use crate::level::Level;
use bytes::Bytes;
use std::collections::BTreeMap;
use synod_term::cbor::{Error, Reader, Writer};

/// The maximum number of open tickets.
pub const MAX_TICKETS: usize = 1024;
/// The maximum number of removed members that are remembered. When one is forgotten, all older commands to admit a node
/// are refused.
pub(super) const MAX_REMOVED: usize = 1024;
/// The maximum number of used up and revoked tickets that are remembered. The ones that expire first are forgotten.
const MAX_SPENT: usize = 1024;

/// The number of a removed member's role in a snapshot.
const REMOVED: u64 = 3;

/// The role of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberRole {
    /// It has an id, but is not one of Raft's members yet.
    Admitted,
    /// It receives the log, but does not vote.
    Learner,
    /// It votes.
    Voter,
}

/// A member of a space.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// Its id in the network.
    pub peer: Bytes,
    /// Its node's name.
    pub node: String,
    /// Identifies its request to join. A node that joins again becomes another member.
    pub nonce: [u8; 16],
    /// Its role.
    pub part: MemberRole,
    /// The index at which it was admitted.
    pub since: u64,
    /// Whether it never votes, and may not change the membership.
    pub is_restricted: bool,
}

/// An open ticket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ticket {
    /// The time at which it expires, in microseconds since 1970 (UTC).
    pub until: u64,
    /// The number of nodes that it may still admit.
    pub uses: u32,
    /// The index at which it was issued.
    pub since: u64,
    /// Whether the members that it admits are restricted.
    pub is_restricted: bool,
}

/// A removed member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Removed {
    peer: Bytes,
    node: String,
    nonce: [u8; 16],
    /// The index at which it was removed.
    at: u64,
}

/// A recovery of a space by hand.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recovery {
    /// The index of its command.
    pub index: u64,
    /// Its time, in microseconds since 1970 (UTC).
    pub time: u64,
    /// The node that became the only member.
    pub node: String,
    /// The nodes that were removed.
    pub dropped: Vec<String>,
}

/// The members and tickets of a space.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Membership {
    members: BTreeMap<u64, Member>,
    /// The removed members, so that a late copy of the command that admitted one does not admit it again.
    removed: BTreeMap<u64, Removed>,
    /// The highest index of a forgotten removal.
    forgotten: u64,
    /// The last assigned id.
    last: u64,
    /// The open tickets, by the BLAKE3 hash of the secret.
    tickets: BTreeMap<[u8; 32], Ticket>,
    /// The used up and revoked tickets with the times at which they expire. Until then, a late copy of the command that
    /// issued one must not open it again.
    spent: BTreeMap<[u8; 32], u64>,
    /// The number of recoveries by hand.
    generation: u64,
    /// The last recovery by hand.
    recovery: Option<Recovery>,
    /// The last checkpoint.
    checkpoint: Option<Checkpoint>,
    /// The feature level that all members support, and the index at which the space got it.
    pub(super) level: Level,
    pub(super) raised_at: u64,
    pub(super) corrections: Corrections,
    /// The index of the last change of the membership since this state was restored.
    pub(super) changed: u64,
}

impl Membership {
    /// The members, by id.
    pub fn members(&self) -> &BTreeMap<u64, Member> {
        &self.members
    }

    /// The open tickets, by the BLAKE3 hashes of their secrets.
    pub fn tickets(&self) -> &BTreeMap<[u8; 32], Ticket> {
        &self.tickets
    }

    /// All known tickets. The closed ones have no uses left.
    pub(super) fn all_tickets(&self) -> BTreeMap<[u8; 32], Ticket> {
        let ticket = |until| Ticket { until, uses: 0, since: 0, is_restricted: false };
        let spent = self.spent.iter().map(|(&hash, &until)| (hash, ticket(until)));
        self.tickets.iter().map(|(&hash, &ticket)| (hash, ticket)).chain(spent).collect()
    }

    fn spend(&mut self, hash: [u8; 32]) {
        let Some(ticket) = self.tickets.remove(&hash) else { return };
        self.spent.insert(hash, ticket.until);
        if self.spent.len() > MAX_SPENT
            && let Some(first) = self.spent.iter().min_by_key(|(_, until)| **until)
        {
            let first = *first.0;
            self.spent.remove(&first);
        }
    }

    /// The removed members that are remembered.
    pub(super) fn removed(&self) -> &BTreeMap<u64, Removed> {
        &self.removed
    }

    /// Returns the index at which a member was removed, or a later one if that is forgotten. `None` if it is still a
    /// member, or if its id was never assigned.
    pub fn removed_at(&self, id: u64) -> Option<u64> {
        if id == 0 || id > self.last || self.members.contains_key(&id) {
            return None;
        }
        Some(self.removed.get(&id).map_or(self.forgotten, |removed| removed.at))
    }

    /// The ids of the removed members that are remembered.
    pub fn removed_ids(&self) -> impl Iterator<Item = u64> {
        self.removed.keys().copied()
    }

    /// The index at which a member was last removed; 0 if none was.
    pub fn last_removal(&self) -> u64 {
        self.removed.values().map(|removed| removed.at).fold(self.forgotten, u64::max)
    }

    /// Returns the last member id of a removed node, and the index of its removal. `None` if the node is a member, or
    /// is not known to have been one.
    pub fn removed_peer(&self, peer: &[u8]) -> Option<(u64, u64)> {
        if self.of_peer(peer).is_some() {
            return None;
        }
        let mut newest = self.removed.iter().rev();
        newest.find(|(_, removed)| removed.peer == peer).map(|(&id, removed)| (id, removed.at))
    }

    /// Returns the ids that a node has had, each with the index of its removal.
    pub fn removals_of(&self, peer: &[u8]) -> impl Iterator<Item = (u64, u64)> {
        let own = self.removed.iter().filter(move |(_, removed)| removed.peer == peer);
        own.map(|(&id, removed)| (id, removed.at))
    }

    /// Whether a ticket is remembered as used up or revoked.
    pub fn is_spent(&self, hash: &[u8; 32]) -> bool {
        self.spent.contains_key(hash)
    }

    fn remove(&mut self, id: u64, at: u64) {
        let Some(Member { peer, node, nonce, .. }) = self.members.remove(&id) else { return };
        self.removed.insert(id, Removed { peer, node, nonce, at });
        if self.removed.len() > MAX_REMOVED
            && let Some((&first, _)) = self.removed.iter().min_by_key(|(_, removed)| removed.at)
            && let Some(first) = self.removed.remove(&first)
        {
            self.forgotten = self.forgotten.max(first.at);
        }
    }

    /// The number of times that the space was recovered by hand.
    pub fn generation(&self) -> u64 {
        self.generation
    }

    /// The last recovery by hand, if any.
    pub fn recovery(&self) -> Option<&Recovery> {
        self.recovery.as_ref()
    }

    /// The last checkpoint, if any.
    pub fn checkpoint(&self) -> Option<&Checkpoint> {
        self.checkpoint.as_ref()
    }

    /// Whether a checkpoint is new and signed by most voters. The signatures themselves are verified elsewhere.
    fn accepts(&self, checkpoint: &Checkpoint, index: u64) -> bool {
        let last = self.checkpoint.as_ref().map_or(0, |last| last.mark.index);
        let is_new = checkpoint.mark.index > last && checkpoint.mark.index < index;
        let is_voter = |signature: &Signature| {
            let member = self.members.get(&signature.member);
            member.is_some_and(|m| m.part == MemberRole::Voter && m.peer == signature.peer)
        };
        let voters =
            self.members.values().filter(|member| member.part == MemberRole::Voter).count();
        let are_most = checkpoint.signatures.len() * 2 > voters;
        checkpoint.generation == self.generation
            && is_new
            && are_most
            && checkpoint.signatures.iter().all(is_voter)
    }

    /// The index of the last change of the membership, for updating copies of it. 0 after restoring a snapshot.
    pub fn changed_at(&self) -> u64 {
        self.changed
    }

    /// Whether a member never votes, and may not change the membership.
    pub fn is_restricted(&self, id: u64) -> bool {
        self.members.get(&id).is_some_and(|it| it.is_restricted)
    }

    /// The last assigned id.
    pub fn last_id(&self) -> u64 {
        self.last
    }

    /// Returns the member that a node became by this request to join.
    pub fn joined(&self, peer: &[u8], nonce: &[u8; 16]) -> Option<(u64, &Member)> {
        let is_it = |member: &Member| member.peer == peer && member.nonce == *nonce;
        self.members.iter().find(|(_, member)| is_it(member)).map(|(&id, member)| (id, member))
    }

    /// Returns the newest member with this id in the network.
    pub fn of_peer(&self, peer: &[u8]) -> Option<(u64, &Member)> {
        let mut newest = self.members.iter().rev();
        newest.find(|(_, member)| member.peer == peer).map(|(&id, member)| (id, member))
    }

    /// Returns the reason why a node must not be admitted, if there is one.
    fn check_admission(&self, admit: &Admit, time: u64) -> Option<Refusal> {
        let is_same = |was: &Removed| was.peer == admit.peer && was.nonce == admit.nonce;
        if admit.after < self.forgotten || self.removed.values().any(is_same) {
            return Some(Refusal::Removed);
        }
        let is_other = |member: &Member| member.node == admit.node && member.peer != admit.peer;
        if self.members.values().any(is_other) {
            return Some(Refusal::NameTaken);
        }
        // Its proposer has compared the node's level with an earlier one.
        if admit.after < self.raised_at {
            return Some(Refusal::TooOld);
        }
        // The log's time may be ahead for good, so from the second level on only the proposer checks the expiry.
        let is_valid = |ticket: &Ticket| self.level > Level::FIRST || time <= ticket.until;
        let is_open = match &admit.ticket {
            // The founder needs no ticket, and neither does a member that has lost its log and joins again.
            None => self.last == 0 || self.may_rejoin(admit),
            Some(hash) => self.tickets.get(hash).is_some_and(|t| t.uses > 0 && is_valid(t)),
        };
        if !is_open {
            return Some(Refusal::NoTicket);
        }
        (self.members.len() >= MAX_ADMITTED).then_some(Refusal::Full(bound::MEMBERS))
    }

    /// Whether this command admits a member again, with a new id. It must not have been admitted since the command was
    /// created, which then referred to an earlier id.
    fn may_rejoin(&self, admit: &Admit) -> bool {
        let member = self.of_peer(&admit.peer).map(|(_, member)| member);
        member.is_some_and(|m| m.node == admit.node && m.since <= admit.after)
    }

    pub(super) fn write_head(&self, w: &mut Writer) {
        w.uint(self.last).uint(self.generation).uint(self.forgotten);
        match &self.recovery {
            None => {
                w.null();
            }
            Some(Recovery { index, time, node, dropped }) => {
                w.array(4).uint(*index).uint(*time).text(node).array(dropped.len());
                for node in dropped {
                    w.text(node);
                }
            }
        }
        match &self.checkpoint {
            None => {
                w.null();
            }
            Some(checkpoint) => checkpoint.write(w.array(5)),
        }
    }

    pub(super) fn read_head(&mut self, r: &mut Reader<'_>) -> Result<(), Error> {
        (self.last, self.generation, self.forgotten) = (r.uint()?, r.uint()?, r.uint()?);
        if !r.null() {
            r.array_of(4)?;
            let (index, time, node) = (r.uint()?, r.uint()?, codec::read_name(r)?);
            let len = codec::array_up_to(r, MAX_ADMITTED, "members")?;
            let dropped = (0..len).map(|_| codec::read_name(r)).collect::<Result<_, _>>()?;
            self.recovery = Some(Recovery { index, time, node, dropped });
        }
        if !r.null() {
            r.array_of(5)?;
            self.checkpoint = Some(Checkpoint::read(r)?);
        }
        Ok(())
    }

    /// Reads a member from a snapshot. Returns false if it already exists.
    pub(super) fn restore_member(&mut self, r: &mut Reader<'_>) -> Result<bool, Error> {
        let items @ (6 | 7) = r.array()? else {
            return Err(r.invalid("a member of another length"));
        };
        let id = r.uint()?;
        let (peer, node) = (codec::read_peer(r)?, codec::read_name(r)?);
        let nonce = r.fixed()?;
        let part = match r.uint()? {
            0 => Some(MemberRole::Admitted),
            1 => Some(MemberRole::Learner),
            2 => Some(MemberRole::Voter),
            REMOVED => None,
            _ => return Err(r.invalid("an unknown part of a member")),
        };
        let (len, bound) = match part {
            Some(_) => (self.members.len(), MAX_ADMITTED),
            None => (self.removed.len(), MAX_REMOVED),
        };
        if id == 0 || id > self.last || len >= bound {
            return Err(r.invalid("an id that was not handed out, or one member too many"));
        }
        let (since, is_restricted) = (r.uint()?, codec::read_flag(r, items == 7)?);
        let is_known = self.members.contains_key(&id) || self.removed.contains_key(&id);
        match part {
            Some(part) => {
                self.members.insert(id, Member { peer, node, nonce, part, since, is_restricted });
            }
            None => {
                self.removed.insert(id, Removed { peer, node, nonce, at: since });
            }
        }
        Ok(!is_known)
    }

    /// Reads a ticket from a snapshot. Returns false if it already exists.
    pub(super) fn restore_ticket(&mut self, r: &mut Reader<'_>) -> Result<bool, Error> {
        let items @ (4 | 5) = r.array()? else {
            return Err(r.invalid("a ticket of another length"));
        };
        let hash = r.fixed()?;
        let ticket = Ticket {
            until: r.uint()?,
            uses: r.uint32()?,
            since: r.uint()?,
            is_restricted: codec::read_flag(r, items == 5)?,
        };
        let is_known = self.tickets.contains_key(&hash) || self.spent.contains_key(&hash);
        let (len, bound) = match ticket.uses {
            0 => (self.spent.len(), MAX_SPENT),
            _ => (self.tickets.len(), MAX_TICKETS),
        };
        if len >= bound {
            return Err(r.invalid("one ticket too many"));
        }
        match ticket.uses {
            0 => drop(self.spent.insert(hash, ticket.until)),
            _ => drop(self.tickets.insert(hash, ticket)),
        }
        Ok(!is_known)
    }
}

pub(super) fn write_member(w: &mut Writer, id: u64, member: &Member) {
    w.array(6 + usize::from(member.is_restricted))
        .uint(id)
        .bytes(&member.peer)
        .text(&member.node)
        .bytes(&member.nonce);
    w.uint(match member.part {
        MemberRole::Admitted => 0,
        MemberRole::Learner => 1,
        MemberRole::Voter => 2,
    });
    codec::write_flag(w.uint(member.since), member.is_restricted);
}

pub(super) fn write_removed(w: &mut Writer, id: u64, removed: &Removed) {
    w.array(6).uint(id).bytes(&removed.peer).text(&removed.node).bytes(&removed.nonce);
    w.uint(REMOVED).uint(removed.at);
}

pub(super) fn write_ticket(w: &mut Writer, hash: &[u8; 32], ticket: Ticket) {
    w.array(4 + usize::from(ticket.is_restricted))
        .bytes(hash)
        .uint(ticket.until)
        .uint(u64::from(ticket.uses))
        .uint(ticket.since);
    codec::write_flag(w, ticket.is_restricted);
}

impl State {
    /// The members and tickets of the space.
    pub fn membership(&self) -> &Membership {
        &self.membership
    }

    pub(super) fn admit(&mut self, admit: Admit) -> Outcome {
        if let Some((_, member)) = self.membership.joined(&admit.peer, &admit.nonce) {
            return Outcome::Committed(member.since);
        }
        if let Some(why) = self.membership.check_admission(&admit, self.time) {
            return self.refused(why);
        }
        let membership = &mut self.membership;
        let is_restricted = match &admit.ticket {
            Some(hash) => membership.tickets.get(hash).is_some_and(|it| it.is_restricted),
            None => membership.of_peer(&admit.peer).is_some_and(|(_, it)| it.is_restricted),
        };
        if let Some(hash) = admit.ticket
            && let Some(ticket) = membership.tickets.get_mut(&hash)
        {
            ticket.uses -= 1;
            if ticket.uses == 0 {
                membership.spend(hash);
            }
        }
        let is_founder = membership.last == 0 && admit.ticket.is_none();
        membership.last += 1;
        membership.changed = self.index;
        let part = if is_founder { MemberRole::Voter } else { MemberRole::Admitted };
        let Admit { peer, node, nonce, ticket: _, after: _ } = admit;
        let member = Member { peer, node, nonce, part, since: self.index, is_restricted };
        membership.members.insert(membership.last, member);
        Outcome::Committed(self.index)
    }

    pub(super) fn issue_ticket(&mut self, issue: &IssueTicket) -> Outcome {
        let (membership, time) = (&mut self.membership, self.time);
        // A ticket that has expired when it is issued shows that the log's time is ahead.
        let is_ahead = membership.level > Level::FIRST && issue.until < time;
        if !is_ahead {
            membership.tickets.retain(|_, ticket| time <= ticket.until);
            membership.spent.retain(|_, until| time <= *until);
        }
        let tickets = &mut membership.tickets;
        if tickets.len() >= MAX_TICKETS && !tickets.contains_key(&issue.hash) {
            return self.refused(Refusal::Full(bound::TICKETS));
        }
        // A late copy must not restore uses, or open a closed ticket.
        let is_open = tickets.contains_key(&issue.hash);
        if !is_open && membership.spent.get(&issue.hash) != Some(&issue.until) {
            membership.spent.remove(&issue.hash);
            let (until, uses, since) = (issue.until, issue.uses, self.index);
            tickets.insert(
                issue.hash,
                Ticket { until, uses, since, is_restricted: issue.is_restricted },
            );
            if issue.uses == 0 {
                membership.spend(issue.hash);
            }
        }
        membership.changed = self.index;
        Outcome::Committed(self.index)
    }

    pub(super) fn revoke_tickets(&mut self, hashes: &[[u8; 32]], after: u64) -> Outcome {
        let known = self.membership.tickets.iter().filter(|(_, ticket)| ticket.since <= after);
        let is_named = |hash: &[u8; 32]| hashes.is_empty() || hashes.contains(hash);
        let named: Vec<[u8; 32]> = known.map(|(hash, _)| *hash).filter(is_named).collect();
        named.into_iter().for_each(|hash| self.membership.spend(hash));
        self.membership.changed = self.index;
        Outcome::Committed(self.index)
    }

    pub(super) fn configure(&mut self, configure: &Configure) -> Outcome {
        self.membership.changed = self.index;
        for &id in &configure.removed {
            self.membership.remove(id, self.index);
        }
        for (id, member) in &mut self.membership.members {
            if configure.voters.contains(id) {
                member.part = MemberRole::Voter;
            } else if configure.learners.contains(id) {
                member.part = MemberRole::Learner;
            }
        }
        Outcome::Committed(self.index)
    }

    /// Makes one voter the only member. The others can only join again. It remains a member even if a previously
    /// uncommitted entry of its log has removed it.
    pub(super) fn recover(&mut self, recover: &Recover) -> Outcome {
        if recover.generation <= self.membership.generation {
            return self.refused(Refusal::Malformed);
        }
        (self.membership.generation, self.membership.changed) = (recover.generation, self.index);
        self.membership.recovery = Some(Recovery {
            index: self.index,
            time: self.time,
            node: recover.node.clone(),
            dropped: recover.dropped.values().cloned().collect(),
        });
        let all: Vec<u64> = self.membership.members.keys().copied().collect();
        for id in all.into_iter().filter(|&id| id != recover.voter) {
            self.membership.remove(id, self.index);
        }
        let since = self.index;
        if !self.membership.members.contains_key(&recover.voter)
            && let Some(removed) = self.membership.removed.remove(&recover.voter)
        {
            let Removed { peer, node, nonce, at: _ } = removed;
            let member =
                Member { peer, node, nonce, part: MemberRole::Voter, since, is_restricted: false };
            self.membership.members.insert(recover.voter, member);
        }
        for member in self.membership.members.values_mut() {
            member.part = MemberRole::Voter;
        }
        Outcome::Committed(self.index)
    }

    pub(super) fn record_checkpoint(&mut self, checkpoint: Checkpoint) -> Outcome {
        if !self.membership.accepts(&checkpoint, self.index) {
            return self.refused(Refusal::Malformed);
        }
        (self.membership.checkpoint, self.membership.changed) = (Some(checkpoint), self.index);
        Outcome::Committed(self.index)
    }
}
