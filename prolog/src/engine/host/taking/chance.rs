//! Random numbers on the tape: a seed for each run that draws some.
//!
//! Scryer asks before each draw. SWI-Prolog draws within arithmetic, so it is seeded ahead of the run, and says afterwards
//! whether the seed was used.

use crate::engine::host::Host;
use crate::engine::host::tape::{Key, Value};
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

impl Host {
    /// The generators of the two machines make different numbers of a seed.
    fn seed_key(&self) -> Key {
        Key::named(if self.start.swi.is_some() { "swi_seed" } else { "scryer_seed" })
    }

    /// Returns the seed that the run gets if it draws, or `none` if the generator is to go on as it is. `is_spent` if
    /// something else has drawn from the seed that was returned last.
    pub(in crate::engine::host) fn next_seed(&mut self, is_spent: bool) -> Result<Term, Ball> {
        // The numbers of a secret call must not follow from a seed that the log has of an earlier call.
        let follows_record = self.loading.records_all && self.group.is_transactional;
        if !(self.taking.is_recorded || self.taking.is_repeated || follows_record) {
            return Ok(Term::atom("none"));
        }
        self.spare_seed.take_if(|_| is_spent);
        if let Some(Value::Reply(recorded)) = self.taking.tape.peek(&self.seed_key()) {
            return recorded.clone();
        }
        let spare = self.spare_seed.map_or_else(seed, Ok)?;
        Ok(Term::Integer(*self.spare_seed.insert(spare)))
    }

    /// Notes that the run draws. Returns the seed if the generator needs it, or `none`.
    pub(in crate::engine::host) fn take_seed(&mut self) -> Result<Term, Ball> {
        if std::mem::replace(&mut self.taking.is_seeded, true) {
            return Ok(Term::atom("none"));
        }
        let (seed, key) = (self.next_seed(false)?, self.seed_key());
        if matches!(seed, Term::Integer(_)) {
            if self.taking.tape.take(&key).is_none() {
                self.taking.lack(|| RANDOM_NUMBERS.to_owned());
                self.spare_seed = None;
            }
            self.keep_taken(key, false, || Value::Reply(Ok(seed.clone())));
        }
        Ok(seed)
    }

    /// Notes that the program has seeded the generator itself, as it will in any later run.
    pub(in crate::engine::host) fn note_own_seed(&mut self) {
        self.taking.is_seeded = true;
    }
}
