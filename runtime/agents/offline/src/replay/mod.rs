//! Replays an agent's runs with a changed program. The log's commands are applied again. Each time the recorded
//! agent handled something, the program handles the same triggers, at the same version of the knowledge base. What
//! it writes and sends is compared with the record. The facts stay those of the log, so that one difference does
//! not cause others.

mod engine;
mod modules;
mod run;

use bytes::Bytes;
use engine::Engine;
pub use engine::Program;
use modules::Modules;
use run::{Line, NewRun};
use std::collections::VecDeque;
use std::sync::Arc;
use synod_agent_core::Watches;
use synod_agent_core::history::{Commit, History, Reason, Run, Tally};
pub use synod_api::Comparison;
use synod_api::EngineKind;
use synod_core::apply::{Change, Effect, State};
use synod_core::command::{Command, Exchange, Origin, Transaction};
use synod_core::invariant;
use synod_core::kb::{Fact, Indicator, Kb};
use synod_core::subject::KeyRing;
pub use synod_engine_client::blocking::EngineFailure;
use synod_programs::annotations::{filter_of, importable};
use synod_programs::choice::engine_in;
use synod_programs::outside_answers::known_in;
use synod_prolog::frame::Trigger;

/// The most changes that the replica may lack. An agent that does nothing for long would have them pile up.
const MAX_UNAPPLIED: usize = 16_384;

/// A replay of one agent's runs with another program.
pub struct Replay {
    program: Program,
    history: History,
    /// The knowledge base at the version of the run that is replayed.
    replica: Kb,
    version: u64,
    /// Changes that the replica lacks.
    unapplied: VecDeque<Arc<Change>>,
    /// The engine of the last claim, if there was one.
    recorded: Option<EngineKind>,
    modules: Modules,
    engine: Option<Engine>,
    /// Whether sent messages are compared: one of the two programs asks for a record of them.
    knows_sent: bool,
    /// The runs of earlier commands are not run.
    first: u64,
    counts: Told,
    unrepeated: Tally,
    /// The calls without a record that this very program has run, and so cannot change.
    unchanged: Tally,
}

/// Counters of a replay.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub struct Told {
    /// Runs of the agent that were replayed.
    pub runs: u64,
    /// Triggers and calls in these runs.
    pub triggers: u64,
    /// Runs in which the program did something else.
    pub differ: u64,
    /// Runs that cannot be replayed, since a subject of their triggers was forgotten afterwards.
    pub left_out: u64,
}

/// Why a replay cannot go on.
#[derive(Debug, thiserror::Error)]
pub enum ReplayError {
    /// The program's engine cannot start or go on.
    #[error(transparent)]
    Engine(#[from] EngineFailure),
    /// Too many events wait for the agent.
    #[error(
        "at index {index}, more than {} bytes of events are queued for the \
         agent: replay a part of the log in which the agent was running",
        History::MAX_WAITING_BYTES
    )]
    Behind {
        /// The index at which that was.
        index: u64,
    },
}

impl Replay {
    /// Returns a replay of the runs of `agent`. `space` is the id of the log's space.
    pub fn new(program: Program, agent: &str, space: [u8; 32]) -> Self {
        Self::at(program, agent, State::new(space))
    }

    /// Returns a replay that begins after a state. Runs with earlier events are left out.
    pub fn at(program: Program, agent: &str, state: State) -> Self {
        let mut modules = Modules::default();
        modules.remote = importable(&state, agent);
        for (name, it) in state.modules() {
            modules.publish(name.clone(), it.text.clone(), it.index, 0);
        }
        let recorded = state.agents().get(agent).map(|it| engine_in(&it.program));
        let mut history = History::new(agent, state, program.subjects.clone());
        let (replica, version) = (opened(&history), history.state.index());
        (history.watches, history.is_swi) =
            (Some(Watches::default()), recorded == Some(EngineKind::Swi));
        Self {
            program,
            history,
            replica,
            version,
            unapplied: VecDeque::new(),
            recorded,
            modules,
            engine: None,
            knows_sent: false,
            first: 0,
            counts: Told::default(),
            unrepeated: Tally::default(),
            unchanged: Tally::default(),
        }
    }

    /// Passes over the runs before an index, without running them.
    pub fn compare_from(&mut self, index: u64) {
        self.first = index;
    }

    /// Describes the runs that could not be repeated, although the program might have changed them.
    pub fn skipped(&self) -> Vec<String> {
        self.unrepeated.skipped()
    }

    /// Describes what else was not repeated as it happened.
    pub fn remarks(&self) -> Vec<String> {
        [self.unrepeated.missing(), self.unchanged.skipped(), self.unrepeated.carried()].concat()
    }

    /// Returns the counters so far.
    pub fn told(&self) -> Told {
        self.counts
    }

    /// Whether the agent has facts, and the program declares none of them. `None` until the program is loaded.
    pub fn is_unrelated(&self) -> Option<bool> {
        let (engine, agent) =
            (self.engine.as_ref()?, self.state().agents().get(self.history.agent())?);
        let declared = agent.declared.iter().map(|it| &it.predicate);
        let own: Vec<_> = declared.filter(|it| !it.name.starts_with('$')).collect();
        Some(!own.is_empty() && !own.iter().any(|it| engine.declares(it)))
    }

    /// Counts only the runs from now on.
    pub fn reset_counts(&mut self) {
        (self.counts, self.unrepeated, self.unchanged) = Default::default();
    }

    /// Returns the index of the last command.
    pub fn index(&self) -> u64 {
        self.history.state.index()
    }

    /// Sets the watches that handlers which are passed over have begun.
    pub fn assume_watches(&mut self, watches: &Watches) {
        self.history.watches = Some(watches.clone());
    }

    /// Returns the state after the last command.
    pub fn state(&self) -> &State {
        &self.history.state
    }

    /// Returns the facts after the last command.
    pub fn kb(&self) -> &Kb {
        self.history.state.kb()
    }

    /// Applies the next command of the log; `time` is that of its batch. Returns the comparison if the command was
    /// a run of the agent.
    pub fn command(&mut self, time: u64, bytes: &Bytes) -> Result<Option<Comparison>, ReplayError> {
        let mut commit = self.history.apply(time, bytes);
        let (index, agent) = (commit.index, self.history.agent());
        if commit.is_overfull {
            return Err(ReplayError::Behind { index });
        }
        if matches!(commit.command, Some(Command::Claim(_) | Command::Exchange(_))) {
            self.modules.remote = importable(&self.history.state, agent);
        }
        let mut compared = None;
        match commit.command.take() {
            Some(Command::Exchange(exchange)) => {
                // The exchange itself brings the writes of an import.
                commit.change = None;
                self.exchange(index, &exchange);
            }
            Some(Command::Claim(claim)) if claim.agent == agent => {
                let recorded = engine_in(&claim.program);
                self.history.is_swi = recorded == EngineKind::Swi;
                self.history.watches = Some(Watches::default());
                self.engine.take_if(|_| Some(recorded) != self.recorded);
                self.recorded = Some(recorded);
            }
            Some(Command::PublishModule { name, text, .. }) => {
                let handled = self.history.state.cursor_of(agent).unwrap_or_default();
                self.modules.publish(name, text, index, handled.index);
            }
            _ if index < self.first => {}
            Some(Command::Letter(_)) => compared = self.compare(&mut commit, index - 1, &[])?,
            Some(Command::Transact(Transaction { origin, version, .. })) => {
                let sent = match origin {
                    Origin::Agent { record, .. } if commit.is_of_handlers => record.sent,
                    _ => Vec::new(),
                };
                compared = self.compare(&mut commit, version, &sent)?;
            }
            _ => {}
        }
        self.unapplied.extend(commit.change);
        // Engines begin with the facts of the agent's first claim or later.
        if self.recorded.is_none() || index < self.first || self.unapplied.len() > MAX_UNAPPLIED {
            self.follow(index);
        }
        Ok(compared)
    }

    /// Exchanges the facts of an agent and its rebuild. No change tells of that, so the engine is replaced, as on a node.
    fn exchange(&mut self, index: u64, exchange: &Exchange) {
        self.engine = None;
        self.follow(index);
        exchange.predicates.iter().for_each(|(one, other)| self.replica.exchange(one, other));
        let of = invariant::predicate();
        let old: Vec<i64> = invariant::stored(&self.replica).map(|(order, _)| order).collect();
        old.into_iter().for_each(|order| drop(self.replica.retract(&of, order)));
        invariant::stored(self.history.state.kb())
            .for_each(|(order, it)| self.replica.place(&of, order, it.clone()));
    }

    /// Has the program repeat the runs of a command, which have read a version and sent some terms.
    fn compare(
        &mut self,
        commit: &mut Commit,
        version: u64,
        sent: &[Bytes],
    ) -> Result<Option<Comparison>, ReplayError> {
        self.knows_sent |= !sent.is_empty();
        let sent: Option<Vec<Bytes>> = sent.iter().map(|it| self.history.open_term(it)).collect();
        // What the agent did about a subject that is forgotten cannot be done again.
        let Some(sent) = sent.filter(|_| !commit.has_forgotten) else {
            self.counts.left_out += 1;
            return Ok(None);
        };
        if commit.has_earlier_events {
            return Ok(None);
        }
        self.count_carried(commit);
        if commit.runs.iter().all(|run| !run.carried.is_empty()) {
            return Ok(None);
        }
        self.follow(version);
        self.prepare_engine(&mut commit.runs)?;
        let repeated = commit.runs.iter().filter(|run| run.carried.is_empty());
        let shown: Vec<String> = repeated.map(|run| run::trigger_text(&run.trigger)).collect();
        if shown.is_empty() {
            return Ok(None);
        }
        let effects = commit.change.as_ref().map_or(&[][..], |change| &change.effects);
        let effects = &*run::with_work_opened(effects, self.program.subjects.as_deref());
        let triggers: Vec<Trigger> = commit.runs.iter().map(|run| run.trigger.clone()).collect();
        let mut would = self.run(&triggers, commit.time)?.with_replies(effects);
        let mut was: Vec<Line> = match commit.is_of_handlers {
            true => effects.iter().filter_map(|(_, effect)| Line::of(effect)).collect(),
            false => commit.runs.iter().flat_map(|run| lines_of(run, effects)).collect(),
        };
        if self.knows_sent && commit.is_of_handlers {
            was.extend(sent.iter().map(|term| Line::sent(term)));
            would.lines.append(&mut would.sent);
        }
        for what in would.unrecorded {
            self.unrepeated.add(Reason::Missing, [what], commit.index);
        }
        self.counts.runs += 1;
        self.counts.triggers += shown.len() as u64;
        let time = self.history.state.time();
        let (lines, notes) = (run::marked(&was, &would.lines), would.notes);
        let compared = Comparison { index: commit.index, time, triggers: shown, lines, notes };
        self.counts.differ += u64::from(compared.differs());
        Ok(Some(compared))
    }

    /// Counts the agent's runs that cannot be repeated, and the writes of clients to its facts.
    fn count_carried(&mut self, commit: &mut Commit) {
        let is_by_agent = commit.change.as_ref().is_some_and(|it| it.is_by_agent);
        let known = self.history.state.agents().get(self.history.agent());
        let is_own =
            |of: &Indicator| known.iter().flat_map(|it| &it.declared).any(|it| it.predicate == *of);
        let hash = self.engine.as_ref().and_then(|it| it.whole_hash);
        let is_same = known.is_some_and(|it| Some(it.program) == hash);
        for run in commit.runs.iter_mut().filter(|_| commit.is_of_handlers || !is_by_agent) {
            run.keep_writes(is_own);
            for (why, names) in run.reasons().into_iter().filter(|it| !it.1.is_empty()) {
                match why {
                    Reason::Unrecorded if is_same => self.unchanged.add(why, names, commit.index),
                    _ => self.unrepeated.add(why, names, commit.index),
                }
            }
        }
    }

    /// Updates the replica and the engine's copy to a version.
    fn follow(&mut self, version: u64) {
        while let Some(change) = self.unapplied.pop_front_if(|change| change.index <= version) {
            change.apply_to(&mut self.replica);
            if let Some(engine) = &mut self.engine {
                engine.add_change(&change);
            }
        }
        self.version = self.version.max(version);
    }

    /// Has an engine ready for the runs of a command. Drops the events that neither program has a clause for: the cursor may
    /// have moved over more of them than a batch holds.
    fn prepare_engine(&mut self, runs: &mut Vec<Run>) -> Result<(), ReplayError> {
        let recorded = filter_of(&self.history.state, self.history.agent());
        let (version, replica) = (self.version, &self.replica);
        self.modules.update_versions(replica);
        // Triggers without a position were handled with the modules of that time.
        let mut of_log = runs.iter().map(|run| &run.trigger).filter(|it| it.has_position());
        let handled = of_log.clone().find(|it| recorded.takes_trigger(it));
        let first = handled.or_else(|| of_log.next()).and_then(Trigger::position);
        self.modules.set_index(first.map_or(version + 1, |position| position.index));
        let modules = &self.modules;
        let is_current =
            |engine: &Engine| !engine.has_other_modules(modules) && !engine.has_old_invariants;
        let engine = match self.engine.take().filter(is_current) {
            Some(engine) => engine,
            None => Engine::start(
                &self.program,
                (self.history.agent(), self.recorded.unwrap_or_default()),
                modules,
                replica,
                version,
            )?,
        };
        self.knows_sent |= engine.records();
        runs.retain(|it| {
            [&recorded, &engine.filter].iter().any(|of| of.takes_trigger(&it.trigger))
        });
        self.engine = Some(engine);
        Ok(())
    }

    /// Has the prepared engine handle triggers. If it dies, the next run starts another.
    fn run(&mut self, triggers: &[Trigger], time: u64) -> Result<NewRun, ReplayError> {
        let Some(mut engine) = self.engine.take() else { return Ok(NewRun::default()) };
        let (version, replica, modules) = (self.version, &self.replica, &self.modules);
        // The answer was written before the run was.
        let agent = self.history.agent().to_owned();
        let missing = KeyRing::missing();
        let keys = self.program.subjects.as_ref().map_or(&missing, |it| &it.keys);
        let mut outside = |key: &[u8]| known_in(&mut self.history.state, keys, &agent, key);
        match engine.handle((version, time), triggers.to_vec(), replica, modules, &mut outside) {
            Ok(handled) => {
                let watches = self.history.watches.get_or_insert_default();
                handled.own.iter().for_each(|effect| _ = watches.apply(effect));
                // An engine that is to be renewed, or has called halt, is dropped.
                if !handled.is_over {
                    self.engine = Some(engine);
                }
                Ok(handled.would)
            }
            Err(EngineFailure::Died(why)) => Ok(NewRun::died(&why)),
            Err(e) => Err(e.into()),
        }
    }
}

/// Returns what a goal has done, as far as a replay does it again.
fn lines_of(run: &Run, effects: &[(u32, Effect)]) -> Vec<Line> {
    match &run.trigger {
        Trigger::PastWrites { writes, .. } => writes.iter().filter_map(Line::of_write).collect(),
        _ => effects[run.effects.clone()].iter().filter_map(|(_, it)| Line::of(it)).collect(),
    }
}

/// Returns facts as they were written, without those about forgotten subjects.
fn opened(history: &History) -> Kb {
    let mut kb = Kb::new();
    for (of, facts) in history.state.kb().predicates() {
        let readable = facts.facts_after(None).filter_map(|(order, it)| {
            Some((order, Fact { id: it.id, bytes: history.open_term(&it.bytes)? }))
        });
        kb.insert_all(of, readable.collect());
    }
    kb
}
