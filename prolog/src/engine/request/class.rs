//! What each request does. Nothing here has a default, so a new request does not compile until it has a class, and a new class
//! does not until each rule has judged it:
//!
//! | rule | where, in `engine` |
//! |---|---|
//! | whether the evaluator may make the request, and catch its error | `host/evaluated.rs` |
//! | whether a goal that shares its engine has to stop, and what a workflow's search may ask | `host/requests.rs` |
//! | whether the reply is kept for a repeated run | [`Class::taped`] |
//! | what the copy for an explanation must not do | `host/trial.rs` |
//! | whether a live goal is still divided into passes | `host/passes.rs` |
//! | whether a table is still kept | `tables/mod.rs` |

#![deny(clippy::wildcard_enum_match_arm)]

use super::{Request, WorkflowRequest};

/// What a request does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Class {
    /// Its reply, or its error, follows from its arguments.
    Conversion,
    /// It reads the facts that the run sees.
    Read,
    /// It reads or fills the table of a tabled predicate.
    Table,
    /// It tells who runs or who calls, which is the same in each run of a goal.
    Identity,
    /// It reads or sets something else that belongs to the running handler or goal, and ends with it.
    Run,
    /// It begins or ends a part of a transaction. Outside of one, it begins a transaction.
    Savepoint,
    /// It adds to what the transaction commits. Outside of one, it commits at once.
    Write,
    /// The node carries it out after the commit. Outside of a transaction, the node does so at once.
    Effect,
    /// The engine replies something that another run may not get, such as the time.
    Input(Taped),
    /// The node does, and changes nothing.
    Question(Taped),
    /// It acts outside of the engine, or waits for others. No rollback takes that back.
    Call(Callee, Taped),
    /// It switches to the facts of a past version, or back.
    Past,
    /// It moves the replica on to the newest version.
    Newest,
    /// It ends the engine.
    Exit,
    /// The machine steers the engine by it: loading, its main loop, answers, tests and explanations.
    Control,
    /// The same, and other goals must not share the engine meanwhile.
    Exclusive,
}

/// How a repeated run gets the same reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Taped {
    /// The tape has each reply, under a key of the request's name and arguments. Logs store these keys, so the name and the form
    /// of the arguments must never change.
    Reply,
    /// The same, but the reply does not change within a run, so the tape has only the first.
    Constant,
    /// The code that carries the request out keeps what another run needs, or says that it lacks.
    Itself,
    /// No run that makes the request is repeated.
    Never,
}

/// Whom a call reaches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Callee {
    /// Another agent.
    Agent,
    /// A system that knows nothing of Synod.
    System,
    /// The node, which stores a file.
    Store,
    /// The node, for something that does no harm if it is done again.
    Node,
}

impl Class {
    pub(crate) fn taped(self) -> Taped {
        match self {
            Self::Input(taped) | Self::Question(taped) | Self::Call(_, taped) => taped,
            Self::Conversion
            | Self::Read
            | Self::Table
            | Self::Identity
            | Self::Run
            | Self::Savepoint
            | Self::Write
            | Self::Effect
            | Self::Past
            | Self::Newest
            | Self::Exit
            | Self::Control
            | Self::Exclusive => Taped::Never,
        }
    }
}

impl Request<'_> {
    #[rustfmt::skip]
    pub(crate) fn class(&self) -> Class {
        match self {
            Self::JsonText(..) | Self::JsonGet(..) | Self::DateParse(..) | Self::DateFormat(..) | Self::DateAdd(..)
            | Self::DateParts(..) | Self::DecodeCbor(_) | Self::EncodeCbor(_) => Class::Conversion,
            Self::Find(_) | Self::Handles(_) | Self::Range(..) | Self::Count(_) | Self::More(_) => Class::Read,
            Self::Table(_) => Class::Table,
            Self::Workflow(request) => request.class(),
            Self::Agent | Self::Caller => Class::Identity,
            // In a query, `reply/1` and `refuse/1` only check their argument.
            Self::Nesting | Self::EventTime | Self::Reply(_) | Self::Refuse(_) => Class::Run,
            Self::Begin(_) | Self::Keep(_) | Self::Rollback(_) | Self::ClauseFailed => Class::Savepoint,

            Self::Add(..) | Self::Take(_) | Self::TakeMore(_) | Self::TakeAll(_) | Self::TakeChosen(..)
            | Self::TakeHandle(_) | Self::TakeRange(..) | Self::Attempted(_)
            | Self::Emit(_) | Self::ScheduleEvent(..) | Self::CancelEvent(_) | Self::StartActivity(..)
            | Self::CancelEventOf(..) | Self::CancelActivity(_) => Class::Write,
            Self::Publish(..) | Self::Send(..) | Self::After(..) | Self::Every(..)
            | Self::WatchGoal(_)
            | Self::DatagramSend(..) | Self::UdpSend(..) | Self::Subscribe(..) | Self::Unsubscribe(_) | Self::Cancel(_)
            | Self::Watch(..) | Self::Unwatch(..) | Self::UnwatchGoal(_) | Self::CapabilityLater(_)
            | Self::Log(..) => Class::Effect,

            Self::Time | Self::Observed(..) => Class::Input(Taped::Reply),
            Self::Node | Self::CallerClaim(_) => Class::Input(Taped::Constant),
            Self::NewId | Self::Seed | Self::NextSeed(_) | Self::OwnSeed => Class::Input(Taped::Itself),
            Self::About(_) | Self::Fate(_) | Self::GroupMembers(_) => Class::Question(Taped::Reply),
            Self::OldFacts(_) | Self::NewFacts(_) => Class::Question(Taped::Never),

            Self::Call(..) | Self::CallMore(_) => Class::Call(Callee::Agent, Taped::Itself),
            Self::CallAll(..) => Class::Call(Callee::Agent, Taped::Reply),
            Self::CallUdp(..) => Class::Call(Callee::System, Taped::Itself),
            Self::Http(..) => Class::Call(Callee::System, Taped::Reply),
            Self::CapabilityOfFile(..) => Class::Call(Callee::Store, Taped::Reply),
            Self::Capability(_) => Class::Call(Callee::Node, Taped::Reply),
            Self::Addresses(_) | Self::BeginOutside(_) | Self::EndOutside(..) | Self::OtherOutside
            | Self::FailedOutside(_) => Class::Call(Callee::Node, Taped::Itself),

            Self::AsOf(_) | Self::AsOfEnd => Class::Past,
            Self::Linearizable => Class::Newest,
            Self::Halt(_) | Self::Inferences => Class::Exit,
            Self::Commit | Self::Module(_) | Self::RemoteImports(..) | Self::ExportsOf(_) | Self::Test => Class::Exclusive,

            // Around transactions and calls.
            Self::HasConflicted | Self::Unrecorded(_) | Self::CallClose(_) | Self::OutsideGoal(_)
            // The main loops.
            | Self::Next | Self::Done | Self::Failed | Self::Threw(_) | Self::Skipped | Self::LacksFiles | Self::Values(_)
            | Self::Last(_) | Self::Answer(..) | Self::AnswerTerms(..) | Self::PlainAnswer(..) | Self::AnswerTerm(..)
            | Self::GoalNames | Self::Named(_) | Self::GoalEnd | Self::SolvesPredicate(..) | Self::SolvesGoal(_)
            | Self::Permit(_) | Self::HasWriter(_) | Self::Transact | Self::Twin | Self::Slow | Self::Acts
            | Self::HasPermissions
            // Loading and declarations.
            | Self::Start | Self::Triggers | Self::Checked | Self::Initializes | Self::Prepares | Self::Prepared
            | Self::NotLoaded | Self::PrintLoaded(_) | Self::Declare(..) | Self::Wants(..) | Self::Columns(_)
            | Self::ReadAs(_) | Self::Subjects(..) | Self::Export(..) | Self::Engine(_) | Self::Partitions(_)
            | Self::OwnRules(_) | Self::OwnFacts(_) | Self::Migration(_) | Self::DeclareSchedule(..) | Self::Handler(_)
            | Self::Mode(_) | Self::Needs | Self::Need(..) | Self::Records(_) | Self::Letters(_) | Self::Batch(_)
            | Self::Datagrams(_) | Self::DatagramForms(_) | Self::Events(_) | Self::Written(_) | Self::Called(_)
            // Tests.
            | Self::InTestBody | Self::HasRefused | Self::Effects | Self::Explore(_) | Self::TestAgenda(_)
            | Self::Examine(_) | Self::TestCaller | Self::SetTestCaller(_) | Self::BeginTestCall | Self::TestCall(_)
            | Self::TestKeyed(_)
            | Self::TestReturn(_) | Self::TestViolation | Self::TestCheck | Self::TestUnrefused | Self::TestGiven
            | Self::Evaluated | Self::Copied
            // Explanations.
            | Self::Explain | Self::Locate | Self::LocateStep(..) | Self::Place | Self::Task | Self::Trigger
            | Self::NeedsClauses | Self::Step(..) | Self::First(_) | Self::Ended(..) | Self::Opens(_) | Self::Unsure
            | Self::Undefined | Self::GiveUp => Class::Control,
        }
    }
}

impl WorkflowRequest<'_> {
    #[rustfmt::skip]
    fn class(&self) -> Class {
        match self {
            Self::Digest(_) | Self::LongDigest(_) | Self::Fits(_) | Self::Shown(_) => Class::Conversion,
            Self::First(..) | Self::Whole(..) | Self::Values(..) | Self::Count(..) | Self::Runs(_)
            | Self::MoreRuns(_) | Self::OwedBy(..) => Class::Read,
            Self::Module | Self::IsLoaded | Self::IsOwn(..) | Self::Kind(..) | Self::IsLocal(..) | Self::Rules(..)
            | Self::Handlers | Self::IsCurrent | Self::HasHolder | Self::Time | Self::Locates | Self::MayLink(..)
            | Self::Recall(..) | Self::RunningKey | Self::Searched
            | Self::HasChanged(_) | Self::IsFifth | Self::MayCompensate(_) => Class::Run,
            Self::BeginTrigger | Self::EndTrigger | Self::Spend | Self::Step(..) | Self::Keep(_) | Self::Undo(_)
            | Self::BeginSearch(_) | Self::UndoSearch | Self::EndSearch => Class::Savepoint,
            // Only a rollback takes back what a transaction knows of its mail.
            Self::Stamp(_) | Self::Remember(..) | Self::Take(..) | Self::Clear(..) | Self::Purge(..)
            | Self::KeepCause(_) | Self::MayStart(..) | Self::Add(..) | Self::Queue(..) | Self::Record(..) => Class::Write,
            Self::Warn(..) => Class::Effect,
            Self::IsDeclared | Self::Declare(..) | Self::Rule(..) | Self::Defined(..) | Self::Opaque(..)
            | Self::Exports(..) | Self::Meta(_) | Self::Compile(..) => Class::Control,
        }
    }
}
