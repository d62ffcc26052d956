//! The roll of a space: which nodes may observe it.
//!
//! The observers' key cannot decide that, because a removed node keeps it. The roll consists of entries of
//! [`Registry::Settings`], which members of earlier releases store without reading them:
//!
//! ```text
//! observer:PEER    node:NAME    an observer
//! observed:TICKET  COUNT        how many observers an open ticket has admitted
//! observers        closed       only tickets admit observers; written again whenever one is dropped
//! ```
//! Earlier releases admitted observers without a trace. So the key alone gets a node on the roll while that is *open*:
//! until a member is removed or `observers` is written.

use crate::apply::{Membership, State};
use crate::registry::{Entry, Registry};
use bytes::Bytes;
use data_encoding::HEXLOWER;
use std::collections::BTreeMap;

const OBSERVER: &str = "observer:";
const USES: &str = "observed:";
const CLOSED: &str = "observers";
/// What precedes a node's name, since an entry cannot be empty.
const NODE: &str = "node:";

/// The roll in one state of a space. The default admits nobody.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Roll {
    /// The names of the observers' nodes, by peer id.
    observers: BTreeMap<Bytes, String>,
    /// All entries by their keys, including those that no longer count.
    entries: BTreeMap<String, Entry>,
    last_removal: u64,
    is_open: bool,
    /// Whether the space's level has the entries.
    is_kept: bool,
}

impl Roll {
    /// Reads the roll from a state.
    pub fn of(state: &State) -> Self {
        // Below that level, any client could have written the facts.
        let is_kept = state.level() >= Registry::Settings.level();
        let entries = if is_kept { Registry::Settings.entries(state.kb()) } else { Vec::new() };
        Self { is_kept, ..Self::of_entries(entries, state.membership()) }
    }

    fn of_entries(entries: Vec<Entry>, membership: &Membership) -> Self {
        let observer = |entry: &Entry| {
            let peer = HEXLOWER.decode(entry.key.strip_prefix(OBSERVER)?.as_bytes()).ok()?;
            // An observer that has become a member must not fall back on its entry when it is removed.
            let is_member = membership.of_peer(&peer).is_some();
            if is_member || membership.removals_of(&peer).any(|(_, at)| at > entry.index) {
                return None;
            }
            Some((Bytes::from(peer), entry.text.strip_prefix(NODE)?.to_owned()))
        };
        let observers = entries.iter().filter_map(observer).collect();
        let entries: BTreeMap<_, _> = entries.into_iter().map(|it| (it.key.clone(), it)).collect();
        let last_removal = membership.last_removal();
        let is_open = last_removal == 0 && !entries.contains_key(CLOSED);
        Self { observers, entries, last_removal, is_open, is_kept: true }
    }

    /// The names of the observers' nodes, by peer id. A name is empty if it was not known.
    pub fn observers(&self) -> &BTreeMap<Bytes, String> {
        &self.observers
    }

    /// Whether a peer that has the observers' key may read this state, and all before it.
    pub fn admits(&self, peer: &[u8]) -> bool {
        self.observers.contains_key(peer) || self.is_open && !self.is_kept
    }

    /// Whether the observers' key gets a node on the roll.
    pub fn is_open(&self) -> bool {
        self.is_open
    }

    /// A value that changes whenever a member or an observer loses its access.
    pub fn last_exclusion(&self) -> u64 {
        self.last_removal.max(self.index_of(CLOSED))
    }

    /// How many observers a ticket has admitted.
    pub fn uses_of(&self, ticket: &[u8; 32]) -> u32 {
        let entry = self.entries.get(&key(USES, ticket));
        entry.map_or(0, |it| it.text.parse().unwrap_or(u32::MAX))
    }

    /// The changes that admit a node by a ticket.
    pub fn admit(
        &self,
        (peer, node): (&[u8], &str),
        ticket: &[u8; 32],
        membership: &Membership,
    ) -> Vec<Entry> {
        let uses = self.uses_of(ticket).saturating_add(1);
        let mut changes = vec![self.add(peer, node), self.set(key(USES, ticket), uses.to_string())];
        if self.index_of(CLOSED) == 0 {
            changes.extend(self.drop_all(&[]));
        }
        let open: Vec<String> = membership.tickets().keys().map(|it| key(USES, it)).collect();
        let closed = self.entries.keys().filter(|it| it.starts_with(USES) && !open.contains(it));
        // Each admission adds at most one count, so this keeps up.
        changes.extend(closed.take(2).map(|it| self.set(it.clone(), String::new())));
        changes
    }

    /// The changes that add an observer of an earlier release. They conflict if the roll was closed meanwhile.
    pub fn enrol(&self, peer: &[u8], node: &str) -> Vec<Entry> {
        vec![self.add(peer, node), Entry { key: CLOSED.to_owned(), ..Entry::default() }]
    }

    /// The changes that drop these observers, and close the roll.
    pub fn drop_all(&self, peers: &[Bytes]) -> Vec<Entry> {
        let dropped = peers.iter().map(|peer| self.set(key(OBSERVER, peer), String::new()));
        dropped.chain([self.set(CLOSED.to_owned(), "closed".to_owned())]).collect()
    }

    fn add(&self, peer: &[u8], node: &str) -> Entry {
        self.set(key(OBSERVER, peer), format!("{NODE}{node}"))
    }

    fn set(&self, key: String, text: String) -> Entry {
        Entry { index: self.index_of(&key), key, text }
    }

    fn index_of(&self, key: &str) -> u64 {
        self.entries.get(key).map_or(0, |it| it.index)
    }
}

fn key(kind: &str, id: &[u8]) -> String {
    format!("{kind}{}", HEXLOWER.encode(id))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::{Admit, Command, Configure};

    /// The roll after changes that were written at an index.
    fn after(roll: &Roll, changes: Vec<Entry>, index: u64, membership: &Membership) -> Roll {
        let mut entries = roll.entries.clone();
        for change in changes {
            assert_eq!(change.index, roll.index_of(&change.key), "{change:?} conflicts");
            entries.insert(change.key.clone(), Entry { index, ..change });
        }
        let entries = entries.into_values().filter(|it| !it.text.is_empty());
        Roll::of_entries(entries.collect(), membership)
    }

    #[test]
    fn the_key_admits_only_until_a_ticket_is_used_or_an_observer_is_dropped() {
        let none = Membership::default();
        let empty = Roll::of_entries(Vec::new(), &none);
        assert!(empty.is_open() && !empty.admits(b"old"));
        let enrolled = after(&empty, empty.enrol(b"old", ""), 1, &none);
        assert!(enrolled.is_open() && enrolled.admits(b"old"));

        let admitted = after(&enrolled, enrolled.admit((b"new", "n"), &[1; 32], &none), 2, &none);
        assert!(!admitted.is_open() && admitted.admits(b"old") && admitted.admits(b"new"));
        assert_eq!([[1; 32], [2; 32]].map(|it| admitted.uses_of(&it)), [1, 0]);

        for roll in [enrolled, admitted] {
            let dropped = after(&roll, roll.drop_all(&["old".into()]), 3, &none);
            assert!(!dropped.is_open() && !dropped.admits(b"old"));
            assert_ne!(dropped.last_exclusion(), roll.last_exclusion());
        }
    }

    #[test]
    fn a_removed_member_is_admitted_neither_by_the_key_nor_by_an_earlier_entry() {
        let mut state = State::new([1; 32]);
        let empty = Roll::of_entries(Vec::new(), state.membership());
        let observed = after(&empty, empty.enrol(b"p", "n"), 1, state.membership());
        let (peer, node) = ("p".into(), "n".to_owned());
        let admit = Admit { peer, node, nonce: [1; 16], ticket: None, after: 0 };
        let removal = Configure { removed: [1].into(), ..Configure::default() };
        for command in [Command::Admit(admit), Command::Configure(removal)] {
            drop(state.apply(0, &command.encode()));
        }
        let roll = after(&observed, Vec::new(), 0, state.membership());
        assert!(!roll.is_open() && !roll.admits(b"p"));
        assert_ne!(roll.last_exclusion(), observed.last_exclusion());
        let again = roll.admit((b"p", "n"), &[1; 32], state.membership());
        assert!(after(&roll, again, 9, state.membership()).admits(b"p"));
    }
}
