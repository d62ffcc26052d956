//! Linearizable reads: the leader confirms how far this node has to be.
//!
//! Reads that begin in one turn of the runtime share a request. One request each would wake the order thread for each,
//! and have it send a round of messages for every few.

use super::apply_thread::{ApplyInput, peek};
use super::{Leader, READ_TIMEOUT, Reading, Space, Unavailable};
use parking_lot::Mutex;
use synod_core::member::Input;
use tokio::sync::oneshot;
use tokio::time::timeout;

/// The reads for which no request has been sent yet. While there are any, a [`Round`] is about to take them.
pub(super) type Unasked = Mutex<Vec<oneshot::Sender<u64>>>;

/// The task that sends one request. The readers do not, since one that is not polled would hold up the others.
struct Round(Option<Space>);

impl Round {
    async fn run(mut self) {
        tokio::task::yield_now().await;
        let Some(space) = self.0.take() else { return };
        // Taken before the request is sent, because its answer says nothing about later reads.
        let reads = std::mem::take(&mut *space.inner.unasked.lock());
        if let Some(index) = space.confirmed_index().await {
            reads.into_iter().for_each(|read| _ = read.send(index));
        }
    }
}

impl Drop for Round {
    /// If its runtime ends first, the reads fail, and the next one begins another round.
    fn drop(&mut self) {
        if let Some(space) = &self.0 {
            space.inner.unasked.lock().clear();
        }
    }
}

impl Space {
    /// Waits until this node has applied all writes that were acknowledged anywhere before this call. Returns the
    /// index; none if no leader confirms it in time.
    pub async fn read_index(&self) -> Option<u64> {
        self.check_confirmed().ok()?;
        self.quorum_index().await
    }

    /// As [`Space::read_index`], but also while the cluster may have another space. For changes of the members.
    pub async fn quorum_index(&self) -> Option<u64> {
        if let Some(observer) = &self.inner.observer {
            return self.observed_index(observer).await;
        }
        if !matches!(self.check_reads(Reading::Newest), Ok(()) | Err(Unavailable::Unconfirmed(_))) {
            return None;
        }
        let (membership, Leader { role, leader, .. }) = (self.membership(), self.leader());
        // A node may lead before it has applied its own admission.
        let is_sole = self.is_alone() || membership.members().keys().eq(&leader);
        if is_sole && role == "leader" {
            // No other node can have acknowledged a write.
            return Some(self.inner.feed.applied());
        }
        let (read, index) = oneshot::channel();
        let is_first = {
            let mut unasked = self.inner.unasked.lock();
            unasked.push(read);
            unasked.len() == 1
        };
        if is_first {
            tokio::spawn(Round(Some(self.clone())).run());
        }
        index.await.ok()
    }

    async fn confirmed_index(&self) -> Option<u64> {
        let (reply, entry) = oneshot::channel();
        self.inner.order.send(Input::ReadIndex(reply).into()).ok()?;
        let entry = timeout(READ_TIMEOUT, entry).await.ok()?.ok()??;
        if let Some(index) = peek(&self.inner.replica, |replica| replica.index_after(entry)) {
            return Some(index);
        }
        let (sender, applied) = oneshot::channel();
        let notify = Box::new(move |index| _ = sender.send(index));
        self.inner.apply.send(ApplyInput::NotifyApplied { entry, notify }).ok()?;
        timeout(READ_TIMEOUT, applied).await.ok()?.ok()
    }
}
