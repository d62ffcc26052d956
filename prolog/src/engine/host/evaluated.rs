//! What runs without the machine: handlers, and goals whose answers are sent from here.

use super::fallback::Fallback;
use super::group::Group;
use super::open_calls::{Question, SomeAnswers, print};
use super::passes::Passes;
use super::taking::Taking;
use super::{Host, Reply, answers, calls, member, retract, role};
use crate::engine::evaluator::{Answers, Beyond, Evaluator, Facts, World};
use crate::engine::facts::Page;
use crate::engine::request::{Callee, Class, Request, Taped};
use crate::engine::run::{Phase, RunState};
use crate::terms::arguments::{arguments, encoded};
use crate::terms::errors;
use bytes::Bytes;
use synod_core::kb::End;
use synod_solver::Stop;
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
        // A limit would count the answers of other passes.
        if self.goals.passes.seeks_leading_call() && self.goals.limits().answers == 0 {
            self.facts.log_keys();
        }
        let is_solved = self.answer_here(&mut *evaluator, goal, values);
        self.goals.passes = Default::default();
        if is_solved {
            evaluator.end(self);
        }
        self.evaluator = Some(evaluator);
        is_solved
    }

    fn answer_here(&mut self, evaluator: &mut dyn Evaluator, goal: &Term, values: &Term) -> bool {
        let mut sent = 0;
        let mut next = evaluator.call(goal, values, self);
        let why = loop {
            let output = evaluator.take_output();
            match (next, evaluator.thrown()) {
                (Ok(true), _) => {}
                (Err(Beyond), None) => break Fallback::Call(evaluator.culprit()),
                (_, ball) => {
                    // The machine adds hints to errors.
                    let plain = ball.filter(|it| it.predicate() != Some(("error", 2)));
                    match (ball, plain.and_then(|it| self.notation.write(it))) {
                        (Some(_), None) => {
                            self.goals.stream.has_thrown_before = true;
                            break Fallback::Error;
                        }
                        (Some(_), Some(text)) => {
                            self.goals.stream.threw(&self.goals.secrets, text, ball)
                        }
                        (None, _) => {}
                    }
                    print(output.as_bytes());
                    answers::end_goal(self);
                    return true;
                }
            }
            let is_open = evaluator.is_open();
            // If the machine took the goal over after this answer, it would print the same again.
            if is_open && !output.is_empty() && !self.group.is_transactional() {
                break Fallback::Output;
            }
            print(output.as_bytes());
            self.goals.passes.note_answer();
            let answer = evaluator.answer().map_err(|Beyond| Fallback::Answer);
            let reply = answer.and_then(|values| {
                answers::answered_values(self, is_open, arguments(&values))
                    .map_err(|_| Fallback::Error)
            });
            let why = match reply {
                Ok(Reply::Done) => {
                    (sent, next) = (sent + 1, evaluator.again(self));
                    continue;
                }
                Ok(Reply::Term(Term::Atom(word))) if &*word == "text" => Fallback::Answer,
                Ok(_) => return true,
                Err(why) => why,
            };
            if !output.is_empty() {
                self.output.drain();
            }
            break why;
        };
        self.fallbacks.blame(why);
        self.goals.stream.repeat(sent);
        self.costs.restart_run();
        self.taking.rewind(true);
        if self.facts.is_past() {
            self.facts.leave_past();
        }
        member::restart_goal(&mut self.facts, &mut self.run, &self.group);
        false
    }
}

/// Returns what a goal can take without the machine. It is not told what the machine asks for again.
fn taken(found: SomeAnswers) -> Result<Answers, Beyond> {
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
fn may_write(run: &RunState) -> Result<(), Beyond> {
    match run.phase {
        Phase::Handler | Phase::Transaction => Ok(()),
        _ => Err(Beyond),
    }
}

/// Notes a request, and returns an error unless the machine can run the handler or goal again from its beginning after it.
fn admit(passes: &mut Passes, run: &RunState, class: Class) -> Result<(), Beyond> {
    passes.note_request(class);
    match class {
        Class::Conversion
        | Class::Read
        | Class::Table
        | Class::Identity
        | Class::Run
        | Class::Past => Ok(()),
        // The machine gets the same reply from the tape.
        Class::Input(taped) | Class::Question(taped) => {
            (taped != Taped::Never).then_some(()).ok_or(Beyond)
        }
        // A rollback takes these back, but only within a transaction.
        Class::Savepoint | Class::Write | Class::Effect => may_write(run),
        // `Agent::Goal` does not come this way: see `can_keep_call`.
        Class::Call(..) | Class::Newest | Class::Exit | Class::Control | Class::Exclusive => {
            Err(Beyond)
        }
    }
}

/// Whether the evaluator may call: the machine must not repeat the call if it takes the goal over. A member of a group is
/// run again for the conflicts of others, or by another engine.
fn can_keep_call(taking: &Taking, group: &Group) -> bool {
    !taking.tape().is_full() && !group.is_shared()
}

impl World for Host {
    fn find(&mut self, goal: Term) -> Result<Facts, Beyond> {
        // On a busy machine the limit of steps comes long after the end of the slice.
        if self.group.has_to_stop() {
            return Err(Beyond);
        }
        Ok(self.facts.find_here(goal)?.into())
    }

    fn more(&mut self, number: u64) -> Result<Facts, Beyond> {
        match number {
            Facts::NEXT_PASS => Ok(self.goals.passes.next(&mut self.facts)?),
            _ => Ok(self.facts.more(number)?.into()),
        }
    }

    fn seeks_leading_call(&self) -> bool {
        self.goals.passes.seeks_leading_call()
    }

    fn find_leading(&mut self, goal: Term) -> Result<Facts, Beyond> {
        if self.group.has_to_stop() {
            return Err(Beyond);
        }
        Ok(self.goals.passes.find(&mut self.facts, goal)?)
    }

    fn assert(&mut self, end: synod_solver::End, fact: &Term) -> Result<(), Beyond> {
        may_write(&self.run)?;
        let end = match end {
            synod_solver::End::First => End::First,
            synod_solver::End::Last => End::Last,
        };
        Ok(self.facts.add(end, &encoded(fact)?)?)
    }

    fn retract(&mut self, goal: Term) -> Result<Option<(Bytes, Option<u64>)>, Beyond> {
        may_write(&self.run)?;
        Ok(self.facts.retract_first(goal)?.map(|next| (next.found.fact, next.more)))
    }

    fn retract_next(&mut self, number: u64) -> Result<Option<(Bytes, Option<u64>)>, Beyond> {
        let next = retract::retract_found(self, number)?;
        Ok(next.map(|next| (next.found.fact, next.more)))
    }

    fn retract_all(&mut self, goal: Term) -> Result<(), Beyond> {
        may_write(&self.run)?;
        Ok(self.facts.retract_all(goal)?)
    }

    fn call(&mut self, agent: &str, goal: &Term) -> Result<Answers, Beyond> {
        if !can_keep_call(&self.taking, &self.group) || self.workflows.steps.is_searching() {
            return Err(Beyond);
        }
        self.goals.passes.note_request(Class::Call(Callee::Agent, Taped::Itself));
        self.handler.check_call(&self.start, &self.program, &self.run, &self.batch, false)?;
        let (agent, goal) = (agent.to_owned(), encoded(goal)?.to_vec());
        let question = Question::Call { agent, goal, chunk: 0, timeout_ms: 0 };
        let found = calls::ask_agent(self, question);
        taken(found)
    }

    fn call_more(&mut self, call: u64) -> Result<Answers, Beyond> {
        if !can_keep_call(&self.taking, &self.group) || self.workflows.steps.is_searching() {
            return Err(Beyond);
        }
        let found = calls::ask_agent(self, Question::More(call));
        taken(found)
    }

    fn call_close(&mut self, call: u64) {
        calls::close_call(&mut self.link, &mut self.taking, &mut self.open_calls, call);
    }

    fn answer(&mut self, mut request: Term) -> Result<Term, Stop> {
        let request = Request::read(&mut request).map_err(Beyond::from)?;
        let class = request.class();
        admit(&mut self.goals.passes, &self.run, class)?;
        match self.request(request) {
            Ok(Reply::Term(answer)) => Ok(role::native(self.has_spellings, answer)),
            Ok(Reply::Facts(page)) => {
                let facts = page.facts.iter().map(|found| Term::decode(&found.fact));
                let facts = facts.collect::<Result<Vec<_>, _>>().map_err(|_| Beyond)?;
                Ok(Term::partial(facts, page.more.map_or(Term::EMPTY, Term::integer)))
            }
            // A limit also decides how the handler ends, which the machine has the host note.
            Err(ball) if class == Class::Conversion && !errors::is_limit(&ball) => {
                Err(Stop::Throw(Box::new(role::native(self.has_spellings, ball))))
            }
            _ => Err(Stop::Beyond),
        }
    }

    fn perform(&mut self, mut request: Term) -> Result<(), Beyond> {
        let request = Request::read(&mut request)?;
        admit(&mut self.goals.passes, &self.run, request.class())?;
        self.request(request)?;
        Ok(())
    }

    fn has_handler_acted(&self) -> bool {
        self.handler.mark().is_some_and(|it| self.run.has_acted_since(&self.facts, it))
    }

    fn may_go_on(&mut self) -> bool {
        self.workflows.steps.may_search_on()
    }

    fn shows_output(&self) -> bool {
        !self.workflows.steps.is_searching()
    }

    fn is_goal_typed(&self) -> bool {
        !self.goals.form.is_typed() && !self.batch.is_past_call()
    }
}
