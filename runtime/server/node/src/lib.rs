//! A running node. It puts together the types that do its jobs, starts them, and shuts them down.

mod cluster;
mod cluster_config;
pub mod copies;
mod joining;
pub mod log;
pub mod log_level;
pub mod members;
pub mod network;
mod outcome;
pub mod overview;
pub mod parts;
pub mod readiness;
pub mod requests;
pub mod retention;
pub mod running;
mod spaces;
mod start;
pub mod status;
mod stop;
#[cfg(test)]
mod tests;

pub use cluster::Cluster;
pub use cluster_config::ClusterConfig;
use futures_util::future::BoxFuture;
pub use joining::Memberships;
use joining::reopening::open_memberships;
use log::Logs;
use log::indexing::index_facts;
pub use members::Roster;
use network::Network;
pub use outcome::stopping_error;
use parking_lot::Mutex;
use requests::facts::FactReaders;
use running::failover;
pub use running::run_agent;
pub use spaces::Spaces;
pub use spaces::closed::{CLOSED, JOINING};
use spaces::gone::close_gone_spaces;
use spaces::left_keys;
use spaces::left_keys::destroy_left_keys;
use spaces::local::open_local;
use spaces::losses::note_lost_ends;
use spaces::opening::check_spaces_differ;
pub use start::{Copied, NodeConfig, StartError};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};
pub use stop::Stop;
use synod_bridge::IDENTITY_FILE;
use synod_capability::{Host, Part};
use synod_context::{Accept, check_node_grants};
use synod_space::{Space, rates};
use synod_store::cgroup::memory_limit;
use synod_store::folder::{Folder, FolderError, name_reminder};
use synod_supervisor::placement;
use synod_supervisor::{Agents, Trust};
use synod_udp_shim::network::monitor::Monitor;
use tokio::task::{JoinSet, spawn_blocking};

/// How long a node that ends may take to verify and replace its snapshots.
const SECURE_TIMEOUT: Duration = Duration::from_secs(5);
const DEPLOYMENT_INTERVAL: Duration = Duration::from_millis(250);

/// A running node. Cheap to clone.
#[derive(Clone)]
pub struct Node(Arc<Jobs>);

/// What a node consists of. Tasks in the background refer to `spaces` weakly, since it holds the data folder's lock.
pub struct Jobs {
    /// Its spaces.
    pub spaces: Arc<Spaces>,
    /// Adds spaces, and leaves them.
    pub memberships: Arc<Memberships>,
    /// Its agents.
    pub agents: Agents,
    /// Whether it is to stop.
    pub stop: Arc<Stop>,
    /// The cluster of which it is a replica.
    pub cluster: Option<Arc<Cluster>>,
    /// Whether the agent for which it was started has yet to run.
    pub awaits_agent: AtomicBool,
    /// The node as its parts see it, once they have been resumed.
    host: OnceLock<Arc<dyn Host>>,
    /// What has to end before the spaces are closed.
    tasks: Mutex<JoinSet<()>>,
    /// Its connection to peers.
    pub network: Arc<Network>,
    /// Reads the logs of its spaces.
    pub logs: Logs,
    /// Reads their facts.
    pub facts: FactReaders,
    /// Its capabilities.
    pub parts: Vec<Arc<dyn Part>>,
    monitor: Option<Arc<Monitor>>,
    started: Instant,
}

impl std::ops::Deref for Node {
    type Target = Jobs;

    fn deref(&self) -> &Jobs {
        &self.0
    }
}

impl Jobs {
    /// Returns the spaces whose deployed agents may start. The agent for which the node was started comes first, since it has
    /// its owner's options.
    fn spaces_for_deployments(&self) -> Vec<Space> {
        if self.awaits_agent.load(Ordering::Relaxed) {
            return Vec::new();
        }
        self.spaces.all().into_values().filter(|it| it.voters().check_confirmed().is_ok()).collect()
    }
}

impl Node {
    /// Locks the data folder, opens its spaces, and starts the agents that are kept there.
    pub fn start(config: NodeConfig) -> BoxFuture<'static, Result<Self, StartError>> {
        Box::pin(async move {
            let wants_net = config.wants_net || synod_net::has_kept_listeners(&config.data);
            let node = spawn_blocking(move || Self::open(config)).await;
            let node = node.map_err(|e| {
                let e = std::io::Error::other(e.to_string());
                StartError::Folder(FolderError::Io(PathBuf::new(), e))
            })??;
            let Jobs { spaces, network, agents, .. } = &*node;
            if network.why_offline().is_none()
                && (wants_net || node.parts.iter().any(|part| part.needs_network()))
            {
                network.join().await.map_err(|e| StartError::Net(e.message))?;
            }
            open_memberships(&node.memberships).await?;
            note_lost_ends(spaces).await;
            close_gone_spaces(spaces, agents);
            if let Some((cluster, net)) = node.cluster.clone().zip(network.joined().cloned()) {
                cluster.become_default(spaces, agents).map_err(StartError::Setting)?;
                node.tasks.lock().spawn(cluster.run(net, Arc::clone(&node.memberships)));
            }
            let (open, weak) = (spaces.all(), || Arc::downgrade(spaces));
            tokio::spawn(sample(weak(), agents.clone()));
            tokio::spawn(failover::release_agents(weak(), Arc::downgrade(network)));
            tokio::spawn(failover::check_own_agents(weak(), agents.clone()));
            tokio::spawn(left_keys::follow(weak()));
            tokio::spawn(index_facts(weak()));
            tracing::info!(
                "node {}: data folder {}",
                spaces.folder.name,
                spaces.folder.root().display()
            );
            parts::resume(&node).await;
            placement::start_all(
                agents,
                |name| open.get(name).cloned(),
                |name| spaces.closed.has(name),
            );
            for space in node.spaces_for_deployments() {
                placement::queue_deployed(agents, &space).await;
            }
            node.tasks.lock().spawn(follow_deployments(Arc::downgrade(&node.0)));
            Ok(node)
        })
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
        let copy = folder.copy_reason()?;
        check_spaces_differ(&folder)?;
        for warning in check_node_grants(&config.deployed_options).map_err(StartError::Setting)? {
            tracing::warn!("{warning}");
        }
        if let Some(warning) = synod_prolog::landlock_warning() {
            tracing::warn!("{warning}");
        }
        let monitor = config.monitor;
        let settings = synod_supervisor::Settings {
            node: folder.name.clone(),
            executable: config.executable,
            folder: folder.agents(),
            monitor: monitor.clone(),
            accept: Accept {
                members: config.accepts_programs.unwrap_or_default(),
                cluster: config
                    .cluster
                    .as_ref()
                    .filter(|_| config.accepts_programs != Some(Trust::None))
                    .map(|it| it.space.clone()),
                options: config.deployed_options,
                is_for_tests: config.is_for_tests,
            },
            drain_time: config.drain,
            goal_memory: config
                .goal_memory
                .unwrap_or_else(|| memory_limit().map_or(0, |all| all / 4 * 3)),
        };
        let agents = Agents::new(settings, synod_history::rebuild::finish);
        let parts = parts::parts(config.capabilities, folder.root(), monitor.as_ref());
        for part in &parts {
            let configured = part.configure(&config.settings);
            configured.map_err(|why| StartError::Setting(why.message))?;
        }
        let spaces = Arc::new(Spaces::new(
            folder,
            config.min_free,
            config.retention,
            config.busy_poll,
            config.election_timeout,
        ));
        let cluster = config.cluster.map(|it| Cluster::new(it, &spaces));
        let cluster = cluster.transpose().map_err(StartError::Setting)?;
        open_local(&spaces)?;
        let network = Network::new(
            config.net,
            copy,
            &spaces,
            &agents,
            &parts,
            cluster.clone().map(|it| it as _),
        );
        let stop = Arc::default();
        Ok(Self(Arc::new(Jobs {
            memberships: Memberships::new(&spaces, &network, &agents, &stop),
            spaces,
            agents,
            stop,
            cluster,
            awaits_agent: config.awaits_agent.into(),
            host: OnceLock::new(),
            tasks: Mutex::default(),
            network,
            logs: Logs::default(),
            facts: FactReaders::new(),
            parts,
            monitor,
            started: Instant::now(),
        })))
    }

    /// Lets the agents finish their calls to other systems and stops them, then closes the spaces and the network.
    pub fn shutdown(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.stop.begin();
            let _drained = self.agents.drain().await;
            let mut tasks = std::mem::take(&mut *self.tasks.lock());
            tasks.shutdown().await;
            placement::end(&self.agents).await;
            for part in &self.parts {
                part.shut_down().await;
            }
            if let Some(monitor) = self.monitor.clone() {
                drop(spawn_blocking(move || monitor.stop()).await);
            }
            self.agents.shut_down().await;
            let spaces: Vec<Space> = self.spaces.all().into_values().collect();
            let secured = async {
                for space in &spaces {
                    space.scrubber().secure_state().await;
                    drop(destroy_left_keys(&self.spaces, space).await);
                }
            };
            // A disk that hangs must not keep the node from ending.
            drop(tokio::time::timeout(SECURE_TIMEOUT, secured).await);
            let closed = spawn_blocking(move || spaces.iter().for_each(Space::close));
            drop(closed.await);
            if let Some(net) = self.network.joined() {
                net.close().await;
            }
            self.stop.request();
        })
    }
}

/// Starts the agents that are deployed or placed here.
async fn follow_deployments(node: Weak<Jobs>) {
    while let Some(node) = node.upgrade() {
        for space in node.spaces_for_deployments() {
            placement::look(&node.agents, &space).await;
        }
        drop(node);
        tokio::time::sleep(DEPLOYMENT_INTERVAL).await;
    }
}

/// Samples the counters from which rates are computed.
async fn sample(spaces: Weak<Spaces>, agents: Agents) {
    let mut ticks = tokio::time::interval(rates::SAMPLE_INTERVAL);
    loop {
        let now = ticks.tick().await.into_std();
        let Some(spaces) = spaces.upgrade() else { return };
        spaces.all().values().for_each(|space| space.sample(now));
        spaces.sample_disk();
        agents.sample(now);
        for space in spaces.all().values() {
            synod_supervisor::hold_retention(&agents, space).await;
        }
    }
}
