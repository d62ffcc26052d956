//! How transactions have ended that were sent before.

use super::kept;
use bytes::Bytes;
use synod_api::Once;
use synod_core::apply::{Outcome, State};
use synod_engine_client::goal::SideEvent;
use synod_space::Space;

/// Returns the label of a number's session, and what its client is told if the transaction has ended.
pub(super) async fn label_and_outcome(
    space: &Space,
    once: Once,
) -> (Option<String>, Option<SideEvent>) {
    let look = space.read_state(move |state| {
        let label = state.session(once.session).map(|session| session.label.clone());
        (label, Earlier::find(state, once))
    });
    let (label, outcome) = look.await.unwrap_or_default();
    (label, outcome.map(|earlier| earlier.told(space)))
}

/// Returns what the clients of those transactions are told that have ended.
pub(super) async fn outcomes(space: &Space, numbers: Vec<Option<Once>>) -> Vec<Option<SideEvent>> {
    let look = space.read_state(move |state| {
        numbers.into_iter().map(|once| Earlier::find(state, once?)).collect::<Vec<_>>()
    });
    look.await.into_iter().flatten().map(|earlier| Some(earlier?.told(space))).collect()
}

struct Earlier {
    outcome: Outcome,
    answer: Option<Bytes>,
}

impl Earlier {
    fn find(state: &State, Once { session, seq, .. }: Once) -> Option<Self> {
        let outcome = state.outcome(session, seq)?.clone();
        Some(Self { outcome, answer: state.answer(session, seq).cloned() })
    }

    fn told(self, space: &Space) -> SideEvent {
        match self.outcome {
            Outcome::Committed(index) => SideEvent::committed_before(
                index,
                self.answer.and_then(|it| kept::answer(space, &it)),
            ),
            Outcome::Refused(_, why) => SideEvent::Failed(synod_space::refusal_error(&why)),
        }
    }
}
