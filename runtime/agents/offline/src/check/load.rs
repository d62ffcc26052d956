//! Loads a program for a check: in the sandbox, without facts, and without any handler.

use crate::plain_start;
use crate::scratch::{Files, PastGoalError};
use crate::{answer, no_module};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;
use synod_api::AgentOptions;
use synod_core::kb::ORDERED;
use synod_engine_client::blocking::{EngineFailure, Process};
use synod_engine_client::exchange::Loading;
use synod_engine_client::goal::frames::reply;
use synod_json::Signature;
use synod_programs::choice::{engine_of, installation};
use synod_programs::modules::write_files;
use synod_programs::needs::Needs;
use synod_programs::{program_text, sources};
use synod_prolog::frame::{Ask, Declaration, Export, FromEngine, Limits, Role, SourceFile};
use synod_prolog::frame::{Loaded, Problem, ProblemKind, Severity};
use synod_prolog::invariant::relation;
use synod_prolog::lint::{Declared, Exported, variants};
use synod_term::Term;

/// How long loading may take. The engine then ends itself, or is killed after twice the time.
const LOAD_TIMEOUT: Duration = Duration::from_secs(60);
const MEMORY_BYTES: u64 = 4 << 30;

/// A program to check.
#[derive(Clone, Copy, Debug)]
pub struct Checked<'a> {
    /// Its main file, as an absolute path.
    pub program: &'a Path,
    /// Where `NAME.pl` stands for the module or the agent NAME.
    pub folder: &'a Path,
    /// The name of its agent.
    pub agent: &'a str,
    /// Its engine, packs and readable folders. The other options are not used.
    pub options: &'a AgentOptions,
}

/// What an engine has made of a program.
#[derive(Default)]
pub(super) struct Load {
    pub(super) problems: Vec<Problem>,
    /// `None` unless the program has loaded.
    pub(super) declared: Option<Declared>,
    /// The paths and texts of the files that the engine has read, the main one first.
    pub(super) files: Vec<(String, String)>,
    /// The imports that only a node knows, such as `net(prices)`.
    pub(super) unknown: BTreeSet<String>,
    /// Whether a directive has halted, or has called something that only a node reaches.
    pub(super) is_script: bool,
    exports: Vec<Export>,
}

impl Checked<'_> {
    /// Loads the program, with these texts in place of their files. Blocks.
    pub(super) fn load(&self, texts: &[(String, String)]) -> Result<Load, PastGoalError> {
        self.load_with(texts, &|agent| self.exports_of(agent))
    }

    /// Returns the paths and texts of the files that the program names.
    pub(super) fn texts(&self) -> Vec<(String, String)> {
        let text = |path: PathBuf| Some((path.to_str()?.to_owned(), program_text(&path).ok()?));
        sources::find(self.program).into_iter().filter_map(text).collect()
    }

    fn beside(&self, name: &str) -> Option<PathBuf> {
        let path = self.folder.join(format!("{name}.pl"));
        (path.is_file() && !name.contains('/') && path != self.program).then_some(path)
    }

    /// Returns the list of what an agent exports, if its program is at hand.
    fn exports_of(&self, agent: &str) -> Option<Term> {
        let other = Checked { program: &self.beside(agent)?, agent, ..*self };
        let exports = other.load_with(&[], &|_| None).ok()?.exports;
        let indicators = exports.iter().filter_map(|it| {
            let (name, arity) = it.predicate.rsplit_once('/')?;
            Some(Term::structure("/", [Term::atom(name), Term::Integer(arity.parse().ok()?)]))
        });
        (!exports.is_empty()).then(|| Term::List(indicators.collect()))
    }

    fn start(&self, texts: &[(String, String)], modules: &Path) -> Result<Process, PastGoalError> {
        let role = Role::Agent { name: self.agent.to_owned(), epoch: 0, first: false };
        let mut start = plain_start(role, "check", self.program, modules);
        let engine = engine_of(self.program, self.options.engine).map_err(PastGoalError::Told)?;
        start.swi = installation(engine, &self.options.allow_pack).map_err(EngineFailure::from)?;
        let time_ms = LOAD_TIMEOUT.as_secs() * 1000;
        start.limits = Limits { time_ms, memory_bytes: MEMORY_BYTES, inferences: 0 };
        start.sandbox.read.clone_from(&self.options.allow_read);
        start.sandbox.read.push(self.folder.display().to_string());
        start.evaluates = false;
        let file = |(path, text): (String, String)| SourceFile { path, bytes: text.into() };
        start.files = texts.iter().cloned().map(file).collect();
        let spawned =
            synod_prolog::spawn(synod_store::process::this_program(), ["engine"], Stdio::null());
        Ok(Process::start(spawned, start, Some(2 * LOAD_TIMEOUT))?)
    }

    fn load_with(
        &self,
        texts: &[(String, String)],
        exports_of: &dyn Fn(&str) -> Option<Term>,
    ) -> Result<Load, PastGoalError> {
        let modules = Files::create()?;
        let (mut engine, mut load) = (self.start(texts, modules.path())?, Load::default());
        let ended = engine.load(|engine, frame| {
            if let FromEngine::Ask { ask: Ask::Imports { agent } } = &frame {
                let exports = exports_of(agent);
                load.unknown.extend(exports.is_none().then(|| format!("remote({agent})")));
                return engine.send(&reply(Ok(exports.unwrap_or(Term::EMPTY))));
            }
            load.is_script |= matches!(
                frame,
                FromEngine::Call { .. } | FromEngine::CallAll { .. } | FromEngine::Http { .. }
            );
            let module = |name: &str| self.module(name, modules.path(), &mut load.unknown);
            answer(engine, frame, 0, module).map(drop)
        });
        let Loaded { declared, invariants, exports, handlers, needs, files, warnings, .. } =
            match ended? {
                Loading::Loaded(program) => *program,
                Loading::Failed { problems, .. } => return Ok(Load { problems, ..load }),
                Loading::Halted { warnings, .. } => {
                    return Ok(Load { problems: warnings, is_script: true, ..load });
                }
            };
        load.problems = warnings;
        if let Err(why) = Needs::of(needs.as_deref(), self.options) {
            load.problems.push(self.problem(Severity::Error, why));
        }
        let read = files.into_iter().map(|it| (it.path, synod_prolog::source_text(&it.bytes)));
        load.files = read.chain(texts.iter().cloned()).collect();
        load.files.sort_by_key(|(path, _)| Path::new(path) != self.program);
        load.declared = Some(Declared {
            ordered: declared.iter().flat_map(ordered_keys).collect(),
            replicated: declared.into_iter().map(|it| (it.name, it.arity)).collect(),
            relations: relation::among(&invariants),
            exports: exports.iter().filter_map(typed).collect(),
            handlers,
            is_partial: load.unknown.iter().any(|it| it.starts_with("net(")),
        });
        Ok(Load { exports, ..load })
    }

    /// Returns a problem of the whole program.
    pub(super) fn problem(&self, severity: Severity, text: String) -> Problem {
        let (file, kind) = (self.program.display().to_string(), ProblemKind::Other);
        Problem { severity, kind, file, line: 0, column: 0, text }
    }

    /// Returns the path of a module beside the program, or else that of a stand-in.
    fn module(
        &self,
        pinned: &str,
        stand_ins: &Path,
        unknown: &mut BTreeSet<String>,
    ) -> Result<Term, Term> {
        let name = pinned.split('@').next().unwrap_or_default();
        let path = self.beside(name).or_else(|| {
            unknown.insert(format!("net({name})"));
            write_files(stand_ins, name, &variants::stand_in(name, &self.texts())).ok()
        });
        path.map_or_else(|| no_module(pinned), |it| Ok(Term::string(&*it.to_string_lossy())))
    }
}

fn typed(export: &Export) -> Option<Exported> {
    let signature = Signature::of(&Term::decode(export.signature.as_ref()?).ok()?).ok()?;
    Some(Exported { signature, to: export.to.clone(), writes: export.writes })
}

fn ordered_keys(of: &Declaration) -> impl Iterator<Item = (String, usize, u32)> {
    of.keys
        .iter()
        .filter_map(|it| Some((of.name.clone(), of.arity as usize, it.checked_sub(ORDERED)?)))
}
