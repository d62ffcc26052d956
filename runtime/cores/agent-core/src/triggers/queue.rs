//! The triggers that were taken and are not handled yet, in their order: the engine's batch, suspects, and what is read ahead.

use super::item::{Item, USUAL_BATCH};
use super::mailbox::Mailbox;
use super::scan::Scan;
use crate::filter::Filter;
use crate::partitions::Router;
use crate::tenure::Program;
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use synod_core::apply::Partitioning;
use synod_core::kb::Position;
use synod_core::subject::KeyId;
use synod_engine_api::frame::{Source, Trigger};

/// Triggers that were sent to an engine together.
#[derive(Debug, Default)]
pub(crate) struct Batch {
    pub(crate) items: Vec<Item>,
    /// How many of the items are handled.
    pub(crate) done: usize,
    /// The keys of the subjects that the items name. Not known if one was forgotten while the batch was made.
    pub(crate) about: Option<BTreeSet<KeyId>>,
}

#[derive(Debug, Default)]
pub(crate) struct Queue {
    pub(crate) batch: Batch,
    /// Items of batches in which an engine died, to be sent one at a time.
    pub(crate) suspects: VecDeque<Item>,
    pub(crate) scan: Scan,
    /// How many keys of subjects had been destroyed before the waiting triggers were read.
    pub(crate) destroyed: u64,
}

impl Queue {
    pub(crate) fn new(agent: &str, from: Position, program: &Program) -> Self {
        let mut new = Self { scan: Scan::new(agent, from), ..Self::default() };
        new.select_for(program, from);
        new
    }

    /// Whether a program takes other events than the present one.
    pub(crate) fn selects_otherwise(&self, program: &Program) -> bool {
        let present = &self.scan.selection;
        *present.filter != Filter::of_claim(&present.agent, &program.declared)
    }

    /// Selects for a program. If that takes other events, it reads again from the cursor.
    pub(crate) fn select_for(&mut self, program: &Program, cursor: Position) {
        self.scan.selection.datagrams = program.datagrams;
        if self.selects_otherwise(program) {
            let filter = Filter::of_claim(&self.scan.selection.agent, &program.declared);
            self.scan.selection.filter = Arc::new(filter);
            self.read_again(cursor);
        }
    }

    fn read_again(&mut self, cursor: Position) {
        self.scan.selection.watches_from = self.scan.selection.watches_from.max(self.next());
        self.go_to(cursor);
    }

    /// Returns the first position after the batch that may have a trigger.
    pub(crate) fn next(&self) -> Position {
        self.suspects.iter().find_map(|item| item.position).map_or(self.scan.next(), |(at, _)| at)
    }

    /// Returns the index whose modules the first trigger after the batch gets.
    pub(crate) fn next_index(&self) -> u64 {
        let waiting = self.suspects.iter().chain(&self.scan.ready).find_map(Item::place);
        waiting.or(self.scan.end.map(|(it, _)| it.floor)).unwrap_or(self.scan.next()).index
    }

    /// Drops what waits of the log, and has it read from a position.
    pub(crate) fn go_to(&mut self, from: Position) {
        let first = self.suspects.iter().find_map(|item| Some((item.position?.0, item.deaths)));
        self.scan.suspect = first.or(self.scan.suspect);
        self.drop_taken(|item| item.position.is_some());
        self.scan.go_to(from);
    }

    /// Goes on at the first index that the log has, with a trigger for what is gone since the cursor.
    pub(crate) fn skip_to(&mut self, cursor: Position, first: u64) -> Item {
        let after = Position { index: first, n: 0 };
        self.go_to(after);
        let gap = Trigger::Gap { from: cursor.index, to: first.saturating_sub(1) };
        Item::positioned(gap, cursor, after)
    }

    /// Drops items that were taken and are not handled yet. The engine leaves the rest of a batch that has one of them.
    pub(crate) fn drop_taken(&mut self, is_it: impl Fn(&Item) -> bool) {
        self.suspects.retain(|item| !is_it(item));
        self.batch.items.extract_if(self.batch.done.., |item| is_it(item)).for_each(drop);
    }

    /// Selects anew what was read ahead, since the last handler has changed the watches.
    pub(crate) fn select_again(&mut self, cursor: Position) {
        // A trigger without a position comes after all that was passed over.
        let has_position = self.batch.items.first().is_some_and(|item| item.position.is_some());
        let from = if has_position { cursor } else { self.next() };
        self.drop_taken(Item::is_selected);
        self.scan.select_again(from);
    }

    /// Selects by the partitioning that was read in an epoch. If that divides the events otherwise, it reads again from the cursor.
    pub(crate) fn route(&mut self, partitioning: Partitioning, epoch: u64, cursor: Position) {
        self.scan.routed_in = epoch;
        if !self.scan.router.routes_as(&partitioning) {
            self.scan.router = Router::new(partitioning);
            self.read_again(cursor);
        }
    }

    /// Without this, the next commit would move the cursor over the item.
    pub(crate) fn keep_suspect(&mut self, item: Item) {
        if item.position.is_some() {
            self.suspects.push_front(item);
        }
    }

    /// Forgets how many engines have died on each suspect.
    pub(crate) fn forget_deaths(&mut self) {
        self.suspects.iter_mut().for_each(|suspect| suspect.deaths = 0);
        self.scan.suspect = None;
    }

    /// Ends the batch. The items that are not handled go back to where they came from.
    pub(crate) fn put_back(&mut self, mailbox: &mut Mailbox) {
        let Batch { items, done, .. } = std::mem::take(&mut self.batch);
        let (unpositioned, positioned): (Vec<Item>, Vec<Item>) =
            items.into_iter().skip(done).partition(|item| item.position.is_none());
        let triggers = unpositioned.into_iter().map(|item| item.trigger);
        let is_mail = |it: &Trigger| !matches!(it.source(), Source::Agent | Source::Record);
        mailbox.put_back(triggers.filter(is_mail));
        let front =
            if self.suspects.is_empty() { &mut self.scan.ready } else { &mut self.suspects };
        positioned.into_iter().rev().for_each(|item| front.push_front(item));
    }

    /// Ends a batch in which an engine has died. Returns the cause if it was alone. Of several, any may be the cause.
    pub(crate) fn blame(&mut self) -> Option<Item> {
        let Batch { items, done, .. } = std::mem::take(&mut self.batch);
        let was_alone = items.len() == 1;
        let mut left = items.into_iter().skip(done);
        if was_alone {
            return left.next();
        }
        // So many would take too long one by one.
        if left.len() > USUAL_BATCH {
            self.scan.window.narrow();
            left.rev().for_each(|item| self.scan.ready.push_front(item));
        } else {
            left.rev().for_each(|item| self.suspects.push_front(item));
        }
        None
    }
}
