//! Measures the disk of the data folder, for the forecast of when it will be full.

use super::Spaces;
use parking_lot::Mutex;
use std::time::Instant;
use synod_core::disk_forecast::{Forecast, Growth, Sample};
use synod_core::log::disk::Disk;
use synod_core::time::Time;
use synod_store::FsDisk;

/// The samples since the node started.
pub(super) struct DiskHistory {
    origin: Instant,
    growth: Mutex<Growth>,
}

impl DiskHistory {
    pub(super) fn new() -> Self {
        Self { origin: Instant::now(), growth: Mutex::default() }
    }
}

impl Spaces {
    /// Called at regular intervals.
    pub(crate) fn sample_disk(&self) {
        let Ok(free) = FsDisk::new(self.folder.root()).free_space() else { return };
        let logs = self.all().values().map(|it| it.retention().log_bytes()).sum();
        let at = Time::ZERO + self.disk.origin.elapsed();
        self.disk.growth.lock().add(Sample { at, free, logs });
    }

    /// Says when writes will be refused for lack of room, if the disk fills steadily.
    pub(crate) fn disk_forecast(&self) -> Option<Forecast> {
        self.disk.growth.lock().forecast(self.opener.min_free)
    }
}
