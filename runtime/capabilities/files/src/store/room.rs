//! The limits of a store, and how much of the disk it takes.

use super::{disk_error, make_folder};
use crate::types::Limits;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use synod_api::{Code, ErrorBody, error};
use synod_cli::table::bytes;
use synod_store::folder::replace_file;

/// What stays free beyond `--min-free`, so that the log can go on when the store has filled the disk.
const HEADROOM_BYTES: u64 = 32 << 20;

#[derive(Serialize, Deserialize)]
struct Settings {
    limits: Limits,
}

#[derive(Debug, Default)]
pub(crate) struct Room {
    root: PathBuf,
    rate: AtomicU64,
    disk: AtomicU64,
    used: AtomicU64,
    /// The node's `--min-free`.
    pub(crate) min_free: AtomicU64,
    /// Held while the file is written.
    changing: Mutex<()>,
}

impl Room {
    pub(super) fn new(root: &Path) -> Self {
        Self { root: root.to_owned(), ..Self::default() }
    }

    /// Reads the limits, and checks the version.
    pub(super) fn load(&self) -> Result<(), ErrorBody> {
        let path = self.root.join("store.json");
        let json = match std::fs::read(&path) {
            Err(e) if e.kind() == ErrorKind::NotFound => return Ok(()),
            read => read.map_err(|e| disk_error(&path, &e))?,
        };
        let Ok(Settings { limits }) = synod_store::json::decode(&json) else {
            let what = "is damaged, or of another format: use the Synod that wrote it, or move its folder away";
            return Err(error(Code::Damaged, format!("{} {what}", path.display())));
        };
        self.apply(limits);
        Ok(())
    }

    fn apply(&self, limits: Limits) {
        self.rate.store(limits.rate, Relaxed);
        self.disk.store(limits.disk, Relaxed);
    }

    pub(crate) fn limits(&self) -> Limits {
        Limits { rate: self.rate.load(Relaxed), disk: self.disk.load(Relaxed) }
    }

    /// Changes the limits, and writes them. Blocks.
    pub(crate) fn change(&self, change: impl FnOnce(&mut Limits)) -> Result<(), ErrorBody> {
        let _changing = self.changing.lock();
        let (mut limits, path) = (self.limits(), self.root.join("store.json"));
        change(&mut limits);
        let json = synod_store::json::encode(&Settings { limits }).unwrap_or_default();
        let written = make_folder(&self.root).and_then(|()| replace_file(&path, &json));
        written.map_err(|e| disk_error(&path, &e))?;
        self.apply(limits);
        Ok(())
    }

    pub(crate) fn used(&self) -> u64 {
        self.used.load(Relaxed)
    }

    /// Checks that there is room for more bytes. Blocks.
    pub(crate) fn check(&self, more: u64) -> Result<(), ErrorBody> {
        let (limit, used) = (self.disk.load(Relaxed), self.used());
        if limit > 0 && used.saturating_add(more) > limit {
            let (more, used, limit) = (bytes(more), bytes(used), bytes(limit));
            let how = "raise the limit with `synod file serve --disk`, or use `synod file rm`";
            let why =
                format!("{more} more do not fit: files take {used}, and the limit is {limit}");
            return Err(error(Code::Full, format!("{why}; {how}")));
        }
        let disk = self.root.parent().unwrap_or(&self.root);
        let stat = rustix::fs::statvfs(disk).map_err(|e| disk_error(disk, &e.into()))?;
        let free = stat.f_bavail.saturating_mul(stat.f_frsize);
        let kept = self.min_free.load(Relaxed).saturating_add(HEADROOM_BYTES);
        if free < kept.saturating_add(more) {
            let (more, free, kept) = (bytes(more), bytes(free), bytes(kept));
            let why = format!(
                "{more} more do not fit: {free} are free, and {kept} are reserved for the log"
            );
            return Err(error(Code::Full, format!("the disk is full: {why}; make room")));
        }
        Ok(())
    }

    pub(super) fn add(&self, bytes: u64) {
        self.used.fetch_add(bytes, Relaxed);
    }

    pub(super) fn give_back(&self, bytes: u64) {
        self.used.fetch_sub(bytes, Relaxed);
    }
}
