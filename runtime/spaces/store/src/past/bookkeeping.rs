//! The facts that Synod keeps for itself among those of programs.

use synod_core::kb::Indicator;

/// What the names of the predicates begin with in which rebuilds keep their facts.
pub const REBUILD_PREFIX: &str = "rebuild:";
/// The name of the facts, with five arguments, that say how far imports have come.
pub const IMPORTS: &str = "$import";

/// Whether a predicate is Synod's own, such as `'$subject'/3`, or a rebuild's. Lists of all facts leave these out.
pub fn is_bookkeeping(predicate: &Indicator) -> bool {
    predicate.name.starts_with('$') || predicate.name.starts_with(REBUILD_PREFIX)
}

/// Returns the predicate of an encoded term, or why that cannot be imported as a fact.
pub fn check_importable(fact: &[u8]) -> Result<Indicator, String> {
    let of = Indicator::of(fact).ok_or("a fact is an atom or a compound, such as item(1, tea)")?;
    match (&*of.name, of.arity) {
        (":-" | "-->" | "=>", 2) => Err("a rule is not a fact: it belongs in a program".to_owned()),
        (":-" | "?-", 1) => Err("a directive is not run: it belongs in a program".to_owned()),
        ("," | ";" | "|" | "->" | "*->" | ":" | "=", 2) | ("\\+", 1) | ("!", 0) => {
            Err(format!("`{}` makes a goal, and not a fact such as item(1, tea)", of.name))
        }
        _ if is_bookkeeping(&of) => {
            Err(format!("the name of {of} is reserved for Synod's own facts"))
        }
        _ => Ok(of),
    }
}
