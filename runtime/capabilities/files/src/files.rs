//! The files of a running node. What it does with them is in the modules below.

pub(crate) mod blobs;
pub(crate) mod copies;
pub(crate) mod fetch;
pub(crate) mod find;
pub(crate) mod predicates;
mod serve;
mod share;

use crate::locks::Locks;
use crate::metrics::Counters;
use crate::store::Store;
use blobs::BlobFetches;
use copies::Keepers;
use fetch::Jobs;
use parking_lot::Mutex;
use serve::Server;
use std::path::Path;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Instant;
use synod_api::ErrorBody;
use synod_capability::{Host, blocking};
use synod_net::Net;

/// The files of a node.
pub(crate) struct Files {
    pub(crate) store: Arc<Store>,
    pub(crate) server: Server,
    pub(crate) counters: Counters,
    pub(crate) jobs: Jobs,
    /// Held by whoever writes the pieces of a hash.
    pub(crate) writers: Locks,
    blob_fetches: BlobFetches,
    pub(crate) keepers: Keepers,
    pub(crate) host: OnceLock<Arc<dyn Host>>,
    pub(crate) net: Mutex<Weak<Net>>,
    /// When the node came to the network.
    pub(crate) joined_at: OnceLock<Instant>,
}

impl Files {
    pub(crate) fn new(data: &Path) -> Self {
        Self {
            store: Arc::new(Store::new(data)),
            server: Server::new(),
            counters: Counters::default(),
            jobs: Jobs::default(),
            writers: Locks::default(),
            blob_fetches: BlobFetches::default(),
            keepers: Keepers::default(),
            host: OnceLock::new(),
            net: Mutex::default(),
            joined_at: OnceLock::new(),
        }
    }

    /// Uses the store on a thread that may block.
    pub(crate) async fn in_store<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Store) -> Result<T, ErrorBody> + Send + 'static,
    ) -> Result<T, ErrorBody> {
        let store = Arc::clone(&self.store);
        blocking(move || work(&store)).await
    }

    /// The network, if the node has joined it.
    pub(crate) fn joined(&self) -> Option<Arc<Net>> {
        self.net.lock().upgrade()
    }
}
