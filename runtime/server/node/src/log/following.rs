//! Commands of a log as they come. Clients share one reader of it, and read what is older by one of their own.

use super::readers::{Reader, Readers};
use super::tail::{Found, Tail};
use std::sync::Arc;
use synod_api::{ErrorBody, LogEntry};
use synod_core::apply::Chain;
use synod_space::Space;
use synod_store::past::{Filter, PastError, Span, Told};
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;

type Entries = mpsc::Sender<Result<LogEntry, ErrorBody>>;

/// A client that follows a log.
pub(super) struct Follower {
    pub(super) space: Space,
    pub(super) span: Span,
    pub(super) filter: Filter,
    pub(super) tail: Arc<Tail>,
    pub(super) readers: Readers,
}

/// A reader of what the tail does not have any more.
type Older = (Told, Reader);

impl Follower {
    /// Sends the commands to the client until it goes. Returns the error if the first ones cannot be read.
    pub(super) async fn begin(self, to: Entries) -> Result<(), ErrorBody> {
        let next = self.span.from.unwrap_or(1);
        let mut changes = self.tail.changes();
        let older = loop {
            match self.tail.from(next) {
                Found::Older => break Some(self.read_from(next).await?),
                Found::Ended(why) => return Err(why),
                Found::Nothing if !self.tail.is_open() => drop(changes.changed().await),
                _ => break None,
            }
        };
        tokio::spawn(async move {
            if let Err(why) = self.run(next, older, &to).await {
                drop(to.send(Err(why)).await);
            }
        });
        Ok(())
    }

    async fn run(
        &self,
        mut next: u64,
        mut older: Option<Older>,
        to: &Entries,
    ) -> Result<(), ErrorBody> {
        let mut changes = self.tail.changes();
        loop {
            changes.borrow_and_update();
            match self.tail.from(next) {
                Found::Entries(entries) => {
                    older = None;
                    for entry in entries {
                        next = entry.index + 1;
                        if !self.pass_on(&entry, to).await {
                            return Ok(());
                        }
                    }
                }
                Found::Nothing => tokio::select! {
                    _ = changes.changed() => {}
                    () = to.closed() => return Ok(()),
                },
                Found::Older => {
                    let reader = match older.take() {
                        // The client is slow, and what it has read is not the end any more.
                        Some((mut told, permit)) => {
                            let past = self.space.past().await.map_err(|e| e.body())?;
                            told.renew(&past).map_err(|e| e.body())?;
                            (told, permit)
                        }
                        None => self.read_from(next).await?,
                    };
                    let Some(read) = read_up(reader, to.clone()).await? else { return Ok(()) };
                    next = read.0.index() + 1;
                    older = Some(read);
                }
                Found::Ended(why) => return Err(why),
            }
        }
    }

    /// Sends an entry that the client has asked for. Returns false after the last one.
    async fn pass_on(&self, entry: &LogEntry, to: &Entries) -> bool {
        let place = Chain { index: entry.index, time: entry.micros, hash: [0; 32] };
        let is_wanted = self.span.holds(&place) && self.filter.admits(entry);
        if is_wanted && to.send(Ok(self.filter.cut(entry.clone()))).await.is_err() {
            return false;
        }
        self.span.to != Some(entry.index) && !self.span.ends_before(&place)
    }

    async fn read_from(&self, index: u64) -> Result<Older, ErrorBody> {
        let permit = self.readers.take().await?;
        let past = self.space.past().await.map_err(|e| e.body())?;
        let mut span = self.span.clone();
        // Without a beginning, the log begins with the first command that it still has.
        span.from = span.from.map(|from| from.max(index)).or((index > 1).then_some(index));
        let filter = self.filter.clone();
        let opened = spawn_blocking(move || Told::open(&past, span, filter)).await;
        let told = opened.map_err(|_| PastError::Closed.body())?.map_err(|e| e.body())?;
        Ok((told, permit))
    }
}

/// Sends all that a reader finds. Returns `None` if that was all, or the client has gone.
async fn read_up((mut told, mut reader): Older, to: Entries) -> Result<Option<Older>, ErrorBody> {
    let read = spawn_blocking(move || {
        while let Some(entry) = told.next_entry().map_err(|e| e.body())? {
            if !reader.send(Ok(entry), &to)? {
                return Ok(None);
            }
        }
        Ok((!told.is_over()).then_some((told, reader)))
    });
    read.await.map_err(|_| PastError::Closed.body())?
}
