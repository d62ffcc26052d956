//! The interface between a node and its capabilities.
//!
//! A capability is an optional feature of a node, in a crate of its own. It registers protocols and gossip between
//! nodes ([`Service`]), routes of the control API, verbs of the command line, warnings, `doctor` checks and metrics.
//! The node depends on it only in its list of capabilities.

mod arrival;
mod body;
mod connection;
mod copies;
mod courier;
mod error;
mod flags;
mod in_space;
mod listening;
mod metrics;
mod private_network;
mod routes;
pub mod site;
mod term;
mod threads;

pub use arrival::ARRIVAL_TIME;
pub use body::{BODY_TIMEOUT, JsonBody, Large, MAX_BODY_BYTES, RawBody};
pub use connection::{HEAD_TIMEOUT, MAX_HEAD_BYTES, serve_connection};
pub use copies::{Copies, RESTORED_BLOBS, wait_for_copies};
pub use courier::{Courier, MAX_MESSAGE_BYTES, Message, Priority, Recipient};
pub use error::{ApiError, innermost};
pub use flags::{Flag, Settings};
use futures_util::future::BoxFuture;
pub use in_space::{JsonInSpace, QueryInSpace};
pub use listening::{Listening, mark_listening};
pub use metrics::{Kind, Metric, Metrics};
pub use private_network::PrivateNetwork;
pub use routes::{Access, AccessTable, Reach, Role, Routes};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
pub use synod_api::names_space;
use synod_api::{ErrorBody, Finding, GoalRequest, Members, RunRequest, Solved};
use synod_cli::{Client, Failure, Verb};
use synod_net::{Net, Service};
use synod_space::Space;
use synod_term::Term;
use synod_udp_shim::network::monitor::Monitor;
use synod_udp_shim::tunnel::Origin;
use synod_udp_shim::{AgentDatagram, Unsent};
pub use term::{read_text, text_of};
pub use threads::blocking;

/// The entry of a capability in the node's list.
#[derive(Clone, Copy)]
pub struct Capability {
    /// Creates its part of the node that uses a data folder. The monitor is the process that holds the node's
    /// privileges.
    pub part: fn(&Path, Option<Arc<Monitor>>) -> Arc<dyn Part>,
    /// Its flags of the verbs that start a node.
    pub flags: &'static [Flag],
    /// Its verbs of the command line.
    pub verbs: &'static [Verb],
    /// Its checks for `synod doctor`.
    pub checks: Checks,
}

/// A tab of the web console.
#[derive(Clone, Copy, Debug)]
pub struct Tab {
    /// Its name in links: lower-case letters.
    pub id: &'static str,
    /// What people read.
    pub title: &'static str,
    /// The text of its ES module, which exports `create(panel, api)`. It finds the console's own modules under
    /// `/console/`.
    pub module: &'static str,
    /// A route that answers with a list. While that is empty the capability is unused, and its tab is folded away.
    pub list: &'static str,
}

/// The part of a running node that a capability provides.
pub trait Part: Service {
    /// Whether the node has to join the network when it starts.
    fn needs_network(&self) -> bool {
        false
    }

    /// Called before the node starts, with the flags that it was started with. Blocks.
    fn configure(&self, _settings: &Settings) -> Result<(), ErrorBody> {
        Ok(())
    }

    /// Its tabs of the web console.
    fn tabs(&self) -> &'static [Tab] {
        &[]
    }

    /// Called with the whole control API and all tabs of the console, for a part that serves them elsewhere, too.
    /// Resolves when the part has been shut down and its clients have been answered, which the node waits for.
    fn serve_api(self: Arc<Self>, _api: Routes, _tabs: Vec<Tab>) -> BoxFuture<'static, ()> {
        Box::pin(async {})
    }

    /// Called when the node has started. Resumes what ran when the node stopped.
    fn resume(self: Arc<Self>, _host: Arc<dyn Host>) -> BoxFuture<'static, ()> {
        Box::pin(async {})
    }

    /// Returns its routes of the control API.
    fn routes(self: Arc<Self>, _host: Arc<dyn Host>) -> Routes {
        Routes::new()
    }

    /// The names of the goals that it solves for programs.
    fn predicates(&self) -> &'static [&'static str] {
        &[]
    }

    /// Solves such a goal, and returns its answer.
    fn solve(
        self: Arc<Self>,
        _host: Arc<dyn Host>,
        _call: Call,
    ) -> BoxFuture<'static, Result<Term, ErrorBody>> {
        Box::pin(async { Ok(Term::EMPTY) })
    }

    /// Its answer to [`Host::complete`], if it keeps anything of a space.
    fn complete(
        self: Arc<Self>,
        _host: Arc<dyn Host>,
        _space: Space,
        _copies: Copies,
    ) -> BoxFuture<'static, Result<(), ErrorBody>> {
        Box::pin(async { Ok(()) })
    }

    /// Its answer to [`Host::private_network`], if it provides such networks.
    fn private_network(&self, _space: Option<&str>) -> Option<PrivateNetwork> {
        None
    }

    /// Its answer to [`Host::courier`], if it provides one.
    fn courier(&self) -> Option<Arc<dyn Courier>> {
        None
    }

    /// Where a datagram for a group comes from, if this part carries the group.
    fn origin(&self, _space: &Space, _group: SocketAddrV4, _source: Ipv4Addr) -> Option<Origin> {
        None
    }

    /// Whether some member may append datagrams to a space, if this part knows of such things.
    fn may_order(&self, _space: &Space) -> Option<bool> {
        None
    }

    /// Sends datagrams of a space's agent, in their order, if this part can. The result has those that it has given up.
    fn send_datagrams<'a>(
        &'a self,
        _space: &'a Space,
        _datagrams: &'a [AgentDatagram],
    ) -> Option<BoxFuture<'a, Vec<Unsent>>> {
        None
    }

    /// Returns its warnings for `status`.
    fn warnings(&self) -> Vec<String> {
        Vec::new()
    }

    /// Adds its metrics.
    fn write_metrics(&self, _metrics: &mut Metrics) {}

    /// Called when the node stops.
    fn shut_down(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }

    /// Says what it has lost by the stop.
    fn lost_at_stop(&self) -> Vec<String> {
        Vec::new()
    }
}

/// A goal of a program, from a predicate of `library(synod)`.
pub struct Call {
    /// The goal.
    pub goal: Term,
    /// A file that it names, and that the program may read.
    pub file: Option<std::fs::File>,
    /// The program's agent.
    pub agent: String,
    /// The agent's space.
    pub space: Space,
}

/// The node, as its parts see it.
pub trait Host: Send + Sync {
    /// Returns the network. The first call makes the node join it.
    fn net(&self) -> BoxFuture<'static, Result<Arc<Net>, ErrorBody>>;

    /// Whether the node is ready for requests, as `synod status --ready` asks.
    fn is_ready(&self) -> BoxFuture<'static, bool>;

    /// How long an orderly stop waits for work that is under way.
    fn drain_time(&self) -> Duration;

    /// Returns a space by its name, or why it is not available.
    fn space(&self, name: &str) -> Result<Space, ErrorBody>;

    /// Returns the space of requests that name none, or why it is not available.
    fn default_space(&self) -> Result<Space, ErrorBody>;

    /// Returns a space other than `local`: by default the default space, or the only other one if that is `local`.
    fn shared_space(&self, name: Option<&str>) -> Result<Space, ErrorBody>;

    /// Returns the spaces that are open.
    fn spaces(&self) -> Vec<Space>;

    /// Returns the first by name of the private networks that are open: of those of a space, or of all.
    fn private_network(&self, space: Option<&str>) -> Option<PrivateNetwork>;

    /// Returns what carries messages by UDP, unless the node is built without private networks.
    fn courier(&self) -> Option<Arc<dyn Courier>>;

    /// Creates a space of several nodes whose folder `prepare` fills, and of which this node is the only member.
    fn add_space(
        &self,
        name: String,
        prepare: PrepareSpace,
    ) -> BoxFuture<'static, Result<Members, ErrorBody>>;

    /// Has the copies of a space's blobs completed. That goes on if the caller stops waiting. The code is `not_found`
    /// if no member that answers has one of them.
    fn complete(&self, space: Space, copies: Copies) -> BoxFuture<'static, Result<(), ErrorBody>>;

    /// Destroys the keys of a space's forgotten subjects in the folders that the node has put aside.
    fn destroy_left_keys(&self, space: Space) -> BoxFuture<'static, Result<(), ErrorBody>>;

    /// Returns the agents of a space that run or stand by here, as the requests that would start them again.
    fn agents_of(&self, space: &str) -> Vec<RunRequest>;

    /// Returns the number of an agent's run, which lasts until it ends, stands by or begins anew.
    fn run_of(&self, agent: &str) -> Option<u64>;

    /// Has `on/1` of an agent called with a term, at most once. Returns false if that run of the agent is over.
    fn trigger(&self, agent: &str, run: u64, term: &Term) -> bool;

    /// Has an agent solve a goal. It waits after each `chunk` of answers.
    fn solve(&self, request: GoalRequest, chunk: u32) -> BoxFuture<'static, SolveResult>;
}

/// Writes a space's log, and this node's membership in it, to an empty folder. Blocks.
pub type PrepareSpace = Box<dyn FnOnce(&Path, SoleMember) -> Result<(), ErrorBody> + Send>;

/// The node that becomes the only member of a space.
#[derive(Clone, Debug)]
pub struct SoleMember {
    /// Its id in the network.
    pub peer: Vec<u8>,
    /// Its name.
    pub node: String,
}

/// A goal that is being solved, or why it is not.
pub type SolveResult = Result<Box<dyn SolvedGoal>, ErrorBody>;

/// A goal that an agent solves. Dropping it ends the goal.
pub trait SolvedGoal: Send {
    /// Returns what came next of it. `None` after the end, or if the node stops.
    fn next(&mut self) -> BoxFuture<'_, Option<Solved>>;

    /// Requests the next chunk of answers after [`Solved::More`].
    fn more(&mut self);
}

/// What a check that asks a node finds.
pub type Findings<'a> = BoxFuture<'a, Result<Vec<Finding>, Failure>>;

/// The checks of a capability for `synod doctor`.
#[derive(Clone, Copy)]
pub struct Checks {
    /// Checks this host. The flag says whether the node of the data folder runs.
    pub host: fn(&Path, bool) -> Vec<Finding>,
    /// Checks a running node.
    pub node: fn(&Client) -> Findings<'_>,
    /// Removes what killed nodes have left in this host's network configuration (`--fix-network`).
    pub repair: fn(&Path) -> Vec<Finding>,
}

impl Checks {
    /// Those of a capability for which nothing has to be checked.
    pub const NONE: Self = Self {
        host: |_, _| Vec::new(),
        node: |_| Box::pin(async { Ok(Vec::new()) }),
        repair: |_| Vec::new(),
    };
}
