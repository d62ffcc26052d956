//! Observers: nodes that follow a space without being members, and what members do for them.

pub(super) mod memory;
mod serving;
mod thread;

use super::clock;
use super::links::Links;
use super::{OrderInput, READ_TIMEOUT, Space};
use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
pub use serving::ServedEntries;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use synod_core::group::observer::{
    Anchor, Answer, Counts, Fetched, Heads, Request, Status, Trouble,
};
use synod_core::time::Time;
pub(super) use thread::ObserverThread;
use tokio::sync::oneshot;

/// What an observer's thread shares with the space's handle.
#[derive(Debug)]
pub(crate) struct ObserverShared {
    links: Arc<dyn Links>,
    info: Mutex<ObserverInfo>,
}

#[derive(Debug)]
struct ObserverInfo {
    status: Status,
    counts: Counts,
    voters: BTreeSet<Bytes>,
    heads: Heads,
}

impl ObserverShared {
    pub(super) fn new(links: Arc<dyn Links>, anchor: &Anchor) -> Self {
        let status = Status { fresh: None, lag: 0, trouble: None };
        let (counts, heads) = (Counts::default(), Heads::default());
        let info = ObserverInfo { status, counts, voters: anchor.voters.clone(), heads };
        Self { links, info: Mutex::new(info) }
    }

    fn info(&self) -> MutexGuard<'_, ObserverInfo> {
        self.info.lock()
    }
}

/// How far an observer has come.
#[derive(Clone, Debug)]
pub struct ObserverStatus {
    /// How long ago this node last had everything that a voter had at the time.
    pub age: Duration,
    /// The number of commands that it lacks, as far as it knows.
    pub lag: u64,
    /// Why it cannot follow the space, if so.
    pub trouble: Option<String>,
    pub counts: Counts,
    /// The peer ids of the voters that it knows.
    pub voters: BTreeSet<Bytes>,
}

impl Space {
    /// Whether this node is an observer of the space.
    pub fn is_observed(&self) -> bool {
        self.inner.observer.is_some()
    }

    /// How far this node has come, if it is an observer.
    pub fn observer_status(&self) -> Option<ObserverStatus> {
        let info = self.inner.observer.as_ref()?.info();
        let trouble = info.status.trouble.map(|trouble| {
            let why = match trouble {
                Trouble::UnknownVoters => {
                    "none of the voters that this node knows sends messages any more, and others do"
                }
                Trouble::Diverged => {
                    "this node has applied what is not in the space's log, as after a recovery without it"
                }
                Trouble::Unproven => {
                    "no voter that can be asked has this node's admission in its log, because that was too long ago \
                     or in another history"
                }
            };
            format!("{why}: `synod space leave {}`, and join again by a new ticket", self.name())
        });
        Some(ObserverStatus {
            age: clock::now().since(info.status.fresh.unwrap_or(Time::ZERO)),
            lag: info.status.lag,
            trouble,
            counts: info.counts,
            voters: info.voters.clone(),
        })
    }

    /// Receives gossip about the space, as an observer.
    pub fn receive_gossip(&self, from: Bytes, bytes: Bytes) {
        if self.inner.shared.enter_inbox(bytes.len()) {
            drop(self.inner.order.send(OrderInput::Gossip { from, bytes }));
        }
    }

    /// Asks a voter for the index up to which writes are acknowledged, and waits until this observer has applied that.
    /// `None` if no voter answers.
    pub(super) async fn observed_index(&self, observer: &ObserverShared) -> Option<u64> {
        let voters = observer.info().voters.clone();
        let connected = voters.into_iter().filter(|peer| observer.links.is_connected(peer));
        let deadline = tokio::time::Instant::now() + READ_TIMEOUT;
        for peer in connected {
            let (sender, answer) = oneshot::channel();
            let done = Box::new(move |fetched| drop(sender.send(fetched)));
            observer.links.ask(&peer, self.id(), Request::Index, done);
            let answer = tokio::time::timeout_at(deadline, answer).await.ok()?;
            if let Ok(Fetched::Answer(Answer::Index(index))) = answer {
                return self.wait_for_index(index).await.then(|| self.inner.feed.applied());
            }
        }
        None
    }
}
