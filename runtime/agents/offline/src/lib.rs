//! Engines that run without a node: on a past state, in a replay, or to check a program.
//!
//! These tools must give a node's answers, and must change nothing. So they start a real engine, and answer its requests as
//! a space would that stays at one index: writes are refused or only noted, and no other agent or system is reached. All
//! calls block, so an asynchronous caller makes them on a thread of their own.

pub mod check;
pub mod replay;
pub mod scratch;

use std::path::Path;
use synod_core::subject::KeyRing;
use synod_engine_client::blocking::{EngineFailure, Process};
use synod_engine_client::goal::frames::{past_error, reply};
use synod_engine_client::goal::open_call::no_answers;
use synod_http::Failure;
use synod_programs::errors::{existence_error, no_outside};
use synod_prolog::frame::{Ask, CallResult, Called, Changes, FromEngine, Outcome, ToEngine};
use synod_prolog::frame::{Limits, Role, Sandbox, Start, VERSION};
use synod_term::Term;

/// Answers a frame for a space that stays at `index`. `module` returns the path of a module, or an error. Returns a frame that
/// is no request.
pub(crate) fn answer(
    engine: &mut Process,
    frame: FromEngine,
    index: u64,
    module: impl FnOnce(&str) -> Result<Term, Term>,
) -> Result<Option<FromEngine>, EngineFailure> {
    let answer = match frame {
        FromEngine::Ask { ask } => {
            let result = match ask {
                Ask::ReadIndex => Ok(Term::integer(index)),
                Ask::AsOf { index } => Err(existence_error("index", Term::integer(index))),
                Ask::Fate { .. } => Ok(Term::atom("unknown")),
                Ask::SubjectKeys { .. } | Ask::PrivateKeys { .. } => {
                    Ok(Term::string(KeyRing::missing().to_text()))
                }
                Ask::Exports { .. } | Ask::Imports { .. } | Ask::About { .. } => {
                    Ok(Term::list(Vec::new()))
                }
                Ask::Capability { file: Some(file), .. } => {
                    Err(existence_error("source_sink", Term::string(file)))
                }
                Ask::Capability { .. }
                | Ask::OtherOutside
                | Ask::TieOutside { .. }
                | Ask::FailedOutside => Ok(Term::EMPTY),
                Ask::Module { name } => module(&name),
                Ask::Outside { key, .. } | Ask::DoneOutside { key, .. } => Err(no_outside(&key)),
            };
            reply(result)
        }
        FromEngine::Http { url, .. } => {
            let why = "a replay or a check cannot call external systems: use an activity or \
                 once_outside/2";
            reply(Err(Failure::not_allowed(why).thrown(&Term::decode(&url).unwrap_or(Term::EMPTY))))
        }
        FromEngine::Call { call, agent, .. } => {
            let error = Some(encoded(&existence_error("agent", Term::atom(agent))));
            no_answers(call, error)
        }
        FromEngine::CallAll { calls, .. } => {
            let lost = |call: Called| {
                let lost = Some(encoded(&existence_error("agent", Term::atom(call.agent))));
                CallResult { answers: Vec::new(), thrown: None, lost, output: Vec::new() }
            };
            ToEngine::AllAnswers { results: calls.into_iter().map(lost).collect() }
        }
        FromEngine::Pull { .. } => ToEngine::Changes { changes: no_changes(index) },
        FromEngine::Propose { proposal, .. } => {
            let outcome = Outcome::Refused { error: encoded(&past_error()) };
            ToEngine::Outcome { proposal, outcome, changes: no_changes(index) }
        }
        FromEngine::CallMore { call } => no_answers(call, None),
        // Effects outside the engine are ignored.
        FromEngine::CallClose { .. } | FromEngine::Wants { .. } | FromEngine::Effects { .. } => {
            return Ok(None);
        }
        other => return Ok(Some(other)),
    };
    engine.send(&answer).map(|()| None)
}

/// Returns the error for a module that does not exist.
pub(crate) fn no_module(name: &str) -> Result<Term, Term> {
    Err(existence_error("module", Term::atom(name)))
}

/// Returns the name of a file without the first of the temporary folders that it is in.
fn without(file: &str, folders: &[&Path]) -> String {
    let name = folders.iter().find_map(|folder| Path::new(file).strip_prefix(folder).ok());
    name.map_or_else(|| file.to_owned(), |name| name.display().to_string())
}

/// Encodes a term that is made here, which is small enough.
pub(crate) fn encoded(term: &Term) -> Vec<u8> {
    term.encode().unwrap_or_default()
}

fn no_changes(to: u64) -> Changes {
    Changes {
        to,
        more: false,
        time: synod_api::clock::unix_micros(),
        level: synod_core::level::Level::SUPPORTED.0,
        base: None,
        sequence: Vec::new(),
    }
}

/// Returns the first frame for an engine without facts, limits or rights. `name` is that of its node and its space.
fn plain_start(role: Role, name: &str, program: &Path, modules: &Path) -> Start {
    Start {
        version: VERSION,
        role,
        node: name.to_owned(),
        space: name.to_owned(),
        program: program.to_string_lossy().into_owned(),
        files: Vec::new(),
        modules: modules.to_string_lossy().into_owned(),
        base: None,
        at: 0,
        limits: Limits { time_ms: 0, memory_bytes: 0, inferences: 0 },
        sandbox: Sandbox { on: true, read: Vec::new(), write: Vec::new(), net: false },
        copy_after: 0,
        evaluates: true,
        letters: false,
        alias: None,
        subjects: None,
        swi: None,
    }
}
