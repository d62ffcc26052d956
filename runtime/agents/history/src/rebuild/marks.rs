//! The facts of a rebuild have the shape that its program writes, so they count as migrated by all that it declares.

use std::collections::BTreeSet;
use synod_bulk::staging::{Pair, Stage};
use synod_core::command::Op;
use synod_core::kb::{End, Kb};
use synod_core::migration::{Migration, marks};
use synod_programs::alias::prefix;

/// Returns the operations that give the facts of an agent's rebuild the marks of these migrations, and no others.
pub(super) fn write(kb: &Kb, agent: &str, pairs: &[Pair], migrations: &[Migration]) -> Vec<Op> {
    let (prefix, mut ops) = (prefix(agent), Vec::new());
    let known = pairs.iter().map(|(known, _)| known).chain(migrations.iter().map(|it| &it.from));
    for of in known.map(marks).collect::<BTreeSet<_>>() {
        let (_, stored) = Stage::of_rebuild(agent).pair(&of);
        let old = kb.predicate(&stored).into_iter().flat_map(|it| it.facts_after(None));
        ops.extend(old.map(|(order, _)| Op::Retract { predicate: stored.clone(), order }));
    }
    ops.extend(migrations.iter().map(|it| Op::Assert { end: End::Last, fact: it.mark(&prefix) }));
    ops
}
