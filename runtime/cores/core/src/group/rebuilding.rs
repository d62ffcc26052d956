//! Rebuilding a wrong state: from this node's own log, or from the snapshot of a member that has signed the right
//! state.

use super::Mark;
use crate::apply::State;
use crate::command::{Batch, Checkpoint};
use crate::order::Position;

/// Applies the batches after a state. Returns the result only if it passes through the checkpoint. If it starts after
/// the checkpoint, `is_right` says whether to trust the state.
pub fn replay<E>(
    mut state: State,
    batches: impl IntoIterator<Item = Result<Batch, E>>,
    checkpoint: &Checkpoint,
    is_right: bool,
) -> Result<Option<State>, E> {
    let wanted = &checkpoint.mark;
    let mut is_right = is_right || Mark::of(&state) == *wanted;
    for batch in batches {
        let batch = batch?;
        for command in &batch.commands {
            state.apply(batch.time, command);
            if state.index() == wanted.index {
                is_right = Mark::of(&state) == *wanted;
            }
        }
    }
    Ok(is_right.then_some(state))
}

/// How to use a state that a member has sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReceivedState {
    /// As it is, because it is ahead of this node's log.
    Current,
    /// After replaying the log from there.
    Replay {
        /// Whether it is newer than the checkpoint and cannot be compared with it. The next checkpoint will do that.
        is_newer: bool,
    },
}

impl ReceivedState {
    /// Decides on a state at `at`, where this node has applied its log up to `through`.
    pub fn new(state: &State, at: Position, through: Position, checkpoint: &Checkpoint) -> Self {
        let is_newer = state.index() > checkpoint.mark.index;
        match is_newer && at.index >= through.index {
            true => Self::Current,
            false => Self::Replay { is_newer },
        }
    }
}

/// The members that have signed the right state, to be asked for it in turn.
#[derive(Clone, Debug, Default)]
pub struct Signers {
    members: Vec<u64>,
    asked: usize,
}

impl Signers {
    /// Returns the signers of a checkpoint without this node. `None` if there are no others.
    pub fn of(checkpoint: &Checkpoint, me: u64) -> Option<Self> {
        Self::among(checkpoint.signatures.iter().map(|signature| signature.member), me)
    }

    /// The same for any members whose state will do.
    pub(crate) fn among(members: impl Iterator<Item = u64>, me: u64) -> Option<Self> {
        let members: Vec<u64> = members.filter(|member| *member != me).collect();
        (!members.is_empty()).then_some(Self { members, asked: 0 })
    }

    /// Returns the member to ask next.
    pub fn next_member(&mut self) -> Option<u64> {
        let member = self.members.get(self.asked % self.members.len().max(1)).copied();
        self.asked += 1;
        member
    }
}

/// What a member does when it is asked for its state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StateAnswer {
    /// It sends its newest snapshot.
    Send,
    /// It takes a snapshot that contains this entry. The other member will ask again.
    TakeSnapshot(u64),
    /// It does nothing, because its own state is wrong or another snapshot is being sent.
    Nothing,
}

impl StateAnswer {
    /// Decides on the answer to a member whose log begins with entry `first`. `newest` is the last entry in the newest
    /// snapshot.
    pub fn to(first: u64, newest: Option<u64>, is_busy: bool) -> Self {
        match newest {
            _ if is_busy => Self::Nothing,
            Some(newest) if newest + 1 >= first => Self::Send,
            _ => Self::TakeSnapshot(first.saturating_sub(1)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::{Command, Signature};
    use bytes::Bytes;

    fn batch(n: u8) -> Batch {
        let command = Command::OpenSession { label: format!("{n}"), nonce: [n; 16] }.encode();
        Batch { time: u64::from(n), tags: Vec::new(), commands: vec![command] }
    }

    fn state(upto: u8) -> State {
        let mut state = State::new([1; 32]);
        for n in 1..=upto {
            let Batch { time, commands, .. } = batch(n);
            state.apply(time, &commands[0]);
        }
        state
    }

    fn agreed(mark: Mark) -> Checkpoint {
        let signature = |member| Signature { member, peer: Bytes::new(), bytes: Bytes::new() };
        Checkpoint {
            generation: 0,
            mark,
            signatures: vec![signature(1), signature(2), signature(3)],
        }
    }

    fn replayed(from: State, upto: u8, checkpoint: &Checkpoint, is_right: bool) -> Option<u64> {
        let behind = from.index() as u8 + 1;
        let batches = (behind..=upto).map(|n| Ok::<_, ()>(batch(n)));
        replay(from, batches, checkpoint, is_right).unwrap().map(|state| state.index())
    }

    #[test]
    fn only_a_state_that_passes_through_the_checkpoint_is_right() {
        let right = agreed(Mark::of(&state(3)));
        let wrong = agreed(Mark { digest: [9; 32], ..right.mark });
        for from in 0..=3 {
            assert_eq!(replayed(state(from), 5, &right, false), Some(5), "from {from}");
            assert_eq!(replayed(state(from), 5, &wrong, false), None, "from {from}");
        }
        assert_eq!(
            replayed(state(2), 5, &wrong, true),
            None,
            "it passed through the checkpoint, and was wrong"
        );
        assert_eq!(replayed(state(4), 5, &right, false), None, "it starts after the checkpoint");
        assert_eq!(replayed(state(4), 5, &right, true), Some(5));
        let failed = replay(state(1), [Err("gone")], &right, true);
        assert_eq!(failed.err(), Some("gone"));
    }

    #[test]
    fn a_received_state_is_compared_with_the_checkpoint_if_possible() {
        let at = |index| Position { index, term: 1 };
        let checkpoint = agreed(Mark::of(&state(3)));
        let decide = |of, index, through| {
            ReceivedState::new(&state(of), at(index), at(through), &checkpoint)
        };
        assert_eq!(decide(3, 30, 20), ReceivedState::Replay { is_newer: false });
        assert_eq!(decide(4, 30, 40), ReceivedState::Replay { is_newer: true });
        assert_eq!(decide(4, 40, 40), ReceivedState::Current);
    }

    #[test]
    fn signers_are_asked_in_turn_and_send_what_the_log_can_continue() {
        let checkpoint = agreed(Mark::of(&state(1)));
        let mut signers = Signers::of(&checkpoint, 2).unwrap();
        assert_eq!([0; 3].map(|_| signers.next_member()), [Some(1), Some(3), Some(1)]);
        let alone = Checkpoint { signatures: checkpoint.signatures[1..2].to_vec(), ..checkpoint };
        assert!(Signers::of(&alone, 2).is_none());
        assert_eq!(StateAnswer::to(8, Some(7), false), StateAnswer::Send);
        assert_eq!(StateAnswer::to(8, Some(6), false), StateAnswer::TakeSnapshot(7));
        assert_eq!(StateAnswer::to(8, None, false), StateAnswer::TakeSnapshot(7));
        assert_eq!(StateAnswer::to(8, Some(7), true), StateAnswer::Nothing);
    }
}
