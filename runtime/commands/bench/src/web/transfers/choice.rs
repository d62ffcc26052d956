//! Which accounts the transfers are between.

use fastrand::Rng;

/// A distribution over accounts.
#[derive(Debug)]
pub(super) struct Choice {
    /// For each account, the sum of the weights of it and of all before it.
    upto: Vec<f64>,
}

impl Choice {
    /// Zipf's law: the weight of the nth account is 1/n^`exponent`. With 0 all are chosen equally often.
    pub(super) fn new(accounts: u64, exponent: f64) -> Self {
        let mut sum = 0.0;
        let weight = |n: u64| (n as f64).powf(-exponent);
        let upto = (1..=accounts).map(|n| {
            sum += weight(n);
            sum
        });
        Self { upto: upto.collect() }
    }

    /// Returns two different accounts. There must be two.
    pub(super) fn pair(&self, random: &mut Rng) -> (u64, u64) {
        let from = self.one(random);
        loop {
            let to = self.one(random);
            if to != from {
                return (from, to);
            }
        }
    }

    fn one(&self, random: &mut Rng) -> u64 {
        let at = random.f64() * self.upto.last().copied().unwrap_or_default();
        self.upto.partition_point(|&upto| upto <= at) as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns how often each account was in 10,000 pairs.
    fn counts(exponent: f64) -> Vec<u32> {
        let (choice, mut random) = (Choice::new(1000, exponent), Rng::with_seed(1));
        let mut counts = vec![0; 1000];
        for _ in 0..10_000 {
            let (from, to) = choice.pair(&mut random);
            assert_ne!(from, to);
            counts[from as usize] += 1;
            counts[to as usize] += 1;
        }
        counts
    }

    #[test]
    fn accounts_are_chosen_by_their_weights() {
        let (uniform, skewed) = (counts(0.0), counts(1.5));
        assert!(uniform.iter().all(|&count| count < 50));
        // Of a pair's two accounts, one is the first more often than not.
        assert!(skewed[0] > 5000, "{}", skewed[0]);
        assert!(skewed[0] > skewed[1] && skewed[1] > skewed[9] && skewed[9] > skewed[99]);
    }
}
