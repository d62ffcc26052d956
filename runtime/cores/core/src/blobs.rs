//! What a space knows of blobs: facts name them by their hashes, and `$synod_erased(Digest)` says that a forgotten subject
//! has named one. The digest is keyed, so the log does not tell whether the subject had a certain file.

use crate::kb::{Indicator, Kb};
use crate::subject::{KeyRing, Subjects, may_be_private};
use data_encoding::{BASE64URL_NOPAD, HEXLOWER_PERMISSIVE};
use std::collections::{BTreeMap, BTreeSet};
use synod_term::Term;

/// The hash of a blob.
pub type BlobHash = [u8; 32];

/// The functor of the fact that has each node remove a blob, as soon as no fact names it.
pub const ERASED: &str = "$synod_erased";
/// How CBOR begins a text of 64 bytes, be it a string or the name of an atom.
const TEXT_HEAD: [u8; 2] = [0x78, 64];
const DIGITS: usize = 64;

/// Returns the hashes in an encoded term.
pub fn hashes_in(term: &[u8]) -> impl Iterator<Item = BlobHash> {
    let texts = term.windows(TEXT_HEAD.len() + DIGITS).filter_map(|it| it.strip_prefix(&TEXT_HEAD));
    texts.filter_map(|digits| HEXLOWER_PERMISSIVE.decode(digits).ok()?.try_into().ok())
}

/// Returns those of the hashes that a fact has. It reads all facts.
pub fn named(kb: &Kb, subjects: &Subjects, among: &BTreeSet<BlobHash>) -> BTreeSet<BlobHash> {
    let mut named = BTreeSet::new();
    let facts = kb.predicates().flat_map(|(_, predicate)| predicate.facts_after(None));
    for fact in facts.map(|(_, fact)| fact.bytes).filter(|bytes| bytes.len() > DIGITS) {
        let opened = (!subjects.declared.is_empty()).then(|| subjects.open_event(&fact).of(&fact));
        let fact = opened.flatten().unwrap_or(fact);
        named.extend(named_by(&fact, &subjects.keys).filter(|hash| among.contains(hash)));
    }
    named
}

/// Returns the hashes in a term that has been opened, and in its private parts, such as the work of an activity.
pub fn named_by(term: &[u8], keys: &KeyRing) -> impl Iterator<Item = BlobHash> {
    let whole = may_be_private(term).then(|| Term::decode_spelled(term).ok()).flatten();
    let (mut hidden, mut open) = (Vec::new(), Vec::from_iter(&whole));
    while let Some(part) = open.pop() {
        let private = keys.open_private(part).and_then(|it| it.encode().ok());
        hidden.extend(private.iter().flat_map(|it| hashes_in(it)));
        open.extend(part.parts());
    }
    hashes_in(term).chain(hidden)
}

/// Returns the fact that erases a blob. `None` without the keys.
pub fn erasing(keys: &KeyRing, hash: &BlobHash) -> Option<Term> {
    let digest = keys.digest(&[ERASED.as_bytes(), hash].concat())?;
    Some(Term::structure(ERASED, [Term::atom(BASE64URL_NOPAD.encode(&digest))]))
}

/// Returns how many facts erase blobs. They are never retracted.
pub fn count_erasures(kb: &Kb) -> usize {
    kb.predicate(&Indicator::new(ERASED, 1)).map_or(0, |facts| facts.len())
}

/// Returns those of the hashes whose blobs are erased, each with the last index that says so.
pub fn erased(kb: &Kb, keys: &KeyRing, among: &BTreeSet<BlobHash>) -> BTreeMap<BlobHash, u64> {
    let Some(facts) = kb.predicate(&Indicator::new(ERASED, 1)) else { return BTreeMap::new() };
    let with_fact = |hash: &BlobHash| Some((erasing(keys, hash)?.encode().ok()?, *hash));
    let hashes: BTreeMap<Vec<u8>, BlobHash> = among.iter().filter_map(with_fact).collect();
    let mut erased = BTreeMap::new();
    for (_, fact) in facts.facts_after(None) {
        erased.extend(hashes.get(&fact.bytes[..]).map(|hash| (*hash, fact.id.index)));
    }
    erased
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hashes_are_texts_of_64_digits() {
        let term = [b"\x82\x78\x40", &[b'a'; 64][..], b"\x78\x40", &[b'z'; 64]].concat();
        assert_eq!(hashes_in(&term).collect::<Vec<_>>(), [[0xaa; 32]]);
        assert_eq!(hashes_in(&term[..66]).count(), 0);
    }

    #[test]
    fn private_work_names_its_blobs() {
        let (keys, hash) = (KeyRing::new([1; 32]), Term::atom("a".repeat(64)).encode().unwrap());
        let work = keys.seal_work(&hash, &[crate::subject::OWN_KEY].into()).unwrap();
        let entry = Term::structure("entry", [work]).encode().unwrap();
        assert_eq!(named_by(&entry, &keys).collect::<Vec<_>>(), [[0xaa; 32]]);
    }

    #[test]
    fn the_erasure_of_one_blob_differs_between_spaces() {
        let [one, other] = [1, 2].map(|n| erasing(&KeyRing::new([n; 32]), &[7; 32]).unwrap());
        assert_ne!(one, other);
        assert_eq!(erasing(&KeyRing::missing(), &[7; 32]), None);
    }
}
