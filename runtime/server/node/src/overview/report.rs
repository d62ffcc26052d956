//! What the reports of a space's members add up to.

use synod_api::{AgentInfo, AgentOverview, MemberOverview, Overview, REBUILD_SUFFIX, Status, near};

/// A disk is slow if most writes take longer than this. A spinning one takes a fifth of it.
const SLOW_DISK_MS: f64 = 100.0;
/// An agent makes no progress after this time, which is more than a handler has by default.
const STALLED_SECONDS: f64 = 15.0;
const NOWHERE: &str = "nowhere";

/// What is known of a member.
pub(super) struct Report {
    member: MemberOverview,
    agents: Vec<AgentInfo>,
    /// What it warns of in the space.
    troubles: Vec<String>,
}

impl Report {
    pub(super) fn silent(member: MemberOverview) -> Self {
        Self { member, agents: Vec::new(), troubles: Vec::new() }
    }

    /// `space` is the name that the member has for it.
    pub(super) fn of(member: MemberOverview, status: &Status, space: &str) -> Self {
        let info = status.spaces.iter().find(|it| it.name == space);
        let (index, sync_ms) = (info.map(|it| it.index), info.and_then(|it| it.sync_ms));
        let declined = info.map(|it| it.declined.clone()).unwrap_or_default();
        let agents: Vec<_> = status.agents.iter().filter(|it| it.space == space).cloned().collect();
        Self {
            member: MemberOverview {
                up: true,
                version: Some(status.version.clone()),
                index,
                sync_ms,
                own_retain: info.and_then(|it| it.own_retain.clone()),
                outdated: agents
                    .iter()
                    .map(|it| it.name.clone())
                    .filter(|it| declined.contains_key(it))
                    .collect(),
                declined,
                ..member
            },
            agents,
            troubles: info
                .iter()
                .flat_map(|it| it.read_only.iter().chain(&it.near))
                .cloned()
                .collect(),
        }
    }

    fn agent(&self, name: &str) -> Option<&AgentInfo> {
        let (name, node) = name.split_once('@').unwrap_or((name, &self.member.node));
        self.agents.iter().find(|it| it.name == name && node == self.member.node)
    }
}

/// `logged` are the agents that the log has. The warnings leave out what the node `me` says of itself.
pub(super) fn overview(
    space: &str,
    me: &str,
    reports: Vec<Report>,
    logged: Vec<AgentOverview>,
) -> Overview {
    let voters = reports.iter().filter(|it| it.member.role == "voter");
    let up: Vec<_> =
        voters.clone().filter(|it| it.member.up).map(|it| it.member.node.clone()).collect();
    let spare = up.len().checked_sub(voters.count() / 2 + 1);
    let is_cut_off = spare.is_none();
    let mut warnings = Vec::from_iter(is_cut_off.then(|| {
        format!(
            "this node cannot reach a majority of the voters: they are down, or this node is \
             partitioned from them. Nothing is written until they return; if they are lost for \
             good, see `synod space recover {space}`"
        )
    }));
    for Report { member: MemberOverview { node, up, sync_ms, .. }, agents, troubles } in &reports {
        warnings.extend((!up).then(|| {
            let advice =
                format!(": start that node, or remove it with `synod space remove {node}`");
            format!("the member {node} is missing{}", if is_cut_off { "" } else { &advice })
        }));
        warnings.extend(
            sync_ms
                .filter(|it| *it >= SLOW_DISK_MS)
                .map(|it| format!("the disk of {node} is slow: a write takes {it:.0} ms")),
        );
        if node != me {
            let stuck =
                agents.iter().filter(|it| matches!(&*it.state, "failed" | "waiting" | "paused"));
            let stuck = stuck.filter_map(|it| Some(format!("{}: {}", it.name, it.why.as_ref()?)));
            warnings
                .extend(troubles.iter().cloned().chain(stuck).map(|it| format!("on {node}: {it}")));
        }
    }
    let agents: Vec<_> = logged.into_iter().filter_map(|it| placed(it, &reports)).collect();
    for agent in &agents {
        let AgentOverview { name, state, node, stalled_seconds, letters, .. } = agent;
        // A node by itself has said why.
        if state == NOWHERE && reports.len() > 1 {
            let rest = if is_cut_off {
                " within reach"
            } else {
                ": start its node, or deploy the agent with `synod deploy`"
            };
            warnings.push(format!("the agent {name} runs nowhere{rest}"));
        }
        if let Some(node) = node.as_ref().filter(|_| *stalled_seconds >= STALLED_SECONDS) {
            warnings.push(format!("the agent {name} has made no progress for {stalled_seconds:.0} s on {node}: see `synod agent logs`"));
        }
        let own = reports.iter().filter(|it| it.member.node == me).find_map(|it| it.agent(name));
        if *letters > 0 && own.is_none() {
            warnings.push(format!("the agent {name} has dead letters: {letters}"));
        }
        let missed = near::missed(name.split('@').next().unwrap_or(name), agent.missed);
        let missed = missed.filter(|_| own.is_none_or(|it| it.missed == 0));
        warnings.extend(missed.map(|it| format!("the agent {name} has {it}")));
        let is_past =
            reports.iter().any(|it| it.agent(name).is_some_and(|it| it.catching_up.is_some()));
        let is_expected = state == "stopped" || is_past || name.ends_with(REBUILD_SUFFIX);
        if !is_expected && own.is_none_or(|it| it.far_behind().is_none()) {
            let behind = near::behind(agent.lag, agent.lag_seconds);
            warnings.extend(behind.map(|it| format!("the agent {name} is {it}")));
        }
    }
    Overview {
        space: space.to_owned(),
        members: reports.into_iter().map(|it| it.member).collect(),
        agents,
        indispensable: if spare == Some(0) { up } else { Vec::new() },
        warnings,
    }
}

/// Whether [`overview`] shows an agent.
pub(super) fn is_listed(agent: &AgentOverview, reports: &[Report]) -> bool {
    placed(agent.clone(), reports).is_some()
}

/// Adds where an agent runs. `None` if it is only history: the log keeps every agent for good.
fn placed(mut agent: AgentOverview, reports: &[Report]) -> Option<AgentOverview> {
    let copies: Vec<_> =
        reports.iter().filter_map(|it| Some((&it.member.node, it.agent(&agent.name)?))).collect();
    let holder =
        reports.iter().find(|it| it.member.up && agent.node.as_ref() == Some(&it.member.node));
    let is_ready = |it: &AgentInfo| {
        matches!(&*it.state, "standby" | "running")
            && it.version == agent.version
            && it.has_other_program != Some(true)
    };
    for (_, copy) in &copies {
        agent.calls = agent.calls.saturating_add(copy.calls);
        agent.call_errors = agent.call_errors.saturating_add(copy.call_errors);
    }
    agent.standby = copies
        .iter()
        .filter(|(node, it)| agent.node.as_ref() != Some(node) && is_ready(it))
        .map(|it| it.0.clone())
        .collect();
    match holder.map(|it| (it.agent(&agent.name), &it.member.version)) {
        Some((Some(info), _)) => agent.take(info),
        Some((None, None)) => agent.state = "unknown".to_owned(),
        _ => {
            let own = agent.name.split_once('@').map(|it| it.1);
            let may_return = reports
                .iter()
                .any(|it| !it.member.up && own.is_none_or(|own| own == it.member.node));
            let is_deployed = agent.version.is_some() && own.is_none();
            if copies.is_empty() && !may_return && !is_deployed {
                return None;
            }
            let is_stopped = !copies.is_empty()
                && !may_return
                && copies.iter().all(|it| it.1.state == "stopped");
            (agent.node, agent.state) =
                (None, if is_stopped { "stopped" } else { NOWHERE }.to_owned());
        }
    }
    Some(agent)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_voters_are_named_whose_loss_would_stop_the_space() {
        // `v` is a voter and `l` a learner, in upper case if it is up.
        for (members, expected) in
            [("VLL", "0"), ("VV", "01"), ("VVV", ""), ("VvVL", "02"), ("vLL", "")]
        {
            let report = |(n, letter): (usize, char)| {
                let role = if "vV".contains(letter) { "voter" } else { "learner" }.into();
                let (node, up) = (n.to_string(), letter.is_uppercase());
                Report::silent(MemberOverview { node, role, up, ..Default::default() })
            };
            let all =
                overview("s", "1", members.chars().enumerate().map(report).collect(), Vec::new());
            assert_eq!(all.indispensable.concat(), expected, "{members}");
            assert_eq!(all.warnings.concat().contains("space recover s"), members == "vLL");
        }
    }

    #[test]
    fn a_member_without_the_agent_warns_of_its_lag_and_of_what_it_has_missed() {
        let warnings = |lag_seconds, missed| {
            let (name, version) = ("app".to_owned(), Some(1));
            let agent =
                AgentOverview { name, version, lag: 3, lag_seconds, missed, ..Default::default() };
            let me = MemberOverview { role: "voter".into(), up: true, ..Default::default() };
            overview("s", "", vec![Report::silent(me)], vec![agent]).warnings.concat()
        };
        assert_eq!(warnings(1.0, 0), "");
        assert!(warnings(53.0, 0).ends_with("3 commands, and its oldest event has waited 53 s"));
        assert!(warnings(0.0, 7).starts_with("the agent app has missed 7 commands"));
    }

    #[test]
    fn a_slow_disk_is_named_and_a_retired_agent_is_not() {
        let member = |node: &str, ms| {
            Report::silent(MemberOverview {
                node: node.into(),
                role: "voter".into(),
                up: true,
                sync_ms: Some(ms),
                ..Default::default()
            })
        };
        let agent = |name: &str, version| AgentOverview {
            name: name.into(),
            version,
            ..Default::default()
        };
        let all = overview(
            "s",
            "a",
            vec![member("a", 20.0), member("b", 250.0)],
            vec![agent("old", None), agent("app", Some(1))],
        );
        let said: Vec<_> = all.warnings.iter().filter_map(|it| it.split(':').next()).collect();
        assert_eq!(said, ["the disk of b is slow", "the agent app runs nowhere"]);
    }
}
