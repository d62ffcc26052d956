//! The epochs of a network's shared key, which all members have besides their own keys. The space says which key counts and
//! since when, and the keys themselves go from member to member.
//!
//! ```text
//! '$net_key'(Network, Number, Hash, From, Valid)     milliseconds; From is 0 until all have the key
//! ```
//! No member has to know the time: the last key that has begun is the one that sessions are granted with, and the ones
//! before and after it are accepted.

use super::plane::Key;
use std::collections::BTreeMap;
use synod_api::hex::{fixed, hex};
use synod_core::apply::State;
use synod_core::kb::{Fact, Indicator, key};
use synod_term::Term;

const NAME: &str = "$net_key";
const ARITY: u32 = 5;
/// What the hash is of, before the key.
const CONTEXT: &str = "synod private network 1 shared key";

/// The keys that a node has, by their numbers.
pub(crate) type Secrets = BTreeMap<u64, Key>;

/// One shared key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Epoch {
    pub(crate) number: u64,
    pub(crate) hash: Key,
    /// Since when it is used, in milliseconds since 1970; 0 if it is not yet.
    pub(crate) from: u64,
    /// For how long it is used, in milliseconds. Half of that before, its successor is made.
    pub(crate) valid: u64,
    /// By which its fact is retracted.
    pub(crate) order: i64,
    /// Whether a member has been removed since its fact was written, and so may have the key.
    pub(crate) is_exposed: bool,
}

/// What is to be done about the shared key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    Nothing,
    /// To make the key with this number.
    Make(u64),
    /// To use the newest key from now on.
    Begin,
}

pub(crate) fn predicate() -> Indicator {
    Indicator::new(NAME, ARITY)
}

/// The key that a transaction reads which depends on all epochs.
pub(crate) fn read_key() -> u64 {
    key::whole(&predicate()).0
}

/// Returns the epochs of a network, the newest first.
pub(crate) fn epochs_of(state: &State, network: &str) -> Vec<Epoch> {
    let facts = state.kb().predicate(&predicate());
    let facts = facts.into_iter().flat_map(|facts| facts.facts_after(None));
    let removal = state.membership().last_removal();
    let read = |(order, fact): (i64, Fact)| {
        let epoch = Epoch::read(&fact.bytes, network, order)?;
        Some(Epoch { is_exposed: fact.id.index < removal, ..epoch })
    };
    let mut all: Vec<Epoch> = facts.filter_map(read).collect();
    all.sort_by_key(|epoch| std::cmp::Reverse(epoch.number));
    all
}

pub(crate) fn hash_of(secret: &Key) -> Key {
    *blake3::Hasher::new_derive_key(CONTEXT).update(secret).finalize().as_bytes()
}

impl Epoch {
    pub(crate) fn term(&self, network: &str) -> Term {
        let hash = Term::string(hex(&self.hash));
        let [number, from, valid] = [self.number, self.from, self.valid].map(Term::integer);
        Term::structure(NAME, [Term::atom(network), number, hash, from, valid])
    }

    fn read(fact: &[u8], wanted: &str, order: i64) -> Option<Self> {
        let Ok(Term::Compound(_, args)) = Term::decode(fact) else { return None };
        let [Term::Atom(network), number, Term::String(hash), from, valid] = args.as_slice() else {
            return None;
        };
        let number_of = |term: &Term| match term {
            Term::Integer(n) => u64::try_from(*n).ok(),
            _ => None,
        };
        let (number, from, valid) = (number_of(number)?, number_of(from)?, number_of(valid)?);
        (**network == *wanted).then_some(Self {
            number,
            hash: fixed(hash)?,
            from,
            valid,
            order,
            is_exposed: false,
        })
    }
}

/// Returns the keys that may be used, the one that sessions are granted with first.
pub(crate) fn usable(epochs: &[Epoch], secrets: &Secrets) -> Vec<Key> {
    let begun = |epoch: &&Epoch| epoch.from > 0;
    let others = epochs.iter().filter(|epoch| !begun(epoch));
    let ordered = epochs.iter().filter(begun).take(2);
    // The newest that has begun, the one that is about to, and the one before.
    let mut ordered: Vec<&Epoch> = ordered.collect();
    ordered.splice(ordered.len().min(1)..ordered.len().min(1), others);
    ordered.iter().filter_map(|epoch| secret_of(epoch, secrets)).collect()
}

fn secret_of(epoch: &Epoch, secrets: &Secrets) -> Option<Key> {
    secrets.get(&epoch.number).filter(|secret| hash_of(secret) == epoch.hash).copied()
}

/// Returns those of a member's keys after a number that it may be using: the one that counts, and those before and after it.
pub(crate) fn later(secrets: &Secrets, after: u64) -> Secrets {
    let newest = secrets.iter().rev().take(3).filter(|(number, _)| **number > after);
    newest.map(|(number, secret)| (*number, *secret)).collect()
}

/// Returns the epochs whose keys a node lacks.
pub(crate) fn missing(epochs: &[Epoch], secrets: &Secrets) -> Vec<Epoch> {
    epochs.iter().filter(|epoch| secret_of(epoch, secrets).is_none()).copied().collect()
}

/// Returns what is to be done at a time. `is_wanted` asks for another key, and `is_ready` says that all who are there have
/// the newest.
pub(crate) fn next_step(epochs: &[Epoch], now: u64, is_wanted: bool, is_ready: bool) -> Step {
    match epochs.first() {
        None => Step::Make(1),
        Some(newest) if newest.is_exposed => Step::Make(newest.number + 1),
        Some(newest) if newest.from == 0 => {
            if is_ready {
                Step::Begin
            } else {
                Step::Nothing
            }
        }
        Some(newest) if is_wanted || now >= newest.from.saturating_add(newest.valid / 2) => {
            Step::Make(newest.number + 1)
        }
        Some(_) => Step::Nothing,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

    use super::*;

    fn epoch(number: u64, from: u64) -> Epoch {
        Epoch {
            number,
            hash: hash_of(&[number as u8; 32]),
            from,
            valid: 1000,
            order: 0,
            is_exposed: false,
        }
    }

    #[test]
    fn epochs_are_read_as_they_were_written() {
        let fact = epoch(3, 77).term("office").encode().unwrap();
        assert_eq!(Epoch::read(&fact, "office", 0), Some(epoch(3, 77)));
        assert_eq!(Epoch::read(&fact, "home", 0), None);
    }

    #[test]
    fn the_keys_before_and_after_the_one_in_use_are_accepted() {
        let secrets: Secrets = (1..=4).map(|n| (n, [n as u8; 32])).collect();
        let numbers = |epochs: &[Epoch]| -> Vec<u8> {
            usable(epochs, &secrets).iter().map(|key| key[0]).collect()
        };
        assert!(numbers(&[]).is_empty());
        assert_eq!(numbers(&[epoch(1, 5)]), [1]);
        assert_eq!(numbers(&[epoch(2, 0), epoch(1, 5)]), [1, 2]);
        assert_eq!(numbers(&[epoch(3, 0), epoch(2, 9), epoch(1, 5)]), [2, 3, 1]);
        assert_eq!(numbers(&[epoch(3, 11), epoch(2, 9), epoch(1, 5)]), [3, 2]);
        assert_eq!(numbers(&[epoch(9, 11), epoch(2, 9)]), [2], "one that it does not have yet");
        assert_eq!(missing(&[epoch(9, 11), epoch(2, 9)], &secrets), [epoch(9, 11)]);
        let wrong = Secrets::from([(2, [0; 32])]);
        assert_eq!(missing(&[epoch(2, 9)], &wrong), [epoch(2, 9)]);
    }

    #[test]
    fn who_was_away_is_given_the_newest_keys_however_far_behind_it_is() {
        let secrets: Secrets = (5000..5008).map(|n| (n, [0; 32])).collect();
        let numbers = |after| later(&secrets, after).into_keys().collect::<Vec<_>>();
        assert_eq!(numbers(1), [5005, 5006, 5007]);
        assert_eq!((numbers(5006), numbers(5007)), (vec![5007], vec![]));
    }

    #[test]
    fn a_successor_is_made_in_time_and_begins_when_all_have_it() {
        assert_eq!(next_step(&[], 0, false, true), Step::Make(1));
        let one = [epoch(1, 100)];
        assert_eq!(next_step(&one, 599, false, true), Step::Nothing);
        assert_eq!(next_step(&one, 600, false, true), Step::Make(2));
        assert_eq!(next_step(&one, 101, true, true), Step::Make(2));
        let two = [epoch(2, 0), epoch(1, 100)];
        assert_eq!(next_step(&two, 9_999, true, false), Step::Nothing);
        assert_eq!(next_step(&two, 601, false, true), Step::Begin);
    }

    #[test]
    fn a_key_that_a_removed_member_may_have_is_replaced_whether_it_has_begun_or_not() {
        for from in [0, 100] {
            let exposed = [Epoch { is_exposed: true, ..epoch(2, from) }];
            assert_eq!(next_step(&exposed, 101, false, true), Step::Make(3));
        }
    }
}
