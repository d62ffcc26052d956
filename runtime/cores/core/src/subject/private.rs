//! Private terms: what Synod stores for its own use of a run that has a secret input, or that is about subjects. These are
//! the work and the result of an activity, and the answer of `once_outside/2`.
//!
//! Other sealed terms are opened for every reader of the space. A private one stays closed until the code that needs it
//! opens it, so it is shown to nobody, and whoever opens it learns by which keys to seal what follows from it.
//!
//! The text in [its form](crate::private_term) is [sealed jointly](super::runs).

use super::ring::{KeyId, KeyRing};
use super::runs::joint_keys;
use crate::private_term::PRIVATE;
use data_encoding::BASE64URL_NOPAD;
use std::collections::BTreeSet;
use synod_term::{Term, spelling};

/// The key of the space itself, which seals what follows from secret inputs, and keys all digests.
pub const OWN_KEY: KeyId = KeyId(0);
/// The bytes of a digest in a term.
const DIGEST_BYTES: usize = 15;

impl KeyRing {
    /// Returns a hash that only those can compute who have the space's keys. `None` without these.
    pub fn digest(&self, bytes: &[u8]) -> Option<[u8; 32]> {
        let key = blake3::derive_key("synod 2027 key of digests", &self.key(OWN_KEY)?);
        Some(*blake3::keyed_hash(&key, bytes).as_bytes())
    }

    /// Returns a private term that has only the digest of an encoded term, however that is spelled.
    pub fn blinded(&self, term: &[u8]) -> Option<Term> {
        Some(private(self.digest_text(term)?, String::new()))
    }

    /// Seals an encoded term by all of these keys. `None` if one of them is missing.
    pub fn seal_private(&self, term: &[u8], ids: &BTreeSet<KeyId>) -> Option<Term> {
        Some(private(String::new(), self.joint_text(term, ids)?))
    }

    /// The same with a digest, for the work of an activity: starting the same work again does nothing.
    pub fn seal_work(&self, work: &[u8], ids: &BTreeSet<KeyId>) -> Option<Term> {
        Some(private(self.digest_text(work)?, self.joint_text(work, ids)?))
    }

    /// Opens a private term. `None` if it is none, or if one of its keys is missing.
    pub fn open_private(&self, term: &Term) -> Option<Term> {
        self.open_jointly(text_in(term)?)
    }

    /// Whether a term is private, and one of its keys is missing.
    pub fn has_lost(&self, term: &Term) -> bool {
        private_keys(term).is_some_and(|ids| ids.into_iter().any(|id| self.key(id).is_none()))
    }

    fn digest_text(&self, term: &[u8]) -> Option<String> {
        Some(BASE64URL_NOPAD.encode(&self.digest(&spelling::normal(term))?[..DIGEST_BYTES]))
    }
}

/// Returns the keys that have sealed a term, if it is a private one.
pub fn private_keys(term: &Term) -> Option<BTreeSet<KeyId>> {
    let bytes = BASE64URL_NOPAD.decode(text_in(term)?.as_bytes()).ok()?;
    Some(joint_keys(&bytes)?.0)
}

/// Whether an encoded term may have a private part: a cheap test.
pub fn may_be_private(term: &[u8]) -> bool {
    term.windows(PRIVATE.len()).any(|part| part == PRIVATE.as_bytes())
}

/// The parts are atoms, since the engines have different ideas of an empty string.
fn private(digest: String, text: String) -> Term {
    Term::structure(PRIVATE, [Term::atom(digest), Term::atom(text)])
}

fn text_in(term: &Term) -> Option<&str> {
    match term.parts().nth(1)? {
        Term::Atom(text) if term.functor() == Some((PRIVATE, 2)) => Some(text),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{holds, subjects, term};
    use super::*;
    use crate::private_term::identity;
    use crate::subject::Opened;

    #[test]
    fn a_private_term_stays_closed_for_readers_and_is_lost_with_any_of_its_keys() {
        let (mut subjects, work) = (subjects(), term("mail(\"Erika\", X, X)"));
        let erika = subjects.keys.id_of(&term("erika"));
        let sealed = subjects.keys.seal_work(&work, &[OWN_KEY, erika].into()).unwrap();
        let stored = Term::structure("ok", [sealed.clone()]).encode().unwrap();
        assert!(!holds(&stored, "Erika") && may_be_private(&stored));
        assert_eq!(subjects.open(&stored).of(&stored.clone().into()).unwrap(), stored);
        assert_eq!(subjects.keys.open_private(&sealed).unwrap().encode().unwrap(), work);
        assert_eq!(private_keys(&sealed), Some([OWN_KEY, erika].into()));
        subjects.keys.destroy(erika);
        assert_eq!(subjects.keys.open_private(&sealed), None);
        assert_eq!(subjects.open(&stored), Opened::Forgotten);
    }

    #[test]
    fn equal_work_is_recognised_under_any_keys_of_its_space_and_in_no_other() {
        let sealed = |seed: u8, work: &str, id: u64| {
            let keys = KeyRing::new([seed; 32]);
            keys.seal_work(&term(work), &[KeyId(id)].into()).unwrap().encode().unwrap()
        };
        let first = sealed(1, "pin(4821)", 7);
        assert_eq!(identity(&first), identity(&sealed(1, "pin(4821)", 8)));
        assert_ne!(identity(&first), identity(&sealed(1, "pin(4822)", 7)));
        assert_ne!(identity(&first), identity(&sealed(2, "pin(4821)", 7)));
    }
}
