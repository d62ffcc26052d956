//! A client of `POST /v1/propose` with one transaction at a time.

use super::super::space_arg::SpaceArg;
use bytes::{Buf, Bytes, BytesMut};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use synod_api::{Code, Proof};
use synod_cli::{CallError, Client, Failure, growing_body};
use synod_core::command::Op;
use synod_core::transaction::Draft;
use synod_term::cbor::{Error, ErrorKind, Reader, Writer};
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

/// How a transaction ended.
pub(super) enum Answer {
    /// At this index.
    Committed(u64),
    /// The session has gone on beyond its number.
    Passed,
    /// The space no longer has the session.
    NoSession(String),
    /// Its number can never commit.
    Refused(String),
    /// It may be sent again under its number.
    NotProposed(String),
}

/// A stream of transactions in an open session.
pub(super) struct Proposals {
    requests: UnboundedSender<Bytes>,
    answers: Incoming,
    received: BytesMut,
}

impl Proposals {
    /// Returns `None` if the space has no session with this proof.
    pub(super) async fn open(
        client: &Client,
        space: &SpaceArg,
        session: u64,
        proof: Option<Proof>,
    ) -> Result<Option<Self>, Failure> {
        let (requests, body) = unbounded_channel();
        let mut hello = Writer::new();
        hello.array(1).uint(session);
        // `body` still holds the receiver.
        drop(requests.send(hello.into_vec().into()));
        let mut path = format!("/v1/propose{}", space.as_query());
        if let Some(proof) = proof {
            let between = if path.contains('?') { '&' } else { '?' };
            path += &format!("{between}session={session}&proof={}", String::from(proof));
        }
        let reply = match client.post_stream(&path, growing_body(body)).await {
            Err(CallError::ErrorReply(error)) if error.code == Code::Refused => return Ok(None),
            reply => reply?,
        };
        let mut opened = Self { requests, answers: reply.into_body(), received: BytesMut::new() };
        opened.receive(|r| r.array_of(2).and_then(|()| Ok((r.uint()?, r.uint()?)))).await?;
        Ok(Some(opened))
    }

    /// Proposes a transaction that emits these events, and waits until it has ended.
    pub(super) async fn propose(&mut self, seq: u64, events: &[Bytes]) -> Result<Answer, Failure> {
        let ops = events.iter().map(|event| Op::Emit { event: event.clone() }).collect();
        let mut draft = Writer::new();
        Draft { version: 0, reads: Vec::new(), ops }.write(&mut draft);
        let mut proposal = Writer::new();
        proposal.array(3).uint(seq).uint(seq - 1).bytes(draft.as_slice());
        // If the request has ended, there is no answer either.
        drop(self.requests.send(proposal.into_vec().into()));
        let answer = self.receive(|r| {
            let items = r.array()?;
            if r.uint()? == 0 {
                // The stream has ended.
                return Ok(Err(format!("{}: {}", r.text()?, r.text()?)));
            }
            Ok(Ok(match (r.uint()?, items) {
                (0, _) => Answer::Committed(r.uint()?),
                (1, _) => match (r.text()?, r.text()?.to_owned()) {
                    ("out_of_window", _) => Answer::Passed,
                    ("no_session", why) => Answer::NoSession(why),
                    (_, why) => Answer::Refused(why),
                },
                _ => Answer::NotProposed(r.text()?.to_owned()),
            }))
        });
        answer.await?.map_err(Failure::error)
    }

    /// Waits for an item of the answer.
    async fn receive<T>(
        &mut self,
        read: impl Fn(&mut Reader<'_>) -> Result<T, Error>,
    ) -> Result<T, Failure> {
        loop {
            let mut r = Reader::new(&self.received);
            match read(&mut r) {
                Ok(item) => {
                    let len = r.position();
                    self.received.advance(len);
                    return Ok(item);
                }
                Err(Error { kind: ErrorKind::Truncated, .. }) => {}
                Err(e) => return Err(Failure::error(format!("invalid answer from the node: {e}"))),
            }
            match self.answers.frame().await {
                Some(Ok(frame)) => {
                    // Trailers are ignored.
                    if let Ok(chunk) = frame.into_data() {
                        self.received.extend_from_slice(&chunk);
                    }
                }
                Some(Err(e)) => {
                    return Err(Failure::error(format!(
                        "the connection to the node was lost ({e})"
                    )));
                }
                None => return Err(Failure::error("the connection to the node was lost")),
            }
        }
    }
}
