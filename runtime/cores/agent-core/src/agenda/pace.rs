//! How quickly requests may follow each other: at a stated rate, or at one that is learned from a server's refusals.
//!
//! The learned rate is controlled as a TCP window is. It is cut once for each round of refusals, and grows with each request
//! that is accepted. It takes the refusals of two different requests to learn one, since servers also answer 429 about one
//! locked object. Times are in microseconds.

const SECOND: u64 = 1_000_000;
/// What is left of the rate after a round of refusals.
const DECREASE: f64 = 0.7;
/// What each accepted request adds to the rate, which so grows by a tenth a second.
const INCREASE: f64 = 0.1;
/// The lowest learned rate, in requests a second.
const MIN_RATE: f64 = 1.0 / 60.0;
/// The longest pause that a server can ask of all requests. Each activity still waits for as long as it was told.
const MAX_PAUSE: u64 = 60 * SECOND;
/// For how long after the last refusal, at least, a learned rate holds.
const MEMORY: u64 = 30 * SECOND;
/// How closely the refusals of two requests follow each other if the server limits their rate.
const ROUND: u64 = 5 * SECOND;
/// How late a timer may be. At high rates, the requests that it has delayed catch up.
const TIMER_SLACK: u64 = 2_000;

/// The requests that share a rate.
#[derive(Debug, Default)]
pub struct Pace {
    /// The stated time between two requests.
    interval: u64,
    last_start: Option<u64>,
    /// The second in which the last request began, and how many began in that one and in the one before.
    recent: (u64, u32, u32),
    learned: Option<Learned>,
    /// The last request that was refused, and when the pause ends that any has asked for.
    refused: Option<u64>,
    paused_until: u64,
}

#[derive(Clone, Copy, Debug)]
struct Learned {
    /// Requests a second.
    rate: f64,
    /// When the rate was last cut. Requests from before say nothing about the new rate.
    cut_at: u64,
}

impl Learned {
    fn interval(&self) -> u64 {
        (SECOND as f64 / self.rate) as u64
    }
}

impl Pace {
    /// Returns a pace with at least this time between two requests.
    pub fn new(interval: u64) -> Self {
        Self { interval, ..Self::default() }
    }

    /// Returns when the next request may begin.
    pub fn next_start(&self, now: u64) -> u64 {
        self.last_start.map_or(0, |last| last + self.interval_at(now)).max(self.paused_until)
    }

    /// Notes that a request begins.
    pub fn start(&mut self, now: u64) {
        let slack = if self.interval_at(now) < 5 * TIMER_SLACK { TIMER_SLACK } else { 0 };
        self.last_start = Some(self.next_start(now).clamp(now.saturating_sub(slack), now));
        let (second, (last, count, before)) = (now / SECOND, self.recent);
        self.recent = match second.saturating_sub(last) {
            0 => (last, count.saturating_add(1), before),
            1 => (second, 1, count),
            _ => (second, 1, 0),
        };
    }

    /// Notes that the server has refused a request that began at `began`, and has asked for a pause. All attempts of a request
    /// have the same number.
    pub fn refused(&mut self, request: u64, began: u64, now: u64, pause: u64) {
        let is_second =
            self.refused.is_some_and(|it| it != request) && now < self.paused_until + ROUND;
        self.learned = match self.learned_at(now) {
            Some(it) if began < it.cut_at => Some(it),
            Some(it) => Some(Learned { rate: (it.rate * DECREASE).max(MIN_RATE), cut_at: now }),
            None => {
                let rate = (f64::from(self.recent.1 + self.recent.2) / 2.0).max(1.0);
                is_second.then_some(Learned { rate, cut_at: now })
            }
        };
        self.refused = Some(request);
        self.paused_until = self.paused_until.max(now + pause.min(MAX_PAUSE));
    }

    /// Notes that the server has accepted a request that began at `began`.
    pub fn accepted(&mut self, began: u64) {
        if let Some(it) = self.learned.as_mut().filter(|_| began >= self.paused_until) {
            it.rate += INCREASE;
        }
    }

    /// Whether this pace holds no request back, and so can be dropped.
    pub fn is_idle(&self, now: u64) -> bool {
        self.learned_at(now).is_none() && self.next_start(now) <= now
    }

    fn interval_at(&self, now: u64) -> u64 {
        self.learned_at(now).map_or(0, |it| it.interval()).max(self.interval)
    }

    fn learned_at(&self, now: u64) -> Option<Learned> {
        self.learned.filter(|it| now < self.paused_until + MEMORY.max(4 * it.interval()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    /// Sends requests to a server that accepts so many in each second, 100 at a time, each until it is accepted. Returns how many
    /// were sent, and how many seconds that took.
    fn send(mut pace: Pace, count: u32, allowed: u32, pause: u64) -> (u32, u64) {
        let (mut accepted, mut under_way) = (BTreeMap::<u64, u32>::new(), Vec::new());
        let (mut now, mut sent, mut done, mut refusals) = (0, 0, 0, 0);
        while done < count {
            while under_way.len() < 100.min(count - done) as usize && pace.next_start(now) <= now {
                pace.start(now);
                let taken = accepted.entry(now / SECOND).or_default();
                (*taken, sent) = (*taken + 1, sent + 1);
                under_way.push((now, *taken <= allowed));
            }
            now += 1000;
            for (began, is_accepted) in under_way.extract_if(.., |it| it.0 + 20_000 <= now) {
                done += u32::from(is_accepted);
                if is_accepted {
                    pace.accepted(began)
                } else {
                    refusals += 1;
                    pace.refused(refusals, began, now, pause)
                }
            }
        }
        (sent, now / SECOND)
    }

    #[test]
    fn a_stated_rate_is_kept() {
        assert_eq!(send(Pace::new(SECOND / 10), 300, 10, 0), (300, 29));
        assert_eq!(send(Pace::new(SECOND / 5000), 25_000, 5100, 0), (25_000, 5));
    }

    #[test]
    fn refusals_slow_all_requests_down_to_what_the_server_takes() {
        for (allowed, pause) in [(10, 0), (10, SECOND), (1, 0), (200, SECOND)] {
            let (sent, seconds) = send(Pace::default(), 30 * allowed + 100, allowed, pause);
            let (least, most) = (30 + 100 / u64::from(allowed), 33 * allowed + 260);
            assert!(sent <= most && seconds <= 2 * least, "{allowed}: {sent} in {seconds} s");
        }
    }

    #[test]
    fn a_locked_object_slows_no_other_request() {
        let mut pace = Pace::default();
        for now in [0, SECOND, 3 * SECOND] {
            pace.start(now);
            pace.refused(7, now, now + 1000, 0);
        }
        pace.refused(8, 9 * SECOND, 9 * SECOND, 0);
        assert_eq!(pace.interval_at(9 * SECOND), 0);
    }

    #[test]
    fn refusals_are_forgotten() {
        let mut pace = Pace::default();
        pace.start(0);
        pace.refused(7, 0, 1000, 3600 * SECOND);
        pace.refused(8, 0, 1000, 0);
        assert_eq!(pace.next_start(2000), 1000 + MAX_PAUSE);
        assert!(!pace.is_idle(MAX_PAUSE + SECOND) && pace.is_idle(MAX_PAUSE + MEMORY + SECOND));
    }
}
