//! Whether the path to a peer carries packets of full size.
//!
//! Hosts and routers split a datagram that is too large for a link. But some links lose it without a word, and some firewalls
//! drop the pieces. So two probes are sent, a padded one and then a small one. If only the second comes back, again and
//! again, the path is *narrow*, and packets are split before they are encrypted.

use super::paths::Path;
use std::time::{Duration, Instant};

/// Bytes of a packet on a narrow path, at most: a full one makes two.
pub(super) const NARROW: usize = 704;
/// How often a path is measured while large packets take it.
const INTERVAL: Duration = Duration::from_secs(2);
/// How soon that is repeated if the padded probe is missing.
const DOUBT_INTERVAL: Duration = Duration::from_millis(200);
/// How often in a row it has to be missing. Any packet may be lost once.
const MAX_MISSES: u8 = 3;

#[derive(Debug, Default)]
pub(super) struct Width {
    /// The path that was measured last, and when.
    measured: Option<(Path, Instant)>,
    /// The tokens of the padded probe and of the small one.
    asked: Option<[u64; 2]>,
    /// Whether one of them has come back. The padded one may still follow the other.
    is_answered: bool,
    misses: u8,
    /// The path on which a padded probe has last come back.
    wide: Option<Path>,
    /// Whether a large packet was sent since.
    is_used: bool,
}

impl Width {
    pub(super) fn is_narrow(&self) -> bool {
        self.misses >= MAX_MISSES
    }

    /// Whether a path is known to carry packets of full size.
    pub(super) fn is_wide(&self, path: Path) -> bool {
        self.wide == Some(path) && !self.is_narrow()
    }

    /// Has the path measured again in time, for a sender that sizes its packets by it.
    pub(super) fn note_use(&mut self) {
        self.is_used = true;
    }

    /// Notes that a packet is sent. Returns whether it has to be split.
    pub(super) fn splits(&mut self, len: usize) -> bool {
        self.is_used |= len > NARROW;
        len > NARROW && self.is_narrow()
    }

    /// Whether the path that is used is to be measured now.
    pub(super) fn is_due(&self, path: Path, now: Instant) -> bool {
        let Some((_, at)) = self.measured.filter(|(last, _)| *last == path) else { return true };
        let is_doubted = self.is_answered && (1..MAX_MISSES).contains(&self.misses);
        (is_doubted && now - at >= DOUBT_INTERVAL) || (self.is_used && now - at >= INTERVAL)
    }

    /// Notes that the padded probe and the small one are sent.
    pub(super) fn asks(&mut self, path: Path, tokens: [u64; 2], now: Instant) {
        (self.measured, self.asked) = (Some((path, now)), Some(tokens));
        (self.is_answered, self.is_used) = (false, false);
    }

    /// Notes that a probe has come back.
    pub(super) fn answered(&mut self, token: u64) {
        match self.asked {
            Some([padded, _]) if token == padded => {
                (self.misses, self.wide) = (0, self.measured.map(|(path, _)| path));
            }
            Some([_, small]) if token == small && !self.is_answered => {
                self.misses = MAX_MISSES.min(self.misses + 1);
            }
            _ => return,
        }
        self.is_answered = true;
    }
}
