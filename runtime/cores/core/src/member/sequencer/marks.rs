//! Marks of the state, which voters sign, and the checkpoints that the leader makes of them.

use super::{Event, Sequencer, SequencerDriver};
use crate::command::Command;
use crate::group::{Agreement, Frame, Mark, statement};
use crate::order::Role;
use bytes::Bytes;

impl<D: SequencerDriver> Sequencer<D> {
    /// Signs a mark of this node's state and sends it to the leader.
    pub(super) fn sign(&mut self, driver: &mut D, mark: Mark) {
        if !self.order.members().is_voter(self.me().member) {
            return;
        }
        let signature = driver.sign(&statement(&self.space, self.generation(), &mark));
        if !signature.is_empty() {
            self.mark = Some((mark, signature));
            self.send_mark(driver, self.order.leader());
        }
    }

    /// Passes this node's newest mark to the leader, which may be this node.
    pub(super) fn send_mark(&mut self, driver: &mut D, leader: Option<u64>) {
        let (Some(leader), Some((mark, signature))) = (leader, self.mark.clone()) else { return };
        if leader == self.me().member {
            self.marks.add(leader, mark, signature);
            return self.propose_checkpoint(driver);
        }
        if let Some(peer) = self.coordinator.peer_of(&driver.membership(), leader) {
            self.send(driver, &peer, false, &Frame::Mark { mark, signature });
        }
    }

    pub(super) fn receive_mark(
        &mut self,
        driver: &mut D,
        member: u64,
        peer: &[u8],
        mark: Mark,
        signature: &Bytes,
    ) {
        let is_wanted = self.order.role() == Role::Leader
            && self.order.members().is_voter(member)
            && self.marks.wants(member, &mark);
        if !is_wanted {
            return;
        }
        let signed = statement(&self.space, self.generation(), &mark);
        if !driver.is_signed_by(peer, &signed, signature) {
            let why = format!("member {member} has not signed the mark that it sends");
            return driver.report(Event::Refused(why));
        }
        // A copy, so that the frame is freed.
        self.marks.add(member, mark, Bytes::copy_from_slice(signature));
        self.propose_checkpoint(driver);
    }

    /// Proposes a checkpoint if a majority of the voters agrees. It is not proposed again, because a newer one will do.
    fn propose_checkpoint(&mut self, driver: &mut D) {
        if self.order.role() != Role::Leader {
            return;
        }
        match self.marks.agreement(&driver.membership()) {
            Some(Agreement::Reached(checkpoint)) => {
                self.propose_once(driver, &Command::Checkpoint(checkpoint));
            }
            Some(Agreement::Impossible(index)) => driver.report(Event::Disputed(index)),
            None => {}
        }
    }
}
