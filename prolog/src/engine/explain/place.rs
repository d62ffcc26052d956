//! Where a handler has failed, thrown or passed a limit.

use super::text::readable;
use super::tree::{Kind, Tree};
use crate::frame::{Place, Start};
use std::path::Path;

/// The most clauses that a place names, and the most calls among which they are looked for.
const MAX_CLAUSES: usize = 5;
const MAX_CALLS: usize = 4000;

/// Returns the innermost call that has failed, along the clauses that got furthest. Of equals the last counts, since
/// earlier ones tend to be special cases.
pub(crate) fn failed_call(tree: &Tree) -> Option<usize> {
    let inner = |call: &usize| {
        let attempts = tree.failed_attempts(&tree.calls[*call]).iter();
        attempts.filter_map(|it| tree.attempts[*it].furthest).max_by_key(|it| tree.held_before(*it))
    };
    std::iter::successors(tree.attempts[0].furthest, inner).last()
}

/// Returns the place of a call, if it is in a clause. Files are named from the program's folder, and others without theirs.
pub(crate) fn place(tree: &Tree, call: usize, start: &Start) -> Option<Place> {
    let mut clauses = Vec::new();
    for inner in tree.ancestors(call).take(MAX_CALLS) {
        let attempt = tree.attempt_at(tree.calls[inner].at);
        let of = attempt.call.map(|it| &tree.calls[it]).filter(|it| it.kind == Kind::Rule);
        // A recursion has the same clauses again and again.
        let clause = of.map(|it| (&it.predicate, &attempt.file, attempt.line));
        let new = clause.filter(|it| !clauses.contains(it));
        clauses.extend(new);
        if clauses.len() == MAX_CLAUSES {
            break;
        }
    }
    let folder = Path::new(&start.program).parent()?;
    let named = clauses.into_iter().map(|(predicate, file, line)| {
        let file = Path::new(&**file);
        // The copies of published modules are in the data folder, which may be below the program's.
        let own = file.strip_prefix(folder).ok().filter(|_| !file.starts_with(&start.modules));
        let name = own.unwrap_or(file.file_name().map_or(file, Path::new));
        match line {
            0 => predicate.to_string(),
            _ => format!("{predicate} ({}:{line})", name.display()),
        }
    });
    let (clauses, call): (Vec<_>, _) = (named.collect(), &tree.calls[call]);
    // A condition has the text of its negation.
    let goal = Some(readable(&call.goal));
    (!clauses.is_empty() && call.kind != Kind::If).then(|| Place {
        goal,
        predicate: call.predicate.to_string(),
        clauses,
    })
}
