//! The last of a node's programs that has been the agent's in the log, whether it ran or stood by here.
//!
//! The log has only the agent's newest program. If the one here is another, this tells a program that the agent has left
//! behind from a new one that it has not got yet.

use crate::context::Context;
use std::path::PathBuf;
use synod_api::hex::{fixed, hex};
use synod_space::Space;
use synod_store::folder::replace_file;
use tokio::task::spawn_blocking;

/// In the agent's folder. It has the hash in hexadecimal digits.
const FILE: &str = "shared-program";

/// The hash of that program.
pub(super) struct SharedProgram {
    /// None in a space that has no other nodes.
    path: Option<PathBuf>,
    hash: Option<[u8; 32]>,
}

impl SharedProgram {
    pub(super) fn read(context: &Context, space: &Space, agent: &str) -> Self {
        let path = (!space.is_alone()).then(|| context.folders.of(agent).join(FILE));
        let text = path.as_ref().and_then(|path| std::fs::read_to_string(path).ok());
        Self { path, hash: text.and_then(|text| fixed(text.trim())) }
    }

    pub(super) fn get(&self) -> Option<[u8; 32]> {
        self.hash
    }

    /// If the file cannot be written, it is known until the node ends.
    pub(super) async fn set(&mut self, hash: [u8; 32]) {
        let is_new = self.hash.replace(hash) != Some(hash);
        if let Some(path) = self.path.clone().filter(|_| is_new) {
            drop(spawn_blocking(move || replace_file(&path, hex(&hash).as_bytes())).await);
        }
    }
}
