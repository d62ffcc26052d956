//! Transactions of several clients: they are run one after the other without the machine, and committed together.

use super::{Host, Reply};
use crate::engine::evaluator::Evaluator;
use crate::engine::exports::CallLimits;
use crate::frame::{FromEngine, GroupResult, Run, SolveGoal};
use crate::terms::arguments::arguments;
use crate::terms::errors::Ball;
use synod_term::Term;

impl Host {
    /// Runs goals as one transaction, and sends what came of each. Those that need the machine or call an agent are left out.
    pub(super) fn solve_group(&mut self, goals: &[SolveGoal], at_least: u64) {
        self.reach(at_least);
        self.facts.begin();
        self.run.clear();
        self.goals.combines = false;
        let results = match self.evaluator.take() {
            Some(mut evaluator) => {
                self.asked.is_in_group = true;
                let results = self.transact_group(&mut *evaluator, goals);
                self.asked.is_in_group = false;
                self.evaluator = Some(evaluator);
                results
            }
            None => goals.iter().map(|_| GroupResult::Alone).collect(),
        };
        let at = self.facts.replica.version();
        self.link.send(&FromEngine::Group { results, at });
    }

    fn transact_group(
        &mut self,
        evaluator: &mut dyn Evaluator,
        goals: &[SolveGoal],
    ) -> Vec<GroupResult> {
        let threw = |ball: &Ball| GroupResult::Threw {
            text: ball.to_string(),
            term: ball.encode().unwrap_or_default(),
        };
        loop {
            // The node has made sure that the replica is fresh.
            if let Err(ball) = self.begin(false) {
                return goals.iter().map(|_| threw(&ball)).collect();
            }
            self.goals.must_commit = false;
            let results: Vec<_> =
                goals.iter().map(|goal| self.transact_one(evaluator, goal)).collect();
            // The time until the outcome arrives is not the program's.
            self.watchdog.stop_timer();
            let is_done = |result: &GroupResult| matches!(result, GroupResult::Answered { .. });
            let done = (0..).zip(&results).filter(|(_, result)| is_done(result));
            let done = done.map(|(n, _)| n).collect();
            let committed = self.commit(Run::Group { done });
            self.watchdog.start_timer();
            match committed {
                // What they have read has changed.
                Ok(Reply::Term(Term::Atom(word))) if &*word == "false" => {}
                Ok(_) => return results,
                Err(ball) => {
                    let ended = |result| match result {
                        GroupResult::Alone => GroupResult::Alone,
                        _ => threw(&ball),
                    };
                    return results.into_iter().map(ended).collect();
                }
            }
        }
    }

    /// Runs a goal, and takes back what it has done if it fails or needs the machine.
    fn transact_one(&mut self, evaluator: &mut dyn Evaluator, goal: &SolveGoal) -> GroupResult {
        let SolveGoal { goal, caller } = goal;
        self.goals.caller.clone_from(caller);
        let Some((goal, values)) = self.goal_and_values(goal) else { return GroupResult::Alone };
        let permitted = self.permitted_in_transaction(&goal);
        let writes = self.loading.access.writer_in(&goal).is_some();
        let is_guarded = writes || self.loading.access.keeps_whole_for(caller.as_ref());
        let is_plain =
            |(limits, is_exported)| limits == CallLimits::default() && (is_exported || !is_guarded);
        if !permitted.is_some_and(is_plain) || !self.run.has_room_for_answer() {
            return GroupResult::Alone;
        }

        self.watchdog.start_timer();
        self.asked.begin(true);
        let mark = self.run.mark(&self.facts);
        let found = evaluator.call(&goal, &values, self);
        let answer = found.and_then(|found| found.then(|| evaluator.answer()).transpose());
        if answer.is_ok() {
            evaluator.end(self);
        }
        self.asked.is_noted = false;
        let output = self.output.drain();
        let result = match answer {
            Ok(Some(_)) if self.check_invariants(mark.savepoint).is_err() => GroupResult::Alone,
            Ok(Some(values)) => {
                let answer = self.answer_of_values(arguments(&values)).ok().flatten();
                let answer = answer.and_then(|it| self.typed_answer(it).ok());
                answer.map_or(GroupResult::Alone, |answer| GroupResult::Answered { answer, output })
            }
            Ok(None) => GroupResult::Failed { output },
            Err(_) => GroupResult::Alone,
        };
        match &result {
            GroupResult::Answered { answer, .. } => self.run.add_answer(answer),
            _ => self.run.roll_back_all(&mut self.facts, mark),
        }
        self.goals.must_commit |= writes && matches!(result, GroupResult::Answered { .. });
        result
    }
}
