//! Whether reads of this node's own state may be stale. A member behind a slow link hears its leader and is far behind, and one
//! that was paused does not know it yet. So a read has the leader confirm the state if it has not done that lately.

use super::Space;
use parking_lot::Mutex;
use std::time::{Duration, Instant};

/// How long a confirmation counts, and how long one is waited for.
const FRESH_FOR: Duration = Duration::from_secs(2);

pub(super) struct Freshness(Mutex<Confirmed>);

struct Confirmed {
    /// The state has all that was acknowledged before then, or the space was opened then.
    at: Instant,
    /// When a confirmation was last waited for in vain, if none has come since.
    missed: Option<Instant>,
    is_new: bool,
}

impl Freshness {
    pub(super) fn new() -> Self {
        Self(Mutex::new(Confirmed { at: Instant::now(), missed: None, is_new: true }))
    }
}

/// A read of this node's own state that has begun.
#[derive(Clone)]
pub struct LocalRead {
    space: Space,
    at_start: Option<Duration>,
}

impl LocalRead {
    /// For how many milliseconds others may have written what the read lacks, if that is more than a moment. A node that
    /// has caught up meanwhile has still read its old state.
    pub fn stale_ms(&self) -> Option<u64> {
        let stale = self.at_start.max(self.space.stale_for())?;
        Some(u64::try_from(stale.as_millis()).unwrap_or(u64::MAX))
    }
}

impl Space {
    /// To be awaited before a read of this node's own state.
    pub async fn begin_local_read(&self) -> LocalRead {
        self.confirm_state().await;
        LocalRead { space: self.clone(), at_start: self.stale_for() }
    }

    async fn confirm_state(&self) {
        let is_due = {
            let Confirmed { at, missed, is_new } = *self.inner.freshness.0.lock();
            missed.map_or(is_new || at.elapsed() >= FRESH_FOR, |at| at.elapsed() >= FRESH_FOR)
        };
        if !is_due || self.is_alone() || self.leaderless_for().is_some() {
            return;
        }
        let asked = Instant::now();
        let is_confirmed =
            matches!(tokio::time::timeout(FRESH_FOR, self.read_index()).await, Ok(Some(_)));
        let mut confirmed = self.inner.freshness.0.lock();
        match is_confirmed {
            true => {
                *confirmed = Confirmed { at: asked.max(confirmed.at), missed: None, is_new: false }
            }
            false => confirmed.missed = Some(Instant::now()),
        }
    }

    fn stale_for(&self) -> Option<Duration> {
        let Confirmed { at, missed, .. } = *self.inner.freshness.0.lock();
        self.leaderless_for().max(missed.map(|_| at.elapsed()))
    }
}
