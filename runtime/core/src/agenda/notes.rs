//! The notes about time and the agenda, as terms. `commands.cddl` lists them.

use crate::kb::Indicator;
use synod_term::{Term, shape};

pub(crate) const PLANNED: &str = "$planned";
const CANCELLED: &str = "$cancelled";
const TAKEN: &str = "$taken";
pub(crate) const RESULT: &str = "$result";
const TIME: &str = "$time";
/// The rule of a schedule that does not repeat.
pub const ONCE: &str = "once";

/// The predicate whose facts are the entries.
pub fn predicate() -> Indicator {
    Indicator::new(PLANNED, 6)
}

/// A schedule or an activity.
#[derive(Clone, Debug, PartialEq)]
pub struct Entry {
    /// The agent of an activity, or [`super::SCHEDULES`].
    pub owner: String,
    /// The key of an activity, or the event of a schedule. Its only variables are tags of dicts.
    pub key: Term,
    /// When it is carried out next, in microseconds since 1970.
    pub due: u64,
    /// How a schedule repeats, or how an activity is retried.
    pub rule: Term,
    /// What an activity does.
    pub work: Term,
    /// What has happened to an activity so far.
    pub progress: Term,
}

impl Entry {
    /// Returns a schedule.
    pub fn schedule(event: Term, due: u64, rule: Term) -> Self {
        let owner = super::SCHEDULES.to_owned();
        Self { owner, key: event, due, rule, work: Term::EMPTY, progress: Term::EMPTY }
    }

    /// Returns the note that adds it. That replaces an entry with its owner and key, unless the two have the same work and
    /// the same rule other than [`ONCE`]: programs repeat such notes at each start.
    pub fn note(self) -> Term {
        let Self { owner, key, due, rule, work, progress } = self;
        Term::structure(PLANNED, [Term::atom(owner), key, Term::integer(due), rule, work, progress])
    }

    /// Reads such a note, which is also how the entry is stored.
    pub fn decode(note: &[u8]) -> Option<Self> {
        let Instruction::Plan(Head { owner, due, .. }) = Instruction::of(note)? else {
            return None;
        };
        let Ok(Term::Compound(_, args)) = Term::decode_spelled(note) else { return None };
        let [_, key, _, rule, work, progress] = args.try_into().ok()?;
        Some(Self { owner: owner.to_owned(), key, due, rule: rule.normalized(), work, progress })
    }
}

/// Returns the note that removes the entry with a key, if there is one.
pub fn cancelled(owner: &str, key: Term) -> Term {
    Term::structure(CANCELLED, [Term::atom(owner), key])
}

/// Returns the note that removes the entry with a number. Its transaction conflicts if there is none.
pub fn taken(number: i64) -> Term {
    Term::structure(TAKEN, [Term::Integer(number)])
}

/// Returns the note that tells an agent how its activity has ended.
pub fn result(agent: &str, key: Term, result: Term) -> Term {
    Term::structure(RESULT, [Term::atom(agent), key, result])
}

/// Returns the agent, the encoded key and the encoded result in such a note.
pub fn result_in(note: &[u8]) -> Option<(&str, &[u8], &[u8])> {
    let mut args = (shape::predicate(note)? == (RESULT, 3)).then(|| shape::arguments(note))?;
    Some((shape::predicate(args.next()?)?.0, args.next()?, args.next()?))
}

/// Returns the note of the time that triggers without a position had for their handlers.
pub fn time(micros: u64) -> Term {
    Term::structure(TIME, [Term::integer(micros)])
}

/// Returns the time in such a note.
pub fn time_in(note: &[u8]) -> Option<u64> {
    let time = shape::argument(note, 1).filter(|_| shape::predicate(note) == Some((TIME, 1)));
    u64::try_from(integer(time?)?).ok()
}

/// What the state needs of an entry.
pub(crate) struct Head<'a> {
    pub(crate) owner: &'a str,
    pub(crate) key: &'a [u8],
    pub(crate) due: u64,
    rule: &'a [u8],
    work: &'a [u8],
}

impl Head<'_> {
    /// Whether it asks for what a stored entry with its key does already.
    pub(crate) fn repeats(&self, stored: &[u8]) -> bool {
        shape::predicate(self.rule) != Some((ONCE, 0))
            && matches!(Instruction::of(stored), Some(Instruction::Plan(it)) if (it.rule, it.work) == (self.rule, self.work))
    }
}

/// What a note does to the agenda.
pub(crate) enum Instruction<'a> {
    Plan(Head<'a>),
    Cancel(&'a str, &'a [u8]),
    Take(i64),
}

impl<'a> Instruction<'a> {
    pub(crate) fn of(note: &'a [u8]) -> Option<Self> {
        let mut args = shape::arguments(note);
        Some(match shape::predicate(note)? {
            (PLANNED, 6) => Self::Plan(Head {
                owner: shape::predicate(args.next()?)?.0,
                key: args.next()?,
                due: u64::try_from(integer(args.next()?)?).ok()?,
                rule: args.next()?,
                work: args.next()?,
            }),
            (CANCELLED, 2) => Self::Cancel(shape::predicate(args.next()?)?.0, args.next()?),
            (TAKEN, 1) => Self::Take(integer(args.next()?)?),
            _ => return None,
        })
    }
}

fn integer(term: &[u8]) -> Option<i64> {
    if let Ok(Term::Integer(n)) = Term::decode(term) { Some(n) } else { None }
}
