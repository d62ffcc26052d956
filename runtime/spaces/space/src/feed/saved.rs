//! The feed in an image, as sealed as the log: the index after which it begins, then each change.

use super::{Feed, MAX_BYTES, Published, size};
use bytes::Bytes;
use synod_core::apply::Change;
use synod_term::cbor::{Error, Reader, Writer};

impl Feed {
    /// Encodes the newest changes, but none before `first`.
    pub(crate) fn saved(&self, first: u64) -> Vec<Bytes> {
        let buffer = self.read();
        let (mut base, mut bytes, mut items) = (buffer.base, 0, Vec::new());
        for published in buffer.changes.iter().rev() {
            let change = published.sealed.as_ref().map_or(&published.change, |(sealed, _)| sealed);
            bytes += size(change);
            if bytes > MAX_BYTES || change.index < first {
                base = change.index;
                break;
            }
            let mut w = Writer::new();
            change.write(w.uint(change.time).bool(change.is_by_agent));
            items.push(w.into_vec().into());
        }
        items.push(base.to_be_bytes().to_vec().into());
        items.reverse();
        items
    }

    /// Creates the feed of a space at an index, with what [`Self::saved`] has returned there.
    pub(crate) fn restored(
        index: u64,
        saved: &[Bytes],
        open: impl Fn(Change) -> Published,
    ) -> Self {
        let read = |item: &Bytes| -> Result<Change, Error> {
            let mut r = Reader::new(item);
            Ok(Change { time: r.uint()?, is_by_agent: r.bool()?, ..Change::read(&mut r)? })
        };
        let changes: Result<Vec<_>, _> = saved.iter().skip(1).map(read).collect();
        let (Some(base), Ok(changes)) = (saved.first().and_then(|it| it.first_chunk()), changes)
        else {
            return Self::new(index);
        };
        let feed = Self::new(u64::from_be_bytes(*base));
        feed.push(index, changes.into_iter().map(open));
        feed
    }
}
