//! Goals reach a side engine in groups, whose members run one after the other.
//!
//! **A group of one** has the engine to itself. Its answers are streamed as [`super::FromEngine::Answers`], and it may call
//! other agents and systems, wait for its client, and take all of its time.
//!
//! **Several members** are all transactions or all reads. Transactions share one `Propose`, and each sees the writes of
//! those before it. The only reply is [`super::FromEngine::Group`]. Until then nothing leaves the engine but questions that can
//! be asked again, so every member can be run again. One that is about to act outside gets [`MemberResult::Alone`].
//!
//! A single member with a slice is treated as one of several, since other goals wait for its engine.

use super::effect::Effect;
use super::from_engine::{Answer, End, Reading};
use super::shared::GoalText;
use super::to_engine::{Caller, GoalKind, ToEngine};
use super::wire::{wire_enum, wire_struct};

wire_struct! {
    /// A goal in a group.
    pub struct Member {
        /// Repeated in each `Answers`.
        pub id: u64,
        /// The goal.
        pub goal: GoalText,
        /// How to solve it.
        pub kind: GoalKind,
        /// The most answers before `More` is needed; at least 1. One of several members ends there, with [`End::More`].
        pub chunk: u32,
        /// For whom it runs, and on which facts.
        pub context: GoalContext,
    }
}

wire_struct! {
    /// The part of a goal's context that its engine needs. The node keeps the rights and the deadline.
    pub struct GoalContext {
        /// Who calls, if it is from elsewhere and may only call what the program exports.
        pub caller: Option<Caller>,
        /// The version that the replica must reach first.
        pub at_least: u64,
        /// Whether the goal may change nothing. If it would, it is left out of a shared commit, so that the node can refuse it.
        pub is_read_only: bool,
    }
}

impl GoalContext {
    /// Returns the context of a goal of this node, on facts that are at least as new as `at_least`.
    pub const fn at(at_least: u64) -> Self {
        Self { caller: None, at_least, is_read_only: false }
    }
}

impl ToEngine {
    /// Returns the frame for a group of one.
    pub fn alone(member: Member) -> Self {
        Self::Group { members: vec![member], is_fresh: false, slice_ms: 0 }
    }
}

wire_enum! {
    /// What came of one of several members.
    pub enum MemberResult {
        /// It has run. The writes of a transaction with an answer are committed.
        0 => Ended {
            /// Its answers, in order.
            answers: Vec<Answer>,
            /// What follows them.
            end: End,
            /// What it has printed.
            output: Vec<u8>,
            /// What a goal of [`GoalKind::Live`] has read of each predicate.
            reads: Vec<Reading>,
            /// Whether it has asked the node something that can change while the facts stay the same.
            has_asked_node: bool,
        },
        /// It has done nothing, and has to run in a group of one.
        1 => Alone,
        /// It has done nothing, because the group had used up its time or its room. It may join the next group.
        2 => Later,
    }
}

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
