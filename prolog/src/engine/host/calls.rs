//! Goals that a program has other agents solve.

use super::{Host, Reply};
use crate::engine::run::unexpected;
use crate::engine::values::Shape;
use crate::frame::{CallResult, Called, FromEngine, MAX_UDP_BYTES, ToEngine, Wanted};
use crate::terms::arguments::{
    arguments, chars, decoded, encoded, encoded_within, items, number, renumber_variables,
};
use crate::terms::errors::{self, Ball};
use std::io::Write;
use synod_term::Term;

/// The most variables in one answer of a call. More would clash with those of the next answer.
const VARIABLES_PER_ANSWER: u32 = 1 << 20;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Question {
    Call {
        agent: String,
        goal: Vec<u8>,
        chunk: u32,
        timeout_ms: u64,
    },
    Udp {
        scope: String,
        term: Vec<u8>,
        timeout_ms: u64,
    },
    /// Further answers of a call.
    More(u64),
}

/// Some answers of a call.
#[derive(Clone, Debug, Default)]
pub(super) struct SomeAnswers {
    pub(super) call: u64,
    /// Encoded `answer(Goal, Residuals)` terms.
    pub(super) answers: Vec<Vec<u8>>,
    pub(super) more: bool,
    /// What the goal has thrown after them.
    pub(super) error: Option<Vec<u8>>,
    pub(super) output: Vec<u8>,
}

impl SomeAnswers {
    /// Whether there is more to do than to take the answers.
    pub(super) fn is_plain(&self) -> bool {
        self.error.is_none() && self.output.is_empty()
    }
}

impl Host {
    /// Opens a call, and replies with its first answers.
    pub(super) fn call_agent(
        &mut self,
        agent: &Term,
        goal: &Term,
        chunk: &Term,
        timeout: &Term,
    ) -> Result<Reply, Ball> {
        self.check_call(true)?;
        let chunk = u32::try_from(number(chunk)?).unwrap_or(1);
        let shape = Shape::of(goal);
        let spelled = self.has_spellings.then(|| goal.clone());
        let (agent, goal) = (chars(agent), encoded(goal)?.to_vec());
        let timeout_ms = number(timeout)?;
        let found = self.ask_agent(Question::Call { agent, goal, chunk, timeout_ms });
        self.spelled_calls.extend(spelled.map(|goal| (found.call, goal)));
        self.called.extend(shape.map(|shape| (found.call, shape)));
        self.reply_answers(found)
    }

    /// Replies with further answers of a call.
    pub(super) fn more_answers(&mut self, call: u64) -> Result<Reply, Ball> {
        let found = self.ask_agent(Question::More(call));
        self.reply_answers(found)
    }

    /// Has the node ask another agent. [`Host::ask_agent`] first looks at what an earlier run has got.
    pub(super) fn ask_agent_now(&mut self, question: Question) -> SomeAnswers {
        let call = match question {
            Question::Udp { scope, term, timeout_ms } => {
                self.next_call += 1;
                let call = self.next_call;
                self.link.send(&FromEngine::UdpRequest { call, scope, term, timeout_ms });
                call
            }
            Question::Call { agent, goal, chunk, timeout_ms } => {
                self.next_call += 1;
                let call = self.next_call;
                self.goals.note_action(&self.link);
                self.explaining.parts.open(call, &agent, &goal);
                self.note_call_outside(&agent, &goal);
                let (as_of, secrets) =
                    (self.facts.past_index(), self.goals.secrets.passed_in(&goal));
                let frame =
                    FromEngine::Call { call, agent, goal, chunk, timeout_ms, as_of, secrets };
                self.link.send(&frame);
                call
            }
            Question::More(call) => {
                self.goals.note_action(&self.link);
                self.link.send(&FromEngine::CallMore { call });
                call
            }
        };
        let found = self.receive_answers(call);
        self.explaining.parts.add_answers(call, &found.answers);
        found
    }

    /// Ends a call whose other answers nobody wants.
    pub(super) fn close_call(&mut self, call: u64) {
        self.called.remove(&call);
        self.spelled_calls.remove(&call);
        let call = self.forget_call(call);
        self.link.send(&FromEngine::CallClose { call });
    }

    /// Sends a request into a tunnel, and replies with its answers.
    pub(super) fn udp_request(
        &mut self,
        scope: String,
        term: &Term,
        timeout: &Term,
    ) -> Result<Reply, Ball> {
        let term = encoded_within(term, MAX_UDP_BYTES, "sent_term_bytes")?;
        self.check_call(true)?;
        let found = self.ask_agent(Question::Udp { scope, term, timeout_ms: number(timeout)? });
        self.reply_answers(found)
    }

    fn receive_answers(&mut self, call: u64) -> SomeAnswers {
        self.batch.has_called = true;
        match self.link.receive() {
            ToEngine::CallAnswers { call: of, answers, more, error, output } if of == call => {
                SomeAnswers { call, answers, more, error, output }
            }
            other => unexpected("answers of a call", &other),
        }
    }

    /// Replies `call(Call, Answers, More)`. An answer is `answer(Goal, Residuals)`, or `v(…)` with the values of the goal's
    /// variables. An error after some answers is the last item of the list.
    fn reply_answers(&mut self, found: SomeAnswers) -> Result<Reply, Ball> {
        let SomeAnswers { call, answers, more, error, output } = found;
        print(&output);
        let mut terms = answers_of(&answers, self.spelled_calls.get(&call), &mut 0)?;
        if let Some(shape) = self.called.get(&call) {
            for term in &mut terms {
                if let Some(values) = values_of(shape, term) {
                    *term = values;
                }
            }
        }
        if !more {
            self.called.remove(&call);
            self.spelled_calls.remove(&call);
        }
        if let Some(error) = error {
            let error = decoded(&error)?;
            self.batch.has_lost_call |= errors::is_of_lost_call(&error);
            if terms.is_empty() {
                return Err(error);
            }
            terms.push(Term::structure("@error", [error]));
        }
        let call = Term::integer(call);
        let more = Term::atom(if more { "true" } else { "false" });
        Ok(Reply::Term(Term::structure("call", [call, Term::List(terms), more])))
    }

    /// Has the node make several calls at once.
    pub(super) fn ask_agents(
        &mut self,
        calls: Vec<Called>,
        wanted: Wanted,
        timeout_ms: u64,
    ) -> Vec<CallResult> {
        calls.iter().for_each(|it| self.note_call_outside(&it.agent, &it.goal));
        let as_of = self.facts.past_index();
        let secrets = calls.iter().map(|it| self.goals.secrets.passed_in(&it.goal)).collect();
        self.link.send(&FromEngine::CallAll { calls, wanted, timeout_ms, as_of, secrets });
        match self.link.receive() {
            ToEngine::AllAnswers { results } => results,
            other => unexpected("answers of calls", &other),
        }
    }

    /// Calls several agents at once: `calls` is a list of `c(Agent, Goal)`. Replies a list of `r(Answers, End)`, where End
    /// is `end`, `threw(Ball)` or `lost(Error)`.
    pub(super) fn call_all(
        &mut self,
        calls: &Term,
        wanted: &Term,
        timeout: &Term,
    ) -> Result<Reply, Ball> {
        self.check_call(true)?;
        let called = |call: &Term| match arguments(call) {
            [agent, goal] => Ok(Called { agent: chars(agent), goal: encoded(goal)?.to_vec() }),
            _ => Err(errors::system("a call is no call")),
        };
        let mut goals = items(calls).iter().map(|call| arguments(call).get(1));
        let calls = items(calls).iter().map(called).collect::<Result<Vec<_>, Ball>>()?;
        let wanted = match &*chars(wanted) {
            "all" => Wanted::All,
            "one" => Wanted::One,
            _ => Wanted::First,
        };
        let timeout_ms = number(timeout)?;
        self.batch.has_called = true;
        self.goals.note_action(&self.link);
        let noted = self.explaining.parts.is_calling().then(|| calls.clone());
        let results = self.ask_agents(calls, wanted, timeout_ms);
        self.explaining.parts.add_results(noted.unwrap_or_default(), &results);
        let mut variables = 0;
        let mut terms = Vec::with_capacity(results.len());
        for CallResult { answers, thrown, lost, output } in results {
            print(&output);
            let end = match (thrown, lost) {
                (Some(ball), _) => Term::structure("threw", [decoded(&ball)?]),
                (None, Some(error)) => Term::structure("lost", [decoded(&error)?]),
                (None, None) => Term::atom("end"),
            };
            let goal = goals.next().flatten();
            let is_missing = |ball| {
                let goal = goal.and_then(|it| it.encode().ok()).unwrap_or_default();
                errors::is_of_missing_export(ball, &goal)
            };
            self.batch.has_lost_call |= arguments(&end)
                .first()
                .is_some_and(|it| errors::is_of_lost_call(it) || is_missing(it));
            let goal = goal.filter(|_| self.has_spellings);
            let answers = Term::list(answers_of(&answers, goal, &mut variables)?);
            terms.push(Term::structure("r", [answers, end]));
        }
        Ok(Reply::Term(Term::list(terms)))
    }
}

/// Returns the values of an answer without residual goals.
fn values_of(shape: &Shape, answer: &Term) -> Option<Term> {
    match arguments(answer) {
        [goal, residuals] if *residuals == Term::EMPTY => shape.values(goal),
        _ => None,
    }
}

/// Decodes answers, spelled like their goal if that is given.
/// Each has variables of its own, numbered from where those of the last one end.
fn answers_of(
    answers: &[Vec<u8>],
    goal: Option<&Term>,
    variables: &mut u32,
) -> Result<Vec<Term>, Ball> {
    let mut terms = Vec::with_capacity(answers.len() + 1);
    for answer in answers {
        *variables = variables.wrapping_add(VARIABLES_PER_ANSWER);
        let mut answer = renumber_variables(decoded(answer)?, *variables);
        answer.parts_mut().zip(goal).for_each(|(solved, goal)| solved.spell_like(goal));
        terms.push(answer);
    }
    Ok(terms)
}

/// Prints what a goal has printed elsewhere, as if it had run in the machine.
pub(super) fn print(output: &[u8]) {
    if !output.is_empty() {
        let mut stdout = std::io::stdout();
        // Standard output is a file in memory.
        drop(stdout.write_all(output).and_then(|()| stdout.flush()));
    }
}
