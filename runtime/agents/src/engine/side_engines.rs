//! The engines of an agent that solve goals. They are kept for the next ones, and many goals share a few of them: a goal
//! waits a moment for an engine before another one is started.

use super::Engine;
use crate::goal::group_member::Groups;
use crate::goal::pipeline::Pipeline;
use crate::goal::together::Together;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;
use synod_net::Rights;
use synod_prolog::frame::{Member, MemberResult, SourceFile};
use tokio::sync::Notify;
use tokio::time::Instant;

/// The files of a program, and its hash.
type Accepted = (Arc<[SourceFile]>, [u8; 32]);

/// An agent's side engines.
pub(crate) struct SideEngines {
    /// Loaded engines that wait for a goal.
    warm: Mutex<Vec<(Engine, Instant)>>,
    /// How often the program was replaced, or may have been. An engine that worked at such a time is not kept.
    pub(crate) replacements: AtomicU64,
    /// The program that the agent runs, or stands by with.
    accepted: Mutex<Option<Accepted>>,
    /// Where the engines of a dry run get the space's modules, in place of the agent's folder.
    pub(crate) modules_folder: OnceLock<String>,
    /// Whether the facts are being migrated for the next one.
    pub(crate) is_migrating: AtomicBool,
    /// Whether the space has a program for the agent, and whether this node will not get that.
    pub(crate) is_deployed: AtomicBool,
    pub(crate) is_left_out: AtomicBool,
    /// Whether the node's owner has asked for the agent's own file since it was last deployed.
    pub(crate) wants_file: AtomicBool,
    /// Whether each node has an instance, which switches by itself.
    pub(crate) is_instance: AtomicBool,
    /// Whether a task ends those that wait for too long.
    pub(crate) is_watched: AtomicBool,
    /// Engines that solve a goal.
    pub(crate) working: AtomicUsize,
    /// Engines that are being started.
    pub(crate) starting: AtomicUsize,
    /// When an engine has last solved a goal, or was started.
    progress: Mutex<Instant>,
    /// Notified when an engine has solved its goal.
    pub(crate) freed: Notify,
    /// Held while a goal of a toplevel is solved: the next one needs the same engine.
    pub(crate) turn: tokio::sync::Mutex<()>,
    /// Goals that are being solved or wait.
    pub(crate) goals: AtomicUsize,
    /// How often live goals were solved.
    pub(crate) live_solved: AtomicU64,
    /// Live goals that wait to be solved together.
    pub(crate) live_goals: LiveGoals,
    /// Transactions of clients that wait for others.
    pub(crate) groups: Groups,
    pub(crate) pipeline: Pipeline,
}

impl Default for SideEngines {
    fn default() -> Self {
        Self {
            warm: Mutex::default(),
            replacements: AtomicU64::new(0),
            accepted: Mutex::default(),
            modules_folder: OnceLock::new(),
            is_migrating: AtomicBool::new(false),
            is_deployed: AtomicBool::new(false),
            is_left_out: AtomicBool::new(false),
            wants_file: AtomicBool::new(false),
            is_instance: AtomicBool::new(false),
            is_watched: AtomicBool::new(false),
            working: AtomicUsize::new(0),
            starting: AtomicUsize::new(0),
            progress: Mutex::new(Instant::now()),
            freed: Notify::new(),
            turn: tokio::sync::Mutex::default(),
            goals: AtomicUsize::new(0),
            live_solved: AtomicU64::new(0),
            live_goals: LiveGoals::default(),
            groups: Groups::default(),
            pipeline: Pipeline::default(),
        }
    }
}

impl SideEngines {
    pub(crate) fn accepted(&self) -> Option<Arc<[SourceFile]>> {
        self.accepted_program().map(|(files, _)| files)
    }

    pub(crate) fn accepted_program(&self) -> Option<Accepted> {
        self.accepted.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The hash of that program.
    pub(crate) fn program(&self) -> Option<[u8; 32]> {
        self.accepted_program().map(|(_, hash)| hash)
    }

    pub(crate) fn set_accepted(&self, files: &Arc<[SourceFile]>, hash: [u8; 32]) {
        *self.accepted.lock().unwrap_or_else(PoisonError::into_inner) =
            Some((Arc::clone(files), hash));
        self.is_migrating.store(false, Ordering::Relaxed);
    }

    pub(crate) fn note_progress(&self) {
        *self.progress.lock().unwrap_or_else(PoisonError::into_inner) = Instant::now();
    }

    pub(crate) fn idle_for(&self) -> Duration {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner).elapsed()
    }

    pub(crate) fn warm(&self) -> MutexGuard<'_, Vec<(Engine, Instant)>> {
        self.warm.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// An agent's live goals that wait. One that has to be solved alone is told `None`.
pub(crate) type LiveGoals = Together<(Member, Rights), Option<SolvedAt>>;

/// What came of a goal, and the index of the facts.
pub(crate) type SolvedAt = (MemberResult, u64);
