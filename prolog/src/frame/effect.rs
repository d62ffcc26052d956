//! What a run does beside writing facts, and the node carries out.

use super::Trigger;
use super::shared::Level;
use super::wire::wire_enum;
use synod_term::Term;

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
    }
}

impl Effect {
    /// Returns what it sends as an encoded `publish(Topic, Term)`, `send(Agent, Term)` or `udp_send(Scope, Term)`. The
    /// inner `None` is a term that cannot be encoded.
    pub fn sent_term(&self) -> Option<Option<Vec<u8>>> {
        let (name, to, term) = match self {
            Self::Publish { topic, term } => ("publish", topic, term),
            Self::Send { agent, term } => ("send", agent, term),
            Self::UdpSend { scope, term } => ("udp_send", scope, term),
            _ => return None,
        };
        let sent = Term::decode(term).map(|term| Term::structure(name, [Term::atom(&**to), term]));
        Some(sent.ok().and_then(|sent| sent.encode().ok()))
    }

    /// Whether it takes back a trigger without a position that waits.
    pub fn cancels(&self, trigger: &Trigger) -> bool {
        match (self, trigger) {
            (Self::Cancel { term }, Trigger::Timer { term: due }) => term == due,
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
            | Self::Publish { .. }
            | Self::Send { .. }
            | Self::UdpSend { .. }
            | Self::Capability { .. } => false,
        }
    }
}
