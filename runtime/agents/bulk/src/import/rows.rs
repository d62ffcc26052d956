//! The body of an import: a CBOR sequence of `[line: uint, fact: bstr]`.

use super::present::Present;
use crate::staging::Row;
use bytes::{Buf, Bytes, BytesMut};
use futures_util::StreamExt;
use futures_util::stream::BoxStream;
use std::collections::BTreeSet;
use std::time::Duration;
use synod_api::{Code, ErrorBody, error};
use synod_core::kb::{Indicator, MAX_PREDICATES};
use synod_store::past::check_importable;
use synod_term::cbor::{Error, ErrorKind, Reader};
use synod_term::{MAX_TERM_BYTES, shape};
use tokio::time::timeout;

/// How long a client may send nothing.
const SILENCE: Duration = Duration::from_secs(60);
/// What a row counts for beside its fact, so that tiny facts do not make long transactions.
const ROW_BYTES: usize = 16;

pub(super) struct Rows {
    body: BoxStream<'static, Bytes>,
    received: BytesMut,
    ahead: Vec<Row>,
    count: u64,
    /// The number of rows that were passed, and their hash.
    pub(super) position: u64,
    hasher: blake3::Hasher,
    /// Those of all rows so far.
    pub(super) predicates: BTreeSet<Indicator>,
    /// The facts with which rows are compared, if they are, and how many of the rows ahead have been.
    pub(super) present: Option<Present>,
    compared: usize,
}

impl Rows {
    pub(super) fn new(body: BoxStream<'static, Bytes>, count: u64) -> Self {
        let (received, ahead, hasher, predicates) = Default::default();
        Self {
            body,
            received,
            ahead,
            count,
            position: 0,
            hasher,
            predicates,
            present: None,
            compared: 0,
        }
    }

    /// Returns the next rows, up to the one with which they reach a size.
    pub(super) async fn peek(&mut self, size: usize) -> Result<&[Row], ErrorBody> {
        let (mut len, mut bytes) = (0, 0);
        while bytes < size && self.position + (len as u64) < self.count {
            while len == self.ahead.len() {
                self.receive().await?;
            }
            bytes += ROW_BYTES + self.ahead[len].fact.len();
            len += 1;
        }
        if let Some(present) = self.present.as_mut().filter(|_| self.compared < len) {
            present.mark(&mut self.ahead[self.compared..len]).await?;
            self.compared = len;
        }
        Ok(&self.ahead[..len])
    }

    /// The hash of all rows that were passed, and of so many more.
    pub(super) fn hash_with(&self, len: usize) -> String {
        self.hasher_with(len).finalize().to_hex()[..32].to_owned()
    }

    fn hasher_with(&self, len: usize) -> blake3::Hasher {
        // One long input is hashed several times faster than many short ones.
        let facts: Vec<&[u8]> = self.ahead[..len].iter().map(|row| &*row.fact).collect();
        self.hasher.clone().update(&facts.concat()).clone()
    }

    /// Returns how many of the rows are not known to be in the space.
    pub(super) fn pass(&mut self, len: usize) -> u64 {
        self.hasher = self.hasher_with(len);
        self.position += len as u64;
        self.compared = self.compared.saturating_sub(len);
        self.ahead.drain(..len).filter(|row| !row.is_present).count() as u64
    }

    async fn receive(&mut self) -> Result<(), ErrorBody> {
        let bad = |why: String| error(Code::BadRequest, why);
        let silent = |_| {
            error(
                Code::Slow,
                format!("the import timed out: no fact was received for {} s", SILENCE.as_secs()),
            )
        };
        let chunk = timeout(SILENCE, self.body.next()).await.map_err(silent)?;
        let short = || bad(format!("the body has fewer than {} facts", self.count));
        self.received.extend_from_slice(&chunk.ok_or_else(short)?);
        let mut rest = self.received.split().freeze();
        loop {
            let mut r = Reader::new(&rest);
            let (line, fact) = match r.array_of(2).and_then(|()| Ok((r.uint()?, r.bytes()?))) {
                Ok(row) => row,
                Err(Error { kind: ErrorKind::Truncated, .. })
                    if rest.len() <= MAX_TERM_BYTES + ROW_BYTES =>
                {
                    self.received.extend_from_slice(&rest);
                    return Ok(());
                }
                Err(e) => {
                    return Err(bad(format!("the body is not a sequence of [line, fact]: {e}")));
                }
            };
            let predicate =
                self.predicate(fact).map_err(|why| bad(format!("line {line}: {why}")))?;
            self.ahead.push(Row { line, predicate, fact: rest.slice_ref(fact), is_present: false });
            rest.advance(r.position());
        }
    }

    fn predicate(&mut self, fact: &[u8]) -> Result<Indicator, String> {
        if let Some(Row { predicate: last, .. }) = self.ahead.last()
            && shape::predicate(fact) == Some((&last.name, last.arity as usize))
        {
            return Ok(last.clone());
        }
        let predicate = check_importable(fact)?;
        self.predicates.insert(predicate.clone());
        if self.predicates.len() > MAX_PREDICATES {
            return Err(format!("a space has at most {MAX_PREDICATES} predicates"));
        }
        Ok(predicate)
    }
}
