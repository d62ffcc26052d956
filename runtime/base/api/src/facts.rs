//! Queries of facts without an engine.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_json::value::RawValue;

/// A query of the facts that match a pattern.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FactsRequest {
    /// A call of a replicated predicate, as Prolog text.
    pub pattern: String,
    /// The space.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
    /// The maximum number of facts. Without it or `all`, more facts than one reply can have are an error.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<u64>,
    /// The index that the knowledge base must have reached first.
    #[serde(default)]
    pub min_index: u64,
    /// Whether to read this node's facts without asking the leader. Otherwise, the result includes everything that was
    /// acknowledged anywhere before the request.
    #[serde(default)]
    pub local: bool,
    /// Whether the reply is a stream of results that have all facts of one moment. `limit` is then that of each.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub all: bool,
}

/// The result of a query.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Facts {
    /// In clause order.
    pub facts: Vec<FactInfo>,
    /// Whether there are more facts.
    pub more: bool,
    /// Whether the space knows the predicate, from a fact or from declared keys.
    pub is_known: bool,
    /// If it does not: similar predicates that it knows.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub similar: Vec<String>,
    /// The index of the state that was read.
    pub index: u64,
    /// With `local`: the time in milliseconds since this node last knew a leader, if it knows none. Others may have
    /// written facts that it has not seen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stale_ms: Option<u64>,
}

/// A fact.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct FactInfo {
    /// The fact as Prolog text.
    pub text: String,
    /// Its arguments as JSON, in the same form as the bindings of an answer.
    pub args: Vec<Value>,
    /// If its predicate is declared with columns: an object with their values, as typed calls have them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<serde_json::Map<String, Value>>")]
    pub columns: Option<Box<RawValue>>,
}

/// A request to forget a subject.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ForgetRequest {
    /// The subject as Prolog text, or a call of a predicate with the subject as its only argument: `person(erika)`.
    pub subject: String,
    /// The space.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
    /// Whether the key is destroyed although this node knows nothing of the subject.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub force: bool,
    /// Whether the subject's pending work is lost with it: no workflow is cancelled first, and nothing refuses the request.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub abandon: bool,
}

/// What became of a subject that was to be forgotten.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Forgotten {
    /// The index from which on nodes have no key of the subject.
    pub index: u64,
    /// How many of its facts were retracted, by predicate.
    pub facts: std::collections::BTreeMap<String, u64>,
    /// How many letters to agents were about it. They were dropped.
    pub letters: u64,
    /// How many of its workflows were cancelled first. They have run their compensations.
    #[serde(default)]
    pub workflows: u64,
    /// How many hashes of blobs it has named that no other fact names. Each node removes these blobs within seconds.
    #[serde(default)]
    pub blobs: u64,
    /// How many calls of the user with that name this node's log has. Their caller and inputs are erased.
    #[serde(default)]
    pub calls: u64,
    /// Since when the space seals what it says of subjects. The log may have earlier facts and events as they were
    /// written.
    pub sealed_since: u64,
    /// Predicates that name no subjects, and have facts with this one, which stay.
    pub others: Vec<String>,
    /// Where the log that this node keeps has the subject in clear text.
    #[serde(default)]
    pub unsealed: Vec<Unsealed>,
    /// Events that are not declared and have a sealed one about the subject inside. The rest of them stays readable.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub envelopes: Vec<Unsealed>,
    /// The positions of letters that stay, by agent: they contain the subject, but in no argument that is declared as one.
    #[serde(default)]
    pub other_letters: std::collections::BTreeMap<String, Vec<String>>,
    /// The agents that had events to handle, and will pass over those about the subject.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub behind: Vec<crate::AgentBehind>,
    /// The other spaces of this node that still have the key, as those do that were created from a backup of this one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_spaces: Vec<String>,
}

/// Terms of one kind and functor in a log, which contain a subject in clear text.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Unsealed {
    /// `event`, `fact`, `letter`, `answer` of a transaction, or `record` for another trigger or a message of an agent.
    pub kind: String,
    /// As in `registered/3`.
    pub functor: String,
    /// How many there are.
    pub count: u64,
    /// The index of the first.
    pub first: u64,
    /// The index of the last.
    pub last: u64,
}
