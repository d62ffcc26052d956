//! What a transaction read and wrote, before it is proposed.

use super::Op;

/// The maximum size of the writes of a transaction, in encoded bytes. A command must fit into a log record and into a
/// frame.
pub const MAX_TRANSACTION_BYTES: usize = 3 << 20;

/// The reads and writes of a transaction, ready to be proposed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Draft {
    /// The index of the state that it read.
    pub version: u64,
    /// The keys that it read, ascending.
    pub reads: Vec<u64>,
    /// Its writes and events, in order.
    pub ops: Vec<Op>,
}
