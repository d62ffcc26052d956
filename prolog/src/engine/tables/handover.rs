//! How a fork hands the tables that it has completed to its parent, where later goals find them.

use super::Tables;
use super::kept::{FactCall, Unit, UnitId};
use bytes::Bytes;
use std::collections::HashMap;
use synod_core::kb::Kb;
use synod_term::Term;
use synod_term::cbor::{Error, Reader, Writer};

impl Tables {
    /// Returns a mark that tells the tables of a fork from those that it has inherited.
    pub(in crate::engine) fn mark(&self) -> u64 {
        self.kept.last_id()
    }

    /// Returns the tables that were kept since a mark, as far as they fit the budget.
    pub(in crate::engine) fn hand_over(&self, mark: u64) -> Vec<u8> {
        let mut all = Vec::new();
        if self.kept.bytes() <= 2 * self.budget {
            let units = self.kept.shared_after(mark);
            units
                .for_each(|(id, unit)| all.extend(self.written_unit(id, unit).unwrap_or_default()));
        }
        all
    }

    fn written_unit(&self, id: UnitId, unit: &Unit) -> Option<Vec<u8>> {
        let mut w = Writer::new();
        w.uint(id).array(unit.uses.len());
        unit.uses.iter().for_each(|used| _ = w.uint(*used));
        w.array(unit.calls.len());
        unit.calls.iter().for_each(|call| _ = w.bytes(&call.goal));
        w.array(unit.goals.len());
        for goal in &unit.goals {
            let answers = self.kept.answers_of(goal)?;
            w.bytes(goal).array(answers.len());
            for answer in answers {
                w.bytes(&answer.encode().ok()?);
            }
        }
        Some(w.into_vec())
    }

    /// Keeps what a fork has handed over. Its replica must have had the same version as this one.
    pub(in crate::engine) fn take_over(&mut self, kb: &Kb, bytes: &[u8]) -> Result<(), Error> {
        let mark = self.mark();
        let (mut r, mut new_ids) = (Reader::new(bytes), HashMap::new());
        while !r.is_at_end() {
            let id = r.uint()?;
            let uses = list(&mut r, Reader::uint)?;
            let calls = list(&mut r, |r| Ok(FactCall::new(kb, r.bytes()?)))?;
            let tables = list(&mut r, |r| {
                let goal = Bytes::copy_from_slice(r.bytes()?);
                Ok((goal, list(r, |r| Term::decode_spelled(r.bytes()?))?))
            })?;
            let here = |used| if used <= mark { Some(used) } else { new_ids.get(&used).copied() };
            let uses: Option<Vec<_>> = uses.into_iter().map(here).collect();
            let calls: Option<Vec<_>> = calls.into_iter().collect();
            let new =
                uses.zip(calls).and_then(|(uses, calls)| self.kept.insert(tables, calls, uses));
            new_ids.extend(new.map(|new| (id, new)));
        }
        Ok(())
    }
}

fn list<'a, T>(
    r: &mut Reader<'a>,
    mut item: impl FnMut(&mut Reader<'a>) -> Result<T, Error>,
) -> Result<Vec<T>, Error> {
    (0..r.array()?).map(|_| item(r)).collect()
}
