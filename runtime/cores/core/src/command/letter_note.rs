//! A dead letter within an agent's transaction: the note `$letter(Position, Time, Reason, Trigger)`. So the events whose handlers
//! have thrown share a command with their neighbours.

use super::{MAX_REASON_BYTES, Op};
use crate::kb::Position;
use bytes::Bytes;
use synod_term::{Term, TermError, shape};

const LETTER: &str = "$letter";

/// A trigger that the transaction sets aside.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LetterNote {
    /// The position of the trigger. One without gets that of the note.
    pub at: Option<Position>,
    /// The time of the event, in microseconds since 1970.
    pub time: Option<u64>,
    /// Why it could not be handled.
    pub reason: String,
    /// The argument of `on/1`, encoded.
    pub event: Bytes,
}

impl LetterNote {
    /// Whether an encoded note is one.
    pub fn is_one(note: &[u8]) -> bool {
        shape::predicate(note) == Some((LETTER, 4))
    }

    /// Returns the encoded note.
    ///
    /// # Errors
    /// If it exceeds the limits of terms.
    pub fn encode(&self) -> Result<Bytes, TermError> {
        let at =
            |it: Position| Term::structure("-", [Term::integer(it.index), Term::integer(it.n)]);
        let arguments = [
            self.at.map_or(Term::EMPTY, at),
            self.time.map_or(Term::EMPTY, Term::integer),
            Term::atom(&*self.reason),
            Term::decode_spelled(&self.event).unwrap_or(Term::EMPTY),
        ];
        Term::structure(LETTER, arguments).encode().map(Bytes::from)
    }

    /// Reads an encoded note.
    pub fn decode(note: &[u8]) -> Option<Self> {
        let part = |n| shape::argument(note, n).filter(|_| Self::is_one(note));
        let number = |term: &Term| match term {
            Term::Integer(n) => u64::try_from(*n).ok(),
            _ => None,
        };
        let position = |at: Term| {
            let mut parts = at.parts().map(number);
            Some(Position { index: parts.next()??, n: parts.next()??.try_into().ok()? })
        };
        let reason = Term::decode(part(3)?).ok()?;
        let Term::Atom(reason) = &reason else { return None };
        (reason.len() <= MAX_REASON_BYTES).then_some(())?;
        Some(Self {
            at: position(Term::decode(part(1)?).ok()?),
            time: number(&Term::decode(part(2)?).ok()?),
            reason: reason.to_string(),
            // The other parts have no variables, so these are numbered as in a term that stands alone.
            event: Bytes::copy_from_slice(part(4)?),
        })
    }

    /// Returns the letters among the operations of the command at an index, each with its position.
    pub fn all_in(ops: &[Op], index: u64) -> impl Iterator<Item = (Position, Self)> {
        (0..).zip(ops).filter_map(move |(n, op)| {
            let Op::Note { note } = op else { return None };
            let letter = Self::is_one(note).then(|| Self::decode(note))??;
            Some((letter.at.unwrap_or(Position { index, n }), letter))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_letter_comes_back_as_it_was_and_has_a_position() {
        let event = Term::structure("timer", [Term::Var(0), Term::string("a"), Term::Var(0)]);
        let event = Bytes::from(event.encode().unwrap());
        let placed = Position { index: 3, n: 1 };
        let letters = [(Some(placed), Some(9)), (None, None)].map(|(at, time)| LetterNote {
            at,
            time,
            reason: "why\n".into(),
            event: event.clone(),
        });
        let ops = letters.clone().map(|it| Op::Note { note: it.encode().unwrap() });
        let [first, second] = letters;
        let found: Vec<_> = LetterNote::all_in(&ops, 7).collect();
        assert_eq!(found, [(placed, first), (Position { index: 7, n: 1 }, second)]);
    }
}
