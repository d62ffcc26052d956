//! Detection of the nodes on the same network segment.
//!
//! A `join` on a network interface receives what applications of other hosts send, and so does that of every other node
//! there. So each node multicasts beacons on the segment, with a time-to-live of 1. A node that receives them also
//! receives everything else on the segment. So only the node of the sending host captures a datagram, and does not send
//! it to the peers on the segment, which have received it already.
//!
//! Until two nodes have received each other's first beacon, which is sent immediately, each sends its datagrams to the
//! other too, and these arrive there twice.

use super::MAX_NAME_BYTES;
use std::collections::BTreeMap;
use std::time::Duration;

/// The interval of a node's beacons.
pub const BEACON_INTERVAL: Duration = Duration::from_secs(1);
/// How long after its last beacon a node counts as present.
pub const BEACON_TIMEOUT: Duration = Duration::from_secs(4);
/// Nodes of a segment, at most.
pub const MAX_SEGMENT_NODES: usize = 256;
/// The version of the beacon's format.
const VERSION: u8 = 1;
/// Bytes of an id, and of a signature, at most.
const MAX_ID_BYTES: usize = 128;
const MAX_SIGNATURE_BYTES: usize = 256;

/// The signed part of a beacon: `version · tunnel's length · tunnel · id's length · id · boot · count`, with numbers in
/// big-endian.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Beacon {
    /// The tunnel's name.
    pub tunnel: String,
    /// The node's id.
    pub id: Vec<u8>,
    /// A number that is greater after each restart of the node.
    pub boot: u64,
    /// The number of beacons that it has sent before, since its start.
    pub count: u64,
}

/// The nodes on a network segment.
#[derive(Clone, Debug)]
pub struct Segment {
    me: Vec<u8>,
    nodes: BTreeMap<Vec<u8>, Presence>,
    /// The number of beacons that this node has sent since it last heard one of its own.
    unheard: u32,
}

#[derive(Clone, Copy, Debug)]
struct Presence {
    at: Duration,
    last: (u64, u64),
}

impl Beacon {
    /// Encodes the signed part. Returns none if the name or the id is too long.
    pub fn signed_part(&self) -> Option<Vec<u8>> {
        if self.tunnel.len() > MAX_NAME_BYTES || self.id.len() > MAX_ID_BYTES {
            return None;
        }
        let mut bytes = vec![VERSION, self.tunnel.len() as u8];
        bytes.extend_from_slice(self.tunnel.as_bytes());
        bytes.push(self.id.len() as u8);
        bytes.extend_from_slice(&self.id);
        bytes.extend_from_slice(&self.boot.to_be_bytes());
        bytes.extend_from_slice(&self.count.to_be_bytes());
        Some(bytes)
    }

    /// Parses a beacon. Returns it with its signed part and its signature, which the caller must verify.
    pub fn read(bytes: &[u8]) -> Option<(Self, &[u8], &[u8])> {
        let (version, rest) = bytes.split_first()?;
        if *version != VERSION {
            return None;
        }
        let (tunnel, rest) = split_counted(rest, MAX_NAME_BYTES)?;
        let (id, rest) = split_counted(rest, MAX_ID_BYTES)?;
        let (boot, rest) = rest.split_first_chunk()?;
        let (count, signature) = rest.split_first_chunk()?;
        if signature.is_empty() || signature.len() > MAX_SIGNATURE_BYTES {
            return None;
        }
        let beacon = Self {
            tunnel: std::str::from_utf8(tunnel).ok()?.to_owned(),
            id: id.to_vec(),
            boot: u64::from_be_bytes(*boot),
            count: u64::from_be_bytes(*count),
        };
        Some((beacon, &bytes[..bytes.len() - signature.len()], signature))
    }
}

/// Splits off bytes that follow their length, which is one byte.
fn split_counted(bytes: &[u8], bound: usize) -> Option<(&[u8], &[u8])> {
    let (len, rest) = bytes.split_first()?;
    let len = usize::from(*len);
    if len > bound { None } else { rest.split_at_checked(len) }
}

impl Segment {
    /// Creates a segment without other nodes.
    pub fn new(me: &[u8]) -> Self {
        Self { me: me.to_vec(), nodes: BTreeMap::new(), unheard: 0 }
    }

    /// Registers a beacon with a verified signature. Returns whether its node was not present before. A beacon that is
    /// not newer than the node's last one may be a replay, and is ignored.
    pub fn heard(&mut self, now: Duration, beacon: &Beacon) -> bool {
        if beacon.id == self.me {
            self.unheard = 0;
            return false;
        }
        let last = (beacon.boot, beacon.count);
        if let Some(node) = self.nodes.get_mut(&beacon.id) {
            if last <= node.last {
                return false;
            }
            let was_gone = now.saturating_sub(node.at) >= BEACON_TIMEOUT;
            *node = Presence { at: now, last };
            return was_gone;
        }
        if self.nodes.len() >= MAX_SEGMENT_NODES {
            self.nodes.retain(|_, node| now.saturating_sub(node.at) < BEACON_TIMEOUT);
            if self.nodes.len() >= MAX_SEGMENT_NODES {
                return false;
            }
        }
        self.nodes.insert(beacon.id.clone(), Presence { at: now, last });
        true
    }

    /// Notes that this node has sent a beacon.
    pub fn said(&mut self) {
        self.unheard = self.unheard.saturating_add(1);
    }

    /// Whether this node does not hear its own beacons. The last one may still be on its way.
    pub fn is_deaf(&self) -> bool {
        self.unheard > 2
    }

    /// Whether a node is present on this segment.
    pub fn has(&self, now: Duration, id: &[u8]) -> bool {
        self.nodes.get(id).is_some_and(|node| now.saturating_sub(node.at) < BEACON_TIMEOUT)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn beacon(id: &[u8], boot: u64, count: u64) -> Beacon {
        Beacon { tunnel: "t".to_owned(), id: id.to_vec(), boot, count }
    }

    fn s(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn who_is_heard_is_there_until_it_is_silent() {
        let mut segment = Segment::new(b"m");
        assert!(!segment.has(s(0), b"a"));
        assert!(segment.heard(s(0), &beacon(b"a", 1, 0)));
        assert!(!segment.heard(s(3), &beacon(b"a", 1, 1)), "it was there before");
        assert!(segment.has(s(6), b"a") && !segment.has(s(7), b"a"));
        assert!(segment.heard(s(7), &beacon(b"a", 1, 2)), "it is back");
    }

    #[test]
    fn a_beacon_that_was_kept_says_nothing() {
        let mut segment = Segment::new(b"m");
        assert!(segment.heard(s(0), &beacon(b"a", 1, 5)));
        assert!(!segment.heard(s(3), &beacon(b"a", 1, 5)));
        assert!(!segment.heard(s(3), &beacon(b"a", 1, 4)));
        assert!(!segment.has(s(4), b"a"));
        assert!(segment.heard(s(5), &beacon(b"a", 2, 0)), "it is back");
        assert!(!segment.heard(s(5), &beacon(b"m", 9, 0)), "it is this node's own");
    }

    #[test]
    fn there_is_room_for_so_many() {
        let mut segment = Segment::new(b"m");
        for n in 0..MAX_SEGMENT_NODES as u32 {
            assert!(segment.heard(s(0), &beacon(&n.to_be_bytes(), 1, 0)));
        }
        assert!(!segment.heard(s(1), &beacon(b"another", 1, 0)));
        assert!(segment.heard(s(4), &beacon(b"another", 1, 1)), "the silent make room");
    }

    proptest! {
        #[test]
        fn a_beacon_is_read_as_it_was_written(tunnel in "[a-z]{0,64}", id in prop::collection::vec(any::<u8>(), 0..128), boot: u64, count: u64) {
            let beacon = Beacon { tunnel, id, boot, count };
            let part = beacon.signed_part().unwrap();
            let bytes = [&part[..], b"signature"].concat();
            prop_assert_eq!(Beacon::read(&bytes), Some((beacon, &part[..], &b"signature"[..])));
            prop_assert_eq!(Beacon::read(&part), None);
        }

        #[test]
        fn no_bytes_are_too_much(bytes: Vec<u8>) {
            if let Some((beacon, part, _)) = Beacon::read(&bytes) {
                let written = beacon.signed_part();
                prop_assert_eq!(written.as_deref(), Some(part));
            }
        }
    }
}
