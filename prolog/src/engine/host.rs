//! Host calls: the requests of the machine, and the replies to them, as terms.
//!
//! [`Host`] owns the parts and passes each request to the code that carries it out ([`dispatch`]), if the rules of its
//! class allow that ([`requests`]). A *part* is a type with private state, whose methods borrow what else they need,
//! such as the facts or the link. A step that concerns many parts and has no state of its own, such as a commit, is a
//! function that takes the host. Such functions call parts, and never the other way round. The evaluator and the copy
//! for an explanation ([`trial`]) are no parts in this sense: they are taken out of the host while they run, and send
//! it requests.

mod agenda;
mod answer_form;
mod answer_stream;
mod answers;
mod asker;
mod asking;
mod attempt;
mod batch;
mod callers;
mod calls;
mod cause;
mod clock;
mod costs;
mod cron_warnings;
mod current_goal;
mod dispatch;
mod evaluated;
mod examining;
mod explaining;
mod export_results;
mod exported;
mod fallback;
mod fork_state;
mod forked;
mod goal_writes;
mod goals;
mod group;
mod handler;
mod handler_files;
mod handlers;
mod http;
mod ids;
mod imports;
mod interface;
mod invariants;
mod later_subjects;
mod lists;
mod loading;
mod locating;
mod member;
mod notes;
mod once_outside;
mod open_calls;
mod partitions;
mod passes;
mod past_writes;
mod private;
mod problem_places;
mod problems;
mod program;
mod program_files;
mod ranges;
mod relations;
mod replies;
mod requests;
mod retract;
mod role;
mod rounds;
mod secret_inputs;
mod taking;
mod tape;
mod test_states;
mod transact;
mod trial;
mod versions;
mod workflows;
mod writes;

use super::alias::Alias;
use super::evaluator::Evaluator;
use super::explain::parts::Parts;
use super::exports::Exports;
use super::facts::{Facts, Page};
use super::link::Link;
use super::output::Output;
use super::renewal::RenewalPolicy;
use super::replica::Replica;
use super::run::{Phase, RunState};
use super::tables::Tables;
use super::test_actors::Thing;
use super::watchdog::Watchdog;
use crate::frame::{Role, Start, VERSION};
use crate::reading::Reading;
use cron_warnings::CronWarnings;
use current_goal::Goals;
use exported::DeclaredExports;
use fallback::Fallbacks;
use fork_state::ForkState;
use group::Group;
use handler::Handler;
use handler_files::HandlerFiles;
use ids::Ids;
use lists::Batch;
use loading::Loading;
use locating::Locating;
use open_calls::OpenCalls;
use partitions::Partitions;
use problems::Problems;
use program::Program;
use program_files::ProgramFiles;
use std::io;
use std::ops::Range;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use synod_term::Term;
use taking::{Keeping, Seeds, Taking};
use test_states::Search;
use trial::Trial;
use workflows::Workflows;

/// How the machine writes, as far as the host can do so in its place.
pub(crate) trait Notation: Send {
    /// Writes a value of an answer. `None` if only the machine can.
    fn write(&self, value: &Term) -> Option<String>;
    /// Returns what a program has printed while it was loaded, without needless warnings of the machine.
    fn program_output(&self, output: &[u8]) -> Vec<u8>;
}

/// The state behind the host calls.
pub(crate) struct Host {
    pub(crate) start: Start,
    link: Link,
    output: Output,
    watchdog: Watchdog,
    pub(crate) facts: Facts,
    run: RunState,
    pub(crate) renewal: RenewalPolicy,
    /// Runs clauses without the machine, if the program allows it.
    pub(crate) evaluator: Option<Box<dyn Evaluator>>,
    /// Why Scryer runs the handler or goal, if the evaluator has given up, or else why there is no evaluator.
    fallbacks: Fallbacks,
    costs: costs::Costs,
    examining: examining::Examining,
    pub(crate) notation: Box<dyn Notation>,
    /// Whether the machine tells spellings apart.
    pub(crate) has_spellings: bool,

    // The program.
    loading: Loading,
    program: Program,
    files: ProgramFiles,
    pub(crate) problems: Problems,
    exports: DeclaredExports,
    /// Who may call which export.
    access: Exports,
    partitions: Partitions,
    /// The `read_as` rules of the program.
    pub(crate) reading: Reading,
    cron_warnings: CronWarnings,
    workflows: Workflows,

    // The triggers of an agent's engine.
    batch: Batch,
    handler: Handler,
    handler_files: HandlerFiles,

    // The goals of a side engine.
    group: Group,
    goals: Goals,
    fork: ForkState,

    // What a run takes from outside of its facts.
    taking: Taking,
    open_calls: OpenCalls,
    seeds: Seeds,
    ids: Ids,
    stored: later_subjects::Stored,

    // Explanations and tests.
    locating: Locating,
    /// Only in a copy of the engine that explains something.
    trial: Option<Box<Trial>>,
    /// In the copy that makes a proof: its calls to other agents.
    proof_parts: Parts,
    /// Only while a test runs `explore/2`.
    search: Option<Box<Search>>,
}

/// The reply to a request.
pub(crate) enum Reply {
    /// Nothing but success.
    Done,
    /// A term.
    Term(Term),
    /// A list of facts, which stay encoded. Its tail is the number of the enumeration, or `[]` after the last fact.
    Facts(Page),
    /// A list of triggers of the batch ([`Host::triggers`]).
    Triggers(Range<usize>),
}

impl From<bool> for Reply {
    fn from(value: bool) -> Self {
        Self::Term(Term::atom(if value { "true" } else { "false" }))
    }
}

impl Host {
    /// Returns the host of an engine, and starts its watchdog.
    pub(crate) fn new(
        socket: UnixStream,
        start: Start,
        notation: Box<dyn Notation>,
    ) -> io::Result<Self> {
        if start.version != VERSION {
            return Err(io::Error::other(format!(
                "the engine has protocol version {VERSION}, but the node has {}: restart the node",
                start.version
            )));
        }
        let output = Output::open()?;
        let node = socket.try_clone()?;
        let link = Link::new(socket)?;
        let watchdog = Watchdog::start(&start.limits, output.try_clone()?, node, link.outgoing())?;
        let replica = Replica::new(
            start.base.clone().map(PathBuf::from),
            Alias::new(start.alias.as_ref()),
            start.subjects.as_ref(),
        );
        let facts = Facts::new(replica, Tables::new(start.limits.memory_bytes));
        let host = Self {
            has_spellings: start.swi.is_some(),
            reading: Reading::default(),
            program: Program::new(start.letters),
            start,
            link,
            output,
            watchdog,
            facts,
            run: RunState::default(),
            renewal: RenewalPolicy::default(),
            evaluator: None,
            fallbacks: Fallbacks::default(),
            costs: Default::default(),
            examining: Default::default(),
            notation,
            loading: Loading::default(),
            files: ProgramFiles::default(),
            problems: Problems::default(),
            exports: DeclaredExports::default(),
            access: Exports::default(),
            partitions: Partitions::default(),
            cron_warnings: CronWarnings::default(),
            workflows: Workflows::default(),
            batch: Batch::default(),
            handler: Handler::default(),
            handler_files: HandlerFiles::default(),
            group: Group::default(),
            goals: Goals::default(),
            fork: ForkState::default(),
            taking: Taking::default(),
            open_calls: OpenCalls::default(),
            seeds: Seeds::default(),
            ids: Ids::default(),
            stored: Default::default(),
            locating: Locating::default(),
            proof_parts: Parts::default(),
            trial: None,
            search: None,
        };
        // Booting the machine and loading the program have one time limit.
        host.watchdog.start_timer();
        Ok(host)
    }

    fn note_clock_read(&mut self) {
        if self.search.is_some() {
            self.run.test_agenda.uses.reads.insert(Thing::Clock);
        }
    }

    /// Returns what decides whether a reply is put on the tape.
    fn keeping(&self) -> Keeping {
        Keeping {
            is_loading: self.run.phase == Phase::Loading,
            is_atomic_attempt: self.goals.attempt.is_atomic(),
        }
    }

    /// Whether the log may have the seeds of earlier goals. The numbers of a secret call must not follow from one of these.
    fn are_seeds_recorded(&self) -> bool {
        self.program.records_all() && self.group.is_transactional()
    }

    /// Returns how the machine writes, unless a goal may have changed the operators.
    fn plain_notation(&self) -> Option<&dyn Notation> {
        let is_lasting = matches!(self.start.role, Role::Side { lasting: true, .. });
        (!self.fork.is_child() && !is_lasting).then_some(&*self.notation)
    }
}
