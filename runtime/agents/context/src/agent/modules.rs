//! The modules that an agent's program has loaded, and whether it loads their newer versions.

use parking_lot::Mutex;
use std::collections::BTreeMap;

/// Each engine that the agent adopts begins a new one of these.
#[derive(Debug, Default)]
pub struct LoadedModules {
    /// By name, each with an index at which its text was current.
    pub known: BTreeMap<String, u64>,
    /// The last publication with which the program was tried. Locked while that is done.
    pub tried: tokio::sync::Mutex<u64>,
    /// Why it did not load then.
    pub failure: Mutex<Option<String>>,
}
