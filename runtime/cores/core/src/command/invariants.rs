//! The names by which a command declares invariants and key rules, as far as its feature level depends on them.

use synod_term::shape;

/// The name of the facts that hold invariants.
pub const STORED: &str = "$invariant";
/// The name of `'$dialect'(Dialect, Marks, Reading, Term)`. It stands around the goal of an invariant, or the clauses of a key rule,
/// that mean what they do in their program's Prolog. Synod 0.3 does not know it, so it needs the third feature level.
pub const DIALECT: &str = "$dialect";
/// The name of the note that lets a transaction write such facts.
pub(crate) const DECLARES: &str = "$declares";

/// Whether an encoded term is in a [`DIALECT`].
pub fn is_in_dialect(term: &[u8]) -> bool {
    shape::predicate(term) == Some((DIALECT, 4))
}

/// Whether a fact is an invariant whose goal is in a [`DIALECT`].
pub(super) fn has_dialect(fact: &[u8]) -> bool {
    shape::predicate(fact) == Some((STORED, 5))
        && shape::argument(fact, 3).is_some_and(is_in_dialect)
}
