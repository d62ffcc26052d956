//! How large the integers are that imports have brought. Any of them may be an id of another system, so `new_id/1` keeps clear.
//!
//! A fact `'$import'(Bits)` has bit N set for an integer from 2^N to 2^(N+1). So a space notes at most 50 of them, and a few
//! large values, such as times or phone numbers, do not make the ids large. Bit 0 says that the imports of 0.5.0 and older
//! releases, which noted nothing, are included.

use super::notes::note;
use crate::staging::Row;
use synod_api::{ErrorBody, stopping};
use synod_core::command::Op;
use synod_core::kb::{End, Indicator, Kb};
use synod_core::subject::Subjects;
use synod_space::Space;
use synod_store::past::{IMPORTS, is_bookkeeping};
use synod_term::cbor::{Head, Reader};
use synod_term::{Term, shape};
use tokio::task::spawn_blocking;

/// The ids from here on are named by a time in microseconds, which no other space has used yet.
pub const FIRST_TIMED_ID: u64 = 1_000_000_000_000_000;
/// The ids of one block. No id is lower.
pub const BLOCK_IDS: u64 = 1000;

const INCLUDES_OLD: u64 = 1;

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
        Self::of_facts(rows.into_iter().map(|it| &it.fact))
    }

    fn of_facts(facts: impl Iterator<Item: AsRef<[u8]>>) -> Self {
        let mut bits = 0;
        for fact in facts {
            let mut reader = Reader::new(fact.as_ref());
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

/// Whether a space has an import whose integers nobody has noted. Such an import is older than all that name their files.
pub fn has_old_imports(kb: &Kb) -> bool {
    let oldest = |arity: u32| {
        let all = kb.predicate(&Indicator::new(IMPORTS, arity))?;
        all.facts_after(None).next().map(|(_, it)| it.id.index)
    };
    oldest(5).is_some_and(|import| oldest(3).is_none_or(|named| import < named))
        && Magnitudes::noted(kb).0 & INCLUDES_OLD == 0
}

/// Notes the integers of all facts, since it is not known which of them such imports have added.
pub async fn note_old_imports(space: &Space) -> Result<(), ErrorBody> {
    let kb = space.read_state(|state| state.kb().clone()).await.ok_or_else(stopping)?;
    let subjects = space.subjects().get();
    let found = spawn_blocking(move || in_all_facts(&kb, &subjects)).await;
    let found = found.map_err(|_| stopping())?;
    note(space, move |kb| Vec::from_iter(found.assertion(kb))).await
}

fn in_all_facts(kb: &Kb, subjects: &Subjects) -> Magnitudes {
    let of_programs = kb.predicates().filter(|(of, _)| !is_bookkeeping(of));
    let stored = of_programs.flat_map(|(_, all)| all.facts_after(None)).map(|(_, it)| it.bytes);
    let found = Magnitudes::of_facts(stored.filter_map(|it| subjects.open(&it).of(&it)));
    Magnitudes(found.0 | INCLUDES_OLD)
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
