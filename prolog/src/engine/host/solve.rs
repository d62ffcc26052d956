//! Goals that only read, many of which are solved in one step without the machine.

use super::Host;
use super::goals::Variables;
use crate::engine::evaluator::Evaluator;
use crate::engine::exports::CallLimits;
use crate::engine::values::Shape;
use crate::frame::{Answer, FromEngine, GoalKind, GoalText, SolveGoal, Solved};
use crate::terms::arguments::arguments;
use synod_term::Term;

/// Instructions that one of many goals may take, since the others wait for it: about a millisecond.
const MAX_STEPS: u64 = 10_000;
/// Bytes of all answers that are sent together, at most.
const MAX_BYTES: usize = 1 << 20;

impl Host {
    /// Sends all answers of each goal that needs neither the machine nor much time.
    pub(super) fn solve_all(&mut self, goals: &[SolveGoal], at_least: u64) {
        self.reach(at_least);
        self.run.clear();
        self.goals.must_commit = false;
        let mut left = MAX_BYTES;
        let results = match self.evaluator.take() {
            Some(mut evaluator) => {
                evaluator.limit(Some(MAX_STEPS));
                let solve = |goal| self.solve_one(&mut *evaluator, goal, &mut left);
                let results = goals.iter().map(solve).collect();
                evaluator.limit(None);
                self.evaluator = Some(evaluator);
                results
            }
            None => goals.iter().map(|_| None).collect(),
        };
        // Who follows answers is not told what a goal prints.
        drop(self.output.drain());
        let at = self.facts.replica.version();
        self.link.send(&FromEngine::Solved { results, at });
    }

    fn solve_one(
        &mut self,
        evaluator: &mut dyn Evaluator,
        goal: &SolveGoal,
        left: &mut usize,
    ) -> Option<Solved> {
        self.goals.caller.clone_from(&goal.caller);
        let (goal, values) = self.goal_and_values(&goal.goal)?;
        let (limits, _) = self.permitted(&goal, &GoalKind::Live)?;
        if limits != CallLimits::default() {
            return None;
        }
        self.watchdog.start_timer();
        self.facts.begin();
        self.asked.begin(true);
        let last_call = self.next_call;
        let answers = self.all_answers(evaluator, &goal, &values, left);
        self.asked.is_noted = false;
        let answers = answers?;
        evaluator.end(self);
        Some(Solved {
            answers,
            reads: self.facts.readings(),
            has_called: self.next_call != last_call,
        })
    }

    /// Returns a goal and `v(…)` with its variables, and notes what these stand for.
    pub(super) fn goal_and_values(&mut self, goal: &GoalText) -> Option<(Term, Term)> {
        self.goals.signature = None;
        match goal {
            GoalText::Typed { name, body } => self.typed_goal(name, body).ok(),
            GoalText::Text { text } => Some(self.name_variables(self.notation.read(text)?, false)),
            GoalText::Term { term } => {
                let goal = self.native(Term::decode_spelled(term).ok()?);
                let shape = Shape::of(&goal)?;
                let values = shape.variables();
                self.goals.variables = Some(Variables::Of(shape));
                Some((goal, values))
            }
        }
    }

    fn all_answers(
        &mut self,
        evaluator: &mut dyn Evaluator,
        goal: &Term,
        values: &Term,
        left: &mut usize,
    ) -> Option<Vec<Answer>> {
        let mut answers = Vec::new();
        let mut is_found = evaluator.call(goal, values, self).ok()?;
        while is_found {
            let answer = self.answer_of_values(arguments(&evaluator.answer().ok()?)).ok()??;
            let answer = self.typed_answer(answer).ok()?;
            let size = answer.text.len() + answer.term.as_ref().map_or(0, Vec::len);
            *left = left.checked_sub(size)?;
            answers.push(answer);
            is_found = evaluator.again(self).ok()?;
        }
        Some(answers)
    }
}
