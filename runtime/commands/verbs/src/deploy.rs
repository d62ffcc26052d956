//! `synod deploy`.

use super::comparison::show_all;
use super::project;
use super::strict::{self, StrictArgs};
use crate::{SpaceArg, lines};
use clap::{Args, Subcommand};
use serde_json::{Value, json};
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use synod_api::{
    DeployPlan, DeployRequest, Deployed, Deployment, Hazard, MemberOverview, Overview,
    RollbackRequest, Status,
};
use synod_capability::MAX_BODY_BYTES;
use synod_cli::client::block_on;
use synod_cli::{
    CallError, Client, EngineArg, Failure, Global, Table, Verb, Verdict, consent, encode, say,
    units,
};
use synod_programs::sources;
use tokio::time::{Instant, sleep};

/// How long the other members get to load a version before those that lack it are named.
const FOLLOW_TIMEOUT: Duration = Duration::from_secs(5);
/// How long they get to end an agent that is no longer deployed.
const END_TIMEOUT: Duration = Duration::from_secs(2);
const INTERVAL: Duration = Duration::from_millis(100);

/// The verb `deploy`.
pub static DEPLOY: Verb = Verb {
    path: &["deploy"],
    command: || Deploy::augment_args(clap::Command::new("deploy")),
    run: |given, global| block_on(Verb::parse::<Deploy>(given)?.run(global)),
    examples: &[
        (
            "deploy",
            &[
                "synod deploy",
                "synod deploy todo.pl --strict",
                "synod deploy shop.pl --with prices.csv",
            ],
        ),
        ("deploy history", &["synod deploy history todo"]),
        ("deploy rollback", &["synod deploy rollback todo", "synod deploy rollback todo 3"]),
        ("deploy remove", &["synod deploy remove todo"]),
    ],
};

/// Deploy a program to the members of a space
///
/// Checks the program, stores it in the space, and switches the agent and all its standbys to the new version.
///
/// The program runs on this node, on the replicas of a --cluster, and on members that were started with --accept
/// members. A deployment sets no limits or permissions: the owner of each node gives them to `synod up`.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(super) struct Deploy {
    /// Prolog program; the files that it loads from its folder are deployed with it [default: the program of synod.toml]
    file: Option<PathBuf>,
    /// Name of the agent [default: the file name without .pl]
    #[arg(long, env = "SYNOD_AGENT", value_name = "NAME", hide_env = true)]
    agent: Option<String>,
    /// Also deploy this text file, which must be in or below the program's folder; may be repeated
    #[arg(long, value_name = "FILE")]
    with: Vec<PathBuf>,
    /// First replay the events and calls of this last period, such as 1d, and show what would have differed
    ///
    /// If something differs or cannot be repeated, the command asks at a terminal. Otherwise it deploys nothing, and exits
    /// with 1.
    #[arg(long, value_name = "PERIOD", value_parser = period)]
    compare: Option<u64>,
    /// With --compare, deploy whatever differs
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    strict: StrictArgs,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    dry_run: DryRun,
    #[command(flatten)]
    engine: EngineArg,
    #[command(flatten)]
    space: SpaceArg,
    #[command(subcommand)]
    other: Option<Other>,
}

#[derive(Debug, Subcommand)]
enum Other {
    /// List the versions of a deployed agent
    History(Named),
    /// Deploy an earlier version again; what the later versions have written stays
    Rollback {
        #[command(flatten)]
        of: Named,
        /// Number of the version [default: the previous version]
        #[arg(id = "number", value_name = "VERSION")]
        version: Option<u64>,
        #[command(flatten)]
        confirm: Confirm,
        #[command(flatten)]
        dry_run: DryRun,
    },
    /// Stop a deployed agent and delete its versions
    ///
    /// On nodes where `synod run` started it, the agent keeps running its last version until you reload it. The facts are
    /// kept.
    Remove(Named),
}

#[derive(Debug, Args)]
struct DryRun {
    /// Print the plan and change nothing; exit with 2 if the deployment would be refused
    #[arg(long)]
    dry_run: bool,
}

#[derive(Debug, Args)]
struct Confirm {
    /// Accept a change that is refused as a likely mistake: rename, open, overlap, arity or handler; may be repeated
    ///
    /// `rename` keeps the values of a column under a new name. `open` removes the last export, so that all predicates can be
    /// called. `overlap` starts a new agent that does work of another one. `arity` leaves facts behind under their
    /// predicate's previous arity. `handler` keeps a clause of on/1 that is never called.
    #[arg(long, value_name = "CHANGE")]
    #[arg(value_delimiter = ',', value_parser = hazard)]
    confirm: Vec<Hazard>,
}

#[derive(Debug, Args)]
struct Named {
    /// Name of the agent
    name: String,
    #[command(flatten)]
    space: SpaceArg,
}

impl Deploy {
    pub(super) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let (client, author) =
            (global.client()?, std::env::var("USER").ok().filter(|it| !it.is_empty()));
        let path = |name: &str, rest: &str| format!("/v1/deployments/{}{rest}", encode(name));
        match self.other {
            None => {
                let (file, text) =
                    (project::program(self.file.as_deref())?, |it: Option<&OsStr>| {
                        it.unwrap_or_default().to_string_lossy().into_owned()
                    });
                let (name, files) = (
                    self.agent.unwrap_or_else(|| text(file.file_stem())),
                    sources::files(&file, &self.with)?,
                );
                let is_strict = self.strict.apply_to(&file)?;
                let mut request = DeployRequest {
                    main: text(file.file_name()),
                    files,
                    engine: self.engine.asked,
                    space: self.space.space,
                    author,
                    dry_run: self.dry_run.dry_run || self.compare.is_some() || is_strict,
                    compare_ms: self.compare,
                    confirm: self.confirm.confirm,
                };
                if json!(request).to_string().len() > MAX_BODY_BYTES {
                    return Err(Failure::in_file(
                        &file,
                        "a deployed program and its files can have at most 1 MiB: load data with \
                         `synod import`, or publish parts of the program with `synod module \
                         publish`",
                    ));
                }
                if is_strict {
                    let engine = match request.engine {
                        None => {
                            strict::engine_of_agent(&client, &name, request.space.as_deref()).await
                        }
                        asked => asked,
                    };
                    let refused = format!("{name} is not deployed");
                    let (file, files) = (file.clone(), request.files.clone());
                    let passes = move || {
                        strict::check_and_test(&refused, (&file, &self.with), &files, engine)
                    };
                    tokio::task::spawn_blocking(passes).await.map_err(Failure::of)??;
                }
                let post = async |request: &DeployRequest| {
                    let mut done = client.post::<Deployed>(&path(&name, ""), request).await;
                    if let Ok(tried) = &mut done
                        && is_strict
                        && request.dry_run
                    {
                        strict::judge(&name, request, tried);
                    }
                    add_folder(&mut done, &file, request);
                    done
                };
                let mut done = post(&request).await?;
                if request.dry_run && !self.dry_run.dry_run {
                    if let Some(why) = &done.plan.refusal {
                        lines::print_warnings(&done.warnings);
                        return Err(Failure::error(why));
                    }
                    if self.compare.is_some() {
                        check_agreement(global, &name, &done, self.yes)?;
                    }
                    // The same text is sent again, whatever has become of the file.
                    (request.dry_run, request.compare_ms) = (false, None);
                    let comparison = done.plan.comparison;
                    done = post(&request).await?;
                    done.plan.comparison = comparison;
                }
                tell(&client, global, &name, done).await
            }
            Some(Other::Rollback {
                of: Named { name, space },
                version,
                confirm: Confirm { confirm },
                dry_run: DryRun { dry_run },
            }) => {
                let request =
                    RollbackRequest { version, space: space.space, author, dry_run, confirm };
                tell(
                    &client,
                    global,
                    &name,
                    client.post(&path(&name, "/rollback"), &request).await?,
                )
                .await
            }
            Some(Other::History(Named { name, space })) => {
                let query =
                    space.space.map(|it| format!("?space={}", encode(&it))).unwrap_or_default();
                history(global, &client.get(&path(&name, &query)).await.map_err(CallError::or_no)?)
            }
            Some(Other::Remove(Named { name, space })) => {
                let done: Value = client
                    .post(&path(&name, "/remove"), &json!({"space": space.space}))
                    .await
                    .map_err(CallError::or_no)?;
                name_remaining(&client, &name, space.space.as_deref()).await;
                global.answer(&done, format_args!("{name} is no longer deployed"))
            }
        }
    }
}

fn hazard(text: &str) -> Result<Hazard, String> {
    let found = Hazard::ALL.into_iter().find(|it| it.name() == text);
    found.ok_or_else(|| format!("give one of {}", Hazard::ALL.map(Hazard::name).join(", ")))
}

fn period(text: &str) -> Result<u64, String> {
    let period = Some(units::milliseconds_with_unit(text)?).filter(|it| *it > 0);
    period.ok_or_else(|| "that would compare nothing: give a period such as 1d".to_owned())
}

/// Shows the comparison of a dry run. Fails unless nothing differs or the user agrees.
fn check_agreement(
    global: &Global,
    name: &str,
    tried: &Deployed,
    has_agreed: bool,
) -> Result<(), Failure> {
    let Some(compared) = &tried.plan.comparison else {
        return Err(Failure::error("nothing was compared"));
    };
    let mut out = global.out().for_verdict();
    if !out.is_json() {
        show_all(name, compared, &mut out)?;
    }
    let asks = !out.is_json() && consent::is_attended();
    if compared.is_clean() || has_agreed || asks && consent::agrees("Deploy anyway?")? {
        return Ok(());
    }
    if out.is_json() {
        out.json(tried)?;
    }
    let why = if compared.differ > 0 { "it behaves differently" } else { "a part was skipped" };
    Err(Failure::No(format!(
        "the new version of {name} was not deployed, because {why}: add --yes to accept that"
    )))
}

/// Says where an agent goes on after its deployment was removed.
async fn name_remaining(client: &Client, name: &str, space: Option<&str>) {
    let end = Instant::now() + END_TIMEOUT;
    while let Ok(Status { whole, default_space, .. }) = client.get("/v1/status?whole=true").await {
        let space = space.unwrap_or(&default_space);
        let agents = whole.iter().filter(|it| it.space == space).flat_map(|it| &it.agents);
        let own = agents.filter(|it| it.name.split('@').next() == Some(name));
        let nodes: Vec<&str> =
            own.flat_map(|it| it.node.iter().chain(&it.standby)).map(String::as_str).collect();
        if nodes.is_empty() {
            return;
        }
        if Instant::now() >= end {
            return say(format_args!(
                "synod: {name} keeps running on {}, where `synod run` has started it: to end it, \
                 run `synod agent stop {name}` there",
                nodes.join(", ")
            ));
        }
        sleep(INTERVAL).await;
    }
}

/// Names files as the command line does. The node knows only their paths from the program's folder.
fn add_folder(done: &mut Result<Deployed, CallError>, program: &Path, request: &DeployRequest) {
    let folder = program.parent().unwrap_or(Path::new(""));
    let add = |text: &mut String| {
        if text.split(':').next().is_some_and(|file| request.files.contains_key(file)) {
            *text = folder.join(text.as_str()).display().to_string();
        }
    };
    match done {
        Ok(done) => done.warnings.iter_mut().for_each(|it| add(&mut it.file)),
        Err(CallError::ErrorReply(error)) => {
            add(&mut error.message);
            error.problems.iter_mut().for_each(|it| add(&mut it.file));
        }
        Err(_) => {}
    }
}

/// Returns the sentences of a plan, each with its topic.
fn plan_lines(plan: &DeployPlan) -> Vec<(&'static str, String)> {
    let topics = [
        ("migration", plan.migrations.clone()),
        ("orphaned facts", plan.orphaned_facts.clone()),
        ("rename", plan.renames.clone()),
        ("export", plan.removed_exports.clone()),
        ("schedule", plan.schedules.iter().map(ToString::to_string).collect()),
        ("schedule", plan.start_schedules.clone()),
        ("pending work", plan.unhandled.iter().map(ToString::to_string).collect()),
        ("workflows", plan.workflows.clone()),
        ("same events", plan.overlaps.clone()),
        ("missing grant", plan.missing_grants.clone()),
    ];
    topics.into_iter().flat_map(|(topic, all)| all.into_iter().map(move |it| (topic, it))).collect()
}

/// Prints the result of a dry run.
fn show_plan(global: &Global, name: &str, done: &Deployed) -> Result<Verdict, Failure> {
    let Deployed { space, version, is_new, plan, .. } = done;
    let (mut others, planned) = (done.warnings.clone(), plan.warnings());
    others.retain(|it| !planned.contains(&it.text));
    lines::print_warnings(&others);
    let is_clean = plan.comparison.as_ref().is_none_or(|it| it.is_clean());
    let mut text = match (&plan.refusal, is_new) {
        (Some(_), _) => format!("dry run: version {version} of {name} would be refused in {space}"),
        (None, true) if !is_clean => {
            format!("dry run: version {version} of {name} would need --yes in {space}")
        }
        (None, true) => {
            format!("dry run: version {version} of {name} would be deployed in {space}")
        }
        (None, false) => {
            format!("dry run: version {version} of {name} is deployed in {space} already")
        }
    };
    text.extend(plan_lines(plan).into_iter().map(|(topic, it)| format!("\n  {topic}: {it}")));
    let mut out = global.out().for_verdict();
    if let Some(compared) = plan.comparison.as_ref().filter(|_| !out.is_json()) {
        show_all(name, compared, &mut out)?;
    }
    out.either(done, text)?;
    let verdict = if is_clean { Verdict::Yes } else { Verdict::No };
    plan.refusal.as_ref().map_or(Ok(verdict), |why| Err(Failure::error(why)))
}

/// Says where a version runs, and where it does not.
async fn tell(
    client: &Client,
    global: &Global,
    name: &str,
    done: Deployed,
) -> Result<Verdict, Failure> {
    if done.dry_run {
        return show_plan(global, name, &done);
    }
    lines::print_warnings(&done.warnings);
    let warned = done.plan.warnings();
    for (topic, text) in plan_lines(&done.plan).into_iter().filter(|it| !warned.contains(&it.1)) {
        say(format_args!("synod: {topic}: {text}"));
    }
    let Deployed { space, version, is_new, .. } = &done;
    let (mut line, end) = (
        format!("version {version} of {name} is deployed in {space}"),
        Instant::now() + FOLLOW_TIMEOUT,
    );
    line.extend((!is_new).then_some(" already"));
    // It is deployed, whatever becomes of these requests.
    while let Ok(Status { whole, .. }) = client.get("/v1/status?whole=true").await
        && let Some(Overview { members, agents, .. }) = whole.iter().find(|it| it.space == *space)
    {
        let own = agents
            .iter()
            .filter(|it| it.name.split('@').next() == Some(name) && it.version == Some(*version));
        let runs: Vec<String> = own
            .clone()
            .filter(|it| it.state == "running")
            .filter_map(|it| it.node.clone())
            .collect();
        let standby: Vec<String> = own.flat_map(|it| it.standby.clone()).collect();
        let is_named = |node: &str| {
            done.plan.missing_grants.iter().any(|it| it.starts_with(&format!("{node} cannot ")))
        };
        let lacking = members.iter().filter(|it| {
            !runs.contains(&it.node) && !standby.contains(&it.node) && !is_named(&it.node)
        });
        let declines = |member: &MemberOverview| member.declined.get(name) == Some(version);
        // A member that accepts no deployments, such as a laptop, matters only if it has another program for the agent.
        let lacking = lacking.filter(|it| !declines(it) || it.outdated.iter().any(|it| it == name));
        if lacking.clone().any(|it| it.up && !declines(it)) && Instant::now() < end {
            sleep(INTERVAL).await;
            continue;
        }
        for member in lacking {
            let why = if declines(member) {
                "the node keeps its own program until it is started with `--accept members`"
            } else if member.up {
                "the node is still loading the program, or cannot load it: see `synod status` there"
            } else {
                "the node is unreachable"
            };
            say(format_args!("synod: the new version is not ready on {}: {why}", member.node));
        }
        line.extend((!runs.is_empty()).then(|| format!("; it runs on {}", runs.join(", "))));
        line.extend(
            (!standby.is_empty()).then(|| format!("; it stands by on {}", standby.join(", "))),
        );
        break;
    }
    global.answer(&done, line)
}

fn history(global: &Global, all: &Deployment) -> Result<Verdict, Failure> {
    let (mut out, mut table) =
        (global.out(), Table::new(["VERSION", "INDEX", "HASH", "AT", "BY", ""]));
    if out.is_json() {
        return all.versions.iter().try_for_each(|it| out.json(it)).map(|()| Verdict::Yes);
    }
    for it in &all.versions {
        let remarks = [
            (all.current() == Some(it)).then(|| "current".to_owned()),
            (all.pending() == Some(it)).then(|| "pending".to_owned()),
            it.repeats.map(|old| format!("rollback to {old}")),
            it.swap.then(|| "rebuild".to_owned()),
            it.failed.is_some().then(|| "failed".to_owned()),
        ];
        let (index, remarks) = (
            it.index.map_or("-".to_owned(), |it| it.to_string()),
            remarks.into_iter().flatten().collect::<Vec<_>>(),
        );
        table.row([
            it.version.to_string(),
            index,
            format!("{:.8}", it.hash),
            it.at.clone(),
            it.author.clone(),
            remarks.join(", "),
        ]);
    }
    table.print(&mut out)?;
    // An error can have several lines, and is too long for a column.
    for it in &all.versions {
        if let Some(why) = &it.failed {
            out.line(format_args!("\nversion {} failed: {why}", it.version))?;
        }
    }
    Ok(Verdict::Yes)
}
