//! The directory of nodes: the record that each node gossips about itself every two seconds.
//!
//! ```text
//! record = [2, time: uint, node: tstr, [* address: tstr], [* [space: bstr .size 32, observed: uint / null]],
//!           [* [name: tstr, space: uint / null, runs: bool]]]
//!        / [3, …as above…, [* tunnel: tstr]]             from a node that has tunnels
//! ```
//!
//! - `time` is the author's clock in microseconds since 1970. A record that is not newer than the known one is ignored.
//! - `observed` is the last applied index of a space that the node only observes.
//! - An agent's `space` is an index into the list of spaces, or null for the node's own space.
//!
//! The bridge signs and verifies gossip, so a record is from the peer that it describes. Pure: times are arguments.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use synod_term::cbor::{Error, ErrorKind, Reader, Writer};

/// The gossip topic of records.
pub(crate) const TOPIC: &str = "synod/directory/1";
/// How often a node publishes its record.
pub(crate) const PUBLISH_INTERVAL: Duration = Duration::from_secs(2);
/// How long a record is valid after it was received.
const RECORD_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum length of the name of an agent or a node.
pub const MAX_NAME_BYTES: usize = 255;
const MAX_NODES: usize = 1024;
/// The maximum numbers of items in one record.
const MAX_ADDRESSES: usize = 8;
const MAX_SPACES: usize = 256;
const MAX_AGENTS: usize = 256;
const MAX_TUNNELS: usize = 64;
const VERSION: u64 = 2;
/// The version of a record with tunnels. Builds without tunnels still read the other records.
const VERSION_WITH_TUNNELS: u64 = 3;

/// What a node gossips about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Record {
    /// The node's clock, in microseconds since 1970.
    pub time: u64,
    /// The node's name.
    pub node: String,
    /// The addresses that it listens on.
    pub addresses: Vec<String>,
    /// Its spaces.
    pub spaces: Vec<SpaceRecord>,
    /// Its agents.
    pub agents: Vec<Agent>,
    /// The names of its tunnels.
    pub tunnels: Vec<String>,
}

/// A space of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SpaceRecord {
    pub id: [u8; 32],
    /// The last applied index, if the node only observes the space.
    pub observed: Option<u64>,
}

/// An agent of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Agent {
    /// Its name.
    pub name: String,
    /// The index of its space in [`Record::spaces`]; `None` for the node's own space.
    pub space: Option<usize>,
    /// Whether the node runs it. Otherwise the node is a standby.
    pub runs: bool,
}

impl Record {
    /// Whether the node says that it does not serve a space as a member. A full list may have been cut.
    pub(crate) fn lacks(&self, space: &[u8; 32]) -> bool {
        let is_member = |known: &SpaceRecord| known.id == *space && known.observed.is_none();
        self.spaces.len() < MAX_SPACES && !self.spaces.iter().any(is_member)
    }

    /// Encodes the record without the items that exceed a limit.
    pub fn encode(&self) -> Vec<u8> {
        let mut w = Writer::new();
        let addresses = &self.addresses[..self.addresses.len().min(MAX_ADDRESSES)];
        let spaces = &self.spaces[..self.spaces.len().min(MAX_SPACES)];
        let has_space = |agent: &&Agent| agent.space.is_none_or(|space| space < spaces.len());
        let agents: Vec<_> = self.agents.iter().filter(has_space).take(MAX_AGENTS).collect();
        let tunnels = &self.tunnels[..self.tunnels.len().min(MAX_TUNNELS)];
        match tunnels.is_empty() {
            true => w.array(6).uint(VERSION),
            false => w.array(7).uint(VERSION_WITH_TUNNELS),
        };
        w.uint(self.time).text(&self.node).array(addresses.len());
        for address in addresses {
            w.text(address);
        }
        w.array(spaces.len());
        for space in spaces {
            w.array(2).bytes(&space.id);
            match space.observed {
                Some(index) => w.uint(index),
                None => w.null(),
            };
        }
        w.array(agents.len());
        for agent in agents {
            w.array(3).text(&agent.name);
            match agent.space {
                Some(space) => w.uint(space as u64),
                None => w.null(),
            };
            w.bool(agent.runs);
        }
        if !tunnels.is_empty() {
            w.array(tunnels.len());
            for tunnel in tunnels {
                w.text(tunnel);
            }
        }
        w.into_vec()
    }

    /// Decodes the bytes of [`encode`](Self::encode).
    pub fn decode(bytes: &[u8]) -> Result<Self, Error> {
        let mut r = Reader::new(bytes);
        let (items, version) = (r.array()?, r.uint()?);
        let has_tunnels = match (items, version) {
            (6, VERSION) => false,
            (7, VERSION_WITH_TUNNELS) => true,
            _ => return Err(r.invalid("another version of records")),
        };
        let (time, node) = (r.uint()?, name(&mut r)?);
        let len = array_len(&mut r, MAX_ADDRESSES, "addresses")?;
        let addresses = (0..len).map(|_| name(&mut r)).collect::<Result<_, _>>()?;
        let len = array_len(&mut r, MAX_SPACES, "spaces")?;
        let spaces = (0..len).map(|_| space(&mut r)).collect::<Result<Vec<_>, _>>()?;
        let len = array_len(&mut r, MAX_AGENTS, "agents")?;
        let agents = (0..len).map(|_| agent(&mut r, spaces.len())).collect::<Result<_, _>>()?;
        let len = if has_tunnels { array_len(&mut r, MAX_TUNNELS, "tunnels")? } else { 0 };
        let tunnels = (0..len).map(|_| name(&mut r)).collect::<Result<_, _>>()?;
        r.end()?;
        Ok(Self { time, node, addresses, spaces, agents, tunnels })
    }
}

fn space(r: &mut Reader<'_>) -> Result<SpaceRecord, Error> {
    r.array_of(2)?;
    let id = r.fixed()?;
    let observed = if r.null() { None } else { Some(r.uint()?) };
    Ok(SpaceRecord { id, observed })
}

fn agent(r: &mut Reader<'_>, spaces: usize) -> Result<Agent, Error> {
    r.array_of(3)?;
    let name = name(r)?;
    let space = if r.null() { None } else { Some(r.uint()?) };
    let space = space.map(|n| usize::try_from(n).unwrap_or(usize::MAX));
    if space.is_some_and(|space| space >= spaces) {
        return Err(r.invalid("an agent of a space that is not there"));
    }
    Ok(Agent { name, space, runs: r.bool()? })
}

/// Reads the name of an agent or a node.
pub fn name(r: &mut Reader<'_>) -> Result<String, Error> {
    let text = r.text()?;
    if text.len() > MAX_NAME_BYTES {
        return Err(r.error(ErrorKind::TooMany { bound: MAX_NAME_BYTES, of: "bytes of a name" }));
    }
    Ok(text.to_owned())
}

fn array_len(r: &mut Reader<'_>, bound: usize, of: &'static str) -> Result<usize, Error> {
    let len = r.array()?;
    if len > bound { Err(r.error(ErrorKind::TooMany { bound, of })) } else { Ok(len) }
}

/// A record with the time at which it was received.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ReceivedRecord {
    pub record: Arc<Record>,
    /// Monotonic time.
    pub at: Duration,
    /// How far the author's clock was ahead of this node's, in microseconds.
    pub clock_ahead: i64,
}

/// The records of other nodes, by their ids in the network.
#[derive(Debug, Default)]
pub(crate) struct Directory {
    nodes: BTreeMap<Vec<u8>, ReceivedRecord>,
}

impl Directory {
    /// Stores a record. `at` is monotonic time, `now` this node's clock in microseconds since 1970. Returns false if
    /// the record is not newer than the known one, or if the directory is full.
    pub(crate) fn insert(
        &mut self,
        peer: Vec<u8>,
        record: Arc<Record>,
        at: Duration,
        now: u64,
    ) -> bool {
        if self.get(&peer, at).is_some_and(|known| known.record.time >= record.time) {
            return false;
        }
        if !self.nodes.contains_key(&peer) && self.nodes.len() >= MAX_NODES {
            self.nodes.retain(|_, known| is_live(known, at));
            if self.nodes.len() >= MAX_NODES {
                return false;
            }
        }
        let micros = |n: u64| i64::try_from(n).unwrap_or(i64::MAX);
        let clock_ahead = micros(record.time).saturating_sub(micros(now));
        self.nodes.insert(peer, ReceivedRecord { record, at, clock_ahead });
        true
    }

    /// All records that have not expired, by peer.
    pub(crate) fn live(&self, at: Duration) -> impl Iterator<Item = (&[u8], &ReceivedRecord)> {
        let live = self.nodes.iter().filter(move |(_, known)| is_live(known, at));
        live.map(|(peer, known)| (peer.as_slice(), known))
    }

    /// A peer's record, unless it has expired.
    pub(crate) fn get(&self, peer: &[u8], at: Duration) -> Option<&ReceivedRecord> {
        self.nodes.get(peer).filter(|known| is_live(known, at))
    }

    /// Whether a record of a peer has ever arrived.
    pub(crate) fn has_known(&self, peer: &[u8]) -> bool {
        self.nodes.contains_key(peer)
    }

    /// The nodes that observe a space, each with its last applied index.
    pub(crate) fn observers<'a>(
        &'a self,
        space: &'a [u8; 32],
        at: Duration,
    ) -> impl Iterator<Item = (&'a [u8], &'a ReceivedRecord, u64)> {
        self.live(at).filter_map(move |(peer, known)| {
            let found = known.record.spaces.iter().find(|known| known.id == *space)?;
            Some((peer, known, found.observed?))
        })
    }

    /// The nodes that run an agent of a space. `NAME@NODE` names the agent of one node.
    pub(crate) fn running_in(&self, name: &str, space: &[u8; 32], at: Duration) -> Vec<Vec<u8>> {
        let found = self.running(name, at, |of| of == Some(space));
        found.map(|(peer, _)| peer.to_vec()).collect()
    }

    /// The nodes that run an agent, in any space, with their names.
    pub(crate) fn all_running(&self, name: &str, at: Duration) -> Vec<(Vec<u8>, String)> {
        let found = self.running(name, at, |_| true);
        found.map(|(peer, known)| (peer.to_vec(), known.record.node.clone())).collect()
    }

    /// The name of a node that runs an agent, in any space.
    pub(crate) fn running_anywhere(&self, name: &str, at: Duration) -> Option<&str> {
        self.running(name, at, |_| true).next().map(|(_, known)| &*known.record.node)
    }

    fn running(
        &self,
        name: &str,
        at: Duration,
        is_in: impl Fn(Option<&[u8; 32]>) -> bool,
    ) -> impl Iterator<Item = (&[u8], &ReceivedRecord)> {
        let is_running = move |known: &ReceivedRecord| {
            let Record { node, agents, spaces, .. } = &*known.record;
            let own = name.strip_suffix(node.as_str()).and_then(|name| name.strip_suffix('@'));
            let is_named = |agent: &&Agent| agent.name == name || own == Some(&*agent.name);
            let space =
                |agent: &Agent| agent.space.and_then(|n| spaces.get(n)).map(|space| &space.id);
            agents.iter().filter(is_named).any(|agent| agent.runs && is_in(space(agent)))
        };
        self.live(at).filter(move |(_, known)| is_running(known))
    }
}

fn is_live(known: &ReceivedRecord, at: Duration) -> bool {
    at.saturating_sub(known.at) < RECORD_TIMEOUT
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use synod_api::hex::hex;

    const SPACE: [u8; 32] = [7; 32];

    fn record(time: u64, runs: bool) -> Record {
        Record {
            time,
            node: "beta".to_owned(),
            addresses: vec!["/ip4/127.0.0.1/tcp/4001".to_owned()],
            spaces: vec![SpaceRecord { id: SPACE, observed: None }],
            agents: vec![
                Agent { name: "bank".to_owned(), space: Some(0), runs },
                Agent { name: "own".to_owned(), space: None, runs: true },
            ],
            tunnels: Vec::new(),
        }
    }

    fn s(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn a_record_has_these_bytes() {
        let small = Record { addresses: vec!["/a".to_owned()], ..record(5, true) };
        let bytes = small.encode();
        assert_eq!(hex(&bytes), GOLDEN);
        assert_eq!(Record::decode(&bytes).unwrap(), small);
        // With tunnels, the version differs, and the rest is the same up to them.
        let with = Record { tunnels: vec!["t".to_owned()], ..small };
        let bytes = with.encode();
        assert_eq!(hex(&bytes), format!("8703{}816174", &GOLDEN[4..]));
        assert_eq!(Record::decode(&bytes).unwrap(), with);
    }

    const GOLDEN: &str = concat!(
        "860205646265746181622f6181825820",
        "0707070707070707070707070707070707070707070707070707070707070707f6",
        "82836462616e6b00f583636f776ef6f5",
    );

    #[test]
    fn names_resolve_while_their_nodes_are_heard() {
        let mut all = Directory::default();
        let peer = b"beta".to_vec();
        assert!(all.insert(peer.clone(), record(1, true).into(), s(0), 0));
        let (none, one) = (Vec::<Vec<u8>>::new(), [b"beta".to_vec()]);
        assert_eq!(all.running_in("bank", &SPACE, s(9)), one);
        assert_eq!(all.running_in("bank@beta", &SPACE, s(9)), one);
        assert_eq!(all.running_in("bank@gamma", &SPACE, s(9)), none);
        assert_eq!(all.running_in("bank", &[8; 32], s(9)), none);
        assert_eq!(all.running_in("own", &SPACE, s(9)), none);
        assert_eq!(all.running_anywhere("own", s(9)), Some("beta"));
        assert_eq!(all.running_anywhere("nobody", s(9)), None);
        assert_eq!(all.running_in("bank", &SPACE, s(10)), none, "it has been silent");
        assert!(all.get(&peer, s(10)).is_none());
        assert!(all.insert(peer.clone(), record(2, false).into(), s(11), 0));
        assert_eq!(all.running_in("bank", &SPACE, s(11)), none, "it stands by");
    }

    #[test]
    fn who_observes_a_space_is_known_while_it_is_heard() {
        let mut all = Directory::default();
        let observed = SpaceRecord { id: SPACE, observed: Some(7) };
        assert!(all.insert(vec![1], record(1, true).into(), s(0), 0));
        let record = Record { spaces: vec![observed], ..record(1, true) };
        assert_eq!(Record::decode(&record.encode()).unwrap(), record);
        assert!(all.insert(vec![2], record.into(), s(0), 0));
        let at = |all: &Directory, at| {
            let observers = all.observers(&SPACE, at);
            observers.map(|(peer, _, index)| (peer.to_vec(), index)).collect::<Vec<_>>()
        };
        assert_eq!(at(&all, s(9)), [(vec![2], 7)]);
        assert_eq!(all.observers(&[8; 32], s(9)).count(), 0);
        assert!(at(&all, s(10)).is_empty());
    }

    #[test]
    fn an_older_record_does_not_replace_a_later_one_while_that_is_so() {
        let mut all = Directory::default();
        assert!(all.insert(vec![1], record(10, true).into(), s(0), 0));
        assert!(!all.insert(vec![1], record(9, false).into(), s(1), 0));
        assert!(!all.insert(vec![1], record(10, false).into(), s(1), 0));
        assert_eq!(all.running_in("bank", &SPACE, s(1)).len(), 1);
        assert!(all.insert(vec![1], record(9, false).into(), s(10), 0), "its clock was set back");
        assert_eq!(all.get(&[1], s(10)).unwrap().clock_ahead, 9);
    }

    #[test]
    fn there_is_room_for_so_many_and_the_silent_make_room() {
        let mut all = Directory::default();
        let peer = |n: usize| n.to_be_bytes().to_vec();
        for n in 0..MAX_NODES {
            assert!(all.insert(peer(n), record(1, true).into(), s(0), 0));
        }
        assert!(!all.insert(peer(MAX_NODES), record(1, true).into(), s(1), 0));
        assert!(all.insert(peer(3), record(2, true).into(), s(1), 0), "a known node is updated");
        assert!(all.insert(peer(MAX_NODES), record(1, true).into(), s(10), 0));
        assert_eq!(all.live(s(10)).count(), 2);
    }

    #[test]
    fn what_is_over_a_bound_is_not_told_and_not_heard() {
        let agent = |n| Agent { name: format!("a{n}"), space: Some(n), runs: true };
        let space = SpaceRecord { id: SPACE, observed: Some(u64::MAX) };
        let spaces = vec![space; MAX_SPACES + 1];
        let agents = (0..MAX_SPACES + 1).map(agent).collect();
        let tunnels = (0..=MAX_TUNNELS).map(|n| format!("{n:064}")).collect();
        let record_of_many = Record { spaces, agents, tunnels, ..record(1, true) };
        let decoded = Record::decode(&record_of_many.encode()).unwrap();
        let counts = (decoded.spaces.len(), decoded.agents.len(), decoded.tunnels.len());
        assert_eq!(counts, (MAX_SPACES, MAX_AGENTS, MAX_TUNNELS));
        assert!(decoded.encode().len() < synod_bridge::limits::MAX_GOSSIP);
        let mut w = Writer::new();
        w.array(6).uint(2).uint(1).text("n").array(0).array(0).array(MAX_AGENTS + 1);
        for _ in 0..=MAX_AGENTS {
            w.array(3).text("a").null().bool(true);
        }
        assert!(Record::decode(w.as_slice()).unwrap_err().to_string().contains("256 agents"));
        let mut w = Writer::new();
        w.array(6).uint(2).uint(1).text("n").array(0).array(0).array(1);
        w.array(3).text("a").uint(0).bool(true);
        assert!(Record::decode(w.as_slice()).is_err(), "a space that is not there");
        let good = record(1, true).encode();
        assert!((0..good.len()).all(|cut| Record::decode(&good[..cut]).is_err()));
    }

    proptest! {
        #[test]
        fn no_bytes_are_too_much(bytes: Vec<u8>) {
            drop(Record::decode(&bytes));
        }
    }
}
