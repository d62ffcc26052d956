//! The mistakes in the use of workflows that a program's text shows.

use super::MAIN;
use super::calls::Call;
use super::source::{Clause, Predicate, Source, Waits};
use crate::frame::ProblemKind;
use crate::frame::{Problem, Severity};
use crate::lint::places::Culprit;
use crate::terms::arguments::arguments;
use synod_term::Term;

impl Source {
    /// Returns the problems of all clauses, each with the call that it is about. `exports` have the form `name/arity`.
    pub(crate) fn problems(&self, exports: &[&str]) -> Vec<(Problem, Culprit)> {
        let (mut found, assigned) = (Vec::new(), self.assigned_arguments());
        for (n, of) in self.predicates.iter().enumerate() {
            let is_export = exports.contains(&&*format!("{}/{}", of.name, of.arity))
                && self.resolve(MAIN, (&of.name, of.arity)) == Some(n);
            for (number, Clause { head, body, file, line, .. }) in (1..).zip(&of.clauses) {
                let calls = self.calls(&of.module, body);
                let errors = calls
                    .iter()
                    .filter_map(|it| Some((*it, Severity::Error, self.error(of, is_export, it)?)));
                let assignment = self.lost_assignment(head, &calls, &assigned);
                let errors = errors
                    .chain(assignment.map(|it| (it, Severity::Error, LOST_ASSIGNMENT.to_owned())));
                let branches =
                    calls.iter().filter_map(|it| match (it.key()?.0, arguments(it.goal)) {
                        (";", [first, _]) => Some(first),
                        _ => None,
                    });
                let guard = before_cut(body).filter(|_| number < of.clauses.len());
                let lost = branches.flat_map(conjuncts).chain(guard.into_iter().flatten());
                let lost =
                    lost.map(|goal| Call { module: &of.module, goal, extra: 0, barrier: None });
                let warnings = lost.filter(|it| has_timeout(it.goal) && self.callee(it).is_none());
                let warnings = warnings.map(|it| (it, Severity::Warning, LOST_CHOICE.to_owned()));
                found.extend(errors.chain(warnings).filter_map(|(call, severity, text)| {
                    let (name, arity) = call.key()?;
                    let problem = Problem {
                        severity,
                        kind: ProblemKind::Other,
                        file: file.clone(),
                        line: *line,
                        column: 1,
                        text,
                    };
                    Some((problem, Culprit::of("unknown", name.to_owned(), arity as u32)))
                }));
            }
        }
        found
    }

    fn error(&self, of: &Predicate, is_export: bool, call: &Call<'_>) -> Option<String> {
        let (name, arity) = call.key()?;
        if name == "start_workflow" && self.callee(call).is_none() && of.name != "test" {
            let (name, arity) = arguments(call.goal).get(1)?.predicate()?;
            let is_declared = self.declared.contains(&(name.to_owned(), arity as u32));
            return (!is_declared).then(|| {
                format!("{name}/{arity} is not declared as a workflow: add `:- workflow({name}/{arity}).`")
            });
        }
        let place = match call.barrier {
            _ if self.waits(call) < Waits::Yes => return None,
            Some(("await_activity" | "start_activity", _)) => {
                "as the goal of an activity: call it directly, or with start_workflow/2".to_owned()
            }
            Some((">>" | "\\", _)) => "in a lambda: give that goal a predicate of its own".to_owned(),
            Some(("*->", _)) => "in the condition of `*->`: use `->`".to_owned(),
            Some(("forall", _)) => "in the condition of forall/2: wait first, or in its action".to_owned(),
            Some((name @ ("findall" | "bagof" | "setof" | "aggregate_all"), arity)) => format!(
                "inside {name}/{arity}: collect the items first, then use forall/2, maplist/3 or await_all/1"
            ),
            Some((name, arity)) => format!("inside {name}/{arity}: move the wait out of it"),
            None if (&*of.name, of.arity) == ("on", 1) => {
                "in a handler: run it with start_workflow/2".to_owned()
            }
            None if is_export => "in an export: export a predicate that calls start_workflow/2".to_owned(),
            None if of.is_opaque => {
                "in a predicate that is dynamic, multifile, tabled or has `=>` rules: use plain clauses".to_owned()
            }
            None => return None,
        };
        Some(format!("{name}/{arity} waits, which cannot work {place}"))
    }
}

const LOST_ASSIGNMENT: &str = "a wait copies terms, so this assignment to one from before the wait would be lost: \
     pass the new value on, as foldl/4 does";
const LOST_CHOICE: &str = "a wait discards choice points, so this timeout parks the workflow: write \
     `( await_signal(…) -> Then ; Else )`";

fn conjuncts(mut goal: &Term) -> Vec<&Term> {
    let mut all = Vec::new();
    while let (Some((",", 2)), [first, rest]) = (goal.predicate(), arguments(goal)) {
        all.push(first);
        goal = rest;
    }
    all.push(goal);
    all
}

fn before_cut(body: &Term) -> Option<Vec<&Term>> {
    let mut all = conjuncts(body);
    all.truncate(all.iter().position(|it| it.predicate() == Some(("!", 0)))?);
    Some(all)
}

fn has_timeout(goal: &Term) -> bool {
    matches!(goal.predicate(), Some(("await_signal" | "await_until", 2)))
        && arguments(goal)[1] != Term::EMPTY
}
