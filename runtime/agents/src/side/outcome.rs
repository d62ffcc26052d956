//! What the client of a transaction is told, also if it has sent it before.

use super::kept;
use crate::goal::{Goal, SideEvent};
use bytes::Bytes;
use synod_api::Once;
use synod_core::apply::{Outcome, State};
use synod_prolog::frame::Answer;
use synod_space::Space;

/// Returns the label of a transaction's session, and the outcome if it was sent before under the same number. Its goal is
/// not run again then, since it would read what it has written itself.
pub(super) async fn earlier_outcome(
    space: &Space,
    goal: &Goal,
) -> (Option<String>, Option<SideEvent>) {
    let Some(Once { session, seq, .. }) = goal.transaction_number() else { return (None, None) };
    let look = space.read_state(move |state| {
        let label = state.session(session).map(|session| session.label.clone());
        (label, Earlier::find(state, session, seq))
    });
    let (label, outcome) = look.await.unwrap_or_default();
    (label, outcome.map(|earlier| earlier.told(space)))
}

/// Returns what a client is told in place of the last event of a run that has committed nothing. A copy of its transaction
/// may have been committed meanwhile, and then this one has failed, or found nothing to do, because of that.
pub(super) async fn confirmed(space: &Space, goal: &Goal, event: SideEvent) -> SideEvent {
    match event {
        SideEvent::End { .. } | SideEvent::Threw { .. } => {
            earlier_outcome(space, goal).await.1.unwrap_or(event)
        }
        event => event,
    }
}

/// How a transaction has ended before.
pub(super) struct Earlier {
    outcome: Outcome,
    answer: Option<Bytes>,
}

impl Earlier {
    pub(super) fn find(state: &State, session: u64, seq: u64) -> Option<Self> {
        let outcome = state.outcome(session, seq)?.clone();
        Some(Self { outcome, answer: state.answer(session, seq).cloned() })
    }

    /// What its client is told.
    pub(super) fn told(self, space: &Space) -> SideEvent {
        match self.outcome {
            Outcome::Committed(index) => {
                committed_before(index, self.answer.and_then(|it| kept::answer(space, &it)))
            }
            Outcome::Refused(_, why) => SideEvent::Failed(synod_space::refusal_error(&why)),
        }
    }
}

/// What the client of a transaction is told that was committed before.
pub(super) fn committed_before(index: u64, answer: Option<Answer>) -> SideEvent {
    let answers = answer.into_iter().collect();
    SideEvent::End { answers, succeeded: true, more: false, index, stale_ms: None }
}
