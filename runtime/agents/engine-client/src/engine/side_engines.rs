//! What an agent's engines for goals have in common, and those that wait for a goal.

use super::Engine;
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Instant;
use synod_agent_core::goals::{AgentId, EngineId};
use synod_prolog::frame::SourceFile;

/// The files of a program, and its hash.
type Accepted = (Arc<[SourceFile]>, [u8; 32]);

/// An engine on past facts that waits for another call.
pub struct PastEngine {
    /// The engine, fixed at the index of its facts.
    pub engine: Engine,
    /// How many keys of subjects were destroyed before it read its facts.
    pub destroyed: u64,
    /// When it was last used.
    pub since: Instant,
}

/// An agent's side engines.
pub struct SideEngines {
    /// By this number the state machine for goals knows the agent.
    pub id: AgentId,
    /// Loaded engines that wait for a goal.
    warm: Mutex<BTreeMap<EngineId, Engine>>,
    /// Engines on past facts that wait for another goal.
    pub past: Mutex<Vec<PastEngine>>,
    /// How often the program was replaced, or may have been. An engine that worked at such a time is not kept.
    pub replacements: AtomicU64,
    /// The program that the agent runs, or stands by with.
    accepted: Mutex<Option<Accepted>>,
    /// Where the engines of a dry run get the space's modules, in place of the agent's folder.
    pub modules_folder: OnceLock<String>,
    /// Whether the facts are being migrated for the next one.
    pub is_migrating: AtomicBool,
    /// Whether the space has a program for the agent.
    pub is_deployed: AtomicBool,
    /// Whether this node will not get the deployed program.
    pub is_left_out: AtomicBool,
    /// The index of the space when somebody last stopped the agent. Only a later deployment starts it again.
    pub stopped_at: AtomicU64,
    /// Whether the node's owner has asked for the agent's own file since it was last deployed.
    pub wants_file: AtomicBool,
    /// Whether each node has an instance, which switches by itself.
    pub is_instance: AtomicBool,
    /// How often live goals were solved.
    pub live_solved: AtomicU64,
}

impl Default for SideEngines {
    fn default() -> Self {
        static LAST_ID: AtomicU64 = AtomicU64::new(0);
        Self {
            id: LAST_ID.fetch_add(1, Ordering::Relaxed) + 1,
            warm: Mutex::default(),
            past: Mutex::default(),
            replacements: AtomicU64::new(0),
            accepted: Mutex::default(),
            modules_folder: OnceLock::new(),
            is_migrating: AtomicBool::new(false),
            is_deployed: AtomicBool::new(false),
            is_left_out: AtomicBool::new(false),
            stopped_at: AtomicU64::new(0),
            wants_file: AtomicBool::new(false),
            is_instance: AtomicBool::new(false),
            live_solved: AtomicU64::new(0),
        }
    }
}

impl SideEngines {
    /// Returns the files of the program that the agent runs, or stands by with.
    pub fn accepted(&self) -> Option<Arc<[SourceFile]>> {
        self.accepted_program().map(|(files, _)| files)
    }

    /// Returns the text of one of them, by the end of its path.
    pub fn source(&self, name: &str) -> Option<String> {
        let files = self.accepted()?;
        let named = files.iter().filter(|it| std::path::Path::new(&it.path).ends_with(name));
        Some(synod_prolog::source_text(&named.min_by_key(|it| it.path.len())?.bytes))
    }

    /// Returns those files with the program's hash.
    pub fn accepted_program(&self) -> Option<Accepted> {
        self.accepted.lock().clone()
    }

    /// The hash of that program.
    pub fn program(&self) -> Option<[u8; 32]> {
        self.accepted_program().map(|(_, hash)| hash)
    }

    /// Makes a program the one that goals are solved with.
    pub fn set_accepted(&self, files: &Arc<[SourceFile]>, hash: [u8; 32]) {
        *self.accepted.lock() = Some((Arc::clone(files), hash));
        self.is_migrating.store(false, Ordering::Relaxed);
    }

    /// Locks the loaded engines that wait for a goal.
    pub fn warm(&self) -> MutexGuard<'_, BTreeMap<EngineId, Engine>> {
        self.warm.lock()
    }
}
