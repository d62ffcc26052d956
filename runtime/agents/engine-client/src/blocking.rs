//! The process of an engine that runs without a node. Its frames are sent and received one after another.

use crate::exchange::{self, Chunk, Link, Loading, Server};
use std::io;
use std::pin::pin;
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use synod_prolog::frame::{Frame, FrameError, FromEngine, Problem, Severity, Start, ToEngine};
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

/// An engine's process. Dropping it kills the process.
#[derive(Debug)]
pub struct Process(Spawned);

impl Process {
    /// Sends the first frame. The engine is killed if it is ever silent for `timeout`.
    pub fn start(
        spawned: io::Result<Spawned>,
        start: Start,
        timeout: Option<Duration>,
    ) -> Result<Self, EngineFailure> {
        let mut process = Self(spawned?);
        process.0.socket.set_read_timeout(timeout)?;
        process.send(&ToEngine::Start { start: Box::new(start) })?;
        Ok(process)
    }

    /// Sends a frame.
    pub fn send(&mut self, frame: &ToEngine) -> Result<(), EngineFailure> {
        match frame.write_to(&mut self.0.socket) {
            Ok(()) => Ok(()),
            Err(FrameError::Io(_)) => Err(self.death()),
            Err(e) => Err(EngineFailure::Frame(e.to_string())),
        }
    }

    /// Runs [`exchange::load`].
    pub fn load<E: From<EngineFailure>>(
        &mut self,
        serve: impl FnMut(&mut Self, FromEngine) -> Result<(), E>,
    ) -> Result<Loading, E> {
        at_once(exchange::load(self, &mut Closure(serve)))
    }

    /// Runs [`exchange::idle`].
    pub fn idle<E: From<EngineFailure>>(
        &mut self,
        serve: impl FnMut(&mut Self, FromEngine) -> Result<(), E>,
    ) -> Result<(), E> {
        at_once(exchange::idle(self, &mut Closure(serve)))
    }

    /// Runs [`exchange::chunk`].
    pub fn chunk<E: From<EngineFailure>>(
        &mut self,
        serve: impl FnMut(&mut Self, FromEngine) -> Result<(), E>,
    ) -> Result<Chunk, E> {
        at_once(exchange::chunk(self, &mut Closure(serve)))
    }

    fn receive(&mut self) -> Result<FromEngine, EngineFailure> {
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

impl Link for Process {
    type Error = EngineFailure;

    async fn send(&mut self, frame: &ToEngine) -> Result<(), EngineFailure> {
        Self::send(self, frame)
    }

    async fn receive(&mut self) -> Result<FromEngine, EngineFailure> {
        Self::receive(self)
    }
}

struct Closure<F>(F);

impl<F, E> Server<Process> for Closure<F>
where
    F: FnMut(&mut Process, FromEngine) -> Result<(), E>,
    E: From<EngineFailure>,
{
    type Error = E;

    async fn serve(&mut self, process: &mut Process, frame: FromEngine) -> Result<(), E> {
        self.0(process, frame)
    }
}

/// Both sides block where they would wait, so the first poll finishes the exchange, and no runtime is needed.
fn at_once<T>(exchange: impl Future<Output = T>) -> T {
    let mut exchange = pin!(exchange);
    loop {
        if let Poll::Ready(ended) = exchange.as_mut().poll(&mut Context::from_waker(Waker::noop()))
        {
            return ended;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn problems_are_told_with_their_places() {
        let problem = |severity, line| Problem {
            severity,
            kind: synod_prolog::frame::ProblemKind::Other,
            file: "a.pl".to_owned(),
            line,
            column: 2,
            text: "x".to_owned(),
        };
        let problems = [problem(Severity::Warning, 1), problem(Severity::Error, 3)];
        assert_eq!(error_text(&problems), "a.pl:3:2: x");
    }
}
