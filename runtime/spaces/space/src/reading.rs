//! The reads of a space's handle: of the state as it is here, and after the leader has confirmed it.

use super::apply_thread::{ApplyInput, Replica, peek};
use super::freshness::FRESH_FOR;
use super::{INDEX_TIMEOUT, Leader, Reading, Space, Unavailable, change_stream};
use futures_util::future::BoxFuture;
use std::any::Any;
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_api::ChangeEvent;
use synod_core::apply::{Membership, State};
use synod_core::group::Place;
use synod_core::kb::{Indicator, catch_damage};
use tokio::sync::{mpsc, oneshot};

/// One attempt to read the state.
type Inspection = Box<dyn FnOnce(&mut State) -> Box<dyn Any + Send> + Send>;

/// A read of this node's own state that has begun.
#[derive(Clone)]
pub struct LocalRead {
    space: Space,
    at_start: Option<Duration>,
}

impl LocalRead {
    /// For how many milliseconds others may have written what the read lacks, if that is more than a moment. A node that
    /// has caught up meanwhile has still read its old state.
    pub fn stale_ms(&self) -> Option<u64> {
        let stale = self.at_start.max(self.space.stale_for())?;
        Some(u64::try_from(stale.as_millis()).unwrap_or(u64::MAX))
    }
}

impl Space {
    /// Passes the state to a function, between two commands. `None` if the space is closed. If the function meets a
    /// damaged table, a clone of it gets the rebuilt state.
    pub async fn read_state<T: Send + 'static>(
        &self,
        with: impl FnOnce(&State) -> T + Clone + Send + 'static,
    ) -> Option<T> {
        self.read_state_mut(|state| with(state)).await
    }

    /// As [`Space::read_state`], for functions that may build indexes in the state.
    pub async fn read_state_mut<T: Send + 'static>(
        &self,
        with: impl FnOnce(&mut State) -> T + Clone + Send + 'static,
    ) -> Option<T> {
        let reading = move || -> Inspection {
            let with = with.clone();
            Box::new(move |state| Box::new(with(state)))
        };
        self.read_untyped(Box::new(reading)).await?.downcast().ok().map(|read| *read)
    }

    /// Has no type parameter, so it is compiled once and not for each of its hundreds of callers.
    fn read_untyped(
        &self,
        reading: Box<dyn Fn() -> Inspection + Send>,
    ) -> BoxFuture<'_, Option<Box<dyn Any + Send>>> {
        Box::pin(async move {
            loop {
                let (with, (sender, result)) = (reading(), oneshot::channel());
                let inspect =
                    move |state: &mut State| drop(sender.send(catch_damage(|| with(state))));
                self.inner.apply.send(ApplyInput::Inspect(Box::new(inspect))).ok()?;
                if let Ok(Ok(read)) = result.await {
                    return Some(read);
                }
                self.scrubber().wait_for_rebuild().await;
            }
        })
    }

    /// Passes the state to a function on this thread, unless another one has it. That saves two wake-ups, and is for
    /// functions that take microseconds.
    pub fn peek_state<T>(&self, with: impl FnOnce(&State) -> Option<T>) -> Option<T> {
        peek(&self.inner.replica, |Replica { applier, .. }| match applier.is_torn() {
            true => None,
            false => catch_damage(|| with(applier.state())).ok()?,
        })
    }

    /// Waits until this node has applied an index. Returns false after a timeout.
    pub async fn wait_for_index(&self, index: u64) -> bool {
        if self.inner.feed.applied() >= index {
            return true;
        }
        let mut applied = self.inner.feed.follow();
        let reached = applied.wait_for(|applied| *applied >= index);
        matches!(tokio::time::timeout(INDEX_TIMEOUT, reached).await, Ok(Ok(_)))
    }

    /// Returns the log position of the state, and the membership there.
    pub async fn place_and_members(&self) -> Option<(Place, Membership)> {
        loop {
            let place = self.log_server().place().await?;
            let membership = self.read_state(|state| state.membership().clone()).await?;
            if membership.changed_at() <= place.chain.index {
                return Some((place, membership));
            }
        }
    }

    /// Waits until this node has applied all writes that were acknowledged anywhere before this call. Returns the
    /// index; none if no leader confirms it in time.
    pub async fn read_index(&self) -> Option<u64> {
        self.voters().check_confirmed().ok()?;
        self.quorum_index().await
    }

    /// As [`Space::read_index`], but also while the cluster may have another space. For changes of the members.
    pub async fn quorum_index(&self) -> Option<u64> {
        if let Some(observer) = &self.inner.observer {
            let index = observer.acknowledged_index(self.id()).await?;
            return self.wait_for_index(index).await.then(|| self.inner.feed.applied());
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
        self.inner.confirmer.index().await
    }

    /// To be awaited before a read of this node's own state.
    pub async fn begin_local_read(&self) -> LocalRead {
        self.confirm_state().await;
        LocalRead { space: self.clone(), at_start: self.stale_for() }
    }

    async fn confirm_state(&self) {
        let freshness = &self.inner.freshness;
        if !freshness.is_due(Instant::now()) || self.is_alone() || self.leaderless_for().is_some() {
            return;
        }
        let asked = Instant::now();
        match tokio::time::timeout(FRESH_FOR, self.read_index()).await {
            Ok(Some(_)) => freshness.confirm(asked),
            Ok(None) | Err(_) => freshness.miss(Instant::now()),
        }
    }

    fn stale_for(&self) -> Option<Duration> {
        self.inner.freshness.unconfirmed_for().max(self.leaderless_for())
    }

    /// Notes that another member knows these to be removed.
    pub fn hear_of_removals(&self, ids: impl IntoIterator<Item = u64>) {
        let membership = self.membership();
        self.inner.hearsay.hear(ids.into_iter().filter(|id| membership.members().contains_key(id)));
    }

    /// Forgets what was heard, once the log says who is a member.
    pub async fn settle_removals(&self) {
        self.inner.hearsay.settle(self.read_index()).await;
    }

    /// Streams the changes of the facts of one predicate, or of all, after an index or from now on. The stream ends
    /// when the receiver is dropped.
    pub fn watch(
        &self,
        predicate: Option<Indicator>,
        after: Option<u64>,
    ) -> mpsc::Receiver<ChangeEvent> {
        let (feed, subjects) = (Arc::clone(self.feed()), Arc::clone(self.subjects()));
        change_stream::start(feed, subjects, Arc::downgrade(&self.inner.shared), predicate, after)
    }
}
