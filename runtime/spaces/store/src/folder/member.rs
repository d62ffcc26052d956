//! The file of a membership.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// This node's membership in a space. The contents are secret to the members.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Stored", into = "Stored")]
pub struct MemberFile {
    /// Its Raft id.
    pub member: u64,
    /// The nonce of its admission, in hexadecimal.
    pub nonce: String,
    /// The space's key, in hexadecimal.
    pub key: String,
    /// The number of times that the space was recovered by hand.
    pub generation: u64,
    /// The peer ids of the members, by Raft id: first those that it received when it joined, later those in the log.
    pub contacts: BTreeMap<u64, String>,
    /// What proves its admission to members that are behind: its own voucher, that of the signer, and so on.
    pub vouchers: Vec<Voucher>,
}

/// The signed word of a member that a peer was admitted to its space.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Voucher {
    /// The Raft id that the peer has got.
    pub member: u64,
    /// The signer's peer id, in hexadecimal.
    pub by: String,
    /// In hexadecimal.
    pub signature: String,
}

/// With a checksum, since one flipped bit leaves valid JSON, and other members believe a higher generation.
#[derive(Serialize, Deserialize)]
struct Stored {
    member: u64,
    nonce: String,
    key: String,
    generation: u64,
    #[serde(default)]
    contacts: BTreeMap<u64, String>,
    /// The checksum leaves them out, as releases up to 0.5.0 do. They have signatures.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    vouchers: Vec<Voucher>,
    /// d8bffd6 wrote none.
    #[serde(default)]
    checksum: Option<String>,
}

impl MemberFile {
    fn checksum(&self) -> String {
        let Self { member, nonce, key, generation, contacts, .. } = self;
        let mut text = format!("{member} {nonce} {key} {generation}");
        text.extend(contacts.iter().map(|(id, peer)| format!(" {id} {peer}")));
        blake3::hash(text.as_bytes()).to_hex()[..16].to_owned()
    }
}

impl From<MemberFile> for Stored {
    fn from(file: MemberFile) -> Self {
        let checksum = Some(file.checksum());
        let MemberFile { member, nonce, key, generation, contacts, vouchers } = file;
        Self { member, nonce, key, generation, contacts, vouchers, checksum }
    }
}

impl TryFrom<Stored> for MemberFile {
    type Error = &'static str;

    fn try_from(stored: Stored) -> Result<Self, Self::Error> {
        let Stored { member, nonce, key, generation, contacts, vouchers, checksum } = stored;
        let file = Self { member, nonce, key, generation, contacts, vouchers };
        match checksum.is_none_or(|checksum| checksum == file.checksum()) {
            true => Ok(file),
            false => Err("its checksum does not match"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_flipped_bit_gives_another_membership_and_a_file_without_a_checksum_is_read() {
        let older = r#"{"member": 6, "nonce": "0a", "key": "1b", "generation": 0, "contacts": {"2": "3c"}}"#;
        let file: MemberFile = serde_json::from_str(older).unwrap();
        let bytes = serde_json::to_vec_pretty(&file).unwrap();
        assert_eq!(serde_json::from_slice::<MemberFile>(&bytes).unwrap(), file);
        for bit in 0..8 * bytes.len() {
            let mut damaged = bytes.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            let read = serde_json::from_slice::<MemberFile>(&damaged).ok();
            assert!(read.is_none_or(|read| read == file), "bit {bit}");
        }
    }
}
