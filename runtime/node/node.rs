//! A running node: its data folder, its spaces, its agents.

mod closed;
mod copies;
mod default_space;
mod facts;
mod failover;
mod followed;
mod following;
mod founding;
mod gone;
mod histories;
mod indexing;
mod left_keys;
mod local;
mod log;
mod lost_end;
mod modules;
mod namesakes;
mod observing;
mod opening;
mod outcome;
mod parts;
mod peers;
mod placing;
mod prepared;
mod readers;
mod recovering;
mod rejoining;
mod removing;
mod sessions;
mod silence;
mod spaces;
mod start;
mod tail;
#[cfg(test)]
mod tests;
mod voters;

use bytes::Bytes;
use closed::ClosedSpaces;
pub use closed::{CLOSED, JOINING};
pub use copies::Copied;
pub(crate) use followed::Followed;
use outcome::committed;
pub(crate) use outcome::stopping_error;
pub use start::{NodeConfig, StartError};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, PoisonError, RwLock, Weak};
use std::time::{Duration, Instant};
pub use synod_agents::SolveKind;
use synod_agents::{Agents, Committed, commit_draft};
use synod_api::{
    AgentInfo, ChangeEvent, Code, ErrorBody, GoalEvent, GoalRequest, LetterInfo, LettersRequest,
    LiveEvent, LiveRequest, LogLine, Once, PredicateInfo, Proof, Reloaded, RetriedLetter,
    RunRequest, SpaceInfo, Status, error,
};
use synod_bridge::IDENTITY_FILE;
use synod_capability::Part;
use synod_core::apply::{Outcome, Refusal};
use synod_core::command::{Command, Op, Origin, Transaction};
use synod_core::kb::Indicator;
use synod_core::transaction::Draft;
use synod_net::{Net, NetConfig};
use synod_space::{Ended, NotProposed, OBSERVER_ERROR, Reply, Space, proposal_error, rates};
pub use synod_store::folder::LOCAL;
use synod_store::folder::{Folder, FolderError, name_reminder};
use synod_term::shape::is_variable;
use synod_udp_shim::network::monitor::Monitor;
use tokio::sync::{Mutex, Notify, OnceCell, Semaphore, mpsc};
use tokio::task::spawn_blocking;

/// How long a node that ends may take to verify and replace its snapshots.
const SECURE_TIMEOUT: Duration = Duration::from_secs(5);

/// A running node. Cheap to clone.
#[derive(Clone)]
pub struct Node(Arc<Inner>);

struct Inner {
    folder: Folder,
    spaces: RwLock<BTreeMap<String, Space>>,
    closed: ClosedSpaces,
    /// Why this node stays out of the network, if another one has its identity.
    duplicate: std::sync::OnceLock<String>,
    min_free: u64,
    busy_poll: Duration,
    agents: Agents,
    parts: Vec<Arc<dyn Part>>,
    monitor: Option<Arc<Monitor>>,
    net_config: NetConfig,
    net: OnceCell<Arc<Net>>,
    log_readers: readers::Readers,
    tails: tail::Tails,
    /// Held while `member.json` or `observer.json` of a space is written.
    member_files: std::sync::Mutex<()>,
    /// Held while a space is created, joined, imported or removed.
    space_changes: Mutex<()>,
    default: default_space::DefaultSpace,
    fact_readers: Semaphore,
    fact_streams: Arc<Semaphore>,
    /// How often a space was joined anew since the start.
    rejoins: std::sync::atomic::AtomicU64,
    started: Instant,
    stop: Notify,
    is_stopping: std::sync::atomic::AtomicBool,
}

impl Node {
    /// Locks the data folder, opens its spaces, and starts the agents that are kept there.
    pub async fn start(config: NodeConfig) -> Result<Self, StartError> {
        let wants_net = config.wants_net || synod_net::has_kept_listeners(&config.data);
        let node = spawn_blocking(move || Self::open(config)).await;
        let node = node.map_err(|e| {
            let e = std::io::Error::other(e.to_string());
            StartError::Folder(FolderError::Io(PathBuf::new(), e))
        })??;
        if node.why_offline().is_none()
            && (wants_net || node.parts().iter().any(|part| part.needs_network()))
        {
            node.net().await.map_err(|e| StartError::Net(e.message))?;
        }
        node.open_memberships().await?;
        node.note_lost_ends().await;
        node.close_gone_spaces();
        let spaces = node.spaces();
        tokio::spawn(sample(Arc::downgrade(&node.0)));
        tokio::spawn(failover::release_agents(Arc::downgrade(&node.0)));
        tokio::spawn(failover::check_own_agents(Arc::downgrade(&node.0)));
        tokio::spawn(left_keys::follow(Arc::downgrade(&node.0)));
        tokio::spawn(indexing::index_facts(Arc::downgrade(&node.0)));
        tracing::info!(
            "node {}: data folder {}",
            node.0.folder.name,
            node.0.folder.root().display()
        );
        node.resume_parts().await;
        node.0.agents.autostart(|name| spaces.get(name).cloned(), |name| node.is_closed(name));
        Ok(node)
    }

    fn open(mut config: NodeConfig) -> Result<Self, StartError> {
        let mut folder = Folder::open(&config.data, config.name.as_deref())?;
        config.net.settle_access(&folder).map_err(|e| StartError::Net(e.to_string()))?;
        match config.copied {
            Some(Copied::Restored) => folder.be_restored(config.name.as_deref(), IDENTITY_FILE)?,
            Some(Copied::Original) => folder.be_original()?,
            None => {}
        }
        if let Some(reminder) = name_reminder(folder.root(), config.name.as_deref()) {
            tracing::warn!("{reminder}");
        }
        folder.check_identity(IDENTITY_FILE)?;
        let copy = folder.copy_reason()?.map(std::sync::OnceLock::from).unwrap_or_default();
        copies::check_spaces_differ(&folder)?;
        let monitor = config.monitor;
        let (name, executable) = (folder.name.clone(), config.executable);
        let agents = Agents::new(name, executable, folder.agents(), monitor.clone());
        agents.set_accepting(config.accepts_programs);
        let parts = parts::parts(folder.root(), monitor.as_ref());
        for part in &parts {
            let configured = part.configure(&config.settings);
            configured.map_err(|why| StartError::Setting(why.message))?;
        }
        let node = Self(Arc::new(Inner {
            default: default_space::DefaultSpace::of(&folder),
            folder,
            spaces: RwLock::default(),
            closed: Default::default(),
            duplicate: copy,
            min_free: config.min_free,
            busy_poll: config.busy_poll,
            agents,
            parts,
            monitor,
            net_config: config.net,
            net: OnceCell::new(),
            log_readers: Default::default(),
            tails: Default::default(),
            member_files: std::sync::Mutex::default(),
            space_changes: Mutex::default(),
            fact_readers: Semaphore::new(facts::MAX_READERS),
            fact_streams: Arc::new(Semaphore::new(facts::MAX_STREAMS)),
            started: Instant::now(),
            stop: Notify::new(),
            rejoins: Default::default(),
            is_stopping: Default::default(),
        }));
        node.open_local()?;
        Ok(node)
    }

    /// Returns the status of the node, its spaces and its agents.
    pub async fn status(&self) -> Status {
        let mut spaces = Vec::new();
        for space in self.spaces().values() {
            let info = space.info().await;
            spaces.extend(info.map(|info| self.with_members(space, info)));
        }
        spaces.extend(self.closed_infos());
        let agents = self.agents().await;
        let mut warnings = once_each(&spaces, |space| space.read_only.as_slice());
        warnings.extend(self.loss_warnings());
        warnings.extend(self.parts().iter().flat_map(|part| part.warnings()));
        let near = |name: &str, near: &[String]| -> Vec<String> {
            near.iter().map(|near| format!("{name}: {near}")).collect()
        };
        warnings.extend(self.0.net.get().map(|net| net.warnings()).unwrap_or_default());
        let open = self.spaces();
        for name in open.keys() {
            warnings.extend(self.lost_end(name));
            warnings.extend(self.two_histories(name).map(|two| format!("{name}: {two}")));
        }
        for space in open.values() {
            warnings.extend(synod_agents::overtaken_warnings(space).await);
        }
        let of_spaces = |why: fn(&Space) -> Option<String>| {
            open.values().filter_map(move |s| Some(format!("{}: {}", s.name(), why(s)?)))
        };
        warnings
            .extend(of_spaces(Space::divergence_warning).chain(of_spaces(Space::rebuild_reason)));
        warnings.extend(once_each(&spaces, |space| space.near.as_slice()));
        warnings.extend(agents.iter().flat_map(|a| near(&a.name, &a.near)));
        for agent in &agents {
            if let ("failed" | "waiting" | "paused", Some(why)) = (&*agent.state, &agent.why) {
                warnings.push(format!("{}: {why}", agent.name));
            }
            if agent.is_misordered {
                warnings.push(format!(
                    "{}: it has ordered a float before a smaller integer, as the standard says; with \
                     `:- use_module(library(swi)).` numbers are ordered by value",
                    agent.name
                ));
            }
            if agent.letters > 0 {
                let (name, letters) = (&agent.name, agent.letters);
                let noun = if letters == 1 { "letter" } else { "letters" };
                warnings.push(format!("{name}: {letters} {noun}: synod agent letters {name}"));
            }
        }
        Status {
            node: self.0.folder.name.clone(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            pid: std::process::id(),
            data: self.0.folder.root().display().to_string(),
            default_space: Some(self.default_name().unwrap_or_default()),
            uptime_s: self.0.started.elapsed().as_secs(),
            memory: synod_agents::resident(std::process::id()).unwrap_or(0),
            refused_frames: self.0.net.get().map_or(0, |net| net.refusals()),
            rejoins: self.0.rejoins.load(std::sync::atomic::Ordering::Relaxed),
            spaces,
            agents,
            warnings,
            net: self.net_info(),
            monitor: self.monitor_info(),
        }
    }

    /// Commits an encoded term as an event.
    pub async fn broadcast(
        &self,
        space: Option<&str>,
        term: Bytes,
        once: Option<Once>,
    ) -> Result<synod_api::Outcome, ErrorBody> {
        if is_variable(&term) {
            return Err(error(
                Code::BadRequest,
                "an event is a term, not a variable: give the variable a value",
            ));
        }
        let space = self.space_for_event(space, once).await?;
        let ops = vec![Op::Emit { event: term }];
        let draft = Draft { version: 0, reads: Vec::new(), ops };
        Ok(match commit_draft(&space, once.as_slice(), draft).await {
            Committed::At(index) => synod_api::Outcome::Committed { index },
            Committed::Refused(why) => return Err(error(Code::Refused, why)),
            Committed::NotProposed(why) => return Err(proposal_error(&why)),
            // Cannot happen, since an event reads nothing.
            Committed::Conflict(_) => {
                return Err(error(
                    Code::Refused,
                    "it conflicts with what came before it: send it again",
                ));
            }
            Committed::Unknown(id) => synod_api::Outcome::Unknown { id },
        })
    }

    /// Returns the outcome of a client's transaction, or `None` if it is not committed so far or is no longer known.
    pub async fn outcome(
        &self,
        space: Option<&str>,
        session: u64,
        seq: u64,
        proof: Option<Proof>,
    ) -> Result<Option<synod_api::Outcome>, ErrorBody> {
        let space = match (space, proof) {
            (None, Some(proof)) => self.space_with(session, proof).await?,
            _ => self.space(space)?,
        };
        if let Some(proof) = proof
            && !sessions::is_open(&space, session, proof).await?
        {
            return Ok(None);
        }
        if let Some(seen) = outcome::applied(&space, session, seq).await? {
            return Ok(Some(seen));
        }
        sessions::catch_up(&space, "whether it was committed: ask again, or on another member")
            .await?;
        outcome::applied(&space, session, seq).await
    }

    /// Solves a goal in a side engine. Dropping the receiver ends the goal.
    pub async fn solve(
        &self,
        kind: SolveKind,
        mut goal: GoalRequest,
    ) -> Result<mpsc::Receiver<GoalEvent>, ErrorBody> {
        if kind == SolveKind::Transact {
            self.keep_to_session(&mut goal).await?;
        }
        let space = goal.space.clone();
        let solved = self.0.agents.solve(kind, goal).await;
        solved.map_err(|e| match self.space(space.as_deref()) {
            Ok(space) if space.is_observed() && e.code == Code::NotFound => {
                synod_agents::only_observed(&space)
            }
            Err(closed) if e.code == Code::NotFound && closed.code == Code::Damaged => closed,
            _ => e,
        })
    }

    /// Returns the answers of a goal, and then how they change. Dropping the receiver ends that.
    pub async fn live(&self, request: LiveRequest) -> Result<mpsc::Receiver<LiveEvent>, ErrorBody> {
        self.0.agents.live(request).await
    }

    /// Requests the next answer of a goal that is solved answer by answer.
    pub fn next_answer(&self, goal: &str) -> Result<(), ErrorBody> {
        self.0.agents.next_answer(goal)
    }

    /// Returns the predicates that an agent's program can call.
    pub async fn predicates(&self, agent: &str) -> Result<Vec<PredicateInfo>, ErrorBody> {
        self.0.agents.predicates(agent).await
    }

    /// Follows the changes of a space's facts, of one predicate or of all.
    pub fn changes(
        &self,
        space: Option<&str>,
        predicate: Option<Indicator>,
        after: Option<u64>,
    ) -> Result<mpsc::Receiver<ChangeEvent>, ErrorBody> {
        Ok(self.space(space)?.watch(predicate, after))
    }

    /// Runs a program as an agent. Returns when it is loaded and claimed.
    pub async fn run_agent(&self, run: RunRequest) -> Result<AgentInfo, ErrorBody> {
        let space = self.space(run.space.as_deref())?;
        if space.is_observed() {
            let text = format!("an agent writes, and {OBSERVER_ERROR}");
            return Err(error(Code::Observer, text));
        }
        self.0.agents.run(space, run).await
    }

    /// Returns all agents that this node has run since it started.
    pub async fn agents(&self) -> Vec<AgentInfo> {
        self.0.agents.list().await
    }

    /// Stops an agent for good.
    pub async fn stop_agent(&self, name: &str) -> Result<(), ErrorBody> {
        self.0.agents.stop(name).await
    }

    /// Replaces an agent's program by its present version, between two events.
    pub async fn reload_agent(&self, name: &str) -> Result<Reloaded, ErrorBody> {
        self.0.agents.reload(name).await
    }

    /// Returns the agents of this node.
    pub fn agents_here(&self) -> &Agents {
        &self.0.agents
    }

    /// Restarts an agent with the present version of its program, in a new epoch.
    pub async fn restart_agent(&self, name: &str) -> Result<Reloaded, ErrorBody> {
        self.0.agents.restart(name).await
    }

    /// Returns the dead letters of an agent.
    pub async fn letters(&self, name: &str) -> Result<Vec<LetterInfo>, ErrorBody> {
        self.0.agents.letters(name).await
    }

    /// Has an agent handle letters again, and returns the result of each.
    pub async fn retry_letters(
        &self,
        name: &str,
        which: &LettersRequest,
    ) -> Result<Vec<RetriedLetter>, ErrorBody> {
        self.0.agents.retry_letters(name, which).await
    }

    /// Drops letters of an agent, and returns them.
    pub async fn drop_letters(
        &self,
        name: &str,
        which: &LettersRequest,
    ) -> Result<Vec<LetterInfo>, ErrorBody> {
        self.0.agents.drop_letters(name, which).await
    }

    /// Returns the last `tail` lines of an agent's log, and later ones if `follow` is set.
    pub async fn logs(
        &self,
        name: &str,
        tail: usize,
        follow: bool,
    ) -> Result<mpsc::Receiver<LogLine>, ErrorBody> {
        self.0.agents.logs(name, tail, follow)
    }

    /// Returns a proposer for clients with many proposals in flight.
    pub fn proposer(&self, space: Option<&str>) -> Result<Proposer, ErrorBody> {
        Ok(Proposer { space: self.space(space)? })
    }

    /// Stops the agents, then closes the spaces and the network.
    pub async fn shutdown(&self) {
        self.0.is_stopping.store(true, std::sync::atomic::Ordering::Relaxed);
        for part in self.parts() {
            part.shut_down().await;
        }
        if let Some(monitor) = self.0.monitor.clone() {
            drop(spawn_blocking(move || monitor.stop()).await);
        }
        self.0.agents.shut_down().await;
        let spaces: Vec<Space> = self.spaces().into_values().collect();
        let secured = async {
            for space in &spaces {
                space.secure_state().await;
                drop(self.destroy_left_keys(space).await);
            }
        };
        // A disk that hangs must not keep the node from ending.
        drop(tokio::time::timeout(SECURE_TIMEOUT, secured).await);
        let closed = spawn_blocking(move || spaces.iter().for_each(Space::close));
        drop(closed.await);
        if let Some(net) = self.0.net.get() {
            net.close().await;
        }
        self.0.stop.notify_waiters();
    }

    /// Makes [`Node::stop_requested`] resolve, so that the node is shut down.
    pub fn request_stop(&self) {
        self.0.is_stopping.store(true, std::sync::atomic::Ordering::Relaxed);
        self.0.stop.notify_waiters();
    }

    /// Resolves when the node is to stop.
    pub async fn stop_requested(&self) {
        loop {
            let notified = self.0.stop.notified();
            if self.0.is_stopping.load(std::sync::atomic::Ordering::Relaxed) {
                return;
            }
            notified.await;
        }
    }

    /// Returns the open spaces by name.
    fn spaces(&self) -> BTreeMap<String, Space> {
        self.0.spaces.read().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

/// Samples the counters from which rates are computed.
async fn sample(node: Weak<Inner>) {
    let mut ticks = tokio::time::interval(rates::SAMPLE_INTERVAL);
    loop {
        let now = ticks.tick().await.into_std();
        let Some(node) = node.upgrade() else { return };
        Node(Arc::clone(&node)).spaces().values().for_each(|space| space.sample(now));
        node.agents.sample(now);
        for space in Node(Arc::clone(&node)).spaces().values() {
            node.agents.hold_retention(space).await;
        }
    }
}

/// Proposes a client's transactions without waiting for each.
#[derive(Clone)]
pub struct Proposer {
    space: Space,
}

impl Proposer {
    /// The space that it proposes to.
    pub fn space(&self) -> &Space {
        &self.space
    }

    /// Opens a session and returns its number.
    pub async fn open_session(&self, label: &str) -> Result<u64, ErrorBody> {
        Ok(sessions::open(&self.space, label).await?.session)
    }

    /// Proposes a transaction. Its number and outcome are sent to `reply`; `None` means that the outcome is unknown.
    pub fn propose(
        &self,
        session: u64,
        seq: u64,
        acked: u64,
        draft: Draft,
        reply: &mpsc::UnboundedSender<(u64, Option<Ended>)>,
    ) -> Result<(), NotProposed> {
        let Draft { version, reads, ops } = draft;
        let origin = Origin::Session { id: session, seq, acked };
        let command = Command::Transact(Transaction::new(origin, version, reads, ops));
        if command.check_terms().is_err() {
            let malformed = Outcome::Refused(0, Refusal::Malformed);
            drop(reply.send((seq, Some(Ended::Applied(malformed)))));
            return Ok(());
        }
        self.space.propose(command.encode(), Reply::Stream(reply.clone(), seq))
    }
}

/// Returns each warning of spaces once, after the names of all that have it: they share a disk.
fn once_each(spaces: &[SpaceInfo], warnings: fn(&SpaceInfo) -> &[String]) -> Vec<String> {
    let mut names = BTreeMap::<&str, Vec<&str>>::new();
    for space in spaces {
        for warning in warnings(space) {
            names.entry(warning).or_default().push(&space.name);
        }
    }
    names.iter().map(|(warning, names)| format!("{}: {warning}", names.join(", "))).collect()
}
