//! Dead letters: what they keep.

use bytes::Bytes;
use std::collections::BTreeMap;
use synod_core::apply::{DeadLetter, MAX_LETTER_BYTES, MAX_LETTERS, State};
use synod_core::command::{
    LetterNote, MAX_COMMAND_BYTES, MAX_NAME_BYTES, MAX_REASON_BYTES, whole_name,
};
use synod_core::kb::Position;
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
}

impl NewLetter {
    /// Returns `None` for a trigger that cannot become a letter.
    pub(crate) fn of(trigger: &Trigger, why: String, failed_at: Option<String>) -> Option<Self> {
        let room = MAX_COMMAND_BYTES - MAX_REASON_BYTES - 2 * MAX_NAME_BYTES;
        let event = trigger.can_be_letter().then(|| recorded(trigger_term(trigger), room))?;
        Some(Self { event, why, failed_at, time: trigger.position().map(|it| it.time) })
    }

    /// Returns the reason to store. A long one gives way to the place, also if sealing leaves only half of the room.
    pub(crate) fn reason(&self) -> String {
        let cut = |text: &str, most| text[..text.floor_char_boundary(most)].to_owned();
        let Some(place) = &self.failed_at else { return cut(&self.why, MAX_REASON_BYTES) };
        let place = cut(&format!("{BEFORE_PLACE}{place}"), MAX_REASON_BYTES / 4);
        cut(&self.why, MAX_REASON_BYTES / 2 - place.len()) + &place
    }

    /// Returns it as a note of a transaction. `None` if it is too large for a term.
    pub(crate) fn note(&self, at: Option<Position>) -> Option<Bytes> {
        LetterNote { at, time: self.time, reason: self.reason(), event: self.event.clone() }
            .encode()
            .ok()
    }

    /// Whether a space below the fifth level would drop an older letter for it. Sealing makes an event less than twice as large.
    pub(crate) fn displaces_one_of(&self, letters: &Letters) -> bool {
        let bytes: usize = letters.values().map(|it| it.event.len()).sum();
        !letters.is_empty()
            && (letters.len() >= MAX_LETTERS || bytes + 2 * self.event.len() > MAX_LETTER_BYTES)
    }
}
