//! What a node knows of a program without running it.
//!
//! A program is more than its text: it has a hash that includes its engine, versions in its space, columns and migrations,
//! and needs that a node must grant. Every other crate of the agents asks such questions, so they are answered here once,
//! from a text, a state, or what an engine has reported ([`Loaded`]). Nothing here starts an engine or knows which agents
//! run. The caller decides what follows from an answer.

pub mod alias;
pub mod annotations;
pub mod choice;
pub mod columns;
pub mod definition;
pub mod deployment;
pub mod dialects;
pub mod errors;
pub mod file_names;
pub mod modules;
pub mod needs;
pub mod notes;
pub mod outside_answers;
pub mod rebuilder;
pub mod rebuilt;
pub mod schema;
pub mod shapes;
pub mod sources;
pub mod versions;

use crate::file_names::as_original;
pub use alias::is_of_rebuild;
use std::collections::BTreeMap;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use synod_agent_core::Program;
use synod_agent_core::agenda::in_flight::Head;
use synod_agent_core::filter::Filter;
use synod_api::{Code, ErrorBody, Problem, error};
use synod_core::command::{Declaration, Layout, Mode};
use synod_core::migration::Migration;
use synod_prolog::lint::digests;
use synod_prolog::reading::Reading;
use synod_prolog::{NoSwi, decoded_source, frame, source_text};
use synod_space::NotProposed;

/// Bytes of a program's file, at most.
const MAX_PROGRAM_BYTES: u64 = 16 << 20;

/// The warning about a rebuild that drops all restrictions of its agent.
pub const NO_EXPORTS: &str = "the program no longer has exported/1, so members and token holders can now call all of its \
     predicates";

/// What a program declares.
#[derive(Clone, Debug)]
pub struct Loaded {
    /// Its replicated predicates, with their keys.
    pub declared: Vec<Declaration>,
    /// As encoded facts without an owner.
    pub invariants: Arc<[Vec<u8>]>,
    /// Its rules for facts of an earlier shape.
    pub migrations: Vec<Migration>,
    /// The digests of the rules of its migrations, in their order. An engine for goals reports no files, and so has none.
    pub rules: Vec<Vec<digests::Defined>>,
    /// Its predicates with named columns.
    pub columns: columns::Columns,
    /// The permissions that it needs of a node.
    pub needs: needs::Needs,
    /// Whether one node runs it, or each.
    pub mode: Mode,
    /// Its partitions, without the hash of its files.
    pub layout: Layout,
    /// Whether the log is to record all that the agent handles and sends.
    pub records: bool,
    /// Whether an event also becomes a letter if its handler only fails.
    pub letters: bool,
    /// Whether the program may have a clause for ordered datagrams.
    pub datagrams: bool,
    /// Whether a clause of `on/1` names `datagram/2`.
    pub names_datagram: bool,
    /// Whether its engine tells spellings apart.
    pub has_spellings: bool,
    /// How it reads stored terms.
    pub reading: Reading,
    /// The space's modules that it has loaded, each with an index at which its text was current.
    pub modules: BTreeMap<String, u64>,
    /// The texts of these modules.
    pub module_texts: Vec<Arc<str>>,
    /// The facts and events whose arguments name subjects.
    pub subjects: Vec<frame::Declaration>,
    /// The events that the program has clauses for, if these are all.
    pub events: Option<Vec<String>>,
    /// The heads of its clauses for `start`, events and results. A rebuild and a toplevel report none.
    pub handlers: Arc<[Head]>,
    /// The further heads that its filter of events needs. A rebuild and a toplevel have no filter.
    pub filter_heads: Option<Arc<[Vec<u8>]>>,
    /// Its declared schedules, each an encoded `schedule(When, Event)`. A rebuild and a toplevel declare none.
    pub schedules: Arc<[Vec<u8>]>,
    /// The predicates that its text asserts or retracts, each as `name/arity`.
    pub written: Vec<String>,
    /// The predicates that it calls to act outside of its space, or to watch changes.
    pub outward: Vec<String>,
    /// What others may call.
    pub exports: Vec<frame::Export>,
    /// The agents of which it imports all exports, each with these as `name/arity`.
    pub imports: BTreeMap<String, Vec<String>>,
    /// The files that its engine has read.
    pub files: Arc<[frame::SourceFile]>,
    /// See [`choice::identity`].
    pub program: [u8; 32],
    /// What the engine has remarked while it loaded.
    pub warnings: Vec<Problem>,
    /// The warnings about a clause of `on/1` that no trigger reaches.
    pub idle_handlers: Vec<Problem>,
}

impl Loaded {
    /// Returns what an agent's decisions depend on.
    pub fn for_core(&self) -> Program {
        let Self { program: hash, mode, records, letters, datagrams, .. } = *self;
        let (files, mut declared) = (Arc::clone(&self.files), self.declared.clone());
        declared.extend(annotations::of(&self.reading, self.modules.keys(), &self.needs.all));
        declared.extend(annotations::of_work(&self.handlers, &self.schedules));
        declared.extend(self.filter_heads.iter().flat_map(|it| Filter::annotations(it, datagrams)));
        declared.extend(annotations::of_links(&self.exports, &self.imports));
        let events = self.events.as_ref().is_none_or(|events| !events.is_empty());
        let invariants = self.invariants.iter().cloned().collect();
        let mut layout = self.layout.clone();
        if layout.count > 0 {
            layout.files = self.files_hash();
        }
        Program {
            hash,
            files,
            mode,
            layout,
            declared,
            invariants,
            migrations: self.migrations.clone(),
            records,
            letters,
            events,
            datagrams,
            start: self.start_digest(),
        }
    }

    fn start_digest(&self) -> Option<[u8; 32]> {
        // A clause that the text does not show may come from any of it.
        let unseen = || self.handlers.iter().any(Head::is_start).then(|| self.files_hash());
        let mut texts = texts_of(&self.files);
        texts.extend(self.module_texts.iter().map(ToString::to_string));
        digests::of_start(&texts).or_else(unseen)
    }

    /// Returns a hash of the files that the engine has read.
    pub fn files_hash(&self) -> [u8; 32] {
        let mut hasher = blake3::Hasher::new();
        self.files.iter().for_each(|file| _ = hasher.update(&file.bytes));
        hasher.finalize().into()
    }

    /// Returns its warnings, with those about what it lacks of the program that it replaces.
    pub fn warnings_after(&self, before: &Self, file: &Path) -> Vec<Problem> {
        let mut warnings = self.warnings.clone();
        let mut warn = |text: String| warnings.push(warning(&file.display().to_string(), text));
        let mut lost = before.events.clone().unwrap_or_default();
        lost.retain(|event| self.events.as_ref().is_some_and(|now| !now.contains(event)));
        if !lost.is_empty() {
            let lost = lost.join(", ");
            warn(format!(
                "the program no longer has a clause for {lost}, so new such events are ignored"
            ));
        }
        warnings
    }
}

/// Returns the texts of a program's files.
pub fn texts_of(files: &[frame::SourceFile]) -> Vec<String> {
    files.iter().map(|it| source_text(&it.bytes)).collect()
}

/// Why no engine has loaded the program.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The program is wrong.
    #[error("{}", first_of(.0))]
    Program(Vec<Problem>),
    /// The program's file cannot be read.
    #[error("{}: {why}", path.display())]
    File {
        /// The file as the user has named it.
        path: PathBuf,
        /// What the system has reported.
        why: io::Error,
    },
    /// Its engine is not installed.
    #[error(transparent)]
    NoSwi(#[from] NoSwi),
    /// No process can be started.
    #[error("cannot start an engine: {0}; check this user's limits with `ulimit -a`")]
    Spawn(io::Error),
    /// The program's file was written to whenever an engine had loaded it.
    #[error("{} changed while it was being loaded: reload the agent after the file is saved", .0.display())]
    Changing(PathBuf),
    /// There is no snapshot of the facts that it could start from.
    #[error("cannot start an engine, because its snapshot of the facts cannot be written: {0}")]
    NoBase(String),
    /// The program is done: its directives have called halt(0). These are its warnings.
    #[error("the program called halt while loading")]
    Halted(Vec<Problem>),
    /// Its directives have called halt with another status.
    #[error("the engine called halt({0}) while loading the program")]
    HaltedWith(i64, Vec<Problem>),
    /// The engine ended while it loaded.
    #[error("the engine {0} while loading the program")]
    Died(String),
    /// It took too long.
    #[error(
        "the program did not load within {} s: raise --max-time if it needs longer",
        .0.as_secs()
    )]
    TooSlow(Duration),
    /// The agent's name is too long with that of its node.
    #[error("{0}")]
    Name(String),
    /// The claim of the agent was refused.
    #[error("the agent cannot be claimed: {0}")]
    NotClaimed(String),
    /// Its invariants cannot be declared.
    #[error("{}", .0.message)]
    Invariants(Box<ErrorBody>),
    /// It does not fit the facts: they cannot be migrated, or it would misread them.
    #[error("{}", .0.message)]
    Migration(Box<ErrorBody>),
    /// This node may not run it as it is.
    #[error("{}", .0.message)]
    Unfit(Box<ErrorBody>),
    /// There is no quorum that could accept the claim.
    #[error("the agent cannot be claimed: {}", NotProposed::NoQuorum)]
    NoQuorum,
}

impl LoadError {
    /// The error for a claim in a space that this node has closed.
    pub fn space_closed() -> Self {
        Self::NotClaimed("the space is closed".to_owned())
    }

    /// The error for a load that nobody waits for any more.
    pub fn given_up() -> Self {
        Self::Died("was cancelled".to_owned())
    }

    /// Returns it as an error of the control API.
    pub fn body(&self) -> ErrorBody {
        let (code, problems) = match self {
            Self::Program(problems) => (Code::Program, problems.clone()),
            Self::HaltedWith(_, warnings) => (Code::Engine, warnings.clone()),
            Self::File { .. } => (Code::NotFound, Vec::new()),
            Self::Spawn(_)
            | Self::NoSwi(_)
            | Self::NoBase(_)
            | Self::Halted(_)
            | Self::Died(_)
            | Self::TooSlow(_) => (Code::Engine, Vec::new()),
            Self::Changing(_) => (Code::Program, Vec::new()),
            Self::Invariants(why) | Self::Migration(why) | Self::Unfit(why) => {
                return (**why).clone();
            }
            Self::Name(_) => (Code::Name, Vec::new()),
            Self::NotClaimed(_) => (Code::NotClaimed, Vec::new()),
            Self::NoQuorum => (Code::NoQuorum, Vec::new()),
        };
        ErrorBody { problems, ..error(code, self.to_string()) }
    }
}

/// Reads a program's text.
pub fn program_text(path: &Path) -> Result<String, LoadError> {
    let failed = |why| LoadError::File { path: path.to_path_buf(), why };
    let refused = |why: String| failed(io::Error::new(io::ErrorKind::InvalidInput, why));
    // Opening a named pipe would wait for its writer.
    let metadata = std::fs::metadata(path).map_err(failed)?;
    if !metadata.is_file() {
        return Err(refused("not a regular file".to_owned()));
    }
    let mut text = Vec::new();
    let file = std::fs::File::open(path).map_err(failed)?;
    file.take(MAX_PROGRAM_BYTES + 1).read_to_end(&mut text).map_err(failed)?;
    if text.len() as u64 > MAX_PROGRAM_BYTES {
        let bound = MAX_PROGRAM_BYTES >> 20;
        return Err(refused(format!(
            "a program can have at most {bound} MiB: store large data as facts"
        )));
    }
    decoded_source(&text).map(String::from).map_err(|e| refused(e.to_string()))
}

/// Adds the last lines that a program has printed to the problems of its failed load. Whoever has started it does not
/// see its log.
pub fn with_printed(mut problems: Vec<Problem>, program: &Path, output: &[u8]) -> Vec<Problem> {
    const MAX_BYTES: usize = 2048;
    let last = String::from_utf8_lossy(&output[output.len().saturating_sub(MAX_BYTES)..]);
    let file = program.display().to_string();
    let printed = |line: &str| warning(&file, format!("the program printed: {line}"));
    problems.extend(last.lines().map(printed));
    problems
}

fn first_of(problems: &[Problem]) -> String {
    match problems.iter().find(|problem| problem.severity == "error") {
        Some(p) if p.line > 0 => format!("{}:{}:{}: {}", p.file, p.line, p.column, p.text),
        Some(problem) => format!("{}: {}", problem.file, problem.text),
        None => "the program cannot be loaded".to_owned(),
    }
}

/// Returns a problem as one line, with its file and place.
pub fn describe(problem: &Problem) -> String {
    match problem.line {
        0 => format!("{}: {}", problem.file, problem.text),
        line => format!("{}:{line}:{}: {}", problem.file, problem.column, problem.text),
    }
}

/// Returns a warning about a program as a whole.
pub fn warning(file: &str, text: String) -> Problem {
    Problem { severity: "warning".to_owned(), file: as_original(file), line: 0, column: 0, text }
}
