//! The loop of `synod dev`: check, test, deploy, and wait for the next save.

use super::child::{Ended, Job};
use super::flags::{Flags, Source};
use super::folder::Folder;
use super::links::Links;
use super::node::{Node, show_log};
use crate::cli::test::publish_modules;
use crate::cli::watch::Watch;
use serde_json::json;
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Instant;
use synod_api::{ActAs, Deployment, EngineKind};
use synod_cli::{Client, Failure, Global, encode, eprint, say};
use synod_programs::{choice, sources};
use synod_verbs::test_files::tests_beside;

/// What the command line has asked for.
pub(super) struct Setup {
    pub(super) program: PathBuf,
    pub(super) with: Vec<PathBuf>,
    pub(super) engine: Option<EngineKind>,
    pub(super) source: Source,
    pub(super) folder: Folder,
    pub(super) port: Option<u16>,
    pub(super) users: Vec<ActAs>,
    pub(super) is_strict: bool,
}

pub(super) struct Session {
    global: Global,
    setup: Setup,
    /// The flags with which the node runs.
    flags: Flags,
    client: Client,
    watch: Watch,
    node: Node,
    /// The verbs that may be running. They are kept here so that an interrupted round can stop them.
    jobs: Vec<Job>,
}

/// What has become of a save.
enum Round {
    /// With what the tests have said.
    Deployed(String),
    /// With the step that has failed.
    Failed(&'static str),
    /// With the files that were saved meanwhile.
    Outdated(Vec<String>),
}

impl Session {
    pub(super) fn new(global: Global, setup: Setup, flags: Flags) -> Result<Self, Failure> {
        let further = setup.with.iter().chain([&setup.source.file]).map(std::path::absolute);
        let further = further.collect::<Result<_, _>>()?;
        let watch =
            Watch::of_project(&std::path::absolute(&setup.program)?, project_files, further)?;
        let (client, node) = (Client::new(&setup.folder.data), Node::default());
        Ok(Self { global, setup, flags, client, watch, node, jobs: Vec::new() })
    }

    /// Runs until the node ends.
    pub(super) async fn run(&mut self) -> Result<(), Failure> {
        let log = show_log(self.client.clone(), self.setup.folder.agent.clone(), self.global.out());
        tokio::select! {
            biased;
            failure = log => Err(failure),
            ended = self.follow_saves() => ended,
        }
    }

    pub(super) async fn stop(&mut self) {
        self.stop_jobs().await;
        self.node.stop().await;
    }

    async fn follow_saves(&mut self) -> Result<(), Failure> {
        self.start_node().await?;
        self.show_links().await?;
        loop {
            let started = Instant::now();
            let round = self.round().await?;
            self.report(&round, started).await?;
            self.stop_jobs().await;
            let files = match round {
                Round::Outdated(files) => files,
                _ => tokio::select! {
                    files = self.watch.changed() => files?,
                    ended = self.node.ended(&self.setup.folder) => return ended,
                },
            };
            let line = format!("[dev] {} changed", files.join(", "));
            self.global.out().either(&json!({"event": "changed", "files": files}), line)?;
        }
    }

    async fn start_node(&mut self) -> Result<(), Failure> {
        let Setup { source, folder, port, .. } = &self.setup;
        self.node.start(folder, *port, &source.args_for("up", &self.flags)).await
    }

    async fn show_links(&mut self) -> Result<(), Failure> {
        let Setup { folder, users, port, .. } = &mut self.setup;
        let links = Links::of(folder, users, self.flags.contains_key("web-files")).await?;
        // Open pages find the node again after a restart.
        *port = links.port();
        let mut event = json!(links);
        event["event"] = "ready".into();
        event["data"] = std::path::absolute(&folder.data)?.to_string_lossy().into();
        let flag = folder.data_flag();
        self.global.out().either(
            &event,
            format_args!("{links}Other commands reach this node with {flag}. Ctrl-C stops it."),
        )
    }

    /// Restarts the node if `synod.toml` gives it other flags. Returns false if the node keeps the old ones, since these are wrong.
    async fn follow_settings(&mut self) -> Result<bool, Failure> {
        let flags = match self.setup.source.read().map_err(Failure::report) {
            Ok(flags) if flags != self.flags => flags,
            read => return Ok(read.is_ok()),
        };
        let old = std::mem::replace(&mut self.flags, flags);
        self.node.stop().await;
        if let Err(failure) = self.start_node().await {
            failure.print();
            self.flags = old;
            return self.start_node().await.map(|()| false);
        }
        self.show_links().await.map(|()| true)
    }

    async fn round(&mut self) -> Result<Round, Failure> {
        if !self.follow_settings().await? {
            return Ok(Round::Failed("synod.toml"));
        }
        // Both run at once, but the tests matter only after the check has passed.
        let steps =
            [("check", self.start_job("check", &[])?), ("test", self.start_job("test", &[])?)];
        let mut summary = String::new();
        for (step, job) in steps {
            let Ended { is_success, output } = tokio::select! {
                ended = self.jobs[job].ended() => ended?,
                files = self.watch.changed() => return files.map(Round::Outdated),
            };
            let last = output.lines().last().unwrap_or_default();
            last.split(", in ").next().unwrap_or_default().clone_into(&mut summary);
            if !is_success {
                output
                    .lines()
                    .filter(|it| !it.starts_with("ok  "))
                    .for_each(|it| say(format_args!("{it}")));
                if self.setup.is_strict {
                    return Ok(Round::Failed(step));
                }
            }
        }
        // The last save may be too young for the watch to have reported it, and has not been checked.
        let files = self.watch.scan()?;
        if !files.is_empty() {
            return Ok(Round::Outdated(files));
        }
        Ok(if self.deploy().await? { Round::Deployed(summary) } else { Round::Failed("deploy") })
    }

    async fn deploy(&mut self) -> Result<bool, Failure> {
        let program = std::path::absolute(&self.setup.program)?;
        let engine = choice::engine_of(&program, self.setup.engine).ok();
        if let Some(failure) =
            publish_modules(&self.client, &program, engine).await.into_iter().next()
        {
            failure.print();
            return Ok(false);
        }
        // The check and the tests have run, and facts that a save orphans here are only test data.
        let job = self.start_job("deploy", &["--no-strict"])?;
        let Ended { is_success, output } = self.jobs[job].ended().await?;
        // The last line of a success names the version, as the report of the round does.
        let end = output.trim_end().rfind('\n').map_or(0, |at| at + 1);
        eprint(if is_success { &output[..end] } else { &output });
        Ok(is_success)
    }

    async fn report(&self, round: &Round, started: Instant) -> Result<(), Failure> {
        let (agent, ms) = (&self.setup.folder.agent, started.elapsed().as_millis());
        let deployment =
            self.client.get::<Deployment>(&format!("/v1/deployments/{}", encode(agent))).await;
        let version = deployment.ok().and_then(|it| Some(it.current()?.version));
        let running = version.map_or("no version".to_owned(), |it| format!("version {it}"));
        let (event, line) = match round {
            Round::Outdated(_) => return Ok(()),
            Round::Deployed(tests) => (
                json!({"event": "deployed", "version": version, "ms": ms}),
                format!("[dev] {running} of {agent} runs, after {ms} ms; tests: {tests}"),
            ),
            Round::Failed(step) => {
                let rest = match (version, *step) {
                    (None, _) => "runs yet",
                    (_, "deploy") => {
                        "keeps running. If old facts are in the way, `synod dev --reset` deletes them"
                    }
                    _ => "keeps running",
                };
                (
                    json!({"event": "failed", "step": step, "version": version}),
                    format!("[dev] {step} failed; {running} {rest}"),
                )
            }
        };
        self.global.out().either(&event, line)
    }

    /// Starts a verb on the program, and returns its place among the jobs.
    fn start_job(&mut self, verb: &str, own: &[&str]) -> Result<usize, Failure> {
        let Setup { source, folder, program, .. } = &self.setup;
        let mut args = source.args_for(verb, &self.flags);
        args.extend(own.iter().chain(&["--"]).map(OsString::from));
        args.push(program.into());
        self.jobs.push(Job::start(verb, &folder.data, &args)?);
        Ok(self.jobs.len() - 1)
    }

    async fn stop_jobs(&mut self) {
        for job in &mut self.jobs {
            job.stop().await;
        }
        self.jobs.clear();
    }
}

/// Returns the files of a program, of its tests and of its modules, with those that they name and that do not exist yet.
fn project_files(program: &Path) -> BTreeSet<PathBuf> {
    let tests = tests_beside(program);
    let modules = sources::modules_in(program.parent().unwrap_or(program), &[program, &tests]);
    let roots = [program.to_owned(), program.with_extension("plt"), tests];
    let roots = roots.into_iter().chain(modules.into_iter().map(|(_, path)| path));
    roots.flat_map(|root| sources::wanted(&root)).collect()
}
