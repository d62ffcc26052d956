//! Reading and exporting the logs of spaces.

mod following;
pub mod importing;
pub(super) mod indexing;
mod readers;
mod tail;

use super::outcome::{committed, stopping_error};
use following::Follower;
use futures_util::future::BoxFuture;
use readers::{Reader, Readers};
use synod_api::hex::hex;
use synod_api::{Code, ErrorBody, FactDiff, LogEntry, LogPlace, error};
use synod_core::kb::catch_damage;
use synod_space::Space;
use synod_store::past::export::Exporter;
use synod_store::past::{
    At, FactChanges, FactGoal, Filter, Past, PastError, RecordGuard, Span, Told, despite_damage,
    diff, filter,
};
use tail::Tails;
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;

/// Entries that are read before the client has received them.
const MAX_QUEUED_ENTRIES: usize = 256;
/// Chunks of an export that are queued for a client or for the disk.
const MAX_QUEUED_CHUNKS: usize = 4;

/// A reader of the log that returns entries, or the chunks of an export. Only exports are followed by it.
trait LogReader: Sized + Send + 'static {
    type Item: Send + 'static;
    fn next(&mut self) -> Result<Option<Self::Item>, PastError>;

    fn renew(&mut self, _: &Past) -> Result<(), PastError> {
        Ok(())
    }

    fn index(&self) -> u64 {
        u64::MAX
    }

    fn is_over(&self) -> bool {
        true
    }

    /// Returns the item after the last command, if there is one.
    fn last(self) -> Option<Self::Item> {
        None
    }
}

impl LogReader for Told {
    type Item = LogEntry;

    fn next(&mut self) -> Result<Option<LogEntry>, PastError> {
        self.next_entry()
    }
}

/// The changes of facts that match a filter.
struct Changes(FactChanges, Filter);

impl LogReader for Changes {
    type Item = LogEntry;

    fn next(&mut self) -> Result<Option<LogEntry>, PastError> {
        while let Some(entry) = self.0.next_entry()? {
            if self.1.admits(&entry) {
                return Ok(Some(self.1.cut(entry)));
            }
        }
        Ok(None)
    }
}

/// An export, with a guard unless it is for an administrator.
struct Export(Exporter, Option<RecordGuard>);

impl LogReader for Export {
    type Item = Vec<u8>;

    fn next(&mut self) -> Result<Option<Vec<u8>>, PastError> {
        self.1.iter_mut().try_for_each(RecordGuard::check)?;
        self.0.next_piece()
    }

    fn renew(&mut self, past: &Past) -> Result<(), PastError> {
        self.1.iter_mut().try_for_each(|guard| guard.renew(past))?;
        self.0.renew(past)
    }

    fn index(&self) -> u64 {
        self.0.place().index
    }

    fn is_over(&self) -> bool {
        self.0.is_over()
    }

    fn last(self) -> Option<Vec<u8>> {
        Some(self.0.finish())
    }
}

/// What the clients share that read logs.
#[derive(Default)]
pub struct Logs {
    readers: Readers,
    tails: Tails,
}

impl Logs {
    /// Waits for the right to read a log, which lasts until the result is dropped.
    pub async fn reader(&self) -> Result<impl Send + use<>, ErrorBody> {
        self.readers.take().await
    }

    /// Streams the commands of a span that match a filter, and later ones if `follow` is set. After an error the stream
    /// is incomplete.
    pub fn entries(
        &self,
        space: Space,
        mut span: Span,
        filter: Filter,
        follow: bool,
    ) -> BoxFuture<'_, Result<mpsc::Receiver<Result<LogEntry, ErrorBody>>, ErrorBody>> {
        Box::pin(async move {
            if follow && filter.fact.is_some() {
                let why = "`follow` cannot be combined with `fact`: use GET /v1/changes to follow \
                changes of facts";
                return Err(error(Code::BadRequest, why));
            }
            let last = space.feed().applied();
            if follow {
                if span == Span::default() {
                    span.from = Some(last + 1);
                }
                let (tail, readers) = (self.tails.of(&space), self.readers.clone());
                let (sender, receiver) = mpsc::channel(MAX_QUEUED_ENTRIES);
                Follower { space, span, filter, tail, readers }.begin(sender).await?;
                return Ok(receiver);
            }
            let reader = self.readers.take().await?;
            if let Some(fact) = &filter.fact {
                let goal = filter::fact(fact).map_err(|why| error(Code::BadRequest, why))?;
                let open = move |past: &Past| {
                    Ok(Changes(FactChanges::open(past, span, &goal, |_| {})?, filter))
                };
                return stream(space, false, MAX_QUEUED_ENTRIES, open, Some(reader)).await;
            }
            if let Some(asked) = span.from.filter(|from| *from > last) {
                return Err(PastError::Ahead { asked, last }.body());
            }
            let open = move |past: &Past| Told::open(past, span, filter);
            stream(space, false, MAX_QUEUED_ENTRIES, open, Some(reader)).await
        })
    }

    /// Streams the facts that exist at only one of two points.
    pub fn fact_diff(
        &self,
        space: Space,
        from: At,
        to: At,
        goal: Option<FactGoal>,
    ) -> BoxFuture<'_, Result<mpsc::Receiver<Result<FactDiff, ErrorBody>>, ErrorBody>> {
        Box::pin(async move {
            let past = space.past().await.map_err(|e| e.body())?;
            let reader = self.readers.take().await?;
            let compare = move || despite_damage(|| diff(&past, from, to, goal.as_ref()));
            let changes = spawn_blocking(compare).await.map_err(|_| stopping_error())?;
            let changes = changes.map_err(|e| e.body())?;
            drop(reader);
            let (sender, receiver) = mpsc::channel(MAX_QUEUED_ENTRIES);
            tokio::spawn(async move {
                for change in changes {
                    if sender.send(Ok(change)).await.is_err() {
                        return;
                    }
                }
            });
            Ok(receiver)
        })
    }
}

/// The chunks of an export.
type Chunks = mpsc::Receiver<Result<Vec<u8>, ErrorBody>>;

/// Streams an export of a span, and later commands if `follow` is set.
pub fn export(
    space: Space,
    span: Span,
    follow: bool,
    is_admin: bool,
) -> BoxFuture<'static, Result<Chunks, ErrorBody>> {
    Box::pin(async move {
        let open = move |past: &Past| {
            let guard = (!is_admin).then(|| RecordGuard::open(past, span.clone())).transpose()?;
            Ok(Export(Exporter::open(past, span)?, guard))
        };
        stream(space, follow, MAX_QUEUED_CHUNKS, open, None).await
    })
}

/// Returns the place of the last command up to an index or a time.
pub async fn place(space: &Space, at: At) -> Result<LogPlace, ErrorBody> {
    let past = space.past().await.map_err(|e| e.body())?;
    let found = spawn_blocking(move || past.place_at(at)).await.map_err(|_| stopping_error())?;
    let place = found.map_err(|e| e.body())?;
    Ok(LogPlace { index: place.index, micros: place.time, chain: hex(&place.hash) })
}

/// Sets the time of a space's log to the present, and returns the place of that command.
pub async fn correct_time(space: &Space) -> Result<LogPlace, ErrorBody> {
    let index = committed(space.proposer().correct_time().await)?;
    place(space, At::Index(index)).await
}

/// Streams the items of a reader, which runs in blocking tasks. Returns an error if the reader cannot be opened.
/// `permit` is for those that keep a state in memory.
async fn stream<P: LogReader>(
    space: Space,
    follow: bool,
    queue: usize,
    open: impl FnOnce(&Past) -> Result<P, PastError> + Send + 'static,
    permit: Option<Reader>,
) -> Result<mpsc::Receiver<Result<P::Item, ErrorBody>>, ErrorBody> {
    let past = space.past().await.map_err(|e| e.body())?;
    let (sender, receiver) = mpsc::channel(queue);
    // The permit lasts while the reader is opened, also if the client goes.
    let opening = spawn_blocking(move || {
        let opened = catch_damage(|| open(&past)).unwrap_or_else(|e| Err(e.into()));
        opened.map_err(|e| read_error(&space, &e)).map(|reader| (reader, permit, space))
    });
    let (reader, permit, space) = opening.await.map_err(|_| stopping_error())??;
    tokio::spawn(async move {
        if let Err(e) = send_all(reader, permit, &space, follow, &sender).await {
            drop(sender.send(Err(e)).await);
        }
    });
    Ok(receiver)
}

async fn send_all<P: LogReader>(
    mut reader: P,
    mut permit: Option<Reader>,
    space: &Space,
    follow: bool,
    sender: &mpsc::Sender<Result<P::Item, ErrorBody>>,
) -> Result<(), ErrorBody> {
    let mut applied = space.feed().follow();
    loop {
        let (to, of) = (sender.clone(), space.clone());
        let read = spawn_blocking(move || {
            let mut next = || catch_damage(|| reader.next()).unwrap_or_else(|e| Err(e.into()));
            while let Some(item) = next().map_err(|e| read_error(&of, &e))? {
                let is_there = match &mut permit {
                    Some(permit) => permit.send(Ok(item), &to)?,
                    None => to.blocking_send(Ok(item)).is_ok(),
                };
                if !is_there {
                    return Ok(None);
                }
            }
            Ok::<_, ErrorBody>(Some((reader, permit)))
        });
        let Some(read) = read.await.map_err(|_| stopping_error())?? else { return Ok(()) };
        (reader, permit) = read;
        if !follow || reader.is_over() {
            break;
        }
        let index = reader.index();
        tokio::select! {
            more = applied.wait_for(|applied| *applied > index) => {
                drop(more.map_err(|_| stopping_error())?);
            }
            () = sender.closed() => return Ok(()),
        }
        let past = space.past().await.map_err(|e| e.body())?;
        reader.renew(&past).map_err(|e| e.body())?;
    }
    if let Some(last) = reader.last() {
        drop(sender.send(Ok(last)).await);
    }
    Ok(())
}

/// A stream that breaks off cannot say why, so the node's status has to.
fn read_error(space: &Space, e: &PastError) -> ErrorBody {
    space.note_damage(e);
    e.body()
}
