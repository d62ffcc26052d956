//! The names under which a rebuild keeps its facts.

use synod_api::RebuildOf;
use synod_prolog::frame::{self, Predicate};
use synod_store::past::REBUILD_PREFIX;

/// Returns what the names of a rebuild's facts begin with.
pub fn prefix(agent: &str) -> String {
    format!("{REBUILD_PREFIX}{agent}:")
}

/// Whether a predicate of this name has the facts of a rebuild.
pub fn is_of_rebuild(name: &str) -> bool {
    name.starts_with(REBUILD_PREFIX)
}

/// Returns how a rebuild's program knows its facts.
pub fn alias(of: &RebuildOf) -> frame::Alias {
    let shared = of.shared.iter().filter_map(|predicate| {
        let (name, arity) = predicate.rsplit_once('/')?;
        Some(Predicate { name: name.to_owned(), arity: arity.parse().ok()? })
    });
    frame::Alias { prefix: prefix(&of.agent), shared: shared.collect(), agent: of.agent.clone() }
}
