//! Which agents of this node are being swapped with their rebuilds. Whoever starts or stops an agent keeps out of the way.

use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use synod_api::REBUILD_SUFFIX;
use synod_context::Context;
use tokio::time::sleep;

/// The file in a rebuild's folder with an exchange that has begun.
const BEGUN_FILE: &str = "exchange.json";
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// Marks an agent as being swapped, until it is dropped.
pub struct Swapping(Arc<Mutex<BTreeSet<String>>>, String);

impl Drop for Swapping {
    fn drop(&mut self) {
        self.0.lock().remove(&self.1);
    }
}

/// The swaps of a node.
#[derive(Clone, Default)]
pub struct Swaps {
    /// Held while an exchange is finished.
    pub turn: Arc<tokio::sync::Mutex<()>>,
    swapping: Arc<Mutex<BTreeSet<String>>>,
}

impl Swaps {
    /// Marks an agent as being swapped, unless it is already.
    pub fn mark(&self, agent: &str) -> Option<Swapping> {
        let is_new = self.swapping.lock().insert(agent.to_owned());
        is_new.then(|| Swapping(Arc::clone(&self.swapping), agent.to_owned()))
    }

    /// Whether a swap is about to stop and start an agent or a rebuild. Nobody else may do so meanwhile.
    pub fn is_swapping(&self, name: &str) -> bool {
        let swapping = self.swapping.lock();
        swapping.contains(name)
            || name.strip_suffix(REBUILD_SUFFIX).is_some_and(|of| swapping.contains(of))
    }

    /// Waits until that is over.
    pub(crate) async fn wait_for_swap(&self, name: &str) {
        while self.is_swapping(name) {
            sleep(RETRY_INTERVAL).await;
        }
    }
}

/// Returns the file that exists while the exchange of an agent has begun, and is not finished.
pub fn begun_file(context: &Context, agent: &str) -> PathBuf {
    context.folders.of(&format!("{agent}{REBUILD_SUFFIX}")).join(BEGUN_FILE)
}
