//! What an agent has its driver do.

use crate::history::{Progress, Tally};
use crate::input::LoadReason;
use crate::standing::Outdated;
use bytes::Bytes;
use std::collections::BTreeSet;
use std::sync::Arc;
use synod_api::ErrorBody;
use synod_core::command::{Claim, Draft, Op};
use synod_core::kb::Position;
use synod_core::subject::KeyId;
use synod_core::time::Time;
use synod_engine_api::frame::{self, Effect, FromEngine, Level, Trigger};

/// Something to be done. `C` stands for a client.
#[derive(Debug)]
pub enum Action<C> {
    /// Answer a question.
    Ask(Question),
    /// Ask the leader where the log ends, in the background. The time is passed back with the index.
    FindLogEnd(Time),
    /// Have a fresh engine load the program, in the background. It replaces one that is not adopted yet.
    Load {
        /// 0 on a standby.
        epoch: u64,
        /// Whether a client has asked for the program as it is now.
        is_requested: bool,
        /// The index of its first event, which decides the versions of modules; 0 if none waits. None on a standby.
        begins_at: Option<u64>,
    },
    /// Let the fresh engine take the place of the present one.
    Adopt,
    /// Drop the fresh engine.
    Discard,
    /// End the engine.
    Kill,
    /// Speak with the engine, if there is one. That may show that it has died or is behind.
    Engine(Order),
    /// Carry out effects of a run in their order, and after each take out of the mailbox what it cancels.
    Perform(Vec<Effect>),
    /// End the agent's watches and subscriptions, and then restart its mailbox.
    Reset,
    /// Try for a short time to commit a command. The agent ends whatever becomes of it.
    LastCommand(Bytes),
    /// Try for a short time to release an epoch, unless this claim for another node succeeds first.
    Release(u64, Option<Claim>),
    /// Tell a client how its load has ended: the epoch, and whether that is a new one.
    Loaded(C, Result<(u64, bool), ErrorBody>),
    /// Tell a client how the retry of a letter has ended.
    Retried(C, Position, Result<(), String>),
    /// Show or record something. It has no bearing on what the agent does next.
    Note(Note),
    /// Drop the agent.
    End,
}

/// What is to be done with the engine.
#[derive(Debug)]
pub enum Order {
    /// Let the engine go on with its modules until one is published again.
    KeepModules,
    /// Ask the engine to end.
    Shutdown,
    /// Send the engine a batch with this number, which names these subjects.
    Batch(u64, Vec<Trigger>, BTreeSet<KeyId>),
    /// Ask the engine where the handler of a trigger passes the limit of inferences (true) or of time.
    Locate(Trigger, bool),
    /// Send the engine the outcome of a proposal.
    Outcome(u64, frame::Outcome),
    /// Send the engine why a proposal cannot be committed.
    Refuse(u64, String),
    /// Answer a request that the engine makes in the middle of a run.
    Serve(Box<FromEngine>),
}

/// What an agent has to know before it goes on.
#[derive(Debug)]
pub enum Question {
    /// What does the space's state say of it?
    Standing,
    /// What is its letter at a position, or what are all of them?
    Letters(Option<Position>),
    /// Which changes follow an index? Their facts may be left out unless the flag asks for them.
    Changes(u64, bool),
    /// Was one of the engine's modules published again?
    NewerModule,
    /// What is the hash of the program's file?
    FileHash,
    /// May a draft be proposed? Wait for those who have reserved what it writes. With the keys of a conflict that it has
    /// met, the question is when it may run again.
    Turn(Arc<Draft>, Option<Vec<u64>>),
    /// What becomes of this command?
    Propose(Bytes),
    /// Is this claim accepted, at one attempt?
    Claim(Claim),
}

/// What an agent reports of itself.
#[derive(Debug)]
pub enum Note {
    /// A line of its log.
    Log(Level, String),
    /// This node holds it in this epoch.
    Held(u64),
    /// A fresh engine runs it.
    Engine,
    /// It runs again.
    Running,
    /// Why it waits.
    Waiting(String),
    /// This node stands by.
    Standby {
        /// Where the agent runs, for people.
        runs_on: String,
        /// Whether it runs there with another program than this node has.
        has_other_program: bool,
    },
    /// Why it does not take over.
    Outdated(Outdated),
    /// Why it has paused.
    Paused(String),
    /// Why it has ended.
    Stopped(String),
    /// Its program has called `halt`.
    Halted,
    /// How an engine has died.
    Died(String),
    /// It has handled all triggers up to this index.
    Reached(u64),
    /// So many triggers are handled, and these of them without success.
    Handled(u64, Vec<Failure>),
    /// A trigger has become a letter, or several have.
    Letter,
    /// Whether it has its letters to handle before anything else.
    LettersFirst(LettersFirst),
    /// The holder has adopted a fresh engine. The flag says whether any file of the program differs.
    Takeover(LoadReason, bool),
    /// Its program has changed, and goes on in this epoch.
    Changed(u64),
    /// This node's program, with this hash, is the agent's in the log. To be kept for the next start.
    Shared([u8; 32]),
    /// A rebuild has held back an effect.
    HeldEffect(Effect),
    /// A rebuild has held back an event, or a write to facts that are not its own.
    HeldWrite(Op),
    /// A rebuild has handled an event of its agent, in place of one that it holds back.
    OwnEvent(Vec<u8>),
    /// A rebuild has come so far, and has not repeated this as it happened.
    Repeated(Progress, Tally),
}

/// A trigger whose handler has not succeeded.
#[derive(Debug, Default)]
pub struct Failure {
    /// Its position, if it has one and has not become a letter.
    pub skipped: Option<Position>,
    /// Whether it has thrown an error, and neither failed nor thrown a term of the program's own.
    pub is_error: bool,
    /// The commands that it stands for, if it is a gap.
    pub missed: u64,
}

/// How far a changed program is with the letters of the one before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LettersFirst {
    /// It is to have them, also if the node ends before it is through with them.
    Due,
    /// It handles them.
    Begun,
    /// It has had them.
    Done,
}

/// What an agent waits for.
#[derive(Clone, Copy, Debug, Default)]
pub struct Interest {
    /// The engine's next frame, or its end.
    pub engine: bool,
    /// [`Input::Changed`](crate::Input::Changed), also for what has changed before the wait.
    pub changes: bool,
    /// A time.
    pub timeout: Option<Time>,
}
