//! How large the integers are that imports have brought. Any of them may be an id of another system, so `new_id/1` keeps clear.
//!
//! A fact `'$import'(Bits)` has bit N set for an integer from 2^N to 2^(N+1). So a space notes at most 50 of them, and a few
//! large values, such as times or phone numbers, do not make the ids large.

use crate::staging::Row;
use synod_core::command::Op;
use synod_core::kb::{End, Indicator, Kb};
use synod_store::past::IMPORTS;
use synod_term::cbor::{Head, Reader};
use synod_term::{Term, shape};

/// The ids from here on are named by a time in microseconds, which no other space has used yet.
pub const FIRST_TIMED_ID: u64 = 1_000_000_000_000_000;
/// The ids of one block. No id is lower.
pub const BLOCK_IDS: u64 = 1000;

/// A set of magnitudes.
#[derive(Clone, Copy, Debug, Default)]
pub struct Magnitudes(u64);

impl Magnitudes {
    /// Returns those that a space has noted.
    pub fn noted(kb: &Kb) -> Self {
        let facts = kb.predicate(&Indicator::new(IMPORTS, 1)).into_iter();
        let bits = facts
            .flat_map(|it| it.facts_after(None))
            .filter_map(|(_, it)| Reader::new(shape::argument(&it.bytes, 1)?).uint().ok());
        Self(bits.fold(0, |all, it| all | it))
    }

    /// Returns those of the integers in some rows, at any depth.
    pub(super) fn of<'a>(rows: impl IntoIterator<Item = &'a Row>) -> Self {
        let mut bits = 0;
        for row in rows {
            let mut reader = Reader::new(&row.fact);
            while !reader.is_at_end() {
                match reader.head() {
                    Ok(Head::Uint(n @ BLOCK_IDS..FIRST_TIMED_ID)) => bits |= 1 << n.ilog2(),
                    Ok(Head::Text(len) | Head::Bytes(len)) => _ = reader.take(len),
                    Ok(_) => {}
                    Err(_) => break,
                }
            }
        }
        Self(bits)
    }

    /// Returns what notes those that a space lacks.
    pub(super) fn assertion(self, kb: &Kb) -> Option<Op> {
        let new = Some(self.0 & !Self::noted(kb).0).filter(|bits| *bits != 0)?;
        let fact = Term::structure(IMPORTS, [Term::integer(new)]).encode().ok()?;
        Some(Op::Assert { end: End::Last, fact: fact.into() })
    }

    /// Returns where the first block from an id on begins that has none of these magnitudes.
    pub fn first_free(self, mut first: u64) -> u64 {
        let taken = |id: u64| id.checked_ilog2().filter(|n| (self.0 >> n) & 1 == 1);
        while let Some(n) = taken(first.saturating_add(BLOCK_IDS - 1)).or_else(|| taken(first)) {
            first = (2_u64 << n).next_multiple_of(BLOCK_IDS);
        }
        first
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_term::text::{Dialect, read};

    #[test]
    fn ids_pass_over_imported_integers_and_stay_below_those_that_are_far_away() {
        let text = "p(7, 5000, [f(9000)], \"2000\", -2000, 1800000000000)";
        let fact = read(text, Dialect::Scryer).unwrap().encode().unwrap().into();
        let row = Row { line: 1, predicate: Indicator::new("p", 6), fact, is_present: false };
        let taken = Magnitudes::of([&row]);
        let firsts = [2000, 4000, 16_000, 17_000].map(|it| taken.first_free(it));
        assert_eq!(firsts, [2000, 17_000, 17_000, 17_000]);
    }
}
