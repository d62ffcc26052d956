//! Solves goals on a past state. An engine answers them with a program that declares all predicates of the state.
//! Nothing can be written.

use super::no_module;
use crate::plain_start;
use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::{fs, io};
use synod_agent_core::goals::halted;
use synod_api::hex::hex;
use synod_api::{Code, EngineKind, ErrorBody, GoalEvent, error};
use synod_core::apply::State;
use synod_core::kb::{Indicator, ORDERED};
use synod_core::log::Position;
use synod_core::snapshot::{Meta, SnapshotError, Writer};
use synod_core::subject::{Declared, KeyId, Subjects};
use synod_engine_client::blocking::{EngineFailure, Process};
use synod_engine_client::engine::sealed::sealed_facts;
use synod_engine_client::exchange::{Chunk, Loading, Stop};
use synod_engine_client::goal::frames::{answer_of, problems, reply};
use synod_programs::annotations::is_annotation_of_work;
use synod_programs::choice::installation;
use synod_prolog::frame::{
    self, Ask, End, FromEngine, GoalContext, GoalKind, GoalText, Member, Role, Start, ToEngine,
};
use synod_store::{FsDisk, folder};
use synod_term::Term;
use synod_term::text::{self, WriteOptions};

/// The name of the engine's agent, node and space.
const NAME: &str = "replay";
/// The goal's number. There is one at a time.
const ID: u64 = 1;
/// The section of all chunks of the base.
const SECTION: u64 = 0;
/// Library predicates that goals may use, unless there are facts of the same name and arity.
const LIBRARY: &[(&str, &[(&str, u32)])] = &[
    (
        "lists",
        &[
            ("append", 3),
            ("foldl", 4),
            ("foldl", 5),
            ("length", 2),
            ("maplist", 2),
            ("maplist", 3),
            ("maplist", 4),
            ("maplist", 5),
            ("member", 2),
            ("memberchk", 2),
            ("nth0", 3),
            ("nth1", 3),
            ("reverse", 2),
            ("select", 3),
            ("sum_list", 2),
            ("list_max", 2),
            ("list_min", 2),
        ],
    ),
    ("between", &[("between", 3), ("numlist", 3)]),
];

/// Limits of a goal.
#[derive(Clone, Copy, Debug, Default)]
pub struct Limits {
    /// Milliseconds; 0 is no limit.
    pub time_ms: u64,
    /// Answers; `None` is no limit.
    pub answers: Option<u64>,
}

/// Why a goal cannot be answered.
#[derive(Debug, thiserror::Error)]
pub enum PastGoalError {
    /// A file for the engine cannot be written.
    #[error("{}: {}", .0.display(), .1)]
    Io(PathBuf, io::Error),
    /// The facts cannot be written for the engine.
    #[error(transparent)]
    Base(#[from] SnapshotError),
    /// The folder cannot be used.
    #[error(transparent)]
    Folder(#[from] folder::FolderError),
    /// The engine cannot start or go on.
    #[error(transparent)]
    Engine(#[from] EngineFailure),
    /// The goal, or the name of a predicate, is at fault.
    #[error(transparent)]
    Told(ErrorBody),
}

/// An engine with the facts of a state. Dropping it ends the process and removes its files.
#[derive(Debug)]
pub struct PastEngine {
    engine: Process,
    index: u64,
    limits: Limits,
    answered: u64,
    events: VecDeque<GoalEvent>,
    /// The subjects of the space, if their keys are known.
    subjects: Option<Arc<Subjects>>,
    /// Removed when dropped, after the process has ended.
    _files: Files,
}

impl PastEngine {
    /// Starts an engine, which is `executable` with the argument `engine`, and loads the state's facts. What they say of
    /// subjects is read with these keys.
    pub fn start(
        executable: &Path,
        kind: EngineKind,
        mut state: State,
        subjects: Option<Arc<Subjects>>,
        limits: Limits,
    ) -> Result<Self, PastGoalError> {
        let swi = installation(kind, &[]).map_err(EngineFailure::from)?;
        let files = Files::create()?;
        let program = files.0.join("replay.pl");
        fs::write(&program, program_of(&state, kind))
            .map_err(|e| PastGoalError::Io(program.clone(), e))?;
        let index = state.index();
        let declared = Declared::of(state.kb());
        let base = files.0.join(write_base(&files.0, &mut state)?);
        // The engine maps a copy of its own.
        drop(state);
        let spawned = synod_prolog::spawn(executable, ["engine"], Stdio::inherit());
        let role = Role::Side { agent: NAME.to_owned(), lasting: false };
        let start = Start {
            base: Some(base.to_string_lossy().into_owned()),
            at: index,
            swi,
            limits: frame::Limits { time_ms: limits.time_ms, memory_bytes: 0, inferences: 0 },
            subjects: Some(sealed_facts(&declared, 0)),
            ..plain_start(role, NAME, &program, &files.0.join("modules"))
        };
        let mut engine = Process::start(spawned, start, None)?;
        let found =
            match engine.load(|engine, frame| answer(engine, frame, index, subjects.as_deref()))? {
                Loading::Loaded(_) => {
                    let events = VecDeque::new();
                    return Ok(Self {
                        engine,
                        index,
                        limits,
                        answered: 0,
                        events,
                        subjects,
                        _files: files,
                    });
                }
                Loading::Failed { problems: found, .. }
                | Loading::Halted { warnings: found, .. } => problems(found),
            };
        let first = found.first().map_or("no reason was given", |first| &first.text);
        let text = format!("the facts cannot be declared in one program: {first}");
        Err(PastGoalError::Told(error(Code::Program, text)))
    }

    /// Starts a goal.
    pub fn ask(&mut self, goal: &str) -> Result<(), PastGoalError> {
        self.answered = 0;
        let goal = GoalText::Text { text: goal.to_owned() };
        let (kind, chunk, context) = (GoalKind::Query, 1, GoalContext::at(self.index));
        let frame = ToEngine::alone(Member { id: ID, goal, kind, chunk, context });
        Ok(self.engine.send(&frame)?)
    }

    /// Returns the next event of the goal; blocks. `End` or an error is the last one.
    pub fn next_event(&mut self) -> Result<GoalEvent, PastGoalError> {
        loop {
            if let Some(event) = self.events.pop_front() {
                return Ok(event);
            }
            let chunk = self.engine.chunk(|engine, frame| match frame {
                FromEngine::Halted { status, .. } => Err(Stop::<i64, EngineFailure>::Early(status)),
                frame => Ok(answer(engine, frame, self.index, self.subjects.as_deref())?),
            });
            match chunk {
                Ok(chunk) => self.add_answers(chunk)?,
                Err(Stop::Early(status)) => return Ok(GoalEvent::Error(halted(status))),
                Err(Stop::Failed(why)) => return Err(why.into()),
            }
        }
    }

    fn add_answers(&mut self, Chunk { answers, end, output }: Chunk) -> Result<(), EngineFailure> {
        if !output.is_empty() {
            let text = String::from_utf8_lossy(&output).into_owned();
            self.events.push_back(GoalEvent::Output { text });
        }
        let most = self.limits.answers.unwrap_or(u64::MAX);
        let mut is_cut = false;
        for answer in answers {
            is_cut = self.answered >= most;
            if is_cut {
                break;
            }
            self.answered += 1;
            self.events.push_back(GoalEvent::Answer(answer_of(answer)));
        }
        let ended = |more| GoalEvent::End {
            succeeded: self.answered > 0,
            more,
            index: self.index,
            stale_ms: None,
            agent_behind: false,
            has_written: false,
        };
        let event = match end {
            End::More if self.answered >= most => {
                self.engine.send(&ToEngine::Stop { id: ID })?;
                ended(true)
            }
            End::More => return self.engine.send(&ToEngine::More { id: ID, chunk: 1 }),
            End::Running => return Ok(()),
            End::Done | End::False => ended(is_cut),
            End::Syntax { problems: found } => {
                let problems = problems(found);
                let first = problems.first().map_or("the goal cannot be read", |first| &first.text);
                let body = error(Code::Syntax, first);
                GoalEvent::Error(ErrorBody { problems, ..body })
            }
            End::Error { text, .. } => GoalEvent::Error(error(Code::Threw, text)),
            End::Halted { status } => GoalEvent::Error(halted(status)),
        };
        self.events.push_back(event);
        Ok(())
    }
}

/// Answers a frame as a node would whose space stays at `index`.
fn answer(
    engine: &mut Process,
    frame: FromEngine,
    index: u64,
    subjects: Option<&Subjects>,
) -> Result<(), EngineFailure> {
    match (frame, subjects) {
        (FromEngine::Ask { ask: Ask::SubjectKeys { ids } }, Some(subjects)) => {
            let keys = subjects.keys.only(ids.into_iter().map(KeyId)).to_text();
            engine.send(&reply(Ok(Term::string(keys))))
        }
        (frame, _) => super::answer(engine, frame, index, no_module).map(drop),
    }
}

/// A temporary folder that only this user can read. Dropping it removes the folder.
#[derive(Debug)]
pub struct Files(PathBuf);

impl Files {
    /// Creates a folder under a random name.
    pub fn create() -> Result<Self, folder::FolderError> {
        let path = std::env::temp_dir().join(format!("synod-{}", hex(&folder::random()?)));
        folder::make(&path)?;
        Ok(Self(path))
    }

    /// Returns the folder's path.
    pub fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for Files {
    fn drop(&mut self) {
        // What is left is removed by the system in time.
        drop(fs::remove_dir_all(&self.0));
    }
}

/// Writes a state as the base of an engine. Returns the file's path in the folder.
fn write_base(folder: &Path, state: &mut State) -> Result<PathBuf, SnapshotError> {
    let (index, chain) = (state.index(), state.chain());
    let (at, members) = (Position::default(), bytes::Bytes::new());
    let meta = Meta { space: [0; 32], index, chain, at, members };
    let mut writer = Writer::create(&FsDisk::new(folder), Path::new(""), &meta)?;
    state.begin_snapshot();
    while let Some(item) = state.next_snapshot_item() {
        writer.chunk(SECTION, &item)?;
    }
    writer.finish()
}

/// Returns a program that declares all predicates of a state.
fn program_of(state: &State, kind: EngineKind) -> String {
    let mut program = String::from(":- use_module(library(synod)).\n");
    let mut directive = |goal: Term| {
        program.push_str(":- ");
        text::write(&goal, &mut program, WriteOptions::CANONICAL);
        program.push_str(".\n");
    };
    let indicator = |name: &str, arity: u32| {
        Term::structure("/", [Term::atom(name), Term::integer(u64::from(arity))])
    };
    for (known, predicate) in state.kb().predicates().filter(|(of, _)| !is_annotation_of_work(of)) {
        let keys = predicate.declared().iter();
        let declared = keys.fold(indicator(&known.name, known.arity), |of, key| {
            let kind = if *key > ORDERED { "ordered" } else { "key" };
            let key = Term::structure(kind, [Term::integer(key % ORDERED)]);
            Term::structure("+", [of, key])
        });
        directive(Term::structure("replicated", [declared]));
    }
    // SWI-Prolog loads them when they are called.
    for (library, exports) in LIBRARY.iter().filter(|_| kind == EngineKind::Scryer) {
        let is_free =
            |&&(name, arity): &&_| state.kb().predicate(&Indicator::new(name, arity)).is_none();
        let exports = exports.iter().filter(is_free).map(|&(name, arity)| indicator(name, arity));
        let library = Term::structure("library", [Term::atom(*library)]);
        directive(Term::structure("use_module", [library, Term::list(exports.collect())]));
    }
    program
}
