//! Taking turns by reservations in the log. Each waits only for older ones, so the oldest always goes on.
//!
//! Nobody waits without a bound. A node renews its reservations, and those who wait remove one that falls silent. The
//! node itself ends one whose holder takes too long.
//!
//! [`Reservations`] reads the queue that this node has applied. A caller keeps its [`Reserved`] until it has committed.

use super::observing::{ObserverShared, leaderless_for};
use super::proposing::Proposer;
use super::shared::Shared;
use super::{Ended, Reply};
use std::collections::BTreeSet;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::Duration;
use synod_core::apply::{Outcome, Queued};
use synod_core::command::{Command, Draft, Op, Reservation, Wanted};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, timeout, timeout_at};

const RENEW_INTERVAL: Duration = Duration::from_millis(500);
/// The silence after which the reservation of a transaction is removed. A mistake costs another run.
const SILENCE: Duration = Duration::from_secs(2);
/// The same for a lock, where a mistake costs a second call of another system.
const LOCK_SILENCE: Duration = Duration::from_secs(10);
/// The same for a reservation that nobody waits for.
const UNWANTED_SILENCE: Duration = Duration::from_secs(60);

/// A reservation of this node. Dropping it ends it.
pub struct Reserved {
    reservations: Arc<Reservations>,
    id: u64,
    /// Each is sent once for a run of the holder, so few can wait.
    orders: mpsc::UnboundedSender<Order>,
}

enum Order {
    Reserve(Wanted, oneshot::Sender<bool>),
    EndAt(Option<Instant>),
}

impl Reserved {
    /// Its name in the log.
    pub fn id(&self) -> u64 {
        self.id
    }

    /// Says what is wanted, and waits until no older reservation excludes that. It keeps its place if it has one. Returns
    /// false if the space does not take it.
    pub async fn wait_for_turn(&self, wanted: &Wanted) -> bool {
        self.end_after(None);
        let (reply, is_queued) = oneshot::channel();
        drop(self.orders.send(Order::Reserve(wanted.clone(), reply)));
        is_queued.await == Ok(true)
            && self.reservations.wait_behind(Some(self.id), wanted, |_| true).await
            && self.reservations.shared.queue.has(self.id)
    }

    /// Has it give up its place after a time, or not.
    pub fn end_after(&self, time: Option<Duration>) {
        drop(self.orders.send(Order::EndAt(time.map(|time| Instant::now() + time))));
    }
}

/// The reservations of a space, as this node makes them and waits for them.
pub struct Reservations {
    /// This node's name in its reservations.
    node: String,
    shared: Arc<Shared>,
    proposer: Arc<Proposer>,
    observer: Option<Arc<ObserverShared>>,
}

impl Reservations {
    pub(super) fn new(
        node: String,
        shared: Arc<Shared>,
        proposer: Arc<Proposer>,
        observer: Option<Arc<ObserverShared>>,
    ) -> Self {
        Self { node, shared, proposer, observer }
    }

    /// Returns a reservation that has no place yet.
    pub fn reservation(self: &Arc<Self>) -> Reserved {
        let (id, (orders, received)) = (RandomState::new().hash_one(()), mpsc::unbounded_channel());
        tokio::spawn(Arc::clone(self).keep_reserved(id, received));
        Reserved { reservations: Arc::clone(self), id, orders }
    }

    /// Whether any keys are reserved.
    pub fn is_contended(&self) -> bool {
        self.shared.queue.has_reader_before(None)
    }

    /// The keys that are reserved for reading.
    pub fn reserved_reads(&self) -> BTreeSet<u64> {
        self.shared.queue.reads()
    }

    /// Whether a draft may write what is reserved before `own`: a cheap test.
    pub fn may_have_to_wait(&self, own: Option<u64>, draft: &Draft) -> bool {
        self.shared.queue.has_reader_before(own)
            && !draft.ops.iter().all(|op| matches!(op, Op::Emit { .. } | Op::Note { .. }))
    }

    /// Whether a reservation before `own` excludes what is wanted.
    pub fn has_to_wait(&self, own: Option<u64>, wanted: &Wanted) -> bool {
        !self.shared.queue.ahead(own, wanted).is_empty()
    }

    /// Waits for the reservations before `own` that exclude what is wanted by now.
    pub async fn give_way_for(&self, own: Option<u64>, wanted: &Wanted) {
        let ahead = self.shared.queue.ahead(own, wanted);
        let was_there = |id| ahead.iter().any(|(it, _)| it.reservation.id == id);
        self.wait_behind(None, wanted, was_there).await;
    }

    /// Returns false if a silent reservation cannot be removed.
    async fn wait_behind(
        &self,
        own: Option<u64>,
        wanted: &Wanted,
        counts: impl Fn(u64) -> bool,
    ) -> bool {
        let queue = &self.shared.queue;
        let silence = if wanted.lock.is_some() { LOCK_SILENCE } else { SILENCE };
        loop {
            let changed = queue.changed.notified();
            let mut ahead = queue.ahead(own, wanted).into_iter();
            let Some((first, heard)) = ahead.find(|(it, _)| counts(it.reservation.id)) else {
                return true;
            };
            match silence.checked_sub(heard.elapsed()) {
                Some(left) => drop(timeout(left, changed).await),
                // Without a leader it had no way to renew, and the removal would wait in vain.
                None if self.is_leaderless() => return false,
                None if self.is_committed(&removal(&first)).await => {}
                None => return false,
            }
        }
    }

    /// Proposes all commands of a reservation, one at a time, so that no renewal follows its end.
    async fn keep_reserved(self: Arc<Self>, id: u64, mut orders: mpsc::UnboundedReceiver<Order>) {
        let (mut held, mut end, mut due) = (None, None::<Instant>, Instant::now() + RENEW_INTERVAL);
        loop {
            let mut reply = None;
            match timeout_at(end.map_or(due, |end| end.min(due)), orders.recv()).await {
                Ok(None) => return self.unreserve(id).await,
                Ok(Some(Order::EndAt(at))) => {
                    end = at;
                    continue;
                }
                Ok(Some(Order::Reserve(wanted, to))) => {
                    let node = self.node.clone();
                    held = Some(Command::Reserve(Reservation { id, node, wanted }));
                    reply = Some(to);
                }
                Err(_) if end.is_some_and(|end| end <= Instant::now()) => {
                    (held, end) = (None, None);
                    self.unreserve(id).await;
                }
                Err(_) => {}
            }
            due = Instant::now() + RENEW_INTERVAL;
            let Some(command) = &held else { continue };
            let is_queued = self.is_committed(command).await;
            if let Some(reply) = reply {
                let _ = reply.send(is_queued);
            }
        }
    }

    async fn unreserve(&self, id: u64) {
        if self.shared.queue.has(id) {
            // If this fails, it falls silent.
            self.proposer.commit(&Command::Unreserve { id, seen: u64::MAX }).await;
        }
    }

    /// Removes what dead nodes have left in the queue. Time without a leader does not count against the holder of a lock.
    pub(super) fn remove_silent(&self) {
        let queue = &self.shared.queue;
        if self.is_leaderless() {
            return queue.excuse_locks();
        }
        for silent in queue.take_silent(UNWANTED_SILENCE) {
            drop(
                self.proposer.propose(removal(&silent).encode(), Reply::Once(oneshot::channel().0)),
            );
        }
    }

    fn is_leaderless(&self) -> bool {
        leaderless_for(&self.shared, self.observer.as_deref()).is_some()
    }

    async fn is_committed(&self, command: &Command) -> bool {
        matches!(self.proposer.commit(command).await, Some(Ended::Applied(Outcome::Committed(_))))
    }
}

fn removal(silent: &Queued) -> Command {
    Command::Unreserve { id: silent.reservation.id, seen: silent.renewed }
}
