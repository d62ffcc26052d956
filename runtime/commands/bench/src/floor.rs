//! Floors: what the machine takes for the same work without Synod.

use super::latency::Latencies;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use synod_cli::Failure;

const APPEND_BYTES: usize = 256;

/// A file with an `fdatasync` after each append.
pub(crate) struct Appends(File);

impl Appends {
    pub(crate) fn create(folder: &Path) -> Result<Self, Failure> {
        let path = folder.join("floor");
        let file = File::create(&path);
        file.map(Self).map_err(|error| Failure::error(format!("{}: {error}", path.display())))
    }

    /// Measures `count` appends.
    pub(crate) fn run(&mut self, count: u64) -> Result<Latencies, Failure> {
        let mut latencies = Latencies::default();
        for n in 0..count {
            let bytes = [n as u8; APPEND_BYTES];
            let start = Instant::now();
            let done = self.0.write_all(&bytes).and_then(|()| self.0.sync_data());
            done.map_err(|error| Failure::error(format!("fdatasync: {error}")))?;
            latencies.add(start.elapsed());
        }
        Ok(latencies)
    }
}

/// Measures the mean time of a lookup in a `BTreeMap`.
pub(crate) fn lookup(facts: u64, lookups: u64, key: impl Fn(u64, u64) -> u64) -> Duration {
    let map: BTreeMap<u64, Vec<u8>> = (0..facts).map(|n| (n, n.to_be_bytes().to_vec())).collect();
    let start = Instant::now();
    for n in 0..lookups {
        std::hint::black_box(map.get(&std::hint::black_box(key(n, facts))));
    }
    start.elapsed() / u32::try_from(lookups.max(1)).unwrap_or(u32::MAX)
}

/// Measures how long this program takes to print its version.
pub(crate) fn start() -> Result<Duration, Failure> {
    let failed = |error: std::io::Error| Failure::error(format!("this program: {error}"));
    let executable = std::env::current_exe().map_err(failed)?;
    let start = Instant::now();
    let mut version = Command::new(executable);
    version.arg("--version").stdout(Stdio::null()).status().map_err(failed)?;
    Ok(start.elapsed())
}
