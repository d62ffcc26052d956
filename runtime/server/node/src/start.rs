//! The configuration of a node, and the errors of its start.

use super::cluster_config::ClusterConfig;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use synod_capability::{Capability, Settings};
use synod_core::retention::Retention;
use synod_net::NetConfig;
use synod_space::OpenSpaceError;
use synod_store::folder::FolderError;
use synod_udp_shim::network::monitor::Monitor;

/// The configuration of a node.
#[derive(Clone)]
pub struct NodeConfig {
    /// The data folder, created if it does not exist.
    pub data: PathBuf,
    /// The node's name in a new data folder, by default the host's name with four digits.
    pub name: Option<String>,
    /// Which of two nodes this is after its data folder was copied, if the user has said so.
    pub copied: Option<Copied>,
    /// Writes are refused while the disk has fewer bytes free.
    pub min_free: u64,
    /// The retention of spaces that have no setting for it.
    pub retention: Option<Retention>,
    /// How long a thread polls for the next step of a write before it sleeps, while writes follow each other closely;
    /// see
    /// [`BUSY_POLL`](synod_space::BUSY_POLL). Zero disables it.
    pub busy_poll: Duration,
    /// See [`OpenSpace::election_timeout`](synod_space::OpenSpace::election_timeout).
    pub election_timeout: Duration,
    /// How long an orderly stop waits for an agent's calls to other systems.
    pub drain: Duration,
    /// Bytes for the engines of all goals; 0 for no limit. By default three quarters of the cgroup's limit, if there is one.
    pub goal_memory: Option<u64>,
    /// The cluster of which it is a replica.
    pub cluster: Option<ClusterConfig>,
    /// Whether it is started for an agent, and is not ready until that runs.
    pub awaits_agent: bool,
    /// Whether members of a space may start agents of it here. By default only those of its cluster may.
    pub accepts_programs: Option<synod_supervisor::Trust>,
    /// The limits and permissions of deployed agents.
    pub deployed_options: synod_api::AgentOptions,
    /// Whether it is only there for `synod test`, and so runs programs whatever they need.
    pub is_for_tests: bool,
    /// The executable whose hidden verb `engine` runs an engine: this program.
    pub executable: PathBuf,
    /// The configuration of the network, which the node joins when a space has other members or a client needs it.
    pub net: NetConfig,
    /// Whether the node joins the network at its start.
    pub wants_net: bool,
    /// The capabilities of this build.
    pub capabilities: &'static [&'static Capability],
    /// The flags of capabilities.
    pub settings: Settings,
    /// The process that holds the node's privileges, if it has any.
    pub monitor: Option<Arc<Monitor>>,
}

/// Which of the two a node with a copied data folder is, as the user says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Copied {
    /// The copy, which gets a new identity.
    Restored,
    /// The original. The copy is down.
    Original,
}

/// The reason why a node cannot start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The data folder cannot be used.
    #[error(transparent)]
    Folder(#[from] FolderError),
    /// A space cannot be opened.
    #[error("the space {name} cannot be opened: {why}")]
    Space {
        /// The space.
        name: String,
        /// Why.
        why: OpenSpaceError,
    },
    /// It cannot do what its flags say.
    #[error("{0}")]
    Setting(String),
    /// The network cannot be joined.
    #[error("{0}")]
    Net(String),
}
