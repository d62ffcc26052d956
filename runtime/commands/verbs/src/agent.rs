//! `synod agent list|stop|restart|reload|logs|letters`.

use super::invariants::Invariants;
use super::letters::Letters;
use super::lines;
use super::why::Trace;
use clap::{Args, Subcommand};
use serde_json::Value;
use synod_api::{AgentInfo, ExportInfo, LogLine, MoveRequest, Reloaded};
use synod_cli::client::block_on;
use synod_cli::{
    CallError, Client, Failure, Global, Table, Verb, Verdict, encode, say, table::bytes, units,
    until_stopped,
};

/// The verb `agent`.
pub static AGENT: Verb = Verb {
    path: &["agent"],
    command: || Agent::augment_subcommands(Verb::with_subcommands("agent")),
    run: |given, global| block_on(Verb::parse::<Agent>(given)?.run(global)),
    examples: &[
        ("agent list", &["synod agent list"]),
        ("agent stop", &["synod agent stop bank"]),
        ("agent restart", &["synod agent restart bank"]),
        ("agent reload", &["synod agent reload bank"]),
        ("agent exports", &["synod agent exports library"]),
        ("agent invariants", &["synod agent invariants", "synod agent invariants --drop bank"]),
        ("agent logs", &["synod agent logs bank -f", "synod agent logs bank -n 20"]),
        ("agent letters", &["synod agent letters bank", "synod agent letters bank --retry --all"]),
        (
            "agent trace",
            &[
                "synod agent trace bank 12.0",
                "synod agent trace bank 12.0 --as-of now",
                "synod agent trace bank 'transfer(ada, bob, 5)' --only debit/2",
            ],
        ),
        ("agent insights", &["synod agent insights bank"]),
        ("agent move", &["synod agent move bank beta"]),
    ],
};

/// List, stop, reload and inspect agents
#[derive(Debug, Subcommand)]
pub(crate) enum Agent {
    /// List the agents on this node
    List,
    /// Stop an agent on this node until you run it again; a standby on another node takes over
    Stop(Named),
    /// Restart an agent with the current version of its program
    ///
    /// A new engine takes over, in a new epoch: on(start) runs again, and timers, watches and subscriptions are
    /// cleared. A running handler is aborted, and the new program handles its event. If the new program fails to load,
    /// the old version keeps running.
    Restart(Named),
    /// Reload an agent's program between two events
    ///
    /// A new engine loads the program while the old engine runs, and takes over when no handler is running. No event is
    /// lost or handled twice. Timers, watches, subscriptions and queued messages are kept. on(start) runs again
    /// only if it has changed, and on(engine) runs in every new engine.
    ///
    /// The agent starts a new epoch if the program's own text has changed, or if it declares different predicates or
    /// keys. If the program fails to load, the error names the file, line and column, and the old version keeps
    /// running.
    Reload(Named),
    /// Move an agent to another member of its space
    ///
    /// The other member must accept programs (`synod up --accept`). It receives the program with its files, and the
    /// agent keeps its facts and its position in the log. The move happens between two events, so no event is lost or
    /// handled twice.
    Move(Move),
    /// List the predicates that an agent exports for others to call
    Exports(Named),
    /// Print an agent's log messages
    Logs(Logs),
    Letters(Letters),
    Trace(Trace),
    Insights(super::insights::Insights),
    Invariants(Invariants),
}

/// An agent's name.
#[derive(Debug, Args)]
pub(crate) struct Named {
    /// Name of the agent
    #[arg(value_parser = units::agent)]
    name: String,
}

/// The arguments of `move`.
#[derive(Debug, Args)]
pub(crate) struct Move {
    /// Name of the agent
    #[arg(value_parser = units::agent)]
    name: String,
    /// Node to move the agent to
    node: String,
}

/// The arguments of `logs`.
#[derive(Debug, Args)]
pub(crate) struct Logs {
    /// Name of the agent
    #[arg(value_parser = units::agent)]
    name: String,
    /// Keep printing new lines as they arrive
    #[arg(short, long)]
    follow: bool,
    /// Number of past lines to print
    #[arg(short = 'n', long, value_name = "N", default_value_t = 100)]
    tail: usize,
}

impl Agent {
    pub(crate) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let client = global.client()?;
        match self {
            Self::List => list(&client, global).await,
            Self::Stop(named) => stop(&client, &named.name).await,
            Self::Restart(named) => load(&client, &named.name, "restart", global).await,
            Self::Reload(named) => load(&client, &named.name, "reload", global).await,
            Self::Move(Move { name, node }) => move_to(&client, &name, node, global).await,
            Self::Exports(Named { name }) => exports(&client, &name, global).await,
            Self::Invariants(it) => it.run(&client, global).await,
            Self::Trace(trace) => trace.run(&client, global).await,
            Self::Insights(it) => it.run(&client, global).await,
            Self::Logs(logs) => logs.run(&client, global).await,
            Self::Letters(letters) => letters.run(&client, global).await,
        }
    }
}

async fn list(client: &Client, global: &Global) -> Result<Verdict, Failure> {
    let agents: Vec<AgentInfo> = client.get("/v1/agents").await?;
    table(&agents).answer(&agents, &mut global.out())
}

/// Returns a table of agents.
pub(crate) fn table(agents: &[AgentInfo]) -> Table {
    let mut table = Table::new([
        "AGENT", "SPACE", "STATE", "CURSOR", "LAG", "HANDLED", "FAILED", "DEATHS", "LETTERS",
        "DROPPED", "MEMORY", "ENGINE", "",
    ]);
    for agent in agents {
        table.row([
            agent.name.clone(),
            agent.space.clone(),
            agent.state.clone(),
            agent.cursor.clone(),
            super::status::lag(agent.lag, agent.lag_seconds),
            agent.handled.to_string(),
            agent.failed.to_string(),
            agent.deaths.to_string(),
            agent.letters.to_string(),
            agent.dropped.to_string(),
            agent.memory.map_or_else(|| "-".to_owned(), bytes),
            agent.engine.map_or("-", synod_api::EngineKind::name).to_owned(),
            agent.why.clone().unwrap_or_default(),
        ]);
    }
    table
}

async fn stop(client: &Client, name: &str) -> Result<Verdict, Failure> {
    let path = format!("/v1/agents/{}/stop", encode(name));
    client.post::<Value>(&path, &Value::Null).await.map_err(CallError::or_no)?;
    Ok(Verdict::Yes)
}

async fn load(client: &Client, name: &str, how: &str, global: &Global) -> Result<Verdict, Failure> {
    let path = format!("/v1/agents/{}/{how}", encode(name));
    let loaded: Reloaded = client.post(&path, &Value::Null).await.map_err(CallError::or_no)?;
    lines::print_warnings(&loaded.warnings);
    let Reloaded { agent, epoch, is_new_epoch, .. } = &loaded;
    if *is_new_epoch {
        global.answer(&loaded, format_args!("agent {agent} goes on in epoch {epoch}"))
    } else {
        // The epoch follows the program's own file. Those that it uses may have changed.
        global.answer(
            &loaded,
            format_args!("agent {agent} has loaded its files again; its epoch stays"),
        )
    }
}

async fn move_to(
    client: &Client,
    name: &str,
    node: String,
    global: &Global,
) -> Result<Verdict, Failure> {
    let author = std::env::var("USER").ok().filter(|user| !user.is_empty());
    let path = format!("/v1/agents/{}/move", encode(name));
    let info: AgentInfo = client.post(&path, &MoveRequest { node, author }).await?;
    let holder = info.holder.as_deref().unwrap_or("another node");
    global.answer(&info, format_args!("agent {name} runs on {holder}"))
}

async fn exports(client: &Client, name: &str, global: &Global) -> Result<Verdict, Failure> {
    let agents: Vec<AgentInfo> = client.get("/v1/agents").await?;
    let Some(agent) = agents.into_iter().find(|agent| agent.name == name) else {
        return Err(Failure::error(format!(
            "this node has no agent {name}: run this on the node that has it"
        )));
    };
    let mut out = global.out();
    if out.is_json() {
        agent.exports.iter().try_for_each(|export| out.json(export))?;
    } else if agent.exports.is_empty() {
        say(format_args!(
            "{name} exports nothing, so others may call all of it: `:- exported([NAME/ARITY]).` restricts them"
        ));
    } else {
        let mut table = Table::new(["PREDICATE", "TO", "ABOUT"]);
        for ExportInfo { predicate, about, to, fields, .. } in agent.exports {
            let typed = fields
                .iter()
                .flatten()
                .map(|it| format!("{}{}:{}", if it.input { '+' } else { '-' }, it.name, it.kind));
            let shown = match (typed.collect::<Vec<_>>().join(", "), predicate.split_once('/')) {
                (typed, Some((name, _))) if !typed.is_empty() => format!("{name}({typed})"),
                _ => predicate,
            };
            table.row([shown, to.join(", "), about]);
        }
        table.print(&mut out)?;
    }
    Ok(Verdict::Yes)
}

impl Logs {
    async fn run(self, client: &Client, global: &Global) -> Result<Verdict, Failure> {
        let Self { name, follow, tail } = self;
        let path = format!("/v1/agents/{}/logs?tail={tail}&follow={follow}", encode(&name));
        let mut events = client.get_events::<LogLine>(&path).await.map_err(CallError::or_no)?;
        let mut out = global.out();
        let print_all = async {
            while let Some(line) = events.next().await? {
                lines::print_log(&mut out, &line)?;
            }
            Ok(Verdict::Yes)
        };
        until_stopped(print_all).await
    }
}
