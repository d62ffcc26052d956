//! The ways to agents of other nodes: where they are, the streams and queues to them, and what is sent on those.

pub(super) mod lookup;
pub(super) mod outbox;
pub(super) mod stream;
pub(super) mod wire;
