//! A node in this process, for `up` and `run`.

use super::address_args;
use super::cluster_args::ClusterArgs;
use super::settings::CapabilityFlags;
use clap::Args;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use synod_api::{AgentOptions, socket_path};
use synod_cli::{Failure, Global, Signals, units};
use synod_control::Control;
use synod_core::retention::Retention;
use synod_net::NetConfig;
use synod_node::{Copied, Node, NodeConfig};
use synod_store::folder::Access;
use synod_store::process::{keep_little_free_memory, this_program};
use synod_supervisor::Trust;
use synod_udp_shim::network::is_device_address;
use synod_udp_shim::network::monitor::Monitor;
use tokio::signal::unix::SignalKind;
use tokio::task::JoinHandle;
use tracing::level_filters::LevelFilter;

/// Signals within this time count as one, since a process and its process group often both get one.
const SIGNAL_DEBOUNCE: Duration = Duration::from_millis(500);

/// A smaller budget has no room for one engine.
const MIN_GOAL_MEMORY: u64 = 64 << 20;

/// The options of a node.
#[derive(Clone, Debug, Args)]
pub(crate) struct NodeArgs {
    /// Read flags from this TOML file; the command line and environment variables take precedence
    #[arg(long, env = super::config_file::VARIABLE, value_name = "FILE", hide_env = true)]
    #[arg(help_heading = "Node")]
    config: Option<PathBuf>,
    /// Write the node's log messages as JSON, one object per line
    #[arg(long, env = "SYNOD_LOG_JSON", hide_env = true, value_parser = units::switch())]
    #[arg(help_heading = "Node", hide_short_help = true)]
    pub(super) log_json: bool,
    /// Log calls and handlers that take at least this long; 0s logs none
    #[arg(long, env = "SYNOD_LOG_SLOW", value_name = "TIME", default_value = "1s",
          value_parser = slow_time, hide_env = true)]
    #[arg(help_heading = "Node", hide_short_help = true)]
    log_slow: Duration,
    #[command(flatten)]
    traces: super::otlp::OtlpArgs,
    /// When started as root, run as this user, who must own the data folder (--data DIR)
    #[arg(long, env = "SYNOD_USER", value_name = "NAME", hide_env = true)]
    #[arg(help_heading = "Node", hide_short_help = true)]
    user: Option<String>,
    /// Name of the node [default: the host name, plus four digits unless in a --cluster]
    #[arg(long, env = "SYNOD_NODE", value_name = "NAME", hide_env = true)]
    #[arg(help_heading = "Node")]
    node: Option<String>,
    /// Refuse writes while the free disk space is below this size
    #[arg(long, env = "SYNOD_MIN_FREE", value_name = "SIZE", default_value = "256MiB",
          value_parser = units::bytes, hide_env = true)]
    #[arg(help_heading = "Node", hide_short_help = true)]
    min_free: u64,
    /// How much of each space's log to keep: a size such as 1GiB, or an age such as 30d [default: everything]
    ///
    /// Applies to the spaces for which `synod space retain` has set nothing, on this node or for all members. Older
    /// entries are deleted permanently; the facts are kept.
    #[arg(long, env = "SYNOD_RETAIN", value_name = "LIMIT", hide_env = true)]
    #[arg(help_heading = "Node", hide_short_help = true)]
    retain: Option<Retention>,
    /// How long a thread polls before it sleeps, up to 100ms; 0 disables polling
    ///
    /// Polling lowers the latency of writes, and happens only while writes follow each other closely.
    #[arg(long, env = "SYNOD_BUSY_POLL", value_name = "TIME", default_value = "1ms",
          value_parser = units::busy_poll, hide_env = true)]
    #[arg(help_heading = "Node", hide_short_help = true)]
    busy_poll: Duration,
    /// Election timeout, from 400ms to 5s
    ///
    /// A new leader is elected after one to two times this period without a message from the leader.
    #[arg(long, env = "SYNOD_ELECTION_TIMEOUT", value_name = "TIME", default_value = "600ms",
          value_parser = election_timeout, hide_env = true)]
    #[arg(help_heading = "Node", hide_short_help = true)]
    election_timeout: Duration,
    /// How long a stop waits for calls to other systems, up to 1h; 0 breaks them off
    ///
    /// Applies when the node shuts down, and to `synod agent stop` and `synod agent move`. Running activities, and
    /// handlers and goals that have called another system, can finish and commit meanwhile. Give your service manager
    /// 25 s more than this.
    #[arg(long, env = "SYNOD_DRAIN", value_name = "TIME", default_value = "20s",
          value_parser = drain_time, hide_env = true)]
    #[arg(help_heading = "Node", hide_short_help = true)]
    drain: Duration,
    /// Memory for the engines that solve the goals of all agents; 0 for no limit [default: 3/4 of the container's limit]
    ///
    /// Queries, transactions and calls wait while there is no room for another engine. If running engines outgrow the
    /// budget, those of the caller that uses the most are ended. Without a container limit, the default is 0.
    #[arg(long, env = "SYNOD_GOAL_MEMORY", value_name = "SIZE", value_parser = goal_memory, hide_env = true)]
    #[arg(help_heading = "Node", hide_short_help = true)]
    goal_memory: Option<u64>,
    #[command(flatten)]
    pub(super) cluster: ClusterArgs,
    /// Set by `synod run`.
    #[arg(skip)]
    pub(super) awaits_agent: bool,
    /// Set by `synod test`.
    #[arg(long = "for-tests", hide = true)]
    pub(super) is_for_tests: bool,
    /// The options of deployed agents. A background process gets them whole, since its variables may be meant for `synod run`.
    #[arg(long, hide = true, value_parser = agent_options)]
    pub(super) deployed_options: Option<AgentOptions>,
    /// Listen for other nodes on this address, such as 0.0.0.0:4001; may be repeated
    ///
    /// Also accepts a multiaddress such as /ip4/0.0.0.0/tcp/4001, or `ws://0.0.0.0:4002` for browsers. The node
    /// remembers the addresses, and uses them whenever it needs the network. By default, it picks a free port and
    /// reuses that port at later starts.
    #[arg(
        long,
        env = "SYNOD_LISTEN",
        value_name = "MULTIADDR",
        value_parser = address_args::listener,
        value_delimiter = ',',
        hide_env = true
    )]
    #[arg(help_heading = "Network")]
    listen: Vec<String>,
    /// Certificate chain (PEM, the node's certificate first) for a --listen address that ends in /wss or /tls/ws
    #[arg(
        long,
        env = "SYNOD_LISTEN_CERT",
        value_name = "FILE",
        hide_env = true,
        requires = "listen_key"
    )]
    #[arg(help_heading = "Network", hide_short_help = true)]
    listen_cert: Option<PathBuf>,
    /// Private key (PEM) for --listen-cert
    #[arg(
        long,
        env = "SYNOD_LISTEN_KEY",
        value_name = "FILE",
        hide_env = true,
        requires = "listen_cert"
    )]
    #[arg(help_heading = "Network", hide_short_help = true)]
    listen_key: Option<PathBuf>,
    /// Also act as a relay through which browsers find and reach each other
    #[arg(long, env = "SYNOD_RELAY", hide_env = true, value_parser = units::switch())]
    #[arg(help_heading = "Network", hide_short_help = true)]
    relay: bool,
    /// Connect to the node at this multiaddress, HOST:PORT or `ws://HOST:PORT`; may be repeated
    #[arg(
        long,
        env = "SYNOD_PEER",
        value_name = "MULTIADDR",
        value_parser = address_args::peer,
        value_delimiter = ',',
        hide_env = true
    )]
    #[arg(help_heading = "Network")]
    peer: Vec<String>,
    /// Connect only to nodes that have the key in this file
    ///
    /// Create the file with `synod peer key`. QUIC cannot be used with a key. The setting persists until a start with
    /// --open.
    #[arg(long, env = "SYNOD_PRIVATE", value_name = "KEYFILE", hide_env = true)]
    #[arg(help_heading = "Network", hide_short_help = true)]
    private: Option<PathBuf>,
    /// Accept only the peer with this id; may be repeated
    ///
    /// The setting persists until a start with --open.
    #[arg(
        long,
        env = "SYNOD_ALLOW",
        value_name = "PEERID",
        value_delimiter = ',',
        hide_env = true
    )]
    #[arg(help_heading = "Network", hide_short_help = true)]
    allow: Vec<String>,
    /// Clear the --private and --allow settings of earlier starts
    ///
    /// Any peer can then connect, unless you pass those flags again.
    #[arg(long, env = "SYNOD_OPEN", hide_env = true, value_parser = units::switch())]
    #[arg(help_heading = "Network", hide_short_help = true)]
    open: bool,
    /// Whether other members may start agents on this node [default: deploys for the --cluster space, otherwise none]
    ///
    /// Applies to `synod deploy` and `synod run --on`. members: members of a space may start agents in that space.
    /// deploys: their programs also get permissions. none: no other node may start agents here.
    #[arg(long, env = "SYNOD_ACCEPT", value_name = "WHO", hide_env = true,
          value_parser = ["members", "deploys", "none"])]
    #[arg(help_heading = "Node", hide_short_help = true)]
    accept: Option<String>,
    /// Give this node a new identity, because its data folder is a copy of another node's
    #[arg(long, env = "SYNOD_RESTORED", hide_env = true, value_parser = units::switch(),
          conflicts_with = "original")]
    #[arg(help_heading = "Node", hide_short_help = true)]
    restored: bool,
    /// Confirm that this node is the original, although its data folder was copied
    ///
    /// Use this flag only if no copy is running, and no copy has newer data.
    #[arg(long, env = "SYNOD_ORIGINAL", hide_env = true, value_parser = units::switch())]
    #[arg(help_heading = "Node", hide_short_help = true)]
    original: bool,
    /// Do not discover nodes on the local network (mDNS)
    #[arg(long, env = "SYNOD_NO_MDNS", hide_env = true, value_parser = units::switch())]
    #[arg(help_heading = "Network", hide_short_help = true)]
    no_mdns: bool,
    #[command(flatten)]
    capabilities: CapabilityFlags,
}

impl NodeArgs {
    /// The name for a new node, if one is given.
    pub(crate) fn name(&self) -> Option<&str> {
        self.node.as_deref()
    }

    /// The options of a node that is there for a moment, and for nobody else.
    pub(crate) fn for_tests() -> Self {
        Self {
            config: None,
            log_json: false,
            log_slow: Duration::ZERO,
            traces: Default::default(),
            election_timeout: synod_space::ELECTION_TIMEOUT,
            drain: Duration::ZERO,
            goal_memory: None,
            cluster: ClusterArgs::default(),
            awaits_agent: false,
            is_for_tests: true,
            deployed_options: None,
            user: None,
            node: Some("test".to_owned()),
            min_free: 0,
            retain: None,
            busy_poll: Duration::ZERO,
            listen: vec!["/ip4/127.0.0.1/tcp/0".to_owned()],
            listen_cert: None,
            listen_key: None,
            relay: false,
            peer: Vec::new(),
            private: None,
            allow: Vec::new(),
            open: false,
            accept: None,
            restored: false,
            original: false,
            no_mdns: true,
            capabilities: CapabilityFlags::default(),
        }
    }

    /// Returns a flag of a capability that was given.
    pub(crate) fn capability_flag(&self) -> Option<&str> {
        self.capabilities.0.keys().next().copied()
    }

    /// Returns who may connect according to these options alone.
    pub(crate) fn access(&self) -> Access {
        let absolute = |key: &PathBuf| std::path::absolute(key).unwrap_or_else(|_| key.clone());
        Access { private: self.private.as_ref().map(absolute), allow: self.allow.clone() }
    }

    /// Whether a start with these options would change who may connect to the node of `data`.
    pub(crate) fn changes_access(&self, data: &Path) -> bool {
        let (given, stored) = (self.access(), Access::read(data).unwrap_or_default());
        stored != if self.open { given } else { given.or(&stored) }
    }

    pub(crate) fn user(&self) -> Option<&str> {
        self.user.as_deref()
    }

    pub(crate) fn listen(&self) -> &[String] {
        &self.listen
    }

    /// Returns the options as arguments for another process.
    pub(crate) fn to_args(&self) -> Vec<OsString> {
        let mut args = vec!["--min-free".into(), self.min_free.to_string().into()];
        args.extend(self.retain.map(|it| OsString::from(format!("--retain={it}"))));
        let busy_poll = format!("{}us", self.busy_poll.as_micros());
        args.extend(["--busy-poll".into(), busy_poll.into()]);
        args.push(format!("--election-timeout={}ms", self.election_timeout.as_millis()).into());
        args.push(format!("--drain={}ms", self.drain.as_millis()).into());
        args.extend(self.goal_memory.map(|it| OsString::from(format!("--goal-memory={it}"))));
        args.push(format!("--log-slow={}ms", self.log_slow.as_millis()).into());
        args.extend(self.traces.to_args());
        args.extend(self.cluster.to_args());
        let options = self.deployed_options.iter().flat_map(serde_json::to_string);
        args.extend(options.map(|it| format!("--deployed-options={it}").into()));
        let lists = [("--listen", &self.listen), ("--peer", &self.peer), ("--allow", &self.allow)];
        for (flag, values) in lists {
            args.extend(values.iter().flat_map(|value| [flag.into(), value.into()]));
        }
        args.extend(self.accept.iter().flat_map(|it| ["--accept".into(), it.into()]));
        if let Some(user) = &self.user {
            args.extend(["--user".into(), user.into()]);
        }
        if let Some(node) = &self.node {
            args.extend(["--node".into(), node.into()]);
        }
        let files = [
            ("--private", &self.private),
            ("--listen-cert", &self.listen_cert),
            ("--listen-key", &self.listen_key),
        ];
        for (flag, file) in
            files.into_iter().filter_map(|(flag, file)| Some((flag, file.as_ref()?)))
        {
            // The other process has another working directory.
            let file = std::path::absolute(file).unwrap_or_else(|_| file.clone());
            args.extend([flag.into(), file.into()]);
        }
        let switches = [
            ("--no-mdns", self.no_mdns),
            ("--log-json", self.log_json),
            ("--for-tests", self.is_for_tests),
            ("--relay", self.relay),
            ("--open", self.open),
            ("--restored", self.restored),
            ("--original", self.original),
        ];
        args.extend(self.capabilities.to_args());
        args.extend(switches.into_iter().filter(|(_, is_on)| *is_on).map(|(flag, _)| flag.into()));
        args
    }
}

/// Leaders send a heartbeat every 200 ms, and a write waits ten seconds for one to be elected.
fn slow_time(text: &str) -> Result<Duration, String> {
    let is_zero = ["0", "0s", "0ms"].contains(&text);
    if is_zero {
        Ok(Duration::ZERO)
    } else {
        units::milliseconds_with_unit(text).map(Duration::from_millis)
    }
}

fn election_timeout(text: &str) -> Result<Duration, String> {
    match units::milliseconds(text)? {
        millis @ 400..=5000 => Ok(Duration::from_millis(millis)),
        _ => Err("give 400ms to 5s".to_owned()),
    }
}

fn agent_options(json: &str) -> Result<AgentOptions, String> {
    serde_json::from_str(json).map_err(|e| e.to_string())
}

fn goal_memory(text: &str) -> Result<u64, String> {
    match units::bytes(text)? {
        1..MIN_GOAL_MEMORY => {
            Err(format!("give at least {}MiB, or 0 for no limit", MIN_GOAL_MEMORY >> 20))
        }
        bytes => Ok(bytes),
    }
}

fn drain_time(text: &str) -> Result<Duration, String> {
    match units::milliseconds(text)? {
        millis @ ..=3_600_000 => Ok(Duration::from_millis(millis)),
        _ => Err("give at most 1h".to_owned()),
    }
}

/// A node that runs in this process, and its control socket.
pub(crate) struct Foreground {
    pub(crate) node: Node,
    server: JoinHandle<()>,
    signals: Signals,
    /// Whether Ctrl-C was pressed.
    pub(crate) is_interrupted: bool,
}

impl Foreground {
    /// Starts the node of `data`.
    pub(crate) async fn start(
        data: &Path,
        args: NodeArgs,
        monitor: Option<Arc<Monitor>>,
    ) -> Result<Self, Failure> {
        // Fails if the path is too long, before anything is written.
        socket_path(data).map_err(|error| Failure::error(error.to_string()))?;
        let signals = Signals::new()?;
        synod_context::log_slow_runs(args.log_slow);
        let traces = args.traces.clone();
        let NodeArgs { node: name, min_free, busy_poll, listen, accept, peer: peers, .. } = args;
        let NodeArgs { private, allow, no_mdns, restored, original, capabilities, .. } = args;
        let copied = match (restored, original) {
            (true, _) => Some(Copied::Restored),
            (false, true) => Some(Copied::Original),
            (false, false) => None,
        };
        let (certificate, relay) = (args.listen_cert.zip(args.listen_key), args.relay);
        let wants_net = !listen.is_empty() || !peers.is_empty() || relay;
        // Nodes that connect by a private network would take its addresses for those of their hosts.
        let is_hidden = Some(is_device_address as fn(_) -> _);
        let net = NetConfig {
            listen,
            is_hidden,
            certificate,
            relay,
            peers,
            private,
            allow,
            opens: args.open,
            no_mdns,
        };
        let data = data.to_owned();
        // A replica that has lost its data is recognised by its name.
        let (cluster, is_new) = (args.cluster.config(), !data.join("node.json").exists());
        let host = || rustix::system::uname().nodename().to_string_lossy().into_owned();
        let name = name.or_else(|| (cluster.is_some() && is_new).then(host));
        let config = NodeConfig {
            capabilities: crate::capabilities::CAPABILITIES,
            cluster,
            election_timeout: args.election_timeout,
            drain: args.drain,
            goal_memory: args.goal_memory,
            awaits_agent: args.awaits_agent,
            deployed_options: args.deployed_options.unwrap_or_default(),
            is_for_tests: args.is_for_tests,
            data: data.clone(),
            name,
            copied,
            min_free,
            retention: args.retain,
            busy_poll,
            accepts_programs: accept.map(|it| match &*it {
                "members" => Trust::Members,
                "deploys" => Trust::Deploys,
                _ => Trust::None,
            }),
            executable: this_program().to_owned(),
            net,
            wants_net,
            settings: capabilities.0,
            monitor,
        };
        let data = &data;
        let node = Node::start(config).await.map_err(|error| Failure::error(error.to_string()))?;
        let bind = |()| Control::bind(data).map_err(|error| Failure::error(error.to_string()));
        let control = match traces.begin(&node.agents.context.node).and_then(bind) {
            Ok(control) => control,
            Err(failure) => {
                node.shutdown().await;
                return Err(failure);
            }
        };
        let server = tokio::spawn(control.serve(node.clone()));
        Ok(Self { node, server, signals, is_interrupted: false })
    }

    /// Waits until a signal or a client requests the node to stop.
    pub(crate) async fn stop_requested(&mut self) {
        let stopping = self.node.stop.requested();
        tokio::select! {
            kind = self.signals.next_kind() => {
                self.is_interrupted = kind == SignalKind::interrupt();
            }
            () = stopping => {}
        }
    }

    /// Stops the node. A further signal ends the process at once, which is as safe for the log as a crash.
    pub(crate) async fn stop(self) -> Result<(), Failure> {
        let Self { node, server, mut signals, .. } = self;
        let stopped = async {
            node.shutdown().await;
            server.await
        };
        let further = async {
            tokio::time::sleep(SIGNAL_DEBOUNCE).await;
            signals.drain();
            signals.next().await;
        };
        tokio::select! {
            stopped = stopped => stopped.map_err(|error| Failure::error(error.to_string())),
            () = further => Err(Failure::error("a second signal ended the node before it had shut down")),
        }
    }
}

/// Runs a verb that is a node, with its log on stderr.
pub(crate) fn block_on<T>(
    global: &Global,
    default_level: LevelFilter,
    logs_json: bool,
    verb: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    keep_little_free_memory();
    super::logging::begin(global, default_level, logs_json)?;
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(workers()).enable_all().build();
    let runtime = runtime.map_err(|error| {
        Failure::error(format!(
            "cannot start threads: {error}; check this user's limit with `ulimit -u`"
        ))
    })?;
    let ended = runtime.block_on(verb);
    // Does not wait for threads that are blocked by a terminal or a disk.
    runtime.shutdown_background();
    synod_api::spans::flush();
    ended
}

/// Returns the number of threads for requests and agents' tasks: half the number of processors, since each space has
/// two threads of its own, the bridge one, and each agent a process. With more, a request wakes a second thread for
/// nothing.
fn workers() -> usize {
    std::thread::available_parallelism().map_or(1, |processors| processors.get().div_ceil(2))
}
