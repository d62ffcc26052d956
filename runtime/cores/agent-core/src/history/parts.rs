//! Divides the writes of a large replacement into runs that each fit into a transaction of a rebuild.

use super::run::Run;
use super::tally::Reason;
use synod_core::apply::{Change, Effect};
use synod_engine_api::frame::Trigger;

/// The size at which a part ends, and what a write counts for beside its fact.
const PART_BYTES: usize = 256 << 10;
const WRITE_BYTES: usize = 64;

/// Returns the number of each part's last effect. The change is still sealed, so forgetting a subject moves no end.
pub(super) fn ends_in(change: &Change) -> Vec<u32> {
    let (mut ends, mut bytes) = (Vec::new(), 0);
    for (n, effect) in &change.effects {
        if let Effect::Asserted { fact, .. } | Effect::Retracted { fact, .. } = effect {
            bytes += WRITE_BYTES + fact.len();
        }
        if bytes >= PART_BYTES {
            ends.push(*n);
            bytes = 0;
        }
    }
    ends.push(u32::MAX);
    ends
}

/// Returns the parts of the opened change.
pub(super) fn runs_in(change: &Change, ends: &[u32]) -> Vec<Run> {
    let mut first = 0;
    let part = |(n, last): (u32, &u32)| {
        let end = change.effects.partition_point(|(n, _)| n <= last);
        let effects = std::mem::replace(&mut first, end)..end;
        let mut run = Run::of_writes(n, change, effects, vec![(Reason::Foreign, None)]);
        if let Trigger::PastWrites { is_part, .. } = &mut run.trigger {
            *is_part = true;
        }
        run
    };
    (0..).zip(ends).map(part).collect()
}
