//! The task that runs one agent: it keeps an engine running, sends it triggers, and commits what it proposes.
//!
//! Each event is handled exactly once: the command with a handler's writes also moves the agent's cursor, and only
//! commands of the current epoch are accepted. After the death of an engine, the triggers of its batch are sent
//! again, one at a time. A trigger on which three engines die becomes a letter.

mod commit;
pub(crate) mod dispatch;
mod due;
mod effects;
mod failures;
mod held_back;
pub(crate) mod last_files;
mod letter_room;
mod modules;
mod reclaim;
mod retries;
mod shared_program;
mod standby;
mod start;
mod takeover;
mod timers;

use crate::agent::request::{LoadReason, Release, Retry, TaskRequest};
use crate::agent::status::Status;
use crate::agent::triggers::{Item, Scan, Watches};
use crate::ask;
use crate::context::{AgentHandle, Context};
use crate::engine::{Engine, EngineError};
use crate::live::WatchedGoals;
use crate::log::Seal;
use crate::program::Loaded;
use crate::program::definition::Definition;
use failures::Failures;
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use synod_core::kb::Position;
use synod_core::subject::KeyId;
use synod_prolog::frame::{FromEngine, ToEngine};
use synod_prolog::{Death, trigger_term};
use synod_space::Space;
use takeover::{NextEngine, await_next_engine, send_result};
use timers::Timers;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep_until};

/// The line in the log of an agent that has ended itself.
pub(crate) const HALTED: &str = "the program called halt: the agent is stopped";
/// The shortest and the longest delay before an engine that died is replaced.
const BACK_OFF: (Duration, Duration) = (Duration::from_millis(20), Duration::from_secs(5));
/// Longer than any pause of an agent: a year.
const LONG: Duration = Duration::from_secs(365 * 24 * 3600);
/// How long beyond its time limit an engine may send nothing before it is killed.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(10);

/// One agent on this node.
struct Task {
    context: Arc<Context>,
    definition: Arc<Definition>,
    space: Space,
    handle: AgentHandle,
    requests: mpsc::Receiver<TaskRequest>,
    /// Requests that arrived during a commit and are not handled yet.
    deferred: VecDeque<TaskRequest>,
    watches: Watches,
    watched_goals: WatchedGoals,
    timers: Timers,
    due: due::Due,
    /// The agent's name in the space: `NAME@NODE` if each node runs an instance.
    agent: String,
    epoch: u64,
    /// Whether another node runs the agent.
    is_standby: bool,
    /// The program that the claim of the epoch describes.
    claimed: Loaded,
    shared_program: shared_program::SharedProgram,
    seq: u64,
    cursor: Position,
    /// When the cursor is moved at the latest, if the agent stays idle.
    cursor_due: Option<Instant>,
    scan: Scan,
    /// Whether `on(start)` has been handled in this epoch.
    is_started: bool,
    batch: Option<Batch>,
    batches: u64,
    /// Items of batches in which an engine died, to be sent one at a time.
    suspects: VecDeque<Item>,
    /// Letters to be retried.
    retries: VecDeque<Retry>,
    /// The letter that the engine has now, as the only item of its batch.
    retrying: Option<Retry>,
    failures: Failures,
    /// An engine that loads the program while another one runs.
    next_engine: Option<NextEngine>,
    /// Engines that died on `on(engine)` in a row.
    engine_deaths: u32,
    /// Engines that died on `on(start)` in this epoch.
    start_deaths: u32,
    /// Whether anything but `on(engine)` was handled since the last death of an engine.
    has_progressed: bool,
    /// Whether the current engine has handled anything but `on(engine)`.
    is_used: bool,
    /// Whether `on(engine)` is skipped, because too many engines died on it.
    skips_engine: bool,
}

/// Triggers that were sent to an engine together.
#[derive(Debug)]
struct Batch {
    number: u64,
    items: Vec<Item>,
    /// How many of the items are handled.
    done: usize,
    /// The keys of the subjects that the items name. Not known if one was forgotten while the batch was made.
    about: Option<BTreeSet<KeyId>>,
}

/// Why the task no longer serves an engine.
enum Exit {
    Stopped {
        release: Release,
        done: Option<oneshot::Sender<()>>,
    },
    Died(String),
    /// Earlier triggers had left it too little of a limited resource: a fresh engine handles the same batch.
    Spent(String),
    Replaced(Box<Engine>),
    Behind,
    /// The handlers of too many events did not succeed.
    Paused(String),
    Halted,
    Superseded,
    /// The node is no longer a member of the space, for this reason.
    Removed(String),
}

/// How the delay before a fresh engine ended.
enum Pause {
    Over,
    Restarted(Box<Engine>),
    Ended,
}

impl Task {
    /// Runs the agent with an engine that has loaded its program, until it is stopped.
    async fn run(mut self, engine: Engine) {
        let name = self.definition.name.clone();
        if self.is_standby {
            tracing::info!("agent {name}: stands by");
            if let Some(engine) = self.stand_by(engine).await {
                self.run_with(engine).await;
            }
            return self.handle.log.close();
        }
        tracing::info!("agent {name}: runs in epoch {}, from {}", self.epoch, self.cursor);
        self.run_with(engine).await;
        let why = self.status().run_state().why.unwrap_or_default();
        tracing::info!("agent {name}: runs no more: {why}");
        // This ends the streams of the log's readers.
        self.handle.log.close();
    }

    async fn run_with(&mut self, mut engine: Engine) {
        let mut wait = BACK_OFF.0;
        loop {
            let exit = self.run_engine(&mut engine).await;
            drop(engine);
            self.handle.log.end_line();
            if std::mem::take(&mut self.has_progressed) {
                wait = BACK_OFF.0;
            }
            match exit {
                Exit::Stopped { release, done } => return self.end(release, done).await,
                Exit::Halted => {
                    self.log("info", HALTED);
                    self.release().await;
                    self.status().set_stopped("the program called halt");
                    return;
                }
                Exit::Replaced(fresh) => {
                    engine = *fresh;
                    self.put_back();
                    continue;
                }
                Exit::Superseded => {
                    self.log("warning", "another node has taken the agent over");
                    self.status().set_waiting("another node has taken it over");
                    match self.load_and_stand_by().await {
                        Some(fresh) => engine = fresh,
                        None => return,
                    }
                    continue;
                }
                Exit::Removed(why) => {
                    self.log("error", &why);
                    return self.status().set_stopped(&why);
                }
                Exit::Behind => {
                    self.drop_renewal();
                    self.put_back();
                }
                Exit::Paused(why) => match self.wait_for_mend(&why).await {
                    Some(fresh) => {
                        engine = fresh;
                        continue;
                    }
                    None => return,
                },
                Exit::Spent(why) => {
                    self.drop_renewal();
                    self.log("info", &format!("the engine {why}; a fresh one goes on"));
                    self.put_back();
                }
                Exit::Died(why) => {
                    self.drop_renewal();
                    self.status().engine_died(&why);
                    let name = &self.definition.name;
                    tracing::info!("agent {name}: the engine {why}; a fresh one follows");
                    self.log("warning", &format!("the engine {why}; a fresh one follows"));
                    if let Err(why) = self.after_death(&why).await {
                        let Some(fresh) = self.wait_for_mend(&why).await else { return };
                        engine = fresh;
                        continue;
                    }
                    if std::mem::take(&mut self.has_progressed) {
                        wait = BACK_OFF.0;
                    }
                    self.status().set_waiting(&why);
                    match self.pause(wait).await {
                        Pause::Over => {}
                        Pause::Restarted(fresh) => {
                            engine = *fresh;
                            continue;
                        }
                        Pause::Ended => return,
                    }
                    wait = (wait * 2).min(BACK_OFF.1);
                }
            }
            match self.fresh_engine().await {
                Some(fresh) => engine = fresh,
                None => return,
            }
        }
    }

    /// Starts engines until one has loaded the program. Returns `None` if the agent is to end.
    async fn fresh_engine(&mut self) -> Option<Engine> {
        let mut wait = BACK_OFF.0;
        loop {
            match self.load_and_adopt(LoadReason::Renew).await {
                Ok((engine, _)) => return Some(engine),
                Err(e) => {
                    self.log("error", &format!("no fresh engine: {e}"));
                    self.status().set_waiting(&e.to_string());
                }
            }
            match self.pause(wait).await {
                Pause::Over => {}
                Pause::Restarted(fresh) => return Some(*fresh),
                Pause::Ended => return None,
            }
            wait = (wait * 2).min(BACK_OFF.1);
        }
    }

    /// Handles nothing until somebody has the program loaded again. Returns `None` if the agent is to end.
    async fn wait_for_mend(&mut self, why: &str) -> Option<Engine> {
        self.drop_renewal();
        self.put_back();
        self.status().set_begins_with_letters(false);
        self.drop_retries("the agent has paused");
        let name = &self.definition.name;
        let text =
            format!("{why}: it is paused; mend the program, then: synod agent reload {name}");
        self.log("error", &text);
        tracing::warn!("agent {name}: {text}");
        self.status().set_paused(&text);
        loop {
            match self.pause(LONG).await {
                // The program that was to be loaded has errors.
                Pause::Over => self.status().set_paused(&text),
                Pause::Restarted(fresh) => return Some(*fresh),
                Pause::Ended => return None,
            }
        }
    }

    /// Waits before a fresh engine is started, or until a request ends the wait.
    async fn pause(&mut self, wait: Duration) -> Pause {
        let over = Instant::now() + wait;
        loop {
            // An engine that is loading already is waited for, without a time limit.
            let is_loading = self.next_engine.is_some();
            tokio::select! {
                biased;
                request = next_request(&mut self.deferred, &mut self.requests) => match request {
                    Some(TaskRequest::Stop { release, done }) => {
                        self.end(release, Some(done)).await;
                        return Pause::Ended;
                    }
                    Some(TaskRequest::Load { reason, done }) => self.begin_load(reason, Some(done)),
                    Some(TaskRequest::Retry(retries)) => self.queue_retries(retries),
                    Some(TaskRequest::StopAfter { index, done: _done }) => self.scan.stop_after(index),
                    // The next engine's first commit shows whether this node holds the agent.
                    Some(TaskRequest::CheckHeld) => {}
                    None => return Pause::Ended,
                },
                loaded = await_next_engine(&mut self.next_engine) => {
                    let (reason, replies) = self.next_engine.take().map(NextEngine::into_parts).unwrap_or_default();
                    return match self.adopt(loaded, reason).await {
                        Ok((fresh, reloaded)) => {
                            send_result(replies, &Ok(reloaded));
                            Pause::Restarted(Box::new(fresh))
                        }
                        Err(e) => {
                            send_result(replies, &Err(e.body()));
                            Pause::Over
                        }
                    };
                }
                () = sleep_until(over), if !is_loading => return Pause::Over,
            }
        }
    }

    async fn end(&self, release: Release, done: Option<oneshot::Sender<()>>) {
        match release {
            Release::No => {}
            Release::ToAny => self.release().await,
            Release::To(node) => self.hand_over(&node).await,
        }
        self.status().set_stopped("stopped");
        if let Some(done) = done {
            // The client may be gone.
            let _ = done.send(());
        }
    }

    async fn run_engine(&mut self, engine: &mut Engine) -> Exit {
        self.status().set_held(&self.agent, self.epoch);
        self.status().set_engine(engine.pid);
        self.is_used = false;
        match self.serve_engine(engine).await {
            Ok(exit) => exit,
            Err(EngineError::Behind) => Exit::Behind,
            Err(EngineError::Dead(death @ Death::Spent)) => Exit::Spent(death.to_string()),
            Err(EngineError::Dead(death @ Death::Memory)) if self.is_used => {
                self.status().engine_died(&death.to_string());
                Exit::Spent(death.to_string())
            }
            Err(EngineError::Dead(death)) => Exit::Died(death.to_string()),
        }
    }

    /// Answers an engine's frames until it ends, is replaced, or must be stopped.
    async fn serve_engine(&mut self, engine: &mut Engine) -> Result<Exit, EngineError> {
        let mut applied = self.space.feed().follow();
        let mut is_idle = false;
        let mut is_new = true;
        let mut last_frame = Instant::now();
        loop {
            // A fresh engine that has loaded takes over before the next batch.
            if is_idle && !self.is_next_engine_ready() {
                applied.borrow_and_update();
                // An empty batch updates the engine's replica.
                let only_changes = || engine.is_ageing().then(Vec::new);
                let items = self.next_batch_for(engine, &mut is_new).await;
                if let Some(items) = items.or_else(only_changes) {
                    self.send_batch(engine, items).await?;
                    is_idle = false;
                    last_frame = Instant::now();
                }
            }
            let (due, follows_log) = (self.timers.next(), self.follows_log());
            let batch_timeout = self.batch_timeout();
            // A restart does not wait for a handler to end.
            let can_replace =
                is_idle || self.next_engine.as_ref().is_some_and(NextEngine::interrupts);
            tokio::select! {
                biased;
                request = next_request(&mut self.deferred, &mut self.requests) => match request {
                    Some(TaskRequest::Stop { release, done }) => {
                        // The engine may be in the middle of a handler, whose writes are lost then.
                        drop(engine.send(&ToEngine::Shutdown).await);
                        return Ok(Exit::Stopped { release, done: Some(done) });
                    }
                    Some(TaskRequest::Load { reason, done }) => self.begin_load(reason, Some(done)),
                    Some(TaskRequest::Retry(retries)) => self.queue_retries(retries),
                    Some(TaskRequest::StopAfter { index, done: _done }) => self.scan.stop_after(index),
                    Some(TaskRequest::CheckHeld) => {
                        if let Some(exit) = self.check_held().await {
                            return Ok(exit);
                        }
                    }
                    None => return Ok(Exit::Stopped { release: Release::No, done: None }),
                },
                frame = engine.receive() => {
                    last_frame = Instant::now();
                    match frame? {
                        FromEngine::Next => {
                            self.fail_retry("its handler was not run");
                            self.put_back();
                            is_idle = true;
                        }
                        FromEngine::Pull { since } => engine.answer_pull(since).await?,
                        FromEngine::Propose { proposal, run, draft, effects, .. } => {
                            let exit = self.commit_run(engine, proposal, run, draft, effects).await?;
                            if let Some(exit) = exit {
                                return Ok(exit);
                            }
                            // It may have waited for its turn.
                            last_frame = Instant::now();
                        }
                        FromEngine::Effects { run, effects } => {
                            self.handle_effects(engine, run, effects).await;
                            if let Some(why) = self.failures.pause_reason() {
                                return Ok(Exit::Paused(why));
                            }
                        }
                        FromEngine::Renew { why } => {
                            self.log("info", &format!("the engine is renewed: {why:?}"));
                            if self.next_engine.is_none() {
                                self.begin_load(LoadReason::Renew, None);
                            }
                        }
                        FromEngine::Halted { status: 0, .. } => return Ok(Exit::Halted),
                        FromEngine::Halted { status, .. } => {
                            return Ok(Exit::Died(format!("called halt({status})")));
                        }
                        frame => ask::answer(&self.context, &self.space, &self.agent, engine, frame).await?,
                    }
                },
                loaded = await_next_engine(&mut self.next_engine), if can_replace => {
                    let (reason, replies) = self.next_engine.take().map(NextEngine::into_parts).unwrap_or_default();
                    match self.adopt(loaded, reason).await {
                        Ok((fresh, reloaded)) => {
                            send_result(replies, &Ok(reloaded));
                            drop(engine.send(&ToEngine::Shutdown).await);
                            return Ok(Exit::Replaced(Box::new(fresh)));
                        }
                        Err(e) => {
                            self.log("error", &format!("no fresh engine, the old one goes on: {e}"));
                            if replies.is_empty() {
                                engine.keep_modules();
                            }
                            send_result(replies, &Err(e.body()));
                        }
                    }
                }
                _ = applied.changed(), if is_idle => {}
                () = self.handle.mailbox.arrived(), if is_idle => {}
                () = until(self.cursor_due), if is_idle => {}
                () = self.due.wait(due, follows_log.then_some(&self.space)) => {
                    if !is_idle {
                        self.queue_timers_early();
                    }
                }
                () = until(batch_timeout.map(|p| last_frame + p)), if !is_idle => {
                    engine.kill();
                    return Ok(Exit::Died("has been silent for too long and was killed".to_owned()));
                }
            }
        }
    }

    /// Returns how long an engine may send nothing while it handles the current batch.
    fn batch_timeout(&self) -> Option<Duration> {
        let limit = self.definition.options.max_time_ms;
        let items = self.batch.as_ref().map_or(1, |batch| batch.items.len().max(1));
        (limit > 0).then(|| Duration::from_millis(limit) * items as u32 + SILENCE_TIMEOUT)
    }

    async fn send_batch(
        &mut self,
        engine: &mut Engine,
        items: Vec<Item>,
    ) -> Result<(), EngineError> {
        self.batches += 1;
        let number = self.batches;
        let triggers = items.iter().map(|item| item.trigger.clone()).collect();
        let terms = items.iter().filter_map(|item| trigger_term(&item.trigger));
        let about = self.space.subjects().named_in(terms);
        self.seal_log(about.clone());
        let about = (about.is_empty() || !self.scan.is_outdated(&self.space)).then_some(about);
        // Stored first: if this engine is too far behind, the next one handles the batch.
        self.batch = Some(Batch { number, items, done: 0, about });
        let (changes, watched) = (engine.changes()?, engine.watched(&self.agent));
        let triggers = ToEngine::Triggers {
            batch: number,
            changes,
            items: triggers,
            watched,
            is_fixed: false,
        };
        engine.send(&triggers).await
    }

    /// Seals what is logged from now on by the keys of these subjects, if there are any.
    fn seal_log(&self, about: BTreeSet<KeyId>) {
        let subjects = Arc::clone(self.space.subjects());
        let seal: Option<Seal> = match about.is_empty() {
            true => None,
            false => Some(Box::new(move |text| subjects.seal_text(text, &about))),
        };
        self.handle.log.set_seal(seal);
    }

    fn status(&self) -> &Status {
        &self.handle.status
    }

    fn log(&self, level: &str, text: &str) {
        // Only at debug level, since the program decides how much it logs.
        tracing::debug!("agent {}: {level}: {text}", self.definition.name);
        self.handle.log.line(level, text);
    }
}

/// Returns the next request, or `None` if there are no senders left. Cancel safe.
async fn next_request(
    deferred: &mut VecDeque<TaskRequest>,
    requests: &mut mpsc::Receiver<TaskRequest>,
) -> Option<TaskRequest> {
    match deferred.pop_front() {
        Some(request) => Some(request),
        None => requests.recv().await,
    }
}

/// Sleeps until a time, or for ever without one.
async fn until(at: Option<Instant>) {
    match at {
        Some(at) => sleep_until(at).await,
        None => std::future::pending().await,
    }
}
