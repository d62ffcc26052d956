//! `synod replay`: the facts as of any point of a log, or the log handled by another program.

mod agent;
mod kb;

use clap::Args;
use std::path::PathBuf;
use synod::past::At;
use synod_cli::{EngineArg, Failure, Global, PackArgs, Verdict, say, units};
use synod_core::kb::Kb;
use synod_core::subject::{Declared, Subjects};
use synod_verbs::SpaceArg;

/// The facts as they were at any index or time, and a goal's answers on them
#[derive(Debug, Args)]
#[command(after_help = "\
Without --query all facts are printed, one a line, as Prolog reads them back. A time means the last command \
not after it: before the first one there are no facts, after the last one they are what they are now. An \
index that has not come is an error. A goal sees the facts as predicates of the same names and arities, and \
library(lists); it cannot write. Works on an export, or on a space with a node and without one.

With --agent another program handles the triggers that the agent handled, each at the version at which it was \
handled, and what it would have written and sent is compared with what the agent did. Exits 1 if they \
differ: what `synod log export` wrote yesterday is a test of today's program. The engine is the one that the agent had, unless \
the program or --engine names one.")]
pub(crate) struct Replay {
    /// An export [default: the space's own log]
    file: Option<PathBuf>,
    #[command(flatten)]
    space: SpaceArg,
    /// As of this index, or this time: 2025-01-31T09:30:00Z, 09:30, 2h ago [default: now]
    #[arg(long, env = "SYNOD_UNTIL", value_name = "INDEX|TIME", hide_env = true)]
    until: Option<At>,
    /// Print the answers of this goal
    #[arg(short, long, env = "SYNOD_QUERY", value_name = "GOAL", hide_env = true)]
    query: Option<String>,
    /// The maximum number of answers or facts
    #[arg(long, env = "SYNOD_LIMIT", value_name = "N", hide_env = true)]
    limit: Option<u64>,
    /// Have this program handle what an agent has handled, and show the differences
    #[arg(long, value_name = "PROGRAM", env = "SYNOD_REPLAY_AGENT", hide_env = true,
          conflicts_with_all = ["query", "limit"])]
    agent: Option<PathBuf>,
    /// The agent in the log whose program it is [default: the program's file name, or the only agent]
    #[arg(long, value_name = "NAME", env = "SYNOD_REPLAY_AS", hide_env = true, requires = "agent")]
    name: Option<String>,
    /// From this index on
    #[arg(long, value_name = "INDEX", env = "SYNOD_FROM", hide_env = true, requires = "agent")]
    from: Option<u64>,
    /// As fast as possible, or with the original pauses
    #[arg(
        long,
        value_enum,
        default_value = "instant",
        env = "SYNOD_PACE",
        hide_env = true,
        requires = "agent"
    )]
    pace: agent::Pace,
    /// Show all runs, not only those that differ
    #[arg(long, requires = "agent", env = "SYNOD_ALL", hide_env = true,
          value_parser = units::switch())]
    all: bool,
    /// How long the goal, or a handler, may take [default: no limit]
    #[arg(long, env = "SYNOD_MAX_TIME", value_name = "TIME", value_parser = units::milliseconds,
          hide_env = true)]
    max_time: Option<u64>,
    #[command(flatten)]
    engine: EngineArg,
    #[command(flatten)]
    packs: PackArgs,
}

impl Replay {
    pub(crate) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        if self.file.is_some() && self.space.space.is_some() {
            return Err(Failure::error("say either a file or --space, not both"));
        }
        if let Some(folder) = self.file.as_deref().filter(|path| path.is_dir()) {
            let (shown, how) = (folder.display(), synod_store::folder::how_to_read(folder));
            return Err(Failure::error(format!(
                "{shown} is a folder, not an export; if it is that of a space, read it with {how}"
            )));
        }
        match self.agent.clone() {
            Some(program) => self.agent(&program, global).await,
            None => self.kb(global).await,
        }
    }

    fn warn_of_sealed(&self, kb: &Kb, subjects: Option<&Subjects>) {
        if subjects.is_none_or(|subjects| subjects.keys.is_missing())
            && !Declared::of(kb).is_empty()
        {
            let (why, how) = match self.file {
                Some(_) => ("an export has no keys", "replay the space itself, without a file"),
                None => ("the keys are not here", "ask another member, or put subjects.keys back"),
            };
            say(format_args!(
                "synod: {why}, so what this space seals about subjects matches no goal, and handlers that meet it \
                 differ: {how}"
            ));
        }
    }
}
