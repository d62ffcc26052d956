//! Finds an agent's triggers in the log: events and watched changes. They are read from the feed or, if the agent
//! is far behind, from the log's files.

use super::mailbox::Room;
use super::multicast;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use synod_core::apply::{Change, Effect};
use synod_core::datagrams::Datagram;
use synod_core::kb::{Indicator, Position};
use synod_prolog::frame::{self, Trigger, What};
use synod_space::{Changes, History, Space, Watch, Watched};
use synod_store::past::PastError;

/// Changes read from the log's files at a time.
const MAX_HISTORY_CHANGES: usize = 4096;
/// Bytes of changes taken from the feed at a time.
const MAX_FEED_BYTES: usize = 4 << 20;
/// Reads whose changes are kept while their triggers wait.
const MAX_READS: usize = 4;
/// Warnings about unreadable datagrams that are kept until they are logged.
const MAX_WARNINGS: usize = 16;

/// A trigger, and its position in the log if it has one.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Item {
    pub(crate) trigger: Trigger,
    /// The trigger's position, and the cursor after it.
    pub(crate) position: Option<(Position, Position)>,
    /// Engines that died on this trigger when it was alone in its batch.
    pub(crate) deaths: u32,
}

impl Item {
    /// Returns the item of a trigger without a position in the log.
    pub(crate) fn unpositioned(trigger: Trigger) -> Self {
        Self { trigger, position: None, deaths: 0 }
    }

    /// Returns the item of a trigger at position `at`. Handling it moves the cursor to `after`.
    pub(crate) fn positioned(trigger: Trigger, at: Position, after: Position) -> Self {
        Self { trigger, position: Some((at, after)), deaths: 0 }
    }

    /// Whether a [`Filter`] has selected it from the log.
    pub(crate) fn is_selected(&self) -> bool {
        self.position.is_some() && !matches!(self.trigger, Trigger::Gap { .. })
    }
}

/// The predicates that an agent watches.
#[derive(Debug, Default)]
pub(crate) struct Watches(BTreeMap<Indicator, (bool, Watch)>);

impl Watches {
    /// Watches a predicate. With `others`, changes by the agent itself do not count.
    pub(crate) fn watch(
        &mut self,
        watched: &Arc<Watched>,
        agent: &str,
        predicate: Indicator,
        others: bool,
    ) {
        let watch = watched.watch(Some(predicate.clone()), others.then_some(agent));
        self.0.insert(predicate, (others, watch));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn unwatch(&mut self, predicate: &Indicator) {
        self.0.remove(predicate);
    }

    pub(crate) fn are_changed_by(&self, effect: &frame::Effect) -> bool {
        let (name, arity, wanted) = match effect {
            frame::Effect::Watch { name, arity, others } => (name, arity, Some(others)),
            frame::Effect::Unwatch { name, arity } => (name, arity, None),
            _ => return false,
        };
        self.0.get(&Indicator::new(name, *arity)).map(|(others, _)| others) != wanted
    }

    fn includes(&self, predicate: &Indicator, is_own: bool) -> bool {
        self.0.get(predicate).is_some_and(|(others, _)| !(*others && is_own))
    }
}

/// Selects the changes that are triggers of an agent.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Filter<'a> {
    pub(crate) watches: &'a Watches,
    /// Whether the program may have a clause for ordered datagrams.
    pub(crate) datagrams: bool,
}

/// Reads the log for one agent.
#[derive(Debug)]
pub(crate) struct Scan {
    agent: String,
    /// The first position that was not read yet.
    next: Position,
    ready: VecDeque<Item>,
    /// What the waiting triggers and the last batch were selected from.
    reads: VecDeque<Changes>,
    /// Changes that the feed no longer has. Kept open between reads, since opening it reads the log from a snapshot
    /// on.
    history: Option<History>,
    /// Warnings about datagrams of SWI-Prolog that could not be read.
    warnings: Vec<String>,
    /// The last index whose triggers are taken, if the agent is to stop there.
    last: Option<u64>,
    /// The index of the space when triggers were first taken.
    begun: Option<u64>,
    /// How many keys of subjects had been destroyed before the waiting triggers were read.
    destroyed: u64,
}

impl Scan {
    pub(crate) fn new(agent: &str, from: Position) -> Self {
        Self {
            agent: agent.to_owned(),
            next: from,
            ready: VecDeque::new(),
            reads: VecDeque::new(),
            history: None,
            warnings: Vec::new(),
            last: None,
            begun: None,
            destroyed: 0,
        }
    }

    /// Takes no trigger after an index.
    pub(crate) fn stop_after(&mut self, index: u64) {
        self.last = Some(index);
    }

    pub(crate) fn take_warnings(&mut self) -> Vec<String> {
        std::mem::take(&mut self.warnings)
    }

    /// Returns the position of the first waiting trigger, or where reading goes on if none waits.
    pub(crate) fn next(&self) -> Position {
        self.ready.front().and_then(|item| item.position).map_or(self.next, |(at, _)| at)
    }

    /// Puts items back to the front of the queue, in order.
    pub(crate) fn put_back(&mut self, items: impl DoubleEndedIterator<Item = Item>) {
        items.rev().for_each(|item| self.ready.push_front(item));
    }

    /// Whether triggers that were read may be about a subject that was forgotten since.
    pub(crate) fn is_outdated(&self, space: &Space) -> bool {
        self.destroyed != space.subjects().destroyed()
    }

    /// Has the waiting triggers read again, without those about forgotten subjects.
    pub(crate) fn rewind(&mut self, space: &Space) {
        self.destroyed = space.subjects().destroyed();
        self.reads.clear();
        if !self.ready.is_empty() {
            (self.next, self.history) = (self.next(), None);
            self.ready.clear();
        }
    }

    /// Drops what was read, and reads again from a position.
    pub(crate) fn return_to(&mut self, from: Position) {
        (self.next, self.history) = (from, None);
        self.ready.clear();
        self.reads.clear();
    }

    /// Replaces the waiting triggers by those that another filter selects, from a position in or after the last batch.
    pub(crate) fn select_again(&mut self, from: Position, filter: Filter<'_>) {
        let (end, warnings) = (self.next, self.warnings.len());
        self.ready.retain(|item| !item.is_selected());
        self.next = from;
        for changes in std::mem::take(&mut self.reads) {
            self.read_changes(changes, filter);
        }
        self.next = end;
        self.warnings.truncate(warnings);
    }

    /// Returns the next triggers, `max` at most.
    pub(crate) async fn take(
        &mut self,
        space: &Space,
        filter: Filter<'_>,
        max: usize,
    ) -> Result<Vec<Item>, PastError> {
        let begun = *self.begun.get_or_insert_with(|| space.feed().applied());
        loop {
            let first = self.next().index;
            self.reads.retain(|changes| changes.to >= first);
            if self.ready.len() >= max || self.reads.len() >= MAX_READS {
                break;
            }
            let (before, after) = (self.next, self.next.index.saturating_sub(1));
            match space.subjects().changes_after(space.feed(), after, MAX_FEED_BYTES, begun) {
                Some(changes) => {
                    self.history = None;
                    self.read_changes(changes, filter);
                }
                None => self.read_history(space, filter).await?,
            }
            if self.next == before {
                break;
            }
        }
        let is_wanted = |item: &&Item| {
            self.last.is_none_or(|last| item.position.is_none_or(|(at, _)| at.index <= last))
        };
        let mut room = Room::default();
        let fits = |item: &&Item| room.takes(&item.trigger);
        let len = self.ready.iter().take(max).take_while(is_wanted).take_while(fits).count();
        Ok(self.ready.drain(..len).collect())
    }

    fn read_changes(&mut self, changes: Changes, filter: Filter<'_>) {
        for change in &changes.changes {
            self.read_change(change, filter);
        }
        self.next = self.next.max(Position { index: changes.to + 1, n: 0 });
        if !changes.changes.is_empty() {
            self.reads.push_back(changes);
        }
    }

    /// Reads changes that the feed no longer has.
    async fn read_history(&mut self, space: &Space, filter: Filter<'_>) -> Result<(), PastError> {
        let mut history = match self.history.take() {
            Some(history) => history,
            None => space.history(self.next.index.saturating_sub(1)).await?,
        };
        let read = tokio::task::spawn_blocking(move || {
            let mut changes = Vec::new();
            while changes.len() < MAX_HISTORY_CHANGES {
                match history.next_change()? {
                    Some(change) => changes.push(change),
                    None => return Ok((changes, history.index(), None)),
                }
            }
            Ok::<_, PastError>((changes, history.index(), Some(history)))
        });
        let (changes, to, history) = read.await.map_err(|_| PastError::Closed)??;
        self.history = history;
        let changes: Vec<Arc<Change>> = changes;
        self.read_changes(Changes { changes, to, more: true }, filter);
        Ok(())
    }

    fn read_change(&mut self, change: &Change, filter: Filter<'_>) {
        let Filter { watches, datagrams } = filter;
        let is_own = change.is_by(&self.agent);
        for (n, effect) in &change.effects {
            let at = Position { index: change.index, n: *n };
            let is_selected = match effect {
                Effect::Emitted { event } => datagrams || !Datagram::is_one(&change.by, event),
                Effect::Asserted { predicate, .. } | Effect::Retracted { predicate, .. } => {
                    watches.includes(predicate, is_own)
                }
            };
            if at < self.next || !is_selected {
                continue;
            }
            let (trigger, why) = trigger_of(&change.by, at, effect);
            self.warnings.extend(why.filter(|_| self.warnings.len() < MAX_WARNINGS));
            let after = Position { index: at.index, n: at.n + 1 };
            self.ready.push_back(Item::positioned(trigger, at, after));
        }
        self.next = self.next.max(Position { index: change.index, n: u32::MAX });
    }
}

/// Returns the trigger of an effect at a position, and why the term of a datagram of SWI-Prolog could not be read.
pub(crate) fn trigger_of(by: &str, at: Position, effect: &Effect) -> (Trigger, Option<String>) {
    let position = frame::Position { index: at.index, n: at.n };
    let (what, fact) = match effect {
        Effect::Emitted { event } => {
            return match Datagram::read(by, event) {
                Some(datagram) => multicast::ordered(position, datagram),
                None => {
                    let (from, term) = (by.to_owned(), event.to_vec());
                    (Trigger::Event { position, from, term }, None)
                }
            };
        }
        Effect::Asserted { order, fact, .. } if *order < 0 => (What::Asserta, fact),
        Effect::Asserted { fact, .. } => (What::Assertz, fact),
        Effect::Retracted { fact, .. } => (What::Retract, fact),
    };
    (Trigger::Changed { position, what, fact: fact.to_vec() }, None)
}

/// Whether there is an event at a position or after it, or the feed does not go back so far.
pub(crate) fn has_event_from(space: &Space, from: Position) -> bool {
    let has_event = |change: &Change| {
        change.effects.iter().any(|(n, effect)| {
            let at = Position { index: change.index, n: *n };
            matches!(effect, Effect::Emitted { .. }) && at >= from
        })
    };
    space.feed().any_after(from.index.saturating_sub(1), has_event).unwrap_or(true)
}
