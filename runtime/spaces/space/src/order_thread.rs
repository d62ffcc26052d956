//! The thread that drives the [`Sequencer`].
//!
//! It syncs the log itself. A member has to do that before it replies, and a further thread would cost a wake-up for
//! each write. A leader's entries and heartbeats are sent before the sync.

mod driver;
mod log_writer;

use super::apply_thread::ApplyInput;
use super::clock;
use crate::apply_thread::Report;
use crate::links::Answered;
use crate::mailbox::Sender;
use bytes::Bytes;
pub(super) use driver::{OrderDriver, publish_kept};
pub(super) use log_writer::LogWriter;
pub use log_writer::closed_index;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::RecvTimeoutError;
use std::time::{Duration, Instant};
use synod_core::log::Reader;
use synod_core::member::{Input, Sequencer, SequencerDriver, Step};
use synod_core::order::Position;
use synod_store::FsDisk;
use synod_store::folder::mark_original;
use tokio::sync::oneshot;

/// The maximum number of inputs that are handled together.
const MAX_INPUTS: usize = 4096;
/// How long a space that is being closed waits for pending proposals.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// An input of the thread, or of the [`ObserverThread`](super::observing::ObserverThread) that an observer has instead.
pub(super) enum OrderInput {
    /// An input of the sequencer.
    Member(Input<OrderDriver>),
    /// Return a reader of the log.
    Reader(oneshot::Sender<Reader<FsDisk>>),
    /// Return the last entry of a member's log, committed or not.
    LogEnd(oneshot::Sender<Position>),
    /// Make this node the only member, for good, as a person has confirmed with this text.
    Recover(String, ResultSender),
    /// An observer has received gossip from this author.
    Gossip { from: Bytes, bytes: Bytes },
    /// An observer's request has ended.
    Fetched { number: u64, answer: Answered },
    /// Stop the thread.
    Stop,
}

/// Receives the result of a request.
pub(super) type ResultSender = oneshot::Sender<Result<(), String>>;

/// Returns the function by which the apply thread reports to the order thread.
pub(super) fn reporter(order: Sender<OrderInput>) -> Arc<dyn Fn(Report) + Send + Sync> {
    Arc::new(move |report| {
        let input = match report {
            Report::Event(event) => event.for_sequencer().map(OrderInput::Member),
            Report::SnapshotSaved { meta, file, kept } => {
                Some(Input::SnapshotSaved { meta, file, kept }.into())
            }
            Report::NeedsReader(reply) => Some(OrderInput::Reader(reply)),
        };
        if let Some(input) = input {
            drop(order.send(input));
        }
    })
}

impl From<Input<OrderDriver>> for OrderInput {
    fn from(input: Input<OrderDriver>) -> Self {
        Self::Member(input)
    }
}

pub(super) struct OrderThread {
    pub(super) sequencer: Sequencer<OrderDriver>,
    pub(super) driver: OrderDriver,
}

impl OrderThread {
    pub(super) fn run(mut self) {
        self.sequencer.refresh_snapshots(&mut self.driver);
        self.mark_origin();
        let mut stop = None;
        let mut goes_on = self.step();
        while goes_on {
            if self.driver.shared.is_on_probation.load(Ordering::Relaxed) {
                self.mark_origin();
            }
            let Some(first) = self.next_input(stop) else {
                if stop.is_some_and(|at| Instant::now() >= at) {
                    break;
                }
                self.sequencer.tick(&mut self.driver);
                goes_on = self.step();
                continue;
            };
            let mut is_stopping = self.handle(first);
            // Proposals that have queued meanwhile go into the same batch.
            for _ in 1..MAX_INPUTS {
                let Ok(input) = self.driver.inputs.try_recv() else { break };
                is_stopping |= self.handle(input);
            }
            self.sequencer.flush(&mut self.driver);
            goes_on = self.step();
            if is_stopping {
                stop = Some(Instant::now() + STOP_TIMEOUT);
            }
            if stop.is_some() && self.driver.shared.proposals().is_empty() {
                break;
            }
        }
        if goes_on {
            self.mark_origin();
            self.driver.writer.close(&self.driver.disk);
        }
        drop(self.driver.to_apply.send(ApplyInput::Stop));
    }

    /// Makes all earlier copies of the space's folder recognisable, unless it may be one itself.
    fn mark_origin(&self) {
        let is_on_probation = self.sequencer.order().is_on_probation();
        self.driver.shared.is_on_probation.store(is_on_probation, Ordering::Relaxed);
        let is_shared = !self.sequencer.me().peer.is_empty();
        if is_shared
            && !is_on_probation
            && let Err(e) = mark_original(self.driver.disk.root())
        {
            tracing::warn!("a copy of the space's folder may not be recognised: {e}");
        }
    }

    /// Waits for the next input. `None` if a timeout is due.
    fn next_input(&mut self, stop: Option<Instant>) -> Option<OrderInput> {
        let OrderDriver { inputs, polling, .. } = &mut self.driver;
        let timeout = self.sequencer.poll_timeout().map(|(at, _reason)| at.since(clock::now()));
        let left = stop.map(|at| at.saturating_duration_since(Instant::now()));
        let Some(timeout) = timeout.into_iter().chain(left).min() else {
            return Some(inputs.recv().unwrap_or(OrderInput::Stop));
        };
        if let Some(window) = polling.remaining(clock::now())
            && let Some(input) = inputs.poll(window.min(timeout))
        {
            return Some(input);
        }
        match inputs.recv_timeout(timeout) {
            Ok(input) => Some(input),
            Err(RecvTimeoutError::Timeout) => None,
            Err(RecvTimeoutError::Disconnected) => Some(OrderInput::Stop),
        }
    }

    /// Handles an input. Returns whether the thread is to stop.
    fn handle(&mut self, input: OrderInput) -> bool {
        match input {
            OrderInput::Member(input) => {
                if let Input::Frame { peer, bytes } = &input {
                    self.driver.shared.note_frame(peer);
                    self.driver.shared.leave_inbox(bytes.len());
                }
                self.sequencer.handle(&mut self.driver, input);
            }
            OrderInput::Reader(reply) => drop(reply.send(self.driver.writer.log.reader())),
            OrderInput::LogEnd(reply) => drop(reply.send(self.sequencer.order().last())),
            OrderInput::Recover(words, reply) => {
                let result = self.recover(words);
                if let Err(why) = &result {
                    tracing::error!("the space was not recovered: {why}");
                }
                drop(reply.send(result));
            }
            OrderInput::Stop => return true,
            // For observers.
            OrderInput::Gossip { .. } | OrderInput::Fetched { .. } => {}
        }
        false
    }

    /// Carries out the outputs of the sequencer, until there are no more. Returns false if the space is being closed.
    fn step(&mut self) -> bool {
        loop {
            match self.sequencer.step(&mut self.driver) {
                Step::Idle => return true,
                Step::Sync(number) if self.driver.sync() => {
                    self.sequencer.synced(&mut self.driver, number);
                }
                Step::Sync(_) | Step::Closed => return false,
            }
        }
    }

    fn recover(&mut self, words: String) -> Result<(), String> {
        if !self.step() {
            return Err("the space is being closed".to_owned());
        }
        self.sequencer.recover(&mut self.driver, words)?;
        self.driver.shared.set_generation(self.sequencer.generation());
        tracing::warn!("the space was recovered by hand: this node is its only member");
        Ok(())
    }
}
