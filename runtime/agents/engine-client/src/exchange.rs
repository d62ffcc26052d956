//! The exchanges that a caller has with an engine: loading, a goal, and the wait between batches of triggers.
//!
//! While an engine works, it sends requests of its own: for facts, modules or other agents. Every caller has to answer
//! these until the frame comes that it waits for. That loop is here, once. A [`Link`] moves the frames, on a node or
//! without one, and the caller's [`Server`] says what the requests get. The server owes an answer to each request that
//! expects one; with an error it ends the exchange, and the engine is then of no further use.
//!
//! An agent's task and the runner of goals have no such loop: they pass each frame to a state machine of `synod-agent-core`.

use synod_prolog::frame::{
    Answer, End, FromEngine, GoalContext, GoalKind, GoalText, Loaded, Member, Problem, ToEngine,
};
use synod_term::Term;

/// The way to an engine's process.
pub trait Link {
    /// Why the engine cannot go on.
    type Error;

    /// Sends a frame.
    fn send(&mut self, frame: &ToEngine) -> impl Future<Output = Result<(), Self::Error>>;

    /// Returns the next frame.
    fn receive(&mut self) -> impl Future<Output = Result<FromEngine, Self::Error>>;
}

/// Takes the frames that do not end an exchange.
pub trait Server<L: Link> {
    /// Why the exchange ends early.
    type Error: From<L::Error>;

    /// Answers a request, or notes a frame that needs no answer.
    fn serve(
        &mut self,
        link: &mut L,
        frame: FromEngine,
    ) -> impl Future<Output = Result<(), Self::Error>>;
}

/// The error of a server that may end an exchange on purpose.
#[derive(Debug)]
pub enum Stop<T, E> {
    /// The server has seen enough.
    Early(T),
    /// The engine cannot go on.
    Failed(E),
}

impl<T, E> From<E> for Stop<T, E> {
    fn from(why: E) -> Self {
        Self::Failed(why)
    }
}

/// How the loading of a program has ended.
#[derive(Debug)]
pub enum Loading {
    /// The engine is ready.
    Loaded(Box<Loaded>),
    /// The program is wrong.
    Failed {
        /// Its errors and warnings.
        problems: Vec<Problem>,
        /// What it has printed.
        output: Vec<u8>,
    },
    /// A directive has called `halt`.
    Halted {
        /// The argument, or 0.
        status: i64,
        /// The warnings up to then.
        warnings: Vec<Problem>,
    },
}

/// Some answers of a goal.
#[derive(Debug)]
pub struct Chunk {
    /// The answers, in order.
    pub answers: Vec<Answer>,
    /// What follows them.
    pub end: End,
    /// What the goal has printed since the last chunk.
    pub output: Vec<u8>,
}

/// Waits until an engine that was just started has loaded its program.
pub async fn load<L: Link, S: Server<L>>(
    link: &mut L,
    server: &mut S,
) -> Result<Loading, S::Error> {
    loop {
        return Ok(match link.receive().await? {
            FromEngine::Loaded { program } => Loading::Loaded(Box::new(program)),
            FromEngine::NotLoaded { problems, output } => Loading::Failed { problems, output },
            FromEngine::Halted { status, warnings } => Loading::Halted { status, warnings },
            frame => {
                server.serve(link, frame).await?;
                continue;
            }
        });
    }
}

/// Waits until an agent's engine asks for triggers.
pub async fn idle<L: Link, S: Server<L>>(link: &mut L, server: &mut S) -> Result<(), S::Error> {
    loop {
        match link.receive().await? {
            FromEngine::Next => return Ok(()),
            frame => server.serve(link, frame).await?,
        }
    }
}

/// Waits for the next answers of the goal that an engine was sent.
pub async fn chunk<L: Link, S: Server<L>>(link: &mut L, server: &mut S) -> Result<Chunk, S::Error> {
    loop {
        match link.receive().await? {
            FromEngine::Answers { answers, end, output, .. } => {
                return Ok(Chunk { answers, end, output });
            }
            frame => server.serve(link, frame).await?,
        }
    }
}

/// Solves a deterministic goal of `library(synod)`, on facts that are no older than `index`.
pub async fn call<L: Link, S: Server<L>>(
    link: &mut L,
    server: &mut S,
    goal: Term,
    kind: GoalKind,
    index: u64,
) -> Result<(Vec<Answer>, End), S::Error> {
    let term = Term::structure(":", [Term::atom("synod"), goal]).encode().unwrap_or_default();
    let (goal, context) = (GoalText::Term { term }, GoalContext::at(index));
    // With room for a second answer, the engine says at once that there is none.
    link.send(&ToEngine::alone(Member { id: 1, goal, kind, chunk: 2, context })).await?;
    let mut all = Vec::new();
    loop {
        let Chunk { answers, end, .. } = chunk(link, server).await?;
        all.extend(answers);
        if end != End::Running {
            return Ok((all, end));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;
    use std::collections::VecDeque;

    /// An engine that sends these frames, and then dies.
    struct Script(VecDeque<FromEngine>);

    impl Link for Script {
        type Error = &'static str;

        async fn send(&mut self, _: &ToEngine) -> Result<(), Self::Error> {
            Ok(())
        }

        async fn receive(&mut self) -> Result<FromEngine, Self::Error> {
            self.0.pop_front().ok_or("died")
        }
    }

    /// Notes the requests for changes, and refuses all others.
    impl Server<Script> for Vec<u64> {
        type Error = &'static str;

        async fn serve(&mut self, _: &mut Script, frame: FromEngine) -> Result<(), Self::Error> {
            let FromEngine::Pull { since } = frame else { return Err("refused") };
            self.push(since);
            Ok(())
        }
    }

    fn called(
        frames: impl IntoIterator<Item = FromEngine>,
    ) -> (Result<End, &'static str>, Vec<u64>) {
        let (mut link, mut pulls) = (Script(frames.into_iter().collect()), Vec::new());
        let ended = call(&mut link, &mut pulls, Term::atom("g"), GoalKind::Call, 0).now_or_never();
        (ended.unwrap().map(|it| it.1), pulls)
    }

    #[test]
    fn requests_are_served_until_the_goal_or_the_engine_or_the_server_ends() {
        let pull = |since| FromEngine::Pull { since };
        let ends = |end| FromEngine::Answers { id: 1, answers: vec![], end, output: vec![], at: 0 };
        let frames = [pull(1), ends(End::Running), pull(2), ends(End::False), pull(3)];
        assert_eq!(called(frames), (Ok(End::False), vec![1, 2]));
        assert_eq!(called([pull(1), ends(End::Running)]), (Err("died"), vec![1]));
        assert_eq!(called([FromEngine::Next, ends(End::Done)]), (Err("refused"), vec![]));
    }
}
