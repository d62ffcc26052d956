//! Messages about unknown names: what may have been meant.

use super::{libraries, swi_hint};
use crate::near::{UNKNOWN_PROCEDURE, suggest};
pub(super) use crate::near::{no_fact, no_module, no_trigger, undeclared, unshared};

/// The message for a call of an unknown procedure.
pub(super) fn unknown(name: &str, arity: u32, names: &[(String, u32)]) -> String {
    let hint = hint(name, arity, names).map_or_else(String::new, |hint| format!("; {hint}"));
    format!("{UNKNOWN_PROCEDURE} {name}/{arity}{hint}")
}

/// What other systems' toplevels have, and what does its work here.
const ELSEWHERE: [(&[&str], &str); 4] = [
    (
        &["trace", "notrace", "spy", "nospy", "debug", "nodebug", "gtrace", "tspy"],
        "there is no tracer: `synod test` runs parts of a program, and portray_clause/1 shows a term",
    ),
    (&["help", "apropos", "manual"], "`synod help language` has the reference"),
    (
        &["make", "edit"],
        "`[file].` reads a file again, and `synod run --watch` does so at each save",
    ),
    (&["ls", "cd", "pwd"], "library(files) has directory_files/2 and working_directory/2"),
];

/// Returns what may have been meant by an unknown procedure.
pub(super) fn hint(name: &str, arity: u32, names: &[(String, u32)]) -> Option<String> {
    if let Some((_, hint)) = ELSEWHERE.iter().find(|(names, _)| arity < 3 && names.contains(&name))
    {
        return Some((*hint).to_owned());
    }
    if names.iter().any(|(known, of)| known == name && *of == arity) {
        return Some(
            "another module has it: import it, or repeat its `replicated` declaration".to_owned(),
        );
    }
    let library = libraries::having(name, arity);
    let import = |library| format!("`:- use_module(library({library})).` imports one of that name");
    let similar = || suggest("", "", name, arity, names).strip_prefix("; ").map(str::to_owned);
    let in_swi = || {
        let similar = similar().map(|similar| format!(", or {similar}")).unwrap_or_default();
        swi_hint::has_predicate(name, arity).then(|| format!("{}{similar}", swi_hint::HINT))
    };
    library.map(import).or_else(in_swi).or_else(similar)
}

/// Adds what to do to the text of an error that programs for other systems meet.
pub(super) fn with_remedy(error: String) -> String {
    let no_atom = error.strip_prefix("error(type_error(atom,").unwrap_or_default();
    let remedy = if error.starts_with("error(permission_error(access,private_procedure,") {
        "clause/2 reads only predicates that are declared by `:- dynamic(Name/Arity).`, or all with `--engine swi`"
    } else if no_atom.starts_with(|c: char| c.is_ascii_digit()) && no_atom.contains("can_be/2") {
        "with `:- use_module(library(swi)).`, atom_concat/3 and its like take numbers, too"
    } else if error.starts_with("error(type_error(list,") && error.ends_with("must_be/2)") {
        "if it was format/2: it takes an argument without a list only with `:- use_module(library(swi)).`"
    } else if error.starts_with("error(existence_error(feature,") {
        "the engine is built without it: leave the work to a client that follows the events"
    } else if error.starts_with("error(resource_error(open_files)") {
        "a closed connection counts until the goal or handler ends: open fewer in one"
    } else if error.starts_with("error(representation_error(stream)") {
        "a clause cannot hold a stream: open it with `alias(Name)`, or keep it by bb_put/2"
    } else if error.starts_with("error(type_error(type,") {
        "with `:- use_module(library(swi)).`, must_be/2 knows SWI-Prolog's types, such as positive_integer"
    } else if error.starts_with("error(permission_error(modify,facts,load)") {
        "each engine loads the program anew: write first facts in `on(start)`"
    } else if error.starts_with("error(permission_error(modify,replicated_procedure,")
        && error.ends_with("consult/1)")
    {
        "facts do not come from files that are loaded: read the terms, and assert them"
    } else {
        return error;
    };
    format!("{error}; {remedy}")
}

/// The message for a call of an unknown procedure in a module.
pub(super) fn unknown_in(module: &str, name: &str, arity: u32, names: &[(String, u32)]) -> String {
    suggest(&format!("{UNKNOWN_PROCEDURE} {module}:{name}/{arity}"), "", name, arity, names)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_near_is_told_and_what_is_far_is_not() {
        let names: Vec<(String, u32)> = [("append", 3), ("account", 2), ("length", 2), ("nl", 0)]
            .map(|(name, arity)| (name.to_owned(), arity))
            .into();
        let message = |name, arity| unknown(name, arity, &names);
        assert_eq!(message("apend", 3), "unknown procedure apend/3; did you mean append/3?");
        assert_eq!(message("acconut", 2), "unknown procedure acconut/2; did you mean account/2?");
        assert_eq!(message("append", 4), "unknown procedure append/4; did you mean append/3?");
        assert_eq!(
            message("append", 2),
            "unknown procedure append/2; `:- use_module(library(lists)).` imports one of that name"
        );
        assert_eq!(message("apend", 7), "unknown procedure apend/7");
        assert!(message("account", 2).contains("; another module has it"));
        assert_eq!(message("bd", 0), "unknown procedure bd/0");
        assert_eq!(
            message("shell", 1),
            "unknown procedure shell/1; `:- use_module(library(os)).` imports one of that name"
        );
    }
}
