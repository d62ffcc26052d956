//! What runs where. The space has a [`Record`] for each agent, and [`decide`] says what one node does about it.
//!
//! Verbs only write the record, or tell their own node to keep an agent. Which of the nodes that have an agent runs it is
//! then decided by claims; see [`Standing`](crate::Standing).

mod record;
mod retry;

pub use record::{Host, Origin, Record, Source, Trust};
pub use retry::Retry;
use std::time::Duration;
use synod_api::Version;
use synod_core::time::Time;

/// How long the other nodes leave a first version to the node on which it was deployed.
const HEAD_START: Duration = Duration::from_secs(10);

/// What a node has of an agent.
#[derive(Clone, Debug, Default)]
pub struct Local {
    /// How far it has got.
    pub phase: Phase,
    /// The hash of the program that it has loaded last.
    pub program: Option<String>,
    /// Whether that is a version, and not the file of the node's owner.
    pub has_version: bool,
    /// Who wants it here.
    pub owner: Owner,
    /// Whether another member has placed it here.
    pub placing: Placing,
    /// Whether this node leads the space.
    pub is_leader: bool,
    /// Whether somebody has deployed the agent since it was stopped here.
    pub is_deployed_again: bool,
}

/// How far an agent has got on a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Phase {
    /// The node does not have it.
    #[default]
    Absent,
    /// It waits to be started.
    Queued,
    /// Something else is at work on it: a start, a swap, or another space that has an agent of its name.
    Busy,
    /// It runs or stands by.
    Alive,
    /// It could not be started.
    Failed,
    /// A person has stopped it, or its program has halted.
    Stopped,
}

/// Who wants an agent on a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Owner {
    /// Only the record.
    #[default]
    Space,
    /// The node's owner, for as long as it runs.
    Command,
    /// The node's owner, also if it has to be started again.
    Node,
}

/// What a data folder has of an agent that `synod run --on` or `--standby` has put on its node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Placing {
    /// Nothing, as a new volume.
    #[default]
    Never,
    /// The agent, which starts with the node.
    Kept,
    /// Only its files, since it was stopped.
    Ended,
}

/// What a node is to do with an agent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step<'a> {
    /// Start it, for this version if the node takes one.
    Start(Option<&'a Version>),
    /// Have it start again, although it was stopped.
    Resume,
    /// Load this version in place of its program.
    Reload(&'a Version),
    /// Load its own program again, since the version that it has was withdrawn.
    Revert,
    /// Fail a version that waits for this node, which does not accept it.
    Decline(&'a Version),
    /// Take the agent that was placed on this node from the space.
    Adopt,
    /// End it, and remove its files.
    Remove,
}

/// What a node is to write to the space.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Chore {
    /// That the agent has switched to its pending version.
    Settle,
    /// That this node does not run the agent, which others would otherwise wait for.
    Release,
    /// That the agent is placed on this node.
    Enlist,
    /// That it no longer is.
    Withdraw,
}

/// What follows from a record for one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Decision<'a> {
    /// What is to be done with the agent now.
    pub step: Option<Step<'a>>,
    /// What is to be written now.
    pub chore: Option<Chore>,
    /// Whether the node has another program than the deployed one, and will not get that soon. Others answer for it.
    pub is_left_out: bool,
    /// Whether there is nothing to watch until the record or the owner's wish changes.
    pub is_done: bool,
}

/// Decides what a node does about an agent. `now` counts from when it has first seen the record.
pub fn decide<'a>(
    record: &Record<'a>,
    host: &Host<'_>,
    local: &Local,
    retry: &Retry,
    now: Time,
) -> Decision<'a> {
    // Whoever has queued it has a reason to expect that it starts now.
    let is_due = |step: &Step<'_>| local.phase == Phase::Queued || retry.is_due(step, now);
    let wanted = step(record, host, local);
    let chore = chore(record, host, local, wanted);
    let is_watched = record.is_deployed()
        || record.is_placed
        || matches!((local.phase, local.has_version), (Phase::Busy, _) | (Phase::Alive, true));
    Decision {
        step: wanted.filter(is_due).filter(|_| !is_left_to_author(record, host, local, now)),
        chore,
        is_left_out: is_left_out(record, host, local, retry),
        is_done: !is_watched && wanted.is_none() && chore.is_none(),
    }
}

/// The first claim says which permissions the agent needs. A node that has none must not win it.
fn is_left_to_author(record: &Record<'_>, host: &Host<'_>, local: &Local, now: Time) -> bool {
    let first = record.deployment.pending().filter(|_| record.deployment.current().is_none());
    let author = first.and_then(|it| it.author.rsplit_once('@'));
    author.is_some_and(|(_, node)| node != host.node)
        && (local.phase, local.owner, record.holder) == (Phase::Absent, Owner::Space, None)
        && now < Time::ZERO + HEAD_START
}

fn step<'a>(record: &Record<'a>, host: &Host<'_>, local: &Local) -> Option<Step<'a>> {
    let target = record.target(host.node);
    let taken = target.filter(|it| host.takes(it));
    let waits_for_host = |it: &&Version| it.index.is_none() && record.holder == Some(host.node);
    match (local.phase, local.owner) {
        (Phase::Busy, _) => None,
        (Phase::Queued, Owner::Command) => None,
        (Phase::Queued, Owner::Space) if !record.is_deployed() => Some(Step::Remove),
        (Phase::Queued, _) => Some(Step::Start(taken)),
        (Phase::Absent, Owner::Space)
            if record.is_placed && local.placing == Placing::Never && host.trust > Trust::None =>
        {
            Some(Step::Adopt)
        }
        (Phase::Alive | Phase::Failed | Phase::Stopped, Owner::Space) if !record.is_deployed() => {
            Some(Step::Remove)
        }
        _ if taken.is_none() && target.as_ref().is_some_and(waits_for_host) => {
            target.map(Step::Decline)
        }
        (Phase::Absent | Phase::Failed, owner) => {
            (owner == Owner::Node || taken.is_some()).then_some(Step::Start(taken))
        }
        (Phase::Alive, _) if !record.is_deployed() && is_withdrawn(record, local) => {
            Some(Step::Revert)
        }
        (Phase::Alive, _) => {
            let differs = |it: &&Version| local.program.as_ref().is_some_and(|own| *own != it.hash);
            taken.filter(differs).map(Step::Reload)
        }
        (Phase::Stopped, _) => (local.is_deployed_again && taken.is_some()).then_some(Step::Resume),
    }
}

fn chore(
    record: &Record<'_>,
    host: &Host<'_>,
    local: &Local,
    step: Option<Step<'_>>,
) -> Option<Chore> {
    let stays_absent = local.phase == Phase::Absent && step.is_none();
    if record.holder == Some(host.node) && (local.phase == Phase::Failed || stays_absent) {
        return Some(Chore::Release);
    }
    match (local.placing, record.is_placed) {
        _ if record.is_unsettled && local.is_leader => Some(Chore::Settle),
        (Placing::Kept, false) => Some(Chore::Enlist),
        (Placing::Ended, true) => Some(Chore::Withdraw),
        _ => None,
    }
}

/// Whether the node has a version that the record no longer names.
fn is_withdrawn(record: &Record<'_>, local: &Local) -> bool {
    let Record { deployment, removed, .. } = record;
    let mut named = deployment.pending().into_iter().chain(deployment.current()).chain(*removed);
    local.has_version && named.all(|it| Some(&it.hash) != local.program.as_ref())
}

fn is_left_out(record: &Record<'_>, host: &Host<'_>, local: &Local, retry: &Retry) -> bool {
    let (Some(current), Some(own)) = (record.deployment.current(), &local.program) else {
        return local.phase == Phase::Alive && is_withdrawn(record, local);
    };
    let has = |version: &Version| version.hash == *own;
    let is_coming = matches!(local.phase, Phase::Alive | Phase::Busy)
        && host.takes(current)
        && !retry.has_failed(current);
    !has(current) && !record.deployment.pending().is_some_and(has) && !is_coming
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_api::Deployment;

    #[test]
    fn other_nodes_leave_a_first_version_to_its_author_for_a_while() {
        let starts = |node, index, seconds| {
            let version =
                Version { version: 1, author: "ada@a".to_owned(), index, ..Version::default() };
            let deployment = Deployment { versions: vec![version] };
            let record = Record {
                deployment: &deployment,
                removed: None,
                holder: None,
                is_unsettled: false,
                is_placed: false,
            };
            let host = Host { node, trust: Trust::Deploys, ..Host::default() };
            let now = Time::ZERO + Duration::from_secs(seconds);
            decide(&record, &host, &Local::default(), &Retry::default(), now).step.is_some()
        };
        assert!(starts("a", None, 0) && !starts("b", None, 0));
        assert!(starts("b", Some(7), 0) && starts("b", None, 10));
    }

    #[test]
    fn a_stopped_agent_starts_again_with_the_next_deployment_that_its_node_takes() {
        let step = |trust, is_deployed_again| {
            let version = Version { version: 1, index: Some(7), ..Version::default() };
            let deployment = Deployment { versions: vec![version] };
            let record = Record {
                deployment: &deployment,
                removed: None,
                holder: None,
                is_unsettled: false,
                is_placed: false,
            };
            let local = Local { phase: Phase::Stopped, is_deployed_again, ..Local::default() };
            let host = Host { node: "b", trust, ..Host::default() };
            step(&record, &host, &local).map(|it| it == Step::Resume)
        };
        assert_eq!(step(Trust::Deploys, true), Some(true));
        assert_eq!([step(Trust::Deploys, false), step(Trust::None, true)], [None, None]);
    }
}
