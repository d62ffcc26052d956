//! Whether the frames for a peer go by UDP or by the stream. Pure.
//!
//! UDP is used while the peer's tunnel answers [signals](super::signal) on it. Frames by UDP would overtake those that the
//! stream still holds, so a *marker* ends these, and further frames wait until the peer has seen it.

use std::time::{Duration, Instant};

/// How long the peer may leave all questions unanswered.
pub(super) const SILENCE: Duration = Duration::from_secs(3);
/// How long frames wait for the marker. Behind a congested stream, being on time matters more than the order.
const MARKER_TIMEOUT: Duration = Duration::from_millis(400);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Way {
    #[default]
    Stream,
    Changing {
        since: Instant,
        is_marked: bool,
    },
    Udp {
        answered: Instant,
    },
}

impl Way {
    pub(super) fn is_udp(self) -> bool {
        matches!(self, Self::Udp { .. })
    }

    /// Notes an answer. `is_stream_empty` says that nothing can be overtaken.
    pub(super) fn answer(&mut self, is_stream_empty: bool, now: Instant) {
        *self = match *self {
            Self::Stream if !is_stream_empty => Self::Changing { since: now, is_marked: false },
            Self::Changing { .. } if !is_stream_empty => return,
            _ => Self::Udp { answered: now },
        };
    }

    /// Notes that the peer has seen a marker.
    pub(super) fn confirm(&mut self, now: Instant) {
        if matches!(self, Self::Changing { is_marked: true, .. }) {
            *self = Self::Udp { answered: now };
        }
    }

    /// Whether the marker is to be written now.
    pub(super) fn take_marker(&mut self) -> bool {
        match self {
            Self::Changing { is_marked, .. } => !std::mem::replace(is_marked, true),
            Self::Stream | Self::Udp { .. } => false,
        }
    }

    pub(super) fn tick(&mut self, now: Instant) {
        *self = match *self {
            Self::Changing { since, .. } if now - since >= MARKER_TIMEOUT => {
                Self::Udp { answered: since }
            }
            Self::Udp { answered } if now - answered >= SILENCE => Self::Stream,
            same => same,
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn udp_waits_for_the_marker_and_ends_with_the_answers() {
        let (mut way, now) = (Way::default(), Instant::now());
        way.confirm(now);
        way.answer(false, now);
        way.answer(false, now);
        way.confirm(now);
        assert!(!way.is_udp() && way.take_marker() && !way.take_marker());
        let mut congested = way;
        congested.tick(now + MARKER_TIMEOUT);
        way.confirm(now);
        assert!(way.is_udp() && congested.is_udp());
        way.answer(false, now + SILENCE / 2);
        way.tick(now + SILENCE);
        assert!(way.is_udp());
        way.tick(now + SILENCE * 2);
        assert_eq!(way, Way::Stream);
        way.answer(true, now);
        assert!(way.is_udp());
    }
}
