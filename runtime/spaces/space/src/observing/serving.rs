//! What members and observers provide for other observers.

use super::super::apply_thread::ApplyInput;
use super::super::order_thread::OrderInput;
use super::super::{Reading, ReceivedSnapshot, Space};
use super::Fetched;
use crate::links::{Answered, FetchedSnapshot};
use futures_util::future::BoxFuture;
use std::io;
use std::path::PathBuf;
use synod_core::apply::{Chain, Membership};
use synod_core::group::observer::{Found, Piece};
use synod_core::group::{Head, Place};
use synod_core::log::{Position, Reader};
use synod_store::FsDisk;
use synod_store::snapshots::SnapshotError;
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

impl Space {
    /// Whether this node can sign heads: it is a voter, and serves the newest reads.
    pub fn can_sign(&self) -> bool {
        let is_served = self.check_reads(Reading::Newest).is_ok();
        !self.is_observed() && self.inner.shared.is_voter() && is_served
    }

    /// Returns the log position of the state.
    pub async fn place(&self) -> Option<Place> {
        let (reply, place) = oneshot::channel();
        self.inner.apply.send(ApplyInput::Place(reply)).ok()?;
        place.await.ok()
    }

    /// Returns the log position of the state, and the membership there.
    pub async fn place_and_members(&self) -> Option<(Place, Membership)> {
        loop {
            let place = self.place().await?;
            let membership = self.read_state(|state| state.membership().clone()).await?;
            if membership.changed_at() <= place.chain.index {
                return Some((place, membership));
            }
        }
    }

    /// Returns a reader of the log.
    pub async fn reader(&self) -> Option<Reader<FsDisk>> {
        let (reply, reader) = oneshot::channel();
        self.inner.order.send(OrderInput::Reader(reply)).ok()?;
        reader.await.ok()
    }

    /// Finds the entries after `before`, for an observer that has this chain there.
    pub fn entries_after(
        &self,
        before: u64,
        chain: [u8; 32],
    ) -> BoxFuture<'_, Option<ServedEntries>> {
        Box::pin(async move {
            if !self.is_observed() && !self.can_sign() {
                return Some(ServedEntries::Nothing);
            }
            // Before the reader, which then contains all entries up to this position.
            let last = self.place().await?;
            let (reader, space) = (self.reader().await?, self.clone());
            let found = tokio::task::spawn_blocking(move || match &space.inner.observer {
                Some(observer) => {
                    let heads = observer.info().heads.clone();
                    let found = heads.find(&reader, before).map_err(|e| e.to_string())?;
                    Ok(found.map_or(ServedEntries::Nothing, |(entries, head)| {
                        ServedEntries::Signed(Piece { head, before, entries })
                    }))
                }
                None => space.find(&reader, (before, &chain), &last).map(ServedEntries::ToSign),
            });
            Some(found.await.ok()?.unwrap_or_else(|why: String| {
                tracing::warn!("entries of {} cannot be read for an observer: {why}", self.name());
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
        let places = || self.inner.places.lock();
        let mut known = places().clone();
        let mut others = Vec::new();
        if !known.contains(before) && before < last.at.index {
            others = self.inner.snapshots.places().map_err(|e| e.to_string())?;
            let chain = Chain::of_space(self.inner.id);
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
    pub fn newest_snapshot(&self) -> BoxFuture<'_, Option<(Place, PathBuf)>> {
        Box::pin(async move {
            self.verify_snapshot().await.ok()?;
            let (space, newest) = (self.clone(), self.inner.snapshots.newest()?);
            let found = tokio::task::spawn_blocking(move || {
                let places = space.inner.snapshots.places()?;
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
            let chain = self.inner.snapshots.chain_of(&file).map_err(io::Error::other);
            match chain {
                Ok(chain) if (Place { at, chain }) == head.place => Ok((file, meta.members)),
                other => {
                    // The node would use it when it starts again.
                    self.inner.snapshots.discard(&file);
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
