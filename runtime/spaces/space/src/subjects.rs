//! The subjects of an open space: what is proposed is sealed, and what is published is opened. So the log and the state
//! contain only what is sealed, and agents and clients see only what they have written.
//!
//! The keys are a file of the space's folder, beside the log. A member that has none gets it from another one.

use super::availability::Unavailable;
use super::feed::{Changes, Feed, Published};
use parking_lot::{Mutex, RwLock, RwLockReadGuard};
use std::collections::BTreeSet;
use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::thread;
use synod_core::agenda::has_private_work;
use synod_core::apply::{Change, Effect, State};
use synod_core::command::Command;
use synod_core::kb::{Indicator, Kb};
use synod_core::runs::RunNote;
use synod_core::subject::{
    AnswerKey, DECLARED, Declared, FORGOTTEN, KEYS, KeyId, KeyRing, Opened, SealError, Subjects,
    number_in,
};
use synod_store::files;
use synod_store::folder::replace_file;

/// The subjects of a space.
#[derive(Debug)]
pub struct SpaceSubjects {
    /// The file with the keys.
    file: PathBuf,
    /// Whether the space has subjects: a cheap test.
    is_used: AtomicBool,
    /// How often it has changed which terms name subjects.
    changes: AtomicU64,
    /// How many keys were destroyed since the space was opened.
    destroyed: AtomicU64,
    /// The last index with an event that was left out for lack of the keys; 0 once readers can read it again.
    last_unread: AtomicU64,
    /// Whether the file is older than what is in memory.
    is_stale: AtomicBool,
    /// Held while the file is written.
    writing: Mutex<()>,
    /// Held while this node creates keys.
    pub creating: tokio::sync::Mutex<()>,
    /// Whether a write has waited for the keys in vain.
    pub is_overdue: AtomicBool,
    inner: RwLock<Inner>,
}

#[derive(Debug)]
struct Inner {
    subjects: Arc<Subjects>,
    /// The fingerprint of the keys that the space uses, if it has any.
    expected: Option<u64>,
    /// Derived from the keys when it is needed, since that reads all of them.
    answer_key: OnceLock<Option<AnswerKey>>,
}

impl Inner {
    fn lacks_keys(&self) -> bool {
        !self.subjects.declared.is_empty() && self.awaits_keys()
    }

    fn awaits_keys(&self) -> bool {
        let has = |of| !self.subjects.keys.is_missing() && self.subjects.keys.fingerprint() == of;
        self.expected.is_some_and(|expected| !has(expected))
    }
}

impl SpaceSubjects {
    /// Opens the subjects of a space in this folder.
    pub(super) fn open(folder: &Path, state: &State) -> io::Result<Self> {
        let file = folder.join(files::SUBJECT_KEYS);
        let subjects = match fs::read(&file) {
            Ok(bytes) => Subjects::decode(&bytes).map_err(|e| {
                let text =
                    format!("{}: {e}: put it back from a backup, or move it away", file.display());
                io::Error::new(io::ErrorKind::InvalidData, text)
            })?,
            Err(e) if e.kind() == io::ErrorKind::NotFound => {
                Subjects { declared: Declared::default(), keys: KeyRing::missing() }
            }
            Err(e) => return Err(io::Error::new(e.kind(), format!("{}: {e}", file.display()))),
        };
        let new = Self {
            file,
            is_used: AtomicBool::new(false),
            changes: AtomicU64::new(0),
            destroyed: AtomicU64::new(0),
            last_unread: AtomicU64::new(0),
            is_stale: AtomicBool::new(false),
            writing: Mutex::default(),
            creating: tokio::sync::Mutex::default(),
            is_overdue: AtomicBool::new(false),
            inner: RwLock::new(Inner {
                subjects: Arc::new(subjects),
                expected: None,
                answer_key: OnceLock::new(),
            }),
        };
        new.restart(state.kb());
        // What the node had not done when it was killed. The space is opened on a full disk, too.
        new.flush_or_log();
        Ok(new)
    }

    /// Follows a state that has taken the place of another one.
    pub(super) fn restart(&self, kb: &Kb) {
        let mut inner = self.inner.write();
        let declared = Declared::of(kb);
        let mut is_changed = declared != inner.subjects.declared;
        if is_changed {
            Arc::make_mut(&mut inner.subjects).declared = declared;
            self.changes.fetch_add(1, Ordering::Release);
        }
        let facts = |name| {
            kb.predicate(&Indicator::new(name, 1)).into_iter().flat_map(|p| p.facts_after(None))
        };
        inner.expected = facts(KEYS).find_map(|(_, fact)| number_in(&fact.bytes));
        for id in facts(FORGOTTEN).filter_map(|(_, fact)| number_in(&fact.bytes)) {
            is_changed |= self.destroy(&mut inner, id);
        }
        self.is_stale.fetch_or(is_changed, Ordering::Release);
        self.is_used.store(!inner.subjects.declared.is_empty(), Ordering::Release);
    }

    /// Destroys a key. Returns whether it was there.
    fn destroy(&self, inner: &mut Inner, id: u64) -> bool {
        let was_there = Arc::make_mut(&mut inner.subjects).keys.destroy(KeyId(id));
        inner.answer_key.take();
        self.destroyed.fetch_add(u64::from(was_there), Ordering::Release);
        was_there
    }

    /// Opens a change for its readers, and follows what it says of subjects.
    pub(super) fn publish(&self, change: Change) -> Published {
        let is_about =
            |predicate: &Indicator| matches!(&*predicate.name, DECLARED | KEYS | FORGOTTEN);
        let is_used = self.is_used();
        if !is_used && !change.predicates().any(is_about) {
            return change.into();
        }
        let followed = change.effects.iter().filter(|(_, effect)| match effect {
            Effect::Asserted { predicate, .. } => is_about(predicate),
            Effect::Retracted { predicate, .. } => &*predicate.name == KEYS,
            _ => false,
        });
        let followed: Vec<Effect> = followed.map(|(_, effect)| effect.clone()).collect();
        // What a transaction says when it forgets a subject can still be read.
        let (opened, destroyed) = (self.open_change(change.clone()), self.destroyed());
        if !followed.is_empty() {
            self.follow(&followed);
        }
        let sealed = (opened != change).then(|| (Arc::new(change), destroyed));
        Published::new(Arc::new(opened), sealed)
    }

    /// As [`Feed::changes_after`], without what the log would no longer tell of forgotten subjects. `begun` is the index
    /// at which the reader began to follow the space. Of later changes only events are left out: it needs the
    /// retractions to remove its own copies of the facts.
    pub fn changes_after(
        &self,
        feed: &Feed,
        index: u64,
        max_bytes: usize,
        begun: u64,
    ) -> Option<Changes> {
        Some(self.readable(feed.map_after(index, max_bytes, Published::clone)?, begun))
    }

    pub(super) fn readable(
        &self,
        Changes { changes, to, more }: Changes<Published>,
        begun: u64,
    ) -> Changes {
        let destroyed = self.destroyed();
        let readable = |Published { change, sealed, .. }| {
            let Some((sealed, _)) = sealed.filter(|(_, then)| *then != destroyed) else {
                return change;
            };
            let mut again = Arc::unwrap_or_clone(sealed);
            let lost_events = self.read().subjects.open_writes(&mut again);
            if change.index > begun {
                let is_lost = |n: &u32| lost_events.binary_search(n).is_ok();
                let rests = std::mem::replace(&mut again, Arc::unwrap_or_clone(change)).effects;
                again.effects.retain(|(n, _)| !is_lost(n));
                again.effects.extend(rests.into_iter().filter(|(n, _)| is_lost(n)));
                again.effects.sort_by_key(|(n, _)| *n);
            }
            Arc::new(again)
        };
        Changes { changes: changes.into_iter().map(readable).collect(), to, more }
    }

    /// Opens a change for its readers. Those of the notes of runs open these with [`Subjects::open_change`].
    pub(super) fn open_change(&self, mut change: Change) -> Change {
        let inner = self.read();
        if !inner.subjects.open_writes(&mut change).is_empty() && inner.lacks_keys() {
            self.last_unread.fetch_max(change.index, Ordering::Release);
        }
        change
    }

    /// Whether readers have been kept from an event at or after an index, since this node lacks the keys.
    pub fn has_unread_from(&self, index: u64) -> bool {
        self.last_unread.load(Ordering::Acquire) >= index.max(1)
    }

    /// Called when readers get all events with the keys that have come.
    pub(super) fn clear_unread(&self) {
        self.last_unread.store(0, Ordering::Release);
    }

    fn follow(&self, effects: &[Effect]) {
        let mut inner = self.inner.write();
        let mut is_changed = false;
        for effect in effects {
            if Arc::make_mut(&mut inner.subjects).declared.follow(effect) {
                is_changed = true;
                self.is_used.store(true, Ordering::Release);
                self.changes.fetch_add(1, Ordering::Release);
            }
            let Effect::Asserted { predicate, fact, .. } = effect else {
                // Keys that were lost are given up.
                inner.expected = None;
                continue;
            };
            match &*predicate.name {
                KEYS if inner.expected.is_none() => inner.expected = number_in(fact),
                FORGOTTEN => {
                    is_changed |= number_in(fact).is_some_and(|id| self.destroy(&mut inner, id));
                }
                _ => {}
            }
        }
        self.is_stale.fetch_or(is_changed, Ordering::Release);
    }

    /// Whether [`Self::flush`] has something to do.
    pub fn is_stale(&self) -> bool {
        self.is_stale.load(Ordering::Acquire)
    }

    /// Writes the file anew if a key was destroyed since. Blocks.
    pub fn flush(&self) -> io::Result<()> {
        let _writing = self.writing.lock();
        if !self.is_stale.swap(false, Ordering::AcqRel) {
            return Ok(());
        }
        let subjects = self.get();
        if subjects.keys.is_missing() {
            return Ok(());
        }
        let written = replace(&self.file, &subjects.encode());
        self.is_stale.fetch_or(written.is_err(), Ordering::Release);
        written
    }

    /// As [`Self::flush`], on a thread of its own.
    pub(super) fn flush_soon(self: &Arc<Self>) {
        if self.is_stale() {
            let subjects = Arc::clone(self);
            drop(thread::Builder::new().spawn(move || subjects.flush_or_log()));
        }
    }

    /// As [`Self::flush`]. An error is logged.
    pub fn flush_or_log(&self) {
        if let Err(e) = self.flush() {
            let file = self.file.display();
            tracing::error!("{file}: the key of a forgotten subject is still there: {e}");
        }
    }

    /// Whether any terms name subjects.
    pub fn is_used(&self) -> bool {
        self.is_used.load(Ordering::Acquire)
    }

    /// How often it has changed which terms name subjects.
    pub fn changes(&self) -> u64 {
        self.changes.load(Ordering::Acquire)
    }

    /// How many keys were destroyed since the space was opened. What was opened before that changed may be forgotten.
    pub fn destroyed(&self) -> u64 {
        self.destroyed.load(Ordering::Acquire)
    }

    /// Seals a command. `applied` is an index that the state had reached before this call. `None` if there is nothing to
    /// seal.
    ///
    /// # Errors
    /// If it says something of a subject and cannot be sealed.
    pub fn seal(&self, command: Command, applied: u64) -> Result<Option<Command>, SealError> {
        if !self.is_used() {
            return Ok(None);
        }
        self.read().subjects.seal_command(&command, applied)
    }

    /// Returns the numbers of the keys of all subjects that terms name.
    pub fn named_in(&self, terms: impl Iterator<Item = Vec<u8>>) -> BTreeSet<KeyId> {
        let mut found = BTreeSet::new();
        if self.is_used() {
            let inner = self.read();
            terms.for_each(|term| inner.subjects.find_subjects(&term, &mut found));
        }
        found
    }

    /// Seals a text that was written about these subjects.
    pub fn seal_text(&self, text: &str, about: &BTreeSet<KeyId>) -> String {
        self.read().subjects.seal_text(text, about)
    }

    /// The present key of kept answers, if this node has the keys of subjects.
    pub fn answer_key(&self) -> Option<AnswerKey> {
        let inner = Some(self.read()).filter(|inner| !inner.lacks_keys())?;
        inner.answer_key.get_or_init(|| AnswerKey::of(&inner.subjects.keys)).clone()
    }

    /// Opens what is sealed in a term.
    pub fn open_term(&self, term: &[u8]) -> Opened {
        match self.is_used() || RunNote::is_one(term) {
            true => self.read().subjects.open_event(term),
            false => Opened::Same,
        }
    }

    /// Opens a text that was written about a subject. `None` if that was forgotten.
    pub fn open_text(&self, text: &str) -> Option<String> {
        self.read().subjects.open_text(text)
    }

    /// The keys of all subjects, and which terms name these.
    pub fn get(&self) -> Arc<Subjects> {
        Arc::clone(&self.read().subjects)
    }

    /// As [`Self::get`], unless nothing can be sealed in an entry of the agenda.
    pub fn to_open(&self, entry: &[u8]) -> Option<Arc<Subjects>> {
        (self.is_used() || has_private_work(entry)).then(|| self.get())
    }

    /// Which terms name subjects.
    pub fn declared(&self) -> Declared {
        self.read().subjects.declared.clone()
    }

    /// Returns the keys with these numbers, as far as they are there.
    pub fn keys_of(&self, ids: impl IntoIterator<Item = KeyId>) -> KeyRing {
        self.read().subjects.keys.only(ids)
    }

    /// As [`Self::get`], but without keys that the space has not adopted, and which other members may never get.
    pub fn in_force(&self) -> Arc<Subjects> {
        match self.has_keys() {
            true => self.get(),
            false => Arc::new(Subjects { declared: self.declared(), keys: KeyRing::missing() }),
        }
    }

    /// Whether the space uses keys that this node does not have, if only for the calls of users.
    pub fn awaits_keys(&self) -> bool {
        self.read().awaits_keys()
    }

    /// Whether the space has subjects, and this node not their keys.
    pub fn lacks_keys(&self) -> bool {
        self.read().lacks_keys()
    }

    /// Checks that this node can open the facts of these predicates. Without the keys, they would look forgotten.
    pub fn check_readable<'a>(
        &self,
        predicates: impl IntoIterator<Item = &'a Indicator>,
    ) -> Result<(), Unavailable> {
        let inner = self.read();
        let is_sealed = |predicate| inner.subjects.declared.arguments(predicate).is_some();
        match inner.lacks_keys() && predicates.into_iter().any(is_sealed) {
            true => Err(Unavailable::NoKeys(SealError::NoKeys.to_string())),
            false => Ok(()),
        }
    }

    /// Whether this node has the keys that the space uses.
    pub fn has_keys(&self) -> bool {
        let inner = self.read();
        inner.expected.is_some() && !inner.awaits_keys()
    }

    /// Stores the keys of the space, if it has others or none. Returns whether it uses them now.
    pub(super) fn install(&self, mut keys: KeyRing, kb: &Kb) -> io::Result<bool> {
        let forgotten = kb.predicate(&Indicator::new(FORGOTTEN, 1));
        for (_, fact) in forgotten.into_iter().flat_map(|facts| facts.facts_after(None)) {
            number_in(&fact.bytes).map(|id| keys.destroy(KeyId(id)));
        }
        let mut inner = self.inner.write();
        if inner.expected.is_some_and(|expected| expected != keys.fingerprint()) {
            return Ok(false);
        }
        Arc::make_mut(&mut inner.subjects).keys = keys;
        inner.answer_key.take();
        drop(inner);
        self.is_stale.store(true, Ordering::Release);
        self.flush()?;
        Ok(true)
    }

    fn read(&self) -> RwLockReadGuard<'_, Inner> {
        self.inner.read()
    }
}

/// Replaces a file of secrets, and overwrites what it held: removing a file leaves its content on the disk.
fn replace(file: &Path, bytes: &[u8]) -> io::Result<()> {
    let old = OpenOptions::new().write(true).open(file);
    replace_file(file, bytes)?;
    if let Ok(mut old) = old {
        let len = old.metadata()?.len();
        old.write_all(&vec![0; usize::try_from(len).unwrap_or(0)])?;
        old.sync_data()?;
    }
    Ok(())
}
