//! Observers: nodes that follow a space without being members, and what members do for them.

pub(super) mod memory;
mod serving;
mod thread;

use super::READ_TIMEOUT;
use super::clock;
use super::links::Links;
use super::shared::Shared;
use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
pub use serving::{LogServer, ServedEntries};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use synod_core::group::observer::{
    Anchor, Answer, Counts, Fetched, Heads, Request, Status, Trouble,
};
use synod_core::time::Time;
pub(super) use thread::ObserverThread;
use tokio::sync::oneshot;

const REMOVED: &str = "this node was removed from the space's observers, or an earlier release admitted it without a \
    record: `synod space join TICKET --observe` with a new ticket goes on from here";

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

impl ObserverInfo {
    fn age(&self) -> Duration {
        clock::now().since(self.status.fresh.unwrap_or(Time::ZERO))
    }
}

impl ObserverShared {
    pub(super) fn new(links: Arc<dyn Links>, anchor: &Anchor) -> Self {
        let status = Status { fresh: None, lag: 0, trouble: None };
        let (counts, heads) = (Counts::default(), Heads::default());
        let info = ObserverInfo { status, counts, voters: anchor.voters.clone(), heads };
        Self { links, info: Mutex::new(info) }
    }

    /// How far this node has come in the space of this name.
    pub(super) fn status(&self, name: &str) -> ObserverStatus {
        let info = self.info();
        let trouble = info.status.trouble.map(|trouble| {
            let why = match trouble {
                Trouble::Removed => return REMOVED.to_owned(),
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
            format!("{why}: `synod space leave {name}`, and join again by a new ticket")
        });
        ObserverStatus {
            age: info.age(),
            lag: info.status.lag,
            trouble,
            counts: info.counts,
            voters: info.voters.clone(),
        }
    }

    /// Asks a voter for the index up to which writes are acknowledged. `None` if no voter answers.
    pub(super) async fn acknowledged_index(&self, space: [u8; 32]) -> Option<u64> {
        let voters = self.info().voters.clone();
        let connected = voters.into_iter().filter(|peer| self.links.is_connected(peer));
        let deadline = tokio::time::Instant::now() + READ_TIMEOUT;
        for peer in connected {
            let (sender, answer) = oneshot::channel();
            let done = Box::new(move |fetched| drop(sender.send(fetched)));
            self.links.ask(&peer, space, Request::Index, done);
            let answer = tokio::time::timeout_at(deadline, answer).await.ok()?;
            if let Ok(Fetched::Answer(Answer::Index(index))) = answer {
                return Some(index);
            }
        }
        None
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

/// For how long this node has heard no leader; none if it hears one. For an observer, the age of its state.
pub(super) fn leaderless_for(
    shared: &Shared,
    observer: Option<&ObserverShared>,
) -> Option<Duration> {
    match observer {
        Some(observer) => Some(observer.info().age()),
        None => shared.leaderless_for(),
    }
}
