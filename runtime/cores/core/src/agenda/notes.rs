//! The notes about time and the agenda, as terms. `commands.cddl` lists them.

use super::workflows::workflow_in;
use crate::kb::{Indicator, Position};
use crate::private_term::{identity, is_private};
use synod_term::{Term, shape};

pub(crate) const PLANNED: &str = "$planned";
const CANCELLED: &str = "$cancelled";
const TAKEN: &str = "$taken";
const RETRIED: &str = "$retried";
const ENDED: &str = "$ended";
const HANDLED: &str = "$handled";
pub(super) const ORIGIN: &str = "$origin";
pub(crate) const RESULT: &str = "$result";
pub(super) const SET_BY: &str = "$by";
const TIME: &str = "$time";
/// The rule of a schedule that does not repeat.
pub const ONCE: &str = "once";
/// The functor of the rule of an activity.
pub const RETRY: &str = "retry";
/// The argument of that rule which is 1 if the activity replaces the others with its key.
const REPLACES: usize = 9;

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
    /// What has happened to an activity so far, or [who has set a schedule](super::schedule_progress).
    pub progress: Term,
}

/// What an entry has in place of its due time once its result is in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ended {
    /// The position of the result.
    pub at: Position,
    /// Whether the work has succeeded. Then the entry also stays while its result is a dead letter.
    pub has_succeeded: bool,
}

impl Ended {
    /// A list, since a program could declare that any compound term names a subject, which would seal it.
    pub(crate) fn term(self) -> Term {
        let numbers = [self.at.index, self.at.n.into(), self.has_succeeded.into()];
        Term::List(numbers.map(Term::integer).into())
    }

    fn read(term: &[u8]) -> Option<Self> {
        let Term::List(items) = Term::decode(term).ok()? else { return None };
        let [Term::Integer(index), Term::Integer(n), Term::Integer(success)] = items[..] else {
            return None;
        };
        let at = Position { index: index.try_into().ok()?, n: n.try_into().ok()? };
        Some(Self { at, has_succeeded: success != 0 })
    }
}

/// Returns the owner of the entry that a note adds.
pub fn owner_in(note: &[u8]) -> Option<&str> {
    Some(Head::of(note)?.owner)
}

/// Returns the agent that has set a stored schedule.
pub fn author_in(stored: &[u8]) -> Option<&str> {
    Some(shape::predicate(part_of_progress(stored, 1)?)?.0)
}

pub(super) fn part_of_progress(stored: &[u8], n: usize) -> Option<&[u8]> {
    let progress = shape::argument(stored, 6)?;
    shape::argument(progress, n)
        .filter(|_| matches!(shape::predicate(progress), Some((SET_BY, 2 | 3))))
}

/// Returns how a stored entry has ended, if it only waits for the handler of its result.
pub fn ended_in(stored: &[u8]) -> Option<Ended> {
    Head::of(stored)?.ended
}

impl Entry {
    /// Returns a schedule.
    pub fn schedule(event: Term, due: u64, rule: Term) -> Self {
        let owner = super::SCHEDULES.to_owned();
        Self { owner, key: event, due, rule, work: Term::EMPTY, progress: Term::EMPTY }
    }

    /// Returns the note that adds it, unless that is pending already: programs repeat such notes at each start.
    /// `commands.cddl` says what it replaces.
    pub fn note(self) -> Term {
        let Self { owner, key, due, rule, work, progress } = self;
        Term::structure(PLANNED, [Term::atom(owner), key, Term::integer(due), rule, work, progress])
    }

    /// The same for an entry that is due so many microseconds after the commit of the note.
    pub fn delayed_note(self, delay: u64) -> Term {
        let mut note = self.note();
        note.parts_mut()
            .nth(2)
            .into_iter()
            .for_each(|it| *it = Term::integer(-1 - i128::from(delay)));
        note
    }

    /// Reads such a note, which is also how the entry is stored.
    pub fn decode(note: &[u8]) -> Option<Self> {
        let Head { owner, due, .. } = Head::of(note)?;
        let Ok(Term::Compound(_, args)) = Term::decode_spelled(note) else { return None };
        let [_, key, _, rule, work, progress] = args.try_into().ok()?;
        Some(Self { owner: owner.to_owned(), key, due, rule: rule.normalized(), work, progress })
    }
}

fn delay_in(note: &[u8]) -> Option<u64> {
    let due = shape::argument(note, 3).filter(|_| shape::predicate(note) == Some((PLANNED, 6)));
    u64::try_from(-1 - integer(due?)?).ok()
}

/// Whether a note is an [`Entry::delayed_note`], which needs the fourth level.
pub(crate) fn is_delayed(note: &[u8]) -> bool {
    delay_in(note).is_some()
}

/// Whether a note plans an activity whose work is private, which needs the fifth level.
pub fn has_private_work(note: &[u8]) -> bool {
    shape::predicate(note) == Some((PLANNED, 6)) && shape::argument(note, 5).is_some_and(is_private)
}

/// Returns a delayed note as it counts at the time of its commit.
pub(crate) fn with_due_time(note: &[u8], now: u64) -> Option<Vec<u8>> {
    due_at(note, now.saturating_add(delay_in(note)?).min(i64::MAX as u64))
}

/// Returns the note of an entry with another due time.
pub(crate) fn due_at(note: &[u8], due: u64) -> Option<Vec<u8>> {
    let mut note = Term::decode_spelled(note).ok()?;
    *note.parts_mut().nth(2)? = Term::integer(due);
    note.encode().ok()
}

/// Returns the note that removes one entry with a key, if there is one: of activities, that whose turn it is.
pub fn cancelled(owner: &str, key: Term) -> Term {
    Term::structure(CANCELLED, [Term::atom(owner), key])
}

/// Returns the note that removes all activities with a key, or the schedule of an event that an agent has set.
pub fn cancelled_by(owner: &str, key: Term, agent: &str) -> Term {
    Term::structure(CANCELLED, [Term::atom(owner), key, Term::atom(agent)])
}

/// Returns the owner, the encoded key and the agent in either note.
pub fn cancelled_in(note: &[u8]) -> Option<(&str, &[u8], Option<&str>)> {
    let Instruction::Cancel(owner, key, by) = Instruction::of(note)? else { return None };
    Some((owner, key, by))
}

/// Whether a member of the fourth level could not follow a note.
pub(crate) fn needs_fifth_level(note: &[u8]) -> bool {
    shape::predicate(note) == Some((CANCELLED, 3)) || has_private_work(note)
}

/// Returns the note that removes the entry with a number. Its transaction conflicts if there is none.
pub fn taken(number: i64) -> Term {
    Term::structure(TAKEN, [Term::Integer(number)])
}

/// Returns the note that gives the entry with a number its next attempt. It conflicts as [`taken`] does.
pub fn retried(number: i64, due: u64, progress: Term) -> Term {
    Term::structure(RETRIED, [Term::Integer(number), Term::integer(due), progress])
}

/// Returns the note that precedes the [`result`] of the entry with a number. It conflicts as [`taken`] does.
pub fn ended(number: i64, has_succeeded: bool) -> Term {
    Term::structure(ENDED, [Term::Integer(number), Term::Integer(has_succeeded.into())])
}

/// Returns the note that an agent has handled the result at a position. Later operations may start that activity again.
pub fn handled(agent: &str, at: Position) -> Term {
    Term::structure(HANDLED, [Term::atom(agent), Term::integer(at.index), Term::integer(at.n)])
}

/// Whether a note of an agent's command is about the agenda, and yet nothing that its program has asked for.
pub fn is_bookkeeping(note: &[u8]) -> bool {
    matches!(shape::predicate(note), Some((HANDLED | ORIGIN, _)))
}

/// Whether a member of the second level would pass over a note, or over options of the activity that it plans.
pub(crate) fn needs_third_level(note: &[u8]) -> bool {
    let rule = || shape::predicate(shape::argument(note, 4)?);
    match shape::predicate(note) {
        Some((RETRIED, 3) | (ENDED, 2)) => true,
        Some((PLANNED, 6)) => rule().is_some_and(|(_, arity)| arity > 5),
        _ => false,
    }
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
    pub(crate) ended: Option<Ended>,
    pub(crate) rule: &'a [u8],
    work: &'a [u8],
    whole: &'a [u8],
}

impl<'a> Head<'a> {
    pub(crate) fn of(stored: &'a [u8]) -> Option<Self> {
        let Instruction::Plan(head) = Instruction::of(stored)? else { return None };
        Some(head)
    }

    /// Whether it is an activity of a program. Those with one key are carried out one after the other.
    pub(crate) fn takes_turns(&self) -> bool {
        shape::predicate(self.rule).is_some_and(|it| it.0 == RETRY)
            && workflow_in(self.key).is_none()
    }

    /// Whether its program has asked to replace the other activities with its key.
    pub(crate) fn replaces(&self) -> bool {
        self.takes_turns() && shape::argument(self.rule, REPLACES).and_then(integer) == Some(1)
    }

    /// Returns what tells it from the other entries with its key, encoded: the work of an activity, or the agent that has set a schedule.
    pub(crate) fn variant(&self) -> &'a [u8] {
        match self.takes_turns() {
            true => identity(self.work),
            false => part_of_progress(self.whole, 1).unwrap_or_default(),
        }
    }

    /// Whether it is a schedule that recurs.
    pub(crate) fn recurs(&self) -> bool {
        self.owner == super::SCHEDULES && shape::predicate(self.rule) != Some((ONCE, 0))
    }

    /// Whether it asks for what a stored entry with its key does already.
    pub(crate) fn repeats(&self, stored: &[u8]) -> bool {
        let is_same =
            |it: Head<'_>| it.rule == self.rule && identity(it.work) == identity(self.work);
        shape::predicate(self.rule) != Some((ONCE, 0)) && Head::of(stored).is_some_and(is_same)
    }
}

/// What a note does to the agenda.
pub(crate) enum Instruction<'a> {
    Plan(Head<'a>),
    /// An owner, a key, and the agent whose schedule is meant.
    Cancel(&'a str, &'a [u8], Option<&'a str>),
    Take(i64),
    /// The number of an entry, and its next due time and progress, encoded.
    Retry(i64, &'a [u8], &'a [u8]),
    /// The number of an entry, and whether its work has succeeded.
    End(i64, bool),
    Handled(&'a str, Position),
}

impl<'a> Instruction<'a> {
    pub(crate) fn of(note: &'a [u8]) -> Option<Self> {
        let mut args = shape::arguments(note);
        Some(match shape::predicate(note)? {
            (PLANNED, 6) => {
                let (owner, key) = (shape::predicate(args.next()?)?.0, args.next()?);
                let when = args.next()?;
                let (due, ended) = match integer(when) {
                    // A delay gets its time when it is applied.
                    Some(due) => (u64::try_from(due).unwrap_or(0), None),
                    None => (0, Some(Ended::read(when)?)),
                };
                let (rule, work) = (args.next()?, args.next()?);
                Self::Plan(Head { owner, key, due, ended, rule, work, whole: note })
            }
            (RETRIED, 3) => Self::Retry(integer(args.next()?)?, args.next()?, args.next()?),
            (ENDED, 2) => Self::End(integer(args.next()?)?, integer(args.next()?)? != 0),
            (HANDLED, 3) => {
                let owner = shape::predicate(args.next()?)?.0;
                let index = integer(args.next()?)?.try_into().ok()?;
                Self::Handled(owner, Position { index, n: integer(args.next()?)?.try_into().ok()? })
            }
            (CANCELLED, 2 | 3) => {
                let (owner, key) = (shape::predicate(args.next()?)?.0, args.next()?);
                Self::Cancel(owner, key, args.next().and_then(shape::predicate).map(|it| it.0))
            }
            (TAKEN, 1) => Self::Take(integer(args.next()?)?),
            _ => return None,
        })
    }
}

pub(super) fn integer(term: &[u8]) -> Option<i64> {
    if let Ok(Term::Integer(n)) = Term::decode(term) { Some(n) } else { None }
}
