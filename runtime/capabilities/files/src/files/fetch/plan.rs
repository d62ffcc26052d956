//! Which peer is asked for which piece. Pure.

use std::collections::{BTreeMap, VecDeque};

/// The pieces of a file that are missing. Workers are numbers.
#[derive(Debug)]
pub(super) struct Plan {
    /// What nobody is asked for, as ranges, so that a large file takes no memory.
    open: VecDeque<std::ops::Range<u64>>,
    /// Who is asked for what.
    asked: BTreeMap<u64, Vec<usize>>,
    missing: u64,
}

impl Plan {
    /// The last piece comes first, since it proves the size.
    pub(super) fn new(pieces: u64, has: impl Fn(u64) -> bool) -> Self {
        let mut plan = Self { open: VecDeque::new(), asked: BTreeMap::new(), missing: 0 };
        for piece in (pieces - 1..pieces).chain(0..pieces - 1).filter(|piece| !has(*piece)) {
            match plan.open.back_mut() {
                Some(range) if range.end == piece => range.end += 1,
                _ => plan.open.push_back(piece..piece + 1),
            }
            plan.missing += 1;
        }
        plan
    }

    pub(super) fn missing(&self) -> u64 {
        self.missing
    }

    /// Returns a piece that nobody is asked for.
    pub(super) fn take(&mut self, worker: usize) -> Option<u64> {
        let range = self.open.front_mut()?;
        let piece = range.next()?;
        if range.is_empty() {
            self.open.pop_front();
        }
        self.asked.insert(piece, vec![worker]);
        Some(piece)
    }

    /// Returns the piece that the fewest others are asked for, so that the end does not wait for a slow one.
    pub(super) fn take_again(&mut self, worker: usize) -> Option<u64> {
        let others = self.asked.iter_mut().filter(|(_, workers)| !workers.contains(&worker));
        let (piece, workers) = others.min_by_key(|(_, workers)| workers.len())?;
        workers.push(worker);
        Some(*piece)
    }

    /// Notes that a piece is stored. Returns the workers that were asked for it earlier than this one.
    pub(super) fn done(&mut self, worker: usize, piece: u64) -> Vec<usize> {
        let Some(workers) = self.asked.remove(&piece) else { return Vec::new() };
        self.missing -= 1;
        workers.into_iter().take_while(|other| *other != worker).collect()
    }

    /// Gives back what a worker was asked for.
    pub(super) fn release(&mut self, worker: usize) {
        self.asked.retain(|piece, workers| {
            workers.retain(|other| *other != worker);
            if workers.is_empty() {
                self.open.push_front(*piece..*piece + 1);
            }
            !workers.is_empty()
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeSet;

    #[test]
    fn the_last_piece_is_first_and_a_slow_worker_is_overtaken() {
        let mut plan = Plan::new(4, |piece| piece == 1);
        let taken = [plan.take(0), plan.take(1), plan.take(1), plan.take(1)];
        assert_eq!(taken, [Some(3), Some(0), Some(2), None]);
        assert_eq!((plan.take_again(1), plan.take_again(1)), (Some(3), None));
        assert_eq!((plan.done(1, 3), plan.done(0, 3), plan.missing()), (vec![0], vec![], 2));
    }

    proptest! {
        #[test]
        fn no_piece_is_lost_whoever_fails(steps in prop::collection::vec((0..4, 0..3usize), 0..80)) {
            let mut plan = Plan::new(20, |piece| piece % 5 == 0);
            let (mut held, mut stored) = (vec![Vec::new(); 3], BTreeSet::new());
            for (step, worker) in steps {
                match step {
                    0 => held[worker].extend(plan.take(worker)),
                    1 => held[worker].extend(plan.take_again(worker)),
                    2 => if let Some(piece) = held[worker].pop() {
                        plan.done(worker, piece);
                        stored.insert(piece);
                    },
                    _ => {
                        plan.release(worker);
                        held[worker].clear();
                    }
                }
                prop_assert_eq!(plan.missing(), 16 - stored.len() as u64);
            }
            (0..3).for_each(|worker| plan.release(worker));
            while let Some(piece) = plan.take(0) {
                prop_assert!(piece % 5 != 0 && stored.insert(piece));
            }
            prop_assert_eq!(stored.len(), 16);
        }
    }
}
