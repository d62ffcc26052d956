//! What a node gossips about its groups, signed as all gossip. Pure.
//!
//! ```text
//! record = [1, time: uint, node: tstr, [* [group: tstr, address: tstr]]]
//! ```
//!
//! `time` is the author's clock in microseconds since 1970, by which a late record is told from a newer one.

use std::collections::BTreeMap;
use synod_net::{MAX_NAME_BYTES, name};
use synod_term::cbor::{Error, ErrorKind, Reader, Writer};

/// The gossip topic of records.
pub const TOPIC: &str = "synod/groups/1";
/// The most groups of a node. Their record fits into one message of gossip.
pub(crate) const MAX_GROUPS: usize = 128;
const VERSION: u64 = 1;

/// A node's addresses by the names of its groups. An empty one is none.
pub(crate) type Memberships = BTreeMap<String, String>;

/// What a node gossips about its groups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// Higher in each record of a node.
    pub time: u64,
    /// The node's name.
    pub node: String,
    /// Its addresses by the names of its groups.
    pub groups: Memberships,
}

/// Checks a group's name and a member's address. An error says what to do.
pub(crate) fn check(group: &str, address: &str) -> Result<(), String> {
    if group.is_empty() || !is_plain(group) {
        return Err(format!(
            "a group's name must have 1 to {MAX_NAME_BYTES} bytes, and no control characters"
        ));
    }
    if !is_plain(address) {
        return Err(format!(
            "an address must have at most {MAX_NAME_BYTES} bytes, and no control characters"
        ));
    }
    Ok(())
}

fn is_plain(text: &str) -> bool {
    text.len() <= MAX_NAME_BYTES && !text.contains(char::is_control)
}

impl Record {
    /// Returns its bytes.
    pub fn encode(&self) -> Vec<u8> {
        let mut w = Writer::new();
        w.array(4).uint(VERSION).uint(self.time).text(&self.node).array(self.groups.len());
        for (group, address) in &self.groups {
            w.array(2).text(group).text(address);
        }
        w.into_vec()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, Error> {
        let mut r = Reader::new(bytes);
        r.array_of(4)?;
        if r.uint()? != VERSION {
            return Err(r.invalid("unsupported record version"));
        }
        let (time, node, count) = (r.uint()?, name(&mut r)?, r.array()?);
        if count > MAX_GROUPS {
            return Err(r.error(ErrorKind::TooMany { bound: MAX_GROUPS, of: "groups" }));
        }
        let mut groups = Memberships::new();
        for _ in 0..count {
            r.array_of(2)?;
            groups.insert(name(&mut r)?, name(&mut r)?);
        }
        r.end()?;
        if !is_plain(&node) || groups.iter().any(|(group, address)| check(group, address).is_err())
        {
            return Err(
                Reader::new(bytes).invalid("a name that is empty or has control characters")
            );
        }
        Ok(Self { time, node, groups })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use synod_api::hex::hex;

    fn record(group: &str, address: &str) -> Record {
        let groups = [(group.to_owned(), address.to_owned())].into();
        Record { time: 7, node: "a".to_owned(), groups }
    }

    #[test]
    fn a_record_has_these_bytes() {
        assert_eq!(hex(&record("chat", "x").encode()), "8401076161818264636861746178");
        let any_script = record("чат 聊天", "");
        assert_eq!(Record::decode(&any_script.encode()).unwrap(), any_script);
    }

    #[test]
    fn what_would_control_a_terminal_or_is_too_much_is_refused() {
        for wrong in [
            record("", ""),
            record("a\u{1b}[2J", ""),
            record("a", "\n"),
            record(&"a".repeat(256), ""),
        ] {
            assert!(Record::decode(&wrong.encode()).is_err(), "{wrong:?}");
        }
        let full = |count: usize| {
            let groups =
                (0..count).map(|n| (format!("{n:0255}"), "a".repeat(MAX_NAME_BYTES))).collect();
            Record { time: u64::MAX, node: "n".repeat(MAX_NAME_BYTES), groups }.encode()
        };
        assert!(full(MAX_GROUPS).len() <= synod_bridge::limits::MAX_GOSSIP);
        assert!(Record::decode(&full(MAX_GROUPS)).is_ok());
        assert!(Record::decode(&full(MAX_GROUPS + 1)).is_err());
    }

    proptest! {
        #[test]
        fn no_bytes_are_too_much(rest: Vec<u8>) {
            drop(Record::decode(&[&[0x84, 1, 7, 0x60], &rest[..]].concat()));
        }
    }
}
