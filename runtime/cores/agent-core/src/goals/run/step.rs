//! What a run asks of its driver, and what the driver responds.

use crate::goals::goal::{GoalId, SideEvent};
use synod_api::{ErrorBody, Once};
use synod_core::transaction::Draft;
use synod_engine_api::frame::{Answer, Effect, FromEngine, Outcome, Problem, Reads, ToEngine};

/// What is to be done next for a run. Unless it says otherwise, the response is [`Response::Done`]. Any step with the engine
/// may end in [`Response::Lost`].
#[derive(Debug)]
pub enum Step {
    /// Look up how the transactions with these numbers have ended: [`Response::Found`].
    Find(Vec<Option<Once>>),
    /// Wait for all writes that were acknowledged anywhere: [`Response::Index`].
    ReadIndex,
    /// See to it that the run's engine has the current program, or start one: [`Response::Ready`].
    Prepare,
    /// Send the engine a frame.
    Send(ToEngine),
    /// Wait for the engine: [`Response::Frame`].
    Receive,
    /// Answer a request of the engine: [`Response::Served`].
    Serve(Box<FromEngine>),
    /// Wait behind those who have reserved what a draft writes: [`Response::Turn`], or [`Response::Stale`].
    Queue(Draft),
    /// Look whether it would have to wait: [`Response::Turn`], or [`Response::Reserved`].
    Glance(Draft),
    /// Commit: [`Response::Verdict`].
    Commit(Proposal),
    /// Reserve the keys of a draft that has conflicted on these, and wait for its turn: [`Response::Stale`].
    Reserve(Draft, Vec<u64>),
    /// Answer the proposal with this number.
    Reply(u64, Reply),
    /// Carry out effects.
    Perform(Vec<Effect>),
    /// Tell a client.
    Tell(GoalId, SideEvent),
    /// Tell a client an error in which the engine has found problems with its goal.
    TellProblems(GoalId, Vec<Problem>),
    /// Tell the client of a live goal what it has read, and whether it has asked the node.
    TellReads(GoalId, Reads, bool),
    /// Wait until the only client asks for more answers, if it does that: [`Response::Resumed`].
    Pause {
        /// Whether to wait until a calling program has backtracked over all answers.
        until_used: bool,
    },
    /// Pass this on as [`Input::Progress`](crate::goals::Input::Progress).
    Report(Progress),
    /// Pass the run on as [`Input::Ended`](crate::goals::Input::Ended).
    End,
}

/// How far a run has come.
#[derive(Clone, Copy, Debug)]
pub enum Progress {
    /// It has its engine.
    Ready {
        /// The size of the engine, if that was just started.
        new_bytes: Option<u64>,
    },
    /// Its transactions wait for their outcome.
    Proposing,
    /// They have it.
    Solving,
    /// It needs its engine no more.
    Released {
        /// Whether the engine can solve another goal. The driver keeps it first, or reports that there is none.
        is_kept: bool,
        /// Whether its goal has done nothing that a member of a group cannot do.
        is_plain: bool,
    },
}

/// What the transactions of a run are to commit as one command.
#[derive(Debug)]
pub struct Proposal {
    /// What they have read and written.
    pub draft: Draft,
    /// The goals whose numbers and receipts the command carries.
    pub goals: Vec<GoalId>,
    /// Their answers, for a client that asks again.
    pub answers: Vec<Option<Answer>>,
}

/// What has become of a proposal.
#[derive(Debug)]
pub enum Verdict {
    /// It is applied at this index.
    At(u64),
    /// Another command with one of its numbers was committed at this index.
    Earlier(u64),
    /// It has read these keys, which were written since.
    Conflict(Draft, Vec<u64>),
    /// The agent has switched to another program.
    Fenced,
    /// The node on whose behalf it runs has left the space.
    Excluded,
    /// The space has refused it.
    Refused(ErrorBody),
    /// It is not in the log.
    NotProposed(ErrorBody),
    /// It may or may not be committed. The error has the id to ask for.
    Unknown(ErrorBody),
}

/// What an engine is told of its proposal.
#[derive(Debug)]
pub enum Reply {
    /// This.
    Outcome(Outcome),
    /// That it is committed, at the version that the engine has. The goals end with it, so nothing reads what is missing.
    Held,
    /// That past facts cannot be changed.
    Past,
    /// That the goal may only read.
    ReadOnly,
    /// That the space has not taken it, for this reason.
    Refused(String),
}

/// Why an engine cannot go on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    /// It is too far behind the space, or its program is out of date.
    Behind,
    /// It has met a damaged table, which is rebuilt by now.
    Damaged,
    /// It was about to call another system while its agent is being stopped.
    Drained,
    /// It has ended.
    Dead,
}

/// Why a step is to be broken off, which costs the run its engine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Interruption {
    /// Its commit has taken long.
    Stalled,
    /// Its client is gone.
    Abandoned,
    /// The engines exceed the budget.
    Memory {
        /// The size of this one.
        bytes: u64,
        /// The budget.
        budget: u64,
    },
}

/// What has come of a step.
#[derive(Debug)]
#[allow(clippy::large_enum_variant, reason = "responses are handled one at a time")]
pub enum Response {
    /// It is done.
    Done,
    /// What each client is told whose transaction has ended, in the order of the numbers.
    Found(Vec<Option<SideEvent>>),
    /// The index, or why there is none.
    Index(Result<u64, ErrorBody>),
    /// The engine waits for goals.
    Ready {
        /// The index that this node has applied.
        applied: u64,
        /// Whether the program uses modules of the space.
        has_modules: bool,
        /// The size of the engine, if that was just started.
        new_bytes: Option<u64>,
    },
    /// There is no engine, for this reason.
    NoEngine(ErrorBody),
    /// The engine's next frame.
    Frame(FromEngine),
    /// The request is answered.
    Served {
        /// Whether the engine is now within a goal of `once_outside/2`.
        is_outside: bool,
    },
    /// The draft may be proposed.
    Turn(Draft),
    /// The draft is out of date, and the engine is to be told this.
    Stale(Outcome),
    /// Others have reserved what the draft writes.
    Reserved,
    /// The outcome of the commit.
    Verdict(Verdict),
    /// Whether the client wants more.
    Resumed(bool),
    /// The engine cannot go on; and that in words.
    Lost(Loss, String),
    /// The step was broken off.
    Interrupted(Interruption),
}
