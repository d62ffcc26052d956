//! A file with a bound on how many of a tunnel's datagrams wait for their space. A node that is killed cannot count what it
//! loses, so the next start reads the count there. The bound is coarse, so that the file is rarely written.

use std::path::PathBuf;
use std::time::{Duration, Instant};
use tokio::task::spawn_blocking;

const MIN_BOUND: usize = 16;
/// For how long a bound is kept that is higher than needed.
const KEEP_TIME: Duration = Duration::from_secs(1);

pub(super) struct Unordered {
    path: PathBuf,
    bound: usize,
    /// When that bound was last needed.
    needed: Instant,
}

impl Unordered {
    /// Also returns the bound that a killed node has left.
    pub(super) fn open(path: PathBuf) -> (Self, Option<usize>) {
        let left = std::fs::read_to_string(&path).ok().and_then(|it| it.trim().parse().ok());
        (Self { path, bound: left.unwrap_or(0), needed: Instant::now() }, left)
    }

    /// Follows the number of waiting datagrams.
    pub(super) async fn follow(&mut self, waiting: usize) {
        let bound = if waiting == 0 { 0 } else { (2 * waiting).next_power_of_two().max(MIN_BOUND) };
        if bound >= self.bound {
            self.needed = Instant::now();
        }
        if bound > self.bound || self.needed.elapsed() >= KEEP_TIME {
            self.set(bound).await;
        }
    }

    /// Stores a bound. It is not synced: it has to outlast the process, and the datagrams must not wait for it.
    pub(super) async fn set(&mut self, bound: usize) {
        (self.bound, self.needed) = (bound, Instant::now());
        let path = self.path.clone();
        let stored = spawn_blocking(move || {
            if bound == 0 {
                return std::fs::remove_file(path);
            }
            let new = path.with_extension("unordered-new");
            path.parent()
                .map(synod_store::folder::make)
                .transpose()
                .map_err(std::io::Error::other)?;
            std::fs::write(&new, format!("{bound}\n")).and_then(|()| std::fs::rename(new, path))
        });
        if let Ok(Err(e)) = stored.await {
            tracing::debug!("{}: {e}", self.path.display());
        }
    }
}
