//! How many voters a space gets while this node leads: a setting in a text file in the space's folder. In a cluster,
//! also who should have the votes, and whether the space is known to be the cluster's.
//!
//! [`Voters`] keeps these where the order thread looks for them, and stores the number first, so that it outlasts a restart.

use super::mailbox::Sender;
use super::order_thread::OrderInput;
use super::shared::Shared;
use super::{OpenSpaceError, Unavailable, setting};
use std::collections::BTreeSet;
use std::sync::Arc;
use synod_core::group::{Listed, VoterTarget};
use synod_core::log::disk::DiskError;
use synod_core::member::Input;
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

/// Who votes in a space, and what is known against its members.
#[derive(Clone)]
pub struct Voters {
    shared: Arc<Shared>,
    order: Sender<OrderInput>,
}

impl Voters {
    pub(super) fn new(shared: Arc<Shared>, order: Sender<OrderInput>) -> Self {
        Self { shared, order }
    }

    /// Marks the space as that of the node's cluster, and says which replicas should have the votes.
    pub fn set_listed(&self, listed: Listed) {
        *self.shared.listed.lock() = Some(Arc::new(listed));
    }

    /// With a reason, refuses all but changes of the members, because the cluster may have another space.
    pub fn set_unconfirmed(&self, why: Option<String>) {
        self.shared.set_unconfirmed(why);
    }

    /// Fails while the cluster may have another space. Agents answer nothing then, not even with a stale state.
    pub fn check_confirmed(&self) -> Result<(), Unavailable> {
        self.shared.unconfirmed().map(Unavailable::Unconfirmed).map_or(Ok(()), Err)
    }

    /// Fails if this member has joined with a restricted ticket.
    pub fn check_unrestricted(&self) -> Result<(), Unavailable> {
        match !self.shared.is_alone && self.shared.membership().is_restricted(self.shared.me) {
            true => Err(Unavailable::Restricted),
            false => Ok(()),
        }
    }

    /// Tells the other members whether this node has committed writes that the space has lost.
    pub fn set_lost_writes(&self, has_lost: bool) {
        drop(self.order.send(Input::LostWrites(has_lost).into()));
    }

    /// The names of the other members that have such writes.
    pub fn others_with_lost_writes(&self) -> Vec<String> {
        names_of(&self.shared, &self.shared.findings().lost_writes)
    }

    /// The number of voters up to which this node promotes learners while it leads.
    pub fn target(&self) -> VoterTarget {
        self.shared.target_voters()
    }

    /// Changes that number. Blocks.
    pub fn set_target(&self, voters: VoterTarget) -> Result<(), DiskError> {
        let shared = &self.shared;
        let odd = if voters.is_odd { ODD } else { "" };
        setting::write(shared.disk(), VOTERS, format_args!("{}{odd}", voters.count))?;
        shared.set_target_voters(voters);
        Ok(())
    }
}

/// The names of the nodes of these members.
pub(super) fn names_of(shared: &Shared, members: &BTreeSet<u64>) -> Vec<String> {
    let membership = shared.membership_in_force();
    members.iter().filter_map(|id| Some(membership.members().get(id)?.node.clone())).collect()
}
