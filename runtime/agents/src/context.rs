//! What the agents of a node share, and the handles by which they reach each other.

use super::capabilities::Capabilities;
use super::definition::Definition;
use super::listeners::Listeners;
use super::log::{AgentLog, level_name};
use super::mailbox::Mailbox;
use super::outside_lock::OutsideLocks;
use super::peers::lookup::KnownLocations;
use super::peers::outbox::Outbox;
use super::peers::stream::IdleStreams;
use super::request::TaskRequest;
use super::side_engines::SideEngines;
use super::status::Status;
use super::step::Steps;
use super::subscriptions::readers::Live;
use super::udp_group::{Group, Groups};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};
use std::thread::available_parallelism;
use synod_net::{Net, Rights};
use synod_prolog::Template;
use synod_prolog::frame::{Effect, Trigger};
use synod_space::Space;
use synod_udp_shim::network::monitor::Monitor;
use tokio::sync::{Notify, Semaphore, mpsc, watch};

/// Topics that one agent may subscribe to, at most.
pub(super) const MAX_TOPICS: usize = 4096;

/// What all agents of a node share.
pub(super) struct Context {
    /// The node's name.
    pub(super) node: String,
    /// What engines are copied from.
    pub(super) template: Arc<Template>,
    /// Contains a folder for each agent.
    pub(super) folder: PathBuf,
    /// Opens sockets that this process may not.
    pub(super) monitor: Option<Arc<Monitor>>,
    /// Permits to load a program, for agents that start with the node.
    pub(super) load_permits: Arc<Semaphore>,
    /// Goals whose answers are requested one at a time.
    pub(super) steps: Steps,
    /// Held while an agent is exchanged with its rebuild.
    pub(super) exchanging: tokio::sync::Mutex<()>,
    pub(super) outside_locks: OutsideLocks,
    /// Clients that listen to topics.
    pub(super) listeners: Listeners,
    /// Notified when the topics with listeners on this node change.
    pub(super) topics_changed: Arc<Notify>,
    /// Messages to agents of other nodes.
    pub(super) outbox: Outbox,
    /// Whether members of a space may start agents of it here.
    pub(super) accepts_programs: AtomicBool,
    /// Streams to other nodes for the next calls.
    pub(super) call_streams: Arc<IdleStreams>,
    /// Where agents of other nodes were found.
    pub(super) locations: Arc<KnownLocations>,
    /// Goals whose answers are kept up to date.
    pub(super) live: Live,
    /// The network, once this node takes part in it.
    pub(super) net: OnceLock<Weak<Net>>,
    pub(super) capabilities: OnceLock<Arc<dyn Capabilities>>,
    agents: Mutex<BTreeMap<String, AgentHandle>>,
    is_stopping: watch::Sender<bool>,
}

/// A handle to an agent, for other code. Cheap to clone.
#[derive(Clone)]
pub(super) struct AgentHandle {
    pub(super) definition: Arc<Definition>,
    pub(super) space: Space,
    pub(super) log: Arc<AgentLog>,
    pub(super) mailbox: Arc<Mailbox>,
    pub(super) status: Arc<Status>,
    pub(super) side_engines: Arc<SideEngines>,
    pub(super) requests: mpsc::Sender<TaskRequest>,
    topics: Arc<Mutex<BTreeSet<String>>>,
    topics_changed: Arc<Notify>,
    groups: Arc<OnceLock<Groups>>,
}

impl Context {
    pub(super) fn new(
        node: String,
        executable: PathBuf,
        folder: PathBuf,
        monitor: Option<Arc<Monitor>>,
    ) -> Self {
        let (agents, is_stopping) = (Mutex::default(), watch::Sender::new(false));
        Self {
            node,
            template: Arc::new(Template::new(executable)),
            folder,
            monitor,
            load_permits: Arc::new(Semaphore::new(available_parallelism().map_or(1, usize::from))),
            steps: Steps::default(),
            outside_locks: OutsideLocks::default(),
            exchanging: Default::default(),
            listeners: Listeners::default(),
            topics_changed: Arc::default(),
            outbox: Outbox::default(),
            accepts_programs: AtomicBool::new(false),
            call_streams: Arc::default(),
            locations: Arc::default(),
            live: Live::default(),
            net: OnceLock::new(),
            capabilities: OnceLock::new(),
            agents,
            is_stopping,
        }
    }

    pub(super) fn is_stopping(&self) -> bool {
        *self.is_stopping.borrow()
    }

    pub(super) fn stop(&self) {
        self.is_stopping.send_replace(true);
    }

    /// Waits until the node shuts down.
    pub(super) async fn wait_for_stop(&self) {
        // The sender is in `self`, so the wait cannot fail.
        drop(self.is_stopping.subscribe().wait_for(|is_stopping| *is_stopping).await);
    }

    pub(super) fn folder_of(&self, agent: &str) -> PathBuf {
        self.folder.join(agent)
    }

    /// Registers an agent. The error is a live agent that has its name.
    pub(super) fn register(&self, handle: &AgentHandle) -> Result<(), Box<AgentHandle>> {
        let mut agents = self.lock();
        let name = &handle.definition.name;
        if let Some(known) = agents.get(name).filter(|known| known.status.is_alive()) {
            return Err(Box::new(known.clone()));
        }
        agents.insert(name.clone(), handle.clone());
        Ok(())
    }

    pub(super) fn unregister(&self, agent: &str) {
        self.lock().remove(agent);
    }

    pub(super) fn agent(&self, name: &str) -> Option<AgentHandle> {
        self.lock().get(name).cloned()
    }

    pub(super) fn agents(&self) -> Vec<AgentHandle> {
        self.lock().values().cloned().collect()
    }

    pub(super) fn net(&self) -> Option<Arc<Net>> {
        self.net.get().and_then(Weak::upgrade)
    }

    /// Returns an agent that runs here, by its name or by `NAME@NODE`.
    pub(super) fn running_agent(&self, name: &str) -> Option<AgentHandle> {
        let own = name.strip_suffix(&*self.node).and_then(|name| name.strip_suffix('@'));
        let found = self.agent(name).or_else(|| self.agent(own?));
        found.filter(|agent| agent.status.is_running())
    }

    /// Returns an agent that runs here, if `rights` cover it.
    pub(super) fn running_agent_for(&self, name: &str, rights: &Rights) -> Option<AgentHandle> {
        self.running_agent(name)
            .filter(|agent| rights.cover(&agent.space) && rights.cover_agent(name))
    }

    /// Sends a term to an agent of this node. Returns false if none is in reach of `rights`.
    pub(super) fn send(&self, to: &str, from: &str, term: &[u8], rights: &Rights) -> bool {
        let Some(agent) = self.running_agent_for(to, rights) else {
            return false;
        };
        agent.mailbox.put(Trigger::Sent { from: from.to_owned(), term: term.to_vec() });
        true
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, BTreeMap<String, AgentHandle>> {
        self.agents.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl AgentHandle {
    pub(super) fn new(
        context: &Context,
        definition: Arc<Definition>,
        space: Space,
        log: AgentLog,
        requests: mpsc::Sender<TaskRequest>,
    ) -> Self {
        Self {
            definition,
            space,
            log: Arc::new(log),
            mailbox: Arc::default(),
            status: Arc::default(),
            side_engines: Arc::default(),
            requests,
            topics: Arc::default(),
            topics_changed: Arc::clone(&context.topics_changed),
            groups: Arc::default(),
        }
    }

    pub(super) fn set_groups(&self, groups: Groups) {
        // An agent is started once for each handle.
        drop(self.groups.set(groups));
    }

    /// Returns a multicast group of the agent.
    pub(super) fn group(&self, scope: &str) -> Option<Arc<Group>> {
        self.groups.get()?.of(scope).cloned()
    }

    /// Sends a term to a multicast group.
    pub(super) async fn udp_send(&self, scope: &str, term: &[u8]) -> Result<(), String> {
        let sent = match self.group(scope) {
            Some(group) => group.send(term).await,
            None => Err("the agent has no such group: `--multicast` gives it one".to_owned()),
        };
        sent.map_err(|why| format!("nothing was sent to {scope}: {why}"))
    }

    pub(super) fn subscribe(&self, topic: &str) {
        let mut topics = self.topics();
        if topics.len() < MAX_TOPICS {
            if topics.insert(topic.to_owned()) {
                self.topics_changed.notify_one();
            }
        } else {
            drop(topics);
            let text = format!("no subscription to {topic}: there are {MAX_TOPICS} already");
            self.log.line("error", &text);
        }
    }

    pub(super) fn unsubscribe(&self, topic: &str) {
        if self.topics().remove(topic) {
            self.topics_changed.notify_one();
        }
    }

    pub(super) fn unsubscribe_all(&self) {
        self.topics().clear();
        self.topics_changed.notify_one();
    }

    pub(super) fn subscribes(&self, topic: &str) -> bool {
        self.topics().contains(topic)
    }

    pub(super) fn topics(&self) -> MutexGuard<'_, BTreeSet<String>> {
        self.topics.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl AgentHandle {
    /// Logs what an engine printed and logged while it loaded its program. Other effects are ignored.
    pub(super) fn log_output(&self, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Output { bytes } => self.log.output(&bytes),
                Effect::Log { level, text } => self.log.line(level_name(level), &text),
                _ => self.log.line("warning", "a program may arm nothing while it is loaded"),
            }
        }
    }
}
