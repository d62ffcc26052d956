//! What a transaction does beside its writes, if it commits.

use super::MAX_TOGETHER;
use super::codec::{array_up_to, read_bytes};
use bytes::Bytes;
use synod_term::cbor::{Error, Reader, Writer};

/// The maximum size of an answer that is kept, in bytes.
pub const MAX_ANSWER_BYTES: usize = 64 << 10;

/// What a transaction does beside its writes, if it commits.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OnCommit {
    /// The answers to keep for its clients, in the order of their numbers: each a [`KeptAnswer`], which may be sealed, or
    /// empty.
    pub answers: Vec<Bytes>,
    /// The reservation that ends.
    pub ends: Option<u64>,
}

impl OnCommit {
    /// Nothing.
    pub const NONE: Self = Self { answers: Vec::new(), ends: None };

    /// The number of items that [`Self::write`] appends.
    pub(super) fn items(&self) -> usize {
        if self.ends.is_some() { 2 } else { usize::from(!self.answers.is_empty()) }
    }

    pub(super) fn write(&self, w: &mut Writer) {
        if self.items() > 0 {
            w.array(self.answers.len());
        }
        for answer in &self.answers {
            w.bytes(answer);
        }
        if let Some(id) = self.ends {
            w.uint(id);
        }
    }

    pub(super) fn read(r: &mut Reader<'_>, items: usize) -> Result<Self, Error> {
        let len = if items > 0 { array_up_to(r, MAX_TOGETHER, "answers")? } else { 0 };
        let answers = (0..len).map(|_| read_bytes(r, MAX_ANSWER_BYTES, "bytes of an answer"));
        let answers = answers.collect::<Result<_, _>>()?;
        let read = Self { answers, ends: if items > 1 { Some(r.uint()?) } else { None } };
        // Required so that equal commands have equal bytes.
        if read.items() == items { Ok(read) } else { Err(r.invalid("an empty list of answers")) }
    }
}

/// The answer of a transaction's goal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeptAnswer {
    /// As a toplevel prints it.
    pub text: String,
    /// The name of each variable, its value as text, and as an encoded term unless it has no encoding.
    pub bindings: Vec<(String, String, Option<Vec<u8>>)>,
    /// The constraints, as text.
    pub residuals: Vec<String>,
}

impl KeptAnswer {
    /// Returns its bytes.
    pub fn encode(&self) -> Vec<u8> {
        let mut w = Writer::new();
        w.array(3).text(&self.text).array(self.bindings.len());
        for (name, text, term) in &self.bindings {
            w.array(3).text(name).text(text).bytes(term.as_deref().unwrap_or_default());
        }
        w.array(self.residuals.len());
        for residual in &self.residuals {
            w.text(residual);
        }
        w.into_vec()
    }

    /// Reads what [`Self::encode`] returns.
    pub fn decode(bytes: &[u8]) -> Result<Self, Error> {
        let mut r = Reader::new(bytes);
        r.array_of(3)?;
        let (text, mut bindings) = (r.text()?.to_owned(), Vec::new());
        for _ in 0..r.array()? {
            r.array_of(3)?;
            let (name, text, term) = (r.text()?.to_owned(), r.text()?.to_owned(), r.bytes()?);
            bindings.push((name, text, (!term.is_empty()).then(|| term.to_vec())));
        }
        let residuals = (0..r.array()?).map(|_| r.text().map(str::to_owned));
        let residuals = residuals.collect::<Result<_, _>>()?;
        r.end()?;
        Ok(Self { text, bindings, residuals })
    }
}
