//! What the fork that has run a member of a group tells its engine.

use super::effect::Effect;
use super::from_engine::MemberResult;
use super::wire::{wire_enum, wire_struct};

wire_struct! {
    /// What the fork that has run a member tells its engine, which goes on with the group.
    pub struct ForkedMember {
        /// How the member has ended.
        pub result: MemberResult,
        /// Its writes, in order.
        pub writes: Vec<ForkedWrite>,
        /// An encoded `synod_core::transaction::Draft` with the keys and ranges that the group has read, and no writes.
        pub reads: Vec<u8>,
        /// Its side effects, in order.
        pub effects: Vec<Effect>,
        /// Whether it has called an export with `writes`.
        pub must_commit: bool,
    }
}

wire_enum! {
    /// A write of a member that has run in a fork.
    pub enum ForkedWrite {
        /// A fact was added.
        0 => Add {
            /// Whether it precedes the other facts of its predicate.
            is_first: bool,
            /// The encoded fact.
            fact: Vec<u8>,
        },
        /// A fact was retracted.
        1 => Retract {
            /// The name of its predicate.
            name: String,
            /// The arity of its predicate.
            arity: u32,
            /// Its clause order.
            order: i64,
        },
        /// An event was broadcast.
        2 => Emit {
            /// The encoded event.
            event: Vec<u8>,
        },
        /// A note was written.
        3 => Note {
            /// The encoded note.
            note: Vec<u8>,
        },
    }
}
