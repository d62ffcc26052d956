//! The node's side of an engine: its process, its frames, and the changes for its replica.

pub(crate) mod contention;
pub mod measuring;
pub mod outside_lock;
pub mod sealed;
pub mod side_engines;

use crate::exchange::Link;
use crate::goal::open_call::OpenCall;
use crate::goal::{Goal, GoalContext, Reports};
use crate::log::AgentLog;
use crate::outside_calls::{CallUnderWay, Caller, OutsideCalls};
use bytes::Bytes;
use contention::Contention;
use measuring::Measurements;
use outside_lock::OutsideLock;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::os::fd::OwnedFd;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_core::kb::Indicator;
use synod_programs::file_names::as_original;
use synod_programs::versions::versions;
use synod_prolog::frame::{self, Changes, Declaration, Frame, FromEngine, Start, ToEngine};
use synod_prolog::{Death, Process, Spawned, Template};
use synod_space::Space;
use synod_store::images::Image;
use synod_term::cbor::Writer;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::mpsc;
use tokio::task::{JoinHandle, JoinSet};

/// Capacity of the queue of frames from an engine. When it is full, the engine waits.
const MAX_QUEUED_FRAMES: usize = 16;
/// Bytes of changes in one frame, unless a single change is larger.
pub(crate) const MAX_CHANGES_BYTES: usize = 1 << 20;

/// A running engine. Dropping it kills the process.
pub struct Engine {
    /// The space whose facts its replica follows.
    pub space: Space,
    child: Arc<Mutex<Process>>,
    /// The id of its process.
    pub pid: u32,
    frames: mpsc::Receiver<FromEngine>,
    /// Calls to other agents that may have more answers, by number.
    pub calls: BTreeMap<u64, OpenCall>,
    /// Its reservations after conflicts.
    pub contention: Contention,
    /// The keys of the goals of `once_outside/2` that it is within, the innermost last.
    pub outside: Vec<OutsideLock>,
    /// Makes an orderly stop wait until what it runs has ended or is committed, once that has called another system.
    pub outside_call: Option<CallUnderWay>,
    /// Whether its goal is part of an attempt, or of the call of another agent.
    is_nested: bool,
    /// That of the goal which it runs. Handlers have the default one.
    pub context: GoalContext,
    /// Whether its sandbox lets it open sockets.
    pub has_sockets: bool,
    /// The agent that its program rebuilds.
    pub rebuilds: Option<String>,
    /// Those of the goal which it runs.
    pub reports: Reports,
    /// Whether it solves goals, and handles no triggers.
    pub is_for_goals: bool,
    /// The agents of which its program imports all exports, each with these as `name/arity`.
    pub imports: BTreeMap<String, Vec<String>>,
    socket: OwnedWriteHalf,
    /// What works on the reply that it waits for, and the part of that reply which is not written yet.
    later: JoinSet<ToEngine>,
    unsent: Bytes,
    /// What precedes the next triggers or goals. An agent's engine needs that once, unless the node traces.
    pub arrivals: Option<Vec<frame::Arrival>>,
    /// The predicates in its replica: all, until the program has declared its own.
    declared: Option<BTreeSet<Indicator>>,
    /// The version of its replica.
    pub version: u64,
    /// The last base that it was sent, and what keeps its files until the engine has answered.
    base: Option<PathBuf>,
    unopened: Option<Arc<Image>>,
    /// The sealed predicates. It has copies of its own of these, which need every change.
    sealed: BTreeSet<Indicator>,
    /// The fixed version of an engine that works on past facts.
    pub fixed_version: Option<u64>,
    /// The space's modules that it has loaded, each with an index at which its text was current.
    modules: BTreeMap<String, u64>,
    /// The texts of these modules, by their names.
    pub module_texts: BTreeMap<String, Arc<str>>,
    /// The folder from which its sandbox lets it read these modules.
    pub modules_folder: PathBuf,
    /// How often the space had changed which terms name subjects when the engine was started.
    subject_changes: u64,
    /// The index of the first event that it handles; 0 if none waits.
    pub begins_at: u64,
    /// The hash of its program.
    pub program: [u8; 32],
    /// Whether a swap had replaced that program when the engine was started for goals.
    pub is_replaced: bool,
    /// How often the space had found damaged tables when the engine was started.
    damaged_tables: u64,
    /// Verifies the space's tables after the engine has died of a file.
    verifying: Option<JoinHandle<()>>,
}

/// Why an engine cannot go on.
#[derive(Debug, thiserror::Error)]
pub enum EngineError {
    /// It has ended, or its socket has.
    #[error("{0}")]
    Dead(Death),
    /// Its replica is older than the feed, so only a fresh engine can catch up.
    #[error("the engine is too far behind the space to catch up")]
    Behind,
    /// It is about to call another system, and its agent is being stopped.
    #[error("the agent is being stopped")]
    Drained,
    /// It has ended at a damaged table, which is rebuilt by now. What it was working on is not to blame.
    #[error("{}", Death::Damaged)]
    Damaged,
}

impl Engine {
    /// Whether it has ended and all its frames were received.
    pub fn has_ended(&self) -> bool {
        self.frames.is_closed() && self.frames.is_empty()
    }

    /// Starts a process and sends it `start`.
    pub async fn start(
        template: &Arc<Template>,
        space: Space,
        log: &Arc<AgentLog>,
        start: Start,
    ) -> io::Result<Self> {
        let subject_changes = start.subjects.as_ref().map_or(0, |subjects| subjects.changes);
        let damaged_tables = space.scrubber().damaged_tables();
        let (stderr, theirs) = io::pipe()?;
        let template = Arc::clone(template);
        let spawn = move || (template.spawn_for(&start, theirs.into()), start);
        let (spawned, start) =
            tokio::task::spawn_blocking(spawn).await.map_err(io::Error::other)?;
        let Spawned { child, socket } = spawned?;
        let pid = child.id();
        follow_stderr(OwnedFd::from(stderr).into(), Arc::clone(log));
        socket.set_nonblocking(true)?;
        let (reading, writing) = tokio::net::UnixStream::from_std(socket)?.into_split();
        let (sender, frames) = mpsc::channel(MAX_QUEUED_FRAMES);
        let measurements = Measurements::new(&start, &space, log);
        tokio::spawn(read_frames(pid, reading, sender, Arc::clone(log), measurements));
        let mut engine = Self {
            contention: Contention::new(space.clone()),
            outside: Vec::new(),
            outside_call: None,
            is_nested: false,
            space,
            child: Arc::new(Mutex::new(child)),
            pid,
            frames,
            calls: BTreeMap::new(),
            context: GoalContext::default(),
            has_sockets: start.sandbox.net,
            rebuilds: start.alias.as_ref().map(|alias| alias.agent.clone()),
            reports: Reports::default(),
            is_for_goals: matches!(start.role, frame::Role::Side { .. }),
            imports: BTreeMap::new(),
            socket: writing,
            later: JoinSet::new(),
            unsent: Bytes::new(),
            arrivals: Some(Vec::new()),
            declared: None,
            version: 0,
            base: start.base.as_ref().map(PathBuf::from),
            unopened: None,
            sealed: start
                .subjects
                .iter()
                .flat_map(|it| &it.predicates)
                .map(|of| Indicator::new(&of.name, of.arity))
                .collect(),
            fixed_version: None,
            modules: BTreeMap::new(),
            module_texts: BTreeMap::new(),
            modules_folder: PathBuf::from(&start.modules),
            subject_changes,
            begins_at: 0,
            program: [0; 32],
            is_replaced: false,
            damaged_tables,
            verifying: None,
        };
        // If the engine has died already, `receive` reports it.
        drop(engine.send(&ToEngine::Start { start: Box::new(start) }).await);
        Ok(engine)
    }

    /// Sets the predicates that the engine's program declares.
    pub fn set_declared(&mut self, declared: &[Declaration]) {
        let indicators = declared.iter().map(|d| Indicator::new(&d.name, d.arity));
        self.contention.set_predicates(indicators.clone());
        self.declared = Some(indicators.collect());
    }

    /// Fixes the replica at a version: the engine receives no later changes.
    pub fn fix_version(&mut self, version: u64) {
        self.fixed_version = Some(version);
        // Also what the program calls while it loads is about the past.
        self.context.as_of = Some(version);
    }

    /// Returns the next frame. Cancel safe.
    pub async fn receive(&mut self) -> Result<FromEngine, EngineError> {
        match self.next_frame().await {
            Some(frame) => {
                self.unopened = None;
                self.contention.received(&frame);
                let is_over = match &frame {
                    FromEngine::Answers { end, .. } => *end != frame::End::Running,
                    frame => matches!(frame, FromEngine::Next),
                };
                if is_over {
                    // A limit on inferences ends a goal without a word.
                    self.outside.clear();
                }
                self.outside_call.take_if(|_| is_over || matches!(frame, FromEngine::Group { .. }));
                Ok(frame)
            }
            None => Err(self.end().await),
        }
    }

    /// Lets what it runs call another system, unless an orderly stop of its agent has begun.
    pub fn begin_outside_call(&mut self, of: &Arc<OutsideCalls>) -> Result<(), EngineError> {
        self.outside_call = Some(match self.outside_call.take() {
            Some(call) => call,
            None if self.is_nested => of.continue_call(Caller::Engine),
            None => of.try_begin(Caller::Engine).ok_or(EngineError::Drained)?,
        });
        Ok(())
    }

    /// Has a slow reply made in the background, so that the agent stays responsive. [`Self::receive`] sends it, and the end of
    /// the engine cancels it.
    pub fn reply_later(&mut self, reply: impl Future<Output = ToEngine> + Send + 'static) {
        self.later.spawn(reply);
    }

    /// Loses nothing if it is cancelled.
    async fn next_frame(&mut self) -> Option<FromEngine> {
        loop {
            self.socket.write_all_buf(&mut self.unsent).await.ok()?;
            if self.later.is_empty() {
                return self.frames.recv().await;
            }
            tokio::select! {
                frame = self.frames.recv() => return frame,
                reply = self.later.join_next() => self.unsent = reply?.ok()?.encode().ok()?.into(),
            }
        }
    }

    /// Prepares it for the next goal.
    pub fn serve(&mut self, goal: &Goal) {
        // Its calls have the same numbers as those of the last goal.
        self.calls.clear();
        self.context.clone_from(&goal.context);
        self.is_nested = goal.context.depth > 0 || goal.activity.is_some();
        self.reports.clone_from(&goal.reports);
    }

    /// Notes that its goal has got an answer of whose changes nothing tells, in case that goal is live.
    pub fn note_untracked(&self) {
        self.reports.reads.iter().for_each(|it| it.poll());
    }

    /// Answers a `Propose`.
    pub async fn send_outcome(
        &mut self,
        proposal: u64,
        outcome: frame::Outcome,
    ) -> Result<(), EngineError> {
        let changes = self.changes()?;
        self.send(&ToEngine::Outcome { proposal, outcome, changes }).await
    }

    /// Answers a `Pull`.
    pub async fn answer_pull(&mut self, since: u64) -> Result<(), EngineError> {
        self.version = since;
        let changes = self.changes()?;
        self.send(&ToEngine::Changes { changes }).await
    }

    /// Sends a frame. If that fails, it waits for the end of the process, and says why that has ended.
    pub async fn send(&mut self, frame: &ToEngine) -> Result<(), EngineError> {
        self.contention.sent(frame);
        let arrivals = match frame {
            ToEngine::Triggers { items, .. } => {
                let traced =
                    Some(measuring::arrivals(&self.space, items)).filter(|it| !it.is_empty());
                traced.or(self.arrivals.take())
            }
            ToEngine::Group { .. } => self.arrivals.take(),
            _ => None,
        };
        // One write for both frames wakes the engine once.
        let encoded = match arrivals {
            Some(arrivals) => ToEngine::Arrivals { arrivals }
                .encode()
                .and_then(|mut bytes| frame.write_to(&mut bytes).map(|()| bytes)),
            None => frame.encode(),
        };
        let sent = match encoded {
            Ok(bytes) => {
                self.socket.write_all_buf(&mut self.unsent).await.is_ok()
                    && self.socket.write_all(&bytes).await.is_ok()
            }
            Err(e) => {
                tracing::error!(
                    "stopping engine {}, because a frame cannot be sent to it: {e}",
                    self.pid
                );
                self.kill();
                false
            }
        };
        if sent { Ok(()) } else { Err(self.end().await) }
    }

    /// Returns the changes that the engine's replica lacks, as many as fit into a frame.
    pub fn changes(&mut self) -> Result<Changes, EngineError> {
        let (time, level) = (self.space.time(), self.space.level().0);
        if let Some(to) = self.fixed_version {
            self.version = to;
            return Ok(Changes { to, more: false, time, level, base: None, sequence: Vec::new() });
        }
        let feed = self.space.feed();
        // Before the base is looked for: one that appears later is not before these changes.
        let mut behind = feed.changes_after(self.version, MAX_CHANGES_BYTES);
        let base = self.newer_base();
        if let Some(base) = base.as_ref().filter(|_| !self.has_own_copies()) {
            behind = feed.changes_after(base.meta.index, MAX_CHANGES_BYTES);
        }
        let behind = behind.ok_or(EngineError::Behind)?;
        let base = base.filter(|base| base.meta.index <= behind.to).map(|base| {
            let path = self.base.insert(base.path.clone()).to_string_lossy().into_owned();
            self.unopened = Some(base);
            path
        });
        let mut w = Writer::new();
        for change in &behind.changes {
            change.write_for(&mut w, |predicate| {
                self.declared.as_ref().is_none_or(|declared| declared.contains(predicate))
            });
        }
        self.version = behind.to;
        Ok(Changes { to: behind.to, more: behind.more, time, level, base, sequence: w.into_vec() })
    }

    /// A base with which the replica can give up the facts that it has in its own memory.
    fn newer_base(&self) -> Option<Arc<Image>> {
        let base = self.space.feed().image_from(self.version)?;
        let is_new = base.meta.index > self.version || self.base.as_ref() != Some(&base.path);
        (is_new && !self.has_old_subjects()).then_some(base)
    }

    fn has_own_copies(&self) -> bool {
        self.predicates().any(|of| self.sealed.contains(of))
    }

    /// Returns those of its predicates that others watch for changes by this agent.
    pub fn watched(&self, agent: &str) -> Vec<frame::Predicate> {
        let Some(declared) = &self.declared else { return Vec::new() };
        let watched = self.space.feed().watched().among(declared, agent);
        let named = |of: Indicator| frame::Predicate { name: of.name.to_string(), arity: of.arity };
        watched.into_iter().map(named).collect()
    }

    /// Records a module that the engine loads, and an index at which its text was current.
    pub fn add_module(&mut self, name: String, known: u64, text: &str) {
        self.module_texts.insert(name.clone(), text.into());
        self.modules.insert(name, known);
    }

    /// Returns the space's modules that it has loaded, each with an index at which its text was current.
    pub fn modules(&self) -> &BTreeMap<String, u64> {
        &self.modules
    }

    /// Whether it has loaded a module of the space.
    pub fn has_modules(&self) -> bool {
        !self.modules.is_empty()
    }

    /// Lets the engine go on with its modules until one of them is published again.
    pub fn keep_modules(&mut self) {
        let applied = self.space.feed().applied();
        self.modules.values_mut().for_each(|known| *known = applied);
    }

    /// Returns the first index at which one of the engine's modules was published again.
    pub async fn newer_module(&self) -> Option<u64> {
        if self.modules.is_empty() {
            return None;
        }
        let modules = self.modules.clone();
        let look = self.space.read_state(move |state| {
            let newer = modules.iter().filter_map(|(name, known)| {
                let published = state.modules().get(name)?.index;
                (published > *known).then(|| (name.clone(), *known, published))
            });
            newer.collect::<Vec<_>>()
        });
        let mut indexes = Vec::new();
        for (name, known, last) in look.await? {
            // The state has only the last publication, and an agent that is behind meets those before it, too.
            let versions = versions(&self.space, &name).await.unwrap_or_default();
            let next = versions.iter().map(|version| version.index).find(|index| *index > known);
            indexes.push(next.unwrap_or(last));
        }
        indexes.into_iter().min()
    }

    /// Whether the engine does not know of all facts that are sealed. What it reads of them would not be noticed.
    pub fn has_old_subjects(&self) -> bool {
        self.space.subjects().changes() != self.subject_changes
    }

    /// The predicates in its replica: the program's, and those that invariants about these read.
    pub fn predicates(&self) -> impl Iterator<Item = &Indicator> {
        self.declared.iter().flatten()
    }

    /// Whether the feed no longer has the changes that the replica lacks, as after the exchange of a rebuild.
    pub fn is_behind(&self) -> bool {
        self.space.feed().changes_after(self.version, 0).is_none()
            && (self.has_own_copies() || self.newer_base().is_none())
    }

    /// Whether the replica holds what the node has given up: the files of old facts, or the data of a forgotten subject.
    pub fn is_outdated(&self) -> bool {
        self.has_old_subjects() || self.space.feed().changes_after(self.version, 0).is_none()
    }

    /// Whether the replica must be updated soon even if there are no triggers: see
    /// [`synod_space::Feed::is_ageing`].
    pub fn is_ageing(&self) -> bool {
        self.space.feed().is_ageing(self.version)
    }

    /// Kills the process, without waiting for its end.
    pub fn kill(&self) {
        self.child.lock().kill();
    }

    /// Waits until the process has ended. Kills it if only its socket was closed.
    ///
    /// If it has died of a damaged table, this also waits until the tables are rebuilt. Cancel safe.
    async fn end(&mut self) -> EngineError {
        let child = Arc::clone(&self.child);
        let ended = tokio::task::spawn_blocking(move || wait(&child)).await;
        let death = ended.unwrap_or(Death::Ended);
        // Reading a mapped file that was truncated raises `SIGBUS`, but so may a foreign library of the program.
        if !matches!(death, Death::Damaged | Death::Signal(libc::SIGBUS)) {
            return EngineError::Dead(death);
        }
        let space = self.space.clone();
        let verify = || tokio::spawn(async move { space.scrubber().verify_tables().await });
        drop(self.verifying.get_or_insert_with(verify).await);
        self.verifying = None;
        if death == Death::Damaged || self.space.scrubber().damaged_tables() > self.damaged_tables {
            return EngineError::Damaged;
        }
        EngineError::Dead(death)
    }
}

impl Link for Engine {
    type Error = EngineError;

    fn send(&mut self, frame: &ToEngine) -> impl Future<Output = Result<(), EngineError>> {
        Self::send(self, frame)
    }

    fn receive(&mut self) -> impl Future<Output = Result<FromEngine, EngineError>> {
        Self::receive(self)
    }
}

impl Drop for Engine {
    fn drop(&mut self) {
        self.kill();
        let child = Arc::clone(&self.child);
        // Reaped in the background. Without a runtime, this process is about to end.
        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            runtime.spawn_blocking(move || wait(&child));
        }
    }
}

/// How long an engine may take to exit after it has closed its socket.
const EXIT_TIMEOUT: Duration = Duration::from_secs(2);

fn wait(child: &Mutex<Process>) -> Death {
    let started = Instant::now();
    loop {
        let mut locked = child.lock();
        match locked.try_wait() {
            Ok(Some(status)) => return status.into(),
            Ok(None) if started.elapsed() > EXIT_TIMEOUT => locked.kill(),
            Ok(None) => {}
            Err(_) => return Death::Ended,
        }
        drop(locked);
        // There is no wait with a timeout. This runs on a thread of its own.
        std::thread::sleep(Duration::from_millis(2));
    }
}

async fn read_frames(
    pid: u32,
    socket: OwnedReadHalf,
    frames: mpsc::Sender<FromEngine>,
    log: Arc<AgentLog>,
    measurements: Measurements,
) {
    let mut socket = BufReader::new(socket);
    loop {
        let mut prefix = [0; frame::PREFIX];
        if socket.read_exact(&mut prefix).await.is_err() {
            return;
        }
        let mut bytes = match frame::length(prefix) {
            Ok(length) => vec![0; length],
            Err(e) => return tracing::error!("engine {pid} sent a malformed frame: {e}"),
        };
        if socket.read_exact(&mut bytes).await.is_err() {
            return;
        }
        match FromEngine::decode(&bytes) {
            Ok(FromEngine::Fallback { reason }) => log.fallbacks().count(&reason),
            Ok(FromEngine::Spent { spent }) => measurements.take(&spent),
            Ok(frame) => {
                if frames.send(frame).await.is_err() {
                    return;
                }
            }
            Err(e) => return tracing::error!("engine {pid} sent a malformed frame: {e}"),
        }
    }
}

fn follow_stderr(stderr: std::process::ChildStderr, log: Arc<AgentLog>) {
    let Ok(stderr) = tokio::process::ChildStderr::from_std(stderr) else { return };
    tokio::spawn(async move {
        let mut lines = BufReader::new(stderr).split(b'\n');
        while let Ok(Some(line)) = lines.next_segment().await {
            let line = String::from_utf8_lossy(&line);
            if synod_prolog::warns_of_order(&line) {
                log.set_misordered(true);
            }
            log.line("stderr", &as_original(&line));
        }
    });
}
