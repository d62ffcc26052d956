//! The process of an engine that runs without a node. Its frames are sent and received one after another.

use std::io;
use std::path::Path;
use std::time::Duration;
use synod_prolog::frame::{
    Frame, FrameError, FromEngine, Limits, Problem, Role, Sandbox, Severity, Start, ToEngine,
    VERSION,
};
use synod_prolog::{Death, NoSwi, Spawned};

/// Why an engine cannot start or go on.
#[derive(Debug, thiserror::Error)]
pub enum EngineFailure {
    /// The program is wrong.
    #[error("{}", error_text(.0))]
    Program(Vec<Problem>),
    /// The engine has ended.
    #[error("the engine {0}")]
    Died(String),
    /// It is not installed.
    #[error(transparent)]
    NoSwi(#[from] NoSwi),
    /// No process can be started.
    #[error("cannot start an engine: {0}; check this user's limits with `ulimit -a`")]
    Spawn(#[from] io::Error),
    /// The engine violates its protocol.
    #[error("the engine violated its protocol: {0}")]
    Frame(String),
}

fn error_text(problems: &[Problem]) -> String {
    let errors = problems.iter().filter(|problem| problem.severity == Severity::Error);
    let lines = errors.map(|p| format!("{}:{}:{}: {}", p.file, p.line, p.column, p.text));
    lines.collect::<Vec<_>>().join("\n")
}

/// Returns the first frame for an engine without facts, limits or rights. `name` is that of its node and its space.
pub(super) fn plain_start(role: Role, name: &str, program: &Path, modules: &Path) -> Start {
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

/// An engine's process. Dropping it kills the process.
#[derive(Debug)]
pub(super) struct Process(Spawned);

impl Process {
    /// Sends the first frame. The engine is killed if it is ever silent for `timeout`.
    pub(super) fn start(
        spawned: io::Result<Spawned>,
        start: Start,
        timeout: Option<Duration>,
    ) -> Result<Self, EngineFailure> {
        let mut process = Self(spawned?);
        process.0.socket.set_read_timeout(timeout)?;
        process.send(&ToEngine::Start { start: Box::new(start) })?;
        Ok(process)
    }

    pub(super) fn send(&mut self, frame: &ToEngine) -> Result<(), EngineFailure> {
        match frame.write_to(&mut self.0.socket) {
            Ok(()) => Ok(()),
            Err(FrameError::Io(_)) => Err(self.death()),
            Err(e) => Err(EngineFailure::Frame(e.to_string())),
        }
    }

    pub(super) fn receive(&mut self) -> Result<FromEngine, EngineFailure> {
        let mut read = FromEngine::read_from(&mut self.0.socket);
        while matches!(read, Ok(Some(FromEngine::Fallback { .. }))) {
            read = FromEngine::read_from(&mut self.0.socket);
        }
        match read {
            Ok(Some(frame)) => Ok(frame),
            Ok(None) => Err(self.death()),
            Err(FrameError::Io(e)) if e.kind() == io::ErrorKind::WouldBlock => {
                self.0.child.kill();
                Err(EngineFailure::Died("stopped responding".to_owned()))
            }
            Err(FrameError::Io(_)) => Err(self.death()),
            Err(e) => Err(EngineFailure::Frame(e.to_string())),
        }
    }

    fn death(&mut self) -> EngineFailure {
        let death = self.0.child.wait().map_or(Death::Ended, Death::from);
        EngineFailure::Died(death.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn problems_are_told_with_their_places() {
        let problem = |severity, line| Problem {
            severity,
            file: "a.pl".to_owned(),
            line,
            column: 2,
            text: "x".to_owned(),
        };
        let problems = [problem(Severity::Warning, 1), problem(Severity::Error, 3)];
        assert_eq!(error_text(&problems), "a.pl:3:2: x");
    }
}
