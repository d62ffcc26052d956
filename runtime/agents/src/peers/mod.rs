//! The ways to agents of other nodes: where they are, the streams and queues to them, and what is sent on those.

pub(crate) mod lookup;
pub(crate) mod messages;
pub(crate) mod outbox;
pub(crate) mod sources;
pub(crate) mod stream;
pub(crate) mod wire;
