//! What is known of the agents, their engines and the runs in these.

use super::goal::{GoalId, Hold, Member, Name};
use super::habits::Habits;
use super::queue::{Line, Queue};
use std::time::Duration;
use synod_core::time::Time;

/// The number of an agent's start on its node.
pub type AgentId = u64;
/// The number of the place that an engine has in the budget. A run may replace the process in it.
pub type EngineId = u64;
/// The number of a run.
pub type RunId = u64;

/// What an engine is taken to need until one of its agent has been measured.
const FIRST_ESTIMATE: u64 = 32 << 20;

/// The bounds of a node.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// As many engines of an agent solve short goals at once. At least 2.
    pub processors: usize,
    /// Engines of one agent that goals may keep for as long as they take.
    pub max_engines: usize,
    /// Goals that wait or run, of all agents.
    pub max_goals: usize,
    /// Bytes for the engines of all agents; 0 for no limit.
    pub max_memory: u64,
}

impl Settings {
    /// Returns the bounds for a machine, and for a budget in bytes.
    pub fn new(processors: usize, max_memory: u64) -> Self {
        Self { processors: processors.max(2), max_engines: 64, max_goals: 8192, max_memory }
    }

    /// The engines that one write can need at once: its own, one for each processor for the live goals that it concerns, and
    /// one for a slow goal. With fewer, each write would start an engine, which costs more than all these goals.
    pub fn warm_engines(&self) -> usize {
        self.processors + 2
    }

    /// Each depth of calls has engines that its callers cannot take, so that the deepest goal always gets one.
    pub fn engines_at(&self, depth: u32) -> usize {
        self.max_engines + self.max_engines.div_ceil(4) * depth as usize
    }
}

/// How things stand for an agent when a goal arrives.
#[derive(Clone, Copy, Debug, Default)]
pub struct Conditions {
    /// Whether its goals need one lasting engine, one after the other.
    pub is_toplevel: bool,
    /// Whether its sandbox lets it write files or open sockets.
    pub acts_itself: bool,
    /// How long a commit takes, if that is slow.
    pub slow_commit: Option<Duration>,
    /// Whether nodes take turns at some keys.
    pub is_contended: bool,
}

/// Where a goal waits, and what its run counts against.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Lane {
    /// Transactions, one group at a time, so that they cannot conflict with each other.
    Commit,
    /// Reads and held transactions, one group for each processor.
    Quick,
    /// Goals that need an engine of their own, and runs that have left another lane by taking too long.
    Own,
}

#[derive(Debug)]
pub(super) struct Agent<R> {
    pub(super) conditions: Conditions,
    pub(super) habits: Habits,
    /// By [`Lane`].
    pub(super) queues: [Queue<R>; 3],
    pub(super) runs: Vec<Running>,
    /// The engines that wait for a goal, the one that has waited longest first.
    pub(super) idle: Vec<Idle>,
    /// The size of a new engine.
    pub(super) estimate: u64,
    /// When a run of [`Lane::Own`] has last got its engine or ended.
    pub(super) progress: Time,
    /// Whether a goal of [`Lane::Own`] may be able to begin. Looking through a long queue after each read would be costly.
    pub(super) is_own_due: bool,
    /// The size of the last group of [`Lane::Commit`], and until when the next one is being gathered.
    pub(super) last_commit: usize,
    pub(super) gathers_until: Option<Time>,
    /// Whether the last group of a lane had goals that are suspected of being slow.
    pub(super) was_suspect: [bool; 3],
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Idle {
    pub(super) engine: EngineId,
    pub(super) bytes: u64,
    pub(super) since: Time,
    pub(super) is_outdated: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// It waits for an index or for its engine.
    Starting,
    Solving,
    /// Its transactions wait for their turn or their outcome.
    Proposing,
}

/// A run that has an engine.
#[derive(Debug)]
pub(super) struct Running {
    pub(super) id: RunId,
    pub(super) engine: EngineId,
    pub(super) bytes: u64,
    /// See [`Member::need`].
    pub(super) need: u64,
    pub(super) lane: Lane,
    pub(super) phase: Phase,
    pub(super) since: Time,
    /// Whether its engine gives up members that take long. Otherwise it has one member, which may keep the engine.
    pub(super) is_sliced: bool,
    pub(super) is_suspect: bool,
    pub(super) size: usize,
    /// Of its first member.
    pub(super) line: Line,
    /// The name of its only member, until it is known whether that would have fitted into a group.
    pub(super) on_trial: Option<Name>,
    /// When the client of its only member has left.
    pub(super) left_at: Option<Time>,
    /// Whether it was told to give up its engine for the budget.
    pub(super) is_evicted: bool,
}

/// Where a goal is.
#[derive(Debug)]
pub(super) struct Place {
    pub(super) agent: AgentId,
    pub(super) line: Line,
    pub(super) at: At,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum At {
    Queue { lane: Lane, until: Time },
    Run { run: RunId, has_left: bool },
}

impl<R> Agent<R> {
    pub(super) fn new(conditions: Conditions) -> Self {
        Self {
            conditions,
            habits: Habits::default(),
            queues: [Queue::new(), Queue::new(), Queue::new()],
            runs: Vec::new(),
            idle: Vec::new(),
            estimate: FIRST_ESTIMATE,
            progress: Time::ZERO,
            is_own_due: false,
            last_commit: 0,
            gathers_until: None,
            was_suspect: [false; 3],
        }
    }

    pub(super) fn waiting(&self) -> usize {
        self.queues.iter().map(Queue::len).sum()
    }

    pub(super) fn lane_for(&self, member: &Member<R>) -> Lane {
        let share = &member.goal.context.share;
        if !member.may_share || self.habits.is_unfit(member.name, share) {
            Lane::Own
        } else if member.goal.is_transaction() && member.hold == Hold::No {
            Lane::Commit
        } else {
            Lane::Quick
        }
    }

    pub(super) fn dequeue(&mut self, lane: Lane, line: &Line, id: GoalId) {
        self.queues[lane as usize].remove(line, id);
    }

    /// The memory that cannot be had by ending idle engines. That of a toplevel has its session.
    pub(super) fn committed_bytes(&self) -> u64 {
        let lasting = self.idle.iter().filter(|_| self.conditions.is_toplevel).map(|it| it.bytes);
        self.runs.iter().map(|it| it.bytes.max(it.need)).chain(lasting).sum()
    }

    pub(super) fn bytes(&self) -> u64 {
        self.runs.iter().map(|it| it.bytes).chain(self.idle.iter().map(|it| it.bytes)).sum()
    }
}
