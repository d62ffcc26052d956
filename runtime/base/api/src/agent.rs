//! Agents: their options and their state.

use crate::{EngineKind, Problem, RebuildOf};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The limits and permissions of an agent's engines.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct AgentOptions {
    /// The engine, unless the program names one itself. The default is the one that the agent had before, else `scryer`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub engine: Option<EngineKind>,
    /// The maximum time for one handler, goal or load, in milliseconds.
    pub max_time_ms: u64,
    /// The maximum resident memory, in bytes.
    pub max_memory: u64,
    /// The maximum number of inferences of one handler or goal; 0 for no limit.
    pub max_inferences: u64,
    /// Whether the engines run in a sandbox.
    pub sandbox: bool,
    /// Readable folders, in addition to that of the program.
    pub allow_read: Vec<String>,
    /// Writable folders.
    pub allow_write: Vec<String>,
    /// The packs of SWI-Prolog that it may load: names of installed ones, or absolute paths.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub allow_pack: Vec<String>,
    /// Whether sockets may be opened.
    pub allow_net: bool,
    /// Hosts to which the node makes HTTP requests for it: `host`, `host:port` or `*.domain`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub allow_http: Vec<String>,
    /// The secrets that the headers of its requests may name, each with the absolute path of its file on the node.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub secrets: BTreeMap<String, String>,
    /// Multicast groups to join: `239.0.0.2:20005%lo`. With `255.255.255.255` it is broadcast.
    pub multicast: Vec<String>,
    /// Whether predicates that are read far more often than written are copied into the engine. This only affects
    /// speed.
    pub copies: bool,
    /// Whether a goal leaves what it changes in the engine to later ones, as at a Prolog toplevel.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub toplevel: bool,
    /// Which events become letters. The program may say so, too.
    #[serde(skip_serializing_if = "Letters::is_fatal")]
    pub letters: Letters,
    /// The number of events in a row whose handlers threw or failed, after which the agent pauses; 0 if it never does.
    /// The default is 100 with `letters: errors`, and otherwise 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pause_after: Option<u64>,
    /// The agent whose history this one handles again. The node sets it (`synod rebuild`).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rebuild: Option<RebuildOf>,
}

/// Which events become letters of an agent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Letters {
    /// Those whose handler throws, ends its engines or exceeds a limit.
    #[default]
    Fatal,
    /// Also those whose handler fails.
    Errors,
}

impl Letters {
    fn is_fatal(&self) -> bool {
        *self == Self::Fatal
    }
}

impl AgentOptions {
    /// Whether they permit anything that only the owner of a node can.
    pub fn has_grants(&self) -> bool {
        let lists = [
            &self.allow_read,
            &self.allow_write,
            &self.allow_http,
            &self.allow_pack,
            &self.multicast,
        ];
        !self.sandbox
            || self.allow_net
            || !self.secrets.is_empty()
            || lists.iter().any(|it| !it.is_empty())
    }

    /// Returns them without any permission.
    pub fn without_grants(&self) -> Self {
        let Self { engine, max_time_ms, max_memory, max_inferences, copies, .. } = *self;
        let Self { toplevel, letters, pause_after, .. } = *self;
        Self {
            engine,
            max_time_ms,
            max_memory,
            max_inferences,
            copies,
            toplevel,
            letters,
            pause_after,
            rebuild: self.rebuild.clone(),
            ..Self::default()
        }
    }

    /// Adds the permissions of others, except their multicast groups, which an agent joins when it starts.
    pub fn add_grants(&mut self, others: &Self) {
        for (own, more) in [
            (&mut self.allow_read, &others.allow_read),
            (&mut self.allow_write, &others.allow_write),
            (&mut self.allow_http, &others.allow_http),
            (&mut self.allow_pack, &others.allow_pack),
        ] {
            own.retain(|it| !more.contains(it));
            own.extend_from_slice(more);
        }
        for (name, file) in &others.secrets {
            self.secrets.entry(name.clone()).or_insert_with(|| file.clone());
        }
        self.sandbox &= others.sandbox;
        self.allow_net |= others.allow_net;
    }
}

impl Default for AgentOptions {
    fn default() -> Self {
        Self {
            engine: None,
            max_time_ms: 10_000,
            max_memory: 1 << 30,
            max_inferences: 0,
            sandbox: true,
            allow_read: Vec::new(),
            allow_write: Vec::new(),
            allow_pack: Vec::new(),
            allow_net: false,
            allow_http: Vec::new(),
            secrets: BTreeMap::new(),
            multicast: Vec::new(),
            copies: true,
            toplevel: false,
            letters: Letters::Fatal,
            pause_after: None,
            rebuild: None,
        }
    }
}

/// A request to start an agent that other members of its space run, or stand by for.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PlaceRequest {
    /// The agent.
    pub run: crate::RunRequest,
    /// The node on which it runs; `any` is the first other one that accepts it. Without it, the node that is asked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on: Option<String>,
    /// The number of further nodes on which it stands by.
    #[serde(default)]
    pub standby: u64,
    /// Who starts it. The node's name is added.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub author: Option<String>,
}

/// A request to hand an agent over to another member of its space.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MoveRequest {
    /// The node.
    pub node: String,
    /// Who moves it. The node's name is added.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub author: Option<String>,
}

/// Where an agent was started.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Placed {
    /// The node.
    pub node: String,
    /// The agent there.
    pub agent: AgentInfo,
    /// The nodes on which it stands by.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub standby: Vec<String>,
}

/// The state of an agent, for `agent list` and `status`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AgentInfo {
    /// Its name.
    pub name: String,
    /// Its space.
    pub space: String,
    /// `starting`, `running`, `standby`, `waiting` (to restart its engine), `paused`, `stopped` or `failed`.
    pub state: String,
    /// Why it is not running; with partitions, also how many run here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// Of a standby without partitions: whether the holder has another program.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub has_other_program: Option<bool>,
    /// The program's path.
    pub program: String,
    /// The engine that has loaded the program; absent until one has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub engine: Option<EngineKind>,
    /// The holder's name.
    pub holder: Option<String>,
    /// Its epoch.
    pub epoch: u64,
    /// Its cursor, `INDEX.N`.
    pub cursor: String,
    /// The number of commands that it has yet to go through, wherever it runs.
    pub lag: u64,
    /// How far it has come, if it handles the past.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub catching_up: Option<CatchingUp>,
    /// The number of triggers that this node has handled since it started.
    pub handled: u64,
    /// The triggers handled per second, averaged over the last five seconds.
    pub handled_per_s: f64,
    /// The number of handlers that failed or threw.
    pub failed: u64,
    /// The number of these whose events were passed over, and are no letters.
    #[serde(default)]
    pub skipped: u64,
    /// The age of the oldest event that it has not handled, in seconds, wherever it runs.
    #[serde(default)]
    pub lag_seconds: f64,
    /// For how long it has had work and finished none, in seconds.
    #[serde(default)]
    pub stalled_seconds: f64,
    /// The deployed version that this node has loaded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<u64>,
    /// Its permissions on this node, each as `KIND:ARGUMENT`, such as `http:api.example.com`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub grants: Vec<String>,
    /// The calls of its exports that this node has served.
    #[serde(default)]
    pub calls: u64,
    /// How many of them have ended in an error.
    #[serde(default)]
    pub call_errors: u64,
    /// The number of engines that died.
    pub deaths: u64,
    /// How often its live goals were solved.
    #[serde(default)]
    pub live_solved: u64,
    /// How many attempts of its activities this node has begun.
    #[serde(default)]
    pub attempts: u64,
    /// How many of them have failed.
    #[serde(default)]
    pub failed_attempts: u64,
    /// The number of engines that replaced another one.
    pub restarts: u64,
    /// The number of commands that retention removed before the agent had handled them, if its program has no clause
    /// for `on(gap(From, To))`.
    #[serde(default)]
    pub missed: u64,
    /// Datagrams that were not sent, since agents answered each other without end.
    #[serde(default)]
    pub echoes: u64,
    /// The number of its dead letters.
    pub letters: u64,
    /// The number of dead letters at which it pauses until its space has feature level 5; then 0, for no limit.
    pub max_letters: u64,
    /// The number of triggers without a position that were dropped because its queue was full.
    pub dropped: u64,
    /// The size of the queued triggers without a position, in bytes.
    pub queue_bytes: u64,
    /// The maximum size of the queue, in bytes.
    pub max_queue_bytes: u64,
    /// The process id of its engine.
    pub pid: Option<u32>,
    /// The resident memory of its engine, in bytes; with partitions, of the largest on this node.
    pub memory: Option<u64>,
    /// The maximum resident memory, in bytes; 0 for no limit.
    pub max_memory: u64,
    /// Limits that are almost reached, in words.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub near: Vec<String>,
    /// Warnings from loading its program.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<Problem>,
    /// Whether its program has ordered a float before a smaller integer.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_misordered: bool,
    /// How many handlers and goals Scryer has run in place of the faster evaluator since the program last changed, by the
    /// predicate or the reason that needed it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub fallbacks: BTreeMap<String, u64>,
    /// The events that its program has clauses for, each as `name/arity`; absent if it may handle others.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub events: Option<Vec<String>>,
    /// The predicates that can be called from elsewhere; empty if all can be.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub exports: Vec<ExportInfo>,
    /// Its partitions, if it has any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub partitions: Vec<PartitionInfo>,
}

impl AgentInfo {
    /// Returns a warning if it is far behind, unless it was stopped or was asked to handle the past.
    pub fn far_behind(&self) -> Option<String> {
        let is_expected = self.state == "stopped" || self.catching_up.is_some();
        crate::near::behind(self.lag, self.lag_seconds).filter(|_| !is_expected)
    }
}

/// A partition of an agent.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PartitionInfo {
    /// Its number, from 1.
    pub partition: u32,
    /// The node that runs it.
    pub holder: Option<String>,
    /// Its cursor, `INDEX.N`.
    pub cursor: String,
    /// The number of commands from its first event that is not handled.
    pub lag: u64,
    /// Its state, as that of an agent, if it is on this node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<String>,
    /// The process id of its engine, if it is on this node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pid: Option<u32>,
}

/// How far an agent has come that handles the past.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct CatchingUp {
    /// The share of the commands that it has handled, from 0 to 1.
    pub done: f64,
    /// How long the rest takes at this speed, in seconds; none if that is not known yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seconds_left: Option<u64>,
}

/// A predicate that other agents and nodes can call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ExportInfo {
    /// `name/arity`.
    pub predicate: String,
    /// What the program says about it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub about: String,
    /// Who can call it: `members`, `users`, `anyone`, `agent(NAME)`, `role(ROLE)` or `webhook(SCHEME,SECRET)`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub to: Vec<String>,
    /// Whether it is exported with `writes`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub writes: bool,
    /// Its arguments, if it is typed and so has a route.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fields: Option<Vec<FieldInfo>>,
}

/// An argument of a typed export.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FieldInfo {
    /// Its name.
    pub name: String,
    /// Whether the request has it, and not the answer.
    pub input: bool,
    /// Its type, as it is declared.
    #[serde(rename = "type")]
    pub kind: String,
    /// That as JSON Schema.
    pub schema: serde_json::Value,
}
