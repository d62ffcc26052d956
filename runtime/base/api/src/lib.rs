//! The types of the control API's JSON, for the node and its clients.

mod acting;
mod agent;
mod binding;
mod calls;
pub mod clock;
mod code;
mod comparison;
mod deploy;
mod deploy_plan;
mod doctor;
mod engine;
mod error;
mod export_calls;
mod facts;
mod goal;
pub mod hex;
pub mod histogram;
mod import;
mod insight;
mod invariants;
pub mod json;
mod log;
mod log_summary;
pub mod mark;
mod modules;
pub mod moment;
mod monitor;
pub mod near;
mod overview;
mod peers;
mod pending;
pub mod quorum;
mod rebuild;
mod reply;
pub mod report;
pub mod rfc3339;
mod schema;
mod scoped;
mod session;
mod socket;
mod solved;
mod space;
pub mod spans;
mod visitor;
mod why;
pub mod workflows;

pub use acting::*;
pub use agent::*;
pub use binding::Binding;
pub use calls::{CallFilter, LogCall};
pub use code::Code;
pub use comparison::*;
pub use deploy::*;
pub use deploy_plan::*;
pub use doctor::*;
pub use engine::EngineKind;
pub use error::*;
pub use export_calls::*;
pub use facts::*;
pub use goal::*;
pub use import::*;
pub use insight::*;
pub use invariants::*;
pub use log::*;
pub use modules::*;
pub use monitor::MonitorInfo;
pub use overview::*;
pub use peers::*;
pub use pending::*;
pub use rebuild::*;
pub use reply::*;
pub use schema::*;
use schemars::JsonSchema;
pub use scoped::*;
use serde::{Deserialize, Serialize};
pub use session::*;
pub use socket::*;
pub use solved::Solved;
pub use space::*;
use std::collections::BTreeMap;
pub use visitor::*;
pub use why::*;

/// The maximum number of concurrent proposals in a stream of `POST /v1/propose`.
pub const MAX_IN_FLIGHT: usize = 1024;

/// The name of a toplevel's agent. If it is taken, a number follows.
pub const TOPLEVEL_AGENT: &str = "repl";

/// A term to broadcast.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BroadcastRequest {
    /// The term as Prolog text.
    pub term: String,
    /// The space. By default the node's default space.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
    /// Makes the broadcast happen once, however often it is sent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub once: Option<Once>,
    /// Text or numbers to put in the place of variables of the term, by their names.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub bindings: BTreeMap<String, Binding>,
    /// Has the answer wait for the event's handler.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wait: Option<Wait>,
}

/// The answer to an event.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Broadcast")]
pub struct Broadcasted {
    /// Whether it is in the log.
    #[serde(flatten)]
    pub outcome: Outcome,
    /// What has become of it, if it is committed and its sender waits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reply: Option<EventReply>,
}

/// The outcome of a proposal.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "outcome", rename_all = "snake_case")]
pub enum Outcome {
    /// Applied, at this index.
    Committed {
        /// The index.
        index: u64,
    },
    /// Refused, and certain not to commit.
    Refused {
        /// The reason.
        why: String,
    },
    /// Not known yet; `synod outcome ID` reports it later.
    Unknown {
        /// The proposal's id, `SESSION-SEQ`.
        id: String,
    },
}

/// A predicate that is visible to a program.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub struct PredicateInfo {
    /// Its name.
    pub name: String,
    /// Its arity.
    pub arity: u32,
    /// Whether its clauses are facts of the space.
    pub replicated: bool,
}

/// An event in the stream of a space's changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "event", rename_all = "snake_case")]
pub enum ChangeEvent {
    /// A fact was added.
    Asserted(FactChange),
    /// A fact was retracted.
    Retracted(FactChange),
    /// The client was too slow: the changes after this index are missing. The last event.
    Missed {
        /// The index.
        after: u64,
    },
}

/// A change of one fact.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FactChange {
    /// The index of the command that made it.
    pub index: u64,
    /// The number of the operation in the command.
    pub n: u32,
    /// The agent or session that made it.
    pub by: String,
    /// The fact as text.
    pub fact: String,
}

/// A program to run as an agent.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RunRequest {
    /// Absolute path of the program.
    pub program: String,
    /// The agent's name. The default is the name of the file without its extension.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The space of the agent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
    /// The limits and permissions of its engines.
    #[serde(default)]
    pub options: AgentOptions,
    /// Whether the agent is started again with the node.
    #[serde(default)]
    pub keep: bool,
    /// Where in the log a new agent begins: `beginning`, an index or a time. The default is the time of this request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// How long ago the caller began, if it has since started the node, or created or joined the space. A new agent also
    /// handles the events of that time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub elapsed_ms: Option<u64>,
}

/// The result of reloading an agent's program.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Reloaded {
    /// The agent.
    pub agent: String,
    /// Its current epoch.
    pub epoch: u64,
    /// Whether the epoch is new, because the program has changed or the agent was restarted.
    pub is_new_epoch: bool,
    /// Warnings from loading the program.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<Problem>,
}

/// An event that an agent could not handle.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LetterInfo {
    /// The event's position, `INDEX.N`.
    pub position: String,
    /// The event as text, or the argument of `on/1` if it was not an event.
    pub event: String,
    /// The argument of `on/1`.
    pub trigger: String,
    /// The reason.
    pub reason: String,
    /// Where its handler has failed, if that was found: the goal, and the clauses with their files and lines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<String>,
    /// The index of the command that created the letter.
    pub index: u64,
    /// The reason and the place for people, in several lines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub report: Option<String>,
}

/// A selection of an agent's letters: one of the three fields.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LettersRequest {
    /// The positions of their events, `INDEX.N`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub positions: Vec<String>,
    /// A term with which their events or triggers unify.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub matching: Option<String>,
    /// Whether all letters are selected.
    #[serde(default)]
    pub all: bool,
}

/// The outcome of handling a letter again.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RetriedLetter {
    /// The position of its event, `INDEX.N`.
    pub position: String,
    /// The event as text.
    pub event: String,
    /// `handled` if the letter was removed, otherwise `kept`.
    pub outcome: String,
    /// The reason why it was kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
}

/// A line of an agent's log.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LogLine {
    /// Microseconds since 1970 (UTC).
    pub time: u64,
    /// `output`, `stderr`, `debug`, `info`, `warning` or `error`.
    pub level: String,
    /// The line, without the line break.
    pub text: String,
    /// The error or the place in the text for people, in several lines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub report: Option<String>,
}

/// The queries, transactions and calls of all agents of a node, and the engines that solve them.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct GoalsInfo {
    /// Goals that wait for an engine.
    pub waiting: u64,
    /// Goals that are being solved or committed.
    pub running: u64,
    /// The limit of both together.
    pub max_goals: u64,
    /// Goals that were refused as `busy`, since the node started.
    pub refused: u64,
    /// The engines, including idle ones.
    pub engines: u64,
    /// Their resident memory in bytes.
    pub memory: u64,
    /// The budget for that (`--goal-memory`); 0 for no limit.
    pub max_memory: u64,
    /// Working engines that were ended to keep the budget, since the node started.
    pub evicted: u64,
}

/// The state of a node, for `status`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Status {
    /// The node's name.
    pub node: String,
    /// The version of Synod.
    pub version: String,
    /// Its process id.
    pub pid: u32,
    /// Its data folder.
    pub data: String,
    /// The space of requests that name none, which the node may have left. Empty if it is unknown.
    pub default_space: String,
    /// The time since its start, in seconds.
    pub uptime_s: u64,
    /// How long an orderly stop waits for calls to other systems, in milliseconds.
    #[serde(default)]
    pub drain_ms: u64,
    /// Its resident memory in bytes.
    pub memory: u64,
    /// The goals of all its agents, unless the client is confined to a space.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub goals: Option<GoalsInfo>,
    /// The number of frames and streams from peers that belong to no space of this node, since it started.
    #[serde(default)]
    pub refused_frames: u64,
    /// How often it has joined a space anew since it started, because its log was damaged or had lost entries.
    #[serde(default)]
    pub rejoins: u64,
    /// In how many seconds writes will be refused for lack of room, if its disk fills steadily.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk_full_in_s: Option<u64>,
    /// Its spaces.
    pub spaces: Vec<SpaceInfo>,
    /// Its agents.
    pub agents: Vec<AgentInfo>,
    /// Problems that the user should examine.
    pub warnings: Vec<String>,
    /// Those of the warnings that are about lost or damaged data.
    pub losses: Vec<String>,
    /// Its state in the network, if it takes part.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub net: Option<NetInfo>,
    /// The process that has the node's privileges, if it was started with any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub monitor: Option<MonitorInfo>,
    /// The permissions that it gives to deployed agents, each as `KIND:ARGUMENT`, such as `http:api.example.com`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub grants: Vec<String>,
    /// On request: its spaces as all their members report them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub whole: Vec<Overview>,
}

/// What the warnings about lost or damaged data begin with.
pub const DATA_LOSS: &str = "data loss: ";

/// The state of a space, for `status`.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct SpaceInfo {
    /// Its name on this node.
    pub name: String,
    /// Its id, in hexadecimal.
    pub id: String,
    /// `leader`, `follower`, `candidate`, `observer`, `closed` if it could not be opened, or `joining` while the node
    /// joins it again.
    pub role: String,
    /// The term of Raft.
    pub term: u64,
    /// The name of the leader's node, if a leader is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<String>,
    /// The number of voters; 0 in a space that only this node has.
    pub voters: u64,
    /// The number of voters that are connected, including this node.
    pub voters_reachable: u64,
    /// The index of the last command applied.
    pub index: u64,
    /// The number of facts.
    pub facts: u64,
    /// The number of pending schedules.
    #[serde(default)]
    pub schedules: u64,
    /// For how long the first of them has been due.
    #[serde(default)]
    pub overdue_ms: u64,
    /// The number of pending activities.
    #[serde(default)]
    pub activities: u64,
    /// The numbers of workflows, by agent and status. Their schedules and activities are not counted above.
    #[serde(default, skip_serializing_if = "workflows::Counts::is_empty")]
    pub workflows: workflows::Counts,
    /// The size of its log on disk, in bytes.
    pub log_bytes: u64,
    /// The index of the first available command.
    pub first: u64,
    /// Its retention on this node: `everything`, a size, or an age.
    pub retain: String,
    /// This node's own setting for that, which comes first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub own_retain: Option<String>,
    /// The space's setting for all members, which comes before the node's `--retain`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub space_retain: Option<String>,
    /// The free space on its disk, in bytes.
    pub free_bytes: u64,
    /// The free space below which writes are refused, in bytes.
    pub min_free_bytes: u64,
    /// By how many seconds the time of its log is ahead of this node's clock, if that is much.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ahead_s: Option<u64>,
    /// Whether it has subjects, and this node not their keys.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lacks_keys: bool,
    /// The commands applied per second, averaged over the last five seconds.
    pub commands_per_s: f64,
    /// The number of proposals in progress.
    pub proposals: u64,
    /// The maximum number of proposals in progress.
    pub max_proposals: u64,
    /// The size of the proposals in progress, in bytes.
    pub proposal_bytes: u64,
    /// The maximum size of the proposals in progress, in bytes.
    pub max_proposal_bytes: u64,
    /// The number of rejected messages from peers since the node started.
    pub refused: u64,
    /// The number of snapshots that were found damaged since the node started.
    #[serde(default)]
    pub damaged_snapshots: u64,
    /// The number of times that a table of facts was found damaged or missing since the node started.
    #[serde(default)]
    pub damaged_tables: u64,
    /// Limits that are almost reached, in words.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub near: Vec<String>,
    /// The deployed agents that this node does not accept, each with the number of its version. Only `status` has them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub declined: BTreeMap<String, u64>,
    /// Why writes are refused, if so.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read_only: Option<String>,
    /// How this node follows the space, if it is an observer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed: Option<ObservedInfo>,
    /// If this node leads the space: the number of log entries that each other member lacks, by the name of its node.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub followers: BTreeMap<String, u64>,
    /// How long the writes took that this node proposed.
    #[serde(default)]
    pub writes: WriteTimes,
    /// The median time of the last writes to the disk, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sync_ms: Option<f64>,
}

/// How long writes took, since the node was started.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct WriteTimes {
    /// The number of writes that took at most so many seconds.
    pub up_to: Vec<(f64, u64)>,
    /// The number of all writes.
    pub count: u64,
    /// The sum of their times, in seconds.
    pub seconds: f64,
}

/// How an observer follows a space.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ObservedInfo {
    /// The time since the observer was last up to date with the voters, in milliseconds.
    pub age_ms: u64,
    /// The number of commands that it lacks, as far as it knows.
    pub lag: u64,
    /// The number of valid heads that it has received since the node started.
    pub heads: u64,
    /// The number of invalid heads and answers.
    pub refused: u64,
    /// The number of repeated heads.
    pub old: u64,
    /// The number of parts of the log that it has fetched.
    pub fetched: u64,
    /// The number of snapshots that it has fetched.
    pub snapshots: u64,
}

/// All results of a goal, for clients that do not use the stream.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Answers {
    /// The answers.
    pub answers: Vec<Answer>,
    /// What the goal printed.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub output: String,
    /// As in [`GoalEvent::End`].
    pub succeeded: bool,
    /// As in [`GoalEvent::End`].
    pub more: bool,
    /// As in [`GoalEvent::End`].
    pub index: u64,
    /// As in [`GoalEvent::End`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stale_ms: Option<u64>,
    /// As in [`GoalEvent::End`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub agent_behind: bool,
    /// As in [`GoalEvent::End`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_written: bool,
}
