//! Starts an engine and waits until it has loaded its program.

use super::ask;
use super::autostart::DEFINITION_FILE;
use super::commit::resource_error;
use super::context::{AgentHandle, Context};
use super::definition::Definition;
use super::engine::{Engine, EngineError};
use crate::frames::problems;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use synod_api::{ErrorBody, Problem, error};
use synod_core::command::{Declaration, Mode};
use synod_core::kb::Indicator;
use synod_prolog::frame::{self, FromEngine, Outcome, Role, Start, ToEngine};
use synod_space::{NotProposed, Space};
use tokio::time::{sleep, timeout};

/// How long loading may take beyond the program's own time limit.
const LOAD_TIMEOUT: Duration = Duration::from_secs(30);
/// Delay before an engine's base is written again, after that has failed.
const BASE_RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// Bytes of a program's file, at most.
const MAX_PROGRAM_BYTES: u64 = 16 << 20;
/// Engines started for one load, at most. One that starts slowly can fall too far behind the space, and the program may
/// be saved while it is loaded.
const MAX_ATTEMPTS: usize = 3;
/// How long a changed program must have been left alone before an engine takes it without being asked to. Whoever saves
/// or copies a file may be in the middle of it, and half a program passes events over.
const SAVE_TIME: Duration = Duration::from_millis(500);

/// What a program declares.
#[derive(Clone, Debug)]
pub(super) struct Loaded {
    pub(super) declared: Vec<Declaration>,
    pub(super) mode: Mode,
    /// Whether the log is to record all that the agent handles and sends.
    pub(super) records: bool,
    /// Whether an event becomes a letter if its handler throws or fails.
    pub(super) letters: bool,
    /// Whether the program may have a clause for ordered datagrams.
    pub(super) datagrams: bool,
    /// The facts and events whose arguments name subjects.
    pub(super) subjects: Vec<frame::Declaration>,
    /// BLAKE3 of the program's text.
    pub(super) program: [u8; 32],
    pub(super) warnings: Vec<Problem>,
}

impl Loaded {
    /// Whether the claim of another program also describes this one.
    pub(super) fn is_same_as(&self, claimed: &Self) -> bool {
        (self.program, self.mode, &self.declared)
            == (claimed.program, claimed.mode, &claimed.declared)
    }
}

/// Why no engine has loaded the program.
#[derive(Debug, thiserror::Error)]
pub(super) enum LoadError {
    /// The program is wrong.
    #[error("{}", first_of(.0))]
    Program(Vec<Problem>),
    /// The program's file cannot be read.
    #[error("{}: {why}", path.display())]
    File { path: PathBuf, why: io::Error },
    /// No process can be started.
    #[error("an engine cannot be started: {0}; `ulimit -a` shows what this user may have")]
    Spawn(io::Error),
    /// The program's file was written to whenever an engine had loaded it.
    #[error("{} changes while it is loaded: reload it when it is saved", .0.display())]
    Changing(PathBuf),
    /// There is no snapshot of the facts that it could start from.
    #[error("no engine can be started, for the facts that it begins with cannot be written: {0}")]
    NoBase(String),
    /// The program is done: its directives have called halt(0).
    #[error("the program calls halt while it is loaded")]
    Halted,
    /// The engine ended while it loaded.
    #[error("the engine {0} while it loaded the program")]
    Died(String),
    /// It took too long.
    #[error(
        "the program was not loaded within {0:?}: raise --max-time if that is how long it takes"
    )]
    TooSlow(Duration),
    /// The claim of the agent was refused.
    #[error("the agent cannot be claimed: {0}")]
    NotClaimed(String),
    /// There is no quorum that could accept the claim.
    #[error("the agent cannot be claimed: {}", NotProposed::NoQuorum)]
    NoQuorum,
}

impl LoadError {
    pub(super) fn body(&self) -> ErrorBody {
        let (code, problems) = match self {
            Self::Program(problems) => ("program", problems.clone()),
            Self::File { .. } => ("not_found", Vec::new()),
            Self::Spawn(_) | Self::NoBase(_) | Self::Halted | Self::Died(_) | Self::TooSlow(_) => {
                ("engine", Vec::new())
            }
            Self::Changing(_) => ("program", Vec::new()),
            Self::NotClaimed(_) => ("not_claimed", Vec::new()),
            Self::NoQuorum => ("no_quorum", Vec::new()),
        };
        ErrorBody { problems, ..error(code, self.to_string()) }
    }
}

fn first_of(problems: &[Problem]) -> String {
    match problems.iter().find(|problem| problem.severity == "error") {
        Some(p) if p.line > 0 => format!("{}:{}:{}: {}", p.file, p.line, p.column, p.text),
        Some(problem) => format!("{}: {}", problem.file, problem.text),
        None => "the program cannot be loaded".to_owned(),
    }
}

impl Context {
    /// Starts an engine of an agent, and waits until it has loaded the program. `known` is the hash of the program that
    /// ran before, if nobody has asked for a new one.
    pub(super) async fn load(
        self: &Arc<Self>,
        definition: &Definition,
        space: &Space,
        handle: &AgentHandle,
        epoch: u64,
        known: Option<[u8; 32]>,
    ) -> Result<(Engine, Loaded), LoadError> {
        let name = definition.name.clone();
        let has_autostart = self.folder_of(&name).join(DEFINITION_FILE).exists();
        let role = Role::Agent { name, epoch, first: false };
        loop {
            match self.load_as(definition, space, handle, role.clone(), known).await {
                // An agent that starts with the node runs as soon as the disk has room.
                Err(LoadError::NoBase(_)) if has_autostart && !self.is_stopping() => {
                    sleep(BASE_RETRY_INTERVAL).await;
                }
                loaded => return loaded,
            }
        }
    }

    /// Starts an engine in a role, and waits until it has loaded the program.
    pub(super) async fn load_as(
        self: &Arc<Self>,
        definition: &Definition,
        space: &Space,
        handle: &AgentHandle,
        role: Role,
        known: Option<[u8; 32]>,
    ) -> Result<(Engine, Loaded), LoadError> {
        // The sandbox lets a program read only folders that are there when it starts. Without it, blobs cannot be read.
        drop(std::fs::create_dir_all(self.blobs_of(space)));
        let is_agent = matches!(role, Role::Agent { .. });
        let mut attempts = 0;
        loop {
            attempts += 1;
            let program = saved_hash(&definition.program, known).await?;
            let base = space.base_snapshot().await.map_err(LoadError::NoBase)?;
            let at = space.feed().applied();
            let start = definition.start(role.clone(), self, space, base.as_deref(), at);
            let loaded = self.load_once(definition, space, handle, start, program, None).await;
            // The engine has read the file after this node did.
            if hash_of(&definition.program).await? != program {
                if attempts < MAX_ATTEMPTS {
                    continue;
                }
                return Err(LoadError::Changing(definition.program.clone()));
            }
            match loaded {
                Err(LoadFailure::Behind) if attempts < MAX_ATTEMPTS => {}
                Err(LoadFailure::Behind) => {
                    let why = "could not follow the space, which changes too fast,";
                    return Err(LoadError::Died(why.to_owned()));
                }
                Err(LoadFailure::Other(e)) => return Err(e),
                // Its replica has to know what is sealed.
                Ok((_, loaded))
                    if is_agent && self.declare_subjects(space, &loaded.subjects).await? =>
                {
                    attempts = 0;
                }
                Ok(loaded) => return Ok(loaded),
            }
        }
    }

    /// Starts an engine for goals on the facts in `base`, which are those of `index`.
    pub(super) async fn load_past(
        self: &Arc<Self>,
        handle: &AgentHandle,
        base: &Path,
        index: u64,
    ) -> Result<Engine, LoadError> {
        let (definition, space) = (&handle.definition, &handle.space);
        let role = Role::Side { agent: definition.name.clone(), lasting: false };
        let start = definition.start(role, self, space, Some(base), index);
        let at = Some(index);
        match self.load_once(definition, space, handle, start, [0; 32], at).await {
            Ok((engine, _)) => Ok(engine),
            Err(LoadFailure::Other(e)) => Err(e),
            // The version of a past engine is fixed.
            Err(LoadFailure::Behind) => Err(LoadError::Died("fell behind".to_owned())),
        }
    }

    async fn load_once(
        self: &Arc<Self>,
        definition: &Definition,
        space: &Space,
        handle: &AgentHandle,
        start: Start,
        program: [u8; 32],
        fixed_version: Option<u64>,
    ) -> Result<(Engine, Loaded), LoadFailure> {
        let begins_at = match start.role {
            Role::Agent { .. } => handle.status.next_index(),
            Role::Side { .. } | Role::Check => 0,
        };
        let engine = Engine::start(&self.template, space.clone(), &handle.log, start).await;
        let mut engine = engine.map_err(|e| LoadFailure::Other(LoadError::Spawn(e)))?;
        fixed_version.iter().for_each(|version| engine.fix_version(*version));
        engine.begins_at = begins_at;
        let limit = Duration::from_millis(definition.options.max_time_ms) + LOAD_TIMEOUT;
        let exchange = async {
            loop {
                match engine.receive().await? {
                    FromEngine::Pull { since } => engine.answer_pull(since).await?,
                    FromEngine::Loaded {
                        declared,
                        mode,
                        records,
                        letters,
                        datagrams,
                        subjects,
                        events,
                        exports,
                        warnings,
                        output,
                    } => {
                        handle.status.set_events(events);
                        handle.status.set_exports(exports);
                        handle.log.output(&output);
                        engine.set_declared(&declared);
                        let declared = declared.into_iter().map(declaration).collect();
                        let (mode, warnings) = (mode_of(mode), problems(warnings));
                        return Ok(Ok(Loaded {
                            declared,
                            mode,
                            records,
                            letters,
                            datagrams,
                            subjects,
                            program,
                            warnings,
                        }));
                    }
                    FromEngine::NotLoaded { problems: found, output } => {
                        handle.log.output(&output);
                        handle.log.end_line();
                        return Ok(Err(LoadError::Program(problems(found))));
                    }
                    FromEngine::Propose { proposal, .. } => {
                        let why = "a program may not write while it is loaded: use on(start)";
                        let outcome = Outcome::Refused { error: resource_error(why) };
                        let changes = engine.changes()?;
                        engine.send(&ToEngine::Outcome { proposal, outcome, changes }).await?;
                    }
                    FromEngine::Effects { effects, .. } => handle.log_output(effects),
                    FromEngine::Halted { status: 0 } => return Ok(Err(LoadError::Halted)),
                    FromEngine::Halted { status } => {
                        return Ok(Err(LoadError::Died(format!("called halt({status})"))));
                    }
                    frame => {
                        ask::answer(self, space, &definition.name, &mut engine, frame).await?;
                    }
                }
            }
        };
        match timeout(limit, exchange).await {
            Err(_) => Err(LoadFailure::Other(LoadError::TooSlow(limit))),
            Ok(Err(EngineError::Behind)) => Err(LoadFailure::Behind),
            Ok(Err(EngineError::Dead(death))) => {
                Err(LoadFailure::Other(LoadError::Died(death.to_string())))
            }
            Ok(Ok(Err(e))) => Err(LoadFailure::Other(e)),
            Ok(Ok(Ok(loaded))) => Ok((engine, loaded)),
        }
    }
}

/// Returns the hash of a program's text. If it is not the known one, waits while the file may still be being saved.
async fn saved_hash(path: &Path, known: Option<[u8; 32]>) -> Result<[u8; 32], LoadError> {
    loop {
        let hash = hash_of(path).await?;
        let modified = tokio::fs::metadata(path).await.and_then(|file| file.modified());
        // A time in the future says nothing.
        let age = modified.ok().and_then(|modified| modified.elapsed().ok()).unwrap_or(SAVE_TIME);
        if known.is_none_or(|known| known == hash) || age >= SAVE_TIME {
            return Ok(hash);
        }
        sleep(SAVE_TIME - age).await;
    }
}

/// Returns the hash of a program's text.
async fn hash_of(path: &Path) -> Result<[u8; 32], LoadError> {
    let path = path.to_path_buf();
    let read = tokio::task::spawn_blocking(move || program_text(&path)).await;
    let gone = |_| LoadError::Died("was given up".to_owned());
    Ok(*blake3::hash(read.map_err(gone)??.as_bytes()).as_bytes())
}

/// Reads a program's text.
pub(super) fn program_text(path: &Path) -> Result<String, LoadError> {
    let failed = |why| LoadError::File { path: path.to_path_buf(), why };
    let refused = |why: String| failed(io::Error::new(io::ErrorKind::InvalidInput, why));
    // Opening a named pipe would wait for its writer.
    let metadata = std::fs::metadata(path).map_err(failed)?;
    if !metadata.is_file() {
        return Err(refused("it is no file".to_owned()));
    }
    let mut text = Vec::new();
    let file = std::fs::File::open(path).map_err(failed)?;
    file.take(MAX_PROGRAM_BYTES + 1).read_to_end(&mut text).map_err(failed)?;
    if text.len() as u64 > MAX_PROGRAM_BYTES {
        let bound = MAX_PROGRAM_BYTES >> 20;
        return Err(refused(format!("a program has {bound} MiB at most; put data into facts")));
    }
    String::from_utf8(text).map_err(|e| {
        let (at, text) = (e.utf8_error().valid_up_to(), e.into_bytes());
        let line = text.iter().take(at).filter(|byte| **byte == b'\n').count() + 1;
        refused(format!("it is not UTF-8: byte {at}, in line {line}; save it as UTF-8"))
    })
}

enum LoadFailure {
    Behind,
    Other(LoadError),
}

fn declaration(declared: frame::Declaration) -> Declaration {
    let predicate = Indicator::new(&declared.name, declared.arity);
    Declaration { predicate, keys: declared.keys }
}

fn mode_of(mode: frame::Mode) -> Mode {
    match mode {
        frame::Mode::One => Mode::One,
        frame::Mode::Each => Mode::Each,
    }
}
