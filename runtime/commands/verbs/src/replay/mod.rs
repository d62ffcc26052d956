//! `synod replay`: the facts as of any point of a log, or the log handled by another program.

mod agent;
mod kb;

use crate::SpaceArg;
use clap::Args;
use std::path::PathBuf;
use synod_cli::client::block_on;
use synod_cli::{EngineArg, Failure, Global, PackArgs, Verb, Verdict, say, units};
use synod_core::kb::Kb;
use synod_core::subject::{Declared, Subjects};
use synod_store::past::At;

/// The verb `replay`.
pub static REPLAY: Verb = Verb {
    path: &["replay"],
    command: || Replay::augment_args(clap::Command::new("replay")),
    run: |given, global| block_on(Verb::parse::<Replay>(given)?.run(global)),
    examples: &[(
        "replay",
        &[
            "synod replay --until 40 -q 'account(X, Y)'",
            "synod replay yesterday.cbor --agent bank.pl",
        ],
    )],
};

/// Query past facts, or test a program against past events
///
/// Prints all facts as of --until, one per line, in Prolog syntax. Works on an exported log, or on a space whether or
/// not its node is running.
///
/// A time selects the last log entry at or before that time. Before the first entry there are no facts, and after the
/// last entry you get the current facts. An index that the log has not reached is an error.
///
/// With --query, prints the answers of a goal instead. The goal can call the facts, as predicates of the same name and
/// arity, and library(lists). It cannot write.
///
/// With --agent, another program repeats the agent's handlers and recorded calls, each on the facts that the agent saw. The
/// program's writes and messages are compared with the agent's, and the command exits with 1 if they differ, or if
/// calls were skipped because the program lacked `:- agent(record(all)).`
/// Yesterday's `synod log export` is thus a regression test for today's program. The replay uses the agent's engine,
/// unless the program or --engine names another.
#[derive(Debug, Args)]
pub(crate) struct Replay {
    /// Log file written by `synod log export` [default: the space's own log]
    file: Option<PathBuf>,
    #[command(flatten)]
    space: SpaceArg,
    /// Stop at this log index or time, such as 2025-01-31T09:30:00Z, 09:30 or 2h ago [default: now]
    #[arg(long, value_name = "INDEX|TIME")]
    until: Option<At>,
    /// Print the answers of this goal instead of all facts
    #[arg(short, long, value_name = "GOAL")]
    query: Option<String>,
    /// Maximum number of answers or facts to print
    #[arg(long, value_name = "N")]
    limit: Option<u64>,
    /// Run this program on the triggers that an agent handled, and show the differences
    #[arg(long, value_name = "PROGRAM", conflicts_with_all = ["query", "limit"])]
    #[arg(help_heading = "Testing a program")]
    agent: Option<PathBuf>,
    /// Agent in the log to compare with [default: the program's file name, or the only agent]
    #[arg(long, value_name = "NAME", requires = "agent")]
    #[arg(help_heading = "Testing a program")]
    name: Option<String>,
    /// Start at this log index
    #[arg(long, value_name = "INDEX", requires = "agent")]
    #[arg(help_heading = "Testing a program")]
    from: Option<u64>,
    /// Speed of the replay
    #[arg(long, value_enum, default_value = "instant", requires = "agent")]
    #[arg(help_heading = "Testing a program")]
    pace: agent::Pace,
    /// Show all handler runs, not only those that differ
    #[arg(long, requires = "agent")]
    #[arg(help_heading = "Testing a program")]
    all: bool,
    /// Time limit for the goal, or for each handler [default: no limit]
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
            return Err(Failure::error("give either a file or --space, not both"));
        }
        if let Some(folder) = self.file.as_deref().filter(|path| path.is_dir()) {
            let (shown, how) = (folder.display(), synod_store::folder::how_to_read(folder));
            return Err(Failure::error(format!(
                "{shown} is a folder, not an export; if it is the folder of a space, read it with \
                 {how}"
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
                None => ("the keys are not here", "use another member, or restore subjects.keys"),
            };
            say(format_args!(
                "synod: {why}, so encrypted facts and events match no goal, and handlers that use \
                 them give a different result: {how}"
            ));
        }
    }
}
