//! Corrections of a log's time.
//!
//! Commands keep the time that a wrong clock gave them, since the chain covers it. But none is later than a correction
//! that follows it, and taken so, the times of a log ascend again, as questions by time need.

use super::Chain;
use crate::command::codec::array_up_to;
use synod_term::cbor::{Error, Reader, Writer};

/// The maximum number of corrections that are remembered.
const MAX_CORRECTIONS: usize = 1024;

/// The indexes at which a log's time was set back, and the times there. Both ascend.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Corrections(Vec<(u64, u64)>);

impl Corrections {
    /// The latest time at which the command at a place can have been committed.
    pub fn time_of(&self, place: &Chain) -> u64 {
        let next = self.0.get(self.0.partition_point(|(index, _)| *index < place.index));
        next.map_or(place.time, |(_, time)| place.time.min(*time))
    }

    pub(super) fn add(&mut self, index: u64, time: u64) {
        self.0.retain(|(_, earlier)| *earlier < time);
        if self.0.len() == MAX_CORRECTIONS {
            self.0.remove(0);
        }
        self.0.push((index, time));
    }

    pub(super) fn write(&self, w: &mut Writer) {
        w.array(self.0.len());
        for &(index, time) in &self.0 {
            w.array(2).uint(index).uint(time);
        }
    }

    pub(super) fn read(r: &mut Reader<'_>) -> Result<Self, Error> {
        let mut all = Self::default();
        for _ in 0..array_up_to(r, MAX_CORRECTIONS, "corrections of the time")? {
            r.array_of(2)?;
            all.0.push((r.uint()?, r.uint()?));
        }
        Ok(all)
    }
}
