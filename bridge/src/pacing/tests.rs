//! The window on a simulated path whose queue has no end.

use super::round_trips::RoundTrips;
use super::window::Window;
use proptest::prelude::*;
use std::collections::VecDeque;
use std::time::{Duration, Instant};

const MILLI: Duration = Duration::from_millis(1);

struct Path {
    window: Window,
    now: Instant,
    free_at: Instant,
    receipts: VecDeque<Instant>,
}

impl Path {
    fn new() -> Self {
        let now = Instant::now();
        Self { window: Window::new(now), now, free_at: now, receipts: VecDeque::new() }
    }

    /// Has streams write all that they may for 30 s. Returns the part of the rate that they use, and the longest queue.
    fn flood(&mut self, streams: u64, megabits: f64, round_trip: u32) -> (f64, Duration) {
        let (mut busy, mut longest) = (0, Duration::ZERO);
        for _ in 0..30_000 {
            self.now += MILLI;
            let Self { window, now, free_at, receipts } = self;
            busy += u32::from(free_at >= now);
            *free_at = *now.max(free_at);
            while receipts.pop_front_if(|at| at <= now).is_some() {
                window.receipt(*now);
            }
            for stream in 0..streams {
                let bytes = window.room(stream, *now);
                if bytes > 0 {
                    window.wrote(stream, bytes);
                    *free_at += Duration::from_secs_f64(8e-6 * bytes as f64 / megabits);
                }
                if window.wants_mark(*now) {
                    window.mark(*now);
                    receipts.push_back(*free_at + round_trip * MILLI);
                }
            }
            longest = longest.max(*free_at - *now);
        }
        (f64::from(busy) / 30_000.0, longest)
    }
}

#[test]
fn any_path_is_kept_busy_with_a_short_queue() {
    for (megabits, round_trip) in [(1.0, 40), (2.0, 200), (20.0, 5), (1000.0, 1), (1000.0, 150)] {
        for streams in [1, 8] {
            let (used, queue) = Path::new().flood(streams, megabits, round_trip);
            let case = format!("{megabits} Mbit/s, {round_trip} ms, {streams}: {used}, {queue:?}");
            assert!(used > 0.85 && queue < 400 * MILLI, "{case}");
        }
    }
}

#[test]
fn the_window_follows_a_path_that_changes() {
    let mut path = Path::new();
    for (megabits, round_trip) in [(20.0, 1), (20.0, 300), (2.0, 20), (100.0, 120)] {
        path.flood(1, megabits, round_trip);
        let (used, queue) = path.flood(1, megabits, round_trip);
        assert!(used > 0.85 && queue < 400 * MILLI, "{round_trip} ms: {used}, {queue:?}");
    }
}

#[test]
fn a_small_message_does_not_wait_for_a_transfer() {
    let mut path = Path::new();
    path.flood(1, 1.0, 40);
    assert_eq!(path.window.room(0, path.now), 0);
    assert!(path.window.room(1, path.now) > 0);
}

#[test]
fn one_outage_does_not_make_a_link_slow() {
    let (mut trips, mut now) = (RoundTrips::default(), Instant::now());
    let mut after = |millis: &[u32]| {
        for &took in millis {
            trips.add(now, now + took * MILLI);
            trips.add(now, now + took * MILLI);
            now += took * MILLI;
        }
        trips.longest().as_millis()
    };
    assert_eq!(after(&[1, 5000, 1, 5000, 1]), 4);
    assert_eq!(after(&[100, 300, 100]), 300);
    assert_eq!(after(&[1; 32]), 1);
}

proptest! {
    #[test]
    fn whatever_has_happened_receipts_make_room(
        steps in prop::collection::vec((0..3_u8, 0..4_u64, 0..20_000_u32), 0..300),
    ) {
        let Path { mut window, mut now, .. } = Path::new();
        let mut owed = 0_u32;
        for (step, stream, amount) in steps {
            match step {
                0 => {
                    let room = window.room(stream, now);
                    window.wrote(stream, room.min(amount as usize));
                }
                1 => {
                    now += amount * MILLI / 10_u32.pow(stream as u32);
                    window.receipt(now);
                    owed = owed.saturating_sub(1);
                }
                _ if window.wants_mark(now) => {
                    window.mark(now);
                    owed += 1;
                }
                _ => {}
            }
        }
        (0..owed).for_each(|_| window.receipt(now));
        prop_assert!(window.room(0, now) > 0 || window.wants_mark(now));
    }
}
