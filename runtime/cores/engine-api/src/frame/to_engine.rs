//! Frames from the node to an engine.

use super::passes::KnownPasses;
use super::shared::{Changes, GoalText};
use super::trigger::{PastWrite, Trigger};
use super::wire::{wire_enum, wire_struct};

wire_enum! {
    /// A frame from the node to an engine.
    pub enum ToEngine {
        /// The first frame: the engine's configuration.
        0 => Start {
            /// The configuration.
            start: Box<Start>,
        },
        /// The reply to `Pull`.
        1 => Changes {
            /// Since the requested version.
            changes: Changes,
        },
        /// The reply to `Next`: some triggers of one batch.
        2 => Triggers {
            /// The batch's number, which `Propose` repeats.
            batch: u64,
            /// To be applied before the first handler runs.
            changes: Changes,
            /// The triggers, in order.
            items: Vec<Trigger>,
            /// The predicates of which each single change must reach the log, because they are watched.
            watched: Vec<Predicate>,
            /// Whether all triggers are due whatever their handlers cancel or watch, as those of a recorded run are.
            is_fixed: bool,
            /// Whether the engine is to find where handlers fail.
            locates: bool,
        },
        /// Precedes `Triggers` or `Group`. From the first one on, the engine sends `Spent`.
        31 => Arrivals {
            /// One for each trigger or member, or none.
            arrivals: Vec<super::Arrival>,
        },
        /// In place of `Triggers`: asks where a handler passes a limit. The engine sends `Located`, and `Next` again.
        15 => Locate {
            /// Its trigger, which is not handled by this.
            trigger: Trigger,
            /// Whether the limit is that of inferences, or else that of time or memory.
            counts: bool,
        },
        /// The reply to `Propose`.
        3 => Outcome {
            /// The proposal's number.
            proposal: u64,
            /// How it ended.
            outcome: Outcome,
            /// To be applied at once. They contain the proposal's own changes if it was committed.
            changes: Changes,
        },
        /// Asks a side engine to solve goals.
        4 => Group {
            /// The goals; at least one.
            members: Vec<Member>,
            /// Whether the index of a member is a read index, so that a transaction asks for none. With several members
            /// it has to be.
            is_fresh: bool,
            /// Milliseconds of processor time that a member may take; 0 for no limit.
            slice_ms: u32,
        },
        /// Requests further answers of a goal.
        5 => More {
            /// The goal.
            id: u64,
            /// The number of answers after which the engine waits again.
            chunk: u32,
        },
        /// Ends a goal that waits for `More`. A running goal is ended by killing the process.
        6 => Stop {
            /// The goal.
            id: u64,
        },
        /// The reply to `Call`, `CallMore` and `UdpRequest`.
        7 => CallAnswers {
            /// The call.
            call: u64,
            /// Encoded `answer(Goal, Residuals)` terms.
            answers: Vec<Vec<u8>>,
            /// Whether `CallMore` may return more.
            more: bool,
            /// The encoded term that the goal has thrown after these answers, or the reason why there are none.
            error: Option<Vec<u8>>,
            /// What the goal has printed.
            output: Vec<u8>,
        },
        /// The reply to `Ask`.
        8 => Reply {
            /// The encoded result.
            answer: Option<Vec<u8>>,
            /// An encoded error term, thrown in the program.
            error: Option<Vec<u8>>,
        },
        /// Ends the engine between two batches or goals.
        9 => Shutdown,
        /// Before `Outcome`: the proposal waits for its turn, which is not the program's time.
        14 => Queued,
        /// The reply to `CallAll`.
        10 => AllAnswers {
            /// What came of each call, in their order.
            results: Vec<CallResult>,
        },
        /// In place of `Start`: copies of this process become engines.
        11 => Template,
    }
}

wire_struct! {
    /// A goal in a group.
    pub struct Member {
        /// Repeated in each `Answers`.
        pub id: u64,
        /// The goal.
        pub goal: GoalText,
        /// How to solve it.
        pub kind: GoalKind,
        /// The most answers before `More` is needed; at least 1. One of several members ends there, with [`super::End::More`].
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
        /// Whether a live goal has called it, so that it tells what it reads as a live goal does.
        pub tells_reads: bool,
        /// How many answers its client takes without asking for each page. The writes that lead to them are one transaction.
        pub unpaged: u64,
        /// If the goal follows from a secret input: the encoded list of the arguments that are known to be secret.
        pub secrets: Vec<u8>,
        /// What is left out of a live goal.
        pub known: Option<Box<KnownPasses>>,
    }
}

impl GoalContext {
    /// Returns the context of a goal of this node, on facts that are at least as new as `at_least`.
    pub const fn at(at_least: u64) -> Self {
        Self {
            caller: None,
            at_least,
            is_read_only: false,
            tells_reads: false,
            unpaged: 0,
            secrets: Vec::new(),
            known: None,
        }
    }
}

impl ToEngine {
    /// Returns the frame for a group of one.
    pub fn alone(member: Member) -> Self {
        Self::Group { members: vec![member], is_fresh: false, slice_ms: 0 }
    }
}

wire_struct! {
    /// Who calls a goal.
    pub struct Caller {
        /// The agent; empty if it is a client of another node, or not known.
        pub agent: String,
        /// The node, the id of a token, a user's name, or the scheme of a webhook.
        pub node: String,
        /// The claims of a user or a webhook, as a JSON object; otherwise empty.
        pub claims: String,
        /// The node's role in the space: `voter`, `learner`, `observer` or `stranger`. Or [`Caller::VISITOR`], [`Caller::USER`] or [`Caller::WEBHOOK`].
        pub role: String,
        /// Whether an administrator acts as the user.
        pub is_acted: bool,
    }
}

impl Caller {
    /// The role of this node's administrator, who acts as a user and may still call everything.
    pub const ADMIN: &str = "admin";

    /// The role of a client with a token that may not do everything.
    pub const VISITOR: &str = "visitor";

    /// The role of the holder of a JWT.
    pub const USER: &str = "user";

    /// The role of a sender whose signature the node has verified.
    pub const WEBHOOK: &str = "webhook";

    /// Whether it is a user or a webhook, who reach only what is exported to them by name, and learn nothing of errors.
    pub fn is_outsider(&self) -> bool {
        self.role == Self::USER || self.role == Self::WEBHOOK
    }

    /// Whether it has one of these roles.
    pub fn is_visitor(&self) -> bool {
        self.role == Self::VISITOR || self.is_outsider()
    }
}

wire_struct! {
    /// What came of one of several calls.
    pub struct CallResult {
        /// Encoded `answer(Goal, Residuals)` terms.
        pub answers: Vec<Vec<u8>>,
        /// The encoded term that the goal has thrown.
        pub thrown: Option<Vec<u8>>,
        /// An encoded error: why there may be more answers, which are not known.
        pub lost: Option<Vec<u8>>,
        /// What the goal has printed.
        pub output: Vec<u8>,
    }
}

wire_struct! {
    /// The configuration of an engine.
    pub struct Start {
        /// [`super::VERSION`].
        pub version: u64,
        /// Whether it handles an agent's triggers or solves goals.
        pub role: Role,
        /// The node's name.
        pub node: String,
        /// The space's name.
        pub space: String,
        /// Absolute path of the program.
        pub program: String,
        /// Files of the program, to be taken in place of what is on the disk.
        pub files: Vec<super::SourceFile>,
        /// Absolute path of the folder for modules of the space.
        pub modules: String,
        /// Absolute path of a base file to map; none for an empty replica.
        pub base: Option<String>,
        /// The space's version, which the replica must reach before the program is loaded.
        pub at: u64,
        /// Its limits.
        pub limits: Limits,
        /// Its permissions.
        pub sandbox: Sandbox,
        /// The look-ups without a write after which a predicate is copied into the machine; 0 for no copies. One of its
        /// keys needs an eighth of them.
        pub copy_after: u64,
        /// Whether goals and handlers that need no machine run without it.
        pub evaluates: bool,
        /// Whether an event becomes a letter if its handler throws or fails. The program may say so, too.
        pub letters: bool,
        /// The names of its facts in the space, if they are others.
        pub alias: Option<Alias>,
        /// The subjects of the space, whose facts are sealed in the base; none if it has no subjects.
        pub subjects: Option<SealedFacts>,
        /// The SWI-Prolog that runs the program; none for Scryer.
        pub swi: Option<Swi>,
    }
}

wire_struct! {
    /// An installation of SWI-Prolog.
    pub struct Swi {
        /// Absolute path of `libswipl`.
        pub library: String,
        /// Absolute path of the folder with its Prolog libraries.
        pub home: String,
        /// Absolute paths of the packs that the program may use.
        pub packs: Vec<String>,
    }
}

wire_struct! {
    /// What is sealed in a base, because it says something of subjects.
    pub struct SealedFacts {
        /// The predicates, by their names in the space.
        pub predicates: Vec<Predicate>,
        /// For each of them, the arguments that name subjects.
        pub arguments: Vec<Vec<u32>>,
        /// How often the space had changed them.
        pub changes: u64,
    }
}

wire_struct! {
    /// Facts that the program knows by another name than the space.
    pub struct Alias {
        /// What the names in the space begin with.
        pub prefix: String,
        /// The predicates that have the same name in both.
        pub shared: Vec<Predicate>,
        /// The agent that is rebuilt, whose name the program knows as its own.
        pub agent: String,
    }
}

wire_enum! {
    /// The role of an engine.
    pub enum Role {
        /// Handles the triggers of an agent.
        0 => Agent {
            /// The agent's name.
            name: String,
            /// The epoch of its claim.
            epoch: u64,
            /// Whether this is the first engine of the epoch, which runs `on(start)`.
            first: bool,
        },
        /// Solves goals by an agent's program.
        1 => Side {
            /// The agent's name.
            agent: String,
            /// Whether later goals find what a goal has changed in the machine, as in a toplevel.
            lasting: bool,
        },
        /// Checks a module that is to be published, and runs nothing.
        2 => Check,
    }
}

wire_struct! {
    /// The limits of an engine; 0 for none.
    pub struct Limits {
        /// Milliseconds for a handler or a goal. Loading has at least 10 s.
        pub time_ms: u64,
        /// Bytes of resident memory.
        pub memory_bytes: u64,
        /// Inferences for a handler or a goal. Counting them costs 10 µs each time.
        pub inferences: u64,
    }
}

wire_struct! {
    /// What the sandbox permits.
    pub struct Sandbox {
        /// Whether there is a sandbox.
        pub on: bool,
        /// Absolute paths of folders that may be read in addition to the program's own.
        pub read: Vec<String>,
        /// Absolute paths of folders that may be written.
        pub write: Vec<String>,
        /// Whether sockets may be opened.
        pub net: bool,
    }
}

wire_struct! {
    /// A predicate of facts.
    pub struct Predicate {
        /// Its name.
        pub name: String,
        /// Its arity.
        pub arity: u32,
    }
}

wire_enum! {
    /// How a proposal ended.
    pub enum Outcome {
        /// It is committed and applied.
        0 => Committed {
            /// The index of its command.
            index: u64,
        },
        /// It has read something that has changed since. It can run again.
        1 => Conflict {
            /// The keys that have changed, as decimal numbers.
            keys: Vec<String>,
        },
        /// It cannot be committed, and would fail again.
        2 => Refused {
            /// An encoded error term.
            error: Vec<u8>,
        },
        /// The outcome is unknown.
        3 => Unknown {
            /// The command's id, for [`super::Ask::Fate`].
            id: String,
        },
        /// Another engine holds the agent now. This one ends.
        4 => Superseded,
        /// As `Conflict`, and others wait while it runs again.
        5 => Reserved {
            /// The keys that have changed.
            keys: Vec<String>,
        },
    }
}

wire_enum! {
    /// How a goal is to be solved.
    pub enum GoalKind {
        /// All answers. Each write is a transaction of its own.
        0 => Query,
        /// Once, as one transaction.
        1 => Transact,
        /// All answers, as encoded terms for another agent.
        2 => Call,
        /// As a query, for a client that takes the values of variables as terms, and no text.
        3 => Terms,
        /// As a query that may write nothing, and tells what it has read.
        4 => Live,
        /// Once, without effects. The `term` of its only answer is an [`super::Explanation`], and its `text` is the place of a
        /// failure or an error.
        5 => Why {
            /// The most steps of the proof.
            max_steps: u32,
        },
        /// The same for a handler or a past call. The goal is `true`. The `residuals` of the answer say how the run differs
        /// from the past one.
        6 => Trace {
            /// The last one is traced, and sees what the handlers of the others write. Without any, the goal itself is.
            triggers: Vec<Trigger>,
            /// The rest of their commit, which runs afterwards, since it may have undone some of their writes.
            later: Vec<Trigger>,
            /// The writes of that commit, if they are to be compared.
            logged: Option<Vec<PastWrite>>,
            /// The time of those that have none, in microseconds since 1970.
            time: u64,
            /// The most calls, exits and failures in the trace.
            max_steps: u32,
            /// The predicates whose steps are wanted, each `name/arity` or a name; none for all.
            only: Vec<String>,
        },
        /// Once more, without effects, to find where it has thrown. The `text` of its only answer is that place, if it is found,
        /// and its residual is the same with the goal's values.
        7 => Locate {
            /// The encoded error that it has thrown before; empty if it has passed a limit of time or memory.
            thrown: Vec<u8>,
        },
        /// As `Why`, for an agent in whose own proof the goal is a call. It has no steps if the reader may see none.
        8 => Part {
            /// The most steps of the proof.
            max_steps: u32,
            /// Who has asked for the whole proof.
            reader: super::ProofReader,
        },
    }
}
