//! The bytes that have no receipt yet, and who may add to them. Pure: times are arguments.

use super::round_trips::RoundTrips;
use super::sizing::{Sample, Sizing};
use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

/// With several marks in a window, the link stays busy while a receipt is on its way.
const MARKS_PER_WINDOW: usize = 4;
/// The most marks without a receipt.
const MAX_MARKS: usize = 64;
/// How often the round trip of a connection with little traffic is measured.
const MARK_INTERVAL: Duration = Duration::from_secs(1);

pub(super) type StreamId = u64;

/// Bytes, by the stream that has written them.
#[derive(Debug, Default)]
struct Tally {
    streams: BTreeMap<StreamId, usize>,
    total: usize,
}

impl Tally {
    fn add(&mut self, stream: StreamId, bytes: usize) {
        *self.streams.entry(stream).or_default() += bytes;
        self.total += bytes;
    }

    fn subtract(&mut self, part: &Self) {
        self.streams.retain(|stream, bytes| {
            *bytes -= part.streams.get(stream).unwrap_or(&0);
            *bytes > 0
        });
        self.total -= part.total;
    }
}

#[derive(Debug)]
struct Mark {
    /// What was written since the mark before.
    covers: Tally,
    /// Whether the window had its least size.
    is_narrow: bool,
    sample: Sample,
}

#[derive(Debug)]
pub(super) struct Window {
    sizing: Sizing,
    round_trips: RoundTrips,
    in_flight: Tally,
    unmarked: Tally,
    marks: VecDeque<Mark>,
    next_mark: Instant,
}

impl Window {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            sizing: Sizing::new(now),
            round_trips: RoundTrips::default(),
            in_flight: Tally::default(),
            unmarked: Tally::default(),
            marks: VecDeque::new(),
            next_mark: now,
        }
    }

    /// How many bytes a stream may write. Each stream has its share even if others have filled the window, so a small
    /// message waits for no transfer.
    pub(super) fn room(&mut self, stream: StreamId, now: Instant) -> usize {
        self.sizing.expire(now);
        let (size, own) = (self.sizing.size(), self.in_flight.streams.get(&stream));
        let share = size.div_ceil(self.in_flight.streams.len() + usize::from(own.is_none()));
        // Shares come on top of a full window, so beyond some excess they are for small messages only.
        let is_overfull = self.in_flight.total > size + size / 4;
        let share = if is_overfull { share.div_ceil(4) } else { share };
        let free = size.saturating_sub(self.in_flight.total);
        free.max(share.saturating_sub(*own.unwrap_or(&0))).min(self.bytes_until_mark())
    }

    fn bytes_until_mark(&self) -> usize {
        (self.sizing.size() / MARKS_PER_WINDOW).saturating_sub(self.unmarked.total)
    }

    pub(super) fn wrote(&mut self, stream: StreamId, bytes: usize) {
        self.in_flight.add(stream, bytes);
        self.unmarked.add(stream, bytes);
    }

    pub(super) fn wants_mark(&self, now: Instant) -> bool {
        (self.bytes_until_mark() == 0 && self.marks.len() < MAX_MARKS)
            || (self.marks.is_empty() && now >= self.next_mark)
    }

    /// Notes that a mark was sent.
    pub(super) fn mark(&mut self, now: Instant) {
        let is_narrow = self.sizing.is_narrow();
        let is_drained = is_narrow && self.marks.iter().all(|mark| mark.is_narrow);
        let sample = Sample { sent: now, ahead: self.in_flight.total, is_drained };
        let covers = std::mem::take(&mut self.unmarked);
        self.marks.push_back(Mark { covers, is_narrow, sample });
        self.next_mark = now + MARK_INTERVAL;
    }

    /// Notes the receipt of the oldest mark.
    pub(super) fn receipt(&mut self, now: Instant) {
        let Some(mark) = self.marks.pop_front() else { return };
        self.in_flight.subtract(&mark.covers);
        self.round_trips.add(mark.sample.sent, now);
        self.sizing.add(mark.sample, mark.covers.total, now);
    }

    /// The longest recent round trip.
    pub(super) fn round_trip(&self) -> Duration {
        self.round_trips.longest()
    }
}
