//! The note by which a command tells of one run in it: what has run, for whom, and what the run took from outside.
//!
//! A command may hold many handlers, or the goals of many clients. Each goal that writes has a note, directly after its
//! operations. A handler has one only if there is something to record. The notes change no state, and spaces below the
//! third level get none.

use crate::kb::{Indicator, Position};
use synod_term::{Term, shape};

/// The name and arity of the note `'$run'(Agent, Work, IsEntangled, Caller, Input, Taken)`.
pub const RUN: (&str, usize) = ("$run", 6);
/// What stands in place of a caller, an input or taken values whose subject is forgotten.
pub const ERASED: &str = "forgotten";

/// What has run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Work {
    /// `call(Name, Arity)`: a predicate of the program, as one transaction.
    Call(Indicator),
    /// `goal(Name, Arity)`: any other goal with this principal functor, or one of its transactions.
    Goal(Indicator),
    /// `at(Index, N)`: the handler of the trigger at this position.
    At(Position),
    /// `nth(N)`: the handler of a trigger in the command's [`Record`](crate::command::Record), counted from 0.
    Nth(u32),
}

/// What a run was started with.
#[derive(Clone, Debug, PartialEq)]
pub enum Input {
    /// `[]`: the log has the trigger elsewhere, or the program has not asked for a record.
    Absent,
    /// `input(Term)`: the goal of a call, or the argument of `on/1` for a watched change.
    Recorded(Term),
    /// `secret`: the program has marked an input so.
    Secret,
    /// `too_large`: the record would not have fitted into the command.
    TooLarge,
    /// `forgotten`: the record was sealed with a subject that is forgotten.
    Forgotten,
}

/// One run of a handler or a goal.
#[derive(Clone, Debug, PartialEq)]
pub struct RunNote {
    /// The agent whose program has run.
    pub agent: String,
    /// What has run.
    pub work: Work,
    /// Whether it has retracted a fact that an earlier run of the command had added. The command has neither write, so its
    /// operations cannot be divided among the runs.
    pub is_entangled: bool,
    /// As `caller/1` gives it, or `[]`.
    pub caller: Term,
    /// What it was started with.
    pub input: Input,
    /// A list of what it took from outside, which only engines interpret.
    pub taken: Term,
}

impl RunNote {
    /// Whether a note is one of these. That decodes nothing.
    pub fn is_one(note: &[u8]) -> bool {
        shape::predicate(note) == Some(RUN)
    }

    /// Returns it as a note. Its input and what it took must share no variables.
    pub fn note(self) -> Term {
        let named = |kind: &str, of: Indicator| {
            Term::structure(kind, [Term::atom(&*of.name), Term::integer(of.arity)])
        };
        let work = match self.work {
            Work::Call(of) => named("call", of),
            Work::Goal(of) => named("goal", of),
            Work::At(at) => Term::structure("at", [Term::integer(at.index), Term::integer(at.n)]),
            Work::Nth(n) => Term::structure("nth", [Term::integer(n)]),
        };
        let input = match self.input {
            Input::Absent => Term::EMPTY,
            Input::Recorded(term) => Term::structure("input", [term]),
            Input::Secret => Term::atom("secret"),
            Input::TooLarge => Term::atom("too_large"),
            Input::Forgotten => Term::atom(ERASED),
        };
        let (agent, flag) = (Term::atom(self.agent), Term::Integer(self.is_entangled.into()));
        Term::structure(RUN.0, [agent, work, flag, self.caller, input, self.taken])
    }

    /// Reads a note. An input that is still sealed counts as forgotten.
    pub fn decode(note: &[u8]) -> Option<Self> {
        let term = Self::is_one(note).then(|| Term::decode_spelled(note))?;
        let Ok(Term::Compound(_, args)) = term else { return None };
        let [agent, work, flag, caller, input, taken] = args.try_into().ok()?;
        let input = match input.predicate() {
            _ if input == Term::EMPTY => Input::Absent,
            Some(("input", 1)) => Input::Recorded(input.parts().next()?.clone()),
            Some(("secret", 0)) => Input::Secret,
            Some(("too_large", 0)) => Input::TooLarge,
            _ => Input::Forgotten,
        };
        let (agent, is_entangled) = (agent.predicate()?.0.to_owned(), flag != Term::Integer(0));
        Some(Self { agent, work: work_in(&work)?, is_entangled, caller, input, taken })
    }
}

fn work_in(term: &Term) -> Option<Work> {
    let Term::Compound(kind, args) = term else { return None };
    let Term::Integer(last) = *args.last()? else { return None };
    let last = u32::try_from(last).ok()?;
    Some(match (&**kind, &args[..]) {
        ("call", [name, _]) => Work::Call(Indicator::new(name.predicate()?.0, last)),
        ("goal", [name, _]) => Work::Goal(Indicator::new(name.predicate()?.0, last)),
        ("at", [Term::Integer(index), _]) => {
            Work::At(Position { index: (*index).try_into().ok()?, n: last })
        }
        ("nth", [_]) => Work::Nth(last),
        _ => return None,
    })
}
