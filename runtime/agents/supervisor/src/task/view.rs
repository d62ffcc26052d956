//! What an agent sees of its space and its engine.

use super::Task;
use std::ops::DerefMut;
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_agent_core::{Mailbox, View};
use synod_api::REBUILD_SUFFIX;
use synod_context::Context;
use synod_core::apply::Change;
use synod_core::kb::Position;
use synod_core::level::Level;
use synod_core::subject::Subjects;
use synod_engine_client::engine::Engine;
use synod_net::FILTERS_SINCE;
use synod_remote::releases::meets_older;
use synod_space::Space;

/// For how long it is not asked again which releases the other members run.
const RELEASES_INTERVAL: Duration = Duration::from_millis(100);

/// Whether nodes of Synod 0.5.0 or earlier are there. Their senders and goals wait for every agent's commit of every event.
#[derive(Default)]
pub(super) struct OlderMembers {
    are_there: bool,
    checked: Option<Instant>,
}

impl OlderMembers {
    pub(super) fn check(&mut self, context: &Context, space: &Space) {
        if self.checked.is_none_or(|at| at.elapsed() >= RELEASES_INTERVAL) {
            self.are_there = meets_older(&context.peers, space, FILTERS_SINCE);
            self.checked = Some(Instant::now());
        }
    }
}

impl View for Task {
    fn mailbox(&self) -> impl DerefMut<Target = Mailbox> {
        self.handle.mailbox.lock()
    }

    fn applied(&self) -> u64 {
        self.handle.space.feed().applied()
    }

    fn has_event_from(&self, from: Position) -> bool {
        has_event_from(&self.handle.space, from)
    }

    fn has_fifth_level(&self) -> bool {
        self.handle.space.level() >= Level::FIFTH
    }

    fn keeps_spellings(&self) -> bool {
        self.handle.space.levels().wants_spellings()
    }

    fn uses_agenda(&self) -> bool {
        self.handle.space.uses_agenda()
    }

    fn has_leader(&self) -> bool {
        self.handle.space.leader().leader.is_some()
    }

    fn can_write(&self) -> bool {
        let space = &self.handle.space;
        self.has_leader()
            && space.check_requests().is_ok()
            && space.proposer().why_disk_is_low().is_none()
    }

    fn is_cursor_followed(&self) -> bool {
        let rebuild = format!("{}{REBUILD_SUFFIX}", self.handle.definition.name);
        self.older_members.are_there
            || self.context.agent(&rebuild).is_some_and(|it| it.status.is_alive())
    }

    fn members_changed_in_cut_log(&self) -> Option<u64> {
        self.handle
            .space
            .retention()
            .is_log_cut()
            .then(|| self.handle.space.membership().changed_at())
    }

    fn is_stopping(&self) -> bool {
        self.context.is_stopping()
    }

    fn subjects(&self) -> Option<Arc<Subjects>> {
        Some(self.handle.space.subjects()).filter(|it| it.is_used()).map(|it| it.get())
    }

    fn destroyed_keys(&self) -> u64 {
        self.handle.space.subjects().destroyed()
    }

    fn lacks_keys_from(&self, index: u64) -> bool {
        let subjects = self.handle.space.subjects();
        let facts = self.loaded.declared.iter().map(|of| &of.predicate);
        let facts = facts.chain(self.engine.iter().flat_map(Engine::predicates));
        subjects.check_readable(facts).is_err() || subjects.has_unread_from(index)
    }

    fn engine_version(&self) -> u64 {
        self.engine.as_ref().map_or(0, |engine| engine.version)
    }

    fn slow_commit(&self) -> Option<Duration> {
        self.handle.space.proposer().slow_commit()
    }

    fn is_far_back(&self, index: u64) -> bool {
        self.handle.space.feed().is_ageing(index)
    }

    fn is_engine_ageing(&self) -> bool {
        self.engine.as_ref().is_some_and(Engine::is_ageing)
    }

    fn has_engine_old_subjects(&self) -> bool {
        self.engine.as_ref().is_some_and(Engine::has_old_subjects)
    }
}

/// Whether there is an event at a position or after it, or the feed does not go back so far.
pub(crate) fn has_event_from(space: &Space, from: Position) -> bool {
    let has_event = |change: &Change| {
        change.effects.iter().any(|(n, effect)| {
            let at = Position { index: change.index, n: *n };
            effect.is_trigger() && at >= from
        })
    };
    space.feed().any_after(from.index.saturating_sub(1), has_event).unwrap_or(true)
}
