//! Writing the log: everything that has queued is written with a single `fdatasync`.

use super::OrderInput;
use crate::availability::Unavailable;
use crate::fatal::fatal;
use crate::high_water::{HighWater, end_of};
use crate::mailbox::Receiver;
use crate::proposal::Ended;
use crate::replace_file::replace_file;
use crate::shared::Shared;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_core::log::disk::Why;
use synod_core::log::{self, AppendError, Log, SyncError};
use synod_core::member::{Input, state_to_log, to_log};
use synod_core::order::Persist;
use synod_core::retention::is_segment_due;
use synod_store::FsDisk;

/// The number of written bytes after which the free space of the disk is checked: a quarter of what is kept free,
/// within these bounds.
const MIN_DISK_CHECK_BYTES: u64 = 256 << 10;
const MAX_DISK_CHECK_BYTES: u64 = 4 << 20;
/// How long to wait before a write is retried that found the disk full.
const FULL_RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// How long a proposal waits for a full disk until its outcome is reported as unknown.
const FULL_TIMEOUT: Duration = Duration::from_secs(5);

/// The file in a space's folder with the last Raft index of the log, in decimal, when it was last closed properly.
const CLOSED: &str = "closed";

/// Returns the last Raft index that a space's log must contain; 0 if it was never closed properly.
pub fn closed_index(folder: &Path) -> u64 {
    let text = std::fs::read_to_string(folder.join(CLOSED)).unwrap_or_default();
    text.trim().parse().unwrap_or(0)
}

/// The log of a space on this node's disk.
pub(crate) struct LogWriter {
    pub(crate) log: Log<FsDisk>,
    shared: Arc<Shared>,
    /// The number of bytes written since the free space was last checked.
    unchecked_bytes: usize,
    /// The name of the segment that was written last, and its inode.
    segment: Option<(PathBuf, u64)>,
    high_water: Option<HighWater>,
}

impl LogWriter {
    pub(crate) fn new(log: Log<FsDisk>, shared: Arc<Shared>) -> Self {
        shared.check_disk();
        shared.set_log_bytes(log.bytes());
        let mut writer = Self { log, shared, unchecked_bytes: 0, segment: None, high_water: None };
        writer.note_segment();
        writer
    }

    fn inode(&self, segment: &Path) -> Result<u64, Why> {
        self.shared.disk().inode(&Path::new("log").join(segment)).map_err(|e| e.why)
    }

    /// The noted segment, if the log still ends in it.
    fn last_segment(&self) -> Option<&(PathBuf, u64)> {
        let last = self.log.segments().next_back()?;
        self.segment.as_ref().filter(|(name, _)| *name == last.file)
    }

    fn note_segment(&mut self) {
        if self.last_segment().is_none() {
            let name = self.log.reader().files().pop().map(|last| last.file);
            self.segment = name.and_then(|name| self.inode(&name).ok().map(|inode| (name, inode)));
        }
    }

    /// A sole member has no vote that could mislead others. A mark that cannot be written stays lower, which is still true.
    fn raise_high_water(&mut self) {
        if let Some(mark) = &self.high_water {
            drop(mark.raise(&end_of(&self.log)));
        } else if self.shared.membership().members().len() > 1 {
            self.high_water = HighWater::create(self.shared.disk().root(), &end_of(&self.log)).ok();
        }
    }

    /// Says so if the open segment is no longer the file of its name. Writes to it would succeed, and be gone at the
    /// next start.
    fn why_displaced(&self) -> Option<String> {
        let (name, inode) = self.last_segment()?;
        let is_displaced =
            self.inode(name).map_or_else(|why| why == Why::NotFound, |found| found != *inode);
        is_displaced.then(|| {
            format!(
                "{} was removed or replaced while the node ran, so nothing is written; reads go on. If no other node \
                 has the space, save its facts (`synod facts --local`). Then start the node again",
                self.shared.disk().root().join("log").join(name).display()
            )
        })
    }

    /// Closes the log, and records its end, so that it is noticed if the log is shorter when it is opened again.
    pub(crate) fn close(self, disk: &FsDisk) {
        let last = self.log.last().index;
        if let Err(e) = self.log.close() {
            return tracing::error!("the log was not closed cleanly: {e}");
        }
        if let Err(e) = replace_file(disk, CLOSED, last.to_string().as_bytes()) {
            tracing::warn!("the clean close of the log cannot be recorded: {e}");
        }
    }

    /// Appends to the log, without syncing it. Returns false if the space is being closed.
    pub(crate) fn append(&mut self, persist: Persist, inputs: &mut Receiver<OrderInput>) -> bool {
        let entries: Vec<log::Entry> = persist.entries.into_iter().map(to_log).collect();
        let hard_state = persist.hard_state.map(state_to_log);
        self.unchecked_bytes += entries.iter().map(|entry| entry.data.len() + 32).sum::<usize>();
        let mut result = self.log.append(&entries, hard_state);
        if let Err(AppendError::PendingFull { .. }) = result {
            if !self.sync(inputs) {
                return false;
            }
            result = self.log.append(&entries, hard_state);
        }
        if let Err(e) = result {
            fatal(&format!("cannot append Raft's entries to the log: {e}"));
        }
        true
    }

    /// Syncs the log. Waits while the disk is full or the file is not in its place, because nothing of this was
    /// acknowledged. Ends the process if `fdatasync` fails, because it is then unknown what is on disk. Returns false if
    /// the space is closed while it waits. `inputs` are those of the calling thread: requests that need no disk are
    /// answered meanwhile.
    pub(crate) fn sync(&mut self, inputs: &mut Receiver<OrderInput>) -> bool {
        let started = Instant::now();
        self.shared.begin_write(started);
        loop {
            let why = match self.why_displaced() {
                Some(why) => why,
                None => match self.log.sync() {
                    Ok(()) => break,
                    Err(SyncError::Full(e)) => {
                        format!("the disk is full: {e}; make room; reads go on")
                    }
                    Err(SyncError::Failed(e)) => fatal(&e.to_string()),
                },
            };
            self.shared.block(why.clone());
            if self.shared.is_closing() {
                tracing::error!("the space is closed, and its last writes were not stored: {why}");
                return false;
            }
            self.answer_while_full(inputs, &why);
            if started.elapsed() >= FULL_TIMEOUT {
                self.shared.end_proposals(&Unavailable::DiskFull(why));
            }
            std::thread::sleep(FULL_RETRY_INTERVAL);
        }
        self.note_segment();
        self.raise_high_water();
        self.shared.unblock();
        let log_bytes = self.log.bytes();
        self.shared.set_log_bytes(log_bytes);
        let last = self.log.segments().next_back();
        if last.is_some_and(|it| is_segment_due(it.bytes, log_bytes)) {
            self.log.roll();
        }
        let due = (self.shared.min_free() / 4).clamp(MIN_DISK_CHECK_BYTES, MAX_DISK_CHECK_BYTES);
        if self.unchecked_bytes as u64 >= due || self.shared.is_full() {
            self.unchecked_bytes = 0;
            self.shared.check_disk();
        }
        true
    }

    /// Refuses queued proposals, which are in no log yet, and serves readers of the log.
    fn answer_while_full(&self, inputs: &mut Receiver<OrderInput>, why: &str) {
        inputs.filter_queued(|input| {
            match input {
                OrderInput::Member(Input::Propose(_, pending)) => {
                    pending.end(Ended::NotProposed(Unavailable::DiskFull(why.to_owned()).into()));
                }
                OrderInput::Reader(reply) => drop(reply.send(self.log.reader())),
                // The space cannot be recovered here.
                OrderInput::LogEnd(_) => {}
                OrderInput::Recover(_, reply) => drop(reply.send(Err(why.to_owned()))),
                input => return Some(input),
            }
            None
        });
    }
}
