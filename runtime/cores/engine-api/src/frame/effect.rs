//! What a run does beside writing facts, and the node carries out.

use super::Trigger;
use super::heard::Cause;
use super::shared::Level;
use super::wire::wire_enum;
use crate::terms::arguments::indicator;
use core::net::SocketAddr;
use synod_core::datagrams::{endpoint, octets};
use synod_term::Term;
use synod_term::spelling::normal;

wire_enum! {
    /// A side effect of a run.
    pub enum Effect {
        /// Gossip a term.
        0 => Publish {
            /// On this topic.
            topic: String,
            /// The encoded term.
            term: Vec<u8>,
        },
        /// Send a term to an agent.
        1 => Send {
            /// Its name.
            agent: String,
            /// The encoded term.
            term: Vec<u8>,
        },
        /// Call `on(timer(Term))` once.
        2 => After {
            /// Microseconds from now.
            micros: u64,
            /// The encoded term.
            term: Vec<u8>,
        },
        /// Call `on(timer(Term))` periodically.
        3 => Every {
            /// Microseconds between two calls.
            micros: u64,
            /// The encoded term.
            term: Vec<u8>,
        },
        /// End the timers with this term.
        4 => Cancel {
            /// The encoded term.
            term: Vec<u8>,
        },
        /// Call `on(changed(_))` for changes of a predicate.
        5 => Watch {
            /// Its name.
            name: String,
            /// Its arity.
            arity: u32,
            /// Whether the agent's own changes are left out.
            others: bool,
        },
        /// End a watch.
        6 => Unwatch {
            /// Its name.
            name: String,
            /// Its arity.
            arity: u32,
        },
        /// Call `on(message(Topic, _, _))` for messages on a topic.
        7 => Subscribe {
            /// The topic.
            topic: String,
            /// Whether peers outside of the agent's space are heard, too.
            from_anyone: bool,
        },
        /// End a subscription.
        8 => Unsubscribe {
            /// The topic.
            topic: String,
        },
        /// Write a line to the agent's log.
        9 => Log {
            /// The line's level.
            level: Level,
            /// The line.
            text: String,
        },
        /// Forward what the program has printed.
        10 => Output {
            /// The output.
            bytes: Vec<u8>,
        },
        /// Send a term to the programs that listen to a multicast group.
        11 => UdpSend {
            /// The group.
            scope: String,
            /// The encoded term.
            term: Vec<u8>,
            /// The datagram whose handler sends this one.
            cause: Option<Cause>,
        },
        /// Call `on(live(Goal, Change))` for the answers of a goal that come and go.
        12 => WatchGoal {
            /// The encoded goal.
            goal: Vec<u8>,
        },
        /// End such a watch.
        13 => UnwatchGoal {
            /// The encoded goal.
            goal: Vec<u8>,
        },
        /// Have a capability of the node carry out a goal, such as `group_join/2`.
        14 => Capability {
            /// The encoded goal.
            goal: Vec<u8>,
        },
        /// Send bytes to a multicast group, or to the sender of a datagram.
        15 => Datagram {
            /// The destination.
            to: SocketAddr,
            /// The payload.
            bytes: Vec<u8>,
            /// The datagram whose handler sends this one.
            cause: Option<Cause>,
        },
        /// Say that a repeated run has asked for something that its record lacks. A rollback keeps it.
        16 => Unrecorded {
            /// What it was, such as `the clock` or `calls to seats`, without any data of the run.
            what: String,
        },
    }
}

impl Effect {
    /// Returns the goal that has caused it; none for output and lines of the log.
    pub fn goal(&self) -> Option<Term> {
        let term = |bytes: &[u8]| Term::decode_spelled(bytes).ok();
        let atom = |name: &String| Term::atom(name.as_str());
        let (name, args) = match self {
            Self::Publish { topic, term: bytes } => ("publish", vec![atom(topic), term(bytes)?]),
            Self::Send { agent, term: bytes } => ("send", vec![atom(agent), term(bytes)?]),
            Self::UdpSend { scope, term: bytes, .. } => {
                ("udp_send", vec![atom(scope), term(bytes)?])
            }
            Self::Datagram { to, bytes, .. } => {
                ("datagram_send", vec![endpoint(*to), octets(bytes)])
            }
            Self::After { micros, term: bytes } => ("after", vec![seconds(*micros), term(bytes)?]),
            Self::Every { micros, term: bytes } => ("every", vec![seconds(*micros), term(bytes)?]),
            Self::Cancel { term: bytes } => ("cancel", vec![term(bytes)?]),
            Self::Watch { name, arity, .. } => ("watch", vec![indicator((&**name, *arity))]),
            Self::Unwatch { name, arity } => ("unwatch", vec![indicator((&**name, *arity))]),
            Self::WatchGoal { goal } => ("watch", vec![Term::structure("live", [term(goal)?])]),
            Self::UnwatchGoal { goal } => ("unwatch", vec![Term::structure("live", [term(goal)?])]),
            Self::Subscribe { topic, from_anyone: false } => ("subscribe", vec![atom(topic)]),
            Self::Subscribe { topic, from_anyone: true } => {
                let option = Term::structure("from", [Term::atom("anyone")]);
                ("subscribe", vec![atom(topic), Term::list(vec![option])])
            }
            Self::Unsubscribe { topic } => ("unsubscribe", vec![atom(topic)]),
            Self::Capability { goal } => return term(goal),
            Self::Log { .. } | Self::Unrecorded { .. } | Self::Output { .. } => return None,
        };
        Some(Term::Compound(name.into(), args))
    }

    /// Returns what it sends as an encoded goal of `publish/2`, `send/2`, `udp_send/2` or `datagram_send/2`. The
    /// inner `None` is a term that cannot be encoded.
    pub fn sent_term(&self) -> Option<Option<Vec<u8>>> {
        let sends = matches!(
            self,
            Self::Publish { .. } | Self::Send { .. } | Self::UdpSend { .. } | Self::Datagram { .. }
        );
        sends.then(|| self.goal()?.encode().ok())
    }

    /// Whether there are triggers that it [cancels](Self::cancels).
    pub fn is_cancellation(&self) -> bool {
        matches!(self, Self::Cancel { .. } | Self::UnwatchGoal { .. } | Self::Unsubscribe { .. })
    }

    /// Whether it takes back a trigger without a position that waits.
    pub fn cancels(&self, trigger: &Trigger) -> bool {
        match (self, trigger) {
            (Self::Cancel { term }, Trigger::Timer { term: due }) => normal(term) == normal(due),
            (Self::UnwatchGoal { goal }, Trigger::Live { goal: due, .. }) => goal == due,
            (Self::Unsubscribe { topic }, Trigger::Message { topic: due, .. }) => topic == due,
            _ => false,
        }
    }

    /// Whether it belongs to the agent itself. Goals that are solved beside it have no timers, watches or subscriptions.
    pub fn is_of_agent(&self) -> bool {
        match self {
            Self::After { .. }
            | Self::Every { .. }
            | Self::Cancel { .. }
            | Self::Watch { .. }
            | Self::Unwatch { .. }
            | Self::WatchGoal { .. }
            | Self::UnwatchGoal { .. }
            | Self::Subscribe { .. }
            | Self::Unsubscribe { .. } => true,
            Self::Output { .. }
            | Self::Log { .. }
            | Self::Unrecorded { .. }
            | Self::Publish { .. }
            | Self::Send { .. }
            | Self::UdpSend { .. }
            | Self::Datagram { .. }
            | Self::Capability { .. } => false,
        }
    }
}

/// A whole number of seconds is an integer, as people write it.
fn seconds(micros: u64) -> Term {
    match micros % 1_000_000 {
        0 => Term::integer(micros / 1_000_000),
        _ => Term::Float(micros as f64 / 1e6),
    }
}
