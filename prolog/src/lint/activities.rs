//! Activities whose results no clause handles.

use super::outline::written;
use super::program::{Finding, Program};
use synod_core::kb::Pattern;
use synod_term::Term;

pub(super) fn check(program: &Program<'_>) -> Vec<Finding> {
    // Such a program may have handlers that the engine has not reported.
    if program.dynamic.contains(&("on", 1)) || program.expanded.contains("on") {
        return Vec::new();
    }
    let start = ("start_activity", 3);
    let starts = program.goals().filter(|(_, it)| it.key() == start && !program.is_own(start));
    let warnings = starts.filter_map(|(rule, goal)| {
        let key = *goal.arguments.first()?;
        let is_handled = |outcome: &str| {
            // A key has fewer variables than tokens.
            let result = Term::structure(outcome, [Term::Var(key.len() as u32)]);
            let key = program.term(key).unwrap_or(Term::Var(0));
            let trigger = Pattern::exact(Term::structure("activity", [key, result]).normalized());
            program.declared.handlers.iter().any(|head| trigger.matches(head))
        };
        let (what, result) = match (is_handled("ok"), is_handled("error")) {
            (true, true) => return None,
            (true, false) => ("failure", "error(Why)"),
            (false, true) => ("success", "ok(Value)"),
            (false, false) => ("result", "Result"),
        };
        let key = written(key);
        let text = format!(
            "no clause handles the {what} of this activity: add one for on(activity({key:.60}, {result}))"
        );
        rule.source.warn(goal.at, text)
    });
    warnings.collect()
}
