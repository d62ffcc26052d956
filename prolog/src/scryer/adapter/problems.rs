//! The problems that the check pass and the loader report, with lines and columns, and the errors of goals.

use super::Adapter;
use crate::declaration_text::explained;
use crate::frame::ProblemKind;
use crate::frame::{Problem, Role, Severity};
use crate::lint::places::{Culprit, line_and_column};
use crate::problem_kind::kind_of;
use crate::scryer::problem_text::{is_syntax, message};
use crate::scryer::source::syntax;
use crate::scryer::{near, swi_hint};
use crate::terms::arguments::{arguments, arity_of, chars, indicators};
use synod_term::{Term, text};

impl Adapter {
    /// Adds a problem between two offsets of a file, or of the goal if `file` is empty.
    pub(super) fn problem(
        &mut self,
        severity: &Term,
        file: &Term,
        from: u64,
        to: u64,
        what: &Term,
    ) {
        // A program may have clauses for other modules. A module that is to be published may not.
        let is_foreign = chars(severity) == "foreign";
        if is_foreign && !matches!(self.host.start.role, Role::Check) {
            return;
        }
        let is_error = is_foreign || chars(severity) == "error";
        let file = chars(file);
        let unknown = self.unknown_name(what).or_else(|| about_part(what));
        if file.is_empty() {
            let goal = &self.typed.text;
            let (at, text) = match unknown {
                Some((text, culprit)) => (culprit.offset_in(goal).unwrap_or(0) as u64, text),
                None => {
                    let text = goal.trim_end_matches(['\n', '.']);
                    match is_syntax(what) {
                        true => self.syntax_error(text, from, what, false),
                        false => (to, message(what)),
                    }
                }
            };
            self.problem_in_goal(at, text);
        } else if self.host.problems.has_room() {
            let source = self.files.text(&file);
            let (at, text) = match &unknown {
                Some((text, _)) => (from, text.clone()),
                None if is_syntax(what) => self.syntax_error(&source, from, what, true),
                None => (from, message(what)),
            };
            let (line, column) = line_and_column(&source, at as usize);
            let shown = source.lines().nth(line as usize - 1).unwrap_or_default();
            let is_swi = swi_hint::solves(what) || is_syntax(what) && swi_hint::reads(shown);
            let text = if is_swi { format!("{text}; {}", swi_hint::HINT) } else { text };
            let origin = self.files.origins.get(&file).and_then(|origins| origins.of(line));
            let (file, line) = origin.unwrap_or((file, line));
            let severity = if is_error { Severity::Error } else { Severity::Warning };
            let kind = kind_of(what, &text);
            let problem = Problem { severity, kind, file, line, column, text };
            self.host.problems.add_about(problem, unknown.map(|it| it.1));
        }
    }

    /// Adds a problem in the text of a goal.
    pub(super) fn problem_in_goal(&mut self, offset: u64, text: String) {
        let goal = &self.typed.text;
        // At most at the end of the text, before the full stop that the host has added.
        let len = goal.trim_end_matches(['\n', '.']).len() as u64;
        let (line, column) = line_and_column(goal, offset.min(len) as usize);
        let (severity, file) = (Severity::Error, String::new());
        self.host.problems.add(Problem {
            severity,
            kind: ProblemKind::Other,
            file,
            line,
            column,
            text,
        });
    }

    /// Adds an error whose place is unknown.
    pub(super) fn refused(&mut self, what: &Term) {
        let (severity, file) = (Severity::Error, self.host.start.program.clone());
        let text = message(what);
        self.host.problems.add(Problem {
            severity,
            kind: kind_of(what, &text),
            file,
            line: 0,
            column: 0,
            text,
        });
    }

    /// Notes what the goal has thrown, and what may help.
    pub(super) fn goal_threw(&mut self, text: &Term, ball: Option<&Term>) {
        let mut text = near::with_remedy(chars(text));
        if let Some((name, arity)) = ball.and_then(unknown_procedure)
            && let Some(hint) = near::hint(&name, arity, &self.names)
        {
            text = format!("{text}; {hint}");
        }
        self.host.goal_threw(text, ball);
    }

    /// Returns the message about an unknown name, and the name; none for a problem about something else.
    fn unknown_name(&self, what: &Term) -> Option<(String, Culprit)> {
        let Term::Compound(kind, args) = what else { return None };
        let (name, arity) = match args.as_slice() {
            [name, arity] | [_, name, arity, _] => (chars(name), arity_of(arity).ok()?),
            _ => return None,
        };
        let text = match (&**kind, args.as_slice()) {
            ("unknown", [module, _, _, names]) => {
                near::unknown_in(&chars(module), &name, arity, &indicators(names))
            }
            ("unknown", _) => near::unknown(&name, arity, &self.names),
            ("no_fact", _) => near::no_fact(&name, arity, &self.names),
            ("undeclared", _) => near::undeclared(&name, arity, &self.names),
            ("unshared", _) => near::unshared(&name, arity),
            ("clash", _) => format!(
                "{name}/{arity} is dynamic here and replicated in another module, so this \
                 module's writes would change the facts of the space: rename the predicate, or \
                 declare it as replicated here too"
            ),
            ("no_trigger", _) => near::no_trigger(&name, arity),
            ("second_handler", _) => format!(
                "this clause of on({name}) runs only if the previous clause fails: merge the \
                 clauses to run both"
            ),
            _ => return None,
        };
        Some((text, Culprit::of(kind, name, arity)))
    }

    /// Returns the place and the message of a syntax error in the clause at an offset. The machine's reader
    /// reports only the end of the clause. Synod's own reader says what is wrong, but does not know the program's
    /// operators.
    fn syntax_error(&self, text: &str, from: u64, what: &Term, needs_stop: bool) -> (u64, String) {
        let offset = |n: u64| usize::try_from(n).unwrap_or(usize::MAX).min(text.len());
        let is_own = |name: &str| {
            self.notation.operators.contains(name)
                && !text::is_infix(name)
                && !text::is_prefix(name)
        };
        match syntax::error_in(text, offset(from), needs_stop, is_own) {
            Some((at, why)) => (at as u64, format!("syntax error: {why}")),
            None => (from, message(what)),
        }
    }
}

/// Returns the procedure of an existence error.
fn unknown_procedure(ball: &Term) -> Option<(String, u32)> {
    let Some(("error", _)) = ball.functor() else { return None };
    let Term::Compound(name, args) = arguments(ball).first()? else { return None };
    let ("existence_error", [kind, indicator]) = (&**name, &**args) else { return None };
    let [name, arity] = arguments(indicator) else { return None };
    (chars(kind) == "procedure").then_some((chars(name), arity_of(arity).ok()?))
}

/// Returns the message and the culprit of any other problem that is about a part of its clause.
fn about_part(what: &Term) -> Option<(String, Culprit)> {
    let ((kind, _), [part]) = (what.predicate()?, arguments(what)) else { return None };
    let culprit = match (kind, arguments(part)) {
        ("singleton", _) => Culprit::Variable(chars(part)),
        ("thrown", _) => return explained(&text::read(&chars(part), text::Dialect::Scryer).ok()?),
        ("as_in_swi", [library]) => Culprit::Term(library.to_string()),
        ("missing_export" | "repeats_names" | "not_evaluable", [name, arity]) => {
            Culprit::of(kind, chars(name), arity_of(arity).ok()?)
        }
        _ => return None,
    };
    Some((message(what), culprit))
}
