//! Whether a node is ready. This is decided nowhere else.
//!
//! A ready node can serve a request: it reads the newest state of each of its spaces, accepts writes, and its agents
//! handle events. Load balancers send nothing to other nodes, so a trouble counts only on the node that has it. If the
//! pause of one holder counted everywhere, one bad event would also take away all reads, and the requests that repair it.

use std::fmt;
use std::time::Duration;

/// How long partitions may have no holder. A failover or a deployment takes less, also on a node that lacks events.
pub const MAX_VACANCY: Duration = Duration::from_secs(20);

/// What a node has observed of itself. The default is a node without spaces and agents, which is ready.
#[derive(Clone, Debug, Default)]
pub struct Observed {
    /// Whether an orderly stop has begun.
    pub is_stopping: bool,
    /// Why the node's cluster or its default space is not there yet.
    pub unformed: Option<String>,
    /// Whether the agent for which the node was started has yet to run.
    pub awaits_agent: bool,
    /// Its spaces, open and closed.
    pub spaces: Vec<ObservedSpace>,
    /// A sentence for each agent that the node should run or stand by for, and does not.
    pub absent_agents: Vec<String>,
    /// The agents that it has.
    pub agents: Vec<ObservedAgent>,
    /// A sentence for each agent that does not load with the present modules.
    pub unloadable_agents: Vec<String>,
}

/// A space on this node.
#[derive(Clone, Debug, Default)]
pub struct ObservedSpace {
    /// Its name.
    pub name: String,
    /// Why its newest state cannot be read: it is closed or being rebuilt, or the node was removed or joins again.
    pub unreadable: Option<String>,
    /// Whether the node only observes it.
    pub is_observer: bool,
    /// Whether the node knows its leader.
    pub has_leader: bool,
    /// Whether the node has applied all writes that were acknowledged before the check.
    pub is_caught_up: bool,
    /// Why the disk takes no writes.
    pub full_disk: Option<String>,
    /// Whether the node lacks the keys of the space's subjects.
    pub lacks_keys: bool,
    /// Whether the space has other members.
    pub is_shared: bool,
}

/// An agent on this node.
#[derive(Clone, Debug, Default)]
pub struct ObservedAgent {
    /// Its name.
    pub name: String,
    /// Why its main engine is paused.
    pub pause: Option<String>,
    /// The number of its partitions on this node, paused or not.
    pub partitions_here: usize,
    /// For each of them that is paused, why.
    pub partition_pauses: Vec<String>,
    /// Its partitions that no node holds.
    pub vacancy: Option<Vacancy>,
}

/// Partitions that nodes could take, and that none has taken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Vacancy {
    /// How many there are.
    pub partitions: usize,
    /// For how long that number has not changed.
    pub time: Duration,
}

/// Why a node is not ready.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reason {
    /// The node is shutting down.
    Stopping,
    /// See [`Observed::unformed`].
    Unformed(String),
    /// See [`Observed::awaits_agent`].
    AwaitsAgent,
    /// The space of this name does not serve.
    Space(String, SpaceTrouble),
    /// An agent does not run, as this sentence says.
    AgentDown(String),
    /// The agent of this name handles no events on this node, for this reason.
    Paused(String, String),
    /// The agent of this name has so many partitions that nobody takes.
    Vacant(String, usize),
}

/// Why a space does not serve on a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SpaceTrouble {
    /// It refuses reads or writes, with this text.
    Refuses(String),
    /// The node knows no leader.
    NoLeader,
    /// The node may lack acknowledged writes.
    Behind,
    /// An observer has heard from no voter.
    NoVoter,
    /// Other members have yet to send the keys of subjects.
    NoKeys,
}

impl Observed {
    /// Returns why the node is not ready, each reason once. It is ready if there is none.
    pub fn reasons(&self) -> Vec<Reason> {
        let of_spaces =
            self.spaces.iter().filter_map(|it| Some(Reason::Space(it.name.clone(), it.trouble()?)));
        let of_node = (self.is_stopping.then_some(Reason::Stopping))
            .or_else(|| self.unformed.clone().map(Reason::Unformed))
            .or_else(|| self.awaits_agent.then_some(Reason::AwaitsAgent));
        let down = self.absent_agents.iter().chain(&self.unloadable_agents).cloned();
        let all = (of_spaces.chain(of_node).chain(down.map(Reason::AgentDown)))
            .chain(self.agents.iter().filter_map(ObservedAgent::trouble));
        let mut reasons: Vec<Reason> = Vec::new();
        for reason in all {
            // An agent that should run here and is paused is also among the absent ones.
            if reasons.iter().all(|it| it.to_string() != reason.to_string()) {
                reasons.push(reason);
            }
        }
        reasons
    }
}

impl ObservedSpace {
    fn trouble(&self) -> Option<SpaceTrouble> {
        if let Some(why) = self.unreadable.as_ref().or(self.full_disk.as_ref()) {
            Some(SpaceTrouble::Refuses(why.clone()))
        } else if self.is_observer {
            (!self.is_caught_up).then_some(SpaceTrouble::NoVoter)
        } else if !self.has_leader {
            Some(SpaceTrouble::NoLeader)
        } else if !self.is_caught_up {
            Some(SpaceTrouble::Behind)
        } else {
            // A space that was imported without its keys never gets them, and serves all that is not sealed.
            (self.lacks_keys && self.is_shared).then_some(SpaceTrouble::NoKeys)
        }
    }
}

impl ObservedAgent {
    fn trouble(&self) -> Option<Reason> {
        // One event pauses one partition, and the others serve their keys.
        let are_all_paused = self.partition_pauses.len() >= self.partitions_here;
        let of_partitions = self.partition_pauses.first().filter(|_| are_all_paused);
        let of_partitions =
            of_partitions.map(|why| format!("all its partitions on this node are paused: {why}"));
        if let Some(why) = self.pause.clone().or(of_partitions) {
            return Some(Reason::Paused(self.name.clone(), why));
        }
        let vacancy = self.vacancy.as_ref().filter(|it| it.time >= MAX_VACANCY)?;
        Some(Reason::Vacant(self.name.clone(), vacancy.partitions))
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stopping => f.write_str("the node is shutting down"),
            Self::AwaitsAgent => f.write_str("the node's agent has not started yet"),
            Self::Unformed(why) | Self::AgentDown(why) => f.write_str(why),
            Self::Space(name, SpaceTrouble::Refuses(why)) => write!(f, "the space {name}: {why}"),
            Self::Space(name, SpaceTrouble::NoLeader) => {
                write!(f, "this node knows no leader of the space {name}")
            }
            Self::Space(name, SpaceTrouble::Behind) => {
                write!(f, "this node has not caught up with the space {name}")
            }
            Self::Space(name, SpaceTrouble::NoVoter) => {
                write!(f, "the space {name}: no voter has reported the latest index")
            }
            Self::Space(name, SpaceTrouble::NoKeys) => {
                write!(f, "the space {name}: no member has sent the keys of its subjects yet")
            }
            Self::Paused(name, why) => write!(f, "the agent {name}: {why}"),
            Self::Vacant(name, count) => write!(
                f,
                "the agent {name}: no node takes {count} of its partitions: `synod status` says why"
            ),
        }
    }
}

/// What an agent has left unhandled. The node serves all the same, and only a strict check fails.
#[derive(Clone, Copy, Debug, Default)]
pub struct Unhandled<'a> {
    /// The agent's name.
    pub agent: &'a str,
    /// Events whose handlers have ended in an error, and that are no dead letters.
    pub skipped: u64,
    /// Commands that retention removed before the agent handled them.
    pub missed: u64,
    /// Its partitions that are paused on this node.
    pub paused_partitions: usize,
}

impl Unhandled<'_> {
    /// Returns why a strict check fails, if it does.
    pub fn reason(self) -> Option<String> {
        let Self { agent, skipped, missed, paused_partitions } = self;
        let why = if skipped > 0 {
            format!("{skipped} events were skipped: see `synod agent logs {agent}`")
        } else if missed > 0 {
            format!("retention deleted {missed} commands before the agent handled them")
        } else if paused_partitions > 0 {
            format!("{paused_partitions} of its partitions are paused: see `synod status`")
        } else {
            return None;
        };
        Some(format!("the agent {agent}: {why}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn healthy() -> Observed {
        let space = ObservedSpace {
            name: "bank".into(),
            has_leader: true,
            is_caught_up: true,
            is_shared: true,
            ..Default::default()
        };
        let agent = ObservedAgent { name: "shop".into(), partitions_here: 2, ..Default::default() };
        Observed { spaces: vec![space], agents: vec![agent], ..Default::default() }
    }

    fn why() -> Option<String> {
        Some("why".to_owned())
    }

    fn vacant_for(seconds: u64) -> Option<Vacancy> {
        Some(Vacancy { partitions: 3, time: Duration::from_secs(seconds) })
    }

    type Change = fn(&mut Observed);

    const TROUBLES: [(Change, &str); 13] = [
        (|it| it.is_stopping = true, "shutting down"),
        (|it| it.unformed = why(), "why"),
        (|it| it.awaits_agent = true, "has not started"),
        (|it| it.spaces[0].unreadable = why(), "the space bank: why"),
        (|it| it.spaces[0].full_disk = why(), "the space bank: why"),
        (|it| it.spaces[0].has_leader = false, "no leader"),
        (|it| it.spaces[0].is_caught_up = false, "not caught up"),
        (|it| it.spaces[0].lacks_keys = true, "keys"),
        (|it| it.absent_agents.extend(why()), "why"),
        (|it| it.unloadable_agents.extend(why()), "why"),
        (|it| it.agents[0].pause = why(), "the agent shop: why"),
        (|it| it.agents[0].partition_pauses = vec!["a".into(), "b".into()], "are paused: a"),
        (|it| it.agents[0].vacancy = vacant_for(20), "no node takes 3"),
    ];

    fn texts(change: Change) -> Vec<String> {
        let mut observed = healthy();
        change(&mut observed);
        observed.reasons().iter().map(Reason::to_string).collect()
    }

    #[test]
    fn each_trouble_has_one_reason() {
        for (change, text) in TROUBLES {
            let found = texts(change);
            assert!(matches!(&found[..], [only] if only.contains(text)), "{text}: {found:?}");
        }
        let twice = texts(|it| {
            it.agents[0].pause = why();
            it.absent_agents = vec!["the agent shop: why".into(); 2];
        });
        assert_eq!(twice, ["the agent shop: why"]);
    }

    #[test]
    fn a_node_that_still_serves_is_ready() {
        let harmless: [Change; 6] = [
            |_| (),
            |it| it.agents[0].partition_pauses.extend(why()),
            |it| it.agents[0].partitions_here = 0,
            |it| it.agents[0].vacancy = vacant_for(19),
            |it| (it.spaces[0].is_observer, it.spaces[0].has_leader) = (true, false),
            |it| (it.spaces[0].lacks_keys, it.spaces[0].is_shared) = (true, false),
        ];
        for (n, change) in harmless.into_iter().enumerate() {
            assert_eq!(texts(change), Vec::<String>::new(), "case {n}");
        }
    }

    proptest! {
        #[test]
        fn no_trouble_makes_up_for_another(chosen in any::<[bool; 13]>()) {
            let mut observed = healthy();
            for ((change, _), _) in TROUBLES.iter().zip(chosen).filter(|(_, is_chosen)| *is_chosen) {
                change(&mut observed);
            }
            prop_assert_eq!(observed.reasons().is_empty(), !chosen.contains(&true));
        }
    }
}
