//! The messages about problems. SWI-Prolog's own come as text.

use crate::near;
use crate::terms::arguments::{arguments, arity_of, chars, indicators};
use synod_term::Term;

/// Takes text, or `Kind(Name, Arity, Names)` with the predicates that may have been meant.
pub(super) fn message(what: &Term) -> String {
    let (Some((kind, _)), [name, arity, names]) = (what.predicate(), arguments(what)) else {
        return chars(what);
    };
    let (name, arity, names) = (&chars(name), arity_of(arity).unwrap_or(0), &indicators(names));
    match kind {
        "no_fact" => near::no_fact(name, arity, names),
        "undeclared" => near::undeclared(name, arity, names),
        "unshared" => near::unshared(name, arity),
        "no_trigger" => near::no_trigger(name, arity),
        "repeats_names" => near::repeats_names(&format!("{name}/{arity}")),
        "no_module" => near::no_module(name),
        "unknown" => {
            near::suggest(&format!("unknown procedure {name}/{arity}"), "", name, arity, names)
        }
        _ => near::suggest("", "", name, arity, names),
    }
}
