//! A client of `POST /v1/propose`, with any number of proposals in flight.

use super::latency::{Latencies, Load};
use super::report::Report;
use bytes::{Buf, Bytes, BytesMut};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use std::collections::VecDeque;
use std::time::{Duration, Instant};
use synod_api::MAX_IN_FLIGHT;
use synod_cli::{Client, Failure, growing_body};
use synod_core::command::Op;
use synod_core::kb::End;
use synod_core::transaction::Draft;
use synod_term::Term;
use synod_term::cbor::{Error, ErrorKind, Head, Reader, Writer};
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::time::sleep_until;

/// The label of the session, which events name as their sender.
const LABEL: &str = "bench";
const FACTS_PER_TRANSACTION: u64 = 1000;
/// The outcome code of a committed proposal.
const COMMITTED: u64 = 0;

/// A stream of proposals and their outcomes, which arrive in the order of the proposals.
#[derive(Debug)]
pub(crate) struct Stream {
    requests: UnboundedSender<Bytes>,
    answers: Incoming,
    received: BytesMut,
    /// Proposals that have not been sent.
    unsent: Writer,
    /// The number of the last proposal.
    seq: u64,
    /// The start times of proposals that have not been answered.
    in_flight: VecDeque<Instant>,
    /// The latencies of answered proposals.
    pub(crate) latencies: Latencies,
}

impl Stream {
    /// Opens a stream, and a session on it.
    pub(crate) async fn open(client: &Client) -> Result<Self, Failure> {
        let (requests, body) = unbounded_channel();
        let mut hello = Writer::new();
        hello.array(1).text(LABEL);
        // `body` still holds the receiver.
        drop(requests.send(hello.into_vec().into()));
        let response = client.post_stream("/v1/propose", growing_body(body)).await?;
        let mut stream = Self {
            requests,
            answers: response.into_body(),
            received: BytesMut::new(),
            unsent: Writer::new(),
            seq: 0,
            in_flight: VecDeque::new(),
            latencies: Latencies::default(),
        };
        while stream.take_opened()?.is_none() {
            stream.receive().await?;
        }
        Ok(stream)
    }

    /// Adds a proposal, to be sent by [`Stream::send`].
    pub(crate) fn propose(&mut self, draft: &[u8]) {
        self.propose_since(draft, Instant::now());
    }

    /// As [`Stream::propose`], with the latency counted from an earlier time.
    fn propose_since(&mut self, draft: &[u8], since: Instant) {
        let acked = self.seq - self.in_flight.len() as u64;
        self.seq += 1;
        self.unsent.array(3).uint(self.seq).uint(acked).bytes(draft);
        self.in_flight.push_back(since);
    }

    /// Sends the proposals that have been added.
    pub(crate) fn send(&mut self) {
        if !self.unsent.is_empty() {
            let unsent = std::mem::take(&mut self.unsent).into_vec();
            // If the request has ended, reading the answers fails.
            drop(self.requests.send(unsent.into()));
        }
    }

    /// Returns the number of proposals that have not been answered.
    pub(crate) fn in_flight(&self) -> usize {
        self.in_flight.len()
    }

    /// Waits for at least one answer. Cancel safe.
    pub(crate) async fn answered(&mut self) -> Result<(), Failure> {
        let before = self.in_flight.len();
        loop {
            while self.take_answer()? {}
            if self.in_flight.len() < before || before == 0 {
                return Ok(());
            }
            self.receive().await?;
        }
    }

    /// Proposes `count` drafts with at most `in_flight` at a time, and returns the latencies of all answers.
    pub(crate) async fn run(
        &mut self,
        count: u64,
        in_flight: usize,
        mut draft: impl FnMut(u64) -> Result<Vec<u8>, Failure>,
        mut progress: impl FnMut(u64),
    ) -> Result<Latencies, Failure> {
        let mut made = 0;
        while made < count || self.in_flight() > 0 {
            while made < count && self.in_flight() < in_flight {
                self.propose(&draft(made)?);
                made += 1;
            }
            self.send();
            self.answered().await?;
            progress(made - self.in_flight() as u64);
        }
        Ok(std::mem::take(&mut self.latencies))
    }

    /// Measures [`Stream::run`], after a tenth as many drafts to warm up.
    pub(crate) async fn measure(
        mut self,
        count: u64,
        in_flight: usize,
        draft: fn(u64) -> Result<Vec<u8>, Failure>,
        report: &mut Report,
    ) -> Result<Load, Failure> {
        self.run(count.div_ceil(10), in_flight, draft, |_| {}).await?;
        let start = Instant::now();
        let progress = |done| report.progress("many in flight", done, count);
        let latencies = self.run(count, in_flight, draft, progress).await?;
        Ok(Load { latencies, rate: count as f64 / start.elapsed().as_secs_f64() })
    }

    /// Proposes `count` drafts at a fixed rate (an open loop), and waits for all answers. Latencies count from when a
    /// draft was due, so that they include stalls.
    pub(crate) async fn run_at_rate(
        &mut self,
        count: u64,
        rate: f64,
        mut draft: impl FnMut(u64) -> Result<Vec<u8>, Failure>,
        mut progress: impl FnMut(u64),
    ) -> Result<(), Failure> {
        let (start, mut made) = (Instant::now(), 0);
        let due = |n: u64| start + Duration::from_secs_f64(n as f64 / rate);
        while made < count || self.in_flight() > 0 {
            while made < count && due(made) <= Instant::now() && self.in_flight() < MAX_IN_FLIGHT {
                self.propose_since(&draft(made)?, due(made));
                made += 1;
            }
            self.send();
            let waits = made < count && self.in_flight() < MAX_IN_FLIGHT;
            tokio::select! {
                answered = self.answered(), if self.in_flight() > 0 => answered?,
                () = sleep_until(due(made).into()), if waits => {}
            }
            progress(made - self.in_flight() as u64);
        }
        Ok(())
    }

    /// Writes facts in transactions of [`FACTS_PER_TRANSACTION`], with so many of these at a time.
    pub(crate) async fn write_facts(
        &mut self,
        count: u64,
        in_flight: usize,
        fact: impl Fn(u64) -> Term,
        mut progress: impl FnMut(u64),
    ) -> Result<(), Failure> {
        let some = |n: u64| {
            let from = n * FACTS_PER_TRANSACTION;
            let upto = count.min(from + FACTS_PER_TRANSACTION);
            (from..upto).map(|n| assert(&fact(n))).collect::<Result<Vec<_>, _>>().map(draft)
        };
        let done = |done| progress(count.min(done * FACTS_PER_TRANSACTION));
        self.run(count.div_ceil(FACTS_PER_TRANSACTION), in_flight, some, done).await.map(drop)
    }

    async fn receive(&mut self) -> Result<(), Failure> {
        match self.answers.frame().await {
            Some(Ok(frame)) => {
                if let Ok(chunk) = frame.into_data() {
                    self.received.extend_from_slice(&chunk);
                }
                Ok(())
            }
            Some(Err(error)) => Err(Failure::error(format!("the propose stream: {error}"))),
            None => Err(Failure::error("the node has ended the propose stream")),
        }
    }

    fn take_opened(&mut self) -> Result<Option<u64>, Failure> {
        self.take(|r| {
            r.array_of(2)?;
            r.uint()?;
            r.uint()
        })
    }

    fn take_answer(&mut self) -> Result<bool, Failure> {
        let answer = self.take(|r| {
            let fields = r.array()?;
            let (seq, outcome) = (r.uint()?, r.uint()?);
            let result = match r.head()? {
                Head::Uint(index) if outcome == COMMITTED => Ok(index),
                Head::Text(len) => Err(r.take_text(len)?.to_owned()),
                _ => return Err(r.invalid("an answer has an index or a word")),
            };
            if fields > 3 {
                r.text()?;
            }
            Ok((seq, result))
        })?;
        let Some((seq, result)) = answer else { return Ok(false) };
        let expected = self.seq + 1 - self.in_flight.len() as u64;
        let made = self.in_flight.pop_front();
        match (result, made) {
            (Ok(_), Some(made)) if seq == expected => {
                self.latencies.add(made.elapsed());
                Ok(true)
            }
            (Ok(_), _) => Err(Failure::error(format!("answer {seq} came out of order"))),
            (Err(why), _) => {
                Err(Failure::error(format!("proposal {seq} was not committed: {why}")))
            }
        }
    }

    /// Takes an item from the received bytes, if it is complete.
    fn take<T>(
        &mut self,
        read: impl FnOnce(&mut Reader<'_>) -> Result<T, Error>,
    ) -> Result<Option<T>, Failure> {
        let mut r = Reader::new(&self.received);
        match read(&mut r) {
            Ok(item) => {
                let len = r.position();
                self.received.advance(len);
                Ok(Some(item))
            }
            Err(Error { kind: ErrorKind::Truncated, .. }) => Ok(None),
            Err(error) => Err(Failure::error(format!("the propose stream: {error}"))),
        }
    }
}

/// Encodes the draft of a transaction that reads nothing.
pub(crate) fn draft(ops: Vec<Op>) -> Vec<u8> {
    let mut w = Writer::new();
    Draft { version: 0, reads: Vec::new(), ops }.write(&mut w);
    w.into_vec()
}

/// Encodes the draft of an event.
pub(crate) fn event(event: &Term) -> Result<Vec<u8>, Failure> {
    Ok(draft(vec![Op::Emit { event: encoded(event)? }]))
}

/// Adds a fact behind the others of its predicate.
pub(crate) fn assert(fact: &Term) -> Result<Op, Failure> {
    Ok(Op::Assert { end: End::Last, fact: encoded(fact)? })
}

/// Encodes a term.
pub(crate) fn encoded(term: &Term) -> Result<Bytes, Failure> {
    let bytes = term.encode();
    bytes.map(Bytes::from).map_err(|error| Failure::error(format!("a term: {error}")))
}
