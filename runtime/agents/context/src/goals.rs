//! The state machine for the goals of all agents, and what stands behind its numbers. `side` drives it.

use super::{AgentHandle, Context};
use crate::agent::meter::Call;
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::thread::available_parallelism;
use synod_agent_core::goals::{self, AgentId, EngineId, GoalId, Interruption, RunId, Settings};
use synod_api::ErrorBody;
use synod_engine_client::engine::side_engines::SideEngines;
use synod_engine_client::goal::{Goal, SideEvent};
use synod_net::Rights;
use tokio::sync::{Notify, mpsc, oneshot, watch};

/// Solves a goal of an agent. Goals nest: the engine that solves one may call another agent. So the code that answers engines
/// needs the code that runs them, and gets it as this function.
pub(crate) type Solve =
    fn(&AgentHandle, &Arc<Context>, Goal) -> Result<mpsc::Receiver<SideEvent>, ErrorBody>;

/// The goals of all agents of a node.
pub struct SharedGoals {
    pub(super) solve: Solve,
    state: Mutex<GoalState>,
    /// Wakes the task that lets the state machine decide.
    pub woken: Arc<Notify>,
}

/// The state machine for goals, and what its numbers stand for.
pub struct GoalState {
    /// Decides which goal runs when, and in which engine.
    pub machine: goals::Goals<Rights>,
    /// The number of the latest goal.
    pub last_goal: GoalId,
    /// Who waits for each goal.
    pub clients: BTreeMap<GoalId, Arc<Client>>,
    /// The means to interrupt each run that is under way.
    pub runs: BTreeMap<RunId, watch::Sender<Option<Interruption>>>,
    /// The process behind each engine's number.
    pub engines: BTreeMap<EngineId, EngineProcess>,
    /// Whether that task exists. It ends when there is neither a goal nor an engine.
    pub is_driven: bool,
}

/// Who waits for a goal.
pub struct Client {
    /// When it has asked, in microseconds since 1970.
    pub since: u64,
    /// The agent whose program solves the goal.
    pub agent: AgentHandle,
    /// What the client has asked.
    pub goal: Goal,
    /// Set if the goal is measured as a call of exports.
    pub call: Option<Call>,
    /// Where the goal's answers go.
    pub events: mpsc::Sender<SideEvent>,
    /// Dropping it ends the task that watches whether the client leaves.
    pub _watched: oneshot::Sender<()>,
}

/// An engine that solves goals, or waits for some.
pub struct EngineProcess {
    /// The agent whose program it has loaded.
    pub agent: AgentId,
    /// The id of its process.
    pub pid: u32,
    /// These have it while it is idle, so that it ends with its agent.
    pub owner: Weak<SideEngines>,
}

impl SharedGoals {
    /// `max_memory` is the budget of all engines for goals in bytes, or 0.
    pub fn new(max_memory: u64, solve: Solve) -> Self {
        let settings = Settings::new(available_parallelism().map_or(2, usize::from), max_memory);
        let state = GoalState {
            machine: goals::Goals::new(settings),
            last_goal: 0,
            clients: BTreeMap::new(),
            runs: BTreeMap::new(),
            engines: BTreeMap::new(),
            is_driven: false,
        };
        Self { solve, state: Mutex::new(state), woken: Arc::default() }
    }

    /// Locks the state machine.
    pub fn lock(&self) -> MutexGuard<'_, GoalState> {
        self.state.lock()
    }
}
