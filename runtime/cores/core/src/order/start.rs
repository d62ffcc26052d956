//! The initial state of [`Order`](super::Order): its configuration and what was on the disk.

use super::recovered::{Recovered, StartError};
use super::store::Store;
use super::{MAX_APPEND_BYTES, MAX_INFLIGHT_APPENDS, MAX_UNCOMMITTED_BYTES};
use raft::RawNode;
use std::time::Duration;

/// The identity of a member and its group, and Raft's settings.
#[derive(Clone, Debug)]
pub struct Config {
    /// The member's Raft id. Never 0, and never used again in this group.
    pub node: u64,
    /// The hash that identifies the group. Every message contains it.
    pub group: [u8; 32],
    /// How often the group was recovered by hand. Messages of another generation are rejected.
    pub generation: u64,
    /// The seed for random numbers. It must be different after each start. Otherwise a late reply to a read of the last
    /// run could be taken for one of this run.
    pub seed: u64,
    /// The interval of [`Input::Timeout`](super::Input::Timeout), and the unit of the next two fields.
    pub tick: Duration,
    /// The interval of a leader's heartbeats, in ticks.
    pub heartbeat_ticks: u32,
    /// The minimum election timeout, in ticks. The actual one is random, less than twice as long, and new in each term.
    pub election_ticks: u32,
    /// How long a leader waits for further entries before it informs the followers of a commit. At once if zero.
    pub commit_broadcast_delay: Duration,
    /// The maximum size of applied entries that are kept in memory for slow members, in bytes.
    pub cache_bytes: usize,
    /// Whether what is on the disk may be an old copy.
    pub is_copy: bool,
}

impl Config {
    /// The default settings: a heartbeat every 100 ms, an election timeout of one to two seconds, and no delay of
    /// commit broadcasts.
    pub fn new(node: u64, group: [u8; 32], seed: u64) -> Self {
        Self {
            node,
            group,
            generation: 0,
            seed,
            tick: Duration::from_millis(100),
            heartbeat_ticks: 1,
            election_ticks: 10,
            commit_broadcast_delay: Duration::ZERO,
            cache_bytes: 16 << 20,
            is_copy: false,
        }
    }
}

/// Starts Raft with what was on the disk.
pub(super) fn start(config: &Config, recovered: Recovered) -> Result<RawNode<Store>, StartError> {
    let applied = recovered.applied;
    let store = Store::new(recovered)?;
    if config.tick.is_zero() {
        return Err(StartError::Config("the tick must not be zero".to_owned()));
    }
    let raft_config = raft::Config {
        id: config.node,
        election_tick: config.election_ticks as usize,
        heartbeat_tick: config.heartbeat_ticks as usize,
        applied,
        max_size_per_msg: MAX_APPEND_BYTES,
        max_inflight_msgs: MAX_INFLIGHT_APPENDS,
        check_quorum: true,
        pre_vote: true,
        // Raft would merge all pending appends to a member into one message of any size. Proposals are batched before
        // they are passed to Raft.
        batch_append: false,
        skip_bcast_commit: !config.commit_broadcast_delay.is_zero(),
        max_uncommitted_size: MAX_UNCOMMITTED_BYTES,
        max_committed_size_per_ready: MAX_APPEND_BYTES,
        ..raft::Config::default()
    };
    raft_config.validate().map_err(|e| StartError::Config(e.to_string()))?;
    let silent = slog::Logger::root(slog::Discard, slog::o!());
    RawNode::new(&raft_config, store, &silent).map_err(|e| StartError::Config(e.to_string()))
}
