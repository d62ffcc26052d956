//! Guests: peers that speak libp2p and are no nodes, such as js-libp2p in a browser. Decides which topics the node
//! subscribes to for them, and keeps what is wrong with each. Pure.

use crate::conn::{Conn, Connection};
use crate::limits::{MAX_GUEST_TOPICS, MAX_NAME, MAX_TOPICS_OF_GUEST};
use libp2p::PeerId;
use libp2p::swarm::ConnectionId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// What gossip begins with that tells a guest in words what is wrong. No frame begins so.
pub(crate) const NOTICE: &str = "synod: ";
/// The characters of a guest's text that are shown.
const MAX_SHOWN: usize = 80;

/// A connection with a guest.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Guest {
    /// The connection.
    pub connection: Connection,
    /// What it calls its program.
    pub program: Option<String>,
    /// The topics that the node subscribes to for it, without what they all begin with.
    pub topics: Vec<String>,
    /// What was last wrong with it.
    pub problem: Option<String>,
}

/// What a guest can do wrong. Each kind is reported once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fault {
    NoGossip,
    ForeignTopic,
    TooManyTopics,
    Unsigned,
    Frame,
    Message,
    NoRelay,
}

#[derive(Debug, Default)]
struct Known {
    /// Empty until it is certain that the peer is no node.
    conns: Vec<Arc<Conn>>,
    topics: Vec<String>,
    faults: BTreeSet<Fault>,
    problem: Option<String>,
}

#[derive(Debug)]
pub(crate) struct Guests {
    /// What the topics begin with that are for guests.
    prefix: String,
    /// Whether the node is a relay for browsers.
    pub(crate) are_relayed: bool,
    known: BTreeMap<PeerId, Known>,
    followed: BTreeSet<String>,
}

/// What follows from the subscriptions of guests.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Following {
    pub(crate) added: Vec<String>,
    pub(crate) removed: Vec<String>,
    pub(crate) faults: Vec<(PeerId, Fault, String)>,
}

impl Guests {
    pub(crate) fn new(prefix: String, are_relayed: bool) -> Self {
        Self { prefix, are_relayed, known: BTreeMap::new(), followed: BTreeSet::new() }
    }

    pub(crate) fn add(&mut self, conn: &Arc<Conn>) {
        let conns = &mut self.known.entry(conn.peer).or_default().conns;
        if conns.iter().all(|known| known.id != conn.id) {
            conns.push(Arc::clone(conn));
        }
    }

    pub(crate) fn has(&self, peer: &PeerId) -> bool {
        !self.conns(peer).is_empty()
    }

    pub(crate) fn conns(&self, peer: &PeerId) -> &[Arc<Conn>] {
        self.known.get(peer).map_or(&[], |known| &known.conns)
    }

    pub(crate) fn remove_connection(&mut self, peer: &PeerId, id: ConnectionId) {
        if let Some(known) = self.known.get_mut(peer) {
            known.conns.retain(|conn| conn.id != id);
        }
    }

    /// Forgets a peer. Returns whether it was known.
    pub(crate) fn remove(&mut self, peer: &PeerId) -> bool {
        self.known.remove(peer).is_some()
    }

    /// Notes what is wrong with a peer. Returns whether it is the first fault of its kind.
    pub(crate) fn note(&mut self, peer: PeerId, fault: Fault, why: &str) -> bool {
        let known = self.known.entry(peer).or_default();
        let is_new = known.faults.insert(fault);
        // One that only wants a relay needs no gossip, so this says least.
        if is_new && (fault != Fault::NoGossip || known.problem.is_none()) {
            known.problem = Some(why.to_owned());
        }
        is_new
    }

    /// The topics that the node subscribes to for guests.
    pub(crate) fn followed(&self) -> &BTreeSet<String> {
        &self.followed
    }

    /// Chooses at most `room` of the topics that guests subscribe to. Those that are followed already come first.
    pub(crate) fn follow(&mut self, subscribed: &[(PeerId, Vec<&str>)], room: usize) -> Following {
        let room = room.min(MAX_GUEST_TOPICS);
        let (mut followed, mut faults) = (BTreeSet::new(), Vec::new());
        self.known.values_mut().for_each(|known| known.topics.clear());
        for takes_followed in [true, false] {
            for (peer, topics) in subscribed {
                let Some(known) = self.known.get_mut(peer) else { continue };
                for topic in
                    topics.iter().filter(|it| self.followed.contains(**it) == takes_followed)
                {
                    let name = topic.strip_prefix(&self.prefix).filter(|it| it.len() <= MAX_NAME);
                    let has_room = followed.len() < room || followed.contains(*topic);
                    let fault = match name {
                        Some(name) if has_room && known.topics.len() < MAX_TOPICS_OF_GUEST => {
                            known.topics.push(name.to_owned());
                            followed.insert((*topic).to_owned());
                            continue;
                        }
                        Some(_) => Fault::TooManyTopics,
                        None => Fault::ForeignTopic,
                    };
                    let is_told =
                        faults.last().is_some_and(|(to, of, _)| (to, *of) == (peer, fault));
                    if !is_told && !known.faults.contains(&fault) {
                        faults.push((*peer, fault, describe(fault, topic, &self.prefix)));
                    }
                }
            }
        }
        let added = followed.difference(&self.followed).cloned().collect();
        let removed = self.followed.difference(&followed).cloned().collect();
        self.followed = followed;
        Following { added, removed, faults }
    }

    pub(crate) fn list(&self) -> Vec<Guest> {
        let guest = |known: &Known, conn: &Conn| Guest {
            connection: Connection::from(conn),
            program: conn.program.get().cloned(),
            topics: known.topics.clone(),
            problem: known.problem.clone(),
        };
        let all = self.known.values();
        all.flat_map(|known| known.conns.iter().map(move |conn| guest(known, conn))).collect()
    }
}

fn describe(fault: Fault, topic: &str, prefix: &str) -> String {
    let topic = printable(topic);
    match fault {
        Fault::ForeignTopic => {
            format!("it subscribes to \"{topic}\", but the topics of Synod are {prefix}NAME")
        }
        _ => format!(
            "\"{topic}\" is not carried: a node follows {MAX_TOPICS_OF_GUEST} topics for a guest, and \
             {MAX_GUEST_TOPICS} for all"
        ),
    }
}

/// Returns the beginning of a guest's text, without what would control a terminal.
pub(crate) fn printable(text: &str) -> String {
    let shown = text.chars().take(MAX_SHOWN);
    shown.map(|it| if it.is_control() { char::REPLACEMENT_CHARACTER } else { it }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::Limits;
    use libp2p::Multiaddr;

    fn guests<const N: usize>() -> (Guests, [PeerId; N]) {
        let mut guests = Guests::new("t/".to_owned(), false);
        let peers = std::array::from_fn(|n| {
            let (id, peer) = (ConnectionId::new_unchecked(n), PeerId::random());
            guests.add(&Conn::new(id, peer, Multiaddr::empty(), true, &Limits::default()));
            peer
        });
        (guests, peers)
    }

    #[test]
    fn a_topic_is_followed_until_its_last_guest_goes() {
        let (mut guests, [one, other]) = guests();
        let both = guests.follow(&[(one, vec!["t/a", "t/b"]), (other, vec!["t/b"])], 9);
        assert_eq!(both.added, ["t/a", "t/b"]);
        guests.remove(&one);
        let left = guests.follow(&[(other, vec!["t/b"])], 9);
        assert_eq!(left, Following { removed: vec!["t/a".to_owned()], ..Following::default() });
        assert_eq!(guests.list()[0].topics, ["b"]);
    }

    #[test]
    fn a_newcomer_takes_no_topic_from_others_and_is_told_once() {
        let (mut guests, [first, late]) = guests();
        guests.follow(&[(first, vec!["t/z"])], 1);
        let all = [(late, vec!["t/a", "t/b", "chat\u{1b}"]), (first, vec!["t/z"])];
        let Following { added, removed, faults } = guests.follow(&all, 1);
        assert!(added.is_empty() && removed.is_empty());
        let kinds: Vec<_> = faults.iter().map(|(peer, fault, _)| (*peer, *fault)).collect();
        assert_eq!(kinds, [(late, Fault::TooManyTopics), (late, Fault::ForeignTopic)]);
        assert!(faults[1].2.contains("\"chat\u{fffd}\", but the topics of Synod are t/NAME"));
        faults.iter().for_each(|(peer, fault, why)| assert!(guests.note(*peer, *fault, why)));
        assert_eq!(guests.follow(&all, 1), Following::default());
    }

    #[test]
    fn one_guest_cannot_take_all_topics() {
        let (mut guests, [greedy]) = guests();
        let topics: Vec<_> = (0..1000).map(|n| format!("t/{n}")).collect();
        let following =
            guests.follow(&[(greedy, topics.iter().map(String::as_str).collect())], 999);
        assert_eq!((following.added.len(), following.faults.len()), (MAX_TOPICS_OF_GUEST, 1));
    }
}
