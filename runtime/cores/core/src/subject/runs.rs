//! Sealing the [notes of runs](crate::runs).
//!
//! A user's name is sealed by a key of that user, which is no subject's. The input and the taken values are sealed together
//! by that key and those of the subjects that the run has touched. The rest of the note stays readable, since it divides the
//! operations of a command among its runs.
//!
//! A run may touch thousands of subjects, so it is encrypted once, by a hash of their keys. The text of `$sealed(Text)` has
//! a zero byte, the count and the numbers of the keys, and the cipher text.

use super::ring::{KeyId, KeyRing};
use crate::runs::{ERASED, Input, RunNote, user_in};
use aes_siv::aead::{Aead, KeyInit};
use aes_siv::{Aes128SivAead, Nonce};
use bytes::Bytes;
use data_encoding::BASE64URL_NOPAD;
use std::collections::BTreeSet;
use synod_term::Term;
use synod_term::spelling::SEALED;

/// The first byte of a text. Other sealed texts have the count of their keys there, which is never zero.
const JOINT: u8 = 0;
/// The record of a run that has touched more subjects counts as too large.
const MAX_KEYS: usize = u16::MAX as usize;

/// Returns what stands for a user where a [`KeyRing`] takes a subject. It is the encoding of no term.
pub fn user_subject(name: &str) -> Vec<u8> {
    // A hash in hexadecimal has no bytes that look like a spelling.
    [b"\xffuser", blake3::hash(name.as_bytes()).to_hex().as_bytes()].concat()
}

impl KeyRing {
    /// Returns the caller in the sealed notes of a user, which is the same in all of them.
    pub fn sealed_user(&self, name: &str) -> Option<Term> {
        let caller = Term::structure("user", [Term::atom(name)]);
        self.seal_jointly(&caller.encode().ok()?, &[self.id_of(&user_subject(name))].into())
    }

    /// Seals a note by the key of its user, if it has one, and by further keys. What needs a missing key is erased.
    pub(super) fn seal_run(
        &self,
        mut run: RunNote,
        user: Option<KeyId>,
        mut ids: BTreeSet<KeyId>,
    ) -> Option<Bytes> {
        let erased = || Term::atom(ERASED);
        if let Some(id) = user.filter(|_| user_in(&run.caller).is_some()) {
            ids.insert(id);
            let sealed = self.seal_jointly(&run.caller.encode().ok()?, &[id].into());
            run.caller = sealed.unwrap_or_else(erased);
        }
        if !run.has_record() || ids.is_empty() {
            return run.encode();
        }
        let mut record = vec![std::mem::replace(&mut run.taken, Term::EMPTY)];
        if let Input::Recorded(input) = &mut run.input {
            record.push(std::mem::replace(input, Term::EMPTY));
            run.input = Input::Forgotten;
        }
        let record = Term::Compound("record".into(), record).encode().ok();
        let sealed = record.filter(|_| ids.len() <= MAX_KEYS).and_then(|record| {
            let taken = self.seal_jointly(&record, &ids).unwrap_or_else(erased);
            RunNote { taken, ..run.clone() }.encode()
        });
        sealed.or_else(|| run.too_large().encode())
    }

    /// Opens a note, with [`ERASED`] in the place of what these keys cannot open.
    pub(super) fn open_run(&self, note: &[u8]) -> Option<Bytes> {
        let mut run = RunNote::decode_stored(note)?;
        if let Some(text) = text_in(&run.caller) {
            run.caller = self.open_jointly(text).unwrap_or_else(|| Term::atom(ERASED));
        }
        match text_in(&run.taken).map(|text| self.open_jointly(text)) {
            Some(Some(Term::Compound(_, record))) => {
                let mut record = record.into_iter();
                run.taken = record.next()?;
                run.input = record.next().map_or(run.input, Input::Recorded);
            }
            Some(_) => run.taken = Term::atom(ERASED),
            None => {}
        }
        run.encode()
    }

    fn joint_cipher(&self, ids: impl Iterator<Item = KeyId>) -> Option<Aes128SivAead> {
        let mut hasher = blake3::Hasher::new_derive_key("synod 2027 key of a run");
        for id in ids {
            hasher.update(&self.key(id)?);
        }
        Some(Aes128SivAead::new(&(*hasher.finalize().as_bytes()).into()))
    }

    fn seal_jointly(&self, term: &[u8], ids: &BTreeSet<KeyId>) -> Option<Term> {
        Some(Term::structure(SEALED, [Term::string(self.joint_text(term, ids)?)]))
    }

    pub(super) fn joint_text(&self, term: &[u8], ids: &BTreeSet<KeyId>) -> Option<String> {
        let mut bytes = vec![JOINT];
        bytes.extend(u16::try_from(ids.len()).ok()?.to_be_bytes());
        bytes.extend(ids.iter().flat_map(|id| id.0.to_be_bytes()));
        let cipher = self.joint_cipher(ids.iter().copied())?;
        bytes.extend(cipher.encrypt(&Nonce::default(), term).ok()?);
        Some(BASE64URL_NOPAD.encode(&bytes))
    }

    pub(super) fn open_jointly(&self, text: &str) -> Option<Term> {
        let bytes = BASE64URL_NOPAD.decode(text.as_bytes()).ok()?;
        let (ids, sealed) = joint_keys(&bytes)?;
        let opened = self.joint_cipher(ids.into_iter())?.decrypt(&Nonce::default(), sealed).ok()?;
        Term::decode_spelled(&opened).ok()
    }
}

/// Divides what is sealed jointly into the numbers of its keys and the cipher text.
pub(super) fn joint_keys(bytes: &[u8]) -> Option<(BTreeSet<KeyId>, &[u8])> {
    let (count, rest) = bytes.strip_prefix(&[JOINT])?.split_first_chunk()?;
    let len = usize::from(u16::from_be_bytes(*count)) * size_of::<KeyId>();
    let (ids, sealed) = rest.split_at_checked(len)?;
    Some((ids.as_chunks().0.iter().map(|id| KeyId(u64::from_be_bytes(*id))).collect(), sealed))
}

fn text_in(term: &Term) -> Option<&str> {
    match term.parts().next()? {
        Term::String(text) if term.predicate() == Some((SEALED, 1)) => Some(text),
        _ => None,
    }
}
