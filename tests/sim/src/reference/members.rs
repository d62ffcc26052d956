//! Reference model of a space's membership: all admissions in order, so that a member's id is its place in the list,
//! and all tickets, the newest for each secret last.

use super::verdict::Reason;
use bytes::Bytes;
use synod_core::apply::{MAX_ADMITTED, MemberRole};
use synod_core::command::{Admit, Checkpoint, Configure, IssueTicket, Recover};

/// An admission of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Joining {
    /// The node's id in the network.
    pub peer: Bytes,
    /// Its name.
    pub node: String,
    /// Distinguishes the admissions of one node.
    pub nonce: [u8; 16],
    /// Its role; `None` after it was removed.
    pub part: Option<MemberRole>,
    /// The index at which it was admitted.
    pub since: u64,
}

/// An issued ticket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Issued {
    /// The hash of its secret.
    pub hash: [u8; 32],
    /// When it expires.
    pub until: u64,
    /// How many nodes it may still admit; 0 if it was revoked.
    pub left: u32,
    /// The index at which it was issued.
    pub since: u64,
}

/// The members of a space, and the tickets to it.
#[derive(Clone, Debug, Default)]
pub struct Members {
    /// All admissions, including those of removed members.
    pub joinings: Vec<Joining>,
    issued: Vec<Issued>,
    /// How often the space was recovered.
    pub generation: u64,
    /// The index of the last checkpoint.
    pub agreed: u64,
}

impl Members {
    /// Returns the members and their ids.
    pub fn present(&self) -> impl Iterator<Item = (u64, &Joining)> {
        (1..).zip(&self.joinings).filter(|(_, joining)| joining.part.is_some())
    }

    /// Returns the tickets that are valid at this time.
    pub fn valid_tickets(&self, time: u64) -> impl Iterator<Item = &Issued> {
        self.issued.iter().filter(move |ticket| ticket.left > 0 && time <= ticket.until)
    }

    /// Applies the command. Returns the index at which the node became a member, now or before.
    pub fn admit(&mut self, admit: &Admit, index: u64, time: u64) -> Result<u64, Reason> {
        let Admit { peer, node, nonce, ticket, after } = admit;
        let is_it = |joining: &Joining| joining.peer == *peer && joining.nonce == *nonce;
        if let Some((_, known)) = self.present().find(|(_, joining)| is_it(joining)) {
            return Ok(known.since);
        }
        // The tests never remove more members than a space remembers.
        if self.joinings.iter().any(is_it) {
            return Err(Reason::Removed);
        }
        if self.present().any(|(_, other)| other.node == *node && other.peer != *peer) {
            return Err(Reason::NameTaken);
        }
        let is_allowed = match ticket {
            // A member may be admitted anew if the command is about its last admission.
            None => {
                let mut joinings = self.joinings.iter().rev();
                let last = joinings.find(|j| j.part.is_some() && j.peer == *peer);
                let is_meant = |j: &Joining| j.node == *node && j.since <= *after;
                self.joinings.is_empty() || last.is_some_and(is_meant)
            }
            Some(hash) => self.valid_tickets(time).any(|ticket| ticket.hash == *hash),
        };
        if !is_allowed {
            return Err(Reason::NoTicket);
        }
        if self.present().count() >= MAX_ADMITTED {
            return Err(Reason::Full);
        }
        let used = |t: &&mut Issued| Some(t.hash) == *ticket && t.left > 0 && time <= t.until;
        self.issued.iter_mut().filter(used).for_each(|ticket| ticket.left -= 1);
        let founds = ticket.is_none() && self.joinings.is_empty();
        let part = Some(if founds { MemberRole::Voter } else { MemberRole::Admitted });
        let (peer, node, nonce) = (peer.clone(), node.clone(), *nonce);
        self.joinings.push(Joining { peer, node, nonce, part, since: index });
        Ok(index)
    }

    /// Applies the command at index `since`.
    pub fn issue(&mut self, issue: &IssueTicket, since: u64, time: u64) {
        let &IssueTicket { hash, until, uses, .. } = issue;
        // A copy of the command does not renew a ticket that was used up or revoked.
        let last = self.issued.iter().rfind(|ticket| ticket.hash == hash);
        let may_be_copy =
            |last: &Issued| time <= last.until && (last.left > 0 || last.until == until);
        if !last.is_some_and(may_be_copy) {
            self.issued.push(Issued { hash, until, left: uses, since });
        }
    }

    /// Revokes the tickets with these hashes, or all if there are none, that were issued up to index `after`.
    pub fn revoke(&mut self, hashes: &[[u8; 32]], after: u64) {
        let named = |ticket: &Issued| hashes.is_empty() || hashes.contains(&ticket.hash);
        let revoked = self.issued.iter_mut().filter(|t| t.since <= after && named(t));
        revoked.for_each(|ticket| ticket.left = 0);
    }

    /// Applies the command.
    pub fn configure(&mut self, configure: &Configure) {
        for (id, joining) in (1..).zip(&mut self.joinings) {
            joining.part = match joining.part {
                None => None,
                Some(_) if configure.removed.contains(&id) => None,
                Some(_) if configure.voters.contains(&id) => Some(MemberRole::Voter),
                Some(_) if configure.learners.contains(&id) => Some(MemberRole::Learner),
                part => part,
            };
        }
    }

    /// Applies the command, which makes `recover.voter` the only member.
    pub fn recover(&mut self, recover: &Recover, index: u64) -> Result<(), Reason> {
        if recover.generation <= self.generation {
            return Err(Reason::Malformed);
        }
        self.generation = recover.generation;
        for (id, joining) in (1..).zip(&mut self.joinings) {
            if id == recover.voter && joining.part.is_none() {
                // A removed member may be the one that goes on.
                joining.since = index;
            }
            joining.part = (id == recover.voter).then_some(MemberRole::Voter);
        }
        Ok(())
    }

    /// Applies the command. It must be about the past, of this generation, newer than the last checkpoint, and signed
    /// by more than half of the voters and nobody else.
    pub(super) fn checkpoint(&mut self, checkpoint: &Checkpoint, index: u64) -> Result<(), Reason> {
        let votes = |joining: &&Joining| joining.part == Some(MemberRole::Voter);
        let voters = self.joinings.iter().filter(votes).count();
        let signed = checkpoint.signatures.iter().filter(|signature| {
            let voter = self.present().find(|(id, _)| *id == signature.member).map(|(_, it)| it);
            voter.filter(votes).is_some_and(|voter| voter.peer == signature.peer)
        });
        let (signed, mark) = (signed.count(), checkpoint.mark.index);
        let is_whole = signed == checkpoint.signatures.len() && signed > voters / 2;
        if !is_whole
            || checkpoint.generation != self.generation
            || mark <= self.agreed
            || mark >= index
        {
            return Err(Reason::Malformed);
        }
        self.agreed = mark;
        Ok(())
    }
}
