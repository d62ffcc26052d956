//! Signs the positions of logs ("heads") for observers.
//!
//! An observer tells a new head from a repeated one by its time, and the wall clock may stand still or go back. So
//! [`HeadSigner`] gives each head a later time than the one before. The caller checks that this node is a voter.

use std::sync::atomic::{AtomicU64, Ordering};
use synod_api::clock::unix_micros;
use synod_bridge::{Identity, PeerId};
use synod_core::group::{Head, Place};
use synod_space::Space;

pub(super) struct HeadSigner {
    me: PeerId,
    identity: Identity,
    /// The time in the last head that this node signed.
    last_time: AtomicU64,
}

impl HeadSigner {
    pub(super) fn new(identity: Identity) -> Self {
        Self { me: identity.id(), identity, last_time: AtomicU64::new(0) }
    }

    /// A signed head for a log position.
    pub(super) fn head(&self, space: &Space, place: Place) -> Head {
        let (time, voter) = (advance(&self.last_time, unix_micros()), self.me.to_bytes().into());
        let mut head = Head::new(space.id(), space.generation(), place, time, voter);
        head.level = space.level();
        head.signature = self.identity.sign(&head.statement()).into();
        head
    }
}

/// Moves a time to `now`, but forward in any case, and returns it.
fn advance(time: &AtomicU64, now: u64) -> u64 {
    let next = |last: u64| now.max(last.saturating_add(1));
    next(time.update(Ordering::Relaxed, Ordering::Relaxed, next))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_rise_although_the_clock_stands_still_or_goes_back() {
        let time = AtomicU64::new(0);
        assert_eq!([10, 10, 5, 20].map(|now| advance(&time, now)), [10, 11, 12, 20]);
    }
}
