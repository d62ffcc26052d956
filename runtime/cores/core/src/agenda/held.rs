//! The agenda of a rebuild: what its program would have pending, under owners for which nothing is carried out.

use super::SCHEDULES;
use synod_term::{Term, shape};

/// No agent's name begins so.
const HELD: &str = "$held:";
const HELD_SCHEDULES: &str = "$held:schedules:";
const TRADED: &str = "$traded";

/// A kind of entries that a rebuild holds back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Held {
    /// The schedules that it has set and not cancelled.
    Schedules,
    /// The scheduled events that it has handled, each with the time of its last occurrence.
    Occurrences,
    /// The activities that it has started, and whose results it has not got.
    Activities,
    /// One entry, which says how far it has repeated the history.
    Progress,
}

impl Held {
    /// All of them.
    pub const ALL: [Self; 4] =
        [Self::Schedules, Self::Occurrences, Self::Activities, Self::Progress];

    /// Returns the owner of these entries for the rebuild of an agent.
    pub fn owner(self, agent: &str) -> String {
        match self {
            Self::Schedules => format!("{HELD_SCHEDULES}{agent}"),
            Self::Occurrences => format!("{HELD}occurrences:{agent}"),
            Self::Activities => format!("{HELD}activities:{agent}"),
            Self::Progress => format!("{HELD}progress:{agent}"),
        }
    }
}

/// Whether an owner's entries are those of a rebuild, and so not pending.
pub fn is_held(owner: &str) -> bool {
    owner.starts_with(HELD)
}

/// Whether an owner's entries are schedules, or become schedules as they are.
pub fn has_schedules(owner: &str) -> bool {
    owner == SCHEDULES || owner.starts_with(HELD_SCHEDULES)
}

/// A schedule that an exchange takes from an agent for its rebuild, or the reverse.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Trade {
    /// The number of its entry.
    pub number: i64,
    /// When it is due afterwards, if that changes.
    pub due: Option<u64>,
}

impl Trade {
    /// Returns the note of an exchange that makes these trades.
    pub fn note(trades: &[Self]) -> Term {
        let pair = |it: &Self| [Term::Integer(it.number), Term::integer(it.due.unwrap_or(0))];
        Term::structure(TRADED, [Term::List(trades.iter().flat_map(pair).collect())])
    }

    /// Reads such a note. Any other has no trades.
    pub(crate) fn all_in(note: &[u8]) -> Vec<Self> {
        let list = shape::argument(note, 1).filter(|_| shape::predicate(note) == Some((TRADED, 1)));
        let Some(Ok(Term::List(items))) = list.map(Term::decode) else { return Vec::new() };
        let trade = |pair: &[Term]| {
            let [Term::Integer(number), Term::Integer(due)] = *pair else { return None };
            Some(Self { number, due: u64::try_from(due).ok().filter(|due| *due > 0) })
        };
        items.chunks(2).filter_map(trade).collect()
    }
}
