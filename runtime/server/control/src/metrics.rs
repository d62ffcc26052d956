//! `GET /metrics`: the values of `status` in Prometheus' text format 0.0.4.
//!
//! Names follow its conventions: a unit at the end, `_total` for counters. Counters start at 0 with the node, those of
//! an agent with its run.

use axum::http::header;
use axum::response::{IntoResponse, Response};
use std::time::Duration;
use synod_api::{
    AgentInfo, AgentOverview, GoalsInfo, MemberOverview, NetInfo, Overview, SpaceInfo, Status,
};
use synod_capability::{Kind, Metric, Metrics};
use synod_node::Node;

/// The format's media type.
const TEXT: &str = "text/plain; version=0.0.4; charset=utf-8";
/// A node that cannot tell within this time whether it is ready is not, and must not delay the other metrics.
pub(super) const READY_TIMEOUT: Duration = Duration::from_secs(2);

const SPACES: &[Metric<SpaceInfo>] = &[
    ("commands_total", Kind::Counter, "Commands applied: the index.", |s| Some(s.index as f64)),
    ("term", Kind::Gauge, "Raft term.", |s| Some(s.term as f64)),
    ("leader", Kind::Gauge, "Whether this node leads the space.", |s| {
        Some(f64::from(u8::from(s.role == "leader")))
    }),
    ("leader_known", Kind::Gauge, "Whether this node knows who leads the space.", |s| {
        (s.voters > 0).then_some(f64::from(u8::from(s.leader.is_some())))
    }),
    ("voters", Kind::Gauge, "Voters of the space.", |s| (s.voters > 0).then_some(s.voters as f64)),
    ("voters_reachable", Kind::Gauge, "Voters that this node reaches, itself included.", |s| {
        (s.voters > 0).then_some(s.voters_reachable as f64)
    }),
    ("facts", Kind::Gauge, "Facts in the knowledge base.", |s| Some(s.facts as f64)),
    ("schedules", Kind::Gauge, "Pending schedules.", |s| Some(s.schedules as f64)),
    ("schedule_overdue_seconds", Kind::Gauge, "Time for which the first has been due.", |s| {
        Some(s.overdue_ms as f64 / 1e3)
    }),
    ("activities", Kind::Gauge, "Pending activities.", |s| Some(s.activities as f64)),
    ("log_bytes", Kind::Gauge, "Size of the log on disk.", |s| Some(s.log_bytes as f64)),
    ("damaged_snapshots_total", Kind::Counter, "Snapshots that were found damaged.", |s| {
        Some(s.damaged_snapshots as f64)
    }),
    ("damaged_tables_total", Kind::Counter, "Tables of facts found damaged or missing.", |s| {
        Some(s.damaged_tables as f64)
    }),
    ("disk_free_bytes", Kind::Gauge, "Free space of the log's disk.", |s| {
        Some(s.free_bytes as f64)
    }),
    ("disk_reserve_bytes", Kind::Gauge, "Free space below which writes are refused.", |s| {
        Some(s.min_free_bytes as f64)
    }),
    ("read_only", Kind::Gauge, "Whether writes are refused.", |s| {
        Some(f64::from(u8::from(s.read_only.is_some())))
    }),
    ("refused_messages_total", Kind::Counter, "Messages of members that were refused.", |s| {
        Some(s.refused as f64)
    }),
    ("observer_age_seconds", Kind::Gauge, "Time since this observer was up to date.", |s| {
        s.observed.map(|o| o.age_ms as f64 / 1e3)
    }),
    ("observer_lag_commands", Kind::Gauge, "Commands that this observer lacks.", |s| {
        s.observed.map(|o| o.lag as f64)
    }),
    ("observer_heads_total", Kind::Counter, "Valid heads received from voters.", |s| {
        s.observed.map(|o| o.heads as f64)
    }),
    ("observer_refused_total", Kind::Counter, "Invalid heads and replies received.", |s| {
        s.observed.map(|o| o.refused as f64)
    }),
    ("observer_old_heads_total", Kind::Counter, "Heads received that were not new.", |s| {
        s.observed.map(|o| o.old as f64)
    }),
    ("observer_fetched_total", Kind::Counter, "Pieces of the log fetched.", |s| {
        s.observed.map(|o| o.fetched as f64)
    }),
    ("observer_snapshots_total", Kind::Counter, "Snapshots fetched.", |s| {
        s.observed.map(|o| o.snapshots as f64)
    }),
    ("proposals", Kind::Gauge, "Proposals under way.", |s| Some(s.proposals as f64)),
    ("proposals_limit", Kind::Gauge, "Proposals that may be under way.", |s| {
        Some(s.max_proposals as f64)
    }),
    ("proposals_size_bytes", Kind::Gauge, "Size of the proposals under way.", |s| {
        Some(s.proposal_bytes as f64)
    }),
    ("proposals_size_limit_bytes", Kind::Gauge, "Size that they may have.", |s| {
        Some(s.max_proposal_bytes as f64)
    }),
];

const GOALS: &[Metric<GoalsInfo>] = &[
    ("waiting", Kind::Gauge, "Goals that wait for an engine.", |g| Some(g.waiting as f64)),
    ("running", Kind::Gauge, "Goals being solved or committed.", |g| Some(g.running as f64)),
    ("limit", Kind::Gauge, "Goals that may wait or run.", |g| Some(g.max_goals as f64)),
    ("refused_total", Kind::Counter, "Goals refused as busy.", |g| Some(g.refused as f64)),
    ("engines", Kind::Gauge, "Engines for goals, idle ones included.", |g| Some(g.engines as f64)),
    ("memory_bytes", Kind::Gauge, "Resident memory of these engines.", |g| Some(g.memory as f64)),
    ("memory_limit_bytes", Kind::Gauge, "Their budget; absent if there is none.", |g| {
        (g.max_memory > 0).then_some(g.max_memory as f64)
    }),
    ("evicted_total", Kind::Counter, "Working engines ended to keep the budget.", |g| {
        Some(g.evicted as f64)
    }),
];

const AGENTS: &[Metric<AgentInfo>] = &[
    ("up", Kind::Gauge, "Whether an engine runs.", |a| {
        Some(f64::from(u8::from(a.state == "running")))
    }),
    ("standby", Kind::Gauge, "Whether it stands by for another node.", |a| {
        Some(f64::from(u8::from(a.state == "standby")))
    }),
    ("epoch", Kind::Gauge, "Epoch: the index of the claim.", |a| Some(a.epoch as f64)),
    ("lag_commands", Kind::Gauge, "Commands not yet processed.", |a| Some(a.lag as f64)),
    ("handled_total", Kind::Counter, "Triggers handled.", |a| Some(a.handled as f64)),
    ("failed_total", Kind::Counter, "Handlers that failed or threw.", |a| Some(a.failed as f64)),
    ("skipped_total", Kind::Counter, "Events that it failed to handle and passed over.", |a| {
        Some(a.skipped as f64)
    }),
    ("paused", Kind::Gauge, "Whether it has paused after too many errors.", |a| {
        Some(f64::from(u8::from(a.state == "paused")))
    }),
    ("lag_seconds", Kind::Gauge, "Age of its oldest unhandled event.", |a| Some(a.lag_seconds)),
    ("echoes_total", Kind::Counter, "Datagrams not sent, since agents answered each other.", |a| {
        Some(a.echoes as f64)
    }),
    ("missed_commands_total", Kind::Counter, "Commands deleted before it handled them.", |a| {
        Some(a.missed as f64)
    }),
    ("engine_deaths_total", Kind::Counter, "Engines that died.", |a| Some(a.deaths as f64)),
    ("engine_restarts_total", Kind::Counter, "Engines that took over from another.", |a| {
        Some(a.restarts as f64)
    }),
    ("live_solved_total", Kind::Counter, "Times that live goals were solved.", |a| {
        Some(a.live_solved as f64)
    }),
    ("activity_attempts_total", Kind::Counter, "Attempts of activities.", |a| {
        Some(a.attempts as f64)
    }),
    ("activity_failures_total", Kind::Counter, "Attempts that failed.", |a| {
        Some(a.failed_attempts as f64)
    }),
    ("letters", Kind::Gauge, "Letters that wait.", |a| Some(a.letters as f64)),
    ("dropped_total", Kind::Counter, "Triggers dropped since the queue was full.", |a| {
        Some(a.dropped as f64)
    }),
    ("queue_bytes", Kind::Gauge, "Size of the triggers that wait.", |a| Some(a.queue_bytes as f64)),
    ("queue_limit_bytes", Kind::Gauge, "Size that they may have.", |a| {
        Some(a.max_queue_bytes as f64)
    }),
    ("engine_memory_bytes", Kind::Gauge, "Resident memory of the engine.", |a| {
        a.memory.map(|bytes| bytes as f64)
    }),
    ("engine_memory_limit_bytes", Kind::Gauge, "Memory that the engine may have.", |a| {
        (a.max_memory > 0).then_some(a.max_memory as f64)
    }),
];

const MEMBERS: &[Metric<(String, MemberOverview)>] = &[
    ("up", Kind::Gauge, "Whether this node hears from the member.", |(_, m)| Some(f64::from(m.up))),
    ("commands_total", Kind::Counter, "Commands that it has applied.", |(_, m)| {
        m.index.map(|it| it as f64)
    }),
    ("sync_seconds", Kind::Gauge, "Median time of its last writes to the disk.", |(_, m)| {
        m.sync_ms.map(|it| it / 1e3)
    }),
];

const ALL_AGENTS: &[Metric<(String, AgentOverview)>] = &[
    ("up", Kind::Gauge, "Whether any member runs it; absent if it was stopped.", |(_, a)| {
        (a.state != "stopped").then(|| f64::from(matches!(&*a.state, "running" | "unknown")))
    }),
    ("standbys", Kind::Gauge, "Members that could take over.", |(_, a)| {
        Some(a.standby.len() as f64)
    }),
    ("lag_commands", Kind::Gauge, "Commands not yet processed.", |(_, a)| Some(a.lag as f64)),
    ("lag_seconds", Kind::Gauge, "Age of its oldest unhandled event.", |(_, a)| {
        Some(a.lag_seconds)
    }),
    (
        "missed_commands_total",
        Kind::Counter,
        "Commands deleted before it handled them.",
        |(_, a)| Some(a.missed as f64),
    ),
    ("stalled_seconds", Kind::Gauge, "Time with work and no progress.", |(_, a)| {
        Some(a.stalled_seconds)
    }),
    ("version", Kind::Gauge, "Its deployed version.", |(_, a)| a.version.map(|it| it as f64)),
];

/// Adds the members and agents of whole spaces, which all members report alike.
fn whole(out: &mut Metrics, spaces: &[Overview]) {
    let members: Vec<_> = spaces
        .iter()
        .flat_map(|of| of.members.iter().map(|it| (of.space.clone(), it.clone())))
        .collect();
    out.family("space_member", MEMBERS, &members, |(space, it)| {
        vec![("space", space), ("member", &it.node)]
    });
    let agents: Vec<_> = spaces
        .iter()
        .flat_map(|of| of.agents.iter().map(|it| (of.space.clone(), it.clone())))
        .collect();
    out.family("space_agent", ALL_AGENTS, &agents, |(space, it)| {
        vec![("space", space), ("agent", &it.name)]
    });
    let holder: Metric<(String, AgentOverview)> =
        ("holder", Kind::Gauge, "The member that runs it.", |(_, a)| a.node.as_ref().map(|_| 1.0));
    out.family("space_agent", &[holder], &agents, |(space, it)| {
        vec![
            ("space", space),
            ("agent", &it.name),
            ("member", it.node.as_deref().unwrap_or_default()),
        ]
    });
}

pub(super) fn response(status: &Status, is_ready: bool, node: &Node) -> Response {
    ([(header::CONTENT_TYPE, TEXT)], text(status, is_ready, node)).into_response()
}

fn text(status: &Status, is_ready: bool, node: &Node) -> String {
    let mut out = Metrics::default();
    out.head("synod_info", Kind::Gauge, "The node and its version.");
    out.value("synod_info", &[("node", &status.node), ("version", &status.version)], 1.0);
    out.head("synod_uptime_seconds", Kind::Gauge, "Time since the node was started.");
    out.value("synod_uptime_seconds", &[], status.uptime_s as f64);
    out.head("synod_ready", Kind::Gauge, "Whether the node can serve a request.");
    out.value("synod_ready", &[], f64::from(is_ready));
    if let Some(seconds) = status.disk_full_in_s {
        let name = "synod_disk_full_in_seconds";
        out.head(name, Kind::Gauge, "Time until writes are refused, if the disk fills steadily.");
        out.value(name, &[], seconds as f64);
    }
    out.head("synod_memory_bytes", Kind::Gauge, "Resident memory of the node.");
    out.value("synod_memory_bytes", &[], status.memory as f64);
    out.family("goals", GOALS, status.goals.as_slice(), |_| Vec::new());
    out.head("synod_data_losses", Kind::Gauge, "Warnings of lost or unreadable writes.");
    out.value("synod_data_losses", &[], status.losses.len() as f64);
    out.head("synod_rejoins_total", Kind::Counter, "Spaces joined anew after damage or a loss.");
    out.value("synod_rejoins_total", &[], status.rejoins as f64);
    let name = "synod_refused_frames_total";
    out.head(name, Kind::Counter, "Frames and streams of peers that belong to no space here.");
    out.value(name, &[], status.refused_frames as f64);
    if let Some(net) = &status.net {
        network(&mut out, net);
    }
    out.family("space", SPACES, &status.spaces, |space| vec![("space", &space.name)]);
    writes(&mut out, &status.spaces);
    workflows(&mut out, &status.spaces);
    out.family("agent", AGENTS, &status.agents, |agent| {
        vec![("space", &agent.space), ("agent", &agent.name)]
    });
    fallbacks(&mut out, &status.agents);
    whole(&mut out, &status.whole);
    exports(&mut out, node);
    node.parts.iter().for_each(|part| part.write_metrics(&mut out));
    out.into_text()
}

/// Adds the calls of exports that this node has served. Counts of 0 are there too, so that `increase` sees the first error.
fn exports(out: &mut Metrics, node: &Node) {
    let spaces = node.spaces.all();
    let reports: Vec<_> = spaces
        .values()
        .map(|it| (it.name(), synod_goals::metering::calls(&node.agents.context, it, None, None)))
        .collect();
    insights(out, &reports);
    let mut all = Vec::new();
    for (space, report) in &reports {
        let exports = report.exports.iter();
        all.extend(
            exports.map(|it| {
                ([("space", *space), ("agent", &*it.agent), ("export", &*it.export)], it)
            }),
        );
    }
    if all.is_empty() {
        return;
    }
    let name = "synod_export_calls_total";
    out.head(name, Kind::Counter, "Calls of an export, by how they ended.");
    for (labels, calls) in &all {
        for (outcome, count) in &calls.outcomes {
            out.value(name, &[labels, &[("outcome", &**outcome)][..]].concat(), *count as f64);
        }
    }
    let name = "synod_export_call_seconds";
    out.head(name, Kind::Histogram, "Time of the calls that were not rejected.");
    for (labels, calls) in &all {
        out.histogram(name, labels, &calls.up_to, calls.timed, calls.seconds);
    }
}

/// Adds where the time of exports and handlers goes.
fn insights(out: &mut Metrics, reports: &[(&str, synod_api::CallReport)]) {
    type Series = (&'static str, &'static str, fn(&synod_api::Insight) -> f64);
    const SERIES: [Series; 7] = [
        ("synod_runs_total", "Runs of exports and handlers.", |it| it.runs as f64),
        ("synod_run_queue_seconds_total", "Their waits for an engine.", |it| it.seconds.queue),
        ("synod_run_engine_seconds_total", "Their time in it.", |it| it.seconds.engine),
        ("synod_run_commit_seconds_total", "Their waits for commits.", |it| it.seconds.commit),
        ("synod_run_scanned_facts_total", "Facts that they have looked at.", |it| {
            it.scanned as f64
        }),
        ("synod_run_used_facts_total", "Those that have matched.", |it| it.used as f64),
        ("synod_run_conflicts_total", "Runs that were repeated after a conflict.", |it| {
            it.conflicts as f64
        }),
    ];
    let all = reports
        .iter()
        .flat_map(|(space, report)| report.insights.iter().map(move |it| (*space, it)));
    for (name, help, value) in SERIES.iter().filter(|_| all.clone().next().is_some()) {
        out.head(name, Kind::Counter, help);
        for (space, it) in all.clone() {
            let labels =
                [("space", space), ("agent", &*it.agent), ("kind", &*it.kind), ("name", &*it.name)];
            out.value(name, &labels, value(it));
        }
    }
}

/// Adds what has sent handlers and goals to Scryer.
fn fallbacks(out: &mut Metrics, agents: &[AgentInfo]) {
    let name = "synod_agent_fallbacks_total";
    if agents.iter().any(|agent| !agent.fallbacks.is_empty()) {
        out.head(name, Kind::Counter, "Handlers and goals that Scryer ran, not the evaluator.");
    }
    for AgentInfo { space, name: agent, fallbacks, .. } in agents {
        for (reason, count) in fallbacks {
            let labels = [("space", &**space), ("agent", &**agent), ("reason", &**reason)];
            out.value(name, &labels, *count as f64);
        }
    }
}

/// Adds the numbers of workflows, which all members report alike.
fn workflows(out: &mut Metrics, spaces: &[SpaceInfo]) {
    let name = "synod_space_workflows";
    if spaces.iter().any(|space| !space.workflows.is_empty()) {
        out.head(
            name,
            Kind::Gauge,
            "Workflows by status; ended ones while their results are kept.",
        );
    }
    for SpaceInfo { name: space, workflows, .. } in spaces {
        for (agent, counts) in workflows {
            for (status, count) in counts {
                out.value(
                    name,
                    &[("space", space), ("agent", agent), ("status", status.name())],
                    *count as f64,
                );
            }
        }
    }
}

/// Adds how long writes took, and how far members are behind.
fn writes(out: &mut Metrics, spaces: &[SpaceInfo]) {
    let name = "synod_space_write_seconds";
    out.head(name, Kind::Histogram, "Time from a proposal of this node until it was applied here.");
    for SpaceInfo { name: space, writes, .. } in spaces {
        out.histogram(name, &[("space", space)], &writes.up_to, writes.count, writes.seconds);
    }
    let name = "synod_space_member_lag_entries";
    if spaces.iter().any(|space| !space.followers.is_empty()) {
        out.head(name, Kind::Gauge, "Log entries that another member lacks, as its leader knows.");
    }
    for SpaceInfo { name: space, followers, .. } in spaces {
        for (member, lag) in followers {
            out.value(name, &[("space", space), ("member", member)], *lag as f64);
        }
    }
}

/// Adds the counters of the network.
fn network(out: &mut Metrics, net: &NetInfo) {
    out.head("synod_peers_connected", Kind::Gauge, "Peers that this node is connected with.");
    out.value("synod_peers_connected", &[], net.connected as f64);
    let name = "synod_duplicate_identities";
    out.head(name, Kind::Gauge, "Peers that are two nodes with one identity.");
    out.value(name, &[], net.duplicates as f64);
    let name = "synod_observers_served_total";
    out.head(name, Kind::Counter, "Requests of observers served.");
    out.value(name, &[], net.served as f64);
    let name = "synod_observers_busy_total";
    out.head(name, Kind::Counter, "Requests of observers refused: too many at once.");
    out.value(name, &[], net.busy as f64);
    for (counter, n) in &net.stats.counters {
        let name = format!("synod_bridge_{counter}_total");
        let help = format!("The bridge's count of {}.", counter.replace('_', " "));
        out.head(&name, Kind::Counter, &help);
        out.value(&name, &[], *n as f64);
    }
    let name = "synod_bridge_refusals_total";
    out.head(name, Kind::Counter, "Peers, calls and messages refused, by the reason.");
    for (reason, n) in &net.stats.refusals {
        out.value(name, &[("reason", reason)], *n as f64);
    }
}
