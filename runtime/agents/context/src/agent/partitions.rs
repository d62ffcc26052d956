//! What this node has of an agent's partitions. `task/partitions.rs` keeps it up to date.

use super::request::{TaskRequest, request};
use super::status::Status;
use futures_util::future::join_all;
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;
use synod_agent_core::Request;
use tokio::sync::{Notify, mpsc};

/// The partitions of one agent.
#[derive(Default)]
pub struct Partitions {
    here: Mutex<BTreeMap<u32, Partition>>,
    known: Mutex<Known>,
    /// Notified when there may be one to start.
    pub changed: Notify,
}

/// One that runs here, or is being started.
#[derive(Clone)]
pub struct Partition {
    /// Its state and counters.
    pub status: Arc<Status>,
    /// The queue of requests to its task.
    pub requests: mpsc::Sender<TaskRequest>,
}

/// How far an agent's partitions have come, on all nodes.
#[derive(Default)]
pub struct Known {
    /// The last epoch in which the main engine has got to the log here, and the index that it has reached.
    pub main: (u64, u64),
    /// The index up to which the main engine and each partition have handled their events. Empty without partitions.
    pub through: Vec<u64>,
    /// Why this node takes none.
    pub obstacle: Option<String>,
    /// How the main engine is to be loaded, while the agent is swapped with its rebuild.
    pub partition_mode: Option<PartitionMode>,
    /// The number of partitions that wait for a node to take them, and since when it has been that number.
    pub vacant: Option<(usize, Instant)>,
}

impl Known {
    /// Notes how many wait for a node. The time stays while the number does.
    pub fn set_vacant(&mut self, count: usize) {
        let unchanged = self.vacant.filter(|(before, _)| *before == count);
        self.vacant = unchanged.or_else(|| (count > 0).then(|| (count, Instant::now())));
    }
}

/// Whether an agent's program runs with its partitions.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum PartitionMode {
    /// The main engine handles all events.
    Joined,
    /// As the program says.
    Divided,
}

impl Partitions {
    /// Returns those that run on this node, by their numbers.
    pub fn here(&self) -> BTreeMap<u32, Partition> {
        let mut here = self.here.lock();
        here.retain(|_, it| !it.requests.is_closed());
        here.clone()
    }

    /// Returns false if that partition is here already.
    pub fn add(&self, n: u32, new: &Partition) -> bool {
        self.here
            .lock()
            .entry(n)
            .or_insert_with(|| new.clone())
            .requests
            .same_channel(&new.requests)
    }

    /// Locks what is known of all of them.
    pub fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock()
    }

    /// Returns the numbers of those that are paused here.
    pub fn paused(&self) -> Vec<u32> {
        self.here().iter().filter(|(_, it)| it.status.is_paused()).map(|(n, _)| *n).collect()
    }

    /// Returns the index up to which all events are handled.
    pub fn through(&self) -> Option<u64> {
        self.known().through.iter().copied().min()
    }

    /// Has the agent's status say what all of it has handled. The main engine also has triggers that are no events.
    pub fn show_progress(&self, status: &Status) {
        let main = if status.held().is_some() { self.known().main.1 } else { u64::MAX };
        status.set_handled_index(self.through().unwrap_or(0).min(main));
    }

    /// Asks the same of all that are here, and waits for them.
    pub async fn ask_all(&self, what: impl Fn() -> Request) {
        let here = self.here();
        join_all(here.values().map(|it| request(&it.requests, what())).collect::<Vec<_>>()).await;
    }
}
