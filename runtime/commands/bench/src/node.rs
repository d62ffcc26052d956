//! The node that is measured, in a process and a temporary folder of its own.

use super::machine::{processor_time, resident};
use super::rivals::Process;
use serde_json::{Value, json};
use std::fs::{DirBuilder, File};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use synod_api::{
    AgentInfo, AgentOptions, EngineKind, GoalEvent, GoalRequest, MeInfo, Outcome, PeerAnswer,
    RunRequest,
};
use synod_cli::{Client, Failure, say};
use tokio::time::sleep;

/// The name of the agent that is measured.
pub(crate) const AGENT: &str = "bench";
/// The arguments by which a node serves the API on loopback.
pub(crate) const WEB: [&str; 2] = ["--web", "127.0.0.1:0"];
/// How long a query or handler may take. Some go through all facts.
const MAX_TIME: Duration = Duration::from_secs(3600);
/// Maximum memory of the engine.
const MAX_MEMORY: u64 = 8 << 30;
const STOP_TIMEOUT: Duration = Duration::from_secs(60);
/// Short, since measured times end at a poll.
const POLL_INTERVAL: Duration = Duration::from_millis(1);

fn failed(error: std::io::Error) -> Failure {
    Failure::error(format!("the node: {error}"))
}

/// The temporary folder of a bench, removed when dropped.
#[derive(Debug)]
pub struct Folder {
    path: PathBuf,
    /// The data folder, if it was created for the bench.
    created: Option<PathBuf>,
}

impl Folder {
    /// Creates a folder in a data folder, so that the disk is that of a node.
    pub(crate) fn create(data: &Path) -> Result<Self, Failure> {
        let created = (!data.exists()).then(|| data.to_owned());
        let path = data.join(format!("bench-{}", std::process::id()));
        let mut builder = DirBuilder::new();
        builder.mode(0o700).recursive(true).create(data).map_err(|e| Failure::in_file(data, e))?;
        builder.recursive(false).create(&path).map_err(|e| Failure::in_file(&path, e))?;
        Ok(Self { path, created })
    }

    /// Returns the path of the folder.
    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        if let Err(error) = std::fs::remove_dir_all(&self.path) {
            say(format_args!("synod: {}: {error}", self.path.display()));
        }
        if let Some(data) = &self.created {
            // Fails if other files have been added.
            drop(std::fs::remove_dir(data));
        }
    }
}

/// A node in a separate process, killed when dropped.
#[derive(Debug)]
pub struct BenchNode {
    process: Process,
    pub(crate) data: PathBuf,
    /// The engine of the programs that it is given.
    pub(crate) engine: EngineKind,
    pub(crate) max_memory: u64,
    /// The client of its control socket.
    pub client: Client,
}

impl BenchNode {
    /// Starts a node and returns when its control socket is open.
    pub(crate) fn start(folder: &Folder) -> Result<Self, Failure> {
        Self::start_with(folder, 0, &[])
    }

    /// Starts node number `n` with further arguments, which listens for others on this machine.
    pub(crate) fn listening(folder: &Folder, n: usize, more: &[&str]) -> Result<Self, Failure> {
        Self::start_with(folder, n, &[&["--listen", "/ip4/127.0.0.1/tcp/0"], more].concat())
    }

    /// Starts node number `n` with further arguments.
    pub(crate) fn start_with(folder: &Folder, n: usize, more: &[&str]) -> Result<Self, Failure> {
        Self::start_by(Command::new(std::env::current_exe().map_err(failed)?), folder, n, more)
    }

    /// Starts node number `n` by a command that executes Synod, with further arguments.
    pub fn start_by(
        mut command: Command,
        folder: &Folder,
        n: usize,
        arguments: &[&str],
    ) -> Result<Self, Failure> {
        let data = folder.path().join(format!("n{n}"));
        let log = File::options().create(true).append(true).open(folder.path().join("node.log"));
        command
            .args(["up", "--no-mdns", "--node", &format!("bench{n}"), "--data"])
            .arg(&data)
            .args(arguments)
            .env_remove("SYNOD_LISTEN")
            .env_remove("SYNOD_PEER")
            .env_remove("SYNOD_JSON")
            .env_remove("SYNOD_VERBOSE")
            .stdout(Stdio::piped())
            .stderr(log.map_err(failed)?);
        let mut process = Process::start(&mut command).map_err(failed)?;
        let line = process.first_line().map_err(failed)?;
        let node = Self {
            process,
            client: Client::new(&data),
            data,
            engine: EngineKind::Scryer,
            max_memory: MAX_MEMORY,
        };
        if line.is_empty() {
            let log = std::fs::read_to_string(folder.path().join("node.log")).unwrap_or_default();
            let why = log.lines().last().unwrap_or("its log is empty");
            return Err(Failure::error(format!("the node did not start: {why}")));
        }
        Ok(node)
    }

    /// Connects with a node that listens.
    pub(crate) async fn connect(&self, to: &Self) -> Result<PeerAnswer, Failure> {
        let MeInfo { listening, .. } = to.client.get("/v1/peers/id").await?;
        let address = listening.first().ok_or_else(|| Failure::error("a node has no address"))?;
        Ok(self.client.post("/v1/peers/connect", &json!({ "address": address })).await?)
    }

    /// Returns the URL of a node that was started with [`WEB`], and a new token for it.
    pub(crate) async fn web_access(&self) -> Result<(String, String), Failure> {
        let web: Value = self.client.get("/v1/web").await?;
        let made: Value = self.client.post("/v1/web/tokens", &json!({ "role": "admin" })).await?;
        match (web["url"].as_str(), made["token"].as_str()) {
            (Some(url), Some(token)) => Ok((url.to_owned(), token.to_owned())),
            _ => Err(Failure::error("the node does not serve the API over the network")),
        }
    }

    /// Returns a client that asks such a node over the network.
    pub(crate) async fn remote_client(&self) -> Result<Client, Failure> {
        let (url, token) = self.web_access().await?;
        Client::remote(&url, Some(&token), None)
    }

    /// Returns the process id of the node.
    pub fn pid(&self) -> u32 {
        self.process.0.id()
    }

    /// Returns the processor time of the node.
    pub(crate) fn processor_time(&self) -> Result<Duration, Failure> {
        processor_time(self.pid()).ok_or_else(|| Failure::error("the node is gone"))
    }

    /// Shuts the node down.
    pub async fn stop(mut self) -> Result<(), Failure> {
        let _: Value = self.client.post("/v1/shutdown", &Value::Null).await?;
        let deadline = Instant::now() + STOP_TIMEOUT;
        while Instant::now() < deadline {
            if self.process.0.try_wait().map_err(failed)?.is_some() {
                return Ok(());
            }
            sleep(POLL_INTERVAL).await;
        }
        Err(Failure::error("the node did not stop"))
    }

    /// Runs a program as the measured agent, which also runs after the next start of the node.
    pub(crate) async fn run(&self, program: &str) -> Result<(), Failure> {
        self.run_with(program, true).await
    }

    /// As [`BenchNode::run`], with native copies of facts or without.
    pub(crate) async fn run_with(&self, program: &str, copies: bool) -> Result<(), Failure> {
        self.run_named(AGENT, program, None, copies).await
    }

    /// As [`BenchNode::run_with`], under a name and in a space.
    pub(crate) async fn run_named(
        &self,
        name: &str,
        program: &str,
        space: Option<&str>,
        copies: bool,
    ) -> Result<(), Failure> {
        let path = self.program_of(name);
        std::fs::write(&path, program).map_err(|e| Failure::in_file(&path, e))?;
        let request = RunRequest {
            program: path.to_string_lossy().into_owned(),
            name: Some(name.to_owned()),
            space: space.map(str::to_owned),
            from: None,
            elapsed_ms: None,
            options: AgentOptions {
                engine: Some(self.engine),
                max_time_ms: u64::try_from(MAX_TIME.as_millis()).unwrap_or(u64::MAX),
                max_memory: self.max_memory,
                copies,
                allow_http: vec!["127.0.0.1".to_owned()],
                ..AgentOptions::default()
            },
            keep: true,
        };
        let _: AgentInfo = self.client.post("/v1/run", &request).await?;
        Ok(())
    }

    /// Returns the file of an agent's program.
    pub(crate) fn program_of(&self, name: &str) -> PathBuf {
        self.data.join(format!("{name}.pl"))
    }

    /// Stops the agent.
    pub(crate) async fn end(&self) -> Result<(), Failure> {
        let path = format!("/v1/agents/{AGENT}/stop");
        let _: Value = self.client.post(&path, &Value::Null).await?;
        Ok(())
    }

    /// Returns the state of the agent. Fails if the agent has had errors.
    pub(crate) async fn agent(&self) -> Result<AgentInfo, Failure> {
        let agents: Vec<AgentInfo> = self.client.get("/v1/agents").await?;
        let agent = agents.into_iter().find(|agent| is_measured(&agent.name));
        let agent = agent.ok_or_else(|| Failure::error("the agent does not run"))?;
        if agent.failed > 0 || agent.deaths > 0 {
            let why = agent.why.as_deref().unwrap_or("a handler failed");
            return Err(Failure::error(format!("the benchmark's agent is unhealthy: {why}")));
        }
        Ok(agent)
    }

    /// Broadcasts an event; returns its index.
    pub(crate) async fn broadcast(&self, term: &str, space: Option<&str>) -> Result<u64, Failure> {
        committed(self.client.post("/v1/broadcast", &json!({"term": term, "space": space})).await?)
    }

    /// Broadcasts an event, and returns the time until the agent has handled it.
    pub(crate) async fn took(&self, term: &str, space: Option<&str>) -> Result<Duration, Failure> {
        let start = Instant::now();
        let index = self.broadcast(term, space).await?;
        loop {
            let agents: Vec<AgentInfo> = self.client.get("/v1/agents").await?;
            let agent = agents.iter().find(|agent| is_measured(&agent.name));
            if agent.and_then(cursor).is_some_and(|(at, n)| at > index || at == index && n > 0) {
                return Ok(start.elapsed());
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Returns the number of events that the agent has handled, and the resources used.
    pub(crate) async fn progress(&self) -> Result<(u64, Usage), Failure> {
        let agent = self.agent().await?;
        let engine = agent.pid.ok_or_else(|| Failure::error("no engine runs"))?;
        Ok((agent.handled, Usage::of([self.pid(), engine])?))
    }

    /// Checks that a goal succeeds.
    pub(crate) async fn query(&self, goal: &str) -> Result<(), Failure> {
        let request = GoalRequest {
            goal: goal.to_owned(),
            agent: Some(self.agent().await?.name),
            limit: Some(1),
            ..GoalRequest::default()
        };
        let mut events = self.client.post_events::<GoalEvent>("/v1/query", &request).await?;
        while let Some(event) = events.next().await? {
            match event {
                GoalEvent::End { succeeded: true, .. } => return Ok(()),
                GoalEvent::Error(error) => return Err(error.into()),
                GoalEvent::Answer(_) | GoalEvent::Output { .. } | GoalEvent::More => {}
                GoalEvent::End { .. } => break,
            }
        }
        Err(Failure::error(format!("{goal} is false: the measurement is invalid")))
    }
}

/// The memory in bytes, and the processor time, of a node and its agent's engine.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Usage {
    pids: [u32; 2],
    pub(crate) node: u64,
    pub(crate) node_time: Duration,
    pub(crate) engine: u64,
    pub(crate) engine_time: Duration,
    /// The part of it that was used by engines which have been replaced.
    replaced_time: Duration,
}

impl Usage {
    fn of(pids: [u32; 2]) -> Result<Self, Failure> {
        let of = |pid| resident(pid).zip(processor_time(pid));
        let gone = || Failure::error("the node or its engine is gone");
        let [node, engine] = pids;
        let (node, node_time) = of(node).ok_or_else(gone)?;
        let (engine, engine_time) = of(engine).ok_or_else(gone)?;
        Ok(Self { pids, node, node_time, engine, engine_time, replaced_time: Duration::ZERO })
    }

    /// Adds the time of the engines before this one, as far as an earlier measurement has seen it.
    pub(crate) fn after(self, earlier: &Self) -> Self {
        let is_same = self.pids == earlier.pids;
        let replaced_time = if is_same { earlier.replaced_time } else { earlier.engine_time };
        Self { engine_time: self.engine_time + replaced_time, replaced_time, ..self }
    }

    /// Returns the present values of the same processes.
    pub(crate) fn again(&self) -> Result<Self, Failure> {
        Self::of(self.pids)
    }

    #[cfg(test)]
    pub(crate) fn for_test(engine: u32, time: Duration) -> Self {
        let replaced_time = Duration::ZERO;
        Self {
            pids: [0, engine],
            node: 0,
            node_time: time,
            engine: 0,
            engine_time: time,
            replaced_time,
        }
    }

    /// Returns the processor time of both processes.
    pub(crate) fn time(&self) -> Duration {
        self.node_time + self.engine_time
    }
}

/// Whether a name is that of the measured agent, or of an instance of it.
fn is_measured(name: &str) -> bool {
    name.split('@').next() == Some(AGENT)
}

fn cursor(agent: &AgentInfo) -> Option<(u64, u64)> {
    let (index, n) = agent.cursor.split_once('.')?;
    Some((index.parse().ok()?, n.parse().ok()?))
}

/// Returns the index of an event, which must have been committed.
pub(crate) fn committed(outcome: Outcome) -> Result<u64, Failure> {
    match outcome {
        Outcome::Committed { index } => Ok(index),
        Outcome::Refused { why } => {
            Err(Failure::error(format!("an event was not committed: {why}")))
        }
        Outcome::Unknown { id } => {
            Err(Failure::error(format!("the outcome of the event {id} is unknown")))
        }
    }
}
