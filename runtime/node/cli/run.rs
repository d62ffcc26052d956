//! `synod run FILE`.

use super::agent_options::{OptionArgs, absolute};
use super::foreground::{self, Foreground, NodeArgs};
use super::space_setup::SpaceSetup;
use super::watch::Watch;
use super::{detach, elsewhere, monitor};
use clap::Args;
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};
use synod::api::{AgentInfo, ErrorBody, LogLine, Reloaded, RunRequest, SpaceInfo};
use synod::node::{JOINING, Node};
use synod_agents::Expected;
use synod_api::clock::unix_micros;
use synod_api::{Code, SOCKET_NAME};
use synod_cli::{CallError, Client, Failure, Global, Signals, Verdict, client, encode, say, units};
use synod_udp_shim::network::monitor::Monitor;
use synod_verbs::{SpaceArg, down, lines};
use tokio::sync::{mpsc, oneshot};
use tracing::level_filters::LevelFilter;

/// All lines that a program has printed before its log is followed.
const MAX_EARLIER_LINES: usize = usize::MAX;
const CLAIM_RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// The interval at which is checked whether a space has been rejoined.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long printing the rest of an agent's output may take after the node has stopped.
const OUTPUT_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a node that answers no more may take to end.
const END_TIMEOUT: Duration = Duration::from_secs(10);

/// Run a Prolog program as an agent
///
/// If a node is running on the data folder, the agent runs on that node and this command shows its output. Otherwise
/// this command also acts as the node. Press Ctrl-C to stop the agent.
#[derive(Debug, Args)]
pub(crate) struct Run {
    /// Prolog program to run
    file: PathBuf,
    /// Name of the agent [default: the file name without .pl]
    #[arg(long, env = "SYNOD_AGENT", value_name = "NAME", hide_env = true)]
    agent: Option<String>,
    #[command(flatten)]
    pub(super) space: SpaceArg,
    /// Create the space named by --space first, if it does not exist
    #[arg(long, env = "SYNOD_CREATE", hide_env = true, value_parser = units::switch(),
          requires = "space", conflicts_with_all = ["join", "cluster"])]
    #[arg(hide_short_help = true)]
    pub(super) create: bool,
    /// Join the space of this ticket first, if this node has not joined it yet
    #[arg(
        long,
        env = "SYNOD_JOIN",
        value_name = "TICKET",
        hide_env = true,
        conflicts_with = "cluster"
    )]
    #[arg(hide_short_help = true)]
    pub(super) join: Option<String>,
    /// Always refused, because an agent writes and an observer cannot
    #[arg(long, env = "SYNOD_OBSERVE", hide = true, value_parser = units::switch())]
    observe: bool,
    /// Start a new agent with past events: from `beginning`, a log index or a time
    #[arg(long, env = "SYNOD_FROM", value_name = "PLACE", hide_env = true, conflicts_with = "on")]
    #[arg(hide_short_help = true)]
    from: Option<String>,
    /// Run the agent in the background, and start it again whenever the node starts
    #[arg(long, env = "SYNOD_DETACH", hide_env = true, value_parser = units::switch())]
    detach: bool,
    /// Reload the program whenever you save it or a file that it loads from its folder
    ///
    /// See `synod agent reload` for what a reload keeps.
    #[arg(long, env = "SYNOD_WATCH", hide_env = true, value_parser = units::switch(),
          conflicts_with = "detach")]
    watch: bool,
    /// Run the agent on another member of the space, or on the first that accepts it with `any`
    ///
    /// That member must accept programs (`synod up --accept`). The agent keeps running when this node is down.
    #[arg(long, env = "SYNOD_ON", value_name = "NODE", hide_env = true, conflicts_with = "watch")]
    #[arg(hide_short_help = true)]
    on: Option<String>,
    /// Number of other members on which to start standbys, for failover
    #[arg(
        long,
        env = "SYNOD_STANDBY",
        value_name = "N",
        hide_env = true,
        default_value_t = 0,
        conflicts_with = "watch"
    )]
    #[arg(hide_short_help = true)]
    standby: u64,
    #[command(flatten)]
    options: OptionArgs,
    #[command(flatten)]
    node: NodeArgs,
}

impl Run {
    pub(crate) fn run(self, global: &Global) -> Result<Verdict, Failure> {
        if self.observe {
            return Err(Failure::error(
                "an observer cannot run an agent, because an agent writes its position to the \
                 log: run the agent on a member (--join without --observe), or observe without an \
                 agent: synod space join TICKET --observe"
                    .to_owned(),
            ));
        }
        let data = global.data()?;
        let request = self.request()?;
        let setup = SpaceSetup { create: self.create, join: self.join, began: Instant::now() };
        let client = Client::new(&data);
        let is_up = client::block_on(client.is_up())?;
        if self.on.is_some() || self.standby > 0 {
            if !is_up {
                return Err(Failure::error(
                    "--on and --standby need a running node on this host: start one with `synod \
                     up --detach`",
                ));
            }
            let placing = elsewhere::run(&client, global, request, setup, self.on, self.standby);
            return client::block_on(placing);
        }
        if !is_up && !self.detach {
            let monitor = monitor::separate_privileges(global, &data, &self.node)?;
            let (node, begun) = ((self.node.clone(), monitor), SystemTime::now());
            let run = run_as_node(global, &data, node, request, setup, self.watch);
            let (verdict, is_interrupted) =
                foreground::block_on(global, LevelFilter::WARN, self.node.log_json, run)?;
            if is_interrupted {
                go_on_in_background(global, &data, &self.node, begun)?;
            }
            return Ok(verdict);
        }
        if is_up && let Some(flag) = self.node.capability_flag() {
            say(format_args!(
                "synod: --{flag} has no effect, because the node is already running: stop it \
                 first with `synod down`"
            ));
        }
        if is_up && self.node.changes_access(&data) {
            say(format_args!(
                "synod: --private, --allow and --open have no effect, because the node is already \
                 running: stop it first with `synod down`"
            ));
        }
        if is_up && !self.detach {
            return client::block_on(run_attached(&client, global, request, setup, self.watch));
        }
        if is_up {
            return client::block_on(run_detached(&client, global, request, setup, false));
        }
        if self.node.cluster.cluster.is_some() {
            return Err(Failure::error(
                "the space may have to wait for other replicas: start all replicas with `synod up \
                 --detach --cluster …`, then run the agent",
            ));
        }
        let user = monitor::prepare_user(global, &data, &self.node)?;
        detach::start(&data, &self.node, user.as_ref(), global.verbosity())?;
        client::block_on(run_detached(&client, global, request, setup, true))
    }

    fn request(&self) -> Result<RunRequest, Failure> {
        Ok(RunRequest {
            program: absolute(&self.file)?,
            name: self.agent.clone(),
            space: self.space.space.clone().or_else(|| self.node.cluster.cluster.clone()),
            keep: self.detach,
            from: self.from.clone(),
            elapsed_ms: None,
            options: self.options.options()?,
        })
    }
}

/// Runs the agent on a node, which keeps it after this command has ended. A node that was started for it
/// ends if the agent does not run.
async fn run_detached(
    client: &Client,
    global: &Global,
    mut request: RunRequest,
    setup: SpaceSetup,
    is_node_new: bool,
) -> Result<Verdict, Failure> {
    // An agent that was detached before starts with the node, and may be ahead of this request.
    let mut runs_already = false;
    let ran = async {
        setup.apply(client, &mut request).await?;
        if is_node_new {
            setup.date(&mut request);
        }
        let ran = client.post::<AgentInfo>("/v1/run", &request).await;
        runs_already = matches!(&ran, Err(CallError::ErrorReply(why)) if why.code == Code::Exists);
        Ok::<_, Failure>(ran?)
    };
    let ran = ran.await;
    if ran.is_err() && is_node_new && !runs_already {
        down::run(global).await?;
    }
    let info = ran?;
    lines::print_warnings(&info.warnings);
    let mut out = global.out();
    if out.is_json() {
        out.json(&info)?;
    } else if info.state == "stopped" {
        let why = info.why.as_deref().unwrap_or("see `synod agent logs`");
        out.line(format_args!("agent {} has ended: {why}", info.name))?;
    } else if info.state == "standby" {
        let holder = info.holder.as_deref().unwrap_or("another node");
        let AgentInfo { name, space, .. } = &info;
        out.line(format_args!("agent {name} stands by in space {space}: it runs on {holder}"))?;
    } else {
        out.line(format_args!("agent {} runs in space {}", info.name, info.space))?;
    }
    Ok(Verdict::Yes)
}

/// Runs the agent on a node for as long as this command runs.
async fn run_attached(
    client: &Client,
    global: &Global,
    mut request: RunRequest,
    setup: SpaceSetup,
    is_watched: bool,
) -> Result<Verdict, Failure> {
    let mut signals = Signals::new()?;
    setup.apply(client, &mut request).await?;
    // The log of the agent may have lines of earlier runs. Node and command share a clock.
    let mut begins = unix_micros();
    let watch = watch(&request, is_watched)?;
    let AgentInfo { name, space, .. } = client.post("/v1/run", &request).await?;
    let path = format!("/v1/agents/{}", encode(&name));
    let logs = format!("{path}/logs?tail={MAX_EARLIER_LINES}&follow=true");
    let mut lines = client.get_events::<LogLine>(&logs).await?;
    let mut out = global.out();
    let reload_path = format!("{path}/reload");
    let reload = || async { Ok(client.post::<Reloaded>(&reload_path, &Value::Null).await?) };
    let mut watching = pin!(reload_if(watch, reload));
    let shown = loop {
        let line = tokio::select! {
            line = lines.next() => line,
            failure = &mut watching => break Err(failure),
            () = signals.next() => break Ok(()),
        };
        match line {
            Ok(Some(line)) => {
                if let Err(failure) = lines::print_output(&mut out, &line, begins) {
                    break Err(failure);
                }
            }
            Ok(None) => {
                begins = unix_micros();
                let joined = tokio::select! {
                    joined = rejoined(client, &space) => joined,
                    () = signals.next() => break Ok(()),
                };
                if let Err(failure) = joined {
                    return Err(node_ended(client, &name, failure).await);
                }
                let agents: Vec<AgentInfo> = client.get("/v1/agents").await?;
                if !is_there(&agents, &name) {
                    return verdict(&agents, &name);
                }
                lines = client.get_events::<LogLine>(&logs).await?;
            }
            Err(error) => return Err(node_ended(client, &name, error.into()).await),
        }
    };
    let stopped = client.post::<Value>(&format!("{path}/stop"), &Value::Null).await;
    shown?;
    stopped?;
    Ok(Verdict::Yes)
}

/// Returns what a failed request means: that the node has ended, or the failure.
async fn node_ended(client: &Client, name: &str, failure: Failure) -> Failure {
    let ended = async {
        while client.is_up().await.unwrap_or(true) {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    match tokio::time::timeout(END_TIMEOUT, ended).await {
        Ok(()) => Failure::error(format!("the node has stopped, and so has the agent {name}")),
        Err(_) => failure,
    }
}

/// Waits while a node rejoins a space. Its agents resume then.
async fn rejoined(client: &Client, space: &str) -> Result<(), Failure> {
    loop {
        let spaces: Vec<SpaceInfo> = client.get("/v1/spaces").await?;
        if !spaces.iter().any(|info| info.name == space && info.role == JOINING) {
            return Ok(());
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Starts the node again if other commands have detached agents from it, which are to outlive this one.
fn go_on_in_background(
    global: &Global,
    data: &Path,
    args: &NodeArgs,
    begun: SystemTime,
) -> Result<(), Failure> {
    let detached = synod_agents::detached_since(data, begun);
    if detached.is_empty() {
        return Ok(());
    }
    detach::start(data, args, None, global.verbosity())?;
    say(format_args!(
        "[node] continues in the background with {}; stop it with `synod down`",
        detached.join(", ")
    ));
    Ok(())
}

/// Runs a node in this process for as long as the agent runs. Also returns whether Ctrl-C has ended it.
async fn run_as_node(
    global: &Global,
    data: &Path,
    (mut args, monitor): (NodeArgs, Option<Arc<Monitor>>),
    mut request: RunRequest,
    setup: SpaceSetup,
    is_watched: bool,
) -> Result<(Verdict, bool), Failure> {
    let watch = watch(&request, is_watched)?;
    args.awaits_agent = true;
    let mut foreground = Foreground::start(data, args, monitor).await?;
    let expected = foreground.node.agents.expect_agent(&request);
    if let Err(failure) = setup.apply_here(&foreground.node, &mut request).await {
        foreground.stop().await?;
        return Err(failure);
    }
    let ended = run_here(global, data, &mut foreground, (request, setup, expected), watch).await;
    let is_interrupted = foreground.is_interrupted;
    foreground.stop().await?;
    let verdict = match ended? {
        Ended::Agent(verdict) => verdict?,
        // The agent may print while it is stopped.
        Ended::Stopped(printed) => {
            if let Ok(Ok(printed)) = tokio::time::timeout(OUTPUT_TIMEOUT, printed).await {
                printed?;
            }
            Verdict::Yes
        }
    };
    Ok((verdict, is_interrupted))
}

type Printed = oneshot::Receiver<Result<(), Failure>>;

/// The reason for which the node stops.
enum Ended {
    /// The agent has ended, or its output cannot be printed.
    Agent(Result<Verdict, Failure>),
    /// A signal or a client requested it; output is still being printed.
    Stopped(Printed),
}

/// Runs the agent until it ends or the node is to stop.
async fn run_here(
    global: &Global,
    data: &Path,
    foreground: &mut Foreground,
    (mut request, setup, expected): (RunRequest, SpaceSetup, Arc<Expected>),
    watch: Option<Watch>,
) -> Result<Ended, Failure> {
    let mut begins = unix_micros();
    let node = foreground.node.clone();
    if node.cluster.is_some() {
        say(format_args!(
            "[node] the agent starts when the cluster has formed; `synod status` shows the \
             progress"
        ));
    }
    while node.cluster.as_ref().is_some_and(|it| !it.can_serve()) {
        if tokio::time::timeout(POLL_INTERVAL, foreground.stop_requested()).await.is_ok() {
            return Ok(Ended::Agent(Ok(Verdict::Yes)));
        }
    }
    let mut is_reported = false;
    let AgentInfo { name, space, state, .. } = loop {
        match run_agent(&node, &mut request, &setup).await {
            // This may be the first node of a cluster that is being restarted.
            Err(why) if why.code == Code::NoQuorum => {
                if !std::mem::replace(&mut is_reported, true) {
                    say(format_args!(
                        "[node] the agent waits until a majority of its space's voters is \
                         reachable; Ctrl-C ends both"
                    ));
                }
                tokio::select! {
                    () = tokio::time::sleep(CLAIM_RETRY_INTERVAL) => {}
                    () = foreground.stop_requested() => return Ok(Ended::Agent(Ok(Verdict::Yes))),
                }
            }
            // The node's advice needs a node, and this one ends with the command.
            Err(why) if why.code == Code::Exists => {
                return Err(Failure::error(
                    "a detached agent with this name already starts with the node: start the node \
                     and that agent with `synod up`, or choose another name with --agent",
                ));
            }
            ran => break ran?,
        }
    };
    drop(expected);
    node.awaits_agent.store(false, std::sync::atomic::Ordering::Relaxed);
    if state != "stopped" {
        let socket = data.join(SOCKET_NAME);
        say(format_args!(
            "[node] listening on {}; agent {name} runs in space {space}; Ctrl-C ends both",
            socket.display()
        ));
    }
    let reload = || async { node.agents.reload(&name).await.map_err(Failure::from) };
    let mut reloading = pin!(reload_if(watch, reload));
    loop {
        let lines = node.agents.logs(&name, MAX_EARLIER_LINES, true)?;
        let mut printed = print_in_thread(global, lines, begins);
        tokio::select! {
            failure = &mut reloading => return Err(failure),
            () = foreground.stop_requested() => return Ok(Ended::Stopped(printed)),
            printed = &mut printed => if let Ok(Err(failure)) = printed {
                return Ok(Ended::Agent(Err(failure)));
            },
        }
        begins = unix_micros();
        // The agent resumes once its space is rejoined.
        while node.spaces.is_rejoining(&space) {
            tokio::select! {
                () = tokio::time::sleep(POLL_INTERVAL) => {}
                () = foreground.stop_requested() => return Ok(Ended::Agent(Ok(Verdict::Yes))),
            }
        }
        let agents = node.agents.list().await;
        if !is_there(&agents, &name) {
            return Ok(Ended::Agent(verdict(&agents, &name)));
        }
    }
}

/// Runs the agent on the node. If its space is rejoined meanwhile, the outcome of the claim is unknown, and the new
/// member claims the agent again.
async fn run_agent(
    node: &Node,
    request: &mut RunRequest,
    setup: &SpaceSetup,
) -> Result<AgentInfo, ErrorBody> {
    let space = request.space.clone();
    let space = space.as_deref();
    loop {
        let before = member(node, space).await;
        setup.date(request);
        let ran = synod::node::run_agent(&node.spaces, &node.agents, request.clone()).await;
        if !ran.as_ref().is_err_and(|why| why.code == Code::NotClaimed) {
            return ran;
        }
        while space.is_some_and(|space| node.spaces.is_rejoining(space)) {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        if member(node, space).await == before {
            return ran;
        }
        // If the claim was committed, the agent may have been restarted by now.
        let agents = node.agents.list().await;
        if let Some(agent) =
            agents.into_iter().find(|agent| agent.program == request.program && is_alive(agent))
        {
            return Ok(agent);
        }
    }
}

/// Returns this node's member id in a space.
async fn member(node: &Node, space: Option<&str>) -> Option<u64> {
    let members = node.memberships.roster(space).await.ok()?.list().await.ok()?.members;
    members.iter().find(|member| member.is_here).map(|member| member.id)
}

/// Whether an agent has been restarted.
fn is_there(agents: &[AgentInfo], name: &str) -> bool {
    agents.iter().any(|agent| agent.name == name && is_alive(agent))
}

fn is_alive(agent: &AgentInfo) -> bool {
    matches!(&*agent.state, "running" | "standby" | "waiting" | "paused")
}

fn watch(request: &RunRequest, is_watched: bool) -> Result<Option<Watch>, Failure> {
    is_watched.then(|| Watch::new(Path::new(&request.program))).transpose()
}

/// Reloads the program whenever it is saved, if it is watched. Returns only errors.
async fn reload_if<R>(watch: Option<Watch>, reload: impl Fn() -> R) -> Failure
where
    R: Future<Output = Result<Reloaded, Failure>>,
{
    match watch {
        Some(mut watch) => watch.reload_on_change(reload).await,
        None => std::future::pending().await,
    }
}

/// Prints in a separate thread, so that a blocked terminal does not block the node.
fn print_in_thread(global: &Global, mut lines: mpsc::Receiver<LogLine>, begins: u64) -> Printed {
    let (done, printed) = oneshot::channel();
    let mut out = global.out();
    std::thread::spawn(move || {
        let mut print_all = || {
            while let Some(line) = lines.blocking_recv() {
                lines::print_output(&mut out, &line, begins)?;
            }
            Ok(())
        };
        drop(done.send(print_all()));
    });
    printed
}

/// Returns the result of an agent whose log has ended.
fn verdict(agents: &[AgentInfo], name: &str) -> Result<Verdict, Failure> {
    match agents.iter().find(|agent| agent.name == name) {
        Some(AgentInfo { state, why, .. }) if state == "failed" => {
            let why = why.as_deref().unwrap_or("see `synod agent logs`");
            Err(Failure::error(format!("agent {name} failed: {why}")))
        }
        _ => Ok(Verdict::Yes),
    }
}
