//! Goals that the host has solved in the middle of a host call: transactions in groups, and live goals in one step.

use super::machine::{Answer, Machine};
use crate::engine::evaluator::{Beyond, Evaluator, Handled, World};
use crate::engine::host::Notation;
use crate::terms::arguments::{arguments, chars, items, parts};
use crate::terms::errors;
use std::collections::VecDeque;
use synod_term::Term;
use synod_term::text::Read;

/// The module with the predicates that are called here.
const MODULE: &str = "synod_goals";
/// Inferences of a transaction for which the others of its group wait: some tens of milliseconds.
const MAX_INFERENCES: u64 = 500_000;

/// Requests that can be made again, should the goal have to run by itself.
const QUESTIONS: [&str; 14] = [
    "caller",
    "caller_claims",
    "count",
    "self",
    "node",
    "event_time",
    "json_text",
    "json_get",
    "date_parse",
    "date_format",
    "date_add",
    "date_parts",
    "decode",
    "encode",
];

/// Calls the machine anew for each goal, and keeps its answers.
pub(super) struct Nested {
    machine: &'static Machine,
    max_steps: Option<u64>,
    answers: VecDeque<Term>,
    count: u64,
}

impl Nested {
    pub(super) fn new(machine: &'static Machine) -> Self {
        Self { machine, max_steps: None, answers: VecDeque::new(), count: 0 }
    }

    fn compute(&self, closure: Term) -> Option<Term> {
        self.machine.call(MODULE, closure, &mut |_, _| Err(errors::system("the host is busy")))
    }
}

impl Notation for Nested {
    fn read(&self, text: &str) -> Option<Read> {
        let read = self.compute(Term::structure(
            "goal_of",
            [Term::String(crate::source::with_line_feeds(text).into())],
        ))?;
        let [term, names] = <[Term; 2]>::try_from(parts(read).ok()?.1).ok()?;
        let variable = |name: &Term| match arguments(name) {
            [name, Term::Var(n)] => Some((chars(name), *n)),
            _ => None,
        };
        Some(Read { term, variables: items(&names).iter().map(variable).collect::<Option<_>>()? })
    }

    fn write(&self, value: &Term) -> Option<String> {
        match value {
            Term::Integer(n) => Some(n.to_string()),
            _ if !value.is_ground() => None,
            _ => self.compute(Term::structure("text_of", [value.clone()])).as_ref().map(chars),
        }
    }

    fn program_output(&self, output: &[u8]) -> Vec<u8> {
        output.to_vec()
    }
}

impl Evaluator for Nested {
    fn is_faster(&self) -> bool {
        false
    }

    fn handle(&mut self, _: &Term, _: &mut dyn World) -> Result<Handled, Beyond> {
        Err(Beyond)
    }

    fn call(&mut self, goal: &Term, values: &Term, world: &mut dyn World) -> Result<bool, Beyond> {
        // Only live goals have a limit, and only they want more than one answer.
        let wanted = Term::atom(if self.max_steps.is_some() { "all" } else { "first" });
        let most = Term::integer(self.max_steps.unwrap_or(MAX_INFERENCES));
        let closure = Term::structure("answers_of", [wanted, most, goal.clone(), values.clone()]);
        // The goal may catch the error and go on.
        let mut is_beyond = false;
        let answers = self.machine.call(MODULE, closure, &mut |name, arguments| {
            let answer = if is_beyond { Err(Beyond) } else { request(world, name, arguments) };
            is_beyond = answer.is_err();
            answer.map_err(|Beyond| errors::system("the goal has to run by itself"))
        });
        let (Some(Term::List(answers)), false) = (answers, is_beyond) else { return Err(Beyond) };
        self.answers = answers.into();
        self.count += 1;
        Ok(!self.answers.is_empty())
    }

    fn again(&mut self, _: &mut dyn World) -> Result<bool, Beyond> {
        self.answers.pop_front();
        Ok(!self.answers.is_empty())
    }

    fn is_open(&self) -> bool {
        self.answers.len() > 1
    }

    fn limit(&mut self, max_steps: Option<u64>) {
        self.max_steps = max_steps;
    }

    fn answer(&self) -> Result<Term, Beyond> {
        self.answers.front().cloned().ok_or(Beyond)
    }

    fn end(&mut self, _: &mut dyn World) {
        self.answers.clear();
    }

    fn count(&self) -> u64 {
        self.count
    }
}

/// Carries out what only reads, and what a rollback takes back.
fn request(world: &mut dyn World, name: &str, args: &mut [Term]) -> Result<Answer, Beyond> {
    match name {
        "find" | "handles" | "range" | "more" => return world.page(name, args).map(Answer::Facts),
        "add" | "take_handle" | "take_all" | "take_range" | "emit" | "publish" | "send"
        | "schedule_event" | "cancel_event" | "nesting" | "begin" | "keep" | "rollback" => {
            world.may_write()?
        }
        _ if QUESTIONS.contains(&name) => {}
        _ => return Err(Beyond),
    }
    let request = Term::compound(name, args.to_vec()).unwrap_or_else(|_| Term::atom(name));
    world.answer(request).map(Answer::Term)
}
