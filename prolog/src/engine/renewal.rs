//! When an engine asks to be replaced by a new one.

use super::descriptors::Left;
use crate::frame::Renewal;
use std::time::Duration;

/// Handlers whose mean time is computed together.
const WINDOW: u32 = 2_000;
/// Handlers faster than this are never slow, in microseconds.
const SLOW_MICROS: u64 = 200;

/// Decides whether the engine is to be renewed.
#[derive(Debug, Default)]
pub(crate) struct RenewalPolicy {
    /// A reason that only the machine knows.
    pub(crate) of_machine: Option<Renewal>,
    /// The resident bytes before the first batch.
    pub(super) fresh_memory: Option<u64>,
    /// The mean microseconds of a handler in the best window, and in the last one.
    best: Option<u64>,
    last: Option<u64>,
    time: Duration,
    handlers: u32,
    has_asked: bool,
}

impl RenewalPolicy {
    /// Adds the processor time that some handlers have taken.
    pub(super) fn record(&mut self, handlers: u32, time: Duration) {
        self.handlers += handlers;
        self.time += time;
        if self.handlers >= WINDOW {
            let micros = u64::try_from(self.time.as_micros()).unwrap_or(u64::MAX);
            let mean = micros / u64::from(self.handlers);
            self.best = Some(self.best.map_or(mean, |best| best.min(mean)));
            self.last = Some(mean);
            (self.handlers, self.time) = (0, Duration::ZERO);
        }
    }

    /// Returns the first reason to renew the engine, and none after that.
    pub(super) fn reason(&mut self, excess_memory: Option<u64>, files: Left) -> Option<Renewal> {
        if self.has_asked {
            return None;
        }
        let why = if let Some(bytes) = excess_memory {
            Some(Renewal::Memory { bytes })
        } else if let Left::Half(open) = files {
            Some(Renewal::Files { open })
        } else if self.of_machine.is_some() {
            self.of_machine.take()
        } else {
            match (self.best, self.last) {
                (Some(best), Some(last)) if last > SLOW_MICROS && last > 2 * best => {
                    Some(Renewal::Slow { best, last })
                }
                _ => None,
            }
        };
        self.has_asked = why.is_some();
        why
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn handlers_twice_as_slow_as_they_were_are_a_reason_to_renew_once() {
        let mut policy = RenewalPolicy::default();
        let mut window = |micros: u64| {
            policy.record(WINDOW, Duration::from_micros(micros) * WINDOW);
            policy.reason(None, Left::Enough)
        };
        assert_eq!(window(300), None);
        assert_eq!(window(120), None);
        assert_eq!(window(230), None);
        assert_eq!(window(500), Some(Renewal::Slow { best: 120, last: 500 }));
        assert_eq!(window(900), None);
        let heavy = RenewalPolicy::default().reason(Some(9), Left::Enough);
        assert_eq!(heavy, Some(Renewal::Memory { bytes: 9 }));
        let mut policy = RenewalPolicy::default();
        assert_eq!(policy.reason(None, Left::Half(140)), Some(Renewal::Files { open: 140 }));
        assert_eq!(policy.reason(None, Left::Half(150)), None);
    }
}
