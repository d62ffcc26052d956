//! The facts that Synod keeps for itself among those of programs.

use synod_core::kb::Indicator;

/// What the names of the predicates begin with in which rebuilds keep their facts.
pub const REBUILD_PREFIX: &str = "rebuild:";

/// Whether a predicate is Synod's own, such as `'$subject'/3`, or a rebuild's. Lists of all facts leave these out.
pub fn is_bookkeeping(predicate: &Indicator) -> bool {
    predicate.name.starts_with('$') || predicate.name.starts_with(REBUILD_PREFIX)
}
