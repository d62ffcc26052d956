//! The facts on which the node checks invariants, as a program would see them.

use synod_core::kb::{Fact, Indicator, Kb, Predicate};
use synod_space::Space;

/// Adds the facts that a space stores at `place` to a replica, as those of `known`. Only sealed facts are copied. Blocks.
pub(super) fn add(
    kb: &mut Kb,
    space: &Space,
    known: &Indicator,
    place: &Indicator,
    facts: Predicate,
) {
    let sealed = space.subjects().declared();
    if sealed.arguments(place).or(sealed.arguments(known)).is_none() {
        return kb.share(known, facts);
    }
    let open = facts.facts_after(None).filter_map(|(order, Fact { id, bytes })| {
        Some((order, Fact { id, bytes: space.subjects().open_term(&bytes).of(&bytes)? }))
    });
    kb.insert_all(place, open.collect());
    kb.rename(place, known);
}
