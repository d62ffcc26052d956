//! How many voters a space gets while this node leads: a setting in a text file in the space's folder.

use super::{OpenSpaceError, Space, Unavailable, setting};
use synod_core::command::Command;
use synod_core::group::TARGET_VOTERS;
use synod_core::group::forming::is_forming;
use synod_core::log::disk::DiskError;
use synod_core::order::MAX_VOTERS;
use synod_store::FsDisk;
use synod_store::files::VOTERS;

/// Reads the setting.
pub(super) fn read(disk: &FsDisk) -> Result<usize, OpenSpaceError> {
    let path = disk.root().join(VOTERS);
    let why = match setting::read(&path) {
        Ok(Some(value)) => match value.parse() {
            Ok(voters @ 1..=MAX_VOTERS) => return Ok(voters),
            _ => format!("this is no number from 1 to {MAX_VOTERS}"),
        },
        Ok(None) => return Ok(TARGET_VOTERS),
        Err(why) => why,
    };
    Err(OpenSpaceError::Voters { path, why })
}

impl Space {
    /// Has clients' writes wait until most of so many members vote.
    pub fn expect_voters(&self, voters: usize) {
        self.inner.expected_voters.get_or_init(|| voters);
    }

    /// Refuses what this member may not propose. Every write of a client needs a session first.
    pub(super) fn check_proposer(&self, command: &bytes::Bytes) -> Result<(), Unavailable> {
        if !self.is_alone()
            && self.membership().is_restricted(self.inner.shared.me)
            && Command::is_administrative(command)
        {
            return Err(Unavailable::Restricted);
        }
        let expected = self.inner.expected_voters.get().filter(|_| Command::opens_session(command));
        expected
            .filter(|it| is_forming(&self.membership(), **it))
            .map_or(Ok(()), |it| Err(Unavailable::Forming(*it)))
    }

    /// The number of voters up to which this node promotes learners while it leads.
    pub fn target_voters(&self) -> usize {
        self.inner.shared.target_voters()
    }

    /// Changes that number. Blocks.
    pub fn set_target_voters(&self, voters: usize) -> Result<(), DiskError> {
        let shared = &self.inner.shared;
        setting::write(shared.disk(), VOTERS, voters)?;
        shared.set_target_voters(voters);
        Ok(())
    }
}
