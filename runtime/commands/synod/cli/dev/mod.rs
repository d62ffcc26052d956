//! `synod dev`: runs a project on a node of its own, and checks, tests and deploys each save.

mod child;
mod flags;
mod folder;
mod links;
mod node;
mod session;

use super::agent_options::OptionArgs;
use clap::{ArgMatches, Args, Command};
use session::{Session, Setup};
use std::path::PathBuf;
use synod_api::ActAs;
use synod_cli::client::block_on;
use synod_cli::{EngineArg, Failure, Global, Out, Signals, Verb, Verdict};
use synod_verbs::project::{self, Project};
use synod_verbs::test_files::tested_by;

/// The verb `dev`.
pub(super) static DEV: Verb = Verb {
    path: &["dev"],
    command: || Dev::augment_args(Command::new("dev")),
    run: |given, global| block_on(Verb::parse::<Dev>(given)?.run(global, super::command(), given)),
    examples: &[("dev", &["synod dev", "synod dev shop.pl --reset --user eve"])],
};

/// Run a project, and check, test and reload it on each save
///
/// Starts a node for this program alone, with its data in .synod/NAME beside the program. The node listens only on this
/// host and has no peers. Prints links to the console and, for each test user, to the project's page. Then shows the
/// agent's log until you press Ctrl-C.
///
/// A save is deployed on that node if `synod check` and `synod test` pass. Otherwise the last good version keeps running.
///
/// From synod.toml, only permissions, limits, web-files and web-origin apply.
#[derive(Debug, Args)]
pub(super) struct Dev {
    /// Prolog program [default: the program of synod.toml]
    file: Option<PathBuf>,
    /// First delete the facts and the log of earlier runs
    #[arg(long)]
    reset: bool,
    /// Port of the console and the page; 0 for any [default: the first free one from 7700]
    #[arg(long, value_name = "PORT")]
    port: Option<u16>,
    /// Test user, with claims as in 'eve={"role":"admin"}'; may be repeated
    #[arg(long, value_name = "NAME[=JSON]",
          default_values = ["ada", "bob"], value_parser = links::test_user)]
    user: Vec<ActAs>,
    /// Deploy a save even if it has warnings or fails its tests
    #[arg(long)]
    no_strict: bool,
    /// Also deploy this text file, which must be in or below the program's folder; may be repeated
    #[arg(long, value_name = "FILE")]
    with: Vec<PathBuf>,
    #[command(flatten)]
    engine: EngineArg,
    #[command(flatten)]
    _options: OptionArgs,
}

impl Dev {
    /// `synod` is the parser of all verbs, and `matches` are those of this one: most flags are passed on as they were typed.
    pub(super) async fn run(
        self,
        global: &Global,
        synod: Command,
        matches: &ArgMatches,
    ) -> Result<Verdict, Failure> {
        if global.is_node_typed() {
            return Err(Failure::error(
                "synod dev starts a node of its own: leave out --data and --node",
            ));
        }
        let mut signals = Signals::new()?;
        let program = project::program(self.file.as_deref())?;
        std::fs::read(&program).map_err(|why| Failure::in_file(&program, why))?;
        let program = tested_by(&program).unwrap_or(program);
        let source = flags::Source::new(synod, matches, Project::of(&program)?.file());
        let flags = source.read()?;
        let folder = folder::Folder::open(&program)?;
        folder.check_unused().await?;
        if self.reset {
            folder.reset()?;
        }
        let Self { port, user: users, no_strict, with, engine, .. } = self;
        let setup = Setup {
            program,
            with,
            engine: engine.asked,
            source,
            folder,
            port,
            users,
            is_strict: !no_strict,
        };
        let mut session = Session::new(global.clone(), setup, flags)?;
        let ended = tokio::select! {
            ended = session.run() => ended,
            () = signals.next() => Ok(()),
            () = Out::closed() => Ok(()),
        };
        session.stop().await;
        ended.map(|()| Verdict::Yes)
    }
}
