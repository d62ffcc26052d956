//! How an agent's events are divided among partitions, and what these are called in the log.

use bytes::Bytes;

/// The most partitions of an agent.
pub const MAX_PARTITIONS: u32 = 256;
/// The most bytes of the rule for an event's key.
pub const MAX_RULE_BYTES: usize = 64 << 10;

/// The partitions that a program asks for. The default is none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Layout {
    /// How many there are. They count from 1; 0 stands for the agent's main engine.
    pub count: u32,
    /// The clauses for an event's key, as an encoded list. Applying does not look into them.
    pub rule: Bytes,
    /// The hash of all files of the program: nodes that handle events at the same time must agree in more than its own text.
    pub files: [u8; 32],
}

impl Layout {
    /// Whether each event has the same partition in both.
    pub fn divides_as(&self, other: &Self) -> bool {
        (self.count, &self.rule) == (other.count, &other.rule)
    }
}

/// Returns the name under which a partition has its holder, epoch and cursor.
pub fn partition_name(agent: &str, partition: u32) -> String {
    if partition == 0 { agent.to_owned() } else { format!("{agent}#{partition}") }
}

/// The reverse of [`partition_name`]. Only the node in `NAME@NODE` can have a `#` of its own.
pub fn split_name(name: &str) -> (&str, u32) {
    let split = name.split_once('#').filter(|(agent, _)| !agent.contains('@'));
    split
        .and_then(|(agent, n)| Some((agent, n.parse().ok().filter(|n| *n > 0)?)))
        .unwrap_or((name, 0))
}

/// Returns the agent that a name stands for, or for a partition of.
pub fn whole_name(name: &str) -> &str {
    split_name(name).0
}
