//! Sealing commands before they are proposed.

use super::ring::KeyId;
use super::seal::{SealError, Subjects, find_keys};
use crate::command::{Command, Letter, LetterNote, MAX_REASON_BYTES, Op, Origin, Transaction};
use crate::kb::Indicator;
use crate::migration::staged;
use crate::runs::RunNote;
use bytes::Bytes;
use std::collections::BTreeSet;

impl Subjects {
    /// Seals what a command says about subjects. `applied` is the index of the newest state, which these keys are of.
    /// Returns `None` if there is nothing to seal.
    ///
    /// # Errors
    /// If a sealed term would exceed the limits of terms.
    pub fn seal_command(
        &self,
        command: &Command,
        applied: u64,
    ) -> Result<Option<Command>, SealError> {
        match command {
            Command::Transact(transaction) => {
                let mut transaction = transaction.clone();
                let is_changed = self.seal_transaction(&mut transaction, applied)?;
                Ok(is_changed.then_some(Command::Transact(transaction)))
            }
            Command::Letter(letter) => {
                let sealed = self.seal_letter(&letter.event, &letter.reason)?;
                Ok(sealed.map(|(event, reason)| {
                    Command::Letter(Letter { event, reason, ..letter.clone() })
                }))
            }
            _ => Ok(None),
        }
    }

    /// Returns the sealed trigger and reason of a letter. `None` if it is about no subject.
    fn seal_letter(
        &self,
        event: &[u8],
        reason: &str,
    ) -> Result<Option<(Bytes, String)>, SealError> {
        let mut used = BTreeSet::new();
        let event = self.seal_note(event, &mut used)?;
        // No key is used if it is sealed already, or has a variable where a subject would be.
        let Some(event) = event.filter(|_| !used.is_empty()) else { return Ok(None) };
        // An error often names what it is about.
        let reason = &reason[..reason.floor_char_boundary(MAX_REASON_BYTES / 2)];
        Ok(Some((event, self.seal_text(reason, &used))))
    }

    fn seal_letter_note(&self, note: &[u8]) -> Result<Option<Bytes>, SealError> {
        let Some(letter) = LetterNote::decode(note) else { return Ok(None) };
        let sealed = self.seal_letter(&letter.event, &letter.reason)?;
        let Some((event, reason)) = sealed else { return Ok(None) };
        let note = LetterNote { event, reason, ..letter }.encode();
        Ok(Some(note?))
    }

    fn seal_transaction(
        &self,
        transaction: &mut Transaction,
        applied: u64,
    ) -> Result<bool, SealError> {
        let mut used = BTreeSet::new();
        let mut is_changed = false;
        let mut replace = |term: &mut Bytes, sealed: Option<Bytes>| {
            if let Some(sealed) = sealed {
                *term = sealed;
                is_changed = true;
            }
        };
        for op in &mut transaction.ops {
            match op {
                Op::Assert { fact, .. } => replace(fact, self.seal_fact(fact, &mut used)?),
                Op::Emit { event } => replace(event, self.seal_event(event, &mut used)?),
                // `seal_runs` has sealed these, with more than the command tells.
                Op::Note { note } if RunNote::is_one(note) => {}
                Op::Note { note } if LetterNote::is_one(note) => {
                    replace(note, self.seal_letter_note(note)?)
                }
                Op::Note { note } => replace(note, self.seal_note(note, &mut used)?),
                Op::Retract { .. } => {}
            }
        }
        if let Origin::Agent { record, .. } = &mut transaction.origin {
            // Nobody reads these facts, so it does not matter if a key is destroyed meanwhile.
            let mut unread = BTreeSet::new();
            for term in record.triggers.iter_mut().chain(&mut record.sent) {
                replace(term, self.seal_note(term, &mut unread)?);
            }
        }
        self.read_keys(transaction, &used, applied);
        Ok(is_changed)
    }

    /// Whether a transaction has read nothing but that the keys of its sealed facts still exist.
    pub fn has_read_only_keys(&self, transaction: &Transaction) -> bool {
        let mut used = BTreeSet::new();
        for op in &transaction.ops {
            if let Op::Assert { fact, .. } = op {
                find_keys(fact, &mut used);
            }
        }
        let of_keys: BTreeSet<u64> = used.into_iter().filter_map(|id| self.reads_of(id)).collect();
        transaction.reads.iter().all(|read| of_keys.contains(read))
    }

    /// Has a transaction conflict with whoever destroys one of its keys before it is applied: nobody could read it.
    fn read_keys(&self, transaction: &mut Transaction, used: &BTreeSet<KeyId>, applied: u64) {
        if used.is_empty() {
            return;
        }
        // Its version tells whether it has run before a migration of what it writes.
        let was_staged = |(name, arity)| {
            self.declared.arguments(&staged(&Indicator::new(name, arity))).is_some()
        };
        let needs_version = || {
            transaction.version > 0
                && transaction.ops.iter().filter_map(Op::written).any(was_staged)
        };
        if transaction.reads.is_empty() && !needs_version() {
            transaction.version = applied;
        }
        transaction.reads.extend(used.iter().filter_map(|id| self.reads_of(*id)));
        transaction.reads.sort_unstable();
        transaction.reads.dedup();
    }
}
