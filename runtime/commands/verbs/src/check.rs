//! `synod check [FILE]`: the errors and warnings of a program, without a node.

use super::project::{self, Project};
use super::test_files::{AGENT, program_text, tested_by};
use clap::Args;
use std::path::{Path, PathBuf};
use synod_api::{AgentOptions, Problem};
use synod_cli::path::absolute;
use synod_cli::{EngineArg, Failure, Global, PackArgs, Verb, Verdict, format_problem, say};
use synod_offline::check::{Checked, Report};
use synod_offline::scratch::Files;
use synod_programs::choice;

/// The verb `check`.
pub static CHECK: Verb = Verb {
    path: &["check"],
    command: || Check::augment_args(clap::Command::new("check")),
    run: |given, global| Verb::parse::<Check>(given)?.run(global),
    examples: &[("check", &["synod check", "synod check bank.pl --json"])],
};

/// Find the mistakes in a program, without a node
///
/// Prints each error and warning as FILE:LINE:COLUMN, and exits with 1 if there is one: syntax errors, singleton
/// variables, unknown predicates, writes to undeclared ones, values of the wrong type, and more.
///
/// A note names a goal that can never work, such as caller/1 in a handler. It does not change the exit status.
///
/// The comment `% synod:ignore` at the end of a line, or alone above it, turns off the warnings and notes of that line.
#[derive(Debug, Args)]
pub(super) struct Check {
    /// Prolog program; the files that it loads are checked with it [default: the program of synod.toml]
    file: Option<PathBuf>,
    #[command(flatten)]
    engine: EngineArg,
    #[command(flatten)]
    packs: PackArgs,
    /// Allow reading files in this folder, besides the program's own folder; may be repeated
    #[arg(
        long,
        env = "SYNOD_ALLOW_READ",
        value_name = "DIR",
        value_delimiter = ':',
        hide_env = true
    )]
    #[arg(help_heading = "Permissions")]
    allow_read: Vec<PathBuf>,
}

impl Check {
    pub(super) fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let file = project::program(self.file.as_deref())?;
        let Report { problems, unknown } = self.report(&file)?;
        let mut out = global.out().for_verdict();
        problems.iter().try_for_each(|it| out.either(it, line_of(it)))?;
        if !unknown.is_empty() {
            say(format_args!(
                "synod: undefined predicates are not reported, since they may come from {}: put its program into \
                 the same folder, or ask a node with `synod deploy --strict --dry-run`",
                Vec::from_iter(unknown).join(" or ")
            ));
        }
        if !out.is_json() {
            say(format_args!("{}: {}", file.display(), summary(&problems)));
        }
        Ok(if problems.iter().all(|it| it.severity == "note") { Verdict::Yes } else { Verdict::No })
    }

    /// Checks a file. The problems name their files as the command line would. Blocks.
    fn report(&self, file: &Path) -> Result<Report, Failure> {
        // A link to a file is not resolved: a deployment takes the files that are beside the link.
        let given_folder = file.parent().unwrap_or(Path::new(""));
        let folder = file.metadata().and_then(|_| given_folder.join(".").canonicalize());
        let folder = folder.map_err(|e| Failure::in_file(file, e))?;
        let program = folder.join(file.file_name().unwrap_or_default());
        let (project, tested) = (Project::of(file)?, tested_by(&program));
        let linked = program.canonicalize().ok().and_then(|it| Some(it.parent()?.to_owned()));
        let readable = self.allow_read.iter().cloned().chain(project.readable()).chain(linked);
        let options = AgentOptions {
            engine: Some(choice::engine_of(
                tested.as_ref().unwrap_or(&program),
                self.engine.asked,
            )?),
            allow_pack: self.packs.allow_pack.iter().cloned().chain(project.packs()).collect(),
            allow_read: readable.map(|it| absolute(&it)).collect::<Result<_, _>>()?,
            ..AgentOptions::default()
        };
        let agent = file.file_stem().unwrap_or_default().to_string_lossy();
        let checked =
            Checked { program: &program, folder: &folder, agent: &agent, options: &options };
        let report = match tested {
            None => checked.report(),
            Some(tested) => {
                let files = Files::create().map_err(Failure::of)?;
                let both = files.path().join("test.pl");
                std::fs::write(&both, program_text(&tested)).map_err(Failure::of)?;
                Checked { program: &both, agent: AGENT, ..checked }.report_of_engine()
            }
        };
        let mut report = report.map_err(|e| Failure::in_file(file, e))?;
        for problem in &mut report.problems {
            if let Ok(name) = Path::new(&problem.file).strip_prefix(&folder) {
                problem.file = given_folder.join(name).display().to_string();
            }
        }
        Ok(report)
    }
}

/// Returns a problem as one line, in which no text of the program can control the terminal.
pub(super) fn line_of(problem: &Problem) -> String {
    format_problem(problem).replace(char::is_control, " ")
}

/// Counts problems, as in `1 error and 2 warnings`.
pub(super) fn summary(problems: &[Problem]) -> String {
    let counts = ["error", "warning", "note"].into_iter().filter_map(|kind| {
        let count = problems.iter().filter(|it| it.severity == kind).count();
        (count > 0).then(|| format!("{count} {kind}{}", if count == 1 { "" } else { "s" }))
    });
    counts
        .reduce(|errors, warnings| format!("{errors} and {warnings}"))
        .unwrap_or("no problems".to_owned())
}
