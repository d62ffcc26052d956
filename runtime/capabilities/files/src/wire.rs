//! The protocol `synod/files/1`. A message is four bytes of length, big-endian, and its bytes.
//!
//! ```text
//! → Request::Find, as JSON     ← a list of Offer, as JSON
//! → Request::Read, as JSON     ← an Answer, as JSON; after `yes`, any number of times and without waiting:
//! → 8 bytes: a piece's number  ← a message: the piece, encoded by Bao
//! ```

use crate::manifest::MAX_MANIFEST_BYTES;
use crate::names::{MAX_NAME_BYTES, check_name};
use crate::pieces::MAX_FILE_BYTES;
pub use crate::types::Wanted;
use crate::types::{Audience, Hash, Kind, Offer};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// The name of the stream.
pub const STREAM: &str = "synod/files/1";
/// The largest request: the tokens of 256 spaces fit.
pub(crate) const MAX_REQUEST_BYTES: usize = 32 << 10;
/// The most offers in one answer.
pub(crate) const MAX_OFFERS: usize = 256;
/// The largest answer with offers.
pub(crate) const MAX_OFFERS_BYTES: usize = MAX_OFFERS * 1536;
/// A peer has [`STEP_TIMEOUT`] to send or take this many bytes of a piece.
pub(crate) const STEP_BYTES: usize = 64 << 10;
/// The time for one step, request or answer.
pub(crate) const STEP_TIMEOUT: Duration = Duration::from_secs(10);

/// What a stream begins with. Tokens prove that the sender is a member of spaces.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Request {
    /// What does the peer have for the sender?
    Find {
        /// What is looked for.
        wanted: Wanted,
        /// The sender's tokens.
        tokens: Vec<[u8; 16]>,
    },
    /// The sender wants pieces.
    Read {
        /// The audience that the sender belongs to.
        audience: Audience,
        /// The hash of the file.
        hash: Hash,
        /// The sender's tokens.
        tokens: Vec<[u8; 16]>,
    },
}

/// The answer to [`Request::Read`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Answer {
    /// Pieces may be asked for.
    Yes,
    /// The file is not there, or not for the sender.
    No,
    /// Too many are served at the moment.
    Busy,
}

/// Whether an offer of a peer is one that this node could have made.
pub(crate) fn is_valid(offer: &Offer) -> bool {
    let has_name = check_name(&offer.name).is_ok();
    let fits_kind = match offer.kind {
        Kind::File => has_name && offer.total == offer.size,
        Kind::Folder => has_name && offer.size <= MAX_MANIFEST_BYTES.min(offer.total),
        Kind::Blob => {
            let is_of_space = matches!(offer.audience, Audience::Space(_));
            is_of_space && offer.name.is_empty() && offer.total == offer.size
        }
    };
    let is_long = matches!(&offer.audience, Audience::Group(name) if name.len() > MAX_NAME_BYTES);
    fits_kind && !is_long && offer.size <= MAX_FILE_BYTES
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn the_format_is_fixed() {
        let request = Request::Find { wanted: Wanted::Word("a".into()), tokens: Vec::new() };
        let text = r#"{"find":{"wanted":{"word":"a"},"tokens":[]}}"#;
        assert_eq!(serde_json::to_string(&request).unwrap(), text);
        let (audience, tokens) = (Audience::Group("\"".repeat(255)), vec![[255; 16]; 256]);
        let largest = Request::Read { audience, hash: Hash::of(b""), tokens };
        assert!(serde_json::to_vec(&largest).unwrap().len() <= MAX_REQUEST_BYTES);
    }

    proptest! {
        #[test]
        fn an_offer_that_passes_is_harmless(name in "[./a\\x1b]{0,4}", size in any::<u64>(), shift in 0..64) {
            let (hash, size) = (Hash::of(b""), size >> shift);
            let offer = Offer { hash, audience: Audience::Open, kind: Kind::File, name, size, total: size, private: false };
            let read: Offer = serde_json::from_slice(&serde_json::to_vec(&offer).unwrap()).unwrap();
            prop_assert_eq!(&read, &offer);
            if is_valid(&read) {
                prop_assert!(size <= MAX_FILE_BYTES && read.name.contains('a'));
                prop_assert!(!read.name.contains(['/', '\x1b']));
            }
        }
    }
}
