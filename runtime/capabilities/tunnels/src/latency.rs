//! A histogram of the times that datagrams spend in this node.

use std::sync::LazyLock;
use synod_api::histogram::Histogram;

/// The buckets are logarithmic: 4 for each doubling, from 1 µs to 17 minutes.
const STEPS: usize = 4;
const DOUBLINGS: usize = 30;

static BOUNDS: LazyLock<Vec<u64>> = LazyLock::new(|| {
    (1..=STEPS * DOUBLINGS).map(|step| (step as f64 / STEPS as f64).exp2().ceil() as u64).collect()
});

/// Returns an empty one. Its quantiles are at most a fifth too high.
pub(super) fn latency() -> Histogram {
    Histogram::new(&BOUNDS)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn quantiles_are_right_to_a_fifth() {
        let latency = latency();
        assert_eq!(latency.quantile(0.5), None);
        for us in 1..=1000 {
            latency.add(Duration::from_micros(us), 1);
        }
        for (part, exact) in [(0.5, 500), (0.99, 990)] {
            let found = latency.quantile(part).unwrap();
            assert!((exact..=exact * 5 / 4).contains(&found), "{found} for {exact}");
        }
        latency.add(Duration::from_secs(1 << 20), 1_000_000);
        assert!(latency.quantile(0.99).unwrap() > 1 << 29);
    }
}
