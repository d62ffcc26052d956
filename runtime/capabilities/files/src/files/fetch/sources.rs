//! The peers that a fetch may ask, and what it has learnt about them. Pure.

use crate::metrics::Fault;
use crate::pieces::PIECE_BYTES;
use synod_net::Place;

/// How often in a row a peer may be gone or busy.
const MAX_ATTEMPTS: u32 = 4;
/// The peers that an error names.
const MAX_NAMED: usize = 3;

#[derive(Debug)]
struct Source {
    place: Place,
    /// Why it is not asked any more.
    dropped: Option<Fault>,
    /// Its failures since its last piece.
    failures: u32,
    has_delivered: bool,
    /// Whether another one has brought a piece that it was asked for first.
    is_overtaken: bool,
    /// The address of the relay by which it was last reached.
    relay: Option<String>,
    /// The relay by which a piece of full size has come, and which is thus not to blame.
    good_relay: Option<String>,
}

/// Peers, which are known by their number.
#[derive(Debug)]
pub(super) struct Sources {
    all: Vec<Source>,
    /// Where the next choice begins, so that small files come from all.
    next: usize,
}

/// Whether a fault may be that of the way to a peer.
fn is_loss(fault: Fault) -> bool {
    matches!(fault, Fault::Gone | Fault::Slow)
}

impl Sources {
    pub(super) fn new(places: Vec<Place>) -> Self {
        let source = |place| Source {
            place,
            dropped: None,
            failures: 0,
            has_delivered: false,
            is_overtaken: false,
            relay: None,
            good_relay: None,
        };
        Self { all: places.into_iter().map(source).collect(), next: 0 }
    }

    /// Chooses one that is not in use. Returns its number, and how often it has failed in a row.
    pub(super) fn choose(&mut self, in_use: impl Fn(usize) -> bool) -> Option<(usize, Place, u32)> {
        let order = (self.next..self.all.len()).chain(0..self.next);
        let free = order.filter(|n| self.all[*n].dropped.is_none() && !in_use(*n));
        let n = free.min_by_key(|n| (self.all[*n].failures, self.all[*n].is_overtaken))?;
        self.next = n + 1;
        Some((n, self.all[n].place.clone(), self.all[n].failures))
    }

    pub(super) fn reached(&mut self, n: usize, relay: Option<String>) {
        self.all[n].relay = relay;
    }

    pub(super) fn delivered(&mut self, n: usize, bytes: u64, overtaken: &[usize]) {
        let source = &mut self.all[n];
        if bytes == PIECE_BYTES {
            source.good_relay.clone_from(&source.relay);
        }
        (source.failures, source.has_delivered, source.is_overtaken) = (0, true, false);
        overtaken.iter().for_each(|n| self.all[*n].is_overtaken = true);
    }

    /// Notes a fault. Returns whether the peer is dropped by it, unless it was recalled and is still lost. What can happen
    /// to an honest peer is forgiven for a while: a broken connection, and one stall after a piece.
    pub(super) fn failed(&mut self, n: usize, fault: Fault) -> bool {
        let source = &mut self.all[n];
        source.failures += 1;
        let is_forgiven = match fault {
            Fault::Gone => source.failures < MAX_ATTEMPTS,
            Fault::Slow => source.has_delivered && source.failures == 1,
            _ => false,
        };
        let is_dropped = !is_forgiven && source.dropped.is_none();
        if is_dropped {
            source.dropped = Some(fault);
        }
        is_dropped && !(is_loss(fault) && source.failures > MAX_ATTEMPTS)
    }

    /// Gives one more try to those that had sent pieces before they were lost, as a laptop is that changes its place.
    /// Returns whether there are any.
    pub(super) fn recall(&mut self) -> bool {
        let mut is_any = false;
        for source in &mut self.all {
            if source.has_delivered && source.dropped.is_some_and(is_loss) {
                (source.dropped, source.failures) = (None, MAX_ATTEMPTS);
                is_any = true;
            }
        }
        is_any
    }

    /// Says why the peers were dropped.
    pub(super) fn faults(&self) -> String {
        let fault = |it: &Source| {
            let (node, fault) = (&it.place.node, it.dropped?);
            Some(match it.relay.as_ref().filter(|_| it.relay != it.good_relay) {
                Some(relay) if is_loss(fault) => format!(
                    "{node} {} (it is reached through the relay at {relay}, which carries no files unless it was \
                     started with --introducer or --relay)",
                    fault.text()
                ),
                _ => format!("{node} {}", fault.text()),
            })
        };
        self.all.iter().filter_map(fault).take(MAX_NAMED).collect::<Vec<_>>().join(", ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_bridge::PeerId;

    #[test]
    fn liars_go_at_once_and_the_unlucky_after_a_while() {
        let place = |node: &str| Place { peer: PeerId::random(), node: node.to_owned() };
        let mut sources = Sources::new(["a", "b", "c"].map(place).into());
        let choose = |sources: &mut Sources| sources.choose(|_| false).map(|(n, ..)| n);
        assert_eq!([(); 4].map(|()| choose(&mut sources).unwrap()), [0, 1, 2, 0]);
        sources.delivered(2, 1, &[1]);
        assert_eq!([(); 3].map(|()| choose(&mut sources).unwrap()), [2, 0, 2], "b is slow");
        assert!(sources.failed(0, Fault::Wrong) && !sources.failed(0, Fault::Wrong));
        assert!(!sources.failed(2, Fault::Slow) && sources.failed(2, Fault::Slow));
        assert_eq!([(); 4].map(|()| sources.failed(1, Fault::Gone)), [false, false, false, true]);
        assert_eq!(choose(&mut sources), None);
        assert_eq!(sources.faults(), "a sent wrong bytes, b is gone or busy, c was too slow");
        sources.reached(1, Some("R".to_owned()));
        assert!(
            sources.faults().contains("b is gone or busy (it is reached through the relay at R")
        );
        sources.delivered(1, 100, &[]);
        assert!(sources.faults().contains("relay"), "any relay carries a small file");
        sources.delivered(1, PIECE_BYTES, &[]);
        assert!(!sources.faults().contains("relay"));
    }

    #[test]
    fn only_who_was_lost_after_a_piece_is_recalled() {
        let place = |node: &str| Place { peer: PeerId::random(), node: node.to_owned() };
        let mut sources = Sources::new(["silent", "liar", "lost"].map(place).into());
        sources.delivered(1, 1, &[]);
        sources.delivered(2, 1, &[]);
        assert!(sources.failed(0, Fault::Slow) && sources.failed(1, Fault::Wrong));
        assert!(!sources.failed(2, Fault::Slow) && sources.failed(2, Fault::Slow));
        for (fault, is_counted) in
            [(Fault::Gone, false), (Fault::Slow, false), (Fault::Wrong, true)]
        {
            assert!(sources.recall());
            assert_eq!(sources.choose(|_| false).map(|(n, ..)| n), Some(2));
            assert_eq!(sources.failed(2, fault), is_counted);
            assert_eq!(sources.choose(|_| false), None);
        }
        assert!(!sources.recall());
    }
}
