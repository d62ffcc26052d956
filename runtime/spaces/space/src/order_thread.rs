//! The thread that drives the [`Sequencer`].
//!
//! It syncs the log itself. A member has to do that before it replies, and a further thread would cost a wake-up for
//! each write. A leader's entries and heartbeats are sent before the sync. While it waits, other threads do small steps in
//! its place ([`inline`]).

mod driver;
mod inline;
mod log_writer;

use super::apply_thread::ApplyInput;
use super::clock;
use crate::apply_thread::Report;
use crate::links::Answered;
use crate::mailbox::{Sender, Watch};
use bytes::Bytes;
pub(super) use driver::{OrderDriver, publish_kept};
pub(super) use inline::Entrance;
pub(super) use log_writer::LogWriter;
pub use log_writer::closed_index;
use parking_lot::{Mutex, MutexGuard};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use synod_core::log::Reader;
use synod_core::member::{Input, Sequencer, SequencerDriver, Step};
use synod_core::order::Position;
use synod_core::time::Time;
use synod_store::FsDisk;
use synod_store::folder::mark_original;
use tokio::sync::oneshot;

/// The maximum number of inputs that are handled together.
const MAX_INPUTS: usize = 4096;
/// How long a leader waits for entries with which to announce a commit to the followers.
pub(super) const NOTICE_DELAY: Duration = Duration::from_millis(3);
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
    /// Check what is to be done, because another thread has driven the sequencer.
    Wake,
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

/// Locked while there is something to do. It is empty before the thread has started and after it has ended.
type Seat = Mutex<Option<OrderThread>>;

pub(super) struct OrderThread {
    sequencer: Sequencer<OrderDriver>,
    driver: OrderDriver,
    /// What the last step of another thread has left to do.
    left: Step,
    /// When the thread wakes by itself.
    alarm: Option<Time>,
    /// Whether the log was synced since the thread last waited.
    has_synced: bool,
    /// Set once the space is being closed: until when pending proposals are waited for.
    stop: Option<Time>,
}

/// How to wait for the next input.
struct Wait {
    polling: Option<Duration>,
    until: Option<Time>,
}

impl Wait {
    fn on(self, inputs: &Watch<OrderInput>) {
        let timeout = || self.until.map(|at| at.since(clock::now()));
        let polling = self.polling.map(|window| timeout().map_or(window, |it| it.min(window)));
        if !polling.is_some_and(|window| inputs.poll(window)) {
            inputs.sleep(timeout());
        }
    }
}

impl OrderThread {
    pub(super) fn new(sequencer: Sequencer<OrderDriver>, driver: OrderDriver) -> Self {
        Self { sequencer, driver, left: Step::Idle, alarm: None, has_synced: false, stop: None }
    }

    pub(super) fn run(mut self, entrance: &Entrance) {
        self.sequencer.refresh_snapshots(&mut self.driver);
        self.mark_origin();
        let (inputs, mut goes_on) = (self.driver.inputs.watch(), self.step());
        let mut seat = entrance.seat.lock();
        *seat = Some(self);
        while let Some(this) = seat.as_mut().filter(|it| goes_on && !it.has_stopped()) {
            if this.driver.inputs.is_empty() {
                let wait = this.next_wait();
                MutexGuard::unlocked(&mut seat, || wait.on(&inputs));
            }
            goes_on = seat.as_mut().is_some_and(Self::turn);
        }
        let Some(this) = seat.take() else { return };
        if goes_on {
            this.mark_origin();
            this.driver.writer.close(&this.driver.disk);
        }
        drop(this.driver.to_apply.send(ApplyInput::Stop));
    }

    /// Handles the inputs that have queued, or else a timeout. Returns false if the space is being closed.
    fn turn(&mut self) -> bool {
        if self.left != Step::Idle && !self.step() {
            return false;
        }
        if self.driver.inputs.is_empty() {
            if self.timeout().is_some_and(|at| at <= clock::now()) {
                self.sequencer.tick(&mut self.driver);
            }
        } else {
            // Proposals that have queued together go into the same batch.
            for _ in 0..MAX_INPUTS {
                let Ok(input) = self.driver.inputs.try_recv() else { break };
                self.handle(input);
            }
            self.sequencer.flush(&mut self.driver);
        }
        let goes_on = self.step();
        if goes_on && self.driver.shared.is_on_probation.load(Ordering::Relaxed) {
            self.mark_origin();
        }
        goes_on
    }

    fn has_stopped(&self) -> bool {
        self.stop.is_some_and(|at| at <= clock::now() || self.driver.shared.proposals().is_empty())
    }

    fn timeout(&self) -> Option<Time> {
        self.sequencer.poll_timeout().map(|(at, _reason)| at)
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

    fn next_wait(&mut self) -> Wait {
        let (now, timeout) = (clock::now(), self.timeout());
        // The thread that learns of the commit then need not wake this one to have it announced in time.
        let has_synced = std::mem::take(&mut self.has_synced);
        let notice = timeout.filter(|_| has_synced).map(|_| now + NOTICE_DELAY);
        self.alarm = [timeout, notice, self.stop].into_iter().flatten().min();
        Wait { polling: self.alarm.and(self.driver.polling.remaining(now)), until: self.alarm }
    }

    fn handle(&mut self, input: OrderInput) {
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
            OrderInput::Stop => self.stop = Some(clock::now() + STOP_TIMEOUT),
            OrderInput::Wake => {}
            // For observers.
            OrderInput::Gossip { .. } | OrderInput::Fetched { .. } => {}
        }
    }

    /// Carries out the outputs of the sequencer, until there are no more. Returns false if the space is being closed.
    fn step(&mut self) -> bool {
        loop {
            let step = match std::mem::replace(&mut self.left, Step::Idle) {
                Step::Idle => self.sequencer.step(&mut self.driver),
                left => left,
            };
            match step {
                Step::Idle => return true,
                Step::Sync(number) if self.driver.sync() => {
                    self.has_synced = true;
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
