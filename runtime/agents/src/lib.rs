//! Runs the agents of this node.
//!
//! Each agent is a task that owns an engine process. Other code reaches it through its `AgentHandle` in the
//! context: a bounded mailbox, a log, a status, and side engines.

mod acting;
mod agenda;
mod agent;
mod ask;
mod begun;
mod change_reader;
mod clients;
mod context;
pub mod dependents;
pub mod deploy;
mod dialects;
mod effects;
mod engine;
mod errors;
mod file_names;
mod goal;
mod http;
pub mod import;
pub mod invariants;
mod keys;
mod letters;
mod lifecycle;
mod live;
mod load;
mod log;
pub mod metering;
mod migrate;
pub mod module_users;
mod offline;
mod pacing;
mod peers;
pub mod placement;
mod program;
mod reading;
pub mod rebuild;
mod refusals;
mod remote;
mod replies;
pub mod resending;
mod resident;
mod run_notes;
pub mod schema;
mod service;
mod side;
mod staging;
mod subscriptions;
mod swaps;
mod task;
mod thrown;
pub mod why;
pub mod workflows;

pub use agenda::pending;
pub use agenda::schedules::fire_schedules;
pub use agent::missed::FILE as MISSED_FILE;
pub use begun::Expected;
pub use clients::call::{Answered, Rpc};
pub use clients::goals::{Goals, SolveKind};
pub use clients::rpc::RpcRoute;
pub use clients::term_goal::TermGoal;
pub use clients::webhook::{Undelivered, Webhook};
use context::Context;
pub use context::capabilities::{Capabilities, Solving};
pub use context::deployed::Accept;
pub use context::folders::{DEPLOYED_FOLDER, detached_since};
use context::goals::SharedGoals;
pub use effects::topics::Topics;
use futures_util::future::BoxFuture;
pub use http::check_node_grants;
pub use letters::Letters;
pub use lifecycle::drain::Drained;
pub use lifecycle::hearing::datagram_warnings;
pub use lifecycle::in_space::{Presence, agents_in};
pub use lifecycle::pauses::observe_agents;
pub use lifecycle::retention::{agents_behind, hold_retention, overtaken_warnings};
pub use live::is_cut_off;
pub use offline::{check, replay, scratch};
pub use program::alias::is_of_rebuild;
use program::definition::name_of;
pub use program::{NO_EXPORTS, choice, sources, versions};
pub use rebuild::was_forgotten;
pub use remote::only_observed;
pub use replies::Replies;
pub use resident::resident;
pub use service::place::{hand_over, place};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::thread::available_parallelism;
use std::time::Duration;
use swaps::Swaps;
pub use synod_agent_core::placement::Trust;
use synod_api::{ErrorBody, GoalsInfo, RunRequest};
use synod_prolog::Template;
use synod_prolog::frame::Trigger;
use synod_space::Space;
use synod_term::Term;
use synod_udp_shim::network::monitor::Monitor;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Capacity of a client's queue of goal events or log lines.
const MAX_QUEUED_EVENTS: usize = 64;

/// Why an agent is started.
#[derive(Debug)]
enum StartReason {
    /// A client asked for its file, and waits for the result.
    Requested,
    /// A client asked for it as it was, and waits for the result.
    Restarted,
    /// The node keeps it. Holds the permit to load its program.
    Kept(OwnedSemaphorePermit),
    /// The agent is deployed, or goes on after a rejoin, a move or a swap.
    Resumed,
}

impl StartReason {
    fn is_requested(&self) -> bool {
        matches!(self, Self::Requested | Self::Restarted)
    }
}

/// All agents of this node. It starts and stops them; [`placement`] and [`rebuild`] build on that.
#[derive(Clone)]
pub struct Agents {
    /// Solves goals with their programs.
    pub goals: Goals,
    /// The events that they could not handle.
    pub letters: Letters,
    /// What they and clients publish.
    pub topics: Topics,
    /// The senders that wait for their handlers.
    pub replies: Replies,
    /// What they share.
    pub context: Arc<Context>,
    swaps: Swaps,
    finish_swap: FinishSwap,
    watchers: Arc<Mutex<placement::Watchers>>,
    /// Permits to load a program, for agents that start with the node.
    load_permits: Arc<Semaphore>,
    /// Opens sockets that this process may not.
    monitor: Option<Arc<Monitor>>,
}

/// Finishes the swap of an agent with its rebuild, if one has begun. The node may have ended in the middle of one, and then
/// neither may start before it is decided.
pub type FinishSwap =
    for<'a> fn(&'a Agents, &'a Space, &'a str) -> BoxFuture<'a, Result<(), ErrorBody>>;

/// What the agents of a node are run with.
pub struct Settings {
    /// The node's name.
    pub node: String,
    /// The program that becomes an engine.
    pub executable: PathBuf,
    /// The folder that holds the folders of the agents.
    pub folder: PathBuf,
    /// Opens sockets that this process may not.
    pub monitor: Option<Arc<Monitor>>,
    /// Whose deployments the node runs, and what it grants them.
    pub accept: Accept,
    /// How long an orderly stop waits for calls to other systems.
    pub drain_time: Duration,
    /// The budget of all engines for goals in bytes, or 0.
    pub goal_memory: u64,
}

impl Agents {
    /// Starts with no agents.
    pub fn new(settings: Settings, finish_swap: FinishSwap) -> Self {
        let Settings { node, executable, folder, monitor, accept, drain_time, goal_memory } =
            settings;
        let goals = SharedGoals::new(goal_memory, side::solve);
        let mut context = Context::new(node, executable, folder, goals);
        (context.deployed.accept, context.drain_time) = (accept, drain_time);
        let context = Arc::new(context);
        Self {
            goals: Goals::new(Arc::clone(&context)),
            letters: Letters { context: Arc::clone(&context) },
            topics: Topics { context: Arc::clone(&context) },
            replies: Replies::new(Arc::clone(&context)),
            swaps: Swaps::default(),
            finish_swap,
            watchers: Arc::default(),
            load_permits: Arc::new(Semaphore::new(available_parallelism().map_or(1, usize::from))),
            context,
            monitor,
        }
    }

    /// Has senders that wait for a reply wait for an agent that is about to be run, until the result is dropped.
    pub fn expect_agent(&self, run: &RunRequest) -> Arc<Expected> {
        self.context.expected.add(&name_of(run), None, 0)
    }

    /// Returns the permissions that this node gives to deployed agents.
    pub fn grants(&self) -> Vec<String> {
        let granted = program::needs::granted_by(&self.context.deployed.accept.options);
        granted.iter().map(ToString::to_string).collect()
    }

    /// Returns the figures of the goals of all agents.
    pub fn goals_info(&self) -> GoalsInfo {
        self.context.goals.lock().machine.info()
    }

    /// Returns what engines are copied from.
    pub fn template(&self) -> &Arc<Template> {
        &self.context.template
    }

    /// Sets the capabilities, before any agent runs.
    pub fn set_capabilities(&self, capabilities: Arc<dyn Capabilities>) {
        // A node starts once.
        drop(self.context.capabilities.set(capabilities));
    }

    /// Returns the number of an agent's run, which lasts until it ends, stands by or begins anew.
    pub fn run_of(&self, agent: &str) -> Option<u64> {
        Some(self.context.agent(agent)?.mailbox.run())
    }

    /// Has `on/1` of an agent called with a term, at most once. Returns false if that run of the agent is over.
    pub fn trigger(&self, agent: &str, run: u64, term: &Term) -> bool {
        let Some(agent) = self.context.agent(agent).filter(|it| it.status.is_alive()) else {
            return false;
        };
        let put = |term| agent.mailbox.put_asked(run, Trigger::Capability { term });
        term.encode().ok().is_none_or(put)
    }
}
