//! The address book and its file. The book changes with every connection, so it is written after a delay and on another
//! thread. Whoever [edits](StoredBook::edit) it says how urgent the change is, and the owner calls
//! [`StoredBook::save_if_due`] by [`StoredBook::due`], and [`StoredBook::close`] at the end.

use super::Swarm;
use crate::book::Book;
use crate::files;
use libp2p::PeerId;
use std::collections::BTreeSet;
use std::ops::Deref;
use std::path::PathBuf;
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// How often a changed address book is written.
const SAVE_INTERVAL: Duration = Duration::from_secs(10);
/// How soon it is written after a new peer or address, so that a killed node finds its peers again.
const SAVE_DELAY: Duration = Duration::from_millis(500);

pub(super) struct StoredBook {
    book: Book,
    /// The peers that the user added, for which the limits on connections do not hold.
    exempt: BTreeSet<PeerId>,
    is_unsaved: bool,
    save_at: Instant,
    saving: Option<tokio::task::JoinHandle<()>>,
    folder: PathBuf,
    /// See [`Bridge::changes`](crate::Bridge::changes).
    changes: watch::Sender<()>,
}

impl StoredBook {
    pub(super) fn new(
        book: Book,
        folder: PathBuf,
        changes: watch::Sender<()>,
        now: Instant,
    ) -> Self {
        let (exempt, save_at) = (BTreeSet::new(), now + SAVE_INTERVAL);
        Self { book, exempt, is_unsaved: false, save_at, saving: None, folder, changes }
    }

    pub(super) fn edit(&mut self) -> &mut Book {
        &mut self.book
    }

    /// Has the book written at the next regular time.
    pub(super) fn save_later(&mut self) {
        self.is_unsaved = true;
    }

    pub(super) fn save_soon(&mut self, swarm: &mut Swarm) {
        self.exempt_wanted(swarm);
        self.is_unsaved = true;
        self.save_at = self.save_at.min(Instant::now() + SAVE_DELAY);
    }

    /// Exempts the peers that the user added from the limits on connections.
    pub(super) fn exempt_wanted(&mut self, swarm: &mut Swarm) {
        let wanted = self.book.peers.iter().filter(|(_, known)| known.wanted);
        let wanted: BTreeSet<PeerId> = wanted.map(|(peer, _)| *peer).collect();
        let limits = &mut swarm.behaviour_mut().limits;
        wanted.difference(&self.exempt).for_each(|peer| limits.bypass_peer_id(peer));
        self.exempt.difference(&wanted).for_each(|peer| limits.remove_peer_id(peer));
        if self.exempt != wanted {
            self.changes.send_replace(());
        }
        self.exempt = wanted;
    }

    pub(super) fn is_wanted(&self, peer: &PeerId) -> bool {
        self.book.peers.get(peer).is_some_and(|known| known.wanted)
    }

    pub(super) fn due(&self) -> Option<Instant> {
        self.is_unsaved.then_some(self.save_at)
    }

    /// Writes the address book on another thread, unless that still writes an earlier state.
    pub(super) fn save_if_due(&mut self, now: Instant) {
        if self.due().is_none_or(|at| at > now) {
            return;
        }
        self.save_at = now + SAVE_INTERVAL;
        if self.saving.as_ref().is_some_and(|saving| !saving.is_finished()) {
            return;
        }
        self.is_unsaved = false;
        let (folder, book) = (self.folder.clone(), self.book.clone());
        self.saving = Some(tokio::task::spawn_blocking(move || save(&folder, &book)));
    }

    /// Writes the book for the last time.
    pub(super) async fn close(mut self) {
        if let Some(saving) = self.saving.take() {
            let _ = saving.await;
        }
        save(&self.folder, &self.book);
    }
}

impl Deref for StoredBook {
    type Target = Book;

    fn deref(&self) -> &Book {
        &self.book
    }
}

fn save(folder: &std::path::Path, book: &Book) {
    if let Err(error) = files::write_book(folder, book) {
        let path = folder.join(files::BOOK_FILE);
        tracing::warn!("{}: {error}: the address book is not saved", path.display());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_change_is_written_when_it_is_due_and_not_before() {
        let (folder, now) = (tempfile::tempdir().unwrap(), Instant::now());
        let book = files::read_book(folder.path()).unwrap();
        let mut book = StoredBook::new(book, folder.path().into(), watch::Sender::default(), now);
        assert_eq!(book.due(), None);
        book.save_later();
        book.save_if_due(now);
        assert_eq!(book.due(), Some(now + SAVE_INTERVAL));
        book.save_if_due(now + SAVE_INTERVAL);
        assert_eq!(book.due(), None);
        book.saving.take().unwrap().await.unwrap();
        assert!(folder.path().join(files::BOOK_FILE).exists());
    }
}
