//! How far a rebuild has come. Its cursor cannot tell that alone, since calls and events are repeated in the order of their
//! commits. So each command of a rebuild also replaces an entry of its held agenda.

use super::tally::Tally;
use crate::agenda::note;
use synod_core::agenda::{Entry, Held, ONCE, owner_in};
use synod_core::apply::State;
use synod_core::command::Op;
use synod_core::kb::Position;
use synod_term::Term;

/// All that a rebuild needs to go on after a restart.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// The last index of the log when the rebuild began.
    pub begun: u64,
    /// The position from which on it handles events.
    pub start: Position,
    /// It has handled all events before this position.
    pub floor: Position,
    /// The first step that it has not taken: the index of a commit, and a number within that.
    pub next: Position,
}

impl Progress {
    /// Returns the note that stores it for the rebuild of an agent, with what that has not repeated so far.
    pub(crate) fn note(&self, agent: &str, tally: &Tally) -> Option<Op> {
        let places = [self.start, self.floor, self.next].map(|at| [at.index, at.n.into()]);
        let numbers = [self.begun].into_iter().chain(places.into_iter().flatten());
        let (owner, work) = (Held::Progress.owner(agent), numbers.map(Term::integer).collect());
        let entry = Entry::schedule(Term::atom("progress"), 0, Term::atom(ONCE));
        note(&Entry { owner, work: Term::List(work), progress: tally.term(), ..entry }.note())
    }

    /// Whether an operation is such a note.
    pub(super) fn is_in(op: &Op, agent: &str) -> bool {
        matches!(op, Op::Note { note } if owner_in(note) == Some(&Held::Progress.owner(agent)))
    }

    /// Returns what the rebuild of an agent has stored last.
    pub fn of(state: &State, agent: &str) -> Option<(Self, Tally)> {
        let owner = Held::Progress.owner(agent);
        let (_, number) = state.agenda().queues(&owner).flatten().next()?;
        let Entry { work, progress, .. } = Entry::decode(&state.planned(*number)?)?;
        let mut numbers = work.parts().map(|it| match it {
            Term::Integer(n) => u64::try_from(*n).ok(),
            _ => None,
        });
        let begun = numbers.next()??;
        let mut place =
            || Some(Position { index: numbers.next()??, n: numbers.next()??.try_into().ok()? });
        let (start, floor, next) = (place()?, place()?, place()?);
        Some((Self { begun, start, floor, next }, Tally::read(&progress)))
    }
}
