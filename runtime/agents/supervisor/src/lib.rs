//! Starts, runs, places and stops the agents of a node.
//!
//! Each event must be handled exactly once, although engines die and agents move. So each agent is a [`task`] that owns one
//! engine and carries out what [`synod_agent_core`] decides; its cursor is committed with its writes. [`lifecycle`] starts and
//! ends such tasks on request, and [`placement`] as the deployment records say. The node makes one [`Agents`], and drains it
//! before it closes a space.

mod activities;
mod datagrams;
pub mod letters;
pub mod lifecycle;
pub mod placement;
mod service;
pub mod swaps;
pub mod task;

use futures_util::future::BoxFuture;
pub use letters::Letters;
pub use lifecycle::drain::Drained;
pub use lifecycle::hearing::datagram_warnings;
pub use lifecycle::in_space::{Presence, agents_in};
pub use lifecycle::pauses::observe_agents;
pub use lifecycle::retention::{agents_behind, hold_retention, overtaken_warnings};
use parking_lot::Mutex;
pub use service::place::{hand_over, place};
use std::path::PathBuf;
use std::sync::Arc;
use std::thread::available_parallelism;
use std::time::Duration;
use swaps::Swaps;
pub use synod_agent_core::placement::Trust;
use synod_api::{ErrorBody, GoalsInfo, RunRequest};
use synod_context::Context;
use synod_context::goals::SharedGoals;
use synod_context::{Accept, Capabilities, Expected};
use synod_goals::side;
use synod_goals::{Calls, Goals, Replies, Topics};
use synod_programs as program;
use synod_programs::definition::name_of;
use synod_prolog::Template;
use synod_prolog::frame::Trigger;
use synod_space::Space;
use synod_term::Term;
use synod_udp_shim::network::monitor::Monitor;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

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

/// All agents of this node. It starts and stops them; [`placement`] and rebuilds rest on that.
#[derive(Clone)]
pub struct Agents {
    /// Solves goals with their programs.
    pub goals: Goals,
    /// Answers the calls of their typed exports.
    pub calls: Calls,
    /// The events that they could not handle.
    pub letters: Letters,
    /// What they and clients publish.
    pub topics: Topics,
    /// The senders that wait for their handlers.
    pub replies: Replies,
    /// What they share.
    pub context: Arc<Context>,
    /// Which of them are being swapped with their rebuilds.
    pub swaps: Swaps,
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
            calls: Calls::new(Arc::clone(&context)),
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
