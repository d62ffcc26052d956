//! Linearizable reads: the leader confirms how far this node has to be.
//!
//! Reads that begin in one turn of the runtime share a request. One request each would wake the order thread for each,
//! and have it send a round of messages for every few. The caller checks first that the space may be read.

use super::READ_TIMEOUT;
use super::apply_thread::{ApplyInput, LockedReplica, peek};
use super::mailbox::Sender;
use super::order_thread::OrderInput;
use parking_lot::Mutex;
use std::sync::{Arc, Weak};
use synod_core::member::Input;
use tokio::sync::oneshot;
use tokio::time::timeout;

/// Has the leader confirm reads.
pub(super) struct Confirmer {
    /// The reads for which no request has been sent yet. While there are any, a [`Round`] is about to take them.
    unasked: Mutex<Vec<oneshot::Sender<u64>>>,
    order: Sender<OrderInput>,
    apply: Sender<ApplyInput>,
    replica: Weak<LockedReplica>,
}

/// The task that sends one request. The readers do not, since one that is not polled would hold up the others.
struct Round(Option<Arc<Confirmer>>);

impl Round {
    async fn run(mut self) {
        tokio::task::yield_now().await;
        let Some(confirmer) = self.0.take() else { return };
        // Taken before the request is sent, because its answer says nothing about later reads.
        let reads = std::mem::take(&mut *confirmer.unasked.lock());
        if let Some(index) = confirmer.confirmed_index().await {
            reads.into_iter().for_each(|read| _ = read.send(index));
        }
    }
}

impl Drop for Round {
    /// If its runtime ends first, the reads fail, and the next one begins another round.
    fn drop(&mut self) {
        if let Some(confirmer) = &self.0 {
            confirmer.unasked.lock().clear();
        }
    }
}

impl Confirmer {
    pub(super) fn new(
        order: Sender<OrderInput>,
        apply: Sender<ApplyInput>,
        replica: Weak<LockedReplica>,
    ) -> Self {
        Self { unasked: Mutex::default(), order, apply, replica }
    }

    /// Waits until this node has applied what the leader has committed by now. Returns the index there.
    pub(super) async fn index(self: &Arc<Self>) -> Option<u64> {
        let (read, index) = oneshot::channel();
        let is_first = {
            let mut unasked = self.unasked.lock();
            unasked.push(read);
            unasked.len() == 1
        };
        if is_first {
            tokio::spawn(Round(Some(Arc::clone(self))).run());
        }
        index.await.ok()
    }

    async fn confirmed_index(&self) -> Option<u64> {
        let (reply, entry) = oneshot::channel();
        self.order.send(Input::ReadIndex(reply).into()).ok()?;
        let entry = timeout(READ_TIMEOUT, entry).await.ok()?.ok()??;
        if let Some(index) = peek(&self.replica, |replica| replica.index_after(entry)) {
            return Some(index);
        }
        let (sender, applied) = oneshot::channel();
        let notify = Box::new(move |index| _ = sender.send(index));
        self.apply.send(ApplyInput::NotifyApplied { entry, notify }).ok()?;
        timeout(READ_TIMEOUT, applied).await.ok()?.ok()
    }
}
