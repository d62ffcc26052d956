//! An agent's status: its state and counters. Its task updates them.

use super::exports::Exports;
use super::modules::LoadedModules;
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Instant;
use synod_api::{CatchingUp, ExportInfo, Problem};
use synod_engine_client::goal::rebuild_calls::Doubts;
use synod_prolog::frame::Export;
use synod_space::rates::Meter;
use tokio::sync::{Notify, watch};

/// How many commands an agent that keeps pace with new events may be behind, and count as caught up with the past.
const CAUGHT_UP_LAG: u64 = 1000;

/// The status of an agent on this node.
#[derive(Debug, Default)]
pub struct Status {
    /// The attempts of its activities.
    pub attempts: AtomicU64,
    /// The attempts of its activities that have failed.
    pub failed_attempts: AtomicU64,
    state: Mutex<RunState>,
    handled: AtomicU64,
    failed: AtomicU64,
    /// Events whose handlers failed or threw, and that are no letters.
    skipped: AtomicU64,
    /// The index that it has stayed at while it was behind, and since when.
    stalled: Mutex<Option<(u64, Instant)>>,
    deaths: AtomicU64,
    /// Commands that the log no longer had when the agent should have handled them, and whose `on(gap(..))` failed.
    /// It is 0 again once the space has the number.
    missed: AtomicU64,
    /// Engines that have run the agent, including the first.
    engines: AtomicU64,
    meter: Meter,
    /// The index up to which the agent has handled its triggers.
    handled_index: watch::Sender<u64>,
    /// Notified when somebody begins to wait for that index.
    awaited: Notify,
    /// Whether its engine has got nothing since the log last woke its task.
    pub is_idle: AtomicBool,
    /// Warnings from loading the program.
    warnings: Mutex<Vec<Problem>>,
    /// The permissions that this node lacks to run the agent, in words.
    lacks: Mutex<Option<String>>,
    /// The events that the program has clauses for, if these are all.
    events: Mutex<Option<Vec<String>>>,
    exports: Mutex<Arc<Exports>>,
    /// The published modules that its program has loaded.
    pub modules: Mutex<Arc<LoadedModules>>,
    /// Whether its engine tells spellings apart.
    pub has_spellings: AtomicBool,
    /// The agent's name in the space, and the epoch in which this node holds it.
    held: Mutex<Option<(String, u64)>>,
    /// The index of the agent's next event; 0 if none waits.
    next_index: AtomicU64,
    /// The index at which it began to handle the past, when, and where the log ended at the last look.
    catches_up: Mutex<Option<(u64, Instant, u64)>>,
    /// What a rebuild would have sent, published or broadcast.
    held_back: AtomicU64,
    /// Whether its task ends for a swap, after which another one takes its place.
    is_replaced: AtomicBool,
    /// For a rebuild: why its facts may differ from the agent's.
    pub doubts: Arc<Mutex<Doubts>>,
    /// The predicates that it watches, for traces.
    watches: Mutex<synod_agent_core::Watches>,
    /// The last index for which a goal has waited in vain.
    overdue_index: AtomicU64,
    /// Whether the program was mended, and has its letters to handle before anything else.
    begins_with_letters: AtomicBool,
    /// While it stands by: whether its holder has another program.
    pub has_other_program: AtomicBool,
}

/// What an agent does on this node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum State {
    /// It waits for its turn to start. Another one may be started under its name.
    Queued,
    /// Its first engine loads the program.
    #[default]
    Loading,
    /// It handles its triggers.
    Running,
    /// It runs, and waits until it can go on, as for a quorum.
    Waiting,
    /// Another node runs it.
    Standby,
    /// It handles nothing for a while, as after its engines have died.
    Paused,
    /// It has ended by an error.
    Failed,
    /// It has ended in order.
    Stopped,
}

impl State {
    /// Returns its name in the API.
    pub fn name(self) -> &'static str {
        match self {
            Self::Queued | Self::Loading => "starting",
            Self::Running => "running",
            Self::Waiting => "waiting",
            Self::Standby => "standby",
            Self::Paused => "paused",
            Self::Failed => "failed",
            Self::Stopped => "stopped",
        }
    }
}

/// The part of a status that changes as a whole.
#[derive(Clone, Debug, Default)]
pub struct RunState {
    /// What it does.
    pub state: State,
    /// The reason, for people.
    pub why: Option<String>,
    /// The process of its engine.
    pub pid: Option<u32>,
}

impl Status {
    /// Returns its state with the reason and the engine.
    pub fn run_state(&self) -> RunState {
        self.lock().clone()
    }

    /// Returns what it does.
    pub fn state(&self) -> State {
        self.lock().state
    }

    /// Whether this node runs it, even if it has to wait.
    pub fn is_running(&self) -> bool {
        matches!(self.state(), State::Running | State::Waiting)
    }

    /// Whether the agent runs, or is being started.
    pub fn is_alive(&self) -> bool {
        !matches!(self.state(), State::Queued | State::Failed | State::Stopped)
    }

    /// Notes that it waits for its turn to start.
    pub fn set_starting(&self) {
        *self.lock() = RunState { state: State::Queued, why: None, pid: None };
    }

    /// Whether it is being started, or waits for its turn.
    pub fn is_starting(&self) -> bool {
        matches!(self.state(), State::Loading | State::Queued)
    }

    /// Returns why the agent does not run, unless it was stopped.
    pub fn why_not_running(&self) -> Option<String> {
        let RunState { state, why, .. } = self.run_state();
        match state {
            State::Loading | State::Queued => Some("the agent is starting".to_owned()),
            State::Waiting | State::Paused | State::Failed => Some(why.unwrap_or_default()),
            _ => None,
        }
    }

    /// Says which permissions keep this node from running the agent.
    pub fn lacks(&self) -> Option<String> {
        self.lacks.lock().clone().filter(|_| self.is_alive())
    }

    /// Returns whether that has changed.
    pub fn set_lacks(&self, why: Option<String>) -> bool {
        let before = std::mem::replace(&mut *self.lacks.lock(), why.clone());
        before != why
    }

    /// Notes that it runs in the engine with this process id.
    pub fn set_running(&self, pid: u32) {
        *self.lock() = RunState { state: State::Running, why: None, pid: Some(pid) };
    }

    /// Notes the name and the epoch under which this node holds it.
    pub fn set_held(&self, agent: &str, epoch: u64) {
        let held = Some((agent.to_owned(), epoch));
        *self.held.lock() = held;
    }

    /// Returns the agent's name in the space and its epoch, while it runs.
    pub fn held(&self) -> Option<(String, u64)> {
        self.held_even_if_paused().filter(|_| self.is_running())
    }

    /// The same, also while it is paused.
    pub fn held_even_if_paused(&self) -> Option<(String, u64)> {
        let held = || self.held.lock().clone();
        (self.is_running() || self.is_paused()).then(held).flatten()
    }

    /// Whether it is in [`State::Paused`].
    pub fn is_paused(&self) -> bool {
        self.state() == State::Paused
    }

    /// Notes that `node` runs it, and that an engine stands by here.
    pub fn set_standby(&self, node: &str, has_other_program: bool, pid: u32) {
        self.has_other_program.store(has_other_program, Ordering::Relaxed);
        let why = Some(format!("runs on node {node}"));
        *self.lock() = RunState { state: State::Standby, why, pid: Some(pid) };
    }

    /// Notes what it waits for.
    pub fn set_waiting(&self, why: &str) {
        *self.lock() = RunState { state: State::Waiting, why: Some(why.to_owned()), pid: None };
    }

    /// Notes why it is paused.
    pub fn set_paused(&self, why: &str) {
        *self.lock() = RunState { state: State::Paused, why: Some(why.to_owned()), pid: None };
    }

    /// Notes the error that has ended it.
    pub fn set_failed(&self, why: &str) {
        *self.lock() = RunState { state: State::Failed, why: Some(why.to_owned()), pid: None };
    }

    /// Has the agent be listed as starting once its task ends.
    pub fn set_replaced(&self) {
        self.is_replaced.store(true, Ordering::SeqCst);
    }

    /// Notes its end. If a swap replaces it, it counts as starting.
    pub fn set_stopped(&self, why: &str) {
        if self.is_replaced.swap(false, Ordering::SeqCst) {
            return self.set_starting();
        }
        *self.lock() = RunState { state: State::Stopped, why: Some(why.to_owned()), pid: None };
    }

    /// Counts an engine that has died.
    pub fn add_death(&self) {
        self.deaths.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts triggers that were handled, and those whose handlers have failed.
    pub fn add_handled(&self, handled: u64, failed: u64) {
        self.handled.fetch_add(handled, Ordering::Relaxed);
        self.failed.fetch_add(failed, Ordering::Relaxed);
    }

    /// Counts events whose handlers failed or threw, and that are no dead letters.
    pub fn add_skipped(&self, events: u64) {
        self.skipped.fetch_add(events, Ordering::Relaxed);
    }

    /// Returns the number of such events.
    pub fn skipped(&self) -> u64 {
        self.skipped.load(Ordering::Relaxed)
    }

    /// Returns for how long the agent has come no nearer to `last`, as far as this was asked for.
    pub fn stalled_seconds(&self, last: u64, now: Instant) -> f64 {
        let (at, is_due) = (self.handled_index(), self.held_even_if_paused().is_some());
        let mut stalled = self.stalled.lock();
        *stalled =
            (is_due && at < last).then(|| stalled.filter(|it| it.0 == at).unwrap_or((at, now)));
        stalled.map_or(0.0, |(_, since)| now.duration_since(since).as_secs_f64())
    }

    /// Counts commands that the log no longer had when the agent came to them.
    pub fn add_missed(&self, commands: u64) {
        self.missed.fetch_add(commands, Ordering::Relaxed);
    }

    /// Notes that the space has this number of such commands. Returns false if there are more by now.
    pub fn clear_missed(&self, commands: u64) -> bool {
        self.missed.compare_exchange(commands, 0, Ordering::Relaxed, Ordering::Relaxed).is_ok()
    }

    /// Raises the number to one that the space has.
    pub fn raise_missed(&self, commands: u64) {
        self.missed.fetch_max(commands, Ordering::Relaxed);
    }

    /// Returns the number of such commands.
    pub fn missed(&self) -> u64 {
        self.missed.load(Ordering::Relaxed)
    }

    /// Notes the events that the program has clauses for; `None` if a clause takes any.
    pub fn set_events(&self, events: Option<Vec<String>>) {
        *self.events.lock() = events;
    }

    /// Returns those events as `name/arity`.
    pub fn events(&self) -> Option<Vec<String>> {
        self.events.lock().clone()
    }

    /// Notes the modules that the program has loaded, each with an index at which its text was current.
    pub fn set_modules(&self, known: BTreeMap<String, u64>) {
        *self.modules.lock() = Arc::new(LoadedModules { known, ..LoadedModules::default() });
    }

    /// Notes the exports of a new program. Those that remain keep their figures.
    pub fn set_exports(&self, exports: Vec<Export>) {
        let mut present = self.exports.lock();
        *present = Arc::new(Exports::of(exports, &present));
    }

    /// Whether nodes that share no space with this one may call some predicates.
    pub fn is_open_to_anyone(&self) -> bool {
        self.exports.lock().infos.iter().any(|export| export.to.iter().any(|to| to == "anyone"))
    }

    /// Returns its exports as the API lists them.
    pub fn exports(&self) -> Vec<ExportInfo> {
        self.exports.lock().infos.clone()
    }

    /// Returns its exports with their types and figures.
    pub fn routes(&self) -> Arc<Exports> {
        Arc::clone(&self.exports.lock())
    }

    /// Keeps the warnings from loading the program.
    pub fn set_warnings(&self, warnings: Vec<Problem>) {
        *self.warnings.lock() = warnings;
    }

    /// Returns the warnings from loading the program.
    pub fn warnings(&self) -> Vec<Problem> {
        self.warnings.lock().clone()
    }

    /// Counts a term that is held back, and returns how many there are.
    pub fn add_held_back(&self) -> u64 {
        self.held_back.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Returns how many messages and events a rebuild has held back.
    pub fn held_back(&self) -> u64 {
        self.held_back.load(Ordering::Relaxed)
    }

    /// Locks the reasons why the facts of a rebuild may differ from its agent's.
    pub fn doubts(&self) -> MutexGuard<'_, Doubts> {
        self.doubts.lock()
    }

    /// Locks the predicates that it watches.
    pub fn watches(&self) -> MutexGuard<'_, synod_agent_core::Watches> {
        self.watches.lock()
    }

    /// Notes whether a corrected program has to handle the dead letters first.
    pub fn set_begins_with_letters(&self, is_so: bool) {
        self.begins_with_letters.store(is_so, Ordering::Relaxed);
    }

    /// Whether it has to handle its dead letters first.
    pub fn begins_with_letters(&self) -> bool {
        self.begins_with_letters.load(Ordering::Relaxed)
    }

    /// Notes an index for which a goal has waited in vain.
    pub fn set_overdue_index(&self, index: u64) {
        self.overdue_index.fetch_max(index, Ordering::Relaxed);
    }

    /// Returns the last index for which a goal has waited in vain.
    pub fn overdue_index(&self) -> u64 {
        self.overdue_index.load(Ordering::Relaxed)
    }

    /// Notes that the agent handles the past from an index on.
    pub fn begin_catch_up(&self, from: u64) {
        let begun = Some((from, Instant::now(), u64::MAX));
        *self.catches_up.lock() = begun;
    }

    /// Returns how far the agent has come, unless it has caught up with `last`. Under steady load it never quite does, so it is
    /// enough to be near, and past the `last` of the call before.
    pub fn catching_up(&self, last: u64) -> Option<CatchingUp> {
        let mut catches_up = self.catches_up.lock();
        let (from, since, before) = (*catches_up)?;
        let at = self.handled_index();
        if at >= last || at >= before && last - at <= CAUGHT_UP_LAG {
            *catches_up = None;
            return None;
        }
        *catches_up = Some((from, since, last));
        drop(catches_up);
        Some(progress(from, at.max(from), last, since.elapsed().as_secs_f64()))
    }

    /// Notes the index of its next event; 0 if none waits.
    pub fn set_next_index(&self, index: u64) {
        self.next_index.store(index, Ordering::Relaxed);
    }

    /// Returns the index of its next event; 0 if none waits.
    pub fn next_index(&self) -> u64 {
        self.next_index.load(Ordering::Relaxed)
    }

    /// Notes the index up to which it has handled its triggers.
    pub fn set_handled_index(&self, index: u64) {
        self.handled_index.send_if_modified(|index_now| {
            let is_later = *index_now < index;
            *index_now = index.max(*index_now);
            is_later
        });
    }

    /// Returns the index up to which it has handled its triggers.
    pub fn handled_index(&self) -> u64 {
        *self.handled_index.borrow()
    }

    /// Waits until the agent has handled its triggers up to an index.
    pub async fn wait_until_handled(&self, index: u64) {
        let mut handled = self.handled_index.subscribe();
        if self.handled_index() < index {
            self.awaited.notify_one();
        }
        // The sender is in `self`, so the wait cannot fail.
        drop(handled.wait_for(|index_now| *index_now >= index).await);
    }

    /// Returns as soon as somebody waits in [`Self::wait_until_handled`].
    pub async fn awaited(&self) {
        if self.handled_index.receiver_count() == 0 {
            self.awaited.notified().await;
        }
    }

    /// Counts a fresh engine, and notes its process id.
    pub fn set_engine(&self, pid: u32) {
        self.engines.fetch_add(1, Ordering::Relaxed);
        self.set_running(pid);
    }

    /// Returns how often an engine was replaced.
    pub fn restarts(&self) -> u64 {
        self.engines.load(Ordering::Relaxed).saturating_sub(1)
    }

    /// Samples the number of handled triggers, for the rate.
    pub fn sample(&self, now: Instant) {
        self.meter.sample(now, self.handled.load(Ordering::Relaxed));
    }

    /// Returns the triggers handled per second.
    pub fn rate(&self) -> f64 {
        self.meter.rate(Instant::now(), self.handled.load(Ordering::Relaxed))
    }

    /// Returns the numbers of triggers handled, of handlers that did not succeed, and of engines that died.
    pub fn counts(&self) -> (u64, u64, u64) {
        let read = |n: &AtomicU64| n.load(Ordering::Relaxed);
        (read(&self.handled), read(&self.failed), read(&self.deaths))
    }

    fn lock(&self) -> MutexGuard<'_, RunState> {
        self.state.lock()
    }
}

fn progress(from: u64, at: u64, last: u64, seconds: f64) -> CatchingUp {
    let (done, all) = ((at - from) as f64, (last + 1).saturating_sub(from).max(1) as f64);
    let left = (done > 0.0).then(|| (seconds * (all - done) / done).ceil() as u64);
    CatchingUp { done: done / all, seconds_left: left }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_left_takes_as_long_as_what_was_done() {
        assert_eq!(progress(1, 251, 1000, 5.0), CatchingUp { done: 0.25, seconds_left: Some(15) });
        assert_eq!(progress(7, 7, 1000, 5.0).seconds_left, None);
    }

    #[test]
    fn who_has_caught_up_is_done_with_it() {
        let status = Status::default();
        assert_eq!(status.catching_up(10), None);
        status.begin_catch_up(1);
        assert!(status.catching_up(10).is_some_and(|progress| progress.done == 0.0));
        status.set_handled_index(10);
        assert_eq!(status.catching_up(10), None);
        assert_eq!(status.catching_up(20), None, "what comes now is no past");
        status.begin_catch_up(1);
        assert!(status.catching_up(20).is_some());
        status.set_handled_index(20);
        assert_eq!(status.catching_up(25), None, "it keeps pace with new events");
    }
}
