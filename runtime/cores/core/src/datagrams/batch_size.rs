//! How large the next command of a tunnel may be.
//!
//! A command that is not applied within seconds is sent again, and later counts as unknown. On a slow link, the copies of a
//! large one would hold up those behind it. So the first command is small, and each further one has the size that the last
//! has shown the link to carry in time. The caller reports how long each command has taken.

use super::publisher::MAX_BATCH_BYTES;
use std::time::Duration;

/// The time that a command should take. It is sent again after three seconds.
const TARGET: Duration = Duration::from_millis(1500);
/// The first and least size. Smaller commands would not come sooner over a distant link.
const MIN_BYTES: usize = 64 << 10;

/// The size for [`super::Publisher::give`].
#[derive(Clone, Copy, Debug)]
pub struct BatchSize(usize);

impl Default for BatchSize {
    fn default() -> Self {
        Self(MIN_BYTES)
    }
}

impl BatchSize {
    /// Returns it in bytes.
    pub fn bytes(self) -> usize {
        self.0
    }

    /// Notes the time from the proposal of a command of this [size](super::Batch::size) to its end.
    pub fn observe(&mut self, size: usize, took: Duration) {
        let carried = size as u128 * TARGET.as_micros() / took.as_micros().max(1);
        let carried = carried.clamp(MIN_BYTES as u128, MAX_BATCH_BYTES as u128) as usize;
        // A small command that was in time says nothing against larger ones.
        self.0 = if took > TARGET { carried } else { carried.max(self.0) };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The times of ten full commands over a link with a rate in bytes a second, and a delay.
    fn times(size: &mut BatchSize, rate: u64, delay_ms: u64) -> Vec<u64> {
        let next = |_| {
            let millis = delay_ms + size.bytes() as u64 * 1000 / rate;
            size.observe(size.bytes(), Duration::from_millis(millis));
            millis
        };
        (0..10).map(next).collect()
    }

    #[test]
    fn commands_grow_to_the_limit_unless_they_would_be_sent_again() {
        for (rate, delay_ms) in [(100_000_000, 2), (10_000_000, 300)] {
            let mut size = BatchSize::default();
            times(&mut size, rate, delay_ms);
            size.observe(10, Duration::from_millis(delay_ms));
            assert_eq!(size.bytes(), MAX_BATCH_BYTES);
            assert!(times(&mut size, 125_000, delay_ms)[1..].iter().all(|it| *it < 2000));
        }
        assert!(times(&mut BatchSize::default(), 125_000, 20).iter().all(|it| *it < 2000));
    }
}
