//! Checks without a node. [`module`] runs nothing of a text: an engine reads it, and is killed before it would load it.
//! [`Checked`] loads a whole program.

mod load;
mod report;

pub use load::Checked;
pub use report::Report;

use super::scratch::{Files, PastGoalError};
use super::{no_module, without};
use crate::plain_start;
use std::collections::BTreeMap;
use std::fs::File;
use std::path::Path;
use std::time::Duration;
use synod_api::{EngineKind, Problem};
use synod_engine_client::blocking::{EngineFailure, Process};
use synod_engine_client::exchange::{Loading, Stop};
use synod_engine_client::goal::frames::problems;
use synod_programs::choice::installation;
use synod_programs::modules::write_files;
use synod_prolog::Template;
use synod_prolog::frame::{FromEngine, Limits, Role, Start};
use synod_term::Term;

/// How long reading may take, in milliseconds.
const TIME_MS: u64 = 10_000;
/// The engine ends itself when the time is up. This limit is for one that cannot.
const READ_TIMEOUT: Duration = Duration::from_secs(20);
/// Bytes of memory that the engine may use.
const MEMORY_BYTES: u64 = 1 << 30;
/// The name of the engine's node and space.
const NAME: &str = "check";

/// Returns the problems that an engine has with the text of a module, which may load the others. Blocks.
pub fn module(
    template: &Template,
    name: &str,
    text: &str,
    engine: EngineKind,
    others: &BTreeMap<String, String>,
) -> Result<Vec<Problem>, PastGoalError> {
    let files = Files::create()?;
    let program = write_files(files.path(), name, text);
    let program = program.map_err(|e| PastGoalError::Io(files.path().join(name), e))?;
    let modules = files.path().join("modules");
    let other = |name: &str| match others.get(name) {
        Some(text) => {
            let path = write_files(&modules, name, text);
            path.map_or_else(|_| no_module(name), |path| Ok(Term::string(&*path.to_string_lossy())))
        }
        None => no_module(name),
    };
    let null = File::options().write(true).open("/dev/null");
    let start = Start {
        limits: Limits { time_ms: TIME_MS, memory_bytes: MEMORY_BYTES, inferences: 0 },
        evaluates: false,
        swi: installation(engine, &[]).map_err(EngineFailure::from)?,
        ..plain_start(Role::Check, NAME, &program, &modules)
    };
    let spawned = null.and_then(|null| template.spawn_for(&start, null.into()));
    let mut engine = Process::start(spawned, start, Some(READ_TIMEOUT))?;
    let ended = engine.load(|engine, frame| match frame {
        // The engine has read everything, and would load the program next.
        FromEngine::Wants { .. } | FromEngine::Pull { .. } => {
            Err(Stop::<(), EngineFailure>::Early(()))
        }
        frame => Ok(super::answer(engine, frame, 0, other).map(drop)?),
    });
    let mut found = match ended {
        Ok(Loading::Failed { problems: found, .. }) => problems(found),
        Ok(Loading::Loaded(_)) | Err(Stop::Early(())) => Vec::new(),
        // SWI-Prolog runs some directives while it reads, and the rest of the text is then unchecked.
        Ok(Loading::Halted { .. }) => return Err(EngineFailure::Died("ended".to_owned()).into()),
        Err(Stop::Failed(why)) => return Err(why.into()),
    };
    for problem in &mut found {
        problem.file = match Path::new(&problem.file) == program.as_path() {
            true => name.to_owned(),
            false => without(&problem.file, &[modules.as_path(), files.path()]),
        };
    }
    Ok(found)
}
