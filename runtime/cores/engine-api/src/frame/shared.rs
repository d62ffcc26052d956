//! Types in frames of both directions.

use super::wire::{wire_enum, wire_struct};

wire_struct! {
    /// Changes of the facts since the engine's version.
    pub struct Changes {
        /// The version after the changes.
        pub to: u64,
        /// Whether more changes follow.
        pub more: bool,
        /// The time of the space, in microseconds since 1970. With triggers, it is that of those without a position.
        pub time: u64,
        /// The feature level of the space.
        pub level: u32,
        /// The path of a newer base, which takes the place of the changes up to its index.
        pub base: Option<String>,
        /// A CBOR sequence of `synod_core::apply::Change`, each with its index.
        pub sequence: Vec<u8>,
    }
}

wire_struct! {
    /// A file of a program, as an agent's engine has read it.
    pub struct SourceFile {
        /// Its absolute path.
        pub path: String,
        /// Its contents.
        pub bytes: Vec<u8>,
    }
}

wire_struct! {
    /// The position of an event in its space.
    pub struct Position {
        /// The command's index.
        pub index: u64,
        /// The number of the event within the command, from 0.
        pub n: u32,
        /// The command's time, in microseconds since 1970.
        pub time: u64,
        /// What identifies the event also when a restored space repeats it at another position; 0 if it has none.
        pub origin: u64,
        /// Whether the events of its handler get origins.
        pub is_traced: bool,
        /// Whether it is work from before a change of the program, and so becomes a letter if no clause matches it.
        pub needs_clause: bool,
        /// Whether it is an event whose sender waits for a report.
        pub is_awaited: bool,
        /// When a past run is repeated: the encoded list of what that run took from outside. Empty if nothing is recorded.
        pub taken: Vec<u8>,
        /// When a past run is repeated: the time of its commit. 0 for any other.
        pub committed_at: u64,
        /// The feature level that the space had at that commit.
        pub committed_level: u32,
    }
}

impl Position {
    /// Returns a position without an origin.
    pub const fn new(index: u64, n: u32, time: u64) -> Self {
        Self {
            index,
            n,
            time,
            origin: 0,
            is_traced: false,
            needs_clause: false,
            is_awaited: false,
            taken: Vec::new(),
            committed_at: 0,
            committed_level: 0,
        }
    }
}

wire_enum! {
    /// A goal from a person or from another agent.
    pub enum GoalText {
        /// Prolog text, which may be invalid.
        0 => Text {
            /// The text, with or without a full stop.
            text: String,
        },
        /// An encoded term.
        1 => Term {
            /// The term's bytes.
            term: Vec<u8>,
        },
        /// A call of a typed export. The text of each answer is a JSON object.
        2 => Typed {
            /// The export's name.
            name: String,
            /// Its inputs, as a JSON object.
            body: String,
        },
    }
}

wire_enum! {
    /// The level of a line in an agent's log.
    pub enum Level {
        /// Details for finding faults.
        0 => Debug,
        /// Normal operation.
        1 => Info,
        /// A possible problem.
        2 => Warning,
        /// A failure.
        3 => Error,
    }
}
