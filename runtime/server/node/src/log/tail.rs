//! The end of a space's log, read and described once for all who follow it.

use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Weak};
use synod_api::{ErrorBody, LogEntry};
use synod_core::subject::FORGOTTEN;
use synod_space::Space;
use synod_store::past::{Filter, Past, PastError, Span, Told};
use tokio::sync::{oneshot, watch};
use tokio::task::spawn_blocking;

/// Commands before the last one that a tail begins with, for clients who show what has just happened.
const BACKLOG: u64 = 64;
/// Limits of what is kept for clients who are behind. Others read the log.
const MAX_KEPT: usize = 4096;
const MAX_KEPT_BYTES: usize = 16 << 20;
/// Entries that are handed over together, at most.
const BATCH: usize = 256;

/// The tails of the spaces that somebody follows.
#[derive(Debug, Default)]
pub(super) struct Tails(Mutex<BTreeMap<String, Weak<Tail>>>);

/// The last commands of a space, while somebody follows them.
#[derive(Debug)]
pub(super) struct Tail {
    kept: Mutex<Kept>,
    /// Says that what is kept has changed.
    changed: watch::Sender<()>,
    /// Ends the reader with the tail.
    _reader: oneshot::Sender<()>,
}

#[derive(Debug, Default)]
struct Kept {
    entries: VecDeque<Arc<LogEntry>>,
    bytes: usize,
    /// The index of the next command. `None` until the log is open.
    next: Option<u64>,
    /// Why there are no more.
    end: Option<ErrorBody>,
}

/// What a tail has from an index on.
#[derive(Debug)]
pub(super) enum Found {
    Entries(Vec<Arc<LogEntry>>),
    /// Nothing yet.
    Nothing,
    /// What is asked for is only in the log.
    Older,
    /// There will be no more.
    Ended(ErrorBody),
}

impl Tails {
    /// Returns the tail of a space, which begins with the first client.
    pub(super) fn of(&self, space: &Space) -> Arc<Tail> {
        let mut all = self.0.lock();
        all.retain(|_, tail| tail.strong_count() > 0);
        let open = all.get(space.name()).and_then(Weak::upgrade);
        if let Some(tail) = open.filter(|tail| tail.kept.lock().end.is_none()) {
            return tail;
        }
        let (reader, ended) = oneshot::channel();
        let (kept, changed) = (Mutex::default(), watch::Sender::new(()));
        let tail = Arc::new(Tail { kept, changed, _reader: reader });
        tokio::spawn(read(Arc::downgrade(&tail), space.clone(), ended));
        all.insert(space.name().to_owned(), Arc::downgrade(&tail));
        tail
    }
}

impl Tail {
    /// Returns what there is from an index on.
    pub(super) fn from(&self, index: u64) -> Found {
        self.kept.lock().from(index)
    }

    /// Whether the log has been opened.
    pub(super) fn is_open(&self) -> bool {
        self.kept.lock().next.is_some()
    }

    /// Reports changes of what there is.
    pub(super) fn changes(&self) -> watch::Receiver<()> {
        self.changed.subscribe()
    }

    fn change(&self, change: impl FnOnce(&mut Kept)) {
        change(&mut self.kept.lock());
        self.changed.send_replace(());
    }
}

impl Kept {
    fn from(&self, index: u64) -> Found {
        let first = self.next.map(|next| next - self.entries.len() as u64);
        match (first, &self.end) {
            (Some(first), _) if index < first => Found::Older,
            (Some(first), _) if index < first + self.entries.len() as u64 => {
                let skipped = usize::try_from(index - first).unwrap_or(usize::MAX);
                Found::Entries(self.entries.iter().skip(skipped).take(BATCH).cloned().collect())
            }
            (_, Some(why)) => Found::Ended(why.clone()),
            _ => Found::Nothing,
        }
    }

    fn add(&mut self, entry: LogEntry) {
        // What was said of somebody who is forgotten now is not told again.
        let is_of = |functor: &String| functor.contains(FORGOTTEN);
        if entry.effects.iter().any(|effect| effect.functor.as_ref().is_some_and(is_of)) {
            self.entries.clear();
            self.bytes = 0;
        }
        self.next = Some(entry.index + 1);
        self.bytes += size(&entry);
        self.entries.push_back(Arc::new(entry));
        while self.entries.len() > MAX_KEPT || self.bytes > MAX_KEPT_BYTES {
            let Some(oldest) = self.entries.pop_front() else { break };
            self.bytes -= size(&oldest);
        }
    }
}

fn size(entry: &LogEntry) -> usize {
    let texts = entry.triggers.iter().chain(&entry.sent).chain(&entry.notes).map(String::len);
    let effects = entry.effects.iter().map(|it| size_of_val(it) + it.term.len());
    let calls = entry.calls.iter().map(|it| size_of_val(it) + it.to_string().len());
    size_of::<LogEntry>() + texts.chain(effects).chain(calls).sum::<usize>()
}

/// Reads a space's log for its tail until that is gone.
async fn read(tail: Weak<Tail>, space: Space, mut ended: oneshot::Receiver<()>) {
    let read = async {
        let past = space.past().await?;
        let first = space.feed().applied().saturating_sub(BACKLOG) + 1;
        let mut told = blocking(move || open(&past, first)).await?;
        let mut applied = space.feed().follow();
        loop {
            told.open_with(space.subjects().get());
            let to = tail.clone();
            told = blocking(move || pass_on(told, &to)).await?;
            let index = told.index();
            let more = applied.wait_for(|applied| *applied > index).await;
            drop(more.map_err(|_| PastError::Closed)?);
            told.renew(&space.past().await?)?;
        }
    };
    let failed: Result<(), PastError> = tokio::select! {
        failed = read => failed,
        _ = &mut ended => return,
    };
    if let (Err(why), Some(tail)) = (failed, tail.upgrade()) {
        tail.change(|kept| kept.end = Some(why.body()));
    }
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, PastError> + Send + 'static,
) -> Result<T, PastError> {
    spawn_blocking(work).await.map_err(|_| PastError::Closed)?
}

/// Opens the log at an index, or at the first one that it still has.
fn open(past: &Past, first: u64) -> Result<Told, PastError> {
    let from = |index| Span { from: Some(index), ..Span::default() };
    // Each client's own filter takes the inputs out.
    let all = || Filter { inputs: true, ..Filter::default() };
    match Told::open(past, from(first), all()) {
        Err(PastError::Gone { first }) => Told::open(past, from(first), all()),
        opened => opened,
    }
}

/// Adds what has come to the tail.
fn pass_on(mut told: Told, to: &Weak<Tail>) -> Result<Told, PastError> {
    loop {
        let mut entries = Vec::new();
        while entries.len() < BATCH
            && let Some(entry) = told.next_entry()?
        {
            entries.push(entry);
        }
        let (is_all, next) = (entries.len() < BATCH, told.index() + 1);
        let Some(tail) = to.upgrade() else { return Ok(told) };
        tail.change(|kept| {
            entries.into_iter().for_each(|entry| kept.add(entry));
            kept.next = Some(next);
        });
        if is_all {
            return Ok(told);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_api::LogEffect;

    fn entry(index: u64, functor: &str, term: &str) -> LogEntry {
        let (what, functor) = ("assert".to_owned(), Some(functor.to_owned()));
        let effect =
            LogEffect { n: 0, what, functor, term: term.to_owned(), told: None, carries: None };
        LogEntry { index, effects: vec![effect], ..LogEntry::default() }
    }

    fn indexes(found: &Found) -> Vec<u64> {
        match found {
            Found::Entries(entries) => entries.iter().map(|entry| entry.index).collect(),
            _ => Vec::new(),
        }
    }

    #[test]
    fn what_is_kept_is_bounded_and_the_rest_is_in_the_log() {
        let mut kept = Kept::default();
        assert!(matches!(kept.from(1), Found::Nothing));
        let last = 10 + MAX_KEPT as u64;
        (10..=last).for_each(|index| kept.add(entry(index, "a/1", "a(1)")));
        assert!(matches!(kept.from(10), Found::Older));
        assert_eq!(indexes(&kept.from(11))[..2], [11, 12]);
        assert_eq!(indexes(&kept.from(last)), [last]);
        assert!(matches!(kept.from(last + 1), Found::Nothing));
        kept.add(entry(last + 1, "a/1", &"x".repeat(MAX_KEPT_BYTES / 2)));
        kept.add(entry(last + 2, "a/1", &"x".repeat(MAX_KEPT_BYTES / 2)));
        assert!(matches!(kept.from(last + 1), Found::Older));
        assert!(kept.bytes <= MAX_KEPT_BYTES);
    }

    #[test]
    fn what_was_said_of_the_forgotten_is_not_kept() {
        let mut kept = Kept::default();
        kept.add(entry(1, "email/1", "email(ada)"));
        kept.add(entry(2, "'$forgotten'/1", "'$forgotten'(7)"));
        assert!(matches!(kept.from(1), Found::Older));
        assert_eq!(indexes(&kept.from(2)), [2]);
    }

    #[test]
    fn an_end_is_told_after_the_last_entry() {
        let mut kept = Kept::default();
        kept.add(entry(1, "a/0", "a"));
        kept.end = Some(PastError::Closed.body());
        assert_eq!(indexes(&kept.from(1)), [1]);
        assert!(matches!(kept.from(2), Found::Ended(_)));
    }
}
