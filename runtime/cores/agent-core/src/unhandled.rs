//! Which triggers in the log an agent has yet to handle. That follows from its claim and its cursors, so any member can tell.

use crate::filter::Filter;
use crate::partitions::Router;
use crate::selection::{Selection, Watches};
use std::sync::Arc;
use synod_core::apply::{Change, State};
use synod_core::kb::Position;

/// What an agent has not handled in a state of its space.
#[derive(Debug)]
pub struct Unhandled {
    selection: Selection,
    router: Router,
    /// Those of the main engine and of each partition.
    cursors: Vec<Position>,
}

impl Unhandled {
    /// Reads it for an agent or instance whose claim has this filter.
    pub fn of(state: &State, agent: &str, filter: Filter) -> Self {
        // Most programs have no clause for datagrams, and a claim of Synod 0.5.0 does not say.
        let (datagrams, filter) = (filter.knows_datagrams(), Arc::new(filter));
        Self {
            selection: Selection { agent: agent.into(), datagrams, filter, ..Selection::default() },
            router: Router::of(state, agent),
            cursors: state.parts_of(agent).map(|it| it.cursor).collect(),
        }
    }

    /// Adds what only its holder knows: what it watches, and up to which index it has found nothing more to handle.
    pub fn add_holder(&mut self, watches: Watches, handled: u64) {
        self.selection.watches = watches;
        let next = Position { index: handled + 1, n: 0 };
        self.cursors.iter_mut().for_each(|it| *it = next.max(*it));
    }

    /// Returns the position before which all is handled.
    pub fn first(&self) -> Position {
        self.cursors.iter().copied().min().unwrap_or_default()
    }

    /// Whether a change has a trigger that waits.
    pub fn is_in(&self, change: &Change) -> bool {
        change.effects.iter().any(|(n, effect)| {
            let cursor = || self.cursors.get(self.router.route(change, *n, effect)? as usize);
            self.selection.selects(change, *n, effect)
                && cursor().is_some_and(|it| *it <= Position { index: change.index, n: *n })
        })
    }
}
