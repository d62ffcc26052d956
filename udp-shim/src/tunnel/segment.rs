//! Detection of the nodes on the same network segment.
//!
//! What applications send reaches their segment as it does without a tunnel. So each node multicasts beacons there, with
//! a time-to-live of 1. A node that receives them also receives everything else on the segment. So only the node of the
//! sending host captures a datagram, and does not send it to the peers on the segment, which have received it already.
//!
//! A node that redirects may be behind a firewall, and has to be sent everything. Its beacons say so by a version of their
//! own, which nodes of 0.2.0 and before ignore.
//!
//! Until two nodes have received each other's first beacon, which is sent immediately, each sends its datagrams to the
//! other too, and these may arrive there twice.

use super::{MAX_NAME_BYTES, is_virtual};
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

/// The interval of a node's beacons.
pub const BEACON_INTERVAL: Duration = Duration::from_secs(1);
/// How long after its last beacon a node counts as present.
pub const BEACON_TIMEOUT: Duration = Duration::from_secs(4);
/// Nodes of a segment, at most.
pub const MAX_SEGMENT_NODES: usize = 256;
/// The version of the beacon's format.
const VERSION: u8 = 1;
/// The version of a node that redirects. The format is the same.
const REDIRECTING: u8 = 2;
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
    /// Whether the node redirects.
    pub redirects: bool,
}

/// Another node on the segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Neighbour {
    redirects: bool,
}

impl Neighbour {
    /// Whether what it has captured from this source was also sent on the segment, and not by `lo` or another interface.
    pub fn has_sent(self, source: IpAddr, is_on_segment: impl Fn(IpAddr) -> bool) -> bool {
        match source {
            // With `redirect`, those have this address that leave the way to the route.
            IpAddr::V4(ip) if is_virtual(ip) => self.redirects,
            _ => is_on_segment(source),
        }
    }
}

/// The nodes on a network segment.
#[derive(Clone, Debug)]
pub struct Segment {
    me: Vec<u8>,
    nodes: BTreeMap<Vec<u8>, Presence>,
    /// The number of beacons that this node has sent since it last heard one of its own.
    unheard: u32,
    /// The last beacon of each box that has said that it forwards for the segment: its number, when it came, and from where.
    boxes: BTreeMap<Vec<u8>, ((u64, u64), Duration, Ipv4Addr)>,
}

#[derive(Clone, Copy, Debug)]
struct Presence {
    at: Duration,
    last: (u64, u64),
    redirects: bool,
}

impl Beacon {
    /// Encodes the signed part. Returns none if the name or the id is too long.
    pub fn signed_part(&self) -> Option<Vec<u8>> {
        if self.tunnel.len() > MAX_NAME_BYTES || self.id.len() > MAX_ID_BYTES {
            return None;
        }
        let version = if self.redirects { REDIRECTING } else { VERSION };
        let mut bytes = vec![version, self.tunnel.len() as u8];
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
        if !matches!(*version, VERSION | REDIRECTING) {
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
            redirects: *version == REDIRECTING,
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
        Self { me: me.to_vec(), nodes: BTreeMap::new(), unheard: 0, boxes: BTreeMap::new() }
    }

    /// Registers a beacon with a verified signature. Returns whether its node was not present before. A beacon that is
    /// not newer than the node's last one may be a replay, and is ignored.
    pub fn heard(&mut self, now: Duration, beacon: &Beacon) -> bool {
        if beacon.id == self.me {
            self.unheard = 0;
            return false;
        }
        let (last, redirects) = ((beacon.boot, beacon.count), beacon.redirects);
        if let Some(node) = self.nodes.get_mut(&beacon.id) {
            if last <= node.last {
                return false;
            }
            let was_gone = now.saturating_sub(node.at) >= BEACON_TIMEOUT;
            *node = Presence { at: now, last, redirects };
            return was_gone;
        }
        if self.nodes.len() >= MAX_SEGMENT_NODES {
            self.nodes.retain(|_, node| now.saturating_sub(node.at) < BEACON_TIMEOUT);
            if self.nodes.len() >= MAX_SEGMENT_NODES {
                return false;
            }
        }
        self.nodes.insert(beacon.id.clone(), Presence { at: now, last, redirects });
        true
    }

    /// Registers the beacon by which a peer says that it [forwards](crate::site) for all devices of the segment.
    pub fn heard_box(&mut self, now: Duration, id: &[u8], number: (u64, u64), address: Ipv4Addr) {
        if self.boxes.get(id).is_none_or(|(last, ..)| *last < number) {
            self.boxes.insert(id.to_vec(), (number, now, address));
        }
    }

    /// The address of such a box, if one is present. It carries what this host sends and hears, like that of any device.
    pub fn served_by(&self, now: Duration) -> Option<Ipv4Addr> {
        self.serving_box(now).map(|id| self.boxes[id].2)
    }

    /// The id of that box.
    pub fn serving_box(&self, now: Duration) -> Option<&[u8]> {
        let present = self.boxes.iter().find(|(_, it)| now.saturating_sub(it.1) < BEACON_TIMEOUT);
        present.map(|(id, _)| &id[..])
    }

    /// Notes that this node has sent a beacon.
    pub fn said(&mut self) {
        self.unheard = self.unheard.saturating_add(1);
    }

    /// Whether this node does not hear its own beacons. The last one may still be on its way.
    pub fn is_deaf(&self) -> bool {
        self.unheard > 2
    }

    /// Whether a node is present on this segment, and need not be sent what is sent there.
    pub fn has(&self, now: Duration, id: &[u8]) -> bool {
        self.neighbour(now, id).is_some_and(|node| !node.redirects)
    }

    /// A node that is present on this segment.
    pub fn neighbour(&self, now: Duration, id: &[u8]) -> Option<Neighbour> {
        let node =
            self.nodes.get(id).filter(|node| now.saturating_sub(node.at) < BEACON_TIMEOUT)?;
        Some(Neighbour { redirects: node.redirects })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn beacon(id: &[u8], boot: u64, count: u64) -> Beacon {
        Beacon { tunnel: "t".to_owned(), id: id.to_vec(), boot, count, redirects: false }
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
    fn beacons_are_the_kept_ones_byte_for_byte() {
        let golden = [
            (false, include_bytes!("../../tests/golden/beacon-v1.bin")),
            (true, include_bytes!("../../tests/golden/beacon-v2.bin")),
        ];
        for (redirects, golden) in golden {
            assert_eq!(Beacon { redirects, ..beacon(b"a", 1, 2) }.signed_part().unwrap(), golden);
        }
    }

    #[test]
    fn a_node_that_redirects_is_heard_and_is_sent_everything() {
        let mut segment = Segment::new(b"m");
        segment.heard(s(0), &beacon(b"a", 1, 0));
        segment.heard(s(0), &Beacon { redirects: true, ..beacon(b"r", 1, 0) });
        assert!(segment.has(s(0), b"a") && !segment.has(s(0), b"r"));
        let sources = [[10, 0, 0, 2], [172, 17, 0, 1], [127, 70, 1, 2]].map(IpAddr::from);
        let sent = |id: &[u8]| {
            let node = segment.neighbour(s(0), id).unwrap();
            sources.map(|source| node.has_sent(source, |ip| ip == sources[0]))
        };
        assert_eq!((sent(b"a"), sent(b"r")), ([true, false, false], [true, false, true]));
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
        fn a_beacon_is_read_as_it_was_written(tunnel in "[a-z]{0,64}", id in prop::collection::vec(any::<u8>(), 0..128), boot: u64, count: u64, redirects: bool) {
            let beacon = Beacon { tunnel, id, boot, count, redirects };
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
