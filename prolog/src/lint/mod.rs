//! Finds mistakes and their places in the text of a program, for any machine.
//!
//! Each loader reports what only its machine knows, such as syntax errors and unknown procedures, and `places` moves these
//! reports from the clause to the culprit. The rules here run in `synod check`, on a program that has loaded, and
//! engines ask `secrets` too. They work on an outline of the text, because no machine but SWI-Prolog tells where a goal stands.

mod activities;
mod dead;
pub mod digests;
mod goals;
mod names;
mod outline;
pub(crate) mod places;
mod program;
pub(crate) mod secrets;
#[cfg(test)]
mod tests;
mod types;
pub mod uses;
pub mod variants;
mod writes;

pub use program::{Declared, Exported, Finding};

use program::{Program, Source};

/// Returns the warnings about a loaded program. Each file is a path and a text, and the main file is the first.
pub fn findings(files: &[(String, String)], declared: &Declared) -> Vec<Finding> {
    let sources = Source::all(files);
    let program = Program::new(&sources, declared);
    let rules = [
        types::check,
        writes::check_targets,
        writes::check_exports,
        writes::check_dynamic,
        activities::check,
        names::check,
    ];
    rules.iter().flat_map(|rule| rule(&program)).collect()
}

/// Returns the notes about a loaded program: what can never work, in a program that may work otherwise.
pub fn notes(files: &[(String, String)], declared: &Declared) -> Vec<Finding> {
    let sources = Source::all(files);
    let program = Program::new(&sources, declared);
    [dead::check, secrets::check].iter().flat_map(|rule| rule(&program)).collect()
}

/// Whether a text has clauses that `synod test` would run.
pub fn has_tests(text: &str) -> bool {
    let tokens = outline::tokens(text);
    let has_units = tokens.iter().any(|it| it.text == "begin_tests");
    let mut heads = outline::clauses(&tokens).filter_map(|it| goals::Clause::of(it).head);
    heads.any(|it| it.key() == ("test", 1) || has_units && it.key() == ("test", 2))
}
