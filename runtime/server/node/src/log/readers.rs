//! Readers of logs. Each keeps a state of a space in memory, so there are few.

use std::sync::Arc;
use std::time::Duration;
use synod_api::{Code, ErrorBody, error};
use tokio::runtime::Handle;
use tokio::sync::mpsc::Sender;
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::{sleep, timeout};

/// Maximum number of readers.
const MAX_READERS: usize = 4;
/// How long a client waits for one.
const WAIT_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a client may read nothing if others wait. Somebody may look at a page of a long log.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// The readers that are free.
#[derive(Clone, Debug)]
pub(super) struct Readers {
    free: Arc<Semaphore>,
    /// The number of clients that wait for one.
    waiting: watch::Sender<usize>,
    stall_timeout: Duration,
}

/// Permits one reader.
#[derive(Debug)]
pub(super) struct Reader {
    _permit: OwnedSemaphorePermit,
    waiting: watch::Receiver<usize>,
    stall_timeout: Duration,
}

impl Default for Readers {
    fn default() -> Self {
        Self::with_timeout(STALL_TIMEOUT)
    }
}

impl Readers {
    fn with_timeout(stall_timeout: Duration) -> Self {
        let free = Arc::new(Semaphore::new(MAX_READERS));
        Self { free, waiting: watch::Sender::new(0), stall_timeout }
    }

    /// Waits for a reader that is free.
    pub(super) async fn take(&self) -> Result<Reader, ErrorBody> {
        let waiting = self.waiting.subscribe();
        let free = Arc::clone(&self.free);
        let permit = match Arc::clone(&free).try_acquire_owned() {
            Ok(permit) => Some(permit),
            Err(_) => {
                let _waits = Waits::begin(&self.waiting);
                timeout(WAIT_TIMEOUT, free.acquire_owned()).await.ok().and_then(Result::ok)
            }
        };
        let permit = permit.ok_or_else(|| {
            let text = format!("{MAX_READERS} logs are being read already: try again in a moment");
            error(Code::Busy, text)
        })?;
        Ok(Reader { _permit: permit, waiting, stall_timeout: self.stall_timeout })
    }
}

/// Counts a client that waits.
struct Waits<'a>(&'a watch::Sender<usize>);

impl<'a> Waits<'a> {
    fn begin(waiting: &'a watch::Sender<usize>) -> Self {
        waiting.send_modify(|count| *count += 1);
        Self(waiting)
    }
}

impl Drop for Waits<'_> {
    fn drop(&mut self) {
        self.0.send_modify(|count| *count -= 1);
    }
}

impl Reader {
    /// Sends what was read, and returns whether the client is still there. Fails if it reads nothing while others wait.
    /// Blocks.
    pub(super) fn send<T>(&mut self, item: T, to: &Sender<T>) -> Result<bool, ErrorBody> {
        let item = match to.try_send(item) {
            Ok(()) => return Ok(true),
            Err(TrySendError::Closed(_)) => return Ok(false),
            Err(TrySendError::Full(item)) => item,
        };
        Handle::current().block_on(async {
            let stalled = async {
                sleep(self.stall_timeout).await;
                drop(self.waiting.wait_for(|count| *count > 0).await);
            };
            tokio::select! {
                sent = to.send(item) => Ok(sent.is_ok()),
                () = stalled => Err(error(Code::Slow, "the client stopped reading while others \
                                                       waited: request the rest from the last \
                                                       index received")),
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::sync::mpsc::channel;
    use tokio::task::spawn_blocking;

    #[tokio::test]
    async fn who_reads_nothing_makes_room_for_others_only() {
        let readers = Readers::with_timeout(Duration::from_millis(1));
        let (sender, mut receiver) = channel(1);
        let mut stalled = Vec::new();
        for _ in 0..MAX_READERS {
            let (mut reader, to) = (readers.take().await.unwrap(), sender.clone());
            stalled.push(spawn_blocking(move || {
                while reader.send(1, &to)? {}
                Ok::<(), ErrorBody>(())
            }));
        }
        // Each of these needs one that ends.
        for _ in 0..MAX_READERS {
            std::mem::forget(readers.take().await.unwrap());
        }
        for reader in stalled {
            assert_eq!(reader.await.unwrap().unwrap_err().code, Code::Slow);
        }
        // The client itself is still there.
        assert_eq!(receiver.recv().await, Some(1));
    }
}
