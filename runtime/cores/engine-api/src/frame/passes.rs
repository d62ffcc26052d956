//! What lets a live goal be solved again in part.
//!
//! Most goals take one fact after another of some *leading call*, as `shared(User, Row)` in `shared(User, Row), row(Row, Text)`.
//! What follows for one of these facts is a *pass*. A pass that only reads facts has the same answers as long as neither
//! what it has read changes, nor what was read before the leading call.

use super::wire::wire_struct;

wire_struct! {
    /// Identifies the leading call of a goal.
    pub struct LeadingCall {
        /// How many calls of facts the goal has made before without an open alternative.
        pub place: u32,
        /// The call, encoded.
        pub goal: Vec<u8>,
    }
}

wire_struct! {
    /// The passes whose answers the node has.
    pub struct KnownPasses {
        /// The call that they follow.
        pub call: LeadingCall,
        /// The clause orders of their facts, ascending.
        pub orders: Vec<i64>,
    }
}

wire_struct! {
    /// All passes of a goal, which has done nothing but read facts.
    pub struct Passes {
        /// The call that they follow.
        pub call: LeadingCall,
        /// The keys that were read before it.
        pub before: Vec<u64>,
        /// The clause orders of all its facts, ascending.
        pub orders: Vec<i64>,
        /// Those passes that were not known, in the same order.
        pub solved: Vec<Pass>,
    }
}

wire_struct! {
    /// What has followed from one fact of a leading call.
    pub struct Pass {
        /// The clause order of that fact.
        pub order: i64,
        /// The number of its answers.
        pub answers: u32,
        /// The keys that it has read, and the key of each whole predicate that they belong to.
        pub keys: Vec<u64>,
    }
}

impl Passes {
    /// The most bytes that they take in a frame.
    pub fn size(&self) -> usize {
        let solved = self.solved.iter().map(|it| 2 + it.keys.len());
        self.call.goal.len() + 9 * (self.before.len() + self.orders.len() + solved.sum::<usize>())
    }
}
