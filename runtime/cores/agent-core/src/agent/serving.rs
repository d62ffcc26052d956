//! What an agent knows of the engine that runs: whether it works, when it was last heard, and how far the log is to be read for
//! it. From that follow two deadlines: a working engine that stays silent is killed, and the cursor of an idle agent is moved
//! after a while. The caller reports what it sends and hears, and wakes at the timeout of [`Serving::interest`].

use crate::action::Interest;
use crate::input::View;
use crate::partitions::Router;
use std::time::Duration;
use synod_core::kb::Position;
use synod_core::time::Time;

/// How many commands the cursor of an idle agent may be behind.
pub const MAX_CURSOR_LAG: u64 = 8192;
/// For how long it may be behind, if there may be events after it, for which retention would wait.
const MAX_CURSOR_AGE: Duration = Duration::from_secs(60);
/// The same with partitions. There it is common, and whoever takes one over reads all events since.
const MAX_PARTITION_CURSOR_AGE: Duration = Duration::from_secs(10);
/// How long beyond its time limit an engine may send nothing before it is killed.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(10);

/// What is known of the engine that runs.
#[derive(Clone, Copy, Default)]
pub(super) struct Serving {
    /// Whether it waits for a batch.
    is_idle: bool,
    /// Whether it has handled anything but `on(engine)`.
    is_used: bool,
    has_had_batch: bool,
    heard_at: Time,
    /// Up to which index the log is to be read. None if nothing has happened since nothing was found.
    unread: Option<u64>,
    /// Up to which index its modules were checked, and where one of them was published again.
    modules: (u64, Option<u64>),
    /// When the cursor is moved at the latest, if the agent stays idle.
    cursor_due: Option<Time>,
}

impl Serving {
    pub(super) fn since(now: Time) -> Self {
        Self { heard_at: now, ..Self::default() }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.is_idle
    }

    pub(super) fn is_used(&self) -> bool {
        self.is_used
    }

    pub(super) fn has_had_batch(&self) -> bool {
        self.has_had_batch
    }

    pub(super) fn may_have_batch(&self) -> bool {
        self.is_idle && self.unread.is_some()
    }

    pub(super) fn unread(&self) -> Option<u64> {
        self.unread
    }

    pub(super) fn modules(&self) -> (u64, Option<u64>) {
        self.modules
    }

    /// Whether a module may have been published again in what is to be read.
    pub(super) fn has_unchecked_modules(&self) -> bool {
        Some(self.modules.0) < self.unread
    }

    /// Returns what it waits for, with the time limit of its batch and the next timer.
    pub(super) fn interest(&self, limit: Duration, timer: Option<Time>) -> Interest {
        let own = if self.is_idle { self.cursor_due } else { self.silent_at(limit) };
        Interest {
            engine: true,
            changes: self.is_idle,
            timeout: own.into_iter().chain(timer).min(),
        }
    }

    /// Returns when an engine that works has sent nothing for too long. `limit` is that of its batch, or zero for none.
    pub(super) fn silent_at(&self, limit: Duration) -> Option<Time> {
        (!self.is_idle && !limit.is_zero()).then(|| self.heard_at + limit + SILENCE_TIMEOUT)
    }

    pub(super) fn hear(&mut self, now: Time) {
        self.heard_at = now;
    }

    pub(super) fn on_batch(&mut self) {
        (self.is_idle, self.has_had_batch) = (false, true);
    }

    /// Notes that it searches where a handler passes a limit.
    pub(super) fn on_search(&mut self, now: Time) {
        (self.is_idle, self.heard_at) = (false, now);
    }

    pub(super) fn on_progress(&mut self) {
        self.is_used = true;
    }

    pub(super) fn on_idle(&mut self) {
        self.is_idle = true;
    }

    pub(super) fn on_modules(&mut self, checked: u64, newer: Option<u64>) {
        self.modules = (checked, newer);
    }

    /// Has triggers looked for, and the log read up to an index.
    pub(super) fn read_until(&mut self, index: u64) {
        self.unread = Some(index);
    }

    /// Has no triggers looked for until something happens.
    pub(super) fn sleep(&mut self) {
        self.unread = None;
    }

    /// The same, and leaves the cursor to the engine that is about to take over.
    pub(super) fn await_renewal(&mut self) {
        (self.unread, self.cursor_due) = (None, None);
    }

    /// Nothing waits. Returns whether the cursor is to be moved now, from where it is `to` where the agent has read.
    pub(super) fn rest(
        &mut self,
        view: &impl View,
        router: &Router,
        from: Position,
        to: Position,
        now: Time,
    ) -> bool {
        let is_old = self.cursor_due.take_if(|due| *due <= now).is_some();
        self.unread = None;
        // A new member's log begins at a snapshot. To its standby, an older cursor would look like a gap.
        let is_passed = |at: u64| (from.index..to.index).contains(&at);
        let has_new_members = || view.members_changed_in_cut_log().is_some_and(is_passed);
        let max_age =
            if router.has_partitions() { MAX_PARTITION_CURSOR_AGE } else { MAX_CURSOR_AGE };
        // The space keeps earlier layouts until all cursors are past them.
        let ends_layouts = from < router.of.horizon() && router.of.horizon() <= to;
        let is_far_back = view.is_far_back(from.index) && !view.is_far_back(to.index);
        // Without a leader the commit would keep the agent from its messages.
        match is_old {
            _ if to <= from => false,
            _ if (ends_layouts || is_far_back || has_new_members()) && view.has_leader() => true,
            true => view.has_leader() && view.has_event_from(from),
            false => {
                self.cursor_due.get_or_insert(now + max_age);
                to.index - from.index >= MAX_CURSOR_LAG
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::agent::tests::Space;

    fn rests(serving: &mut Serving, from: u64, to: u64, now: Time) -> bool {
        let at = |index| Position { index, n: 0 };
        serving.rest(&Space::default(), &Router::default(), at(from), at(to), now)
    }

    #[test]
    fn an_idle_cursor_is_moved_when_it_is_far_behind_or_an_event_has_waited_long() {
        let (mut serving, later) = (Serving::since(Time::ZERO), Time::ZERO + MAX_CURSOR_AGE);
        serving.on_idle();
        assert!(!rests(&mut serving, 1, 9, Time::ZERO));
        assert_eq!(serving.interest(Duration::ZERO, None).timeout, Some(later));
        assert!(rests(&mut serving, 1, 9, later));
        assert!(!rests(&mut serving, 9, 8 + MAX_CURSOR_LAG, later));
        assert!(rests(&mut serving, 9, 9 + MAX_CURSOR_LAG, later));
    }

    #[test]
    fn only_an_engine_that_works_under_a_limit_can_be_silent_for_too_long() {
        let (mut serving, limit) = (Serving::since(Time::ZERO), Duration::from_secs(1));
        assert_eq!(serving.silent_at(limit), Some(Time::ZERO + limit + SILENCE_TIMEOUT));
        assert_eq!(serving.silent_at(Duration::ZERO), None);
        serving.on_idle();
        assert_eq!(serving.silent_at(limit), None);
    }
}
