//! Encoding of what a call for a live goal depends on, and of the request to be told when a callee changes.
//!
//! ```text
//! sources = [8, [* [name, arity, [* key], [* [sorting, low: bstr, high: bstr]]]], [* [agent, node, stamp]], needs_polling]
//! watch   = [[* membership_proof: bstr .size 16], space: bstr .size 32, agent, stamp]
//! ```
//!
//! Sources precede the events that they cover, and replace the sources before. A watch is the only message of the client on a
//! stream of [`WATCH`]. The other node replies an empty message once the agent has another stamp there.

use super::wire::{MAX_MEMBERSHIP_PROOFS, array};
use synod_core::kb::{Indicator, MAX_PREDICATES, Range, Sorting};
use synod_core::transaction::Reading;
use synod_engine_client::goal::reads::{Callee, MAX_CALLEES, MAX_KEYS, Sources};
use synod_term::cbor::{Error, Reader, Writer};

/// The protocol of watches.
pub const WATCH: &str = "synod/callee/1";

/// Whether a message about a call has its sources.
pub(crate) fn is_one(message: &[u8]) -> bool {
    matches!(message, [_, 8, ..])
}

/// Encodes the sources of an answer for the caller's node.
pub fn encode(sources: &Sources) -> Vec<u8> {
    let (mut w, readings) = (Writer::new(), sources.readings());
    w.array(4).uint(8).array(readings.len());
    for Reading { predicate, keys, ranges } in readings {
        w.array(4).text(&predicate.name).uint(predicate.arity.into()).array(keys.len());
        for key in keys {
            w.uint(key);
        }
        w.array(ranges.len());
        for Range { sorting, low, high } in ranges {
            w.array(3).uint(sorting.number().into()).bytes(&low).bytes(&high);
        }
    }
    w.array(sources.callees.len());
    for Callee { agent, node, stamp } in &sources.callees {
        w.array(3).text(agent).text(node).uint(*stamp);
    }
    w.bool(sources.needs_polling);
    w.into_vec()
}

pub(crate) fn decode(bytes: &[u8]) -> Result<Sources, Error> {
    let mut r = Reader::new(bytes);
    r.array_of(4)?;
    r.uint()?;
    let readings = (0..array(&mut r, MAX_PREDICATES, "predicates")?).map(|_| reading(&mut r));
    let mut sources = Sources::of(readings.collect::<Result<Vec<_>, _>>()?);
    for _ in 0..array(&mut r, MAX_CALLEES, "callees")? {
        r.array_of(3)?;
        let (agent, node) = (r.text()?.to_owned(), r.text()?.to_owned());
        sources.callees.insert(Callee { agent, node, stamp: r.uint()? });
    }
    sources.needs_polling = r.bool()?;
    r.end().map(|()| sources)
}

fn reading(r: &mut Reader<'_>) -> Result<Reading, Error> {
    r.array_of(4)?;
    let (name, arity) = (r.text()?, r.uint()?);
    // The readers of a predicate are indexed by each of its arguments.
    let arity = u8::try_from(arity).map_err(|_| r.invalid("no program declares such an arity"))?;
    let keys = (0..array(r, MAX_KEYS, "keys")?).map(|_| r.uint()).collect::<Result<_, _>>()?;
    let mut ranges = Vec::new();
    for _ in 0..array(r, MAX_KEYS, "ranges")? {
        r.array_of(3)?;
        let sorting = Sorting::numbered(r.uint32()?);
        ranges.push(Range { sorting, low: r.bytes()?.to_vec(), high: r.bytes()?.to_vec() });
    }
    Ok(Reading { predicate: Indicator::new(name, arity.into()), keys, ranges })
}

/// The request to be told when an agent has another stamp.
#[derive(Debug, PartialEq, Eq)]
pub struct Watch {
    /// One for each of the spaces that the asking node is in.
    pub membership_proofs: Vec<[u8; 16]>,
    /// The id of the callee's space.
    pub space: [u8; 32],
    /// The name of the callee.
    pub agent: String,
    /// The stamp that the callee had at the call.
    pub stamp: u64,
}

impl Watch {
    /// Returns the request as a message of the stream.
    pub fn encode(&self) -> Vec<u8> {
        let mut w = Writer::new();
        w.array(4).array(self.membership_proofs.len());
        for proof in &self.membership_proofs {
            w.bytes(proof);
        }
        w.bytes(&self.space).text(&self.agent).uint(self.stamp);
        w.into_vec()
    }

    /// The reverse of [`Self::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, Error> {
        let mut r = Reader::new(bytes);
        r.array_of(4)?;
        let membership_proofs = (0..array(&mut r, MAX_MEMBERSHIP_PROOFS, "tokens")?)
            .map(|_| r.fixed())
            .collect::<Result<_, _>>()?;
        let watch = Self {
            membership_proofs,
            space: r.fixed()?,
            agent: r.text()?.to_owned(),
            stamp: r.uint()?,
        };
        r.end().map(|()| watch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn what_was_written_is_read_and_no_damage_is_too_much(
            name: String, keys: Vec<u64>, low: Vec<u8>, stamp: u64, at: usize, byte: u8,
        ) {
            let ranges = vec![Range { sorting: Sorting::numbered(2), high: low.clone(), low }];
            let predicate = Indicator::new(&name, 2);
            let mut sources = Sources::of([Reading { predicate, keys, ranges }]);
            sources.callees.insert(Callee { agent: name.clone(), node: "n".into(), stamp });
            let watch = Watch { membership_proofs: vec![[byte; 16]], space: [1; 32], agent: name, stamp };
            let written = [encode(&sources), watch.encode()];
            prop_assert!(is_one(&written[0]));
            prop_assert_eq!(decode(&written[0]).unwrap(), sources);
            prop_assert_eq!(Watch::decode(&written[1]).unwrap(), watch);
            for mut bytes in written {
                let at = at % bytes.len();
                bytes[at] = byte;
                drop((decode(&bytes), Watch::decode(&bytes)));
            }
        }
    }
}
