//! The notes by which a sender hears what has become of its event. `commands.cddl` lists them.
//!
//! A sender that waits says so beside its event. Each awaited agent then writes a report into the transaction that moves its
//! cursor over the event, so exactly once. Other events cost the log nothing.

use crate::change::{Change, Effect};
use crate::kb::Position;
use synod_term::{Term, shape};

const AWAITED: &str = "$awaited";
const REPORT: &str = "$report";

/// Returns the note that follows the only event of a transaction, if its sender waits for one agent or for all.
pub fn awaited(agent: Option<&str>) -> Term {
    Term::structure(AWAITED, [agent.map_or(Term::Integer(0), Term::atom)])
}

/// Whether the sender of a change's event waits.
pub fn is_awaited(change: &Change) -> bool {
    awaited_in(change).is_some()
}

/// Whether the sender of a change's event waits for this agent, or for this instance `NAME@NODE` of one.
pub fn is_awaited_from(change: &Change, instance: &str) -> bool {
    let agent = instance.split_once('@').map_or(instance, |(name, _)| name);
    let is_named = |(name, _): (&str, usize)| name == instance || name == agent;
    awaited_in(change).is_some_and(|whom| shape::predicate(whom).is_none_or(is_named))
}

fn awaited_in(change: &Change) -> Option<&[u8]> {
    let [_, (_, Effect::Noted { note }), ..] = &*change.effects else { return None };
    shape::argument(note, 1).filter(|_| shape::predicate(note) == Some((AWAITED, 1)))
}

/// How a handler has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// It has succeeded, with a reply.
    Replied,
    /// It has called `refuse/1`.
    Refused,
    /// It has failed or thrown.
    Failed,
    /// It has succeeded without a reply.
    Handled,
    /// No clause is about the event.
    Skipped,
}

impl Ending {
    const ALL: [Self; 5] =
        [Self::Replied, Self::Refused, Self::Failed, Self::Handled, Self::Skipped];

    fn name(self) -> &'static str {
        match self {
            Self::Replied => "replied",
            Self::Refused => "refused",
            Self::Failed => "failed",
            Self::Handled => "handled",
            Self::Skipped => "skipped",
        }
    }
}

/// What has become of an event in one agent.
#[derive(Clone, Debug, PartialEq)]
pub struct Report {
    /// The event's position.
    pub event: Position,
    /// How its handler has ended.
    pub ending: Ending,
    /// The reply, the reason of a refusal, the text of a failure, or `[]`.
    pub term: Term,
}

impl Report {
    /// Returns it as a note.
    pub fn note(self) -> Term {
        let (index, n) = (Term::integer(self.event.index), Term::integer(self.event.n));
        Term::structure(REPORT, [index, n, Term::atom(self.ending.name()), self.term])
    }

    /// Returns the position of the event, if a note is a report. That does not decode its term.
    pub fn event_in(note: &[u8]) -> Option<Position> {
        let mut args = (shape::predicate(note)? == (REPORT, 4)).then(|| shape::arguments(note))?;
        let mut number = || match Term::decode(args.next()?) {
            Ok(Term::Integer(n)) => u64::try_from(n).ok(),
            _ => None,
        };
        Some(Position { index: number()?, n: number()?.try_into().ok()? })
    }

    /// Reads a note.
    pub fn decode(note: &[u8]) -> Option<Self> {
        let event = Self::event_in(note)?;
        let Ok(Term::Compound(_, args)) = Term::decode_spelled(note) else { return None };
        let [_, _, name, term] = args.try_into().ok()?;
        let ending = Ending::ALL.into_iter().find(|it| name.predicate() == Some((it.name(), 0)))?;
        Some(Self { event, ending, term })
    }
}
