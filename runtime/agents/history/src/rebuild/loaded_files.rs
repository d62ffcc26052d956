//! The files that a program has loaded, by their hashes. The space knows only the program's own text, and the change that a rebuild
//! is for may be in a module beside it.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::Path;
use synod_context::AgentHandle;
use tokio::task::spawn_blocking;

/// Hashes by path.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct LoadedFiles(BTreeMap<String, String>);

impl LoadedFiles {
    /// Those that an agent runs with, other than its program.
    pub(super) fn of(agent: &AgentHandle) -> Self {
        let files = agent.side_engines.accepted().unwrap_or_default();
        let others = files.iter().filter(|file| Path::new(&file.path) != agent.definition.program);
        Self(others.map(|file| (file.path.clone(), hash(&file.bytes))).collect())
    }

    /// Returns the path of one that is gone or has other contents now.
    pub(super) async fn first_changed(self) -> Option<String> {
        // Opening a named pipe would wait for its writer.
        let read = |path: &str| Path::new(path).is_file().then(|| std::fs::read(path).ok())?;
        let differs = move |(path, known): &(String, String)| {
            read(path).is_none_or(|bytes| hash(&bytes) != *known)
        };
        Some(spawn_blocking(move || self.0.into_iter().find(differs)).await.ok()??.0)
    }
}

fn hash(bytes: &[u8]) -> String {
    blake3::hash(bytes).to_hex().to_string()
}
