//! The calls to other agents whose answers are not all taken. The node knows a call by a number, and the machine wants
//! each answer in the form of the goal that it has called, so that form is kept under the number. The caller opens a
//! call before it has the first answers replied, and closes one whose last answers it does not take.

use super::Reply;
use super::handler::Handler;
use crate::engine::output;
use crate::engine::values::Shape;
use crate::terms::arguments::{arguments, decoded, renumber_variables};
use crate::terms::errors::{self, Ball};
use std::collections::BTreeMap;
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

/// The calls that may have further answers.
#[derive(Debug, Default)]
pub(super) struct OpenCalls {
    last_number: u64,
    /// The goals of open calls to other agents, if the machine is told only the values of their variables.
    called: BTreeMap<u64, Shape>,
    /// The goals of all open calls, if the machine needs their spellings in the answers.
    spelled_calls: BTreeMap<u64, Term>,
}

impl OpenCalls {
    pub(super) fn new_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    /// Passes over the numbers that a copy of the engine may have used. The node may still know the copy's calls.
    pub(super) fn skip_numbers_of_copy(&mut self) {
        self.last_number += 1 << 24;
    }

    pub(super) fn open(&mut self, call: u64, shape: Option<Shape>, spelled: Option<Term>) {
        self.spelled_calls.extend(spelled.map(|goal| (call, goal)));
        self.called.extend(shape.map(|shape| (call, shape)));
    }

    pub(super) fn close(&mut self, call: u64) {
        self.called.remove(&call);
        self.spelled_calls.remove(&call);
    }

    /// Replies `call(Call, Answers, More)`. An answer is `answer(Goal, Residuals)`, or `v(…)` with the values of the goal's
    /// variables. An error after some answers is the last item of the list.
    pub(super) fn reply_answers(
        &mut self,
        handler: &mut Handler,
        found: SomeAnswers,
    ) -> Result<Reply, Ball> {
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
            self.close(call);
        }
        if let Some(error) = error {
            let error = decoded(&error)?;
            handler.note_lost_call(errors::is_of_lost_call(&error));
            if terms.is_empty() {
                return Err(error);
            }
            terms.push(Term::structure("@error", [error]));
        }
        let call = Term::integer(call);
        let more = Term::atom(if more { "true" } else { "false" });
        Ok(Reply::Term(Term::structure("call", [call, Term::List(terms), more])))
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
pub(super) fn answers_of(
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
        // Standard output is a file in memory.
        drop(output::put(output));
    }
}
