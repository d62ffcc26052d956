//! Dead letters: what they keep, and which ones a new one displaces.

use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use synod_core::apply::{DeadLetter, MAX_LETTER_BYTES, MAX_LETTERS, State};
use synod_core::command::{MAX_COMMAND_BYTES, MAX_NAME_BYTES, MAX_REASON_BYTES, whole_name};
use synod_core::kb::Position;
use synod_core::subject::Subjects;
use synod_engine_api::frame::{Place, Trigger};
use synod_engine_api::trigger_term;
use synod_term::Term;

/// Replaces a term that is too large for a letter or a record.
pub const UNRECORDED: &str = "unrecorded";

/// Begins the reason of a letter for work that was in flight when the program lost its clause.
pub(crate) const PROGRAM_CHANGED: &str = "the program has changed";

/// Returns a term if it has at most so many bytes, or else [`UNRECORDED`].
pub(crate) fn recorded(term: Option<Vec<u8>>, room: usize) -> Bytes {
    let fits = term.filter(|term| term.len() <= room);
    fits.or_else(|| Term::atom(UNRECORDED).encode().ok()).unwrap_or_default().into()
}

/// Stands between the reason of a letter and its place. A written term has no line break.
const BEFORE_PLACE: &str = "\nplace: ";

/// Splits the stored reason of a letter.
pub fn reason_and_place(stored: &str) -> (&str, Option<&str>) {
    stored.split_once(BEFORE_PLACE).map_or((stored, None), |(why, place)| (why, Some(place)))
}

/// Returns a place as it may be stored. Values may be about other subjects than those whose keys would seal them.
pub(crate) fn storable(place: &Place, has_subjects: bool) -> String {
    Place { goal: place.goal.clone().filter(|_| !has_subjects), ..place.clone() }.to_string()
}

/// Letters as they are stored, and so perhaps sealed.
pub(crate) type Letters = BTreeMap<Position, DeadLetter>;

/// Reads the letter of an agent at a position, or all of them.
pub fn letters_of(
    state: &State,
    agent: &str,
    only: Option<Position>,
) -> BTreeMap<Position, DeadLetter> {
    let all = state
        .agents()
        .get(whole_name(agent))
        .into_iter()
        .flat_map(|it| it.letters.range(only.unwrap_or_default()..));
    let wanted = all.take_while(|(at, _)| only.is_none_or(|only| only == **at));
    wanted.map(|(at, letter)| (*at, letter.clone())).collect()
}

/// A trigger that is to become a letter.
#[derive(Debug)]
pub(crate) struct NewLetter {
    pub(crate) event: Bytes,
    pub(crate) why: String,
    /// Where its handler has failed.
    failed_at: Option<String>,
    pub(crate) time: Option<u64>,
    /// The letters that the space drops for it.
    pub(crate) displaced: Vec<Position>,
}

impl NewLetter {
    /// Returns `None` for a trigger that cannot become a letter.
    pub(crate) fn of(trigger: &Trigger, why: String, failed_at: Option<String>) -> Option<Self> {
        let room = MAX_COMMAND_BYTES - MAX_REASON_BYTES - 2 * MAX_NAME_BYTES;
        let event = trigger.can_be_letter().then(|| recorded(trigger_term(trigger), room))?;
        Some(Self {
            event,
            why,
            failed_at,
            time: trigger.position().map(|it| it.time),
            displaced: Vec::new(),
        })
    }

    /// Returns the reason to store. A long one gives way to the place, also if sealing leaves only half of the room.
    pub(crate) fn reason(&self) -> String {
        let cut = |text: &str, most| text[..text.floor_char_boundary(most)].to_owned();
        let Some(place) = &self.failed_at else { return cut(&self.why, MAX_REASON_BYTES) };
        let place = cut(&format!("{BEFORE_PLACE}{place}"), MAX_REASON_BYTES / 4);
        cut(&self.why, MAX_REASON_BYTES / 2 - place.len()) + &place
    }

    /// Finds the letters that it displaces. `to` is the cursor after it, if it has a position.
    pub(crate) fn place(&mut self, among: &Letters, to: Option<Position>, keys: Option<&Subjects>) {
        // The limit is on what is stored.
        let sealed =
            keys.and_then(|keys| keys.seal_note(&self.event, &mut BTreeSet::new()).ok()?);
        let len = sealed.map_or(self.event.len(), |sealed| sealed.len());
        let position = match to {
            Some(to) => Position { n: to.n.saturating_sub(1), ..to },
            None => Position { index: u64::MAX, n: 0 },
        };
        let sizes = among.iter().map(|(position, it)| (*position, it.event.len()));
        self.displaced = beyond_limits(&sizes.chain([(position, len)]).collect());
    }

    /// Whether this letter displaces one whose clause the program has lost. No handler has seen such a letter, which may be
    /// the only record of a call that has succeeded.
    pub(crate) fn displaces_work(&self, among: &Letters, keys: Option<&Subjects>) -> bool {
        let reason = |it: &DeadLetter| match keys {
            Some(keys) => keys.open_text(&it.reason),
            None => Some(it.reason.clone()),
        };
        let mut reasons = self.displaced.iter().filter_map(|at| reason(among.get(at)?));
        reasons.any(|it| it.starts_with(PROGRAM_CHANGED))
    }
}

/// Returns the oldest letters, without which the others keep the limits. The newest always stays.
fn beyond_limits(sizes: &BTreeMap<Position, usize>) -> Vec<Position> {
    let (mut count, mut bytes) = (sizes.len(), sizes.values().sum::<usize>());
    let mut beyond = Vec::new();
    for (position, size) in sizes {
        if count == 1 || (count <= MAX_LETTERS && bytes <= MAX_LETTER_BYTES) {
            break;
        }
        (count, bytes) = (count - 1, bytes - size);
        beyond.push(*position);
    }
    beyond
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_letters_are_beyond_either_limit() {
        let beyond = |sizes: &[usize]| -> Vec<u64> {
            let positions = (1..).map(|index| Position { index, n: 0 });
            let beyond = beyond_limits(&positions.zip(sizes.iter().copied()).collect());
            beyond.iter().map(|position| position.index).collect()
        };
        assert!(beyond(&[1; MAX_LETTERS]).is_empty());
        assert_eq!(beyond(&[1; MAX_LETTERS + 1]), [1]);
        assert!(beyond(&[1, MAX_LETTER_BYTES - 1]).is_empty());
        assert_eq!(beyond(&[1, 1, 1, MAX_LETTER_BYTES - 1]), [1, 2]);
        assert_eq!(beyond(&[1, MAX_LETTER_BYTES + 1]), [1]);
    }
}
