//! `synod rebuild`.

mod safety;

use super::strict::{self, StrictArgs};
use crate::lines::print_warnings;
use clap::{Args, Subcommand};
use serde_json::Value;
use std::path::PathBuf;
use std::time::Duration;
use synod_api::{AgentInfo, Problem, RebuildInfo, RebuildRequest};
use synod_cli::client::block_on;
use synod_cli::{
    CallError, Client, Failure, Global, Out, Progress, Table, Verb, Verdict, encode, say,
};
use synod_programs::sources;
use tokio::time::sleep;

/// How often the progress is shown.
const INTERVAL: Duration = Duration::from_millis(200);

/// The verb `rebuild`.
pub static REBUILD: Verb = Verb {
    path: &["rebuild"],
    command: || Rebuild::augment_args(clap::Command::new("rebuild")),
    run: |given, global| block_on(Verb::parse::<Rebuild>(given)?.run(global)),
    examples: &[
        ("rebuild", &["synod rebuild bank new_bank.pl", "synod rebuild bank new_bank.pl --swap"]),
        ("rebuild diff", &["synod rebuild diff bank"]),
        ("rebuild accept", &["synod rebuild accept bank --safe"]),
        ("rebuild back", &["synod rebuild back bank"]),
        ("rebuild drop", &["synod rebuild drop bank"]),
    ],
};

/// Recompute an agent's facts with a changed program
///
/// Runs the changed program over the agent's past events and recorded calls, and carries other writes over.
/// The rebuild writes to separate facts while the agent keeps
/// running. Review the result with `synod rebuild diff`, and then swap in the program and its facts atomically with
/// `synod rebuild accept --safe`. The swap also brings the agent's schedules in line with the new facts. For a deployed agent it
/// is a new version. Run these commands on the node that runs the agent.
///
/// Whatever the new program sends, publishes or broadcasts during the rebuild is suppressed, and listed in
/// `synod agent logs NAME.rebuild`. To query the rebuilt facts, run `synod query GOAL --agent NAME.rebuild`.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct Rebuild {
    #[command(subcommand)]
    then: Option<Then>,
    /// Name of the agent
    #[arg(value_name = "AGENT", required = true)]
    name: Option<String>,
    /// Changed Prolog program
    #[arg(required = true)]
    file: Option<PathBuf>,
    /// Start at this log index or time, or at the log's `beginning` [default: where the agent started, if the log is
    /// complete]
    #[arg(long, value_name = "PLACE")]
    from: Option<String>,
    /// For a deployed agent, also deploy this text file, which must be in or below the program's folder; may be repeated
    #[arg(long, value_name = "FILE")]
    with: Vec<PathBuf>,
    /// Accept the rebuild as soon as it has caught up, if that is safe
    ///
    /// The swap is refused if handlers or calls have failed or were skipped, if facts or terms would be lost, if the two programs differ in
    /// their pending activities, or if the differences may have another cause than the changed program.
    #[arg(long)]
    swap: bool,
    /// With --swap, swap even if that is unsafe, and print warnings instead
    #[arg(long, requires = "swap")]
    force: bool,
    #[command(flatten)]
    strict: StrictArgs,
}

/// What becomes of a rebuild.
#[derive(Debug, Subcommand)]
enum Then {
    /// Show the rebuild's progress, and how its facts differ from the agent's
    Diff {
        /// Name of the agent
        name: String,
    },
    /// Swap in the new program and its facts; the old ones are kept for `synod rebuild back`
    ///
    /// If there are warnings, the command prints them and asks at a terminal. Without a terminal it changes
    /// nothing, unless you pass --safe or --yes.
    Accept {
        /// Name of the agent
        name: String,
        /// Never ask: swap if that is safe, and otherwise refuse, as `synod rebuild --swap` does
        #[arg(long)]
        safe: bool,
        /// Swap without asking, even if that is not safe; --safe overrides this
        #[arg(short, long)]
        yes: bool,
    },
    /// Restore the old program and facts, after they have caught up with the events since the swap
    Back {
        /// Name of the agent
        name: String,
    },
    /// Delete the rebuild and its facts, or the old facts after a swap
    Drop {
        /// Name of the agent
        name: String,
    },
}

impl Rebuild {
    pub(crate) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let client = global.client()?;
        let path = |name: &str| format!("/v1/agents/{}/rebuild", encode(name));
        let mut out = global.out();
        match self.then {
            Some(Then::Diff { name }) => {
                let info: RebuildInfo = client.get(&path(&name)).await.map_err(CallError::or_no)?;
                return show(&info, &[], &mut out);
            }
            Some(Then::Accept { name, safe, yes }) => {
                // The node makes further checks, unless somebody has agreed to a loss.
                let mut strict = safe || !yes;
                if strict {
                    let info = client.get(&path(&name)).await.map_err(CallError::or_no)?;
                    if safe { safety::check(&info)? } else { strict = safety::confirm(&info)? }
                }
                let accept = format!("{}/accept?strict={strict}", path(&name));
                return took_place(&client, &accept, &mut out).await;
            }
            Some(Then::Back { name }) => {
                return took_place(&client, &format!("{}/back", path(&name)), &mut out).await;
            }
            Some(Then::Drop { name }) => {
                let _: Value = client.post(&format!("{}/drop", path(&name)), &Value::Null).await?;
                return Ok(Verdict::Yes);
            }
            None => {}
        }
        let (Some(name), Some(file)) = (self.name, self.file) else {
            return Err(Failure::error("name an agent and its changed program"));
        };
        let absolute = |file: &PathBuf| match file.canonicalize() {
            Ok(path) => Ok(path.to_string_lossy().into_owned()),
            Err(e) => Err(Failure::error(format!("{}: {e}", file.display()))),
        };
        let with = self.with.iter().map(absolute).collect::<Result<_, _>>()?;
        let strict = self.strict.apply_to(&file)?;
        if strict {
            let files = sources::files(&file, &self.with)?;
            let engine = strict::engine_of_agent(&client, &name, None).await;
            let (refused, file) = (format!("{name} is not rebuilt"), file.clone());
            let passes =
                move || strict::check_and_test(&refused, (&file, &self.with), &files, engine);
            tokio::task::spawn_blocking(passes).await.map_err(Failure::of)??;
        }
        let request = RebuildRequest { program: absolute(&file)?, from: self.from, with, strict };
        let begun: AgentInfo = client.post(&path(&name), &request).await?;
        print_warnings(&begun.warnings);
        let info = caught_up(&client, &path(&name), &name).await?;
        if self.swap {
            info.carried.iter().for_each(|what| say(format_args!("synod: {what}")));
            if !self.force {
                safety::check(&info)?;
            }
            let accept = format!("{}/accept?strict={}", path(&name), !self.force);
            return took_place(&client, &accept, &mut out).await;
        }
        let verdict = show(&info, &begun.warnings, &mut out)?;
        say(format_args!(
            "synod: nothing has changed yet. Run `synod rebuild accept {name} --safe` to switch \
             to the new program, or `synod rebuild drop {name}` to discard the rebuild"
        ));
        Ok(verdict)
    }
}

/// Shows the progress of a rebuild until it has caught up.
async fn caught_up(client: &Client, path: &str, name: &str) -> Result<RebuildInfo, Failure> {
    let mut progress = Progress::new("handled");
    loop {
        let agents: Vec<AgentInfo> = client.get("/v1/agents").await?;
        let rebuild = format!("{name}{}", synod_api::REBUILD_SUFFIX);
        let Some(agent) = agents.into_iter().find(|agent| agent.name == rebuild) else {
            return Err(Failure::error(format!("the rebuild of {name} was dropped")));
        };
        if !matches!(&*agent.state, "running" | "waiting" | "starting") {
            let why = agent.why.unwrap_or(agent.state);
            return Err(Failure::error(format!("the rebuild has stopped: {why}")));
        }
        match agent.catching_up {
            Some(catching_up) => progress.share(catching_up.done, catching_up.seconds_left),
            None => return Ok(client.get(path).await?),
        }
        sleep(INTERVAL).await;
    }
}

async fn took_place(client: &Client, path: &str, out: &mut Out) -> Result<Verdict, Failure> {
    let agent: AgentInfo = client.post(path, &Value::Null).await.map_err(CallError::or_no)?;
    if out.is_json() {
        out.json(&agent)?;
    } else {
        print_warnings(&agent.warnings);
        let name = &agent.name;
        let program = agent.version.map_or(agent.program.clone(), |it| format!("version {it}"));
        let how = if agent.warnings.is_empty() { "with its facts" } else { "but see the warnings" };
        out.line(format_args!("agent {name} runs {program}, {how}"))?;
    }
    Ok(Verdict::Yes)
}

/// Prints how the facts differ, and the warnings that are not `told` already.
fn show(info: &RebuildInfo, told: &[Problem], out: &mut Out) -> Result<Verdict, Failure> {
    if out.is_json() {
        out.json(info)?;
        return Ok(Verdict::Yes);
    }
    let mut table = Table::new(match info.rebuild {
        Some(_) => ["FACTS", "BEFORE", "REBUILT", "REMOVED", "ADDED"],
        None => ["FACTS", "NOW", "PUT ASIDE", "ONLY NOW (-)", "ONLY ASIDE (+)"],
    });
    for of in info.predicates.iter().chain(&info.schedules) {
        let numbers = [of.old, of.new, of.removed, of.added].map(|n| n.to_string());
        let [old, new, removed, added] = numbers;
        table.row([of.predicate.clone(), old, new, removed, added]);
    }
    table.print(out)?;
    for of in info.predicates.iter().chain(&info.schedules) {
        of.examples.iter().try_for_each(|example| out.line(example))?;
        let others = (of.removed + of.added).saturating_sub(of.examples.len() as u64);
        if others > 0 {
            out.line(format_args!("and {others} more of {}", of.predicate))?;
        }
    }
    if let Some(rebuild) = &info.rebuild {
        let (lag, held_back, failed) = (rebuild.lag, info.held_back, rebuild.failed);
        out.line(format_args!(
            "{lag} commands behind, {held_back} terms held back, {failed} handlers failed"
        ))?;
        info.carried.iter().for_each(|what| say(format_args!("synod: {what}")));
        let new = rebuild.warnings.iter().filter(|warning| !told.contains(warning));
        print_warnings(&new.cloned().collect::<Vec<_>>());
    }
    Ok(Verdict::Yes)
}
