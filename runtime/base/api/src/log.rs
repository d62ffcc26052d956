//! Entries of a space's log.

use crate::LogCall;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The maximum number of handled events that a line names.
const MAX_NAMED: usize = 3;

/// A command in a space's log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LogEntry {
    /// Its index.
    pub index: u64,
    /// Its time (RFC 3339, UTC).
    pub time: String,
    /// The same time, in microseconds since 1970.
    pub micros: u64,
    /// `transaction`, `session`, `claim`, `letter`, `release`, `drop_letters`, `module`, `admit`, `ticket`,
    /// `revoke_tickets`, `members`, `recover`, `checkpoint`, `rewind`, `exchange`, `level`, `correct_time`,
    /// `reserve`, `unreserve` or `malformed`.
    pub kind: String,
    /// The agent, session, module or node that it is from or about.
    pub by: String,
    /// The agent, if the command is from or about one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agent: Option<String>,
    /// The reason why it was refused and had no effect, if so.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refused: Option<String>,
    /// The index of the first copy, if the command was repeated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first: Option<u64>,
    /// Its changes of facts and its events, in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub effects: Vec<LogEffect>,
    /// The typed calls and goals that have made these, in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub calls: Vec<LogCall>,
    /// What it says to Synod itself, such as a schedule or the result of an activity, as text.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// The positions of the events that it handled: the first one, and the one after the last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub handled: Option<String>,
    /// The triggers without a position that it handled, as text.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub triggers: Vec<String>,
    /// The terms that it published and sent, as text, if the program records them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sent: Vec<String>,
    /// A description of commands other than transactions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub what: Option<String>,
    /// If changes of facts were asked for: the events that it handled. The changes are of one or several of them, since
    /// an agent may handle events together.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub events: Vec<HandledEvent>,
    /// If changes of facts were asked for: what ran the handler, if it was an agent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub handler: Option<Handler>,
    /// On request: what has happened in the program's words, unless the command is only bookkeeping.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
}

/// One effect of a command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LogEffect {
    /// The number of the operation in the command.
    pub n: u32,
    /// `assert`, `retract` or `emit`.
    pub what: String,
    /// The predicate of the fact, or the functor of the event, `name/arity`; none for an event that is a number, a
    /// string or a list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub functor: Option<String>,
    /// The fact or event as text.
    pub term: String,
    /// A datagram, or a change of a workflow, for people.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub told: Option<String>,
    /// The functor of the term in a datagram, `name/arity`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub carries: Option<String>,
}

/// A fact that exists at one of two points and not at the other.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FactDiff {
    /// `assert` if it exists at the later point, `retract` if at the earlier one.
    pub what: String,
    /// Its predicate, `name/arity`.
    pub functor: String,
    /// The fact as text.
    pub term: String,
}

/// An event that a command handled.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct HandledEvent {
    /// Its position, `INDEX.N`.
    pub at: String,
    /// Its time (RFC 3339, UTC).
    pub time: String,
    /// The agent or the session that emitted it.
    pub by: String,
    /// The event as text.
    pub term: String,
}

/// What ran a handler.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Handler {
    /// The agent.
    pub agent: String,
    /// The node that held it.
    pub node: String,
    /// The BLAKE3 hash of its program's text, in hexadecimal.
    pub program: String,
}

/// A position in a space's log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LogPlace {
    /// The index; 0 before the first command.
    pub index: u64,
    /// The time of that command in microseconds since 1970 (UTC).
    pub micros: u64,
    /// The chain there, in hexadecimal.
    pub chain: String,
}

/// The result of an import.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Imported {
    /// The space's name on this node.
    pub space: String,
    /// Its id, which is that of the exported space, in hexadecimal.
    pub id: String,
    /// The number of commands.
    pub commands: u64,
    /// The chain at the last command, in hexadecimal.
    pub chain: String,
    /// The digest of the state after the last command, in hexadecimal.
    pub digest: String,
    /// Whether the space seals what it says of subjects. An export does not have their keys.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub sealed: bool,
}

impl LogEntry {
    /// The entry in one line: time, index, origin and effects.
    pub fn line(&self) -> String {
        let mut line = format!("{} {} {}", self.time, self.index, self.by);
        let mut add = |text: &str| {
            line.push(' ');
            line.push_str(text);
        };
        if self.kind != "transaction" {
            add(&self.kind.replace('_', " "));
        }
        let effects = self.effects.iter().map(|it| (it.n, format!("{}{}", it.sign(), it.term)));
        self.with_calls(effects.collect()).iter().for_each(|word| add(word));
        self.notes.iter().for_each(|note| add(note));
        if let Some(what) = &self.what {
            add(what);
        }
        match (&self.refused, self.first) {
            (Some(why), _) => add(&format!("refused: {why}")),
            (None, Some(first)) => add(&format!("again: it is that of index {first}")),
            (None, None)
                if self.kind == "transaction"
                    && self.effects.is_empty()
                    && self.notes.is_empty() =>
            {
                match &self.handled {
                    Some(handled) => add(&format!("(handled {handled})")),
                    None => add("(nothing)"),
                }
            }
            (None, None) => {}
        }
        self.occasion().iter().for_each(|it| add(it));
        line
    }

    /// Returns the words for some effects, given with their numbers, and each call behind its own.
    pub(crate) fn with_calls(&self, effects: Vec<(u32, String)>) -> Vec<String> {
        // Among several, a call that is left out would give its effects to the next.
        let names_calls = self.calls.iter().any(LogCall::is_notable);
        let mut calls = self.calls.iter().filter(|_| names_calls).peekable();
        let mut words = Vec::new();
        for (n, word) in effects {
            while let Some(call) = calls.next_if(|call| call.to < n) {
                words.push(format!("({call})"));
            }
            words.push(word);
        }
        words.extend(calls.map(|call| format!("({call})")));
        words
    }

    /// Names the events that it has handled, if these are known.
    pub(crate) fn occasion(&self) -> Option<String> {
        let named = self.events.iter().take(MAX_NAMED);
        let named =
            named.map(|HandledEvent { at, by, term, .. }| format!("{term} from {by} at {at}"));
        let named = named.collect::<Vec<_>>().join("; ");
        match self.events.len() {
            0 => None,
            1 => Some(format!("on {named}")),
            len @ 2..=MAX_NAMED => Some(format!("on {len} events: {named}")),
            len => Some(format!("on {len} events: {named}; …")),
        }
    }
}

impl LogEffect {
    pub(crate) fn sign(&self) -> char {
        match self.what.as_str() {
            "assert" => '+',
            "retract" => '-',
            _ => '!',
        }
    }
}
