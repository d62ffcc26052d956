//! The state machine for the goals of all agents, and what stands behind its numbers. `side` drives it.

use super::{AgentHandle, Context};
use crate::agent::meter::Call;
use crate::engine::side_engines::SideEngines;
use crate::goal::{Goal, SideEvent};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, Weak};
use std::thread::available_parallelism;
use synod_agent_core::goals::{self, AgentId, EngineId, GoalId, Interruption, RunId, Settings};
use synod_api::ErrorBody;
use synod_net::Rights;
use tokio::sync::{Notify, mpsc, oneshot, watch};

/// Solves a goal of an agent. Goals nest: the engine that solves one may call another agent. So the code that answers engines
/// needs the code that runs them, and gets it as this function.
pub(crate) type Solve =
    fn(&AgentHandle, &Arc<Context>, Goal) -> Result<mpsc::Receiver<SideEvent>, ErrorBody>;

pub(crate) struct SharedGoals {
    pub(super) solve: Solve,
    state: Mutex<GoalState>,
    /// Wakes the task that lets the state machine decide.
    pub(crate) woken: Arc<Notify>,
}

pub(crate) struct GoalState {
    pub(crate) machine: goals::Goals<Rights>,
    pub(crate) last_goal: GoalId,
    pub(crate) clients: BTreeMap<GoalId, Arc<Client>>,
    pub(crate) runs: BTreeMap<RunId, watch::Sender<Option<Interruption>>>,
    pub(crate) engines: BTreeMap<EngineId, EngineProcess>,
    /// Whether that task exists. It ends when there is neither a goal nor an engine.
    pub(crate) is_driven: bool,
}

/// Who waits for a goal.
pub(crate) struct Client {
    pub(crate) agent: AgentHandle,
    pub(crate) goal: Goal,
    /// Set if the goal is measured as a call of exports.
    pub(crate) call: Option<Call>,
    pub(crate) events: mpsc::Sender<SideEvent>,
    /// Dropping it ends the task that watches whether the client leaves.
    pub(crate) _watched: oneshot::Sender<()>,
}

/// An engine that solves goals, or waits for some.
pub(crate) struct EngineProcess {
    pub(crate) agent: AgentId,
    pub(crate) pid: u32,
    /// These have it while it is idle, so that it ends with its agent.
    pub(crate) owner: Weak<SideEngines>,
}

impl SharedGoals {
    /// `max_memory` is the budget of all engines for goals in bytes, or 0.
    pub(crate) fn new(max_memory: u64, solve: Solve) -> Self {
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

    pub(crate) fn lock(&self) -> MutexGuard<'_, GoalState> {
        synod_api::lock(&self.state)
    }
}
