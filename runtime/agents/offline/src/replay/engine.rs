//! The engine of a replay. It receives the frames that a node would send, one after another.

use super::modules::Modules;
use super::run::{Line, NewRun};
use crate as offline;
use crate::plain_start;
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;
use synod_agent_core::UNRECORDED;
use synod_agent_core::filter::Filter;
use synod_api::EngineKind;
use synod_core::apply::{Change, Effect as Changed};
use synod_core::invariant::STORED;
use synod_core::kb::{Indicator, Kb};
use synod_core::subject::{KeyId, KeyRing, Subjects};
use synod_core::transaction::Draft;
use synod_engine_client::blocking::{EngineFailure, Process};
use synod_engine_client::exchange::{Loading, Stop};
use synod_engine_client::goal::frames::reply;
use synod_programs::annotations::indicator_list;
use synod_programs::choice::{engine_of, identity, installation};
use synod_programs::definition::COPY_AFTER;
use synod_programs::errors::{existence_error, no_outside};
use synod_programs::modules::write_files;
use synod_programs::program_text;
use synod_prolog::frame::{
    Ask, Changes, Effect, Failed, FromEngine, Limits, Outcome, Role, Run, Start, ToEngine, Trigger,
};
use synod_prolog::spawn;
use synod_term::Term;
use synod_term::cbor::Writer;

/// Bytes of facts in one frame, unless a single fact is larger.
const MAX_FACTS_BYTES: usize = 1 << 20;
/// How long beyond its time limit an engine may send nothing.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(40);

/// Returns what was answered to a goal that is solved outside only once, by its key.
pub(super) type Outside<'a> = &'a mut dyn FnMut(&[u8]) -> Result<Term, Term>;

/// The program of a replay, and its limits.
#[derive(Clone, Debug)]
pub struct Program {
    /// This program's executable, from which engines are started as well.
    pub executable: PathBuf,
    /// The absolute path of the program's file.
    pub file: PathBuf,
    /// Its engine, unless it names one. The default is the one that the agent had at the time.
    pub engine: Option<EngineKind>,
    /// The packs of SWI-Prolog that it may load.
    pub packs: Vec<String>,
    /// The folders that it may read beside its own.
    pub readable: Vec<String>,
    /// A folder for modules of the space.
    pub modules: PathBuf,
    /// The space's name.
    pub space: String,
    /// The subjects of the space, if this host has their keys.
    pub subjects: Option<Arc<Subjects>>,
    /// Milliseconds that one handler may take.
    pub max_time_ms: u64,
    /// Bytes of memory that the engine may use.
    pub max_memory: u64,
}

/// The result of a batch of triggers.
pub(super) struct Handled {
    pub(super) would: NewRun,
    /// The effects that concern the agent itself, such as its watches.
    pub(super) own: Vec<Effect>,
    /// Whether the engine must be replaced.
    pub(super) is_over: bool,
}

/// A running engine, killed when dropped.
pub(super) struct Engine {
    process: Process,
    declared: BTreeSet<Indicator>,
    records: bool,
    /// The events that its program may have clauses for.
    pub(super) filter: Filter,
    /// The hash of its program, unless that loads other files, of which a hash tells nothing.
    pub(super) whole_hash: Option<[u8; 32]>,
    /// Changes that were not sent to it yet.
    pending: Writer,
    /// Whether invariants have changed. They may read facts that it lacks.
    pub(super) has_old_invariants: bool,
    batches: u64,
    /// Whether it has asked for triggers.
    is_idle: bool,
    imported: Imported,
    /// The keys that open private results and answers.
    keys: KeyRing,
}

/// What a program has loaded from its space.
#[derive(Default)]
struct Imported {
    /// The modules, each with the index at which it was published.
    modules: BTreeMap<String, u64>,
    /// The agents of which it has imported all exports, each with these if they were known.
    agents: BTreeMap<String, Option<Vec<String>>>,
}

impl Engine {
    /// Starts an engine with the facts of `kb` at `version`, and loads the program.
    pub(super) fn start(
        program: &Program,
        (agent, recorded): (&str, EngineKind),
        modules: &Modules,
        kb: &Kb,
        version: u64,
    ) -> Result<Self, EngineFailure> {
        let asked = program.engine.unwrap_or(recorded);
        // The engine says what is wrong with a file that cannot be read.
        let kind = engine_of(&program.file, Some(asked)).unwrap_or(asked);
        let swi = installation(kind, &program.packs)?;
        let spawned = spawn(&program.executable, ["engine"], Stdio::inherit());
        let timeout = match program.max_time_ms {
            0 => None,
            ms => Some(Duration::from_millis(ms) + SILENCE_TIMEOUT),
        };
        let role = Role::Agent { name: agent.to_owned(), epoch: 1, first: true };
        let (time_ms, memory_bytes) = (program.max_time_ms, program.max_memory);
        let mut start = Start {
            space: program.space.clone(),
            at: version,
            limits: Limits { time_ms, memory_bytes, inferences: 0 },
            copy_after: COPY_AFTER,
            swi,
            ..plain_start(role, "replay", &program.file, &program.modules)
        };
        start.sandbox.read.clone_from(&program.readable);
        let mut engine = Self {
            process: Process::start(spawned, start, timeout)?,
            declared: BTreeSet::new(),
            records: false,
            filter: Filter::default(),
            whole_hash: program_text(&program.file).ok().map(|text| identity(&text, Some(kind))),
            pending: Writer::new(),
            has_old_invariants: false,
            batches: 0,
            is_idle: false,
            imported: Imported::default(),
            keys: program.subjects.as_ref().map_or_else(KeyRing::missing, |it| it.keys.clone()),
        };
        let heads = engine.load(program, modules, kb, version)?;
        engine.filter = Filter::of_heads(agent, &heads, kind == EngineKind::Swi);
        // Every fresh engine handles this first.
        let mut outside = |key: &[u8]| Err(no_outside(key));
        engine.handle((version, 0), vec![Trigger::Engine], kb, modules, &mut outside)?;
        Ok(engine)
    }

    /// Whether the program asks for a record of all that it sends.
    pub(super) fn records(&self) -> bool {
        self.records
    }

    /// Whether the program reads or writes the facts of a predicate.
    pub(super) fn declares(&self, predicate: &Indicator) -> bool {
        self.declared.contains(predicate)
    }

    /// Whether one of the engine's modules has another text now, or an agent that it imports has other exports.
    pub(super) fn has_other_modules(&self, modules: &Modules) -> bool {
        let published = |name: &str| modules.get(name).map_or(0, |(index, _)| index);
        self.imported.modules.iter().any(|(name, loaded)| published(name) != *loaded)
            || self
                .imported
                .agents
                .iter()
                .any(|(of, loaded)| modules.remote.get(of) != loaded.as_ref())
    }

    /// Adds a change to those that are sent with the next triggers.
    pub(super) fn add_change(&mut self, change: &Change) {
        self.has_old_invariants |= change.predicates().any(|of| &*of.name == STORED);
        let declared = &self.declared;
        change.write_for(&mut self.pending, |predicate| declared.contains(predicate));
    }

    /// Returns the heads of the program's handlers.
    fn load(
        &mut self,
        program: &Program,
        modules: &Modules,
        kb: &Kb,
        version: u64,
    ) -> Result<Vec<Vec<u8>>, EngineFailure> {
        // The engine asks for each frame of facts after the first.
        let mut facts = VecDeque::new();
        let ended = self.process.load(|process, frame| match frame {
            FromEngine::Wants { predicates } => {
                self.declared =
                    predicates.iter().map(|d| Indicator::new(&d.name, d.arity)).collect();
                Ok(())
            }
            FromEngine::Pull { .. } => {
                if facts.is_empty() {
                    facts = all_facts(kb, &self.declared);
                }
                let effects = facts.pop_front().unwrap_or_default();
                process.send(&frame_of(effects, version, !facts.is_empty()))
            }
            other => self.imported.answer(process, other, (modules, Some(program)), version),
        });
        match ended? {
            Loading::Loaded(loaded) => {
                let is_known =
                    |path: &Path| path == program.file || path.starts_with(&program.modules);
                self.whole_hash
                    .take_if(|_| !loaded.files.iter().all(|it| is_known(it.path.as_ref())));
                self.records = loaded.records;
                Ok(loaded.handlers)
            }
            Loading::Failed { mut problems, .. } => {
                for problem in &mut problems {
                    problem.file = offline::without(&problem.file, &[program.modules.as_path()]);
                }
                Err(EngineFailure::Program(problems))
            }
            Loading::Halted { .. } => {
                Err(EngineFailure::Died("called halt while loading the program".to_owned()))
            }
        }
    }

    /// Has the program handle triggers, at a version of the facts and a time.
    pub(super) fn handle(
        &mut self,
        (version, time): (u64, u64),
        items: Vec<Trigger>,
        kb: &Kb,
        modules: &Modules,
        outside: Outside<'_>,
    ) -> Result<Handled, EngineFailure> {
        while !self.is_idle {
            self.run(version, (kb, modules), outside)?;
        }
        self.is_idle = false;
        self.batches += 1;
        let sequence = std::mem::take(&mut self.pending).into_vec();
        let changes = Changes { time, sequence, ..offline::no_changes(version) };
        let (batch, watched) = (self.batches, Vec::new());
        self.process.send(&ToEngine::Triggers {
            batch,
            changes,
            items,
            watched,
            is_fixed: true,
            locates: false,
        })?;
        self.run(version, (kb, modules), outside)
    }

    /// Takes the engine's frames until it asks for triggers, or has to be replaced.
    fn run(
        &mut self,
        version: u64,
        (kb, modules): (&Kb, &Modules),
        outside: Outside<'_>,
    ) -> Result<Handled, EngineFailure> {
        let mut handled = Handled { would: NewRun::default(), own: Vec::new(), is_over: false };
        let ended = self.process.idle(|process, frame| {
            match frame {
                FromEngine::Renew { .. } => return Err(Stop::<(), EngineFailure>::Early(())),
                FromEngine::Halted { status, .. } => {
                    handled.would.notes.push(format!("the program called halt({status})"));
                    return Err(Stop::Early(()));
                }
                FromEngine::Propose { proposal, run, draft, effects, .. } => {
                    let draft = Draft::read(&Bytes::from(draft));
                    let draft = draft.map_err(|e| EngineFailure::Frame(e.to_string()))?;
                    draft.ops.iter().for_each(|op| handled.would.add(op, kb));
                    handled.add_run(&run, effects);
                    // The program sees its writes as committed, but the facts stay those of the log.
                    let (outcome, changes) =
                        (Outcome::Committed { index: version }, offline::no_changes(version));
                    process.send(&ToEngine::Outcome { proposal, outcome, changes })?;
                }
                FromEngine::Effects { run, effects } => handled.add_run(&run, effects),
                FromEngine::Ask { ask: Ask::Outside { key, .. } } => {
                    process.send(&reply(outside(&key)))?
                }
                FromEngine::Ask { ask: Ask::SubjectKeys { ids } } => {
                    let keys = self.keys.only(ids.into_iter().map(KeyId));
                    process.send(&reply(Ok(Term::string(keys.to_text()))))?
                }
                other => self.imported.answer(process, other, (modules, None), version)?,
            }
            Ok(())
        });
        match ended {
            Ok(()) => self.is_idle = true,
            Err(Stop::Early(())) => handled.is_over = true,
            Err(Stop::Failed(why)) => return Err(why),
        }
        Ok(handled)
    }
}

impl Imported {
    /// Answers a frame as far as that is possible without a node. Modules can be loaded only together with the program.
    fn answer(
        &mut self,
        process: &mut Process,
        frame: FromEngine,
        (modules, program): (&Modules, Option<&Program>),
        version: u64,
    ) -> Result<(), EngineFailure> {
        if let FromEngine::Ask { ask: Ask::Module { name } } = &frame {
            let published = modules.get(name).map_or(0, |(index, _)| index);
            self.modules.insert(name.clone(), published);
        }
        if let FromEngine::Ask { ask: Ask::Imports { agent } } = &frame {
            let known =
                self.agents.entry(agent.clone()).or_insert(modules.remote.get(agent).cloned());
            return process.send(&reply(Ok(indicator_list(known.as_deref().unwrap_or_default()))));
        }
        match offline::answer(process, frame, version, |name| module(modules, program, name))? {
            None => Ok(()),
            Some(other) => {
                Err(EngineFailure::Frame(format!("unexpected frame {}", other.variant())))
            }
        }
    }
}

/// Returns all facts of the declared predicates as one change, in parts that each fit into a frame.
fn all_facts(kb: &Kb, declared: &BTreeSet<Indicator>) -> VecDeque<Vec<(u32, Changed)>> {
    let (mut parts, mut effects, mut bytes) = (VecDeque::new(), Vec::new(), 0);
    for (predicate, facts) in kb.predicates().filter(|(name, _)| declared.contains(*name)) {
        for (order, fact) in facts.facts_after(None) {
            bytes += fact.bytes.len();
            let (predicate, fact) = (predicate.clone(), fact.bytes.clone());
            let n = u32::try_from(effects.len()).unwrap_or(u32::MAX);
            effects.push((n, Changed::Asserted { predicate, order, fact }));
            if bytes > MAX_FACTS_BYTES {
                parts.push_back(std::mem::take(&mut effects));
                bytes = 0;
            }
        }
    }
    parts.push_back(effects);
    parts
}

/// Returns the frame with one such part. The replica gets its version with the last.
fn frame_of(effects: Vec<(u32, Changed)>, version: u64, more: bool) -> ToEngine {
    let mut w = Writer::new();
    Change { index: version.max(1), by: String::new(), is_by_agent: false, effects, time: 0 }
        .write(&mut w);
    let none = offline::no_changes(if more { 0 } else { version });
    ToEngine::Changes { changes: Changes { more, time: 0, sequence: w.into_vec(), ..none } }
}

impl Handled {
    fn add_run(&mut self, run: &Run, effects: Vec<Effect>) {
        if let Run::Batch { failed, .. } = run {
            let note = |f: &Failed| {
                format!("the handler of trigger {} did not succeed: {}", f.item + 1, f.text)
            };
            self.would.notes.extend(failed.iter().map(note));
        }
        for effect in effects {
            if let Effect::Unrecorded { what } = &effect {
                self.would.unrecorded.push(what.clone());
            }
            if let Some(term) = effect.sent_term() {
                let unrecorded = || Term::atom(UNRECORDED).encode().unwrap_or_default();
                self.would.sent.push(Line::sent(&term.unwrap_or_else(unrecorded)));
            }
            self.own.extend(Some(effect).filter(Effect::is_of_agent));
        }
    }
}

/// Writes a module's text to a file that the engine may read, and returns the path.
fn module(modules: &Modules, program: Option<&Program>, name: &str) -> Result<Term, Term> {
    let gone = || existence_error("module", Term::atom(name));
    let ((_, text), program) = modules.get(name).zip(program).ok_or_else(gone)?;
    let path = write_files(&program.modules, name, text).map_err(|_| gone())?;
    Ok(Term::string(&*path.to_string_lossy()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_sent_to_a_multicast_group_is_compared() {
        let mut handled = Handled { would: NewRun::default(), own: Vec::new(), is_over: false };
        let (scope, term) = ("g".to_owned(), Term::atom("a").encode().unwrap());
        let run =
            Run::Batch { batch: 1, first: 0, done: 1, failed: Vec::new(), skipped: Vec::new() };
        handled.add_run(&run, vec![Effect::UdpSend { scope, term, cause: None }]);
        let sent = Term::structure("udp_send", ["g", "a"].map(Term::atom)).encode().unwrap();
        assert_eq!(handled.would.sent, [Line::sent(&sent)]);
    }
}
