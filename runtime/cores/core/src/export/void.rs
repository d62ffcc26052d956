//! Commands without effect, as an envelope records them.

use super::CHECK_BYTES;
use crate::apply::Outcome;
use synod_term::cbor::{Error, Reader, Writer};

/// The maximum length of a reason, in bytes.
pub(super) const MAX_REASON: usize = 255;

/// Why a command had no effect when it was applied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Void {
    /// It was refused for this reason.
    Refused(String),
    /// It is a copy of the command at this index.
    Repeats(u64),
}

impl Void {
    /// The reason for the command at `index` with this outcome; `None` if it had an effect.
    pub fn of(index: u64, outcome: &Outcome) -> Option<Self> {
        match outcome {
            Outcome::Refused(_, why) => {
                let mut reason = why.to_string();
                reason.truncate(reason.floor_char_boundary(MAX_REASON));
                Some(Self::Refused(reason))
            }
            Outcome::Committed(first) => (*first < index).then_some(Self::Repeats(*first)),
        }
    }

    pub(super) fn write(&self, w: &mut Writer) {
        match self {
            Self::Refused(reason) => w.text(reason),
            Self::Repeats(index) => w.uint(*index),
        };
    }

    pub(super) fn read(r: &mut Reader<'_>) -> Result<Self, Error> {
        if let Ok(index) = r.clone().uint() {
            return r.uint().map(|_| Self::Repeats(index));
        }
        match r.text()? {
            reason if reason.len() <= MAX_REASON => Ok(Self::Refused(reason.to_owned())),
            _ => Err(r.invalid("a reason that is too long")),
        }
    }
}

/// The check of an envelope: the first bytes of the chain, or of a hash of the chain and `void` if the command had no
/// effect.
pub(super) fn check(chain: &[u8; 32], void: &[u8]) -> [u8; CHECK_BYTES] {
    let hash = match void {
        [] => *chain,
        void => *blake3::Hasher::new().update(chain).update(void).finalize().as_bytes(),
    };
    let mut check = [0; CHECK_BYTES];
    check.copy_from_slice(&hash[..CHECK_BYTES]);
    check
}

/// The encoded reason; empty if there is none.
pub(super) fn encoded(void: Option<&Void>) -> Vec<u8> {
    let mut w = Writer::new();
    void.iter().for_each(|void| void.write(&mut w));
    w.into_vec()
}
