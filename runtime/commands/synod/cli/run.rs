//! `synod run FILE`.

use super::agent_options::{OptionArgs, of_agent};
use super::following::{
    MAX_EARLIER_LINES, POLL_INTERVAL, is_starting, is_there, reload_if, verdict, watch,
};
use super::foreground::{self, NodeArgs};
use super::run_as_node::{go_on_in_background, run_as_node};
use super::space_setup::SpaceSetup;
use super::{detach, elsewhere, monitor};
use clap::Args;
use serde_json::Value;
use std::path::PathBuf;
use std::pin::pin;
use std::time::{Duration, Instant, SystemTime};
use synod_api::Code;
use synod_api::clock::unix_micros;
use synod_api::{AgentInfo, AgentOptions, LogLine, Reloaded, RunRequest, SpaceInfo};
use synod_cli::{
    CallError, Client, EngineArg, Failure, Global, Signals, Verb, Verdict, client, encode, say,
};
use synod_node::JOINING;
use synod_verbs::{SpaceArg, down, lines};
use tracing::level_filters::LevelFilter;

/// How long a node that answers no more may take to end.
const END_TIMEOUT: Duration = Duration::from_secs(10);

/// The verb `run`.
pub(super) static RUN: Verb = Verb {
    path: &["run"],
    command: || Run::augment_args(clap::Command::new("run")),
    run: |given, global| Verb::parse::<Run>(given)?.run(global),
    examples: &[("run", &["synod run bank.pl", "synod run --detach --max-time 30s bank.pl"])],
};

/// Run a Prolog program as an agent
///
/// If a node is running on the data folder, the agent runs on that node and this command shows its output. Otherwise
/// this command also acts as the node. Press Ctrl-C to stop the agent, unless it is deployed.
///
/// With --cluster, the node stays up whatever becomes of the agent, and retries a start that has failed.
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
    #[arg(long, requires = "space", conflicts_with_all = ["join", "cluster"])]
    #[arg(hide_short_help = true)]
    pub(super) create: bool,
    /// Join the space of this ticket first, if this node has not joined it yet
    #[arg(long, value_name = "TICKET", conflicts_with = "cluster")]
    #[arg(hide_short_help = true)]
    pub(super) join: Option<String>,
    /// Start a new agent with past events: from `beginning`, a log index or a time
    ///
    /// Their handlers start activities, make requests and send messages as for new events. If the program can do that,
    /// this command asks at a terminal. Without a terminal it starts nothing, unless you pass --yes.
    #[arg(long, value_name = "PLACE", conflicts_with = "on")]
    #[arg(hide_short_help = true)]
    from: Option<String>,
    /// With --from, do not ask before requests are sent for past events
    #[arg(short, long)]
    #[arg(hide_short_help = true)]
    yes: bool,
    /// Run the agent in the background, and start it again whenever the node starts
    #[arg(long)]
    detach: bool,
    /// Reload the program whenever you save it or a file that it loads from its folder
    ///
    /// See `synod agent reload` for what a reload keeps.
    #[arg(long, conflicts_with = "detach")]
    watch: bool,
    /// Run the agent on another member of the space, or on the first that accepts it with `any`
    ///
    /// That member must accept programs (`synod up --accept`). The agent keeps running when this node is down.
    #[arg(long, value_name = "NODE", conflicts_with = "watch")]
    #[arg(hide_short_help = true)]
    on: Option<String>,
    /// Number of other members on which to start standbys, for failover
    #[arg(long, value_name = "N", default_value_t = 0, conflicts_with = "watch")]
    #[arg(hide_short_help = true)]
    standby: u64,
    #[command(flatten)]
    engine: EngineArg,
    #[command(flatten)]
    options: OptionArgs,
    #[command(flatten)]
    node: NodeArgs,
}

impl Run {
    pub(crate) fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let data = global.data()?;
        let request = self.request()?;
        let setup = SpaceSetup {
            create: self.create,
            join: self.join,
            asks: !self.yes,
            began: Instant::now(),
        };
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
            let (verdict, deployed) =
                foreground::block_on(global, LevelFilter::WARN, self.node.log_json, run)?;
            if let Some(deployed) = deployed {
                go_on_in_background(global, &data, &self.node, (begun, deployed))?;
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
            return Err(Failure::error(
                "--private, --allow and --open cannot change a node that is already running: stop \
                 it first with `synod down`",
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
        let is_replica = self.node.cluster.cluster.is_some();
        Ok(RunRequest {
            program: of_agent(&self.file, is_replica)?,
            name: self.agent.clone(),
            space: self.space.space.clone().or_else(|| self.node.cluster.cluster.clone()),
            keep: self.detach,
            from: self.from.clone(),
            elapsed_ms: None,
            options: AgentOptions {
                engine: self.engine.asked,
                ..self.options.options(is_replica)?
            },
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
                let settled = tokio::select! {
                    settled = settled(client, &space, &name) => settled,
                    () = signals.next() => break Ok(()),
                };
                let agents = match settled {
                    Ok(agents) => agents,
                    Err(failure) => return Err(node_ended(client, &name, failure).await),
                };
                if !is_there(&agents, &name) {
                    return verdict(&agents, &name);
                }
                lines = client.get_events::<LogLine>(&logs).await?;
            }
            Err(error) => return Err(node_ended(client, &name, error.into()).await),
        }
    };
    let agents: Vec<AgentInfo> = client.get("/v1/agents").await.unwrap_or_default();
    if agents.iter().any(|it| it.name == name && it.version.is_some()) {
        say(format_args!(
            "synod: {name} is deployed, so it keeps running: end it with `synod deploy remove \
             {name}` and `synod agent stop {name}`"
        ));
        return shown.map(|()| Verdict::Yes);
    }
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

/// Waits while a node rejoins a space or starts an agent again. Returns its agents then.
async fn settled(client: &Client, space: &str, name: &str) -> Result<Vec<AgentInfo>, Failure> {
    loop {
        let spaces: Vec<SpaceInfo> = client.get("/v1/spaces").await?;
        let agents: Vec<AgentInfo> = client.get("/v1/agents").await?;
        let is_joining = spaces.iter().any(|info| info.name == space && info.role == JOINING);
        if !is_joining && !is_starting(&agents, name) {
            return Ok(agents);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
