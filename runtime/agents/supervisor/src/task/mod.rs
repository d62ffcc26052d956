//! The task that runs one agent. [`synod_agent_core`] decides; this waits for what happens, and does what it is told.

mod changes;
mod effects;
mod held_back;
pub mod kept;
mod notes;
mod partitions;
mod questions;
mod start;
mod steps;
mod unmigrated;
mod view;

pub(crate) use notes::HALTED;
pub(crate) use start::start;
pub(crate) use view::has_event_from;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use synod_agent_core::{Action, Agent, Input, Interest, Order, Wanted};
use synod_api::{Problem, Reloaded};
use synod_context::agent::request::{Client, Reply, TaskRequest};
use synod_context::{AgentHandle, Context};
use synod_core::command::whole_name;
use synod_core::time::Time;
use synod_engine_client::engine::{Engine, EngineError};
use synod_engine_client::log::Seal;
use synod_engines::ask;
use synod_engines::load::load;
use synod_programs::errors::resource_error;
use synod_programs::{LoadError, Loaded};
use synod_prolog::frame::{FromEngine, Outcome, ToEngine};
use synod_space::Space;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep, sleep_until};

/// Delay before the leader is asked again where the log ends.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// What one agent has of this node.
struct Task {
    context: Arc<Context>,
    handle: AgentHandle,
    /// The agent's name in the space.
    name: String,
    origin: Instant,
    requests: mpsc::Receiver<TaskRequest>,
    /// A request that waits until the agent has read what it has slept through.
    deferred: Option<TaskRequest>,
    changes: changes::Changes,
    older_members: view::OlderMembers,
    engine: Option<Engine>,
    /// The program of the last engine that was adopted, and the warnings about it.
    loaded: Loaded,
    warnings: Vec<Problem>,
    loading: Option<oneshot::Receiver<Result<(Engine, Loaded), LoadError>>>,
    fresh: Option<(Engine, Loaded)>,
    unmigrated: Option<unmigrated::Unmigrated>,
    log_end: Option<oneshot::Receiver<(Time, u64)>>,
    reader: synod_context::change_reader::Reader,
    steps: steps::StepReader,
    dropped: synod_engines::in_flight::DroppedClauses,
    /// How many keys were destroyed before the engine got its batch.
    destroyed: u64,
    watches: effects::Watches,
    activities: Option<crate::activities::running::Running>,
    tending: partitions::Tending,
}

impl Task {
    async fn run(mut self, mut agent: Agent<Client>) {
        loop {
            let input = match agent.poll(self.now(), &self) {
                Some(Action::End) => break,
                Some(Action::Ask(it)) => Some(Input::Answer(self.answer(&mut agent, it).await)),
                Some(action) => self.act(action).await.err().map(ended),
                None => {
                    let is_idle = self.handle.status.is_idle.load(Ordering::Relaxed);
                    let wanted = is_idle.then(|| agent.wanted()).flatten();
                    Some(self.wait(agent.interest(), wanted).await)
                }
            };
            input.into_iter().for_each(|input| agent.handle(self.now(), &self, input));
        }
        if self.handle.partition.is_some() {
            return;
        }
        self.tending.end(&self.context, &self.handle).await;
        // This ends the streams of the log's readers.
        self.handle.log.close();
        // The clients of its live goals learn so that it has ended.
        if !self.context.is_stopping() {
            self.context.live.solve_again(&self.handle.definition.name);
        }
    }

    fn now(&self) -> Time {
        Time::ZERO + self.origin.elapsed()
    }

    async fn wait(&mut self, interest: Interest, wanted: Option<Wanted>) -> Input<Client> {
        if let Some((request, client)) = self.deferred.take() {
            return Input::Request(request, client);
        }
        let may_sleep = wanted.is_some();
        self.handle.mailbox.tell_of_room();
        let engine = self.engine.as_mut().filter(|_| interest.engine);
        let timeout = interest.timeout.and_then(|at| self.origin.checked_add(at.since(Time::ZERO)));
        tokio::select! {
            biased;
            Some((request, client)) = self.requests.recv() => {
                if !(may_sleep && self.changes.take()) {
                    return Input::Request(request, client);
                }
                self.deferred = Some((request, client));
                Input::Changed
            }
            loaded = or_never(self.loading.as_mut()) => {
                self.loading = None;
                let loaded = loaded.unwrap_or_else(|_| Err(LoadError::given_up()));
                let program = loaded.map(|fresh| self.fresh.insert(fresh).1.for_core());
                Input::Loaded(program.map_err(|e| e.body()))
            }
            end = or_never(self.log_end.as_mut()) => {
                self.log_end = None;
                end.map_or(Input::Changed, |(at, index)| Input::LogEnd(at, index))
            }
            frame = or_never(engine.map(Engine::receive)) => frame.map_or_else(ended, Input::Frame),
            () = or_never(timeout.map(sleep_until)) => Input::Timeout,
            true = self.changes.next(&self.handle, wanted), if interest.changes => {
                self.handle.status.is_idle.store(true, Ordering::Relaxed);
                self.older_members.check(&self.context, &self.handle.space);
                Input::Changed
            }
            () = self.handle.mailbox.arrived(), if interest.changes => Input::Changed,
        }
    }

    async fn act(&mut self, action: Action<Client>) -> Result<(), EngineError> {
        match action {
            Action::FindLogEnd(at) => {
                let (reply, end) = oneshot::channel();
                tokio::spawn(find_log_end(self.handle.space.clone(), at, reply));
                self.log_end = Some(end);
            }
            Action::Load { epoch, is_requested, begins_at } => {
                begins_at.into_iter().for_each(|index| self.handle.status.set_next_index(index));
                let (context, handle) = (Arc::clone(&self.context), self.handle.clone());
                let (mode, known) =
                    (self.loaded.mode, (!is_requested).then_some(self.loaded.program));
                let refused = self.unmigrated.as_ref().filter(|_| !is_requested);
                let refused = refused.map(|it| (it.program, self.loaded.clone()));
                let (reply, loading) = oneshot::channel();
                // If there is no receiver, the engine is dropped, which ends its process.
                tokio::spawn(async move {
                    drop(reply.send(
                        match unmigrated::renew(&context, &handle, epoch, refused).await {
                            Some(renewed) => Ok(renewed),
                            None => load(&context, &handle, epoch, mode, known).await,
                        },
                    ));
                });
                (self.loading, self.fresh) = (Some(loading), None);
            }
            Action::Adopt => self.adopt(),
            Action::Discard => (self.loading, self.fresh) = (None, None),
            Action::Kill => self.engine.take().into_iter().for_each(|_| self.handle.log.end_line()),
            Action::Perform(effects) => {
                self.watches.perform(&self.context, &self.handle, &self.name, effects).await;
            }
            Action::Reset => {
                (self.reader, self.log_end) = Default::default();
                self.watches.clear(&self.handle);
            }
            Action::LastCommand(command) => self.commit_last(command).await,
            Action::Release(epoch, claim) => self.release(epoch, claim).await,
            // A client may be gone.
            Action::Loaded(client, result) => {
                let (agent, warnings) =
                    (self.handle.definition.name.clone(), self.warnings.clone());
                let reloaded =
                    |(epoch, is_new_epoch)| Reloaded { agent, epoch, is_new_epoch, warnings };
                drop(client.send(Reply::Loaded(result.map(reloaded))));
            }
            Action::Retried(client, at, result) => drop(client.send(Reply::Retried(at, result))),
            Action::Note(note) => self.note(note).await,
            Action::Engine(order) => return self.tell_engine(order).await,
            Action::Ask(_) | Action::End => {}
        }
        Ok(())
    }

    async fn tell_engine(&mut self, order: Order) -> Result<(), EngineError> {
        let (Some(engine), space) = (&mut self.engine, &self.handle.space) else { return Ok(()) };
        // The node does not see the sockets and files by which such a program reaches other systems.
        let options = self.context.options_with(&self.handle, self.loaded.program);
        let calls_unseen =
            engine.has_sockets || !options.sandbox || !options.allow_write.is_empty();
        match order {
            Order::Batch(batch, mut items, about) => {
                self.handle.status.is_idle.store(false, Ordering::Relaxed);
                self.older_members.check(&self.context, space);
                synod_goals::effects::datagrams::note_heard(&self.handle, &items);
                self.dropped.mark(&self.handle, whole_name(&self.name), &mut items).await;
                if calls_unseen {
                    engine.begin_outside_call(&self.handle.outside_calls)?;
                }
                self.destroyed = space.subjects().destroyed();
                // What is logged from now on is sealed by the keys of the batch's subjects.
                let subjects = (!about.is_empty()).then(|| Arc::clone(space.subjects()));
                let seal =
                    subjects.map(|of| -> Seal { Box::new(move |it| of.seal_text(it, &about)) });
                self.handle.log.set_seal(seal);
                space.bases().wait_for_indexes().await;
                let (changes, watched) =
                    (engine.changes()?, engine.watched(whole_name(&self.name)));
                let (is_fixed, locates) = (false, true);
                engine
                    .send(&ToEngine::Triggers { batch, changes, items, watched, is_fixed, locates })
                    .await?;
            }
            Order::Locate(trigger, counts) => {
                engine.send(&ToEngine::Locate { trigger, counts }).await?
            }
            Order::Outcome(proposal, outcome) => {
                if matches!(outcome, Outcome::Committed { .. }) {
                    engine.outside_call = None;
                    if calls_unseen {
                        engine.begin_outside_call(&self.handle.outside_calls)?;
                    }
                }
                engine.send_outcome(proposal, outcome).await?
            }
            Order::Refuse(proposal, why) => {
                let error = resource_error(&why);
                engine.send_outcome(proposal, Outcome::Refused { error }).await?;
            }
            Order::Serve(frame) => match *frame {
                FromEngine::Pull { since } => engine.answer_pull(since).await?,
                frame => {
                    ask::answer(&self.context, space, whole_name(&self.name), engine, frame).await?
                }
            },
            Order::KeepModules => engine.keep_modules(),
            Order::Shutdown => drop(engine.send(&ToEngine::Shutdown).await),
        }
        Ok(())
    }

    fn adopt(&mut self) {
        let Some((engine, loaded)) = self.fresh.take() else { return };
        self.warnings = loaded.warnings_after(&self.loaded, &self.handle.definition.program);
        let is_other = loaded.program != self.loaded.program;
        (self.engine, self.loaded) = (Some(engine), loaded);
        self.show_program();
        if is_other {
            self.context.live.solve_again(&self.handle.definition.name);
            // The new program may be the fix for an echo.
            self.handle.conversations.lock().senders.clear();
        }
    }

    /// Makes the agent's program the one that goals are solved with, and that its status tells of.
    fn show_program(&mut self) {
        self.tending.start(&self.context, &self.handle, &self.loaded);
        // First, since calls that wait for the program then look for its exports.
        self.handle.status.set_exports(self.loaded.exports.clone());
        self.handle.side_engines.set_accepted(&self.loaded.files, self.loaded.program);
        self.handle.status.set_modules(self.loaded.modules.clone());
        self.handle.status.set_events(self.loaded.events.clone());
        {
            let mut conversations = self.handle.conversations.lock();
            conversations.has_handler = self.loaded.names_datagram;
            conversations.stores_nothing = self.loaded.written.is_empty();
        }
        if self.handle.hears_datagrams() {
            self.context.topics_changed.notify_one();
        }
        self.handle.status.doubts().invariants = self.loaded.invariants.to_vec();
        self.handle.status.doubts().migrations.clone_from(&self.loaded.migrations);
        self.handle.status.has_spellings.store(self.loaded.has_spellings, Ordering::Relaxed);
    }

    fn log(&self, level: &str, text: &str) {
        self.handle.log_line(level, text);
    }
}

fn ended(how: EngineError) -> Input<Client> {
    match how {
        EngineError::Dead(death) => Input::Died(death),
        EngineError::Behind | EngineError::Damaged => Input::Behind,
        EngineError::Drained => Input::Drained,
    }
}

async fn or_never<T>(future: Option<impl Future<Output = T>>) -> T {
    match future {
        Some(future) => future.await,
        None => std::future::pending().await,
    }
}

async fn find_log_end(space: Space, at: Time, reply: oneshot::Sender<(Time, u64)>) {
    while !reply.is_closed() {
        if let Some(index) = space.read_index().await {
            let _ = reply.send((at, index));
            return;
        }
        sleep(RETRY_INTERVAL).await;
    }
}
