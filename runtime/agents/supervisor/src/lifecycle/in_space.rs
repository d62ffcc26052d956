//! The agents of a space as its log has them, wherever they run, and what this node has of them.

use crate::Agents;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use synod_api::AgentOverview;
use synod_context::agent::missed;
use synod_core::command::split_name;
use synod_programs::deployment::{Seen, is_retired};
use synod_space::Space;

/// How well this node can answer for an agent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Presence {
    /// It lacks the program.
    Absent,
    /// The agent is starting or stopped here.
    Idle,
    /// It stands by here.
    Alive,
    /// It runs here.
    Holder,
}

impl Agents {
    /// Returns how well this node can answer for an agent, or for any if there is no name.
    pub fn presence(&self, name: Option<&str>, space: Option<&str>) -> Presence {
        let all = self.context.lock();
        let meant = all.values().filter(|it| {
            name.map_or(!it.definition.options.toplevel, |name| it.definition.name == name)
                && space.is_none_or(|space| it.definition.space == space)
                && !it.side_engines.is_left_out.load(Ordering::Relaxed)
                && it.status.lacks().is_none()
        });
        let each = meant.map(|it| {
            if it.status.held_even_if_paused().is_some() {
                Presence::Holder
            } else if it.status.is_alive() && !it.status.is_starting() {
                Presence::Alive
            } else {
                Presence::Idle
            }
        });
        each.max().unwrap_or(Presence::Absent)
    }
}

/// Returns all agents that a space has ever had, without their states and lags.
pub async fn agents_in(space: &Space) -> Vec<AgentOverview> {
    let look = space.read_state(|state| {
        let whole = state.agents().iter().filter(|(name, _)| split_name(name).1 == 0);
        // An agent may have changed its mode.
        let base = |name: &str| name.split('@').next().map(str::to_owned);
        let mut by_age: Vec<_> = whole.clone().collect();
        by_age.sort_by_key(|(_, it)| it.epoch);
        let modes: BTreeMap<_, _> =
            by_age.into_iter().map(|(name, it)| (base(name), it.mode)).collect();
        let whole = whole.filter(|(name, it)| {
            modes.get(&base(name)) == Some(&it.mode) && !is_retired(state, name, it)
        });
        let each = whole.map(|(name, it)| {
            let version =
                Seen::of(state, name.split('@').next().unwrap_or(name)).version_of(&it.program);
            let (node, letters) = (it.holder.clone(), it.letters.len() as u64);
            let missed = missed::registered(state, name);
            AgentOverview {
                name: name.clone(),
                node,
                version,
                letters,
                missed,
                ..Default::default()
            }
        });
        each.collect()
    });
    look.await.unwrap_or_default()
}
