//! The main loop of a side engine, on the host's side: goals and their answers.

use super::attempt::Attempt;
use super::fallback::Fallback;
use super::{Host, Reply, answers, member, rounds, secret_inputs};
use crate::activity::attempt_in;
use crate::engine::exports::{CallLimits, Exports};
use crate::frame::{GoalKind, GoalText, Member};
use crate::terms::arguments::{arguments, indicators};
use crate::terms::errors::{self, Ball};
use synod_term::{Term, text};

impl Host {
    /// Replies the next goal to solve: `goal(IsOutside, Kind, File)`, `typed(IsOutside, Kind, Goal, Values)`, `call(Kind, Goal,
    /// Values, Inferences)` for one of another agent and for a query of an export, or `transaction(Goal, Values, Inferences)`
    /// for a transaction of an export. Values is `v(…)` with the variables of Goal, or `[]` if the whole goal is to be told
    /// of each answer. One from outside may only call what the program exports.
    /// `typed` makes that of a text, or `None` if it is answered already.
    pub(crate) fn next_goal(
        &mut self,
        mut typed: impl FnMut(&mut Self, &str, &GoalKind) -> Result<Option<Term>, Ball>,
    ) -> Result<Reply, Ball> {
        loop {
            let member = rounds::next_member(self);
            member::begin_member(self, &member);
            // The goal's form is to blame unless the evaluator finds something else.
            if self.evaluator.is_some() {
                self.fallbacks.blame(Fallback::Goal);
            }
            let Member { id, goal, kind, chunk, context } = member;
            self.goals.begin(id, &kind, chunk, context);
            drop(self.problems.take_of_goal());
            let term = match goal {
                GoalText::Text { text } => Ok(typed(self, &text, &kind)?),
                GoalText::Term { term } => self.called(&term, &kind),
                GoalText::Typed { name, body } => self.typed_call(&name, &body, &kind),
            };
            let term = match term {
                Ok(Some(term)) if !self.group.is_too_slow_for_machine() => term,
                Ok(_) => continue,
                Err(ball) => {
                    self.end_goal_with(&ball);
                    continue;
                }
            };
            self.goals.descriptors.begin();
            self.group.note_use_of_machine();
            let is_of_program = !self.goals.is_to_explain() && !asks_for_names(&term);
            self.fallbacks.report(&mut self.link, usize::from(is_of_program));
            return Ok(Reply::Term(term));
        }
    }

    fn end_goal_with(&mut self, ball: &Ball) {
        self.goals.stream.set_error(ball.to_string(), ball.encode().ok());
        answers::end_goal(self);
    }

    /// Returns what the machine is to solve for a typed call. `None` if it was answered here.
    fn typed_call(
        &mut self,
        name: &str,
        body: &str,
        kind: &GoalKind,
    ) -> Result<Option<Term>, Ball> {
        let read = self.goals.form.typed_goal(&self.access, self.has_spellings, name, body)?;
        let (goal, values) = self.name_variables(read, true);
        Ok(self.single_call(goal, values, kind))
    }

    /// Returns what the machine is to solve for another agent. `None` if it was answered here.
    fn called(&mut self, goal: &[u8], kind: &GoalKind) -> Result<Option<Term>, Ball> {
        let goal =
            Term::decode_spelled(goal).map_err(|e| errors::system(format!("the goal: {e}")))?;
        let goal = self.goals.form.spelled_call(&self.access, self.has_spellings, goal);
        if matches!(kind, GoalKind::Part { .. } | GoalKind::Locate { .. }) {
            return Ok(self.single_call(goal, Term::EMPTY, kind));
        }
        // Whoever imports something asks whether it is there.
        if matches!(&goal, Term::Compound(name, args) if &**name == "$exports" && args.len() == 1) {
            let told =
                goal.parts().find_map(|it| secret_inputs::secrets_asked_by(&self.access, it));
            let told = told.unwrap_or_else(|| self.access.indicators());
            let exports = Term::structure("$exports", [told]);
            answers::answered_term(
                self,
                false,
                &Term::structure("answer", [exports, Term::EMPTY]),
            )?;
            return Ok(None);
        }
        let goal = match attempt_in(&goal).filter(|_| self.goals.asker.caller().is_none()) {
            Some((work, origin, commit)) => {
                self.goals.attempt = Attempt::new(origin, commit);
                work.clone()
            }
            None => goal,
        };
        let (limits, is_exported) = match self.goals.asker.caller() {
            Some(caller) => self.access.permit(caller, &goal)?,
            None => (CallLimits::default(), false),
        };
        if let Some(writer) = self.access.writer_in(&goal) {
            return Err(errors::permission("call", "outside_transaction", writer));
        }
        self.take_goal(&goal);
        let values = self.goals.form.take_shape(&goal);
        if self.evaluate_within(limits, &goal, &values) {
            return Ok(None);
        }
        // The evaluator has given up at the latest where the goal writes.
        if self.goals.attempt.is_atomic() {
            self.group.check_alone()?;
            self.goals.form.forget_variables();
            return Ok(Some(Term::structure("attempt", [goal])));
        }
        let kind = Term::atom(if is_exported { "exported" } else { "call" });
        let inferences = Term::integer(limits.inferences);
        Ok(Some(Term::structure("call", [kind, goal, values, inferences])))
    }

    /// Returns what the machine is to solve for a typed goal that is a single call. `None` if it was answered here.
    pub(crate) fn simple_goal(&mut self, read: text::Read, kind: &GoalKind) -> Option<Term> {
        let (goal, values) = self.name_variables(read, matches!(kind, GoalKind::Terms));
        self.single_call(goal, values, kind)
    }

    fn single_call(&mut self, goal: Term, values: Term, kind: &GoalKind) -> Option<Term> {
        let permitted = self.goals.permitted(&self.access, &goal, kind);
        if permitted.is_some_and(|(limits, _)| self.evaluate_within(limits, &goal, &values)) {
            return None;
        }
        let Some((limits, true)) = permitted else {
            return Some(Term::structure(
                "typed",
                [self.goals.is_outside(&self.access), word(kind), goal, values],
            ));
        };
        let inferences = Term::integer(limits.inferences);
        if self.group.is_transactional() {
            return Some(Term::structure("transaction", [goal, values, inferences]));
        }
        Some(Term::structure("call", [Term::atom("asked"), goal, values, inferences]))
    }

    /// Returns what the machine is to solve for a typed goal that it reads by itself from `source`.
    pub(crate) fn unread_goal(&self, source: Term, kind: &GoalKind) -> Term {
        Term::structure("goal", [self.goals.is_outside(&self.access), word(kind), source])
    }

    /// Solves a typed goal without the machine. Returns false if that cannot be done.
    pub(crate) fn evaluate_read(&mut self, read: text::Read, kind: &GoalKind) -> bool {
        let Some((limits, _)) = self.goals.permitted(&self.access, &read.term, kind) else {
            return false;
        };
        let (goal, values) = self.name_variables(read, matches!(kind, GoalKind::Terms));
        let is_solved = self.evaluate_within(limits, &goal, &values);
        if !is_solved {
            self.goals.form.forget_variables();
        }
        is_solved
    }

    fn evaluate_within(&mut self, limits: CallLimits, goal: &Term, values: &Term) -> bool {
        self.goals.limit(&self.watchdog, limits);
        if limits.inferences > 0 || !self.goals.form.has_variables() || self.evaluator.is_none() {
            return false;
        }
        if self.group.is_transactional()
            && let Err(ball) = member::begin_member_transaction(
                &mut self.facts,
                &mut self.run,
                &mut self.link,
                &mut self.group,
            )
        {
            self.end_goal_with(&ball);
            return true;
        }
        self.evaluate_goal(goal, values)
    }

    /// Takes the running goal for its note and its secrets, before it has bound anything.
    pub(super) fn take_goal(&mut self, goal: &Term) {
        let is_transactional = self.group.is_transactional();
        self.goals.take(&self.access, &self.program, &mut self.taking, is_transactional, goal);
        secret_inputs::take_inputs(self, goal);
    }

    /// Returns a goal and `v(…)` with its variables, whose names it notes.
    fn name_variables(&mut self, read: text::Read, as_terms: bool) -> (Term, Term) {
        self.take_goal(&read.term);
        self.goals.form.name_variables(read, as_terms)
    }
}

/// Replies whether any of these predicates is exported with `writes`.
pub(super) fn has_writer(access: &Exports, called: &Term) -> Reply {
    let called = indicators(called);
    let called = called.iter().map(|(name, arity)| (&**name, *arity as usize));
    access.writer_among(called).is_some().into()
}

/// Whether what the machine is to solve is the node's own question for the program's predicates, as for a toplevel's completion.
fn asks_for_names(solved: &Term) -> bool {
    let is_of_names = |goal: &Term| match (goal.predicate(), arguments(goal)) {
        (Some((":", 2)), [module, _]) => module.predicate() == Some(("synod_names", 0)),
        _ => false,
    };
    solved.parts().any(is_of_names)
}

fn word(kind: &GoalKind) -> Term {
    Term::atom(match kind {
        GoalKind::Query | GoalKind::Live => "query",
        GoalKind::Transact => "transact",
        GoalKind::Call => "call",
        GoalKind::Terms => "terms",
        GoalKind::Why { .. }
        | GoalKind::Part { .. }
        | GoalKind::Trace { .. }
        | GoalKind::Locate { .. } => "explain",
    })
}
