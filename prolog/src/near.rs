//! Messages about unknown names for any machine: what may have been meant.

use crate::frame::Trigger;
use synod_core::similar::similar;

/// How the message about a call of an undefined predicate begins.
pub(crate) const UNKNOWN_PROCEDURE: &str = "unknown procedure";
/// How the message about an undefined export ends.
pub(crate) const NO_CLAUSES: &str = "is exported, but has no clauses";
/// What the message about an assertion of an undeclared predicate contains.
pub(crate) const NOT_REPLICATED: &str = "is not replicated, so changes to it are lost at a restart";

/// The message for a write to a predicate that is not replicated. `names` are those that are.
pub(crate) fn no_fact(name: &str, arity: u32, names: &[(String, u32)]) -> String {
    let message = format!("the program declares no {name}/{arity}, so no fact was changed");
    let otherwise = format!(": add `:- replicated({name}/{arity}).` to the program");
    suggest(&message, &otherwise, name, arity, names)
}

/// The message for a program that asserts clauses of a predicate that it does not declare. `names` are the replicated
/// ones.
pub(crate) fn undeclared(name: &str, arity: u32, names: &[(String, u32)]) -> String {
    let advice = match similar(name, arity, names).as_slice() {
        [] => format!("Add `:- replicated({name}/{arity}).` to keep them"),
        found => format!("Did you mean {}?", found.join(" or ")),
    };
    format!("{name}/{arity} {NOT_REPLICATED}. {advice}")
}

/// The message for a module that uses facts which only another one declares.
pub(crate) fn unshared(name: &str, arity: u32) -> String {
    format!(
        "{name}/{arity} is replicated in another module, so this module does not see its facts: \
         add `:- use_module(library(synod)).` and `:- replicated({name}/{arity}).` to this module \
         too, and do not declare it dynamic"
    )
}

/// The message for a predicate with clauses in two files of one module.
pub(crate) fn defined_twice(indicator: &str, other: &str) -> String {
    let other = other.rsplit('/').next().unwrap_or_default();
    format!(
        "{indicator} also has clauses in {other}, which these would replace: rename one of them, or add \
         `:- multifile({indicator}).` to both files"
    )
}

/// The message for a program with facts that counts with this predicate.
pub(crate) fn repeats_names(indicator: &str) -> String {
    format!(
        "{indicator} restarts its count in each engine, and after each restart: for a name that is \
         stored in facts, use new_id/1"
    )
}

/// The message for a clause of `on/1` whose argument is no trigger.
pub(crate) fn no_trigger(name: &str, arity: u32) -> String {
    let message =
        format!("this clause of on/1 is never called, because {name}/{arity} is not a trigger");
    let triggers: Vec<_> = Trigger::indicators().map(|(name, n)| (name.to_owned(), n)).collect();
    let all = triggers.iter().map(|(name, n)| format!("{name}/{n}")).collect::<Vec<_>>().join(", ");
    suggest(&message, &format!("; the triggers are {all}"), name, arity, &triggers)
}

/// Appends the names that may have been meant, or `otherwise` if there are none.
pub(crate) fn suggest(
    message: &str,
    otherwise: &str,
    name: &str,
    arity: u32,
    names: &[(String, u32)],
) -> String {
    match similar(name, arity, names).as_slice() {
        [] => format!("{message}{otherwise}"),
        found => format!("{message}; did you mean {}?", found.join(" or ")),
    }
}

pub(crate) fn no_module(name: &str) -> String {
    let remedy = match name.split_once('@') {
        Some((module, _)) => format!("`synod module history {module}` lists its versions"),
        None => format!(
            "publish it with `synod module publish {name} FILE`; `synod test` loads {name}.pl \
             from the program's folder"
        ),
    };
    format!("the space has no module {name}: {remedy}")
}
