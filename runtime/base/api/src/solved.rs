//! What comes of a goal whose answers are wanted as terms.

use crate::ErrorBody;
use synod_term::Term;

/// What comes of a goal. Nodes and their capabilities use it; clients get [`GoalEvent`](crate::GoalEvent).
#[derive(Clone, Debug)]
pub enum Solved {
    /// An answer: the values of the goal's variables that are bound, by name.
    Answer(Vec<(String, Term)>),
    /// Output of the goal.
    Output(String),
    /// The goal waits until more answers are requested.
    More,
    /// There are no further answers; the last event.
    End,
    /// The goal threw; the last event.
    Threw {
        /// The ball as text.
        text: String,
        /// The ball, unless it is too large.
        term: Option<Term>,
    },
    /// The goal could not be solved; the last event.
    Failed(ErrorBody),
}
