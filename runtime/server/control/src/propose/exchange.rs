//! The response body of `/v1/propose`: it reads the request's body, proposes, and yields the outcomes. It is polled by
//! the connection's task, so nothing is passed between tasks.

use super::MAX_IN_FLIGHT;
use super::wire::{Inbox, Item, Proposal, write_ended, write_opened, write_outcome, write_refused};
use axum::body::{Body, HttpBody};
use bytes::Bytes;
use hyper::body::Frame;
use std::convert::Infallible;
use std::pin::Pin;
use std::task::{Context, Poll};
use synod_api::{Code, ErrorBody};
use synod_node::requests::sessions;
use synod_space::{Ended, NotProposed, Space};
use synod_term::cbor::Writer;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

/// Initial capacity of the buffer for answers.
const ANSWERS_BYTES: usize = 8 << 10;

type Opening = Pin<Box<dyn Future<Output = Result<u64, ErrorBody>> + Send>>;

/// One stream of proposals and outcomes.
pub(super) struct Exchange {
    requests: Body,
    inbox: Inbox,
    state: State,
    space: Space,
    /// Bounded by [`MAX_IN_FLIGHT`], since each proposal has one outcome.
    outcomes: UnboundedReceiver<(u64, Option<Ended>)>,
    outcome_to: UnboundedSender<(u64, Option<Ended>)>,
    received: Vec<(u64, Option<Ended>)>,
    in_flight: usize,
    /// A proposal that found the space's queue full, or keys reserved.
    waiting: Option<Proposal>,
    /// Ends when those who had reserved its keys are done.
    giving_way: Option<Pin<Box<dyn Future<Output = ()> + Send>>>,
    answers: Writer,
}

enum State {
    /// Before the first item.
    New,
    Opening(Opening),
    /// The number of the session.
    Open(u64),
    /// Nothing more is read, because of an error (code and text) or because the request's body has ended.
    Ending(Option<(String, String)>),
    Ended,
}

impl Exchange {
    pub(super) fn new(requests: Body, space: Space) -> Self {
        let (outcome_to, outcomes) = unbounded_channel();
        Self {
            requests,
            inbox: Inbox::default(),
            state: State::New,
            space,
            outcomes,
            outcome_to,
            received: Vec::new(),
            in_flight: 0,
            waiting: None,
            giving_way: None,
            answers: Writer::new(),
        }
    }

    /// Writes the outcomes that have been received.
    fn take_outcomes(&mut self, cx: &mut Context<'_>) {
        let mut unknown = false;
        while let Poll::Ready(count) =
            self.outcomes.poll_recv_many(cx, &mut self.received, MAX_IN_FLIGHT)
        {
            self.in_flight -= count;
            for (seq, outcome) in self.received.drain(..) {
                match outcome {
                    Some(outcome) => write_outcome(&mut self.answers, seq, &outcome),
                    None => unknown = true,
                }
            }
        }
        if unknown {
            let text = "the outcome of the unanswered proposals is unknown: send them again on a \
                new stream that resumes this session";
            self.end(Code::Unknown, text);
        }
    }

    /// Reads requests until none is left or [`MAX_IN_FLIGHT`] are pending.
    fn take_requests(&mut self, cx: &mut Context<'_>) {
        while self.in_flight < MAX_IN_FLIGHT {
            match &mut self.state {
                State::Ending(_) | State::Ended => return,
                State::Opening(opening) => match opening.as_mut().poll(cx) {
                    Poll::Pending => return,
                    Poll::Ready(Ok(session)) => self.open(session),
                    Poll::Ready(Err(error)) => self.end(error.code, error.message),
                },
                &mut State::Open(session) if self.waiting.is_some() => {
                    if self.giving_way.as_mut().is_some_and(|it| it.as_mut().poll(cx).is_pending())
                    {
                        return;
                    }
                    if let Some(proposal) = self.waiting.take()
                        && !self.propose(session, proposal)
                    {
                        return;
                    }
                }
                State::New | State::Open(_) => match self.inbox.next() {
                    Ok(Some(item)) => {
                        if !self.handle(item) {
                            return;
                        }
                    }
                    Err(error) => self.end(Code::BadRequest, error.to_string()),
                    Ok(None) => match Pin::new(&mut self.requests).poll_frame(cx) {
                        Poll::Pending => return,
                        Poll::Ready(Some(Ok(frame))) => {
                            // Trailers are ignored.
                            if let Ok(chunk) = frame.into_data() {
                                self.inbox.push(chunk);
                            }
                        }
                        Poll::Ready(Some(Err(error))) => {
                            self.end(Code::BadRequest, error.to_string())
                        }
                        Poll::Ready(None) if self.inbox.is_inside_item() => {
                            self.end(Code::BadRequest, "the sequence ends inside an item");
                        }
                        Poll::Ready(None) => self.state = State::Ending(None),
                    },
                },
            }
        }
    }

    /// Handles an item. Returns whether there is room for another one.
    fn handle(&mut self, item: Item) -> bool {
        match (&self.state, item) {
            (State::New, Item::Hello(label)) => {
                let space = self.space.clone();
                let opening = async move { Ok(sessions::open(&space, &label).await?.session) };
                self.state = State::Opening(Box::pin(opening));
            }
            (State::New, Item::Resume(session)) => self.open(session),
            (&State::Open(session), Item::Proposal(proposal)) => {
                return self.propose(session, proposal);
            }
            (State::New, Item::Proposal(_)) => {
                self.end(Code::BadRequest, "the first item must be a hello: [label] or [session]");
            }
            (_, Item::Hello(_) | Item::Resume(_) | Item::Proposal(_)) => {
                self.end(Code::BadRequest, "a stream has one hello, its first item");
            }
        }
        true
    }

    /// Proposes a transaction. Returns whether there is room for another one.
    fn propose(&mut self, session: u64, proposal: Proposal) -> bool {
        let Proposal { seq, acked, .. } = proposal;
        let draft = match proposal.read_draft() {
            Ok(draft) => draft,
            Err(why) => {
                write_refused(&mut self.answers, seq, "malformed", &why.to_string());
                return true;
            }
        };
        let space = &self.space;
        if self.giving_way.take().is_none() && space.reservations().may_have_to_wait(None, &draft) {
            let space = space.clone();
            self.giving_way = Some(Box::pin(async move { space.give_way(draft).await }));
            self.waiting = Some(proposal);
            return true;
        }
        match sessions::propose(space, session, seq, acked, draft, &self.outcome_to) {
            Ok(()) => self.in_flight += 1,
            // Tried again after the next outcome of this stream. Without a pending proposal there would be none.
            Err(NotProposed::Busy) if self.in_flight > 0 => {
                self.waiting = Some(proposal);
                return false;
            }
            Err(why) => write_outcome(&mut self.answers, seq, &Ended::NotProposed(why)),
        }
        true
    }

    fn open(&mut self, session: u64) {
        write_opened(&mut self.answers, session);
        self.state = State::Open(session);
    }

    fn end(&mut self, code: Code, text: impl Into<String>) {
        self.state = State::Ending(Some((code.to_string(), text.into())));
    }
}

impl HttpBody for Exchange {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        let this = self.get_mut();
        this.take_outcomes(cx);
        this.take_requests(cx);
        if let State::Ending(why) = &this.state
            && this.in_flight == 0
        {
            if let Some((code, text)) = why {
                write_ended(&mut this.answers, code, text);
            }
            this.state = State::Ended;
        }
        if !this.answers.is_empty() {
            let next = Writer::onto(Vec::with_capacity(ANSWERS_BYTES));
            let answers = std::mem::replace(&mut this.answers, next);
            return Poll::Ready(Some(Ok(Frame::data(answers.into_vec().into()))));
        }
        if matches!(this.state, State::Ended) { Poll::Ready(None) } else { Poll::Pending }
    }
}
