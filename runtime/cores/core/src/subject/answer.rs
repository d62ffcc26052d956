//! Sealing the kept answers of transactions. Nobody can tell which subjects an answer is about, so its key is lost with
//! that of any subject.

use super::ring::KeyRing;
use aes_siv::aead::{Aead, KeyInit};
use aes_siv::{Aes128SivAead, Nonce};

/// The first byte of a sealed answer. Any other begins with the head of an array.
const SEALED: u8 = 0;

/// The key of the answers that are kept until the next subject is forgotten.
#[derive(Clone)]
pub struct AnswerKey([u8; 32]);

impl std::fmt::Debug for AnswerKey {
    /// Shows no secret.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("AnswerKey").finish_non_exhaustive()
    }
}

impl AnswerKey {
    /// Derives it from all secrets of a ring. Destroying a key removes one of them for good. `None` if there are none.
    pub fn of(keys: &KeyRing) -> Option<Self> {
        let derive = || blake3::derive_key("synod 2026 key of answers", &keys.encode());
        (!keys.is_missing()).then(|| Self(derive()))
    }

    /// Seals an answer.
    pub fn seal(&self, answer: &[u8]) -> Option<Vec<u8>> {
        let sealed = Aes128SivAead::new(&self.0.into()).encrypt(&Nonce::default(), answer).ok()?;
        Some([&[SEALED], sealed.as_slice()].concat())
    }

    /// Opens an answer. `None` if this key has not sealed it.
    pub fn open(&self, answer: &[u8]) -> Option<Vec<u8>> {
        let sealed = answer.strip_prefix(&[SEALED])?;
        Aes128SivAead::new(&self.0.into()).decrypt(&Nonce::default(), sealed).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_share_the_key_and_lose_it_with_any_subject() {
        let (mut one, mut other) = (KeyRing::new([7; 32]), KeyRing::new([7; 32]));
        let [a, b, c] = [b"a", b"b", b"c"].map(|subject| one.id_of(subject));
        assert!(one.destroy(a) && one.destroy(b) && other.destroy(b) && other.destroy(a));
        let sealed = AnswerKey::of(&one).unwrap().seal(b"Erika").unwrap();
        assert_eq!(AnswerKey::of(&other).unwrap().open(&sealed).unwrap(), b"Erika");
        other.destroy(c);
        assert_eq!(AnswerKey::of(&other).unwrap().open(&sealed), None);
        assert!(AnswerKey::of(&KeyRing::missing()).is_none());
    }
}
