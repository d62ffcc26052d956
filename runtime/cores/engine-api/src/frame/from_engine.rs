//! Frames from an engine to the node.

use super::ask::Ask;
use super::effect::Effect;
use super::passes::Passes;
use super::problem::Problem;
use super::wire::{wire_enum, wire_struct};
use synod_core::kb::{Range, Sorting};

wire_enum! {
    /// A frame from an engine to the node.
    #[allow(clippy::large_enum_variant, reason = "frames are handled one at a time")]
    pub enum FromEngine {
        /// The program is loaded.
        0 => Loaded {
            /// What it declares.
            program: Loaded,
        },
        /// The program cannot be loaded. The engine ends.
        1 => NotLoaded {
            /// The problems.
            problems: Vec<Problem>,
            /// What the program has printed meanwhile.
            output: Vec<u8>,
        },
        /// Requests the changes since a version.
        2 => Pull {
            /// The version of the replica.
            since: u64,
        },
        /// Requests the next batch of triggers.
        3 => Next,
        /// Proposes what a run has read and written, and its effects.
        4 => Propose {
            /// Repeated in `Outcome`.
            proposal: u64,
            /// What has run.
            run: Run,
            /// An encoded `synod_core::transaction::Draft`.
            draft: Vec<u8>,
            /// Side effects to carry out after the commit, in order.
            effects: Vec<Effect>,
            /// What the clients of a transaction or a group are told if it commits; none for an answer that is too large.
            answers: Vec<Option<Answer>>,
        },
        /// The effects of a run without writes, whose triggers have no position. There is no reply.
        5 => Effects {
            /// What has run.
            run: Run,
            /// Side effects to carry out at once, in order.
            effects: Vec<Effect>,
        },
        /// Answers of a goal.
        6 => Answers {
            /// The goal.
            id: u64,
            /// The answers, in order.
            answers: Vec<Answer>,
            /// What follows them.
            end: End,
            /// What the goal has printed since the last frame.
            output: Vec<u8>,
            /// The version of the replica.
            at: u64,
        },
        /// Requests answers of a goal from another agent.
        7 => Call {
            /// The number of the call.
            call: u64,
            /// The agent's name.
            agent: String,
            /// The encoded goal.
            goal: Vec<u8>,
            /// The most answers in one `CallAnswers`.
            chunk: u32,
            /// Milliseconds to wait for a reply; 0 for the node's default.
            timeout_ms: u64,
            /// The index of the past facts, within `as_of/2`.
            as_of: Option<u64>,
            /// The encoded list of the arguments that are secret; empty if the caller has no secret input.
            secrets: Vec<u8>,
        },
        /// Requests further answers of a call.
        8 => CallMore {
            /// The call.
            call: u64,
        },
        /// Ends a call. There is no reply.
        9 => CallClose {
            /// The call.
            call: u64,
        },
        /// Requests something from the node, which sends a `Reply`.
        10 => Ask {
            /// The request.
            ask: Ask,
        },
        /// Requests to be replaced before the next batch.
        11 => Renew {
            /// The reason.
            why: Renewal,
        },
        /// The program has called `halt`. Its transaction is not committed, and the engine ends.
        12 => Halted {
            /// The argument, or 0.
            status: i64,
            /// Those of the program, if it was being loaded.
            warnings: Vec<Problem>,
        },
        /// The predicates that the replica needs, as far as they are known. Sent before the first `Pull`, and again
        /// when there are more. There is no reply.
        13 => Wants {
            /// All of them.
            predicates: Vec<Declaration>,
        },
        /// Scryer runs a handler or a goal in place of the evaluator. It may precede any frame, and has no reply.
        30 => Fallback {
            /// The predicate that needs it, as `name/arity`, or another reason.
            reason: String,
        },
        /// What some runs have cost, once the engine has got `Arrivals`. It may precede any frame, and has no reply.
        31 => Spent {
            /// The runs.
            spent: super::Spent,
        },
        /// Sends a request to the programs that listen to a multicast group. The replies arrive as those to `Call` do.
        14 => UdpRequest {
            /// The number of the call, as in `Call`.
            call: u64,
            /// The group.
            scope: String,
            /// The encoded term.
            term: Vec<u8>,
            /// Milliseconds for which replies are accepted.
            timeout_ms: u64,
        },
        /// Has the node make an HTTP request. The `Reply` is `Response-FinalUrl`.
        19 => Http {
            /// The encoded URL.
            url: Vec<u8>,
            /// The encoded options.
            options: Vec<u8>,
            /// How long the engine can wait, if it has a time limit.
            max_micros: Option<u64>,
        },
        /// Calls several agents at once. The reply is `AllAnswers`.
        15 => CallAll {
            /// The calls.
            calls: Vec<Called>,
            /// How many answers are wanted.
            wanted: Wanted,
            /// Milliseconds for all of them; 0 for the node's default.
            timeout_ms: u64,
            /// The index of the past facts, within `as_of/2`.
            as_of: Option<u64>,
            /// For each call, as in `Call`.
            secrets: Vec<Vec<u8>>,
        },
        /// All that a live goal, or a call for one, has read: before its last `Answers`, and before those that end the first
        /// chunk of a call. There is no reply.
        16 => Reads {
            /// The goal.
            id: u64,
            /// What it has read.
            reads: Reads,
        },
        /// The reply to a `Group` with several members or a slice.
        17 => Group {
            /// What came of each member, in their order.
            results: Vec<MemberResult>,
            /// The version of the replica.
            at: u64,
        },
        /// The reply to `Locate`.
        20 => Located {
            /// None if it was not found.
            place: Option<super::Place>,
        },
        /// In place of `Group`: the engine ends because of a member, which has halted, passed a limit, or taken ten slices
        /// without a chance to be stopped. No member has done anything.
        18 => Abandoned {
            /// Its place in the group.
            member: u32,
        },
    }
}

wire_struct! {
    /// What an engine knows of the program that it has loaded.
    pub struct Loaded {
        /// Its replicated predicates.
        pub declared: Vec<Declaration>,
        /// The facts and events whose arguments name subjects. The keys are these arguments.
        pub subjects: Vec<Declaration>,
        /// Its invariants, as encoded facts without an owner.
        pub invariants: Vec<Vec<u8>>,
        /// The number of its partitions, or 0.
        pub partitions: u32,
        /// The clauses for the keys of events, as an encoded list.
        pub key_rule: Vec<u8>,
        /// Its migrations, as encoded terms.
        pub migrations: Vec<Vec<u8>>,
        /// The patterns of its `read_as` rules, as encoded terms.
        pub read_as: Vec<Vec<u8>>,
        /// Whether it gets all text as lists of characters.
        pub has_chars: bool,
        /// The permissions that it needs, each as `KIND:ARGUMENT`; none if it does not say.
        pub needs: Option<Vec<String>>,
        /// Whether one node or each node runs an instance.
        pub mode: Mode,
        /// Whether the log records all that the agent handles and sends.
        pub records: bool,
        /// Whether an event also becomes a letter if its handler only fails.
        pub letters: bool,
        /// Whether there may be a clause for datagrams that are events.
        pub datagrams: bool,
        /// Whether a clause of `on/1` names `datagram/2`.
        pub names_datagram: bool,
        /// The events that it has clauses for, each as `name/arity`; none if there may be others.
        pub events: Option<Vec<String>>,
        /// The heads of its clauses of `on/1`, encoded: `start`, `event(From, Term)` and `activity(Key, Result)`. For the
        /// node's filter of events also `udp(Term)`, `datagram`, and `fixed` if there can be no others.
        pub handlers: Vec<Vec<u8>>,
        /// Its declared schedules, each an encoded `schedule(When, Event)`.
        pub schedules: Vec<Vec<u8>>,
        /// The predicates that its text asserts or retracts, each as `name/arity`.
        pub written: Vec<String>,
        /// The predicates that it calls to act outside of its space, or to watch changes.
        pub outward: Vec<String>,
        /// The predicates that can be called from elsewhere; none if all can be.
        pub exports: Vec<Export>,
        /// The files that an agent's engine has read.
        pub files: Vec<super::SourceFile>,
        /// Warnings of the check pass and the loader.
        pub warnings: Vec<Problem>,
        /// What the program has printed meanwhile.
        pub output: Vec<u8>,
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
            /// What a goal of [`super::GoalKind::Live`] has read.
            reads: Reads,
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
    /// What a live goal has read.
    #[derive(Default)]
    pub struct Reads {
        /// Of each predicate. Passes that the node knows have read nothing.
        pub facts: Vec<Reading>,
        /// Its passes, if it can be solved in part. Without them, a goal with known passes may lack answers.
        pub passes: Option<Box<Passes>>,
    }
}

wire_struct! {
    /// What was read of a predicate.
    pub struct Reading {
        /// Its name.
        pub name: String,
        /// Its arity.
        pub arity: u32,
        /// The keys by which its facts were looked up.
        pub keys: Vec<u64>,
        /// The ranges. If there are neither, all facts were read.
        pub ranges: Vec<ReadRange>,
    }
}

wire_struct! {
    /// A [`Range`].
    pub struct ReadRange {
        /// The number of its sorting.
        pub sorting: u32,
        /// The first bytes within it.
        pub low: Vec<u8>,
        /// The first bytes beyond it.
        pub high: Vec<u8>,
    }
}

impl From<Range> for ReadRange {
    fn from(Range { sorting, low, high }: Range) -> Self {
        Self { sorting: sorting.number(), low, high }
    }
}

impl From<ReadRange> for Range {
    fn from(ReadRange { sorting, low, high }: ReadRange) -> Self {
        Self { sorting: Sorting::numbered(sorting), low, high }
    }
}

wire_struct! {
    /// One of several calls.
    pub struct Called {
        /// The agent's name.
        pub agent: String,
        /// The encoded goal.
        pub goal: Vec<u8>,
    }
}

wire_enum! {
    /// The answers of several calls that are wanted.
    pub enum Wanted {
        /// All answers of each.
        0 => All,
        /// The first answer of each.
        1 => One,
        /// The first answer of any.
        2 => First,
        /// The proof of each, as its only answer: see [`super::GoalKind::Part`].
        3 => Proof {
            /// The most steps of each.
            max_steps: u32,
            /// Who asks.
            reader: super::ProofReader,
        },
    }
}

wire_struct! {
    /// A replicated predicate.
    pub struct Declaration {
        /// Its name.
        pub name: String,
        /// Its arity.
        pub arity: u32,
        /// The arguments, counted from 1, that are keys in addition to the first.
        pub keys: Vec<u32>,
    }
}

wire_enum! {
    /// Where an agent runs.
    pub enum Mode {
        /// On one node of the space.
        0 => One,
        /// On every node that has started it.
        1 => Each,
    }
}

wire_struct! {
    /// A predicate that can be called from elsewhere.
    pub struct Export {
        /// `name/arity`.
        pub predicate: String,
        /// What the program says about it.
        pub about: String,
        /// Who may call it, as in the program's `to(…)`.
        pub to: Vec<String>,
        /// Whether it is exported with `writes`.
        pub writes: bool,
        /// Its encoded signature, if it has one.
        pub signature: Option<Vec<u8>>,
        /// The export that its option `result/1` names.
        pub result: Option<String>,
    }
}

impl Export {
    /// Returns the first line of a text that begins a clause with this name, counted from 0.
    pub fn first_clause(text: &str, name: &str) -> Option<usize> {
        text.lines().position(|line| {
            let behind = line.strip_prefix(name).map(str::trim_start);
            behind.is_some_and(|rest| {
                rest.starts_with(['(', '.']) || rest.starts_with(":-") || rest.starts_with("-->")
            })
        })
    }
}

wire_enum! {
    /// What has run.
    pub enum Run {
        /// Handlers: items `first..first + done` of a batch.
        0 => Batch {
            /// The batch.
            batch: u64,
            /// The first item, counted from 0.
            first: u32,
            /// The number of items.
            done: u32,
            /// The handlers that have failed or thrown. They have written nothing.
            failed: Vec<Failed>,
            /// The items for which the program has no clause, ascending.
            skipped: Vec<u32>,
        },
        /// A transaction outside of handlers.
        1 => Transaction,
        /// Those of a group of goals that have an answer.
        2 => Group {
            /// Their places in the group, ascending.
            done: Vec<u32>,
        },
    }
}

wire_struct! {
    /// A handler that has failed.
    pub struct Failed {
        /// The item of the batch, counted from 0.
        pub item: u32,
        /// `failed`, or the text of the error.
        pub text: String,
        /// Whether its event becomes a letter: it has thrown, or passed a limit although it ran alone, or failures are kept.
        pub is_letter: bool,
        /// Where it has failed, if that was found.
        pub place: Option<super::Place>,
    }
}

wire_struct! {
    /// One answer of a goal.
    pub struct Answer {
        /// The text that Scryer's toplevel prints, without the full stop: `X = 100, Y = f(X)`, `true`.
        pub text: String,
        /// The named variables that are bound, in the goal's order, for [`super::GoalKind::Query`].
        pub bindings: Vec<Binding>,
        /// The constraints on unbound variables, as text.
        pub residuals: Vec<String>,
        /// The encoded `answer(Goal, Residuals)`, for [`super::GoalKind::Call`].
        pub term: Option<Vec<u8>>,
    }
}

wire_struct! {
    /// A variable of a goal and its value.
    pub struct Binding {
        /// The variable's name.
        pub name: String,
        /// Its value as text.
        pub text: String,
        /// The encoded value; none when it cannot be encoded (it is cyclic or too large).
        pub term: Option<Vec<u8>>,
    }
}

wire_enum! {
    /// What follows some answers of a goal.
    pub enum End {
        /// Perhaps further answers, which `More` requests.
        0 => More,
        /// Nothing, because the last answer has left no choice point.
        1 => Done,
        /// No (further) answer.
        2 => False,
        /// The goal has syntax errors, or writes to unknown predicates.
        3 => Syntax {
            /// The problems.
            problems: Vec<Problem>,
        },
        /// The goal has thrown an error.
        4 => Error {
            /// The error as text.
            text: String,
            /// The encoded error; none if it cannot be encoded.
            term: Option<Vec<u8>>,
        },
        /// The goal has called `halt`. The engine ends.
        5 => Halted {
            /// The argument.
            status: i64,
        },
        /// The goal continues, and the next frame needs no request.
        6 => Running,
    }
}

wire_enum! {
    /// Why an engine requests to be replaced.
    pub enum Renewal {
        /// Its memory exceeds three quarters of the limit.
        0 => Memory {
            /// Resident bytes.
            bytes: u64,
        },
        /// It has received too many new atoms, each of which slows down the next one.
        1 => Atoms {
            /// How many.
            count: u64,
        },
        /// Its handlers take more than twice as long as at their fastest.
        2 => Slow {
            /// Mean microseconds of a handler when they were fastest.
            best: u64,
            /// Mean microseconds of the last handlers.
            last: u64,
        },
        /// More than half of the file descriptors are open, because the machine keeps those of closed sockets.
        3 => Files {
            /// How many.
            open: u64,
        },
    }
}

impl Answer {
    /// The bytes of its text and values.
    pub fn size(&self) -> usize {
        let of_binding =
            |it: &Binding| it.name.len() + it.text.len() + it.term.as_ref().map_or(0, Vec::len);
        let parts =
            self.bindings.iter().map(of_binding).chain(self.residuals.iter().map(String::len));
        self.text.len() + parts.sum::<usize>()
    }
}
