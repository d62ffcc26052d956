//! What the client of a transaction is told, also if it has sent it before.

use crate::goal::{Goal, SideEvent};
use synod_api::{Once, error};
use synod_core::apply::Outcome;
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
        (label, state.outcome(session, seq).cloned())
    });
    let (label, outcome) = look.await.unwrap_or_default();
    (label, outcome.map(ended_before))
}

/// Returns what a client is told in place of an event. While its transaction ran, a copy of it may have been committed, and
/// then this one has failed because of that.
pub(super) async fn confirmed(space: &Space, goal: &Goal, event: SideEvent) -> SideEvent {
    match event {
        SideEvent::End { succeeded: false, .. } | SideEvent::Threw { .. } => {
            earlier_outcome(space, goal).await.1.unwrap_or(event)
        }
        event => event,
    }
}

/// What the client of a transaction is told that has ended before.
pub(super) fn ended_before(outcome: Outcome) -> SideEvent {
    match outcome {
        Outcome::Committed(index) => {
            let answers = Vec::new();
            SideEvent::End { answers, succeeded: true, more: false, index, stale_ms: None }
        }
        Outcome::Refused(_, why) => SideEvent::Failed(error("refused", why.to_string())),
    }
}
