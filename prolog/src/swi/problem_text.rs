//! The messages about problems. SWI-Prolog's own come as text.

use crate::declaration_text::explained;
use crate::lint::places::Culprit;
use crate::near::{self, NO_CLAUSES, UNKNOWN_PROCEDURE};
use crate::terms::arguments::{arguments, arity_of, chars, indicators};
use synod_term::Term;

/// Returns the message about a problem of the program, and the part of its clause that it is about.
pub(super) fn placed(what: &Term) -> (String, Option<Culprit>) {
    if let Some((text, culprit)) = explained(what) {
        return (text, Some(culprit));
    }
    let text = message(what);
    let culprit = match (what.predicate(), arguments(what)) {
        (Some(("singleton", _)), [name, ..]) => Some(Culprit::Variable(chars(name))),
        (Some((kind, _)), [name, arity, _]) => {
            arity_of(arity).ok().map(|n| Culprit::of(kind, chars(name), n))
        }
        _ if text.starts_with("Syntax error") => Some(Culprit::Token),
        // As in "Singleton variable in branch: X".
        _ if text.starts_with("Singleton") => {
            text.rsplit(' ').next().map(|it| Culprit::Variable(it.to_owned()))
        }
        _ => None,
    };
    (text, culprit)
}

/// Takes text, or `Kind(Name, Arity, Names)` with the predicates that may have been meant.
pub(super) fn message(what: &Term) -> String {
    let (Some((kind, _)), [name, arity, names]) = (what.predicate(), arguments(what)) else {
        return chars(what);
    };
    if kind == "defined_twice" {
        let indicator = Term::structure("/", [name.clone(), arity.clone()]);
        return near::defined_twice(&indicator.to_string(), &chars(names));
    }
    let (name, arity, names) = (&chars(name), arity_of(arity).unwrap_or(0), &indicators(names));
    match kind {
        "no_fact" => near::no_fact(name, arity, names),
        "undeclared" => near::undeclared(name, arity, names),
        "unshared" => near::unshared(name, arity),
        "no_trigger" => near::no_trigger(name, arity),
        "repeats_names" => near::repeats_names(&format!("{name}/{arity}")),
        "singleton" => format!("singleton variable {name}"),
        "missing_export" => format!("{}/{arity} {NO_CLAUSES}", Term::atom(&**name)),
        "no_module" => near::no_module(name),
        "unknown" => {
            near::suggest(&format!("{UNKNOWN_PROCEDURE} {name}/{arity}"), "", name, arity, names)
        }
        _ => near::suggest("", "", name, arity, names),
    }
}
