//! What an agent is told, and what it can see.

use crate::letters::Letters;
use crate::standing::Standing;
use crate::tenure::Program;
use crate::triggers::{Mailbox, Read};
use std::ops::DerefMut;
use std::sync::Arc;
use synod_api::ErrorBody;
use synod_core::apply::Outcome;
use synod_core::kb::Position;
use synod_core::subject::Subjects;
use synod_core::time::Time;
use synod_engine_api::Death;
use synod_engine_api::frame::{self, FromEngine};

/// What happens to an agent. `C` stands for a client, and is dropped when its request is over.
#[derive(Debug)]
#[allow(clippy::large_enum_variant, reason = "inputs are handled one at a time")]
pub enum Input<C> {
    /// A client asks for something.
    Request(Request, C),
    /// The answer to the open question.
    Answer(Answer),
    /// The engine has sent a frame.
    Frame(FromEngine),
    /// The engine has ended.
    Died(Death),
    /// The engine's replica is too old to catch up.
    Behind,
    /// A handler was about to call another system, and must not, since the agent is about to be stopped.
    Drained,
    /// The last load has ended.
    Loaded(Result<Program, ErrorBody>),
    /// The log ended at this index or before it at this time.
    LogEnd(Time, u64),
    /// The space has applied commands, or the mailbox has a new trigger.
    Changed,
    /// The timeout has passed, and no frame waits.
    Timeout,
}

/// What clients ask of an agent.
#[derive(Debug, PartialEq, Eq)]
pub enum Request {
    /// To end.
    Stop(Release),
    /// To load the program again. If that fails, nothing changes.
    Load(LoadReason),
    /// To hand letters to the handler again.
    Retry(Vec<Position>),
    /// To begin no event after an index.
    StopAfter(u64),
    /// To check whether this node still holds it. An agent that has nothing to write would not notice.
    CheckHeld,
    /// To move its cursor over the events that it has passed over, unless it is at work or cannot write.
    MoveCursor,
}

/// Which node may run an agent that ends on this one.
#[derive(Debug, PartialEq, Eq)]
pub enum Release {
    /// This one, when it is back.
    No,
    /// Any that stands by.
    ToAny,
    /// This standby.
    To(String),
}

/// Why a fresh engine takes over. Of several reasons, the last in this order counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LoadReason {
    /// The old engine has grown too large or has died.
    Renew,
    /// A client asked for the program as it is now.
    Reload,
    /// A client asked for the agent to begin anew.
    Restart,
}

/// The answer to the [`Question`](crate::Question) of the same name.
#[derive(Debug)]
pub enum Answer {
    /// As far as the log is applied here.
    Standing(Standing),
    /// See [`letters_of`](crate::letters_of).
    Letters(Letters),
    /// The next changes of the log.
    Changes(Result<Read, Unread>),
    /// The index of its first publication.
    NewerModule(Option<u64>),
    /// None if the file cannot be read.
    FileHash(Option<[u8; 32]>),
    /// The reservation that the commit ends, if any; or what the engine is told if it has to run again.
    Turn(Result<Option<u64>, frame::Outcome>),
    /// What became of the command.
    Propose(Verdict),
    /// The new epoch, and the cursor. Or why not, and whether this node has too little room to write.
    Claim(Result<(u64, Position), (ErrorBody, bool)>),
}

/// Why changes were not read.
#[derive(Debug)]
pub enum Unread {
    /// Retention has removed all before this index.
    Gone(u64),
    /// Without the keys, what is sealed would look as if it was forgotten.
    Sealed,
    /// The log's files cannot be read.
    Failed(String),
}

/// What became of a proposal. The texts are for people.
#[derive(Debug)]
pub enum Verdict {
    /// It is in the log.
    Applied(Outcome),
    /// It is to be proposed again: its outcome is unknown, or its obstacle will pass.
    Again(String),
    /// The same, and another node may do better.
    DiskFull(String),
    /// This node's state is wrong, and is being repaired.
    Rebuilding,
    /// This node is no longer a member of the space.
    Removed(String),
    /// It will never be taken.
    Refused(String),
    /// Nobody waits for its outcome any longer.
    Abandoned,
}

/// What a node has in memory about an agent's space and engine. Nothing here waits.
pub trait View {
    /// The triggers without a position that wait.
    fn mailbox(&self) -> impl DerefMut<Target = Mailbox>;
    /// The index of the space on this node.
    fn applied(&self) -> u64;
    /// Whether there may be an event at a position or after it.
    fn has_event_from(&self, from: Position) -> bool;
    /// Whether it takes letters within transactions, and keeps any number of them.
    fn has_fifth_level(&self) -> bool;
    /// Whether it keeps the spellings of what comes from outside, such as the messages in records.
    fn keeps_spellings(&self) -> bool {
        false
    }
    /// Whether the space has ever had a schedule or an activity.
    fn uses_agenda(&self) -> bool {
        false
    }
    /// Whether this node knows a leader.
    fn has_leader(&self) -> bool;
    /// Whether a command would probably be committed at once.
    fn can_write(&self) -> bool {
        self.has_leader()
    }
    /// Whether somebody waits for the agent's commit of each event, also of those that it has no clause for.
    fn is_cursor_followed(&self) -> bool {
        false
    }
    /// The index of the last change of the members, if the log here has lost its beginning.
    fn members_changed_in_cut_log(&self) -> Option<u64>;
    /// Whether the node shuts down.
    fn is_stopping(&self) -> bool;
    /// The subjects and their keys, if the space has any.
    fn subjects(&self) -> Option<Arc<Subjects>>;
    /// How many keys of subjects have been destroyed.
    fn destroyed_keys(&self) -> u64;
    /// Whether this node lacks keys for the program's facts, or for events from an index on.
    fn lacks_keys_from(&self, index: u64) -> bool;
    /// The version of the engine's replica.
    fn engine_version(&self) -> u64;
    /// Whether the node may soon drop changes that the engine's replica lacks.
    fn is_engine_ageing(&self) -> bool;
    /// How long a commit takes, if that is slow.
    fn slow_commit(&self) -> Option<std::time::Duration> {
        None
    }
    /// Whether so much was written after an index that a start would have to read the log for it.
    fn is_far_back(&self, _index: u64) -> bool {
        false
    }
    /// Whether the engine does not know of all facts that are sealed.
    fn has_engine_old_subjects(&self) -> bool;
}
