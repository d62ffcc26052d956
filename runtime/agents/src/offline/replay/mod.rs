//! Replays an agent's runs with a changed program. The log's commands are applied again. Each time the recorded
//! agent handled something, the program handles the same triggers, at the same version of the knowledge base. What
//! it writes and sends is compared with the record. The facts stay those of the log, so that one difference does
//! not cause others.
//!
//! The log has the triggers of an agent's transactions: the events between two positions of its cursor, and
//! triggers without a position as `core::command::Record` keeps them. Messages and timers for which it wrote
//! nothing are there only if its program says `record(true)`.

mod engine;
mod modules;
mod run;

pub use super::process::EngineFailure;
use crate::ask::outside::known_in;
use crate::program::choice::engine_in;
use bytes::Bytes;
use engine::Engine;
pub use engine::Program;
use modules::Modules;
pub use run::{Comparison, Line, Mark};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;
use synod_agent_core::partitions::Router;
use synod_agent_core::{Watches, trigger_of};
use synod_api::EngineKind;
use synod_core::agenda::{result_in, time_in};
use synod_core::apply::{Change, Effect, Outcome, State};
use synod_core::command::{Command, Exchange, Origin, Record, split_name, whole_name};
use synod_core::invariant;
use synod_core::kb::{Kb, Position};
use synod_core::subject::{FORGOTTEN, KeyId, Opened, find_keys, number_in};
use synod_prolog::frame::Trigger;
use synod_term::Term;

/// Bytes of events that the agent has not handled yet, at most: it may have been stopped for long.
const MAX_WAITING_BYTES: usize = 1 << 30;

/// A replay of one agent's runs with another program.
pub struct Replay {
    program: Program,
    agent: String,
    state: State,
    /// The knowledge base at the version of the run that is replayed.
    replica: Kb,
    version: u64,
    /// Changes that the replica lacks.
    unapplied: VecDeque<Arc<Change>>,
    /// Changes with triggers of the agent that its cursor has not passed.
    waiting: VecDeque<Arc<Change>>,
    waiting_bytes: usize,
    is_claimed: bool,
    /// The engine of the last claim.
    recorded: EngineKind,
    /// The earliest one of its partitions. One engine replays them all, in the order of their commits.
    cursor: Position,
    router: Router,
    /// The position of the newest event.
    last_event: Option<Position>,
    watches: Watches,
    modules: Modules,
    engine: Option<Engine>,
    /// Whether sent messages are compared: one of the two programs asks for a record of them.
    knows_sent: bool,
    counts: Told,
    /// The events about subjects that are forgotten, with the keys that they need.
    forgotten: BTreeMap<Position, BTreeSet<KeyId>>,
    /// The keys that the log has destroyed so far, and at which index.
    destroyed: BTreeMap<KeyId, u64>,
}

/// Counters of a replay.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub struct Told {
    /// Runs of the agent that were replayed.
    pub runs: u64,
    /// Triggers in these runs.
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
    /// A command of the log cannot be read.
    #[error("index {index}: {why}")]
    Command {
        /// The command's index.
        index: u64,
        /// What is wrong with it.
        why: synod_term::cbor::Error,
    },
    /// Too many events wait for the agent.
    #[error(
        "at index {index}, more than {MAX_WAITING_BYTES} bytes of events are queued for the \
         agent: replay a part of the log in which the agent was running"
    )]
    Behind {
        /// The index at which that was.
        index: u64,
    },
}

fn last_event(change: &Change) -> Option<Position> {
    let (n, _) = change.effects.iter().rfind(|(_, e)| e.is_trigger())?;
    Some(Position { index: change.index, n: *n })
}

fn size(change: &Change) -> usize {
    let bytes = change.effects.iter().map(|(_, effect)| match effect {
        Effect::Emitted { event: bytes }
        | Effect::Noted { note: bytes }
        | Effect::Asserted { fact: bytes, .. }
        | Effect::Retracted { fact: bytes, .. } => bytes.len() + size_of::<Effect>(),
    });
    bytes.sum()
}

impl Replay {
    /// Returns a replay of the runs of `agent`. `space` is the id of the log's space.
    pub fn new(program: Program, agent: &str, space: [u8; 32]) -> Self {
        Self {
            program,
            agent: agent.to_owned(),
            state: State::new(space),
            replica: Kb::new(),
            version: 0,
            unapplied: VecDeque::new(),
            waiting: VecDeque::new(),
            waiting_bytes: 0,
            is_claimed: false,
            recorded: EngineKind::default(),
            cursor: Position::default(),
            router: Router::default(),
            last_event: None,
            watches: Watches::default(),
            modules: Modules::default(),
            engine: None,
            knows_sent: false,
            counts: Told::default(),
            forgotten: BTreeMap::new(),
            destroyed: BTreeMap::new(),
        }
    }

    /// Returns the counters so far.
    pub fn told(&self) -> Told {
        self.counts
    }

    /// Counts only the runs from now on.
    pub fn reset_counts(&mut self) {
        self.counts = Told::default();
    }

    /// Returns the index of the last command.
    pub fn index(&self) -> u64 {
        self.state.index()
    }

    /// Returns the facts after the last command.
    pub fn kb(&self) -> &Kb {
        self.state.kb()
    }

    /// Applies the next command of the log; `time` is that of its batch. Returns the comparison if the command was
    /// a run of the agent.
    pub fn command(&mut self, time: u64, bytes: &Bytes) -> Result<Option<Comparison>, ReplayError> {
        let index = self.state.index() + 1;
        let command = Command::decode(bytes);
        let applied = self.state.apply(time, bytes);
        let change = applied.change.map(|change| Arc::new(self.opened(change)));
        // A command that was sent twice has the index of its first copy.
        let is_done = applied.outcome == Outcome::Committed(index);
        let compared = match command {
            // A malformed command is refused when it is applied, and does no harm.
            Err(why) if is_done => return Err(ReplayError::Command { index, why }),
            Ok(Command::Exchange(exchange)) if applied.is_break => {
                self.exchange(index, &exchange);
                None
            }
            Ok(command) if is_done => self.compare(index, time, command, change.as_deref())?,
            _ => None,
        };
        let Some(change) = change else { return Ok(compared) };
        self.last_event = last_event(&change).or(self.last_event);
        if self.concerns(&change) {
            self.waiting_bytes += size(&change);
            self.waiting.push_back(Arc::clone(&change));
            if self.waiting_bytes > MAX_WAITING_BYTES {
                return Err(ReplayError::Behind { index });
            }
        }
        self.unapplied.push_back(change);
        // Engines begin with the facts of the agent's first claim or later.
        if !self.is_claimed {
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
        invariant::stored(self.state.kb())
            .for_each(|(order, it)| self.replica.place(&of, order, it.clone()));
    }

    /// Returns a change as it was written, and notes which of its events nobody can read any more.
    fn opened(&mut self, mut change: Change) -> Change {
        let Some(subjects) = &self.program.subjects else { return change };
        let mut stored = BTreeMap::new();
        for (n, effect) in &change.effects {
            match effect {
                Effect::Emitted { event } => drop(stored.insert(*n, event.clone())),
                Effect::Noted { note } if effect.is_trigger() => {
                    drop(stored.insert(*n, note.clone()))
                }
                Effect::Asserted { predicate, fact, .. } if &*predicate.name == FORGOTTEN => {
                    if let Some(id) = number_in(fact) {
                        self.destroyed.entry(KeyId(id)).or_insert(change.index);
                    }
                }
                _ => {}
            }
        }
        for n in subjects.open_change(&mut change) {
            let keys = self.forgotten.entry(Position { index: change.index, n }).or_default();
            if let Some(event) = stored.get(&n) {
                find_keys(event, keys);
            }
        }
        change
    }

    /// Whether a run has handled an event that nobody can read any more. It has passed over those that were forgotten at its
    /// version, as the replay does.
    fn has_handled_forgotten(&self, handled: &Range<Position>, version: u64) -> bool {
        let was_gone = |key: &KeyId| self.destroyed.get(key).is_some_and(|at| *at <= version);
        let mut events = self.forgotten.range(handled.clone());
        events.any(|(_, keys)| !keys.iter().any(was_gone))
    }

    /// Opens the triggers and messages in a record. Returns whether all can be read.
    fn open_record(&self, record: &mut Record) -> bool {
        let Some(subjects) = &self.program.subjects else { return true };
        record.triggers.iter_mut().chain(&mut record.sent).all(|term| match subjects.open(term) {
            Opened::Same => true,
            Opened::As(opened) => {
                *term = opened;
                true
            }
            Opened::Forgotten => false,
        })
    }

    /// Whether a change may have triggers of the agent.
    fn concerns(&self, change: &Change) -> bool {
        // The handler of an event that waits may begin a watch. That is rare, and gets little of the room.
        let may_be_watched = self.last_event.is_some_and(|at| at >= self.cursor)
            && self.waiting_bytes < MAX_WAITING_BYTES / 16;
        may_be_watched
            || last_event(change).is_some()
            || change.predicates().any(|predicate| self.watches.includes(predicate, false))
    }

    fn compare(
        &mut self,
        index: u64,
        time: u64,
        command: Command,
        change: Option<&Change>,
    ) -> Result<Option<Comparison>, ReplayError> {
        let (name, version, handled, mut record) = match command {
            Command::Claim(claim) if claim.agent == self.agent => {
                self.cursor = self.state.cursor_of(&self.agent).unwrap_or(self.cursor);
                self.router = Router::of(&self.state, &self.agent);
                self.watches = Watches::default();
                let recorded = engine_in(&claim.program);
                self.engine.take_if(|_| recorded != self.recorded);
                self.recorded = recorded;
                self.follow(index);
                self.is_claimed = true;
                return Ok(None);
            }
            Command::Rewind(rewind) if rewind.agent == self.agent => {
                self.cursor = rewind.to;
                return Ok(None);
            }
            Command::PublishModule { name, text, .. } => {
                self.modules.publish(name, text, index, self.cursor.index);
                return Ok(None);
            }
            Command::Letter(letter) if whole_name(&letter.agent) == self.agent => {
                (letter.agent, index - 1, letter.from..letter.to, Record::default())
            }
            Command::Transact(transaction) => match transaction.origin {
                Origin::Agent { name, from, to, record, .. } if whole_name(&name) == self.agent => {
                    (name, transaction.version, from..to, record)
                }
                _ => return Ok(None),
            },
            _ => return Ok(None),
        };
        self.knows_sent |= !record.sent.is_empty();
        let is_known =
            self.open_record(&mut record) && !self.has_handled_forgotten(&handled, version);
        let triggers = self.triggers(split_name(&name).1, &handled, &record);
        self.pass(self.state.cursor_of(&self.agent).unwrap_or(handled.end));
        // What the agent did about a subject that is forgotten cannot be done again.
        self.counts.left_out += u64::from(!is_known);
        if triggers.is_empty() || !is_known {
            return Ok(None);
        }
        self.follow(version);
        let effects = change.map_or(&[][..], |change| &change.effects);
        let noted_time = effects.iter().find_map(|(_, effect)| match effect {
            Effect::Noted { note } => time_in(note),
            _ => None,
        });
        let would = self.run(&triggers, noted_time.unwrap_or(time))?.with_replies(effects);
        let mut was: Vec<Line> =
            effects.iter().filter_map(|(_, effect)| Line::of(effect)).collect();
        let mut would_be = would.lines;
        if self.knows_sent {
            was.extend(record.sent.iter().map(|term| Line::sent(term)));
            would_be.extend(would.sent);
        }
        self.counts.runs += 1;
        self.counts.triggers += triggers.len() as u64;
        let triggers = triggers.iter().map(run::trigger_text).collect();
        let compared = Comparison::new(index, time, triggers, &was, &would_be, would.notes);
        self.counts.differ += u64::from(compared.differs());
        Ok(Some(compared))
    }

    /// Returns the triggers of a run that moved the cursor of a partition over some positions.
    fn triggers(&self, partition: u32, handled: &Range<Position>, record: &Record) -> Vec<Trigger> {
        let unpositioned = record.triggers.iter().map(|term| match Term::decode(term) {
            Ok(Term::Atom(name)) if &*name == "start" => Trigger::Start,
            _ => Trigger::Recorded { term: term.to_vec(), time: None },
        });
        let mut triggers: Vec<Trigger> = unpositioned.collect();
        let first = self.waiting.partition_point(|it| it.index < handled.start.index);
        for change in self.waiting.range(first..).take_while(|it| it.index <= handled.end.index) {
            for (n, effect) in &change.effects {
                let at = Position { index: change.index, n: *n };
                if handled.contains(&at) && self.router.route(change, *n, effect) == Some(partition)
                {
                    triggers.extend(self.trigger(change, at, effect));
                }
            }
        }
        triggers
    }

    fn trigger(&self, change: &Change, at: Position, effect: &Effect) -> Option<Trigger> {
        let is_selected = match effect {
            Effect::Emitted { .. } => true,
            Effect::Noted { note } => result_in(note).is_some_and(|(of, ..)| of == self.agent),
            Effect::Asserted { predicate, .. } | Effect::Retracted { predicate, .. } => {
                self.watches.includes(predicate, change.is_by(&self.agent))
            }
        };
        is_selected.then(|| trigger_of(change, at.n, effect, self.recorded == EngineKind::Swi).0)
    }

    /// Moves the cursor, and drops the changes before it.
    fn pass(&mut self, to: Position) {
        self.cursor = self.cursor.max(to);
        let cursor = self.cursor.index;
        while let Some(change) = self.waiting.pop_front_if(|change| change.index < cursor) {
            self.waiting_bytes -= size(&change);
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

    /// Has the program handle triggers. If the engine dies, the next run starts another.
    fn run(&mut self, triggers: &[Trigger], time: u64) -> Result<run::NewRun, ReplayError> {
        let (version, replica) = (self.version, &self.replica);
        self.modules.update_versions(replica);
        // Triggers without a position were handled with the modules of that time.
        let first = triggers.iter().find_map(Trigger::position);
        self.modules.set_index(first.map_or(version + 1, |position| position.index));
        let modules = &self.modules;
        let is_current =
            |engine: &Engine| !engine.has_other_modules(modules) && !engine.has_old_invariants;
        let mut engine = match self.engine.take().filter(is_current) {
            Some(engine) => engine,
            None => Engine::start(
                &self.program,
                (&self.agent, self.recorded),
                modules,
                replica,
                version,
            )?,
        };
        self.knows_sent |= engine.records();
        // The answer was written before the run was.
        let (state, agent) = (&mut self.state, &self.agent);
        let mut outside = |key: &[u8]| known_in(state, agent, key);
        match engine.handle((version, time), triggers.to_vec(), replica, modules, &mut outside) {
            Ok(handled) => {
                handled.own.iter().for_each(|effect| _ = self.watches.apply(effect));
                // An engine that is to be renewed, or has called halt, is dropped.
                if !handled.is_over {
                    self.engine = Some(engine);
                }
                Ok(handled.would)
            }
            Err(EngineFailure::Died(why)) => Ok(run::NewRun::died(&why)),
            Err(e) => Err(e.into()),
        }
    }
}
