//! The key of a tunnel, and the proof that a node has it. No I/O.
//!
//! A proof is a keyed hash of the node's id and the tunnel's name. Everybody may read it: peers prove their ids, so it is of
//! no use to another node. It is an item in the node's record, `#NAME PROOF`, and a part of its [signals](crate::signal).

use synod_api::hex::fixed;
use synod_api::{Code, ErrorBody, error};
use synod_bridge::PeerId;

const CONTEXT: &str = "synod tunnel key 1";

/// Its comparison takes constant time.
pub(super) type Proof = blake3::Hash;

pub(super) struct Key {
    tunnel: String,
    secret: [u8; 32],
}

impl Key {
    /// Reads the key of a tunnel. A password would not do, since anybody could test guesses against a proof.
    pub(super) fn read(tunnel: &str, text: &str) -> Result<Self, ErrorBody> {
        let wrong = "--key: a key has 32 hexadecimal digits: copy it from `synod tunnel key NAME` on a node of the tunnel";
        let bytes: [u8; 16] = fixed(text).ok_or_else(|| error(Code::BadRequest, wrong))?;
        Ok(Self { tunnel: tunnel.to_owned(), secret: blake3::derive_key(CONTEXT, &bytes) })
    }

    pub(super) fn proof(&self, of: PeerId) -> Proof {
        // No name has a space in it.
        blake3::keyed_hash(&self.secret, &[self.tunnel.as_bytes(), b" ", &of.to_bytes()].concat())
    }

    /// The item for a node's record.
    pub(super) fn item(&self, of: PeerId) -> String {
        format!("#{} {}", self.tunnel, self.proof(of))
    }

    /// Finds what a peer's items offer as a proof.
    pub(super) fn offered(&self, items: &[String]) -> Option<Proof> {
        items.iter().find_map(|item| {
            item.strip_prefix('#')?.strip_prefix(&self.tunnel)?.strip_prefix(' ')?.parse().ok()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proof_holds_for_one_node_tunnel_and_key() {
        let key = |tunnel, digit: &str| Key::read(tunnel, &digit.repeat(32)).unwrap();
        let (node, other) = (PeerId::random(), PeerId::random());
        let items = [key("tt", "a").item(node), key("t", "a").item(node)];
        let offered = key("t", "a").offered(&items).unwrap();
        assert_eq!(offered, key("t", "a").proof(node));
        assert_ne!(offered, key("t", "a").proof(other));
        assert_ne!(offered, key("t", "b").proof(node));
        assert_ne!(offered, key("u", "a").proof(node));
        assert!(["", "secret", "abcd"].iter().all(|text| Key::read("t", text).is_err()));
    }
}
