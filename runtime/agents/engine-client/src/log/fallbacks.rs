//! What has sent an agent's handlers and goals from the evaluator to Scryer.

use std::collections::BTreeMap;

/// The most reasons that are counted separately. Each one is a series of the metrics.
const MAX_REASONS: usize = 32;
/// The most bytes of a reason, which comes from an engine.
const MAX_REASON_BYTES: usize = 80;
/// What further reasons are counted as.
const OTHER: &str = "other";

/// Counts by reason.
#[derive(Clone, Debug, Default)]
pub struct Fallbacks(pub BTreeMap<String, u64>);

impl Fallbacks {
    pub(crate) fn count(&mut self, reason: &str) {
        let reason = &reason[..reason.floor_char_boundary(MAX_REASON_BYTES)];
        if let Some(count) = self.0.get_mut(reason) {
            *count += 1;
            return;
        }
        let reason = if self.0.len() < MAX_REASONS { reason } else { OTHER };
        *self.0.entry(reason.to_owned()).or_default() += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_number_and_the_length_of_reasons_are_bounded() {
        let mut fallbacks = Fallbacks::default();
        fallbacks.count(&"é".repeat(MAX_REASON_BYTES));
        (0..100).chain([0]).for_each(|n| fallbacks.count(&format!("p/{n}")));
        assert_eq!(fallbacks.0.len(), MAX_REASONS + 1);
        assert_eq!((fallbacks.0["p/0"], fallbacks.0[OTHER]), (2, 69));
        assert!(fallbacks.0.keys().all(|reason| reason.len() <= MAX_REASON_BYTES));
    }
}
