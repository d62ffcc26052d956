//! The members of a space, with the ids that the log assigns only once, and the tickets by which nodes join.
//!
//! The roles follow from [`Command::Configure`](crate::command::Command::Configure), which accompanies each change of
//! Raft's members. During a change, only Raft's own list is exact. The feature level of the space and the corrections of
//! its time are published with the membership, and so are kept here too.

use super::corrections::Corrections;
use super::outcome::{Outcome, Refusal, bound};
use super::tickets::{Ticket, Tickets};
use crate::command::MAX_ADMITTED;
use crate::command::{Admit, Checkpoint, Configure, IssueTicket, Recover, Signature, codec};
use crate::level::Level;
use bytes::Bytes;
use std::collections::BTreeMap;
use synod_term::cbor::{Error, Reader, Writer};

/// The maximum number of removed members that are remembered. When one is forgotten, all older commands to admit a node
/// are refused.
pub(super) const MAX_REMOVED: usize = 1024;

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
    tickets: Tickets,
    /// The number of recoveries by hand.
    generation: u64,
    /// The last recovery by hand.
    recovery: Option<Recovery>,
    /// The last checkpoint.
    checkpoint: Option<Checkpoint>,
    /// The feature level that all members support, and the index at which the space got it.
    level: Level,
    raised_at: u64,
    corrections: Corrections,
    /// The index of the last change of the membership since this state was restored.
    changed: u64,
}

impl Membership {
    /// The members, by id.
    pub fn members(&self) -> &BTreeMap<u64, Member> {
        &self.members
    }

    /// The open tickets, by the BLAKE3 hashes of their secrets.
    pub fn tickets(&self) -> &BTreeMap<[u8; 32], Ticket> {
        self.tickets.open()
    }

    /// All known tickets. The closed ones have no uses left.
    pub(super) fn all_tickets(&self) -> BTreeMap<[u8; 32], Ticket> {
        self.tickets.all()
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
        self.tickets.is_spent(hash)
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

    /// The space's feature level.
    pub fn level(&self) -> Level {
        self.level
    }

    /// The index at which the space got its level.
    pub(super) fn raised_at(&self) -> u64 {
        self.raised_at
    }

    /// Where the time of the log was set back.
    pub fn corrections(&self) -> &Corrections {
        &self.corrections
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
        let is_valid =
            |ticket: &Ticket| self.level.leaves_expiry_to_proposer() || time <= ticket.until;
        let is_open = match &admit.ticket {
            // The founder needs no ticket, and neither does a member that has lost its log and joins again.
            None => self.last == 0 || self.may_rejoin(admit),
            Some(hash) => self.tickets().get(hash).is_some_and(|t| t.uses > 0 && is_valid(t)),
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

    /// Sets what the head of a snapshot has above the first level.
    pub(super) fn restore_level(&mut self, level: Level, raised_at: u64, corrections: Corrections) {
        (self.level, self.raised_at, self.corrections) = (level, raised_at, corrections);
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
        self.tickets.restore(r)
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

/// The commands. `index` and `time` are those of the command.
impl Membership {
    pub(super) fn admit(&mut self, admit: Admit, index: u64, time: u64) -> Outcome {
        if let Some((_, member)) = self.joined(&admit.peer, &admit.nonce) {
            return Outcome::Committed(member.since);
        }
        if let Some(why) = self.check_admission(&admit, time) {
            return Outcome::Refused(index, why);
        }
        let is_restricted = match &admit.ticket {
            Some(hash) => self.tickets().get(hash).is_some_and(|it| it.is_restricted),
            None => self.of_peer(&admit.peer).is_some_and(|(_, it)| it.is_restricted),
        };
        if let Some(hash) = admit.ticket {
            self.tickets.use_once(hash);
        }
        let is_founder = self.last == 0 && admit.ticket.is_none();
        self.last += 1;
        self.changed = index;
        let part = if is_founder { MemberRole::Voter } else { MemberRole::Admitted };
        let Admit { peer, node, nonce, ticket: _, after: _ } = admit;
        let member = Member { peer, node, nonce, part, since: index, is_restricted };
        self.members.insert(self.last, member);
        Outcome::Committed(index)
    }

    pub(super) fn issue_ticket(&mut self, issue: &IssueTicket, index: u64, time: u64) -> Outcome {
        // A ticket that has expired when it is issued shows that the log's time is ahead.
        let is_ahead = self.level.leaves_expiry_to_proposer() && issue.until < time;
        if !is_ahead {
            self.tickets.expire(time);
        }
        if let Err(why) = self.tickets.issue(issue, index) {
            return Outcome::Refused(index, why);
        }
        self.changed = index;
        Outcome::Committed(index)
    }

    pub(super) fn revoke_tickets(
        &mut self,
        hashes: &[[u8; 32]],
        after: u64,
        index: u64,
    ) -> Outcome {
        self.tickets.revoke(hashes, after);
        self.changed = index;
        Outcome::Committed(index)
    }

    pub(super) fn configure(&mut self, configure: &Configure, index: u64) -> Outcome {
        self.changed = index;
        for &id in &configure.removed {
            self.remove(id, index);
        }
        for (id, member) in &mut self.members {
            if configure.voters.contains(id) {
                member.part = MemberRole::Voter;
            } else if configure.learners.contains(id) {
                member.part = MemberRole::Learner;
            }
        }
        Outcome::Committed(index)
    }

    /// Makes one voter the only member. The others can only join again. It remains a member even if a previously
    /// uncommitted entry of its log has removed it.
    pub(super) fn recover(&mut self, recover: &Recover, index: u64, time: u64) -> Outcome {
        if recover.generation <= self.generation {
            return Outcome::Refused(index, Refusal::Malformed);
        }
        (self.generation, self.changed) = (recover.generation, index);
        self.recovery = Some(Recovery {
            index,
            time,
            node: recover.node.clone(),
            dropped: recover.dropped.values().cloned().collect(),
        });
        let all: Vec<u64> = self.members.keys().copied().collect();
        for id in all.into_iter().filter(|&id| id != recover.voter) {
            self.remove(id, index);
        }
        let since = index;
        if !self.members.contains_key(&recover.voter)
            && let Some(removed) = self.removed.remove(&recover.voter)
        {
            let Removed { peer, node, nonce, at: _ } = removed;
            let member =
                Member { peer, node, nonce, part: MemberRole::Voter, since, is_restricted: false };
            self.members.insert(recover.voter, member);
        }
        for member in self.members.values_mut() {
            member.part = MemberRole::Voter;
        }
        Outcome::Committed(index)
    }

    pub(super) fn record_checkpoint(&mut self, checkpoint: Checkpoint, index: u64) -> Outcome {
        if !self.accepts(&checkpoint, index) {
            return Outcome::Refused(index, Refusal::Malformed);
        }
        (self.checkpoint, self.changed) = (Some(checkpoint), index);
        Outcome::Committed(index)
    }

    pub(super) fn raise(&mut self, level: Level, last_id: u64, index: u64) -> Outcome {
        if level > self.level {
            if last_id != self.last || level.supported().is_err() {
                return Outcome::Refused(index, Refusal::Malformed);
            }
            self.level = level;
            (self.raised_at, self.changed) = (index, index);
        }
        Outcome::Committed(self.raised_at)
    }

    pub(super) fn correct_time(&mut self, index: u64, time: u64) -> Outcome {
        self.corrections.add(index, time);
        self.changed = index;
        Outcome::Committed(index)
    }
}
