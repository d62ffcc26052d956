//! `--strict` of `synod deploy` and `synod rebuild`: what a version has to pass before it is stored.
//!
//! The check and the tests run here, where the tests are. The rest is judged from a dry run, so it works with any node.

use super::check::{line_of, summary};
use super::project::Project;
use super::test_files::tests_beside;
use clap::Args;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use synod_api::{DeployRequest, Deployed, Deployment, EngineKind, Problem, Status};
use synod_cli::{Client, Failure, encode, say};
use synod_programs::{choice, sources};
use synod_prolog::{lint, source_text};

#[derive(Debug, Args)]
pub(super) struct StrictArgs {
    /// First run `synod check` and the tests, and refuse warnings and orphaned facts [default: `strict` in synod.toml]
    #[arg(long)]
    strict: bool,
    /// Skip that, even if the project is strict
    #[arg(long)]
    no_strict: bool,
}

impl StrictArgs {
    pub(super) fn apply_to(&self, program: &Path) -> Result<bool, Failure> {
        match (self.strict, self.no_strict) {
            (false, false) => Project::of(program)?.is_strict(),
            (_, is_skipped) => Ok(!is_skipped),
        }
    }
}

fn refusal(refused: &str, why: &str) -> String {
    format!("{refused}, because {why}: correct that, or add --no-strict")
}

/// Returns the engine that an agent keeps unless a deployment names another.
pub(super) async fn engine_of_agent(
    client: &Client,
    name: &str,
    space: Option<&str>,
) -> Option<EngineKind> {
    let query = space.map(|it| format!("?space={}", encode(it))).unwrap_or_default();
    let history =
        client.get::<Deployment>(&format!("/v1/deployments/{}{query}", encode(name))).await;
    if let Some(current) = history.as_ref().ok().and_then(Deployment::current) {
        return synod_api::hex::fixed(&current.hash).map(|hash| choice::engine_in(&hash));
    }
    let Status { agents, .. } = client.get("/v1/status").await.ok()?;
    agents.iter().find(|it| it.name == name)?.engine
}

/// Fails unless these files of a program pass the check and their tests. The error begins with `refused`. Blocks.
pub(super) fn check_and_test(
    refused: &str,
    (program, further): (&Path, &[PathBuf]),
    texts: &BTreeMap<String, String>,
    engine: Option<EngineKind>,
) -> Result<(), Failure> {
    let refuse = |why: &str| Err(Failure::error(refusal(refused, why)));
    let (checked, problems) = run::<Problem>("check", program, engine)?;
    problems.iter().for_each(|it| say(format_args!("{}", line_of(it))));
    if !checked.status.success() {
        synod_cli::eprint(&String::from_utf8_lossy(&checked.stderr));
        return match problems.is_empty() {
            true => refuse("it cannot be checked"),
            false => refuse(&format!("the check has found {}", summary(&problems))),
        };
    }
    let mut files = [program, &tests_beside(program)].map(sources::find).into_iter().flatten();
    let mut passed = "there are no tests".to_owned();
    if files.any(|it| std::fs::read(it).is_ok_and(|bytes| lint::has_tests(&source_text(&bytes)))) {
        let (tested, results) = run::<Value>("test", program, engine)?;
        synod_cli::eprint(&String::from_utf8_lossy(&tested.stderr));
        let failed = results.iter().filter(|it| it["passed"] == false && it["why"] != "skipped");
        for test in failed.clone() {
            let [output, test, why] =
                ["output", "test", "why"].map(|it| test[it].as_str().unwrap_or_default());
            output.lines().for_each(|line| say(format_args!("{line}")));
            say(format_args!("FAILED  {test}: {why}"));
        }
        match failed.count() {
            _ if tested.status.success() => {}
            0 => return refuse("its tests cannot run"),
            count => return refuse(&format!("{count} of its {} tests failed", results.len())),
        }
        let count = results.iter().filter(|it| it["passed"] == true).count();
        passed = format!("{count} test{} passed", if count == 1 { "" } else { "s" });
    }
    // The files were read before the check, and an editor may have saved since.
    if sources::files(program, further)? != *texts {
        return Err(Failure::error(format!(
            "{refused}, because its files changed while they were tested: try again"
        )));
    }
    say(format_args!("synod: the check has found {}, and {passed}", summary(&problems)));
    Ok(())
}

/// Runs a verb as the user would, with the same variables. Returns its lines of JSON.
fn run<T: serde::de::DeserializeOwned>(
    verb: &str,
    program: &Path,
    engine: Option<EngineKind>,
) -> Result<(Output, Vec<T>), Failure> {
    let mut command = Command::new(synod_store::process::this_program());
    command.args([verb, "--json"]).args(engine.map(|it| format!("--engine={}", it.name())));
    // Tests have a node of their own.
    command.arg("--").arg(program).env_remove("SYNOD_URL").env_remove("SYNOD_TOKEN");
    let output =
        command.output().map_err(|e| Failure::error(format!("cannot run `synod {verb}`: {e}")))?;
    let lines = output.stdout.split(|byte| *byte == b'\n');
    let lines = lines.filter_map(|it| serde_json::from_slice(it).ok()).collect();
    Ok((output, lines))
}

/// Adds a refusal to a dry run that shows a loss or a mistake.
///
/// The other remarks of a plan describe states that may be meant and may last, so they would refuse each later version, too.
/// A warning in a published module is for its author.
pub(super) fn judge(name: &str, request: &DeployRequest, tried: &mut Deployed) {
    let Deployed { plan, warnings, .. } = tried;
    let reasons = [
        (!plan.orphaned_facts.is_empty(), "it would leave facts orphaned"),
        (!plan.unhandled.is_empty(), "it has no clause for pending work"),
        (!plan.workflows.is_empty(), "waiting workflows need what it removes"),
        (
            warnings.iter().any(|it| {
                it.severity != "note" && it.line > 0 && request.files.contains_key(&it.file)
            }),
            "it has warnings on the node",
        ),
    ];
    let reasons: Vec<_> =
        reasons.into_iter().filter_map(|(holds, why)| holds.then_some(why)).collect();
    if !reasons.is_empty() {
        plan.refusal
            .get_or_insert(refusal(&format!("{name} is not deployed"), &reasons.join(", and ")));
    }
}
