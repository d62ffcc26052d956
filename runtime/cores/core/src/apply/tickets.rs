//! The tickets by which nodes join a space. A ticket is open until it is used up, revoked or expired. The command that
//! issued it may arrive once more after that, so a closed ticket is remembered until it expires. The caller decides whether
//! a node is admitted, and whether the log's time can be trusted to expire tickets.

use super::outcome::{Refusal, bound};
use crate::command::{IssueTicket, codec};
use std::collections::BTreeMap;
use synod_term::cbor::{Error, Reader, Writer};

/// The maximum number of open tickets.
pub const MAX_TICKETS: usize = 1024;
/// The maximum number of used up and revoked tickets that are remembered. The ones that expire first are forgotten.
const MAX_SPENT: usize = 1024;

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

/// The tickets of a space.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Tickets {
    /// The open tickets, by the BLAKE3 hash of the secret.
    open: BTreeMap<[u8; 32], Ticket>,
    /// The used up and revoked tickets with the times at which they expire. Until then, a late copy of the command that
    /// issued one must not open it again.
    spent: BTreeMap<[u8; 32], u64>,
}

impl Tickets {
    pub(super) fn open(&self) -> &BTreeMap<[u8; 32], Ticket> {
        &self.open
    }

    pub(super) fn is_spent(&self, hash: &[u8; 32]) -> bool {
        self.spent.contains_key(hash)
    }

    /// Forgets the tickets that have expired by a time.
    pub(super) fn expire(&mut self, time: u64) {
        self.open.retain(|_, ticket| time <= ticket.until);
        self.spent.retain(|_, until| time <= *until);
    }

    pub(super) fn issue(&mut self, issue: &IssueTicket, index: u64) -> Result<(), Refusal> {
        let IssueTicket { hash, until, uses, is_restricted } = *issue;
        let is_open = self.open.contains_key(&hash);
        if self.open.len() >= MAX_TICKETS && !is_open {
            return Err(Refusal::Full(bound::TICKETS));
        }
        // A late copy must not restore uses, or open a closed ticket.
        if !is_open && self.spent.get(&hash) != Some(&until) {
            self.spent.remove(&hash);
            self.open.insert(hash, Ticket { until, uses, since: index, is_restricted });
            if uses == 0 {
                self.spend(hash);
            }
        }
        Ok(())
    }

    /// Counts a node that a ticket has admitted.
    pub(super) fn use_once(&mut self, hash: [u8; 32]) {
        let Some(ticket) = self.open.get_mut(&hash) else { return };
        ticket.uses -= 1;
        if ticket.uses == 0 {
            self.spend(hash);
        }
    }

    /// Closes these tickets, or all if none is named, as far as they were issued by the index `after`.
    pub(super) fn revoke(&mut self, hashes: &[[u8; 32]], after: u64) {
        let known = self.open.iter().filter(|(_, ticket)| ticket.since <= after);
        let is_named = |hash: &[u8; 32]| hashes.is_empty() || hashes.contains(hash);
        let named: Vec<[u8; 32]> = known.map(|(hash, _)| *hash).filter(is_named).collect();
        named.into_iter().for_each(|hash| self.spend(hash));
    }

    /// All known tickets. The closed ones have no uses left.
    pub(super) fn all(&self) -> BTreeMap<[u8; 32], Ticket> {
        let ticket = |until| Ticket { until, uses: 0, since: 0, is_restricted: false };
        let spent = self.spent.iter().map(|(&hash, &until)| (hash, ticket(until)));
        self.open.iter().map(|(&hash, &ticket)| (hash, ticket)).chain(spent).collect()
    }

    fn spend(&mut self, hash: [u8; 32]) {
        let Some(ticket) = self.open.remove(&hash) else { return };
        self.spent.insert(hash, ticket.until);
        if self.spent.len() > MAX_SPENT
            && let Some(first) = self.spent.iter().min_by_key(|(_, until)| **until)
        {
            let first = *first.0;
            self.spent.remove(&first);
        }
    }

    /// Reads a ticket from a snapshot. Returns false if it already exists.
    pub(super) fn restore(&mut self, r: &mut Reader<'_>) -> Result<bool, Error> {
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
        let is_known = self.open.contains_key(&hash) || self.spent.contains_key(&hash);
        let (len, bound) = match ticket.uses {
            0 => (self.spent.len(), MAX_SPENT),
            _ => (self.open.len(), MAX_TICKETS),
        };
        if len >= bound {
            return Err(r.invalid("one ticket too many"));
        }
        match ticket.uses {
            0 => drop(self.spent.insert(hash, ticket.until)),
            _ => drop(self.open.insert(hash, ticket)),
        }
        Ok(!is_known)
    }
}

pub(super) fn write_ticket(w: &mut Writer, hash: &[u8; 32], ticket: Ticket) {
    w.array(4 + usize::from(ticket.is_restricted))
        .bytes(hash)
        .uint(ticket.until)
        .uint(u64::from(ticket.uses))
        .uint(ticket.since);
    codec::write_flag(w, ticket.is_restricted);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ticket(n: u8) -> IssueTicket {
        IssueTicket { hash: [n; 32], until: 100, uses: 2, is_restricted: false }
    }

    #[test]
    fn a_late_copy_neither_restores_uses_nor_opens_a_used_up_ticket() {
        let mut tickets = Tickets::default();
        for index in 1..=2 {
            tickets.issue(&ticket(1), index).unwrap();
            tickets.use_once([1; 32]);
        }
        tickets.issue(&ticket(1), 3).unwrap();
        tickets.expire(100);
        assert!(tickets.open().is_empty() && tickets.is_spent(&[1; 32]));
        tickets.expire(101);
        assert!(tickets.all().is_empty());
    }

    #[test]
    fn revoking_all_spares_those_that_were_issued_after_the_request() {
        let mut tickets = Tickets::default();
        (1..=3).for_each(|n| tickets.issue(&ticket(n), n.into()).unwrap());
        tickets.revoke(&[], 2);
        assert_eq!(Vec::from_iter(tickets.open().keys()), [&[3; 32]]);
    }
}
