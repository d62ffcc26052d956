//! Names that Synod's library looks up only when the program runs.

use super::outline::compound;
use super::program::{Finding, Program};
use crate::frame::ProblemKind;
use crate::near::UNKNOWN_PROCEDURE;
use synod_core::similar::similar;

/// Callers that a misspelt one may stand for.
const CALLERS: [(&str, u32); 7] = [
    ("user", 1),
    ("webhook", 1),
    ("token", 1),
    ("agent", 1),
    ("node", 1),
    ("local", 0),
    ("stranger", 0),
];

pub(super) fn check(program: &Program<'_>) -> Vec<Finding> {
    let callers = CALLERS.map(|(name, arity)| (name.to_owned(), arity));
    let calls = program.goals().filter(|(_, it)| !program.is_own(it.key()));
    let warnings = calls.filter_map(|(rule, goal)| {
        let first = *goal.arguments.first()?;
        let (name, arity) = compound(first).map(|(name, all)| (name, all.len() as u32))?;
        let (kind, text) = match goal.key() {
            ("caller", 1) if !CALLERS.contains(&(name, arity)) => {
                let meant = similar(name, arity, &callers).into_iter().next()?;
                (
                    ProblemKind::Other,
                    format!("no caller has the form {name}/{arity}; did you mean {meant}?"),
                )
            }
            ("migration", 3) if !program.is_own((name, 2)) && program.expanded.is_empty() => {
                let text = format!(
                    "{UNKNOWN_PROCEDURE} {name}/2: this migration needs a rule {name}(Old, New)"
                );
                (ProblemKind::UnknownProcedure, text)
            }
            _ => return None,
        };
        Some(rule.source.warn(first[0].at, text)?.of_kind(kind))
    });
    warnings.collect()
}
