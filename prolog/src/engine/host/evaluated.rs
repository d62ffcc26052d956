//! What runs without the machine: handlers, and goals whose answers are sent from here.

use super::calls::{Question, SomeAnswers};
use super::{Host, Reply};
use crate::engine::evaluator::{Answers, Beyond, Evaluator, Facts, World};
use crate::engine::facts::Page;
use crate::engine::run::Phase;
use crate::terms::arguments::{arguments, encoded, parts};
use bytes::Bytes;
use synod_core::kb::End;
use synod_term::Term;

impl From<Page> for Facts {
    fn from(page: Page) -> Self {
        Self { facts: page.facts.into_iter().map(|found| found.fact).collect(), more: page.more }
    }
}

impl Host {
    /// Solves a goal, whose answers are the values of `v(…)`. Returns false if the machine has to do so. It then leaves out
    /// the answers that were sent.
    pub(super) fn evaluate_goal(&mut self, goal: &Term, values: &Term) -> bool {
        let Some(mut evaluator) = self.evaluator.take() else { return false };
        self.asked.begin(true);
        let is_solved = self.answer_here(&mut *evaluator, goal, values);
        self.asked.is_noted = false;
        if is_solved {
            evaluator.end(self);
        }
        self.evaluator = Some(evaluator);
        is_solved
    }

    fn answer_here(&mut self, evaluator: &mut dyn Evaluator, goal: &Term, values: &Term) -> bool {
        let mut sent = 0;
        let mut next = evaluator.call(goal, values, self);
        while next == Ok(true) {
            let is_open = evaluator.is_open();
            let answered = evaluator.answer().and_then(|values| {
                self.answered_values(is_open, arguments(&values)).map_err(Beyond::from)
            });
            match answered {
                Ok(Reply::Done) => sent += 1,
                // The machine has to write the answer.
                Ok(Reply::Term(Term::Atom(word))) if &*word == "text" => next = Err(Beyond),
                Ok(_) => return true,
                Err(Beyond) => next = Err(Beyond),
            }
            if next.is_ok() {
                next = evaluator.again(self);
            }
        }
        match next {
            Ok(_) => {
                self.end_goal();
                true
            }
            Err(Beyond) => {
                self.goals.repeated = sent;
                self.restart_goal();
                false
            }
        }
    }

    /// Returns what a goal can take without the machine. It is not told what the machine asks for again.
    fn taken(&mut self, found: SomeAnswers) -> Result<Answers, Beyond> {
        if !found.is_plain() {
            return Err(Beyond);
        }
        let goal = |answer: &Vec<u8>| match Term::decode(answer) {
            Ok(Term::Compound(_, args)) => match <[Term; 2]>::try_from(args) {
                Ok([goal, Term::List(residuals)]) if residuals.is_empty() => Ok(goal),
                _ => Err(Beyond),
            },
            _ => Err(Beyond),
        };
        let goals = found.answers.iter().map(goal).collect::<Result<_, _>>()?;
        Ok(Answers { goals, more: found.more.then_some(found.call) })
    }

    /// Returns an error if what runs may not write.
    fn may_write(&self) -> Result<(), Beyond> {
        match self.run.phase {
            Phase::Handler | Phase::Transaction => Ok(()),
            _ => Err(Beyond),
        }
    }
}

impl World for Host {
    fn find(&mut self, goal: Term) -> Result<Facts, Beyond> {
        Ok(self.facts.find_here(goal)?.into())
    }

    fn more(&mut self, number: u64) -> Result<Facts, Beyond> {
        Ok(self.facts.more(number)?.into())
    }

    fn assert(&mut self, end: synod_solver::End, fact: &Term) -> Result<(), Beyond> {
        self.may_write()?;
        let end = match end {
            synod_solver::End::First => End::First,
            synod_solver::End::Last => End::Last,
        };
        Ok(self.facts.add(end, &encoded(fact)?)?)
    }

    fn retract(&mut self, goal: Term) -> Result<Option<(Bytes, Option<u64>)>, Beyond> {
        self.may_write()?;
        Ok(self.facts.retract_first(goal)?.map(|next| (next.found.fact, next.more)))
    }

    fn retract_next(&mut self, number: u64) -> Result<Option<(Bytes, Option<u64>)>, Beyond> {
        let next = self.retract_found(number)?;
        Ok(next.map(|next| (next.found.fact, next.more)))
    }

    fn retract_all(&mut self, goal: Term) -> Result<(), Beyond> {
        self.may_write()?;
        Ok(self.facts.retract_all(goal)?)
    }

    fn call(&mut self, agent: &str, goal: &Term) -> Result<Answers, Beyond> {
        if !self.asked.can_keep() {
            return Err(Beyond);
        }
        self.check_call(false)?;
        let (agent, goal) = (agent.to_owned(), encoded(goal)?.to_vec());
        let question = Question::Call { agent, goal, chunk: 0, timeout_ms: 0 };
        let found = self.ask_agent(question);
        self.taken(found)
    }

    fn call_more(&mut self, call: u64) -> Result<Answers, Beyond> {
        if !self.asked.can_keep() {
            return Err(Beyond);
        }
        let found = self.ask_agent(Question::More(call));
        self.taken(found)
    }

    fn call_close(&mut self, call: u64) {
        self.close_call(call);
    }

    fn answer(&mut self, request: Term) -> Result<Term, Beyond> {
        let (name, mut arguments) = parts(request)?;
        match self.request(&name, &mut arguments)? {
            Reply::Term(answer) => Ok(self.native(answer)),
            Reply::Done => Ok(Term::EMPTY),
            _ => Err(Beyond),
        }
    }

    fn perform(&mut self, request: Term) -> Result<(), Beyond> {
        self.may_write()?;
        let (name, mut arguments) = parts(request)?;
        self.request(&name, &mut arguments)?;
        Ok(())
    }
}
