//! Finds out that this log is not the space's, and stops voting then.
//!
//! Raft takes entries of the same index and term for the same. A voter that was started from an old copy of its folder
//! has forgotten its votes, so a term can get a second leader, with other entries. Therefore a member sends each leader
//! a *sample* of what it has committed before anything else, and so has the answer before that to a read. The caller sends
//! the samples, and stops Raft from voting when a check returns a loss.

use super::{Event, SequencerDriver};
use crate::command::Checkpoint;
use crate::group::{Frame, LocalStatus, Loss, LossDetector};
use crate::log::Entry;
use crate::order::{MessageError, Order, Position};

/// How many entries are searched for one with data. Each election adds an empty one.
const MAX_SAMPLE_DISTANCE: usize = 16;

/// What is known about this log not being the space's.
#[derive(Default)]
pub(super) struct Divergence {
    loss_detector: LossDetector,
    /// Whether this node has stopped voting for good.
    is_muted: bool,
    /// Whether this log has committed entries that the leader lacks. Raft hears nothing then, so that a leader does not count
    /// this node.
    has_diverged: bool,
}

impl Divergence {
    pub(super) fn is_muted(&self) -> bool {
        self.is_muted
    }

    pub(super) fn has_diverged(&self) -> bool {
        self.has_diverged
    }

    pub(super) fn mute(&mut self) {
        self.is_muted = true;
    }

    /// Checks a checkpoint with another history than this log. If the voters have signed its statement, this log has lost
    /// entries that were replaced by others in the same terms.
    pub(super) fn check_checkpoint(
        &mut self,
        driver: &mut impl SequencerDriver,
        checkpoint: &Checkpoint,
        statement: &[u8],
    ) -> Option<Loss> {
        if self.is_muted {
            return None;
        }
        let Checkpoint { mark, signatures, .. } = checkpoint;
        if !signatures.iter().all(|s| driver.is_signed_by(&s.peer, statement, &s.bytes)) {
            let why = format!(
                "the log says of index {} that the voters have another history there, and they have not signed it",
                mark.index
            );
            driver.report(Event::Warning(why));
            return None;
        }
        let (count, index) = (signatures.len(), mark.index);
        let what = format!("as {count} voters have signed, a command up to index {index}");
        Some(self.accept(Loss::diverged(&what)))
    }

    /// Checks whether a message was refused because this log has lost entries that the member `me` had acknowledged.
    pub(super) fn check_refusal(
        &mut self,
        driver: &impl SequencerDriver,
        order: &Order,
        me: u64,
        from: u64,
        refusal: &MessageError,
    ) -> Option<Loss> {
        if self.is_muted {
            return None;
        }
        let local = LocalStatus::new(me, order, &driver.membership(), from);
        let loss = self.loss_detector.check(driver.now(), from, refusal, local)?;
        Some(self.accept(loss))
    }

    fn accept(&mut self, loss: Loss) -> Loss {
        (self.is_muted, self.has_diverged) = (true, loss.has_diverged);
        loss
    }
}

/// Returns the sample of a log that is committed `through` an index: the last entry that has data, as a batch with the time of
/// its leader.
pub(super) fn sample(driver: &mut impl SequencerDriver, through: u64) -> Option<Frame> {
    let newest = (1..=through).rev().take(MAX_SAMPLE_DISTANCE);
    let mut entries = newest.filter_map(|index| stored_entry(driver, index));
    let Entry { term, index, data, .. } = entries.find(|entry| !entry.data.is_empty())?;
    Some(Frame::Sample { at: Position { term, index }, hash: blake3::hash(&data).into() })
}

/// Whether this log lacks the entry of another member's sample.
pub(super) fn lacks_sample(
    driver: &mut impl SequencerDriver,
    order: &Order,
    at: Position,
    hash: [u8; 32],
) -> bool {
    // The file may still have an entry that is about to be replaced.
    let differs = |own: Entry| own.term == at.term && blake3::hash(&own.data) != hash;
    order.lacks(at) || stored_entry(driver, at.index).is_some_and(differs)
}

/// Reads one entry, if it is safe on the disk and readable.
fn stored_entry<D: SequencerDriver>(driver: &mut D, index: u64) -> Option<Entry> {
    driver.log().reader().entries(index, index.saturating_add(1)).ok()?.next()?.ok()
}
