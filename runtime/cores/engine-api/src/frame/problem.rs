//! What an engine finds wrong with a program or a goal.

use super::wire::{wire_enum, wire_struct};

wire_struct! {
    /// A problem in a program or a goal.
    pub struct Problem {
        /// Whether it prevents loading.
        pub severity: Severity,
        /// What tools decide by, so that the text can change.
        pub kind: ProblemKind,
        /// The file; empty for a goal's text.
        pub file: String,
        /// The line, from 1; 0 if there is none.
        pub line: u32,
        /// The column, from 1; 0 if there is none.
        pub column: u32,
        /// A message in lower case, without a full stop.
        pub text: String,
    }
}

wire_enum! {
    /// The kinds of problems that may be none, as on a node, which has the program's imports and permissions.
    #[derive(Copy, Eq)]
    pub enum ProblemKind {
        /// None of the others.
        0 => Other,
        /// A call of a predicate that is not defined.
        1 => UnknownProcedure,
        /// An export without clauses.
        2 => NoClauses,
        /// A write to a predicate that is not replicated.
        3 => NotReplicated,
        /// A directive has used a file or a socket that the sandbox forbids.
        4 => Forbidden,
        /// Something that is worth knowing, and as a rule is meant.
        5 => Note,
        /// A clause of `on/1` that no trigger reaches.
        6 => NeverCalled,
    }
}

wire_enum! {
    /// The severity of a problem.
    pub enum Severity {
        /// The program or goal can run.
        0 => Warning,
        /// It cannot run.
        1 => Error,
    }
}
