//! Seeded sequences of operations.

use super::operations::Operation;
use std::collections::{BTreeMap, BTreeSet};
use synod_sim::rng::Rng;

/// How many pairs of operations run on one cluster. Short rounds are quick to repeat.
const PAIRS_IN_ROUND: usize = 15;
const SHORT_STEPS: usize = 10;

/// Returns different operations in a random order, for a run of about a minute.
pub(super) fn short(seed: u64) -> Vec<Operation> {
    shuffled(&mut Rng::new(seed))[..SHORT_STEPS].to_vec()
}

/// Returns rounds in which each operation directly follows each operation once. They are the parts of an Euler tour
/// of the complete graph, which Hierholzer's algorithm finds.
pub(super) fn every_pair(seed: u64) -> Vec<Vec<Operation>> {
    let mut rng = Rng::new(seed);
    let mut unused: BTreeMap<_, _> =
        Operation::ALL.iter().map(|from| (*from, shuffled(&mut rng))).collect();
    let (mut path, mut tour) = (vec![Operation::ALL[0]], Vec::new());
    while let Some(last) = path.last() {
        match unused.get_mut(last).and_then(Vec::pop) {
            Some(next) => path.push(next),
            None => tour.extend(path.pop()),
        }
    }
    // A round begins with the last operation of the round before, so that no pair is lost between them.
    let round = |first: usize| tour[first..tour.len().min(first + PAIRS_IN_ROUND + 1)].to_vec();
    (0..tour.len() - 1).step_by(PAIRS_IN_ROUND).map(round).collect()
}

fn shuffled(rng: &mut Rng) -> Vec<Operation> {
    let mut all = Operation::ALL.to_vec();
    all.sort_by_cached_key(|_| rng.number());
    all
}

#[test]
fn the_long_walk_has_every_ordered_pair_once() {
    let rounds = every_pair(1);
    let pairs: Vec<_> = rounds.iter().flat_map(|round| round.windows(2)).collect();
    assert_eq!(pairs.len(), Operation::ALL.len().pow(2));
    assert_eq!(pairs.iter().collect::<BTreeSet<_>>().len(), pairs.len());
}
