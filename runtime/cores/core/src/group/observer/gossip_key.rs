//! The encryption of announcements, since any peer may subscribe to their topic.

use aes_siv::aead::{Aead, KeyInit};
use aes_siv::{Aes128SivAead, Nonce};

/// The key with which one voter encrypts its announcements of one space. It must be random: those who were removed
/// know the space's own keys.
#[derive(Clone, Copy)]
pub struct GossipKey(pub [u8; 32]);

impl GossipKey {
    /// Encrypts an announcement. AES-SIV needs no nonce, and no two heads are equal.
    pub fn seal(&self, announcement: &[u8]) -> Option<Vec<u8>> {
        Aes128SivAead::new(&self.0.into()).encrypt(&Nonce::default(), announcement).ok()
    }

    /// Decrypts an announcement. `None` if this key has not encrypted it.
    pub fn open(&self, sealed: &[u8]) -> Option<Vec<u8>> {
        Aes128SivAead::new(&self.0.into()).decrypt(&Nonce::default(), sealed).ok()
    }
}
