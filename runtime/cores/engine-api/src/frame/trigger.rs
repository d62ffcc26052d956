//! The table of triggers. A row has a trigger's fields, the term that `on/1` is called with, its [`Source`], and the
//! [`Properties`] in which it differs from the default. The name `_` stands for the only argument itself.

use super::heard::{DATAGRAM, Heard, upgraded};
use super::shared::Position;
use super::wire::{wire_enum, wire_struct};
use crate::terms::value::Value::{self, Encoded};
use Letter::{AtError, AtFailure};
use std::any::Any;
use synod_term::Term;

/// Where a trigger comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// The life of the agent and its engines.
    Agent,
    /// The log. Handling it moves the agent's cursor.
    Log,
    /// A letter or a recorded run.
    Record,
    /// Something that the agent has asked for, which ends when it restarts or stands by.
    Asked,
    /// A sender to everyone: the holder of the agent and its standbys get it.
    Everyone,
    /// A sender to this agent.
    Direct,
}

/// How a trigger is handled.
#[derive(Default)]
pub struct Properties<'a> {
    letter: Letter,
    /// Whether its handler is committed by itself.
    pub is_alone: bool,
    /// The encoded term by whose name and arity handlers are told apart.
    pub about: Option<&'a [u8]>,
}

/// When a trigger becomes a letter.
#[derive(Default, PartialEq)]
enum Letter {
    #[default]
    Never,
    /// If its handler throws, passes a limit or ends the engine.
    AtError,
    /// Also if it has no clause that it needs, or fails and failures are kept.
    AtFailure,
}

macro_rules! triggers {
    ($($(#[$meta:meta])* $code:literal => $variant:ident
        $({ $($(#[$field_meta:meta])* $field:ident: $type:ty,)* })?
        is $name:tt($($argument:expr),*) from $source:ident $(, $property:ident: $value:expr)*;
    )*) => {
        wire_enum! {
            /// A call of an agent's `on/1`.
            pub enum Trigger {
                $($(#[$meta])* $code => $variant $({ $($(#[$field_meta])* $field: $type,)* })?,)*
            }
        }

        /// The name and the arguments of each row.
        const TERMS: &[(&str, &[&str])] = &[$((stringify!($name), &[$(stringify!($argument)),*])),*];

        #[expect(unused_variables, reason = "a row may use any of its fields")]
        impl Trigger {
            /// Returns where it comes from.
            pub fn source(&self) -> Source {
                match self { $(Self::$variant { .. } => Source::$source,)* }
            }

            /// Returns the position of the log's entry that it stands for. A gap stands for several.
            pub fn position(&self) -> Option<&Position> {
                match self {
                    $(Self::$variant { $($($field),*)? } => None $($(.or(<dyn Any>::downcast_ref($field)))*)?,)*
                }
            }

            /// The same, to be changed.
            pub fn position_mut(&mut self) -> Option<&mut Position> {
                match self {
                    $(Self::$variant { $($($field),*)? } => None $($(.or(<dyn Any>::downcast_mut($field)))*)?,)*
                }
            }

            /// Returns the argument of `on/1`.
            pub fn value(&self) -> Value<'_> {
                match self {
                    $(Self::$variant { $($($field),*)? } => named(stringify!($name), vec![$($argument.into()),*]),)*
                }
            }

            /// Returns how it is handled.
            pub fn properties(&self) -> Properties<'_> {
                match self {
                    $(Self::$variant { $($($field),*)? } => Properties { $($property: $value,)* ..Default::default() },)*
                }
            }
        }
    };
}

triggers! {
    /// `start`: in the first engine of an epoch. It must not be undone because of later handlers.
    0 => Start is start() from Agent, letter: AtError, is_alone: true;
    /// `engine`: in each new engine. It may not write.
    1 => Engine is engine() from Agent, is_alone: true;
    /// `event(Index-N, From, Term)`.
    2 => Event {
        /// Its position.
        position: Position,
        /// The agent or client that has broadcast it.
        from: String,
        /// The encoded term.
        term: Vec<u8>,
    } is event(place(position), atom(from), Encoded(term))
      from Log, letter: AtFailure, about: Some(term);
    /// `changed(What)`, of a watched predicate.
    3 => Changed {
        /// The position of the change.
        position: Position,
        /// The kind of change.
        what: What,
        /// The encoded fact.
        fact: Vec<u8>,
    } is changed(tagged(what.name(), fact))
      from Log, letter: AtFailure, about: Some(fact);
    /// `activity(Key, Result)`: an activity of the agent has ended.
    15 => Activity {
        /// The position of its result.
        position: Position,
        /// Its encoded key.
        key: Vec<u8>,
        /// `ok(Value)` or `error(Why)`, encoded.
        result: Vec<u8>,
    } is activity(Encoded(key), Encoded(result))
      from Log, letter: AtFailure, about: Some(key);
    /// `live(Goal, added(Answer))` or `live(Goal, removed(Answer))`.
    13 => Live {
        /// The encoded goal.
        goal: Vec<u8>,
        /// Whether the answer has come.
        is_added: bool,
        /// The goal with the values of the answer, encoded.
        answer: Vec<u8>,
    } is live(Encoded(goal), tagged(if *is_added { "added" } else { "removed" }, answer))
      from Asked;
    /// `timer(Term)`.
    6 => Timer {
        /// The encoded term.
        term: Vec<u8>,
    } is timer(Encoded(term))
      from Asked, letter: AtFailure, about: Some(term);
    /// `message(Topic, From, Term)`.
    4 => Message {
        /// The topic.
        topic: String,
        /// The name that its publisher has chosen.
        from: String,
        /// The id of the peer that has signed it, unless that is this node or a member of the agent's space.
        stranger: Option<String>,
        /// The encoded term.
        term: Vec<u8>,
    } is message(atom(topic), sender(from, stranger.as_deref()), Encoded(term))
      from Everyone, about: Some(term);
    /// `sent(From, Term)`.
    5 => Sent {
        /// The agent that sent it.
        from: String,
        /// The encoded term.
        term: Vec<u8>,
    } is sent(atom(from), Encoded(term))
      from Direct, about: Some(term);
    /// A datagram of one of the agent's multicast groups.
    7 => Datagram {
        /// The datagram.
        heard: Heard,
    } is _(heard.value(None))
      from Everyone, about: heard.is_term.then_some(&heard.payload);
    /// A datagram that a tunnel has put into the order of the space.
    11 => OrderedDatagram {
        /// Its position.
        position: Position,
        /// The datagram.
        heard: Heard,
    } is _(heard.value(Some(place(position))))
      from Log, letter: AtFailure, about: heard.is_term.then_some(&heard.payload);
    /// `gap(From, To)`: the log between was removed before the agent had handled it.
    9 => Gap {
        /// The first removed index.
        from: u64,
        /// The last removed index.
        to: u64,
    } is gap(Term::integer(*from), Term::integer(*to))
      from Log, letter: AtError;
    /// A recorded trigger, for a replay.
    10 => Recorded {
        /// The argument of `on/1`, encoded.
        term: Vec<u8>,
        /// The time of a letter's event, if that was kept.
        time: Option<u64>,
    } is _(Encoded(term)) from Record;
    /// A past run of a handler whose trigger had no position, such as `start`, a timer or a retried letter.
    16 => PastHandler {
        /// Only its time, and what it took.
        position: Position,
        /// The argument of `on/1`, encoded.
        term: Vec<u8>,
    } is _(Encoded(term)) from Record, is_alone: is_start(term);
    /// A past call of a predicate, which runs once in place of `on/1`.
    17 => PastCall {
        /// Only its time, and what it took.
        position: Position,
        /// The encoded goal.
        goal: Vec<u8>,
        /// What `caller/1` gave, encoded; `[]` if that failed.
        caller: Vec<u8>,
    } is _(tagged(PAST_CALL, goal)) from Record;
    /// Past writes that a rebuild carries over, all or none. The host makes them, without the program.
    18 => PastWrites {
        /// In their order.
        writes: Vec<PastWrite>,
        /// Whether they are a part of a larger step, within which invariants need not hold. The swap checks the result.
        is_part: bool,
    } is _(atom("$writes")) from Record;
    /// What a capability of the node tells, such as `group(Name, Change)`.
    14 => Capability {
        /// The argument of `on/1`, encoded.
        term: Vec<u8>,
    } is _(Encoded(term)) from Asked;
}

/// The functor around the goal of a [`Trigger::PastCall`], by which a machine tells it from an argument of `on/1`.
pub const PAST_CALL: &str = "$past_call";

wire_struct! {
    /// One of [`Trigger::PastWrites`].
    pub struct PastWrite {
        /// The kind of write.
        pub what: What,
        /// The encoded fact.
        pub fact: Vec<u8>,
    }
}

/// The terms that capabilities tell by [`Trigger::Capability`].
const OF_CAPABILITIES: &[(&str, u32)] = &[("group", 2)];
/// The term with which the last step of a workflow calls `on/1`.
const END_OF_WORKFLOW: (&str, u32) = ("workflow", 2);

impl Trigger {
    /// Returns the names and arities of all terms that `on/1` is called with.
    pub fn indicators() -> impl Iterator<Item = (&'static str, u32)> {
        let own = TERMS.iter().map(|(name, arguments)| (*name, arguments.len() as u32));
        own.filter(|(name, _)| *name != "_")
            .chain([(DATAGRAM.0, DATAGRAM.1 as u32)])
            .chain(OF_CAPABILITIES.iter().copied())
            .chain([END_OF_WORKFLOW])
    }

    /// Returns the datagram that it stands for, unless that is only recorded.
    pub fn heard(&self) -> Option<&Heard> {
        match self {
            Self::Datagram { heard } | Self::OrderedDatagram { heard, .. } => Some(heard),
            _ => None,
        }
    }

    /// Gives a datagram that version 0.5.0 has recorded the form that programs have clauses for.
    pub fn upgrade(&mut self) {
        if let Self::Recorded { term, .. } | Self::PastHandler { term, .. } = self
            && let Some(new) = upgraded(term)
        {
            *term = new;
        }
    }

    /// Returns the bytes of its texts and terms.
    pub fn payload_size(&self) -> usize {
        self.size() + self.heard().map_or(0, |it| it.payload.len() + it.node.len() + it.site.len())
    }

    /// Whether it is `start`, now or in a past run.
    pub fn is_start(&self) -> bool {
        matches!(self, Self::Start)
            || matches!(self, Self::PastHandler { term, .. } if is_start(term))
    }

    /// Whether it stands for a past run, whichever engine gets it.
    pub fn is_past(&self) -> bool {
        matches!(self, Self::PastHandler { .. } | Self::PastCall { .. } | Self::PastWrites { .. })
            || self.position().is_some_and(|it| !it.taken.is_empty())
    }

    /// Whether it is kept as a letter if it cannot be handled.
    pub fn can_be_letter(&self) -> bool {
        self.properties().letter != Letter::Never
    }

    /// Whether it may also become a letter if no clause succeeds for it.
    pub fn is_work(&self) -> bool {
        self.properties().letter == AtFailure
    }

    /// Whether it is an event whose sender waits for a report.
    pub fn is_awaited(&self) -> bool {
        self.position().is_some_and(|it| it.is_awaited)
    }

    /// Whether it has a place in the log, so that handling it moves the agent's cursor.
    pub fn has_position(&self) -> bool {
        self.source() == Source::Log
    }
}

/// Returns the encoded argument of `on/1` for a trigger; none if it is too large or too deep to be stored.
pub fn trigger_term(trigger: &Trigger) -> Option<Vec<u8>> {
    trigger.value().decode()?.encode().ok()
}

wire_enum! {
    /// How a watched predicate has changed.
    pub enum What {
        /// A fact was added at the end.
        0 => Assertz,
        /// A fact was added at the front.
        1 => Asserta,
        /// A fact was removed.
        2 => Retract,
    }
}

impl What {
    fn name(&self) -> &'static str {
        match self {
            Self::Assertz => "assertz",
            Self::Asserta => "asserta",
            Self::Retract => "retract",
        }
    }
}

fn is_start(term: &[u8]) -> bool {
    synod_term::shape::predicate(term) == Some(("start", 0))
}

fn named<'a>(name: &'static str, mut arguments: Vec<Value<'a>>) -> Value<'a> {
    match (name, arguments.len()) {
        (_, 0) => atom(name).into(),
        ("_", 1) => arguments.remove(0),
        _ => Value::Compound(name, arguments),
    }
}

fn tagged<'a>(name: &'static str, term: &'a [u8]) -> Value<'a> {
    Value::Compound(name, vec![Encoded(term)])
}

fn atom(name: &str) -> Term {
    Term::atom(name)
}

/// No label makes a stranger look like a member, whose name is an atom.
fn sender(label: &str, stranger: Option<&str>) -> Term {
    match stranger {
        Some(peer) => Term::structure("stranger", [atom(peer), atom(label)]),
        None => atom(label),
    }
}

fn place(position: &Position) -> Term {
    Term::structure("-", [Term::integer(position.index), Term::integer(position.n)])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(trigger: &Trigger) -> String {
        let term = Term::decode(&trigger_term(trigger).unwrap()).unwrap();
        let mut people = String::new();
        synod_term::text::write(
            &term,
            &mut people,
            synod_term::text::WriteOptions { operators: true, ..Default::default() },
        );
        people
    }

    #[test]
    fn a_goal_and_its_answer_share_no_variables() {
        let goal = Term::structure("p", [Term::Var(0), Term::Var(0)]).encode().unwrap();
        let trigger = Trigger::Live { goal: goal.clone(), is_added: false, answer: goal.clone() };
        assert_eq!(text(&trigger), "live(p(_0,_0),removed(p(_1,_1)))");
        assert_eq!((trigger.size(), trigger.position()), (2 * goal.len(), None));
    }
}
