//! Carries the ids of traces through the log, so that whoever handles an event continues the trace that has made it.

use crate::Space;
use synod_api::spans::{self, SpanId};
use synod_core::causes;
use synod_core::command::Op;
use synod_core::kb::Position;

tokio::task_local! {
    /// The span of the request or the attempt that this task serves.
    pub static CURRENT: SpanId;
}

/// Returns that span, if the node traces.
pub fn current() -> Option<SpanId> {
    spans::are_wanted().then(|| CURRENT.try_get().ok()).flatten()
}

/// Returns the note that gives the operations before it to a span.
pub fn note(span: Option<SpanId>) -> Option<Op> {
    Some(Op::Note { note: causes::trace_note(&span?.to_string()).encode().ok()?.into() })
}

/// Returns the span that has made an operation. If the feed does not say, a trace begins there, which has the same id on
/// every node.
pub fn at(space: &Space, at: Position) -> SpanId {
    let noted = space.feed().changes_after(at.index.saturating_sub(1), 0).and_then(|found| {
        let change = found.changes.iter().find(|it| it.index == at.index)?;
        SpanId::read(causes::trace_in(change, at.n)?)
    });
    noted.unwrap_or_else(|| {
        let parts = [&space.id()[..], &at.index.to_be_bytes(), &at.n.to_be_bytes()];
        let half = |salt: &[u8]| synod_core::agenda::derive_origin(&[&parts.concat(), salt]);
        SpanId::beginning(u128::from(half(b"high")) << 64 | u128::from(half(b"low")))
    })
}
