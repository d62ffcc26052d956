//! Random numbers on the tape: a seed for each run that draws some.
//!
//! Scryer asks before each draw. SWI-Prolog draws within arithmetic, so it is seeded ahead of the run, and says
//! afterwards whether the seed was used. The caller begins anew with [`Seeds`] in a fork, which would otherwise draw
//! the numbers of its engine.

use super::{Keeping, Taking};
use crate::engine::host::tape::{Key, Value};
use crate::frame::Start;
use crate::terms::errors::{self, Ball};
use std::fs::File;
use std::io::Read;
use synod_term::Term;

pub(super) const RANDOM_NUMBERS: &str = "random numbers";

/// Returns a random number with which a machine begins its own.
pub(in crate::engine::host) fn seed() -> Result<i64, Ball> {
    let mut bytes = [0; 8];
    let read = File::open("/dev/urandom").and_then(|mut random| random.read_exact(&mut bytes));
    read.map_err(|error| errors::system(error.to_string()))?;
    // Scryer keeps integers of 55 bits in one cell.
    Ok((u64::from_ne_bytes(bytes) >> 10) as i64)
}

/// The source of seeds, which outlives the runs.
#[derive(Debug, Default)]
pub(in crate::engine::host) struct Seeds {
    /// The seed for the next run that draws random numbers.
    spare: Option<i64>,
}

impl Seeds {
    /// Returns the seed that the run gets if it draws, or `none` if the generator is to go on as it is. `is_spent` if
    /// something else has drawn from the seed that was returned last.
    pub(in crate::engine::host) fn next(
        &mut self,
        start: &Start,
        taking: &Taking,
        follows_record: bool,
        is_spent: bool,
    ) -> Result<Term, Ball> {
        if !(taking.is_recorded() || taking.is_repeated() || follows_record) {
            return Ok(Term::atom("none"));
        }
        self.spare.take_if(|_| is_spent);
        if let Some(Value::Reply(recorded)) = taking.tape().peek(&seed_key(start)) {
            return recorded.clone();
        }
        let spare = self.spare.map_or_else(seed, Ok)?;
        Ok(Term::Integer(*self.spare.insert(spare)))
    }

    /// Notes that the run draws. Returns the seed if the generator needs it, or `none`.
    pub(in crate::engine::host) fn take(
        &mut self,
        start: &Start,
        taking: &mut Taking,
        keeping: Keeping,
        follows_record: bool,
    ) -> Result<Term, Ball> {
        if std::mem::replace(&mut taking.is_seeded, true) {
            return Ok(Term::atom("none"));
        }
        let (seed, key) = (self.next(start, taking, follows_record, false)?, seed_key(start));
        if matches!(seed, Term::Integer(_)) {
            if taking.tape.take(&key).is_none() {
                taking.lack(|| RANDOM_NUMBERS.to_owned());
                self.spare = None;
            }
            taking.keep(keeping, key, false, || Value::Reply(Ok(seed.clone())));
        }
        Ok(seed)
    }
}

impl Taking {
    /// Notes that the program has seeded the generator itself, as it will in any later run.
    pub(in crate::engine::host) fn note_own_seed(&mut self) {
        self.is_seeded = true;
    }
}

/// The generators of the two machines make different numbers of a seed.
fn seed_key(start: &Start) -> Key {
    Key::named(if start.swi.is_some() { "swi_seed" } else { "scryer_seed" })
}
