//! How many live goals are solved alone at a time: so few that engines are left for others, and not only the slow ones.

use std::pin::pin;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::timeout;

/// After this time a goal counts as slow.
const SLOW_AFTER: Duration = Duration::from_millis(100);
/// Slow goals that are solved beside the others, at most.
const MAX_SLOW: usize = 16;

pub(crate) struct Turns {
    quick: Semaphore,
    slow: Semaphore,
}

impl Turns {
    pub(super) fn new(processors: usize) -> Self {
        Self { quick: Semaphore::new(processors), slow: Semaphore::new(MAX_SLOW) }
    }

    /// Solves a goal when it is its turn. If it is slow, the next one need not wait for its end.
    pub(crate) async fn take<T>(&self, solve: impl Future<Output = T>) -> T {
        let quick = self.quick.acquire().await;
        let mut solve = pin!(solve);
        if let Ok(solved) = timeout(SLOW_AFTER, &mut solve).await {
            return solved;
        }
        let _slow = tokio::select! {
            solved = &mut solve => return solved,
            slow = self.slow.acquire() => slow,
        };
        drop(quick);
        solve.await
    }
}
