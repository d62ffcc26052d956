//! Reads ahead in the log for one agent.

use super::item::{Item, batch_len};
use super::window::Window;
use crate::history::{Progress, Step, Tally};
use crate::partitions::Router;
use crate::selection::{Selection, trigger_of};
use std::collections::VecDeque;
use std::sync::Arc;
use synod_api::REBUILD_SUFFIX;
use synod_core::apply::{Change, Effect};
use synod_core::command::split_name;
use synod_core::kb::Position;
use synod_core::replies::is_awaited_from;
use synod_engine_api::frame::Trigger;

/// Reads whose changes are kept while their triggers wait.
const MAX_READS: usize = 4;
/// Warnings about the unreadable datagrams of one read, at most.
const MAX_WARNINGS: usize = 16;

/// Consecutive changes of the log.
#[derive(Debug)]
pub struct Read {
    /// In order.
    pub changes: Vec<Arc<Change>>,
    /// The index of the space after them.
    pub to: u64,
    /// Whether they are whole, and not only events and notes.
    pub has_facts: bool,
    /// What a rebuild gets in their place.
    pub steps: Option<Steps>,
}

/// Consecutive steps of a rebuild.
#[derive(Debug)]
pub struct Steps {
    /// In order.
    pub all: Vec<(Trigger, Step)>,
    /// See [`Course::end`](crate::history::Course::end).
    pub end: Option<(Progress, Position)>,
    /// What it has not repeated of the steps that it has taken.
    pub unrepeated: Tally,
}

/// The triggers of the log that are read and not taken yet.
#[derive(Debug, Default)]
pub(crate) struct Scan {
    pub(crate) selection: Selection,
    /// Whose share of the log it selects, and the epoch for which the router was read.
    partition: u32,
    pub(crate) router: Router,
    pub(crate) routed_in: u64,
    /// The last event that was not selected.
    pub(crate) passed: Option<Position>,
    pub(crate) window: Window,
    /// Whether it runs on SWI-Prolog.
    pub(crate) is_swi: bool,
    /// Whether the events of its handlers get origins. Only activities need these.
    pub(crate) is_traced: bool,
    /// The last index whose triggers are taken, if the agent is to stop there.
    pub(crate) last: Option<u64>,
    /// The first position that was not read yet.
    next: Position,
    /// The first suspect among what is read again, and the engines that have died on it.
    pub(crate) suspect: Option<(Position, u32)>,
    pub(super) ready: VecDeque<Item>,
    /// What the waiting triggers and the last batch were selected from.
    reads: VecDeque<Read>,
    /// The last index of what was read without facts.
    without_facts: Option<u64>,
    /// The progress and the cursor of a rebuild after all steps that were read.
    pub(crate) end: Option<(Progress, Position)>,
    pub(crate) unrepeated: Tally,
}

impl Scan {
    pub(super) fn new(agent: &str, from: Position) -> Self {
        let (agent, partition) = split_name(agent);
        let selection = Selection { agent: agent.to_owned(), ..Selection::default() };
        Self { selection, partition, next: from, ..Self::default() }
    }

    /// Returns the position of the first waiting trigger, or where reading goes on if none waits.
    pub(crate) fn next(&self) -> Position {
        self.ready.front().and_then(|item| item.position).map_or(self.next, |(at, _)| at)
    }

    /// Returns the index after which changes are to be read, unless there are enough for a batch, or all up to `until`.
    pub(crate) fn wanted(&mut self, until: u64) -> Option<u64> {
        let (first, after) = (self.next().index, self.next.index.saturating_sub(1));
        self.reads.retain(|read| read.to >= first);
        let has_room = self.ready.len() < self.window.len() && self.reads.len() < MAX_READS;
        // One step may have all writes of a command.
        let has_steps = self.ready.front().is_some_and(|item| item.step.is_some());
        (has_room && !has_steps && after < until).then_some(after)
    }

    /// Drops what was read, and goes on at a position.
    pub(super) fn go_to(&mut self, from: Position) {
        (self.next, self.end) = (from, None);
        self.ready.clear();
        self.reads.clear();
    }

    /// Selects the waiting triggers anew, from a position in or after the last batch.
    pub(super) fn select_again(&mut self, from: Position) {
        self.ready.retain(|item| !item.is_selected());
        let end = std::mem::replace(&mut self.next, from);
        if self.without_facts.take() >= Some(from.index) {
            return self.reads.clear();
        }
        for read in std::mem::take(&mut self.reads) {
            self.read(read);
        }
        self.next = end;
    }

    /// Takes a batch of triggers, up to an index.
    pub(crate) fn take(&mut self, until: u64) -> Vec<Item> {
        let until = until.min(self.last.unwrap_or(u64::MAX));
        let is_wanted = |item: &&Item| item.place().is_none_or(|at| at.index <= until);
        let len = batch_len(
            self.ready.iter().take_while(is_wanted).map(|item| &item.trigger),
            self.window.len(),
        );
        if let Some(first) = self.ready.front_mut().filter(|_| len > 0)
            && let Some((_, deaths)) =
                self.suspect.take_if(|(at, _)| first.position.is_some_and(|it| it.0 == *at))
        {
            first.deaths = deaths;
            return self.ready.drain(..1).collect();
        }
        self.ready.drain(..len).collect()
    }

    /// Selects triggers from changes. Returns warnings about datagrams and keys that cannot be read, and replaced schedules.
    pub(crate) fn read(&mut self, mut read: Read) -> Vec<String> {
        read.steps.take().into_iter().for_each(|steps| self.add_steps(steps));
        let mut warnings = Vec::new();
        for change in &read.changes {
            for (n, effect) in &change.effects {
                let at = Position { index: change.index, n: *n };
                if at < self.next {
                    continue;
                }
                if !self.selection.selects(change, *n, effect) {
                    if matches!(effect, Effect::Emitted { .. }) {
                        self.passed = Some(at);
                    }
                } else if self.router.route(change, *n, effect) == Some(self.partition) {
                    let (mut trigger, why) = trigger_of(change, *n, effect, self.is_swi);
                    if let Trigger::Event { position, .. } | Trigger::Activity { position, .. } =
                        &mut trigger
                    {
                        position.is_traced = self.is_traced;
                        let agent = self.selection.agent.trim_end_matches(REBUILD_SUFFIX);
                        position.is_awaited = position.is_awaited && is_awaited_from(change, agent);
                    }
                    let why = why.or_else(|| self.without_key(change, at, effect));
                    warnings.extend(why.filter(|_| warnings.len() < MAX_WARNINGS));
                    let after = Position { n: at.n + 1, ..at };
                    self.ready.push_back(Item::positioned(trigger, at, after));
                }
            }
            self.next = self.next.max(Position { index: change.index, n: u32::MAX });
        }
        self.next = self.next.max(Position { index: read.to + 1, n: 0 });
        self.without_facts = self.without_facts.max((!read.has_facts).then_some(read.to));
        if !read.changes.is_empty() {
            self.reads.push_back(read);
        }
        warnings
    }

    fn add_steps(&mut self, Steps { all, end, unrepeated }: Steps) {
        (self.end, self.unrepeated) = (end, unrepeated);
        for (trigger, step) in all {
            if step.at >= self.next && (self.selection.datagrams || trigger.heard().is_none()) {
                let after = Position { n: step.at.n + 1, ..step.at };
                let item = Item::positioned(trigger, step.at, after);
                self.ready.push_back(Item { step: Some(step.into()), ..item });
            }
        }
    }

    fn without_key(&self, change: &Change, at: Position, effect: &Effect) -> Option<String> {
        let why = (self.partition == 0).then(|| self.router.error_of(change, effect))??;
        Some(format!(
            "partition_key/2 gave no key ({why}) for the event at {at}, so the main engine \
             handles the event"
        ))
    }
}
