//! Makes the writers of some keys wait, on all members.

use std::collections::BTreeSet;
use synod_api::ErrorBody;
use synod_core::command::{MAX_RESERVED_KEYS, Wanted};
use synod_core::kb::{Indicator, key};
use synod_space::{NotProposed, Reserved, Space, proposal_error};

/// One reservation, which can grow: a second one would wait for the writers that wait for the first. Dropping it lets the
/// writers go on.
pub struct Hold {
    space: Space,
    reserved: Option<Reserved>,
    wanted: Wanted,
}

impl Hold {
    /// Returns a hold for which nobody waits yet.
    pub fn new(space: &Space) -> Self {
        Self::wanting(space, Wanted::default())
    }

    /// Says which predicates its owner writes, who so has to wait for older holds on these.
    pub(crate) fn writing(mut self, written: &BTreeSet<Indicator>) -> Self {
        let room = MAX_RESERVED_KEYS - self.wanted.writes.len();
        self.wanted.writes.extend(written.iter().map(|of| key::whole(of).0).take(room));
        self
    }

    pub(super) fn wanting(space: &Space, wanted: Wanted) -> Self {
        Self { space: space.clone(), reserved: None, wanted }
    }

    /// Adds keys, and waits for those who were first. Writes that are on their way may still arrive, and a space at the
    /// first level holds nobody off.
    pub async fn extend(&mut self, keys: impl IntoIterator<Item = u64>) -> Result<(), ErrorBody> {
        for key in keys {
            if self.wanted.reads.len() < MAX_RESERVED_KEYS {
                self.wanted.reads.insert(key);
            }
        }
        self.reserved.get_or_insert_with(|| self.space.reservations().reservation());
        let Some(reserved) = &self.reserved else { return Ok(()) };
        if reserved.wait_for_turn(&self.wanted).await {
            return Ok(());
        }
        self.space.check_writes().map_err(|why| why.body())?;
        Err(proposal_error(&NotProposed::NoQuorum))
    }

    /// Like [`Self::extend`], for a caller that goes on if the space takes no reservation. Its commit shows what is wrong.
    pub async fn try_extend(&mut self, keys: impl IntoIterator<Item = u64>) {
        drop(self.extend(keys).await);
    }
}
