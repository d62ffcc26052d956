//! The pause after a snapshot has found the disk full. Members and engines ask for one again and again, and each attempt
//! would take the rest of the room from the log.

use parking_lot::Mutex;
use std::time::{Duration, Instant};

/// How long it lasts at most: the state may have shrunk, or a quota been raised.
const MAX_TIME: Duration = Duration::from_secs(60);
/// How many more free bytes end it.
const MIN_GAIN: u64 = 1 << 20;

#[derive(Debug, Default)]
pub(super) struct Pause(Mutex<Option<Failure>>);

#[derive(Debug)]
struct Failure {
    at: Instant,
    /// The free bytes that were too few.
    free: u64,
    why: String,
}

impl Pause {
    pub(super) fn begin(&self, at: Instant, free: u64, why: String) {
        *self.0.lock() = Some(Failure { at, free, why });
    }

    /// Fails with its reason while it lasts.
    pub(super) fn check(&self, now: Instant, free: u64) -> Result<(), String> {
        let mut last = self.0.lock();
        last.take_if(|last| {
            now >= last.at + MAX_TIME || free.saturating_sub(last.free) >= MIN_GAIN
        });
        last.as_ref().map_or(Ok(()), |last| Err(last.why.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_ends_with_more_room_or_in_time() {
        let (pause, now) = (Pause::default(), Instant::now());
        for (later, free) in [(now, 10 + MIN_GAIN), (now + MAX_TIME, 0)] {
            pause.begin(now, 10, "full".to_owned());
            assert_eq!(pause.check(now + MAX_TIME / 2, 4096), Err("full".to_owned()));
            assert_eq!(pause.check(later, free), Ok(()));
            assert_eq!(pause.check(now, 0), Ok(()));
        }
    }
}
