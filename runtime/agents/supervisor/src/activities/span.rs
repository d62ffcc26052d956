//! The span of one attempt of an activity, below that of whatever has started the activity or made the attempt before.

use synod_agent_core::agenda::Activity;
use synod_api::clock::unix_micros;
use synod_api::spans::{self, Kind, Span, SpanId};
use synod_context::AgentHandle;
use synod_core::agenda;
use synod_core::kb::Position;

pub(super) struct AttemptSpan(Span);

impl AttemptSpan {
    /// Returns `None` unless the node traces.
    pub(super) async fn begin(agent: &AgentHandle, activity: &Activity) -> Option<Self> {
        let number = spans::are_wanted().then(|| activity.number())?;
        let planned = agent.space.read_state(move |state| {
            let id = state.kb().predicate(&agenda::predicate())?.fact(number)?.id;
            Some(Position { index: id.index, n: id.n })
        });
        let parent = synod_space::spans::at(&agent.space, planned.await??);
        let (work, arity) = activity.entry.work.predicate().unwrap_or_default();
        Some(Self(Span {
            id: parent.child(),
            parent: parent.span,
            kind: Kind::Client,
            name: format!("attempt {work}/{arity}"),
            time: (unix_micros(), 0),
            attributes: vec![
                ("synod.space", agent.space.name().to_owned()),
                ("synod.agent", agent.definition.name.clone()),
            ],
            has_failed: false,
        }))
    }

    pub(super) fn id(&self) -> SpanId {
        self.0.id
    }

    pub(super) fn end(self, has_failed: bool) {
        Span { time: (self.0.time.0, unix_micros()), has_failed, ..self.0 }.export();
    }
}
