//! A file of subjects is refused, or is the same after writing and reading it again, and its keys can be destroyed. Any
//! term can be opened, and one that was sealed opens to what it was.
//!
//! The input is three items: the keys of a ring as bytes, an array of declarations, and a term.
#![no_main]

use libfuzzer_sys::fuzz_target;
use std::collections::BTreeSet;
use synod_core::subject::{KeyId, KeyRing, Opened, Subjects, find_keys};
use synod_term::Term;
use synod_term::cbor::{Reader, Writer};

fuzz_target!(|bytes: &[u8]| {
    let _ = KeyRing::decode(bytes);
    let mut r = Reader::new(bytes);
    let (Ok(keys), Ok(declared), term) = (r.bytes(), r.item(), r.rest()) else { return };
    let Ok(mut subjects) = Subjects::decode(&file(keys, declared)) else { return };
    let again = Subjects::decode(&subjects.encode()).expect("what was written is read");
    assert_eq!((&again.keys, &again.declared), (&subjects.keys, &subjects.declared));

    let mut ids = BTreeSet::from([KeyId(0), KeyId(u64::MAX)]);
    find_keys(term, &mut ids);
    subjects.open(term);
    subjects.open_text(&String::from_utf8_lossy(term));
    for id in ids {
        subjects.keys.destroy(id);
    }

    // Only a ring that has nearly all keys can seal.
    subjects.keys = KeyRing::new([7; 32]);
    subjects.find_subjects(term, &mut BTreeSet::new());
    if subjects.open(term) == Opened::Same
        && let Ok(Some(sealed)) = subjects.seal_fact(term, &mut BTreeSet::new())
    {
        let opened = subjects.open(&sealed).of(&sealed).expect("nothing was forgotten");
        assert_eq!(Term::decode_spelled(&opened), Term::decode_spelled(term));
    }
});

/// Returns a file whose checksum fits.
fn file(keys: &[u8], declared: &[u8]) -> Vec<u8> {
    let empty = KeyRing::missing().encode();
    // Without its keys and its checksum.
    let mut ring = Writer::onto(empty[..empty.len() - 1 - 34].to_vec());
    let checksum = blake3::hash(ring.bytes(keys).as_slice());
    let mut w = Writer::new();
    w.array(2).raw(ring.bytes(checksum.as_bytes()).as_slice()).raw(declared);
    w.into_vec()
}
