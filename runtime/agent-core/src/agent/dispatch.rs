//! Selects the triggers that an engine handles next.
//!
//! A new version of a module takes effect at its position in the log: the old engine handles what is before it, and a
//! fresh one what comes after.

use super::{Agent, Pending, Phase, Purpose};
use crate::action::{Action, Interest, LettersFirst, Note, Order, Question};
use crate::input::{LoadReason, Unread, View};
use crate::triggers::{Batch, Item, Read};
use std::collections::BTreeSet;
use std::time::Duration;
use synod_core::command::{Command, Record, Transaction};
use synod_core::spellings::MARK;
use synod_core::time::Time;
use synod_engine_api::frame::{Level, Trigger};
use synod_engine_api::trigger_term;

/// While other triggers wait, one batch in so many may be a letter.
const BATCHES_PER_RETRY: u64 = 4;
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
    pub(super) is_idle: bool,
    /// Whether it has handled anything but `on(engine)`.
    pub(super) is_used: bool,
    has_had_batch: bool,
    heard_at: Time,
    /// Up to which index the log is to be read. None if nothing has happened since nothing was found.
    pub(super) unread: Option<u64>,
    /// Up to which index its modules were checked, and where one of them was published again.
    pub(super) modules: (u64, Option<u64>),
    /// When the cursor is moved at the latest, if the agent stays idle.
    cursor_due: Option<Time>,
}

impl Serving {
    pub(super) fn since(now: Time) -> Self {
        Self { heard_at: now, ..Self::default() }
    }

    pub(super) fn may_have_batch(&self) -> bool {
        self.is_idle && self.unread.is_some()
    }
}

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
        if Some(serving.modules.0) < serving.unread {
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
            self.log(Level::Warning, format!("{count} {text}"));
        }
        match self.next(view, serving) {
            Next::Batch(items) => self.send(view, items),
            Next::Locate(order) => {
                self.with_engine(|it| it.is_idle = false);
                self.hear_engine();
                self.order(*order);
            }
            Next::Letter => self.ask(Question::Letters(self.retries.next()), Pending::Retry),
            Next::Unread(after) => {
                let is_watching = !self.queue.scan.watches.is_empty();
                self.ask(Question::Changes(after, is_watching), Pending::Batch(after));
            }
            Next::Renewal if self.next_engine.is_none() => {
                self.log(
                    Level::Info,
                    "a new version of a module was published; starting a new engine to load it",
                );
                self.load(view, LoadReason::Renew, None);
            }
            // An empty batch updates the engine's replica.
            _ if view.is_engine_ageing() => self.send(view, Vec::new()),
            Next::Renewal => self.with_engine(|it| (it.unread, it.cursor_due) = (None, None)),
            Next::Nothing => self.rest(view),
        }
    }

    fn next(&mut self, view: &impl View, serving: Serving) -> Next {
        let alone = |trigger| Next::Batch(vec![Item::unpositioned(trigger)]);
        let mail = || {
            let items: Vec<_> = view.mailbox().take().into_iter().map(Item::unpositioned).collect();
            (!items.is_empty()).then_some(Next::Batch(items))
        };
        let (checked, newer) = serving.modules;
        if self.is_started && newer.is_some_and(|at| self.queue.next_index() > at) {
            self.note(Note::Reached(self.queue.next().index - 1));
            return Next::Renewal;
        }
        if !serving.has_had_batch && !self.deaths.skips_engine() {
            return alone(Trigger::Engine);
        }
        if let Some(order) = self.overrun_to_locate() {
            return Next::Locate(Box::new(order));
        }
        if !self.is_started {
            return alone(Trigger::Start);
        }
        let has_letters = self.retries.next().is_some();
        match self.retries.first {
            LettersFirst::Begun if has_letters => return Next::Letter,
            LettersFirst::Begun => self.set_letters_first(LettersFirst::Done),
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
        let of_log = || self.next_of_log(view, serving.unread?, newer.unwrap_or(checked));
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
        self.note(Note::Reached(handled));
        self.queue_timers(view, handled);
        (!items.is_empty()).then_some(Next::Batch(items))
    }

    pub(super) fn on_modules(&mut self, checked: u64, newer: Option<u64>) {
        self.with_engine(|it| it.modules = (checked, newer));
    }

    pub(super) fn on_changes(&mut self, view: &impl View, after: u64, read: Result<Read, Unread>) {
        if !read.as_ref().is_ok_and(|read| read.to > after) {
            // No more is read until something has changed.
            self.with_engine(|it| it.unread = Some(0));
        }
        match read {
            Ok(read) => {
                self.queue.scan.is_swi =
                    self.program.declared.iter().any(|it| it.predicate == *MARK);
                self.queue.scan.is_traced = view.uses_agenda();
                let warnings = self.queue.scan.read(read);
                warnings.into_iter().for_each(|warning| self.log(Level::Warning, warning));
            }
            Err(Unread::Gone(first)) => {
                let gap = self.queue.skip_to(self.tenure.cursor, first);
                self.send(view, vec![gap]);
            }
            Err(Unread::Sealed) => self.log(
                Level::Warning,
                "the agent waits at encrypted events until this node has the keys of the space's \
                 subjects",
            ),
            Err(Unread::Failed(e)) => self.log(Level::Error, format!("events cannot be read: {e}")),
        }
    }

    pub(super) fn send(&mut self, view: &impl View, mut items: Vec<Item>) {
        // Letters and records keep what the program has got.
        items.iter_mut().for_each(|it| it.trigger.set_form(self.program.wants_details));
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
        self.with_engine(|it| (it.is_idle, it.has_had_batch) = (false, true));
        self.order(Order::Batch(self.batches, triggers, named));
    }

    /// Nothing waits. Moves the cursor if it is far behind or has been for long, so that little is read again at the next
    /// start, and retention need not wait.
    fn rest(&mut self, view: &impl View) {
        let Phase::Serving(serving) = &mut self.phase else { return };
        let (from, end, now) = (self.tenure.cursor, self.queue.scan.end, self.now);
        let to = match self.settings.rebuild_prefix {
            Some(_) => end.filter(|it| it.0.next == self.queue.scan.next()).map_or(from, |it| it.1),
            None => self.queue.scan.next(),
        };
        let is_old = serving.cursor_due.take_if(|due| *due <= now).is_some();
        serving.unread = None;
        // A new member's log begins at a snapshot. To its standby, an older cursor would look like a gap.
        let is_passed = |at: u64| (from.index..to.index).contains(&at);
        let has_new_members = || view.members_changed_in_cut_log().is_some_and(is_passed);
        let router = &self.queue.scan.router;
        let max_age =
            if router.has_partitions() { MAX_PARTITION_CURSOR_AGE } else { MAX_CURSOR_AGE };
        // The space keeps earlier layouts until all cursors are past them.
        let ends_layouts = from < router.of.horizon() && router.of.horizon() <= to;
        let is_far_back = view.is_far_back(from.index) && !view.is_far_back(to.index);
        // Without a leader the commit would keep the agent from its messages.
        let is_due = match is_old {
            _ if to <= from => false,
            _ if (ends_layouts || is_far_back || has_new_members()) && view.has_leader() => true,
            true => view.has_leader() && view.has_event_from(from),
            false => {
                serving.cursor_due.get_or_insert(now + max_age);
                to.index - from.index >= MAX_CURSOR_LAG
            }
        };
        if is_due {
            let origin = self.tenure.origin(to, Record::default(), None);
            let after = end.map(|(progress, _)| (progress, self.queue.scan.unrepeated.clone()));
            let note = self.progress_note(view, after.clone());
            self.take_steps(after);
            let empty = Transaction::new(origin, 0, Vec::new(), Vec::from_iter(note));
            self.commit(Command::Transact(empty), Purpose::Cursor(to));
        }
    }

    pub(super) fn serving_interest(&self, serving: &Serving) -> Interest {
        let own = if serving.is_idle { serving.cursor_due } else { self.silent_at(serving) };
        let timeout = own.into_iter().chain(self.timers.next()).min();
        Interest { engine: true, changes: serving.is_idle, timeout }
    }

    /// Returns when an engine that works has sent nothing for too long.
    fn silent_at(&self, serving: &Serving) -> Option<Time> {
        let limit = Duration::from_millis(self.settings.options.max_time_ms);
        let all = limit.saturating_mul(self.queue.batch.items.len().max(1) as u32);
        (!serving.is_idle && !limit.is_zero()).then(|| serving.heard_at + all + SILENCE_TIMEOUT)
    }

    pub(super) fn on_timeout(&mut self, view: &impl View) {
        let Phase::Serving(serving) = &self.phase else { return };
        if self.silent_at(serving).is_some_and(|at| at <= self.now) {
            return self.engine_died("stopped responding and was killed");
        }
        if self.timers.expire(self.now) {
            // The timers of a program that handles nothing of the log need no quorum.
            let is_watching = !self.queue.scan.watches.is_empty();
            match self.program.events || self.program.datagrams || is_watching {
                true => self.act(Action::FindLogEnd(self.now)),
                false => self.on_log_end(view, self.now, 0),
            }
        }
        self.wake(view);
    }

    pub(super) fn on_log_end(&mut self, view: &impl View, at: Time, index: u64) {
        self.timers.set_log_end(at, index);
        // If nothing of the log waits, timers need not wait for the engine. So they keep their place among messages.
        if matches!(self.phase, Phase::Serving(Serving { is_idle: false, .. })) {
            let may_wait = !self.queue.scan.watches.is_empty()
                || view.has_event_from(self.tenure.cursor)
                || view.lacks_keys_from(self.tenure.cursor.index);
            self.queue_timers(view, if may_wait { 0 } else { u64::MAX });
        }
        self.wake(view);
    }

    fn queue_timers(&mut self, view: &impl View, handled: u64) {
        self.timers.take(handled, self.now).into_iter().for_each(|it| view.mailbox().put_timer(it));
    }

    pub(super) fn hear_engine(&mut self) {
        let now = self.now;
        self.with_engine(|it| it.heard_at = now);
    }

    pub(super) fn with_engine(&mut self, change: impl FnOnce(&mut Serving)) {
        if let Phase::Serving(serving) = &mut self.phase {
            change(serving);
        }
    }
}
