//! Busy polling: while messages are expected, the bridge's thread polls its sockets instead of sleeping until a socket
//! wakes it. That keeps an idle processor awake, so it ends as soon as other threads have work there.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::sync::Notify;

/// A yield that takes longer has let another thread work.
const MAX_IDLE_YIELD: Duration = Duration::from_micros(20);

/// The deadline until which the thread of a runtime polls.
#[derive(Debug)]
pub(crate) struct BusyPoll {
    origin: Instant,
    /// In nanoseconds after `origin`.
    deadline: AtomicU64,
    is_polling: AtomicBool,
    extended: Notify,
}

impl BusyPoll {
    pub(crate) fn new() -> Self {
        let (deadline, is_polling) = (AtomicU64::new(0), AtomicBool::new(false));
        Self { origin: Instant::now(), deadline, is_polling, extended: Notify::new() }
    }

    /// Polls for this time from now on, while the processor is otherwise idle.
    pub(crate) fn extend(&self, by: Duration) {
        let deadline = u64::try_from((self.origin.elapsed() + by).as_nanos()).unwrap_or(u64::MAX);
        self.deadline.fetch_max(deadline, Ordering::AcqRel);
        if !self.is_polling.swap(true, Ordering::AcqRel) {
            self.extended.notify_one();
        }
    }

    /// Keeps the runtime that runs this polling until each deadline. Never returns.
    pub(crate) async fn run(&self) {
        loop {
            while self.is_before_deadline() {
                let before = Instant::now();
                std::thread::yield_now();
                if before.elapsed() > MAX_IDLE_YIELD {
                    self.deadline.store(0, Ordering::Release);
                }
                // The runtime polls its sockets meanwhile.
                tokio::task::yield_now().await;
            }
            self.is_polling.store(false, Ordering::Release);
            // From here on, `extend` notifies.
            if !self.is_before_deadline() || self.is_polling.swap(true, Ordering::AcqRel) {
                self.extended.notified().await;
            }
        }
    }

    fn is_before_deadline(&self) -> bool {
        let now = u64::try_from(self.origin.elapsed().as_nanos()).unwrap_or(u64::MAX);
        now < self.deadline.load(Ordering::Acquire)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;

    #[tokio::test]
    async fn it_sleeps_and_is_woken_as_often_as_something_is_expected() {
        let busy_poll = Arc::new(BusyPoll::new());
        let keeping = {
            let busy_poll = Arc::clone(&busy_poll);
            tokio::spawn(async move { busy_poll.run().await })
        };
        for _ in 0..100 {
            busy_poll.extend(Duration::from_micros(200));
            assert!(busy_poll.is_polling.load(Ordering::Acquire));
            while busy_poll.is_polling.load(Ordering::Acquire) {
                tokio::task::yield_now().await;
            }
            assert!(!busy_poll.is_before_deadline(), "it slept too early");
        }
        keeping.abort();
    }
}
