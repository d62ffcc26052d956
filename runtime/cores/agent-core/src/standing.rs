//! What a space says of an agent, and so which node may run it.

use crate::agenda::in_flight::dropped_key;
use crate::tenure::Program;
use synod_core::apply::{Outcome, Partitioning, State};
use synod_core::command::{Mode, whole_name};
use synod_core::registry::Registry;

/// An agent in the state of its space. The default is what is known of a closed space.
#[derive(Clone, Debug, Default)]
pub struct Standing {
    /// Whether the space is open.
    pub is_open: bool,
    /// 0 if it was never claimed.
    pub epoch: u64,
    /// The hash of the program of that epoch.
    pub program: Option<[u8; 32]>,
    /// The nodes of the space, if others can join it.
    pub members: Vec<String>,
    /// Whether this node's program is from before a rebuild on another node.
    pub is_rebuilt: bool,
    /// Whether it is the one that a deployment waits for, as after a rollback.
    pub is_wanted: bool,
    /// Whether this node lacks a permission that the agent needs.
    pub is_unfit: bool,
    /// That of the whole agent.
    pub(crate) partitioning: Box<Partitioning>,
    /// If pending work may have lost its clause in a change of the program: an index after that change.
    pub(crate) dropped_until: Option<u64>,
    pub(crate) holder: Option<String>,
    /// The number of the epoch's last command, and its outcome.
    pub(crate) last: Option<(u64, Outcome)>,
    /// Whether this node lacks events that the agent has not handled.
    has_gap: bool,
}

/// Which node runs an agent.
#[derive(Debug, PartialEq, Eq)]
pub enum Holder {
    /// No other node. What this one held before it was started again is free.
    Free,
    /// The same, but this node lacks events that the agent has not handled, and another may have them.
    FreeWithGap,
    /// This other node.
    Node(String),
}

/// Why a node's program may not take an agent over.
#[derive(Clone, Copy, Debug)]
pub enum Outdated {
    /// It is from before a rebuild.
    Rebuilt,
    /// It has been the agent's, and another node has put another in its place.
    Replaced,
    /// It needs a permission that this node has not granted.
    Unfit,
}

impl Standing {
    /// Reads an agent's standing on a node that `has_changes_from` some indexes on.
    pub fn of(state: &State, agent: &str, has_changes_from: impl Fn(u64) -> bool) -> Self {
        let members = state.membership().members().values().map(|it| it.node.clone()).collect();
        let unknown = Self { is_open: true, members, ..Self::default() };
        let whole = state.agents().get(whole_name(agent));
        // The holder of the main engine goes back there if the layout changes.
        let first = state.cursor_of(agent).unwrap_or_default();
        let dropped = Registry::Deployments.entry(state.kb(), &dropped_key(whole_name(agent)));
        let Some(agent) = state.agents().get(agent) else { return unknown };
        let seq = agent.next_seq() - 1;
        Self {
            epoch: agent.epoch,
            program: Some(agent.program),
            holder: agent.holder.clone(),
            last: agent.outcome(seq).map(|outcome| (seq, outcome.clone())),
            dropped_until: dropped.map(|_| state.index()),
            has_gap: !has_changes_from(first.index),
            partitioning: whole.map(|it| it.partitioning.clone().into()).unwrap_or_default(),
            ..unknown
        }
    }

    /// Returns which node runs the agent, as seen from `node`.
    pub fn holder(&self, node: &str, program: &Program) -> Holder {
        // A node that is no member holds nothing, such as the one that an imported space comes from.
        match self.holder.as_ref().filter(|it| *it != node && self.members.contains(it)) {
            Some(other) if program.mode == Mode::One => Holder::Node(other.clone()),
            _ if self.has_gap && self.has_standbys(program) => Holder::FreeWithGap,
            _ => Holder::Free,
        }
    }

    /// Returns why a program may not take the agent over. `shared` is the last one on its node that was the agent's. The log has
    /// only the newest, so that tells a program that the agent has left behind from one that it has not got yet.
    pub fn outdated(&self, program: &Program, shared: Option<[u8; 32]>) -> Option<Outdated> {
        if self.is_unfit {
            return Some(Outdated::Unfit);
        }
        if self.is_wanted {
            return None;
        }
        let was_shared = self.has_standbys(program) && shared == Some(program.hash);
        let replaced = self.program.filter(|it| was_shared && *it != program.hash);
        self.is_rebuilt.then_some(Outdated::Rebuilt).or(replaced.and(Some(Outdated::Replaced)))
    }

    /// Whether other nodes may stand by.
    pub(crate) fn has_standbys(&self, program: &Program) -> bool {
        program.mode == Mode::One && self.members.len() > 1
    }
}
