//! `synod status`.

use crate::status_tunnels;
use clap::Args;
use serde::Serialize;
use serde_json::Value;
use std::time::Duration;
use synod_api::{AgentInfo, MonitorInfo, Overview, Ready, SpaceInfo};
use synod_cli::client::block_on;
use synod_cli::{
    Client, Failure, Global, Out, Table, Verb, Verdict, bar, say,
    table::{bytes, seconds},
    until_stopped,
};
use synod_core::readiness::Unhandled;

const REFRESH_INTERVAL: Duration = Duration::from_secs(1);
/// Moves the cursor to the top and clears the terminal (ECMA-48: CUP and ED).
const CLEAR: &str = "\x1b[H\x1b[2J";
/// How often a reason must have sent work to Scryer to be shown. The JSON has all.
const MIN_FALLBACKS: u64 = 100;
/// The most reasons that are shown of one agent.
const MAX_FALLBACK_LINES: usize = 3;

/// The verb `status`.
pub static STATUS: Verb = Verb {
    path: &["status"],
    command: || Status::augment_args(clap::Command::new("status")),
    run: |given, global| block_on(Verb::parse::<Status>(given)?.run(global)),
    examples: &[("status", &["synod status", "synod status --ready --strict"])],
};

/// Show the state of the node, its spaces, agents and tunnels
///
/// Shows what each is doing now, and which limits are nearly reached.
#[derive(Debug, Args)]
pub(crate) struct Status {
    /// Refresh every second, until Ctrl-C
    #[arg(short, long)]
    watch: bool,
    /// Only check whether the node is ready: exit with 0 if it is, and with 1 if not
    ///
    /// A ready node can serve a request: each space has a leader, the node has caught up and has room for writes, and
    /// its agents run or stand by, are not paused, and load with the current modules. An agent that is far behind
    /// causes only a warning, since a restart would not help it.
    #[arg(long, conflicts_with = "watch")]
    ready: bool,
    /// With --ready, also fail if data was lost, an agent is far behind or has dead letters or skipped events, or a partition is paused
    #[arg(long, requires = "ready")]
    strict: bool,
}

impl Status {
    pub(crate) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let client = global.client()?;
        let mut out = global.out();
        if self.ready {
            return ready(&client, &mut out.for_verdict(), self.strict).await;
        }
        if !self.watch {
            show(&client, &mut out, "").await?;
            return Ok(Verdict::Yes);
        }
        let clear = if out.is_terminal() { CLEAR } else { "" };
        let show_on = async {
            loop {
                show(&client, &mut out, clear).await?;
                tokio::time::sleep(REFRESH_INTERVAL).await;
            }
        };
        until_stopped(show_on).await
    }
}

async fn ready(client: &Client, out: &mut Out, is_strict: bool) -> Result<Verdict, Failure> {
    let mut ready: Ready = client.check("/v1/ready").await?;
    let behind = |it: &AgentInfo| Some(format!("the agent {} is {}", it.name, it.far_behind()?));
    if is_strict {
        let status: synod_api::Status = client.check("/v1/status").await?;
        ready.why.extend(status.agents.iter().filter_map(behind));
        ready.why.extend(status.losses.iter().cloned());
        ready.why.extend(status.agents.iter().filter_map(|it| unhandled(it).reason()));
        let with_letters = status.agents.iter().filter(|it| it.letters > 0);
        ready.why.extend(with_letters.map(|it| {
            format!("{0}: {1} dead letters: see `synod agent letters {0}`", it.name, it.letters)
        }));
        ready.ready = ready.why.is_empty();
    } else if let Ok(agents) = client.get::<Vec<AgentInfo>>("/v1/agents").await {
        agents.iter().filter_map(behind).for_each(|it| say(format_args!("synod: warning: {it}")));
    }
    if out.is_json() {
        out.json(&ready)?;
    } else {
        out.line(if ready.ready { "ready" } else { "not ready" })?;
        ready.why.iter().for_each(|why| say(format_args!("synod: {why}")));
    }
    Ok(if ready.ready { Verdict::Yes } else { Verdict::No })
}

fn unhandled(agent: &AgentInfo) -> Unhandled<'_> {
    let paused = agent.partitions.iter().filter(|it| it.state.as_deref() == Some("paused"));
    Unhandled {
        agent: &agent.name,
        skipped: agent.skipped,
        missed: agent.missed,
        paused_partitions: paused.count(),
    }
}

#[derive(Serialize)]
struct Shown {
    #[serde(flatten)]
    status: synod_api::Status,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    tunnels: Vec<Value>,
}

async fn show(client: &Client, out: &mut Out, clear: &str) -> Result<(), Failure> {
    let status: synod_api::Status = client.check("/v1/status?whole=true").await?;
    let tunnels = status_tunnels::fetch(client).await;
    if out.is_json() {
        return out.json(&Shown { status, tunnels });
    }
    out.text(clear)?;
    print(out, &status, &tunnels)?;
    // Without a terminal, an empty line separates the reports.
    if clear.is_empty() { Ok(()) } else { out.line("") }
}

fn print(out: &mut Out, status: &synod_api::Status, tunnels: &[Value]) -> Result<(), Failure> {
    let synod_api::Status { node, version, pid, data, uptime_s, memory, .. } = status;
    out.line(format_args!(
        "node {node}, version {version}, up {}, {}, process {pid}",
        seconds(*uptime_s),
        bytes(*memory)
    ))?;
    match status.spaces.first() {
        Some(space) => out.line(format_args!("data {data}, {} free", bytes(space.free_bytes)))?,
        None => out.line(format_args!("data {data}"))?,
    }
    if let Some(goals) = status.goals.filter(|it| it.engines > 0 || it.max_memory > 0) {
        let budget = match goals.max_memory {
            0 => String::new(),
            most => format!(" of {}", bytes(most)),
        };
        out.line(format_args!(
            "goals: {} running, {} waiting, engines {}, {}{budget}",
            goals.running,
            goals.waiting,
            goals.engines,
            bytes(goals.memory)
        ))?;
    }
    if let Some(net) = &status.net {
        out.line(format_args!("peer {}, connected with {}", net.peer, net.connected))?;
    }
    if let Some(MonitorInfo { pid, ended: None }) = &status.monitor {
        out.line(format_args!("privileges are held by a separate process, {pid}"))?;
    }
    for warning in &status.warnings {
        let line = out.highlighted(&format!("warning: {warning}"));
        out.line(line)?;
    }
    out.line("")?;
    spaces(&status.spaces, &status.warnings).print(out)?;
    if !status.agents.is_empty() {
        out.line("")?;
    }
    agents(&status.agents).print(out)?;
    calls(out, &status.agents)?;
    fallbacks(out, &status.agents)?;
    if !tunnels.is_empty() {
        out.line("")?;
    }
    status_tunnels::table(tunnels).print(out)?;
    status.whole.iter().filter(|it| it.members.len() > 1).try_for_each(|it| whole(out, it))
}

/// Prints the calls of exports, since the table counts only handlers.
fn calls(out: &mut Out, agents: &[AgentInfo]) -> Result<(), Failure> {
    let mut called = agents.iter().filter(|it| it.calls > 0).peekable();
    if called.peek().is_some() {
        out.line("\ncalls of exports on this node (`synod console` has the details):")?;
    }
    called.try_for_each(|it| {
        out.line(format!(
            "  {}: {}, of which {} ended in an error",
            it.name, it.calls, it.call_errors
        ))
    })
}

/// Prints the most frequent reasons for which Scryer has run handlers and goals.
fn fallbacks(out: &mut Out, agents: &[AgentInfo]) -> Result<(), Failure> {
    let mut lines = Vec::new();
    for AgentInfo { name, fallbacks, .. } in agents {
        let mut reasons: Vec<_> = fallbacks.iter().filter(|it| *it.1 >= MIN_FALLBACKS).collect();
        reasons.sort_by_key(|(_, count)| std::cmp::Reverse(**count));
        reasons.truncate(MAX_FALLBACK_LINES);
        lines.extend(
            reasons.iter().map(|(reason, count)| format!("  {name}: {count} for {reason}")),
        );
    }
    if !lines.is_empty() {
        out.line("\nhandlers and goals that Scryer has run, which is slower than the evaluator:")?;
    }
    lines.into_iter().try_for_each(|line| out.line(line))
}

fn whole(out: &mut Out, of: &Overview) -> Result<(), Failure> {
    fn known(value: Option<impl ToString>) -> String {
        value.map_or_else(|| "-".to_owned(), |it| it.to_string())
    }
    out.line(format_args!("\nall members of {}:", of.space))?;
    let mut table = Table::new(["MEMBER", "ROLE", "STATE", "INDEX", "DISK", "SYNOD"]);
    for it in &of.members {
        let (state, disk) =
            (if it.up { "up" } else { "missing" }, it.sync_ms.map(|it| format!("{it:.1} ms")));
        table.highlighted_row(
            !it.up,
            [
                it.node.clone(),
                it.role.clone(),
                state.to_owned(),
                known(it.index),
                known(disk),
                known(it.version.as_ref()),
            ],
        );
    }
    table.print(out)?;
    if !of.indispensable.is_empty() {
        let nodes = of.indispensable.join(" or ");
        out.line(format_args!(
            "losing {nodes} would stop all writes: it takes three voters to spare one"
        ))?;
    }
    let mut table =
        Table::new(["AGENT", "STATE", "ON", "STANDBY", "VERSION", "LAG", "EVENTS/S", "LETTERS"]);
    for it in &of.agents {
        let standby = Some(it.standby.join(",")).filter(|it| !it.is_empty());
        table.highlighted_row(
            !matches!(&*it.state, "running" | "stopped"),
            [
                it.name.clone(),
                it.state.clone(),
                known(it.node.as_ref()),
                known(standby),
                known(it.version),
                lag(it.lag, it.lag_seconds),
                it.handled_per_s.to_string(),
                it.letters.to_string(),
            ],
        );
    }
    if !of.agents.is_empty() {
        out.line("")?;
    }
    table.print(out)
}

fn spaces(spaces: &[SpaceInfo], warnings: &[String]) -> Table {
    let mut table = Table::new([
        "SPACE",
        "ROLE",
        "LEADER",
        "VOTERS",
        "TERM",
        "INDEX",
        "EVENTS/S",
        "FACTS",
        "LOG",
        "UNDER WAY",
        "",
    ]);
    for space in spaces {
        let behind = space.observed.filter(|observed| observed.lag > 0);
        let behind = behind.map(|observed| format!("{} behind", observed.lag));
        let read_only = space.read_only.as_ref().map(|why| {
            let is_said = warnings.contains(&format!("{}: {why}", space.name));
            format!("READ-ONLY: {}", if is_said { "see the warning above" } else { why })
        });
        let read_only = read_only.or(behind);
        let note = note(read_only, &space.near);
        let is_shared = space.voters > 0;
        let is_led = is_shared && space.observed.is_none();
        let is_highlighted = !note.is_empty() || (is_led && space.leader.is_none());
        let dash = || "-".to_owned();
        let voters = format!("{} of {}", space.voters_reachable, space.voters);
        table.highlighted_row(
            is_highlighted,
            [
                space.name.clone(),
                space.role.clone(),
                if is_led {
                    space.leader.clone().unwrap_or_else(|| "none".to_owned())
                } else {
                    dash()
                },
                if is_shared { voters } else { dash() },
                space.term.to_string(),
                space.index.to_string(),
                space.commands_per_s.to_string(),
                space.facts.to_string(),
                bytes(space.log_bytes),
                match space.proposals {
                    0 => dash(),
                    proposals => format!(
                        "{proposals} of {}, {} of {}",
                        space.max_proposals,
                        bytes(space.proposal_bytes),
                        bytes(space.max_proposal_bytes)
                    ),
                },
                note,
            ],
        );
    }
    table
}

fn agents(agents: &[AgentInfo]) -> Table {
    let mut table = Table::new([
        "AGENT", "STATE", "SPACE", "EPOCH", "LAG", "HANDLED", "EVENTS/S", "FAILED", "LETTERS",
        "RESTARTS", "MEMORY", "",
    ]);
    for agent in agents {
        let missed = (agent.missed > 0).then(|| {
            let (missed, name) = (agent.missed, &agent.name);
            format!(
                "MISSED {missed} commands that retention deleted: see `synod agent logs {name}`"
            )
        });
        let is_highlighted = missed.is_some()
            || !agent.near.is_empty()
            || matches!(&*agent.state, "failed" | "waiting" | "paused");
        table.highlighted_row(
            is_highlighted,
            [
                agent.name.clone(),
                agent.state.clone(),
                agent.space.clone(),
                agent.epoch.to_string(),
                lag(agent.lag, agent.lag_seconds),
                agent.handled.to_string(),
                agent.handled_per_s.to_string(),
                agent.failed.to_string(),
                agent.letters.to_string(),
                agent.restarts.to_string(),
                match (agent.memory, agent.max_memory) {
                    (None, _) => "-".to_owned(),
                    (Some(memory), 0) => bytes(memory),
                    (Some(memory), max) => format!("{} of {}", bytes(memory), bytes(max)),
                },
                note(agent.why.iter().cloned().chain(progress(agent)).chain(missed), &agent.near),
            ],
        );
    }
    table
}

/// Returns the lag of an agent: its commands, and the age of its oldest unhandled event from a second on.
pub(crate) fn lag(commands: u64, age: f64) -> String {
    match age as u64 {
        0 => commands.to_string(),
        age => format!("{commands} ({})", seconds(age)),
    }
}

/// Returns how far an agent has come that handles the past.
fn progress(agent: &AgentInfo) -> Option<String> {
    agent.catching_up.map(|past| format!("catching up: {}", bar(past.done, past.seconds_left)))
}

/// Returns the text of the last column.
fn note(why: impl IntoIterator<Item = String>, near: &[String]) -> String {
    let near = near.iter().map(|near| format!("NEAR {near}"));
    why.into_iter().chain(near).collect::<Vec<_>>().join("; ")
}
