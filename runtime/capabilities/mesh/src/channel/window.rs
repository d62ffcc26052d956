//! Congestion control: how many packets may be on their way.
//!
//! Multicast applications never slow down. Sent as it comes, a stream that is faster than the link would fill its queue, and
//! cost a space on the same link its leader. TCP's answer, to back off at each loss, would leave a fraction of a link that
//! loses 1 % anyway. So the window shrinks only when packets queue up for a while, or when many are lost.

use super::wire::Ack;
use std::collections::VecDeque;
use std::time::{Duration, Instant};

const MIN_SIZE: f64 = 6.0;
const FIRST_SIZE: f64 = 32.0;
const MAX_SIZE: f64 = 16_384.0;
/// Packets between two that ask for an acknowledgement, at most.
const MAX_ACK_DISTANCE: u64 = 32;
/// Requests for acknowledgements that are remembered, at most.
const MAX_ASKED: usize = 1024;
/// How long packets may queue on the path, and for how long they may exceed that, as on a busy host or on Wi-Fi.
const MAX_QUEUEING: Duration = Duration::from_millis(30);
const PATIENCE: Duration = Duration::from_millis(100);
/// The part of a sample of packets that may be lost. More means that a short queue overflows.
const MAX_LOSS: f64 = 0.1;
const SAMPLE: u64 = 64;
/// Packets then use only half of that queue, for some time. Less delay than this cannot be told from noise.
const MIN_QUEUEING: Duration = Duration::from_millis(4);
const SHORT_QUEUE_TIME: Duration = Duration::from_secs(20);
/// The part of what the path holds to which the window shrinks, so that the queue empties.
const DRAIN: f64 = 0.8;
/// For this time after it has shrunk, the window grows by this part in a round trip. Otherwise it doubles.
const CAUTION: Duration = Duration::from_secs(5);
const CAUTIOUS_GROWTH: f64 = 0.06;
/// How long a full window waits before another packet asks: the acknowledgements may have been lost.
const MIN_TIMEOUT: Duration = Duration::from_millis(50);

#[derive(Debug)]
pub(super) struct Window {
    size: f64,
    /// The number of the next packet.
    next: u64,
    /// Packets before this number have arrived or are lost.
    settled: u64,
    asked: VecDeque<Asked>,
    /// The round trip without a queue of this sender.
    base: Option<Duration>,
    /// How long packets may queue since an overflow, and when that was.
    short_queue: Option<(Duration, Instant)>,
    late_since: Option<Instant>,
    shrunk: Option<Instant>,
    /// The first packet after the window has shrunk, until it is settled.
    draining: Option<u64>,
    /// The last packet that has filled the window.
    filled: Option<u64>,
    /// The acknowledgement with which the sample of losses begins.
    sample: Option<Ack>,
}

/// A packet whose acknowledgement is expected.
#[derive(Clone, Copy, Debug)]
struct Asked {
    number: u64,
    at: Instant,
    in_flight: u64,
}

impl Window {
    pub(super) fn new(next: u64) -> Self {
        let (asked, base, late_since, shrunk, draining, filled, sample) = Default::default();
        let (size, settled, short_queue) = (FIRST_SIZE, next, None);
        Self {
            size,
            next,
            settled,
            asked,
            base,
            short_queue,
            late_since,
            shrunk,
            draining,
            filled,
            sample,
        }
    }

    pub(super) fn next(&self) -> u64 {
        self.next
    }

    pub(super) fn is_full(&self) -> bool {
        self.next - self.settled >= self.size as u64
    }

    /// Whether one packet may be sent although the window is full.
    pub(super) fn is_overdue(&self, now: Instant) -> bool {
        let timeout = MIN_TIMEOUT + self.base.unwrap_or(PATIENCE);
        self.asked.back().is_none_or(|last| now - last.at >= timeout)
    }

    /// Counts a packet. Returns its number, and whether it asks for an acknowledgement.
    pub(super) fn send(&mut self, now: Instant) -> (u64, bool) {
        let number = self.next;
        self.next += 1;
        let in_flight = self.next - self.settled;
        if self.is_full() {
            self.filled = Some(number);
        }
        let distance = self.asked.back().map_or(in_flight, |last| number - last.number);
        let wants_ack = distance >= MAX_ACK_DISTANCE.min(self.size as u64 / 4)
            || self.is_overdue(now) && (self.base.is_none() || self.is_full());
        if wants_ack {
            if self.asked.len() == MAX_ASKED {
                self.asked.pop_front();
            }
            self.asked.push_back(Asked { number, at: now, in_flight });
        }
        (number, wants_ack)
    }

    pub(super) fn acknowledge(&mut self, ack: Ack, now: Instant) {
        let Ok(at) = self.asked.binary_search_by_key(&ack.number, |it| it.number) else { return };
        let Some(asked) = self.asked.drain(..=at).next_back() else { return };
        let was_needed = self.filled.is_some_and(|filled| filled >= self.settled);
        let newly_settled = ack.number + 1 - self.settled;
        self.settled = ack.number + 1;
        let round_trip = (now - asked.at).max(Duration::from_micros(1));
        let mut base = self.base.map_or(round_trip, |base| base.min(round_trip));
        if self.draining.is_some_and(|first| ack.number < first) {
            return;
        }
        self.short_queue.take_if(|(_, at)| now - *at >= SHORT_QUEUE_TIME);
        let tolerated = self.short_queue.map_or(MAX_QUEUEING, |(tolerated, _)| tolerated);
        if self.draining.take().is_some() && round_trip > base + tolerated {
            // The delay has outlasted this sender's queue. Giving way to another's would never end.
            (base, self.shrunk) = (round_trip, None);
        }
        self.base = Some(base);
        // Of the packets in flight, so many were not in a queue.
        let on_path = asked.in_flight as f64 * base.div_duration_f64(round_trip);
        if let Some(loss) = self.sampled_loss(ack).filter(|loss| *loss > MAX_LOSS) {
            let half = (round_trip - base) / 2;
            if (MIN_QUEUEING..tolerated).contains(&half) {
                self.short_queue = Some((half, now));
            }
            return self.shrink(asked.in_flight as f64 * (1.0 - loss), now);
        }
        if round_trip > base + tolerated {
            if now - *self.late_since.get_or_insert(now) >= PATIENCE {
                self.shrink(on_path, now);
            }
            return;
        }
        self.late_since = None;
        if was_needed && self.size < MAX_SIZE.min(on_path + f64::from(ack.capacity)) {
            let is_cautious = self.shrunk.is_some_and(|at| now - at < CAUTION);
            self.size += newly_settled as f64 * if is_cautious { CAUTIOUS_GROWTH } else { 1.0 };
        }
    }

    /// The part of the packets that was lost, if an acknowledgement completes a sample.
    fn sampled_loss(&mut self, ack: Ack) -> Option<f64> {
        let first = *self.sample.get_or_insert(ack);
        let sent = Some(ack.number - first.number).filter(|sent| *sent >= SAMPLE)?;
        self.sample = Some(ack);
        Some(1.0 - f64::from(ack.received.wrapping_sub(first.received)) / sent as f64)
    }

    fn shrink(&mut self, held: f64, now: Instant) {
        self.size = (held.min(self.size) * DRAIN).max(MIN_SIZE);
        (self.shrunk, self.draining) = (Some(now), Some(self.next));
        (self.late_since, self.sample) = (None, None);
    }
}
