//! Selects the triggers that an engine handles next.
//!
//! A new version of a module takes effect at its position in the log: the old engine handles what is before it, and a
//! fresh one what comes after.

use super::rebuilding::take_steps;
use super::serving::Serving;
use super::{Agent, Pending, Phase};
use crate::action::{Action, LettersFirst, Note, Order, Question};
use crate::input::{LoadReason, Unread, View};
use crate::standing::Standing;
use crate::triggers::{Batch, Item, Read};
use std::collections::BTreeSet;
use std::time::Duration;
use synod_core::spellings::MARK;
use synod_core::time::Time;
use synod_engine_api::frame::{Level, Trigger};
use synod_engine_api::trigger_term;

/// While other triggers wait, one batch in so many may be a letter.
const BATCHES_PER_RETRY: u64 = 4;

/// What an idle engine gets next.
enum Next {
    Batch(Vec<Item>),
    Letter,
    /// The search for where a handler has passed a limit.
    Locate(Box<Order>),
    /// That depends on the changes after this index.
    Unread(u64),
    /// What waits is for an engine with newer modules.
    Renewal,
    Nothing,
}

impl<C: Clone> Agent<C> {
    pub(super) fn dispatch(&mut self, view: &impl View) {
        let Phase::Serving(serving) = self.phase else { return };
        if self.queue.scan.routed_in != self.tenure.epoch {
            return self.ask(Question::Standing, Pending::Router);
        }
        if serving.has_unchecked_modules() {
            return self.ask(Question::NewerModule, Pending::Batch(view.applied()));
        }
        let destroyed = view.destroyed_keys();
        if std::mem::replace(&mut self.queue.destroyed, destroyed) != destroyed {
            // An event about a forgotten subject would bring it back.
            self.queue.go_to(self.queue.next());
        }
        if let Some(count) = view.mailbox().dropped_to_tell() {
            let text =
                "timers, messages or datagrams were dropped, because the agent's queue was full";
            self.out.log(Level::Warning, format!("{count} {text}"));
        }
        match self.next(view, serving) {
            Next::Batch(items) => self.send(view, items),
            Next::Locate(order) => {
                self.phase.with_engine(|it| it.on_search(self.now));
                self.out.order(*order);
            }
            Next::Letter => self.ask(Question::Letters(self.retries.next()), Pending::Retry),
            Next::Unread(after) => {
                let is_watching = !self.queue.scan.selection.watches.is_empty();
                self.ask(Question::Changes(after, is_watching), Pending::Batch(after));
            }
            Next::Renewal if !self.next_engine.exists() => {
                self.out.log(
                    Level::Info,
                    "a new version of a module was published; starting a new engine to load it",
                );
                self.load(view, LoadReason::Renew, None);
            }
            // An empty batch updates the engine's replica.
            _ if view.is_engine_ageing() => self.send(view, Vec::new()),
            Next::Renewal => self.phase.with_engine(Serving::await_renewal),
            Next::Nothing => self.rest(view),
        }
    }

    fn next(&mut self, view: &impl View, serving: Serving) -> Next {
        let alone = |trigger| Next::Batch(vec![Item::unpositioned(trigger)]);
        let mail = || {
            let items: Vec<_> = view.mailbox().take().into_iter().map(Item::unpositioned).collect();
            (!items.is_empty()).then_some(Next::Batch(items))
        };
        let (checked, newer) = serving.modules();
        if self.is_started && newer.is_some_and(|at| self.queue.next_index() > at) {
            self.out.note(Note::Reached(self.queue.next().index - 1));
            return Next::Renewal;
        }
        if !serving.has_had_batch() && !self.deaths.skips_engine() {
            return alone(Trigger::Engine);
        }
        if let Some(order) = self.deaths.overrun_to_locate() {
            return Next::Locate(Box::new(order));
        }
        if !self.is_started {
            return alone(Trigger::Start);
        }
        let has_letters = self.retries.next().is_some();
        match self.retries.first() {
            LettersFirst::Begun if has_letters => return Next::Letter,
            LettersFirst::Begun => self.retries.set_first(LettersFirst::Done, &mut self.out),
            _ => {}
        }
        if let Some(suspect) = self.queue.suspects.pop_front() {
            return Next::Batch(vec![suspect]);
        }
        // Other triggers are handled between letters, which have waited already.
        if has_letters && self.batches % BATCHES_PER_RETRY == 1 {
            return Next::Letter;
        }
        // Triggers with and without a position take turns, so that neither kind starves.
        let mail_first = self.batches.is_multiple_of(2).then(mail).flatten();
        let of_log = || self.next_of_log(view, serving.unread()?, newer.unwrap_or(checked));
        let otherwise = if has_letters { Next::Letter } else { Next::Nothing };
        mail_first.or_else(of_log).or_else(mail).unwrap_or(otherwise)
    }

    /// Has the log read up to `unread`, and takes its triggers up to `last`.
    fn next_of_log(&mut self, view: &impl View, unread: u64, last: u64) -> Option<Next> {
        let scan = &mut self.queue.scan;
        let first = scan.next().index;
        let items = match scan.wanted(unread) {
            // What is sealed would be passed over, as if it was forgotten.
            _ if view.lacks_keys_from(first) => Vec::new(),
            Some(after) => return Some(Next::Unread(after)),
            None => scan.take(last),
        };
        scan.window.begin(self.now, items.len());
        let handled = first.saturating_sub(1);
        self.out.note(Note::Reached(handled));
        self.queue_timers(view, handled);
        (!items.is_empty()).then_some(Next::Batch(items))
    }

    /// A layout changes only with the epochs of all partitions. If this is a later one, nothing commits by it.
    pub(super) fn on_router(&mut self, standing: Standing) {
        self.queue.scan.selection.dropped_until = standing.dropped_until;
        match standing.is_open {
            true => self.queue.route(*standing.partitioning, self.tenure.epoch, self.tenure.cursor),
            false => self.phase.with_engine(Serving::sleep),
        }
    }

    pub(super) fn on_changes(&mut self, view: &impl View, after: u64, read: Result<Read, Unread>) {
        if !read.as_ref().is_ok_and(|read| read.to > after) {
            // No more is read until something has changed.
            self.phase.with_engine(|it| it.read_until(0));
        }
        match read {
            Ok(read) => {
                self.queue.scan.is_swi =
                    self.program.declared.iter().any(|it| it.predicate == *MARK);
                self.queue.scan.is_traced = view.uses_agenda();
                self.queue.scan.selection.takes_all = view.is_cursor_followed();
                let warnings = self.queue.scan.read(read);
                warnings.into_iter().for_each(|warning| self.out.log(Level::Warning, warning));
            }
            Err(Unread::Gone(first)) => {
                let gap = self.queue.skip_to(self.tenure.cursor, first);
                self.send(view, vec![gap]);
            }
            Err(Unread::Sealed) => self.out.log(
                Level::Warning,
                "the agent waits at encrypted events until this node has the keys of the space's \
                 subjects",
            ),
            Err(Unread::Failed(e)) => {
                self.out.log(Level::Error, format!("events cannot be read: {e}"))
            }
        }
    }

    pub(super) fn send(&mut self, view: &impl View, mut items: Vec<Item>) {
        // Letters and records keep what the program has got.
        items.iter_mut().for_each(|it| it.trigger.upgrade());
        let triggers: Vec<Trigger> = items.iter().map(|item| item.trigger.clone()).collect();
        let mut named = BTreeSet::new();
        if let Some(subjects) = view.subjects() {
            let terms = triggers.iter().filter_map(trigger_term);
            terms.for_each(|term| subjects.find_subjects(&term, &mut named));
        }
        // The inputs of a call do not show which subjects it is about.
        let is_known = (named.is_empty() || self.queue.destroyed == view.destroyed_keys())
            && items.iter().all(Item::is_for_handler);
        self.queue.batch = Batch { items, done: 0, about: is_known.then(|| named.clone()) };
        self.batches += 1;
        self.phase.with_engine(Serving::on_batch);
        self.out.order(Order::Batch(self.batches, triggers, named));
    }

    /// Nothing waits. Moves the cursor if it is far behind or has been for long, so that little is read again at the next
    /// start, and retention need not wait.
    fn rest(&mut self, view: &impl View) {
        let Phase::Serving(serving) = &mut self.phase else { return };
        let (from, end) = (self.tenure.cursor, self.queue.scan.end);
        let to = match self.rebuilding.is_rebuild() {
            true => end.filter(|it| it.0.next == self.queue.scan.next()).map_or(from, |it| it.1),
            false => self.queue.scan.next(),
        };
        if serving.rest(view, &self.queue.scan.router, from, to, self.now) {
            let after = end.map(|(progress, _)| (progress, self.queue.scan.unrepeated.clone()));
            let note = self.rebuilding.progress_note(after.clone());
            take_steps(&mut self.queue.scan.unrepeated, after, &mut self.out);
            self.move_cursor(view, to, note);
        } else if self.queue.scan.selection.takes_all
            && let Some(to) = self.take_passed(view)
        {
            self.move_cursor(view, to, None);
        }
    }

    /// Returns how long the handlers of the batch may take together, or zero if there is no limit.
    pub(super) fn batch_limit(&self) -> Duration {
        let limit = Duration::from_millis(self.settings.options.max_time_ms);
        limit.saturating_mul(self.queue.batch.items.len().max(1) as u32)
    }

    pub(super) fn on_timeout(&mut self, view: &impl View) {
        let Phase::Serving(serving) = &self.phase else { return };
        if serving.silent_at(self.batch_limit()).is_some_and(|at| at <= self.now) {
            return self.engine_died("stopped responding and was killed");
        }
        if self.timers.expire(self.now) {
            // The timers of a program that handles nothing of the log need no quorum.
            let is_watching = !self.queue.scan.selection.watches.is_empty();
            match self.program.events || self.program.datagrams || is_watching {
                true => self.out.act(Action::FindLogEnd(self.now)),
                false => self.on_log_end(view, self.now, 0),
            }
        }
        self.wake(view);
    }

    pub(super) fn on_log_end(&mut self, view: &impl View, at: Time, index: u64) {
        self.timers.set_log_end(at, index);
        // If nothing of the log waits, timers need not wait for the engine. So they keep their place among messages.
        if self.phase.is_busy() {
            let may_wait = !self.queue.scan.selection.watches.is_empty()
                || view.has_event_from(self.tenure.cursor)
                || view.lacks_keys_from(self.tenure.cursor.index);
            self.queue_timers(view, if may_wait { 0 } else { u64::MAX });
        }
        self.wake(view);
    }

    fn queue_timers(&mut self, view: &impl View, handled: u64) {
        self.timers.take(handled, self.now).into_iter().for_each(|it| view.mailbox().put_timer(it));
    }
}
