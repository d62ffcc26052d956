//! How many voters a space gets while this node leads: a setting in a text file in the space's folder. In a cluster,
//! also who should have the votes, and whether the space is known to be the cluster's.

use super::{OpenSpaceError, Space, Unavailable, setting};
use std::sync::Arc;
use synod_core::command::Command;
use synod_core::group::{Listed, VoterTarget};
use synod_core::log::disk::DiskError;
use synod_core::order::MAX_VOTERS;
use synod_store::FsDisk;
use synod_store::files::VOTERS;

/// Follows the number if no even number of members is to vote.
const ODD: &str = " odd";

/// Reads the setting.
pub(super) fn read(disk: &FsDisk) -> Result<VoterTarget, OpenSpaceError> {
    let path = disk.root().join(VOTERS);
    let why = match setting::read(&path) {
        Ok(Some(value)) => match value.trim_end_matches(ODD).parse() {
            Ok(count @ 1..=MAX_VOTERS) => {
                return Ok(VoterTarget { count, is_odd: value.ends_with(ODD) });
            }
            _ => format!("the value is not a number from 1 to {MAX_VOTERS}"),
        },
        Ok(None) => return Ok(VoterTarget::default()),
        Err(why) => why,
    };
    Err(OpenSpaceError::Voters { path, why })
}

impl Space {
    /// Marks the space as that of the node's cluster, and says which replicas should have the votes.
    pub fn set_listed(&self, listed: Listed) {
        *self.inner.shared.listed.lock() = Some(Arc::new(listed));
    }

    /// Whether this is the space of the node's cluster.
    pub fn is_of_cluster(&self) -> bool {
        self.inner.shared.listed.lock().is_some()
    }

    /// With a reason, refuses all but changes of the members, because the cluster may have another space.
    pub fn set_unconfirmed(&self, why: Option<String>) {
        self.inner.shared.set_unconfirmed(why);
    }

    /// Fails while the cluster may have another space. Agents answer nothing then, not even with a stale state.
    pub fn check_confirmed(&self) -> Result<(), Unavailable> {
        self.inner.shared.unconfirmed().map(Unavailable::Unconfirmed).map_or(Ok(()), Err)
    }

    /// Refuses what this member may not propose.
    pub(super) fn check_proposer(&self, command: &bytes::Bytes) -> Result<(), Unavailable> {
        // Only new members can confirm the space.
        if !Command::may_change_members(command) {
            self.check_confirmed()?;
        }
        self.check_unrestricted()
            .or_else(|why| synod_core::restricted::may_propose(command).then_some(()).ok_or(why))
    }

    /// Fails if this member has joined with a restricted ticket.
    pub fn check_unrestricted(&self) -> Result<(), Unavailable> {
        match !self.is_alone() && self.membership().is_restricted(self.inner.shared.me) {
            true => Err(Unavailable::Restricted),
            false => Ok(()),
        }
    }

    /// The number of voters up to which this node promotes learners while it leads.
    pub fn target_voters(&self) -> VoterTarget {
        self.inner.shared.target_voters()
    }

    /// Changes that number. Blocks.
    pub fn set_target_voters(&self, voters: VoterTarget) -> Result<(), DiskError> {
        let shared = &self.inner.shared;
        let odd = if voters.is_odd { ODD } else { "" };
        setting::write(shared.disk(), VOTERS, format_args!("{}{odd}", voters.count))?;
        shared.set_target_voters(voters);
        Ok(())
    }
}
