//! Exchanges statuses with the other members, and raises the feature level.

use super::{Sequencer, SequencerDriver};
use crate::command::Command;
use crate::group::{Frame, Status};
use crate::order::Role;
use bytes::Bytes;

impl<D: SequencerDriver> Sequencer<D> {
    pub(super) fn receive_status(
        &mut self,
        driver: &mut D,
        peer: &[u8],
        clock: u64,
        status: Status,
    ) {
        let membership = driver.membership();
        let Some((member, _)) = membership.of_peer(peer) else { return };
        if self.order.members().is_voter(member) {
            driver.hear_clock(member, clock);
        }
        self.census.hear(driver.now(), member, status, &membership);
    }

    pub(super) fn send_status(&self, driver: &mut D, peer: &Bytes, status: Status) {
        let frame = Frame::Status { clock: driver.own_clock(), status };
        self.send(driver, peer, true, &frame);
    }

    /// Sends this member's status to all if that is due, and publishes what is known of them.
    pub(super) fn take_census(&mut self, driver: &mut D) {
        if self.coordinator.is_excluded() {
            return;
        }
        self.raise_level(driver);
        let (now, membership) = (driver.now(), driver.membership());
        if let Some(status) = self.census.take_due(now, self.order.role() == Role::Leader) {
            for member in membership.members().values().filter(|it| it.peer != self.me().peer) {
                self.send_status(driver, &member.peer, status.clone());
            }
        }
        driver.show_findings(self.census.findings(now, &membership, self.order.leader()));
    }

    /// Takes the steps to a higher level that are possible now.
    pub(super) fn raise_level(&mut self, driver: &mut D) {
        let (now, membership) = (driver.now(), driver.membership());
        // A node that catches up passes through times at which it had fewer members to wait for.
        let known = |id: &u64| *id <= membership.last_id();
        let members = self.order.members();
        if !members.voters.iter().chain(&members.learners).all(known) {
            return;
        }
        self.census.promise(now, &membership, |level| driver.promise(level));
        if self.order.role() == Role::Leader
            && let Some(level) = self.census.take_raise(now, &membership)
        {
            self.propose_once(driver, &Command::Raise { level, last_id: membership.last_id() });
        }
    }
}
