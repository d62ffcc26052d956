//! Where triggers and schedules come from.
//!
//! The idempotency key of an activity follows from the trigger that started it. A position will not do for a trigger that
//! pending work brings about: after a restore the work ends again, at another position. So results, scheduled events and
//! the events of handlers are followed by a note with their *origin*, a hash that is derived from their own cause.

use super::notes::{ORIGIN, SET_BY, author_in, integer, part_of_progress};
use synod_term::{Term, shape};

const OF_SPACE: &str = "space";
/// The cause of a schedule that a program declares.
pub const BY_DECLARATION: &str = "declared";
/// The cause of a recurring schedule that `on(start)` has set.
pub const BY_START: &str = "start";

/// Returns a positive number that stands for some encoded terms or numbers.
pub fn derive_origin(parts: &[&[u8]]) -> u64 {
    let mut hasher = blake3::Hasher::new();
    for part in parts {
        hasher.update(&(part.len() as u64).to_be_bytes()).update(part);
    }
    let hash = hasher.finalize().as_bytes().first_chunk().copied().unwrap_or_default();
    (u64::from_be_bytes(hash) >> 1) | 1
}

/// Returns the note that gives the operation before it an origin.
pub fn origin(origin: u64) -> Term {
    Term::structure(ORIGIN, [Term::integer(origin)])
}

/// Returns the origin in such a note.
pub(crate) fn origin_in(note: &[u8]) -> Option<u64> {
    let origin = shape::argument(note, 1).filter(|_| shape::predicate(note) == Some((ORIGIN, 1)));
    u64::try_from(integer(origin?)?).ok()
}

/// Returns the progress of a schedule's entry: the agent that has set it, and the cause of that. Version 0.3.0 has none.
pub fn schedule_progress(agent: &str, cause: Term) -> Term {
    marked_for_space(Term::structure(SET_BY, [Term::atom(agent), cause]))
}

/// Returns the progress of a recurring schedule, marked if its cause may be the same in other spaces. The origins of its
/// events then include the space. An occurrence that was planned up to version 0.4.0 has no mark, and so keeps its origin.
pub fn marked_for_space(progress: Term) -> Term {
    let is_common =
        |cause: &Term| matches!(cause.predicate(), Some((BY_DECLARATION | BY_START, 0)));
    match progress {
        Term::Compound(name, mut args) if args.len() == 2 && is_common(&args[1]) => {
            args.push(Term::atom(OF_SPACE));
            Term::Compound(name, args)
        }
        Term::List(_) => Term::atom(OF_SPACE),
        other => other,
    }
}

/// Whether a stored schedule is [`marked_for_space`].
pub fn is_marked_for_space(stored: &[u8]) -> bool {
    let progress = shape::argument(stored, 6).and_then(shape::predicate);
    matches!(progress, Some((SET_BY, 3) | (OF_SPACE, 0)))
}

/// Returns the encoded cause of a stored schedule.
pub fn schedule_cause(stored: &[u8]) -> Option<&[u8]> {
    part_of_progress(stored, 2)
}

/// Returns the agent that has set a stored schedule, if the cause is [`BY_DECLARATION`] or [`BY_START`] as given.
pub fn author_by<'a>(stored: &'a [u8], cause: &str) -> Option<&'a str> {
    author_in(stored)
        .filter(|_| schedule_cause(stored).and_then(shape::predicate) == Some((cause, 0)))
}
