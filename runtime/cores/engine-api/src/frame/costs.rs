//! What the runs of handlers and goals have cost. All times are in microseconds, and moments count from 1970.

use super::wire::wire_struct;

wire_struct! {
    /// What the node knows of a goal or a trigger that it is about to send.
    #[derive(Default)]
    pub struct Arrival {
        /// When a goal was asked. A trigger has 0.
        pub since: u64,
        /// The `traceparent` of its span; empty if the node does not trace.
        pub trace: String,
        /// The span above that one, or 0.
        pub parent: u64,
    }
}

wire_struct! {
    /// The runs that an engine has tried to commit together.
    pub struct Spent {
        /// Whether they are handlers, or else goals.
        pub are_handlers: bool,
        /// By what has run.
        pub costs: Vec<Cost>,
        /// How long they have waited for commits.
        pub commit: u64,
        /// When that wait has ended.
        pub ended: u64,
        /// The conflicts that they have met.
        pub conflicts: u64,
        /// What these were about: `account/2 key alice`, or only the predicate.
        pub keys: Vec<String>,
        /// Whether they will run again.
        pub is_repeated: bool,
    }
}

wire_struct! {
    /// The runs of one export, or of the handler of one kind of trigger.
    #[derive(Default)]
    pub struct Cost {
        /// `name/arity`, or a kind of trigger, such as `event deposit/2`.
        pub name: String,
        /// How many there were.
        pub runs: u64,
        /// The sum of their waits for the engine.
        pub queue: u64,
        /// The sum of their times in it.
        pub engine: u64,
        /// Their calls of facts.
        pub scans: Vec<Scan>,
        /// Each run that is traced, or else the slowest.
        pub timed: Vec<Timed>,
    }
}

wire_struct! {
    /// The calls of a predicate that have values for the same arguments.
    pub struct Scan {
        /// `name/arity`.
        pub predicate: String,
        /// The facts that they have looked at.
        pub scanned: u64,
        /// Those that have matched.
        pub matched: u64,
        /// The names or numbers of those arguments, if they need a key.
        pub by: Vec<String>,
    }
}

wire_struct! {
    /// One run.
    pub struct Timed {
        /// As the node has told it. For a trigger of the log, `since` is its time there.
        pub arrival: Arrival,
        /// When it began.
        pub began: u64,
        /// Its time in the engine.
        pub engine: u64,
        /// Whether it has thrown, or is a handler that has failed.
        pub has_failed: bool,
    }
}
