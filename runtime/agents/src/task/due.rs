//! Keeps a timer behind the events that were committed before it was due. This node may not have heard of them yet, so
//! the leader is asked where the log ends. Until the agent is there the timer stays armed, and their handlers can cancel it.

use std::time::Duration;
use synod_space::Space;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, sleep_until};

const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// What the timers wait for that were due at a time.
#[derive(Debug, Default)]
pub(super) enum Due {
    /// None is due.
    #[default]
    None,
    /// The end of the log.
    Asked(Instant, oneshot::Receiver<u64>),
    /// The handlers of all up to this index.
    After(Instant, u64),
}

impl Due {
    /// Waits until the timer at `next` is due, and it is known what comes before it: nothing, without a space. Cancel safe.
    pub(super) async fn wait(&mut self, next: Option<Instant>, space: Option<&Space>) {
        if let (Self::None, Some(next)) = (&self, next) {
            sleep_until(next).await;
            let now = Instant::now();
            let Some(space) = space else { return *self = Self::After(now, 0) };
            let (reply, index) = oneshot::channel();
            tokio::spawn(tell_end(space.clone(), reply));
            *self = Self::Asked(now, index);
        }
        let Self::Asked(at, index) = self else { return std::future::pending().await };
        *self = index.await.map_or(Self::None, |index| Self::After(*at, index));
    }

    /// Returns the time up to which timers may be handled, for an agent that has handled all up to an index.
    pub(super) fn take(&mut self, handled: u64) -> Option<Instant> {
        let Self::After(at, index) = *self else { return None };
        (index <= handled).then(|| {
            *self = Self::None;
            at
        })
    }
}

async fn tell_end(space: Space, reply: oneshot::Sender<u64>) {
    while !reply.is_closed() {
        if let Some(index) = space.read_index().await {
            let _ = reply.send(index);
            return;
        }
        sleep(RETRY_INTERVAL).await;
    }
}
