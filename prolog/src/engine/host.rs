//! Host calls: the requests of the machine, and the replies to them, as terms.

mod agenda;
mod answers;
mod asking;
mod attempt;
mod batch;
mod callers;
mod calls;
mod cron_warnings;
mod evaluated;
mod explaining;
mod export_results;
mod exported;
mod fallback;
mod forked;
mod goals;
mod group;
mod handlers;
mod http;
mod ids;
mod imports;
mod invariants;
mod loading;
mod member;
mod notes;
mod partitions;
mod problem_places;
mod ranges;
mod relations;
mod replies;
mod requests;
mod retract;
mod secret_inputs;
mod taking;
mod tape;
mod test_callers;
mod test_states;
mod test_uses;
mod transact;
mod trial;
mod workflows;
mod writes;

use super::alias::Alias;
use super::evaluator::Evaluator;
use super::exit;
use super::facts::{Facts, Page};
use super::link::Link;
use super::output::Output;
use super::renewal::RenewalPolicy;
use super::replica::Replica;
use super::run::{Phase, RunState};
use super::tables::Tables;
use super::values::Shape;
use super::watchdog::Watchdog;
use crate::frame::{Effect, FromEngine, Role, Run, Start, VERSION};
use crate::reading::Reading;
use crate::terms::arguments::signed;
use crate::terms::errors::{self, Ball};
use batch::Batch;
use goals::Goals;
use group::Group;
use loading::Loading;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::ops::Range;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use synod_term::Term;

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
    pub(super) link: Link,
    pub(super) output: Output,
    pub(super) watchdog: Watchdog,
    pub(crate) facts: Facts,
    pub(super) run: RunState,
    loading: Loading,
    batch: Batch,
    group: Group,
    goals: Goals,
    pub(crate) renewal: RenewalPolicy,
    /// Runs clauses without the machine, if the program allows it.
    pub(crate) evaluator: Option<Box<dyn Evaluator>>,
    /// Why Scryer runs the handler or goal, if the evaluator has given up, or else why there is no evaluator.
    fallback: Option<fallback::Fallback>,
    pub(crate) notation: Box<dyn Notation>,
    /// Whether the machine tells spellings apart.
    pub(crate) has_spellings: bool,
    /// The cron patterns of six fields that this engine has explained.
    warned_patterns: BTreeSet<String>,
    /// The `read_as` rules of the program.
    pub(crate) reading: Reading,
    next_call: u64,
    taking: taking::Taking,
    /// The seed for the next run that draws random numbers.
    spare_seed: Option<i64>,
    ids: ids::Ids,
    workflows: workflows::Workflows,
    explaining: explaining::Explaining,
    /// Only while a test runs `explore/2`.
    search: Option<Box<test_states::Search>>,
    /// Only in a fork: the way of its tables to the engine.
    handover: Option<forked::Handover>,
    /// Only in a copy of the engine that explains something.
    trial: Option<Box<trial::Trial>>,
    /// The goals of open calls to other agents, if the machine is told only the values of their variables.
    called: BTreeMap<u64, Shape>,
    /// The goals of all open calls, if the machine needs their spellings in the answers.
    spelled_calls: BTreeMap<u64, Term>,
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
        let mut loading = Loading::default();
        loading.letters = start.letters;
        let host = Self {
            has_spellings: start.swi.is_some(),
            reading: Reading::default(),
            start,
            link,
            output,
            watchdog,
            facts,
            run: RunState::default(),
            loading,
            batch: Batch::default(),
            group: Group::default(),
            goals: Goals::default(),
            renewal: RenewalPolicy::default(),
            evaluator: None,
            fallback: None,
            notation,
            warned_patterns: BTreeSet::new(),
            next_call: 0,
            taking: Default::default(),
            spare_seed: None,
            ids: Default::default(),
            workflows: Default::default(),
            explaining: Default::default(),
            search: None,
            handover: None,
            trial: None,
            called: BTreeMap::new(),
            spelled_calls: BTreeMap::new(),
        };
        // Booting the machine and loading the program have one time limit.
        host.watchdog.start_timer();
        Ok(host)
    }

    /// Writes to the agent's log what the program has written to `user_error`. At a toplevel it is for who sits there.
    pub(crate) fn write_log(&mut self, bytes: &[u8]) {
        // An error is ignored: the node may have gone.
        let _ = match self.start.role {
            Role::Side { lasting: true, .. } => io::stdout().write_all(bytes),
            _ => io::stderr().write_all(bytes),
        };
    }

    fn halt(&mut self, status: &Term) -> Result<Reply, Ball> {
        let status = signed(status)?;
        if self.is_preparing() {
            // The agent passes such a handler over, and goes on.
            return Err(errors::permission("halt", "engine", Term::atom("goal")));
        }
        if status == 0 {
            self.check_halt()?;
        }
        let output = self.output.drain();
        if !self.goals.halted(&mut self.link, status, &output) {
            let is_shown = self.run.phase == Phase::Loading || status == 0 && !self.batch.is_fixed;
            if is_shown && !output.is_empty() {
                let effects = vec![Effect::Output { bytes: self.notation.program_output(&output) }];
                self.link.send(&FromEngine::Effects { run: Run::Transaction, effects });
            }
            self.link.send(&FromEngine::Halted { status, warnings: self.loading.take_warnings() });
        }
        exit::success()
    }

    /// Returns a term as the machine has it.
    pub(super) fn native(&self, term: Term) -> Term {
        if self.has_spellings { term } else { term.normalized() }
    }

    pub(super) fn agent(&self) -> &str {
        if let Some(alias) = &self.start.alias {
            return &alias.agent;
        }
        match &self.start.role {
            Role::Agent { name, .. } => synod_core::command::whole_name(name),
            Role::Side { agent, .. } => agent,
            Role::Check => "check",
        }
    }
}
