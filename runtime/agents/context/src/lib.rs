//! What the agents of a node share, and the handles by which they reach each other.
//!
//! An agent's task owns its engine, and nobody else may wait for that. So all that others need of an agent is in its
//! [`AgentHandle`]: a bounded mailbox, a log, a status, and its engines for goals. The [`Context`] lists the handles, and holds
//! what exists once on a node. This crate has the data, and the crates above it have the tasks that act on it. Callers must
//! not hold one of its locks across an `await`.

pub mod agent;
pub mod begun;
pub mod callees;
mod capabilities;
pub mod change_reader;
pub mod deployed;
pub mod folders;
pub mod goals;
mod host;
pub mod http;
pub mod lag;
mod listeners;
mod pacing;
pub mod subscriptions;

pub use synod_engine_client::log::insights::log_slow_runs;

use crate::agent::conversations::Conversations;
use crate::agent::echoes::Echoes;
use crate::agent::mailbox::Mailbox;
use crate::agent::multicast_group::{MulticastGroup, MulticastGroups};
use crate::agent::partitions::Partitions;
use crate::agent::request::TaskRequest;
use crate::agent::status::Status;
use crate::begun::{Begun, ExpectedAgents};
use crate::pacing::Paces;
use crate::subscriptions::readers::Live;
pub use agent::missed::FILE as MISSED_FILE;
pub use begun::Expected;
pub use capabilities::{Capabilities, Solving};
pub use deployed::Accept;
use folders::Folders;
pub use folders::{DEPLOYED_FOLDER, detached_since};
use goals::SharedGoals;
pub use http::check_node_grants;
use listeners::Listeners;
pub use listeners::{IsMember, Publisher};
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use synod_agent_core::Request;
use synod_agent_core::partitions::Seats;
use synod_api::stopping;
use synod_api::{Code, ErrorBody, REBUILD_SUFFIX, error};
use synod_engine_client::engine::outside_lock::OutsideLocks;
use synod_engine_client::engine::side_engines::SideEngines;
use synod_engine_client::goal::{Goal, SideEvent};
use synod_engine_client::log::{AgentLog, level_name};
use synod_engine_client::outside_calls::OutsideCalls;
use synod_net::{Net, Rights};
use synod_programs::definition::Definition;
use synod_prolog::Template;
use synod_prolog::frame::{Effect, Trigger};
use synod_remote::Peers;
use synod_space::Space;
use tokio::sync::{Notify, OnceCell, mpsc, watch};
use tokio::time::{Instant, sleep};

/// Topics that one agent may subscribe to, at most.
pub(crate) const MAX_TOPICS: usize = 4096;

/// How long an agent or its rebuild is waited for while it is being started, and how often it is looked at.
pub const START_TIMEOUT: Duration = Duration::from_secs(60);
const START_INTERVAL: Duration = Duration::from_millis(50);
/// How long an agent has to move its cursors on request. It takes no request while it starts, or waits for a quorum.
const CURSOR_TIMEOUT: Duration = Duration::from_secs(2);

/// What all agents of a node share.
pub struct Context {
    /// The node's name.
    pub node: String,
    /// What engines are copied from.
    pub template: Arc<Template>,
    /// Where the agents keep their files.
    pub folders: Folders,
    /// The files of deployed programs, and the rules for accepting them.
    pub deployed: deployed::Deployed,
    /// The agents that are kept until the node ends, each with when its `run` began and its `--from`.
    pub transient_agents: Mutex<BTreeMap<String, (Begun, Option<String>)>>,
    /// The agents that are about to start, for senders that wait for replies.
    pub expected: ExpectedAgents,
    /// The keys of `once_outside/2` whose goals are being solved.
    pub outside_locks: OutsideLocks,
    /// Connections to other systems, from the first request on.
    pub(crate) http: OnceCell<synod_http::Client>,
    /// The turns of HTTP requests, by host.
    pub paces: Paces,
    /// How long an orderly stop waits for an agent's calls to other systems.
    pub drain_time: Duration,
    /// Clients that listen to topics.
    pub listeners: Listeners,
    /// Notified when the topics with listeners on this node change.
    pub topics_changed: Arc<Notify>,
    /// What agents have lately answered by UDP.
    pub echoes: Echoes,
    /// The ways to agents of other nodes.
    pub peers: Peers,
    /// The goals of all agents.
    pub goals: SharedGoals,
    /// The agents between the exchange with their rebuilds and their next start. Goals wait for that.
    pub exchanging: watch::Sender<BTreeSet<String>>,
    /// Goals whose answers are kept up to date.
    pub live: Live,
    /// The node's capabilities, once they are set.
    pub capabilities: OnceLock<Arc<dyn Capabilities>>,
    agents: Mutex<BTreeMap<String, AgentHandle>>,
    searches: lag::Searches,
    /// The spaces whose agents are being ended, since they are about to be closed.
    closing: Mutex<Vec<Space>>,
    is_stopping: watch::Sender<bool>,
}

/// A handle to an agent, for other code. Cheap to clone.
#[derive(Clone)]
pub struct AgentHandle(Arc<AgentParts>);

impl std::ops::Deref for AgentHandle {
    type Target = AgentParts;

    fn deref(&self) -> &AgentParts {
        &self.0
    }
}

/// Whose messages a subscription takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Publishers {
    /// This node, and the members of the agent's space.
    Members,
    /// Every peer.
    Anyone,
}

/// What a handle gives access to.
#[derive(Clone)]
pub struct AgentParts {
    /// Its program, space and options.
    pub definition: Arc<Definition>,
    /// The space that it is attached to.
    pub space: Space,
    /// What it has printed and logged.
    pub log: Arc<AgentLog>,
    /// Its triggers that are not in the log.
    pub mailbox: Arc<Mailbox>,
    /// Its state and counters.
    pub status: Arc<Status>,
    /// Its engines for goals.
    pub side_engines: Arc<SideEngines>,
    /// The queue of requests to its task.
    pub requests: mpsc::Sender<TaskRequest>,
    /// Those of its partitions that this node knows of.
    pub partitions: Arc<Partitions>,
    /// The calls to other systems that the agent's engines and activities have under way on this node.
    pub outside_calls: Arc<OutsideCalls>,
    /// If it stands for a partition: its number, and the whole agent. Only its task has such a handle.
    pub partition: Option<(u32, AgentHandle)>,
    /// When its start here began, unless it was told where in the log to begin.
    pub begun: Option<Begun>,
    topics: Arc<Mutex<BTreeMap<String, Publishers>>>,
    topics_changed: Arc<Notify>,
    /// What it has lately heard and sent by UDP.
    pub conversations: Arc<Mutex<Conversations>>,
    multicast_groups: Arc<OnceLock<MulticastGroups>>,
}

impl Context {
    /// Starts without agents. Their folders are in `folder`, and `executable` becomes their engines.
    pub fn new(node: String, executable: PathBuf, folder: PathBuf, goals: SharedGoals) -> Self {
        let (agents, is_stopping) = (Mutex::default(), watch::Sender::new(false));
        Self {
            peers: Peers::default(),
            node,
            template: Arc::new(Template::new(executable)),
            folders: Folders(folder),
            deployed: Default::default(),
            transient_agents: Mutex::default(),
            expected: ExpectedAgents::default(),
            outside_locks: OutsideLocks::default(),
            http: OnceCell::new(),
            paces: Paces::default(),
            exchanging: watch::Sender::default(),
            drain_time: Duration::ZERO,
            listeners: Listeners::default(),
            topics_changed: Arc::default(),
            echoes: Echoes::default(),
            goals,
            live: Live::default(),
            capabilities: OnceLock::new(),
            agents,
            searches: Default::default(),
            closing: Mutex::default(),
            is_stopping,
        }
    }

    /// Lets no more agents start in this opening of a space.
    pub fn begin_closing(&self, space: &Space) {
        self.closing.lock().push(space.clone());
    }

    /// Whether a space is closed, or about to be.
    pub fn is_closing(&self, space: &Space) -> bool {
        let mut closing = self.closing.lock();
        closing.retain(|it| !it.is_closed());
        closing.iter().any(|it| it.is(space)) || space.is_closed()
    }

    /// Whether the node is shutting down.
    pub fn is_stopping(&self) -> bool {
        *self.is_stopping.borrow()
    }

    /// Tells all that wait that the node is shutting down.
    pub fn stop(&self) {
        self.is_stopping.send_replace(true);
    }

    /// Waits until the node shuts down.
    pub async fn wait_for_stop(&self) {
        // The sender is in `self`, so the wait cannot fail.
        drop(self.is_stopping.subscribe().wait_for(|is_stopping| *is_stopping).await);
    }

    /// Registers an agent. The error is a live agent that has its name.
    pub fn register(&self, handle: &AgentHandle) -> Result<(), Box<AgentHandle>> {
        let mut agents = self.lock();
        let name = &handle.definition.name;
        if let Some(known) = agents.get(name).filter(|known| known.status.is_alive()) {
            return Err(Box::new(known.clone()));
        }
        agents.insert(name.clone(), handle.clone());
        Ok(())
    }

    /// Takes an agent off the list, without stopping it.
    pub fn unregister(&self, agent: &str) {
        self.lock().remove(agent);
    }

    /// Returns the agent with a name, in whichever state.
    pub fn agent(&self, name: &str) -> Option<AgentHandle> {
        self.lock().get(name).cloned()
    }

    /// Returns the agent that a client names.
    pub fn find(&self, name: &str) -> Result<AgentHandle, ErrorBody> {
        let unknown = || {
            let known: Vec<_> = self.agents().iter().map(|a| a.definition.name.clone()).collect();
            let text = match known.is_empty() {
                true => format!("no agent {name} runs here: start one with `synod run FILE`"),
                false => format!("no agent {name} runs here; this node has: {}", known.join(", ")),
            };
            error(Code::NotFound, text)
        };
        self.agent(name).ok_or_else(unknown)
    }

    /// The same for a request that reads the agent's space. An agent stays listed when the node has left that.
    pub fn find_in_open_space(&self, name: &str) -> Result<AgentHandle, ErrorBody> {
        let agent = self.find(name)?;
        if agent.space.is_closed() && !self.is_stopping() {
            let space = agent.space.name();
            let text = format!(
                "{name} is stopped, because this node has left or closed the space {space}: start \
                 the agent again with `synod run`"
            );
            return Err(error(Code::NotFound, text));
        }
        Ok(agent)
    }

    /// Returns the main file of the program that an agent has here.
    pub fn file_of(&self, agent: &AgentHandle) -> PathBuf {
        let deployed = agent
            .side_engines
            .program()
            .and_then(|it| self.deployed.path(&agent.definition.name, it));
        deployed.unwrap_or_else(|| agent.definition.program.clone())
    }

    /// Whether an agent waits for its start, or loads its program.
    pub fn is_starting(&self, name: &str) -> bool {
        self.agent(name).is_some_and(|agent| agent.status.is_starting())
    }

    /// Waits while an agent or its rebuild is being started, as both are with their node.
    pub async fn wait_for_start(&self, name: &str) -> Result<(), ErrorBody> {
        let (rebuild, end) = (format!("{name}{REBUILD_SUFFIX}"), Instant::now() + START_TIMEOUT);
        while let Some(late) = [name, &rebuild].into_iter().find(|name| self.is_starting(name)) {
            if self.is_stopping() {
                return Err(stopping());
            }
            if Instant::now() >= end {
                let text = format!("{late} is still starting: try again when it runs");
                return Err(error(Code::Stopped, text));
            }
            sleep(START_INTERVAL).await;
        }
        Ok(())
    }

    /// Returns all listed agents, ordered by name.
    pub fn agents(&self) -> Vec<AgentHandle> {
        self.lock().values().cloned().collect()
    }

    /// Returns the network, once this node takes part in it.
    pub fn net(&self) -> Option<Arc<Net>> {
        self.peers.net()
    }

    /// Returns an agent that runs here, by its name or by `NAME@NODE`.
    pub fn running_agent(&self, name: &str) -> Option<AgentHandle> {
        let own = name.strip_suffix(&*self.node).and_then(|name| name.strip_suffix('@'));
        let found = self.agent(name).or_else(|| self.agent(own?));
        found.filter(|agent| agent.status.is_running())
    }

    /// Returns an agent that runs here, if `rights` cover it.
    pub fn running_agent_for(&self, name: &str, rights: &Rights) -> Option<AgentHandle> {
        self.running_agent(name)
            .filter(|agent| rights.cover(&agent.space) && rights.cover_agent(name))
    }

    /// Sends a term to an agent of this node. Returns false if none is in reach of `rights`.
    pub fn send(&self, to: &str, from: &str, term: &[u8], rights: &Rights) -> bool {
        let Some(agent) = self.running_agent_for(to, rights) else {
            return false;
        };
        agent.mailbox.put(Trigger::Sent { from: from.to_owned(), term: term.to_vec() });
        true
    }

    /// Locks the list of agents.
    pub fn lock(&self) -> MutexGuard<'_, BTreeMap<String, AgentHandle>> {
        self.agents.lock()
    }
}

impl AgentHandle {
    /// Returns the handle of an agent whose task receives `requests`.
    pub fn new(
        context: &Context,
        definition: Arc<Definition>,
        space: Space,
        log: AgentLog,
        requests: mpsc::Sender<TaskRequest>,
        begun: Option<Begun>,
    ) -> Self {
        Self(Arc::new(AgentParts {
            definition,
            space,
            log: Arc::new(log),
            mailbox: Arc::default(),
            status: Arc::default(),
            side_engines: Arc::default(),
            requests,
            partitions: Arc::default(),
            outside_calls: Arc::default(),
            partition: None,
            begun,
            topics: Arc::default(),
            topics_changed: Arc::clone(&context.topics_changed),
            conversations: Arc::default(),
            multicast_groups: Arc::default(),
        }))
    }

    /// Returns a handle for one of its partitions.
    pub fn of_partition(&self, n: u32, requests: mpsc::Sender<TaskRequest>) -> Self {
        let (mailbox, status, side_engines, partitions, topics) = Default::default();
        let (log, partition) = (Arc::new(self.log.branch()), Some((n, self.clone())));
        Self(Arc::new(AgentParts {
            log,
            mailbox,
            status,
            side_engines,
            requests,
            partitions,
            partition,
            topics,
            ..AgentParts::clone(self)
        }))
    }

    /// Solves a goal, unless this node's state may not be read. Dropping the receiver ends the goal.
    pub fn solve(
        &self,
        context: &Arc<Context>,
        goal: Goal,
    ) -> Result<mpsc::Receiver<SideEvent>, ErrorBody> {
        (context.goals.solve)(self, context, goal)
    }

    /// Ends all engines that wait for a goal, and those that work when they are done.
    pub fn drop_warm(&self) {
        let mut warm = self.side_engines.warm();
        self.side_engines.replacements.fetch_add(1, Ordering::SeqCst);
        warm.clear();
        self.side_engines.past.lock().clear();
    }

    /// Returns the status that has the counters of all of the agent's engines.
    pub fn totals(&self) -> &Status {
        self.partition.as_ref().map_or(&self.status, |(_, whole)| &whole.status)
    }

    /// Reads what the space says of the agent's partitions. `None` if it is closed.
    pub async fn seats(&self, node: &str) -> Option<Seats> {
        let (name, node, is_alone) =
            (self.definition.name.clone(), node.to_owned(), self.space.is_alone());
        self.space.read_state(move |state| Seats::of(state, &name, &node, is_alone)).await
    }

    /// Has its engines here move their cursors over the events that they have no clause for, so that its history has those.
    pub async fn move_cursors(&self) {
        let own = agent::request::request(&self.requests, Request::MoveCursor);
        let all = async { tokio::join!(own, self.partitions.ask_all(|| Request::MoveCursor)) };
        drop(tokio::time::timeout(CURSOR_TIMEOUT, all).await);
    }

    /// Returns a handle that has no task.
    pub fn idle(context: &Context, definition: Definition, space: Space, log: AgentLog) -> Self {
        Self::new(context, Arc::new(definition), space, log, mpsc::channel(1).0, None)
    }

    /// Hands the agent's multicast groups to its handle.
    pub fn set_multicast_groups(&self, multicast_groups: MulticastGroups) {
        // An agent is started once for each handle.
        drop(self.multicast_groups.set(multicast_groups));
    }

    /// Returns a multicast group of the agent.
    pub fn multicast_group(&self, address: std::net::SocketAddr) -> Option<Arc<MulticastGroup>> {
        self.multicast_groups.get()?.at(address).cloned()
    }

    /// Whether it may get datagrams.
    pub fn hears_datagrams(&self) -> bool {
        !self.definition.options.multicast.is_empty() || self.conversations.lock().has_handler
    }

    /// Subscribes to a topic, or changes whom it hears there. Beyond the limit, it logs an error.
    pub fn subscribe(&self, topic: &str, publishers: Publishers) {
        let mut topics = self.topics();
        if topics.len() < MAX_TOPICS || topics.contains_key(topic) {
            if topics.insert(topic.to_owned(), publishers).is_none() {
                self.topics_changed.notify_one();
            }
        } else {
            drop(topics);
            let text =
                format!("cannot subscribe to {topic}: the limit of {MAX_TOPICS} topics is reached");
            self.log.line("error", &text);
        }
    }

    /// Ends the subscription of a topic.
    pub fn unsubscribe(&self, topic: &str) {
        if self.topics().remove(topic).is_some() {
            self.topics_changed.notify_one();
        }
    }

    /// Ends all subscriptions.
    pub fn unsubscribe_all(&self) {
        self.topics().clear();
        self.topics_changed.notify_one();
    }

    /// Whom it hears on a topic, if it has subscribed to that.
    pub fn subscription(&self, topic: &str) -> Option<Publishers> {
        self.topics().get(topic).copied()
    }

    /// Locks the topics that it has subscribed to.
    pub fn topics(&self) -> MutexGuard<'_, BTreeMap<String, Publishers>> {
        self.topics.lock()
    }

    /// Adds a line to its log, with the number of its partition.
    pub fn log_line(&self, level: &str, text: &str) {
        // Only at debug level, since the program decides how much it logs.
        tracing::debug!("agent {}: {level}: {text}", self.definition.name);
        match &self.partition {
            Some((n, _)) => self.log.line(level, &format!("partition {n}: {text}")),
            None => self.log.line(level, text),
        }
    }

    /// Logs what an engine printed and logged while it loaded its program. Other effects are ignored.
    pub fn log_output(&self, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Output { bytes } => self.log.output(&bytes),
                Effect::Log { level, text } => self.log.line(level_name(level), &text),
                _ => self.log.line(
                    "warning",
                    "timers, subscriptions and messages are ignored while a program loads: use \
                     on(start)",
                ),
            }
        }
    }
}
