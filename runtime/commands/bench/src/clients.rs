//! Many clients at once, each of which makes one request at a time.

use super::latency::{Latencies, Load};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Instant;
use synod_cli::Failure;
use tokio::task::JoinSet;

/// One client's part of the requests.
pub(crate) struct Turns {
    left: Arc<AtomicU64>,
    latencies: Latencies,
}

impl Turns {
    /// Takes the number of a request, unless all are taken.
    pub(crate) fn take(&self) -> Option<u64> {
        self.left.try_update(Relaxed, Relaxed, |left| left.checked_sub(1)).ok()
    }

    /// Makes a request, which counts for the latencies and the rate.
    pub(crate) async fn timed<T>(&mut self, request: impl Future<Output = T>) -> T {
        let start = Instant::now();
        let answer = request.await;
        self.latencies.add(start.elapsed());
        answer
    }
}

/// Has clients share up to `count` requests. Each gets its number and its turns, and hands those back.
pub(crate) async fn at_once<F: Future<Output = Result<Turns, Failure>> + Send + 'static>(
    clients: usize,
    count: u64,
    client: impl Fn(usize, Turns) -> F,
) -> Result<Load, Failure> {
    let (left, start) = (Arc::new(AtomicU64::new(count)), Instant::now());
    let turns = || Turns { left: Arc::clone(&left), latencies: Latencies::default() };
    let mut running: JoinSet<_> = (0..clients).map(|n| client(n, turns())).collect();
    let mut latencies = Latencies::default();
    while let Some(ended) = running.join_next().await {
        latencies.append(ended.map_err(Failure::of)??.latencies);
    }
    Ok(Load { rate: latencies.count() as f64 / start.elapsed().as_secs_f64(), latencies })
}
