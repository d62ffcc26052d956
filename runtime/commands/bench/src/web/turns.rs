//! Measures several services under the same load. All warm up first and then take turns, so that neither a cold start nor a change
//! of the machine's speed favours one.

use crate::latency::{Latencies, Load};
use crate::machine::family_time;
use crate::report::Report;
use std::time::{Duration, Instant};
use synod_cli::Failure;

/// How often each service is measured.
pub(super) const TURNS: u32 = 4;
/// For how many turns each warms up.
const WARM_UP_TURNS: u32 = 2;

/// What the turns of one service add up to.
#[derive(Default)]
pub(super) struct Turned {
    latencies: Latencies,
    time: Duration,
    /// The processor time of the service.
    busy: Duration,
}

impl Turned {
    /// Requests a second.
    pub(super) fn rate(&self) -> f64 {
        self.latencies.count() as f64 / self.time.as_secs_f64()
    }

    /// Reports the rate, the 99th percentile, and the processor time of a request.
    pub(super) fn report(
        &mut self,
        what: &str,
        [rate, each]: [&str; 2],
        report: &mut Report,
    ) -> Result<(), Failure> {
        report.figure(what, self.rate(), rate)?;
        report.figure(&format!("  p99, {what}"), self.latencies.quantile(0.99) / 1e3, "ms")?;
        let busy = self.busy.as_secs_f64() / self.latencies.count() as f64 * 1e6;
        report.figure(&format!("  processor time, {what}"), busy, each)
    }
}

/// Gives each service its turns. `pids` returns its processes, whose children count too.
pub(super) async fn in_turns<S>(
    services: &[S],
    pids: impl Fn(&S) -> &[u32],
    turn: impl AsyncFn(&S) -> Result<Load, Failure>,
) -> Result<Vec<Turned>, Failure> {
    let mut all: Vec<Turned> = services.iter().map(|_| Turned::default()).collect();
    for round in 0..WARM_UP_TURNS + TURNS {
        for (service, turned) in services.iter().zip(&mut all) {
            let (before, start) = (family_time(pids(service)), Instant::now());
            let load = turn(service).await?;
            if round >= WARM_UP_TURNS {
                turned.time += start.elapsed();
                turned.busy += family_time(pids(service)).saturating_sub(before);
                turned.latencies.append(load.latencies);
            }
        }
    }
    Ok(all)
}
