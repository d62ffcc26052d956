//! The note by which a command tells of one run in it: what has run, for whom, and what the run took from outside.
//!
//! A command may hold many handlers, or the goals of many clients. Each goal that writes has a note, directly after its
//! operations. A handler has one only if there is something to record. The notes change no state, and spaces below the
//! third level get none.

use crate::command::{Command, MAX_COMMAND_BYTES, Op};
use crate::kb::{Indicator, Position};
use bytes::Bytes;
use synod_term::spelling::SEALED;
use synod_term::{Term, shape};

/// The name and arity of the note `'$run'(Agent, Work, Flags, Caller, Input, Taken)`.
pub const RUN: (&str, usize) = ("$run", 6);
/// What stands in place of a caller, an input or taken values whose subject is forgotten.
pub const ERASED: &str = "forgotten";
const USER: (&str, usize) = ("user", 1);
/// The bits of a note's flags.
const ENTANGLED: i64 = 1;
const ACTED: i64 = 2;
/// The ids of `new_id/1` are below this one. Runs that commit nothing make theirs up from here on.
pub const FIRST_UNSTORED_ID: u64 = 9_000_000_000_000_000;

/// The predicate with the first id that no node has reserved, in a space that was restored or recovered.
pub const NEXT_ID: &str = "$next_id";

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
    /// Whether an administrator has acted as that caller. This stays readable when the caller is forgotten.
    pub is_acted: bool,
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
        let flags = ENTANGLED * i64::from(self.is_entangled) + ACTED * i64::from(self.is_acted);
        let (agent, flags) = (Term::atom(self.agent), Term::Integer(flags));
        Term::structure(RUN.0, [agent, work, flags, self.caller, input, self.taken])
    }

    /// Returns the encoded note of a run, if an operation is one.
    pub fn in_op(op: &Op) -> Option<&Bytes> {
        if let Op::Note { note } = op { Self::is_one(note).then_some(note) } else { None }
    }

    /// Whether an encoded note has the name of a user. That decodes nothing.
    pub fn is_of_user(note: &[u8]) -> bool {
        shape::argument(note, 4).and_then(shape::predicate) == Some(USER)
    }

    /// Whether it has an input or taken values that can be read.
    pub fn has_record(&self) -> bool {
        matches!(self.input, Input::Recorded(_))
            || self.taken != Term::EMPTY && self.taken != Term::atom(ERASED)
    }

    /// Leaves the inputs and taken values out of a command that has no room for them.
    pub fn drop_records(ops: &mut [Op]) {
        for op in ops {
            let run = Self::in_op(op).and_then(|note| Self::decode_stored(note));
            if let Some(note) = run.filter(Self::has_record).and_then(|it| it.too_large().encode())
            {
                *op = Op::Note { note };
            }
        }
    }

    pub(crate) fn too_large(self) -> Self {
        Self { input: Input::TooLarge, taken: Term::EMPTY, ..self }
    }

    pub(crate) fn encode(self) -> Option<Bytes> {
        self.note().encode().ok().map(Bytes::from)
    }

    /// Reads a note. What is still sealed counts as forgotten.
    pub fn decode(note: &[u8]) -> Option<Self> {
        let mut run = Self::decode_stored(note)?;
        for part in [&mut run.caller, &mut run.taken] {
            if part.predicate() == Some((SEALED, 1)) {
                *part = Term::atom(ERASED);
            }
        }
        if run.taken == Term::atom(ERASED) {
            run.input = Input::Forgotten;
        }
        Some(run)
    }

    /// Reads a note with its sealed parts.
    pub(crate) fn decode_stored(note: &[u8]) -> Option<Self> {
        let term = Self::is_one(note).then(|| Term::decode_spelled(note))?;
        let Ok(Term::Compound(_, args)) = term else { return None };
        let [agent, work, flags, caller, input, taken] = args.try_into().ok()?;
        let input = match input.predicate() {
            _ if input == Term::EMPTY => Input::Absent,
            Some(("input", 1)) => Input::Recorded(input.parts().next()?.clone()),
            Some(("secret", 0)) => Input::Secret,
            Some(("too_large", 0)) => Input::TooLarge,
            _ => Input::Forgotten,
        };
        let Term::Integer(flags) = flags else { return None };
        let (is_entangled, is_acted) = (flags & ENTANGLED != 0, flags & ACTED != 0);
        let agent = agent.predicate()?.0.to_owned();
        Some(Self { agent, work: work_in(&work)?, is_entangled, caller, is_acted, input, taken })
    }
}

/// Encodes a command, without the records of its runs if sealing has made it too large. Its writes matter more.
pub fn encode_fitted(mut command: Command) -> Bytes {
    let bytes = command.encode();
    match &mut command {
        Command::Transact(it) if bytes.len() > MAX_COMMAND_BYTES => {
            RunNote::drop_records(&mut it.ops)
        }
        _ => return bytes,
    }
    command.encode()
}

/// Returns the name of a caller who is a user.
pub(crate) fn user_in(caller: &Term) -> Option<&str> {
    let name = caller.parts().next().filter(|_| caller.predicate() == Some(USER))?;
    // The atom of that name is the empty list.
    Some(name.predicate().map_or("[]", |(name, _)| name))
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

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use synod_term::text::{Dialect, read};

    fn note(arguments: &str) -> Vec<u8> {
        read(&format!("'$run'({arguments})"), Dialect::Scryer).unwrap().encode().unwrap()
    }

    #[test]
    fn every_kind_of_note_is_written_as_it_was_read() {
        for work in ["call(add, 2), 2", "goal(',', 2), 3", "at(7, 3), 0", "nth(0), 1"] {
            for input in ["[]", "input(add(X, X))", "input([])", "secret", "too_large", ERASED] {
                let note = note(&format!("todo, {work}, user(ann), {input}, [a(Y)]"));
                assert_eq!(RunNote::decode(&note).unwrap().encode().unwrap(), note);
            }
        }
    }

    #[test]
    fn a_malformed_note_is_none() {
        let works = ["x", "call(1, 2)", "call(a, -1)", "at(-1, 0)", "nth(4294967296)", "nth(1, 2)"];
        for work in works {
            assert_eq!(
                RunNote::decode(&note(&format!("a, {work}, 0, [], [], []"))),
                None,
                "{work}"
            );
        }
        assert_eq!(RunNote::decode(&note("1, nth(0), 0, [], [], []")), None);
        assert_eq!(RunNote::decode(&note("a, nth(0), 0, [], []")), None);
    }

    proptest! {
        #[test]
        fn damaged_notes_are_read_or_refused(at: prop::sample::Index, byte: u8) {
            let mut note = note("todo, call(add, 2), 0, user(ann), input(add(a, X)), [1]");
            prop_assert_eq!(RunNote::decode(&note[..at.index(note.len())]), None);
            *at.get_mut(&mut note) = byte;
            drop((RunNote::is_of_user(&note), RunNote::decode(&note)));
        }
    }
}
