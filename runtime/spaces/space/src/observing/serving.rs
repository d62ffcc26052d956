//! What members and observers provide for other observers.
//!
//! An observer asks for the entries after a position, and a voter signs the position that they lead to. That needs the
//! chain there, so [`LogServer`] remembers the positions that it has served. The caller checks who asks, and signs.

use super::super::apply_thread::ApplyInput;
use super::super::order_thread::OrderInput;
use super::super::{Reading, ReceivedSnapshot};
use super::{Fetched, ObserverShared};
use crate::links::{Answered, FetchedSnapshot};
use crate::mailbox::Sender;
use crate::scrub::Scrubber;
use crate::shared::Shared;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use synod_core::apply::Chain;
use synod_core::group::observer::{Found, Piece, Places};
use synod_core::group::{Head, Place};
use synod_core::log::{Position, Reader};
use synod_store::FsDisk;
use synod_store::snapshots::{SnapshotError, Snapshots};
use tokio::sync::oneshot;

/// The entries after a log position.
#[derive(Debug)]
pub enum ServedEntries {
    /// Found by a voter, which has to sign a head for the position that they lead to.
    ToSign(Found),
    /// Found by an observer, with the head of a voter.
    Signed(Piece),
    /// This node cannot serve them.
    Nothing,
}

/// Serves a space's log and snapshots to observers.
pub struct LogServer {
    name: String,
    id: [u8; 32],
    shared: Arc<Shared>,
    snapshots: Arc<Snapshots>,
    scrubber: Arc<Scrubber>,
    order: Sender<OrderInput>,
    apply: Sender<ApplyInput>,
    observer: Option<Arc<ObserverShared>>,
    /// Log positions at which the chain is known.
    places: Mutex<Places>,
}

impl LogServer {
    pub(crate) fn new(
        (name, id): (String, [u8; 32]),
        shared: Arc<Shared>,
        snapshots: Arc<Snapshots>,
        scrubber: Arc<Scrubber>,
        (order, apply): (Sender<OrderInput>, Sender<ApplyInput>),
        observer: Option<Arc<ObserverShared>>,
    ) -> Self {
        let places = Mutex::default();
        Self { name, id, shared, snapshots, scrubber, order, apply, observer, places }
    }

    /// Whether this node can sign heads: it is a voter, and serves the newest reads.
    pub fn can_sign(&self) -> bool {
        let is_served = self.shared.restrictions().check_reads(Reading::Newest).is_ok();
        self.observer.is_none() && self.shared.is_voter() && is_served
    }

    /// Returns the log position of the state.
    pub async fn place(&self) -> Option<Place> {
        let (reply, place) = oneshot::channel();
        self.apply.send(ApplyInput::Place(reply)).ok()?;
        place.await.ok()
    }

    /// Returns a reader of the log.
    pub async fn reader(&self) -> Option<Reader<FsDisk>> {
        let (reply, reader) = oneshot::channel();
        self.order.send(OrderInput::Reader(reply)).ok()?;
        reader.await.ok()
    }

    /// Finds the entries after `before`, for an observer that has this chain there.
    pub fn entries_after(
        self: &Arc<Self>,
        before: u64,
        chain: [u8; 32],
    ) -> BoxFuture<'_, Option<ServedEntries>> {
        Box::pin(async move {
            if self.observer.is_none() && !self.can_sign() {
                return Some(ServedEntries::Nothing);
            }
            // Before the reader, which then contains all entries up to this position.
            let last = self.place().await?;
            let (reader, server) = (self.reader().await?, Arc::clone(self));
            let found = tokio::task::spawn_blocking(move || match &server.observer {
                Some(observer) => {
                    let heads = observer.info().heads.clone();
                    let found = heads.find(&reader, before).map_err(|e| e.to_string())?;
                    Ok(found.map_or(ServedEntries::Nothing, |(entries, head)| {
                        ServedEntries::Signed(Piece { head, before, entries })
                    }))
                }
                None => server.find(&reader, (before, &chain), &last).map(ServedEntries::ToSign),
            });
            Some(found.await.ok()?.unwrap_or_else(|why: String| {
                tracing::warn!("entries of {} cannot be read for an observer: {why}", self.name);
                ServedEntries::Nothing
            }))
        })
    }

    fn find(
        &self,
        reader: &Reader<FsDisk>,
        (before, chain): (u64, &[u8; 32]),
        last: &Place,
    ) -> Result<Found, String> {
        let places = || self.places.lock();
        let mut known = places().clone();
        let mut others = Vec::new();
        if !known.contains(before) && before < last.at.index {
            others = self.snapshots.places().map_err(|e| e.to_string())?;
            let chain = Chain::of_space(self.id);
            others.push(Place { at: Position::default(), chain });
        }
        let found = known.find(reader, &others, (before, chain), last);
        let found = found.map_err(|e| e.to_string())?;
        if let Found::Entries(_, place) = &found {
            places().note(*place);
        }
        Ok(found)
    }

    /// Returns the newest snapshot and its position, for observers whose next entry is no longer in the log.
    pub fn newest_snapshot(self: &Arc<Self>) -> BoxFuture<'_, Option<(Place, PathBuf)>> {
        Box::pin(async move {
            self.scrubber.verify_snapshot().await.ok()?;
            let (server, newest) = (Arc::clone(self), self.snapshots.newest()?);
            let found = tokio::task::spawn_blocking(move || {
                let places = server.snapshots.places()?;
                let place = places.into_iter().find(|place| place.chain.index == newest.index);
                Ok::<_, SnapshotError>(place.map(|place| (place, newest.path.clone())))
            });
            found.await.ok()?.unwrap_or_else(|e| {
                tracing::warn!("a snapshot cannot be read for an observer: {e}");
                None
            })
        })
    }

    /// Checks whether a received snapshot is at the position of its head. Blocks.
    pub fn check_snapshot(&self, received: ReceivedSnapshot, head: Head) -> Answered {
        let check = || -> io::Result<FetchedSnapshot> {
            let (file, meta) = received.finish()?;
            let at = Position { term: meta.position.term, index: meta.position.index };
            let chain = self.snapshots.chain_of(&file).map_err(io::Error::other);
            match chain {
                Ok(chain) if (Place { at, chain }) == head.place => Ok((file, meta.members)),
                other => {
                    // The node would use it when it starts again.
                    self.snapshots.discard(&file);
                    let why = "its state is not at the position that was signed".to_owned();
                    Err(io::Error::other(other.err().map_or(why, |e| e.to_string())))
                }
            }
        };
        match check() {
            Ok(snapshot) => Fetched::Snapshot(head, snapshot),
            Err(e) => Fetched::Bad(format!("it sent a snapshot that cannot be used: {e}")),
        }
    }
}
