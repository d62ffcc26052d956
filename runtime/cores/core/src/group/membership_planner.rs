//! Membership changes by the leader: its own, and those that people request.
//!
//! - An admitted node becomes a learner. Earlier members with the same peer id are removed, because the node has lost
//!   their disk.
//! - While there are fewer voters than the leader's target, learners that keep up become voters, two at a time if that
//!   makes the number of voters odd: two voters are no safer than one, and stop as soon as either does.
//! - In a cluster, the votes are for the listed replicas. Another learner stands in if a vote stays vacant, and gives it
//!   back in a single change, so the number of voters never falls.
//! - Nothing demotes or removes a member because of a timeout.

use crate::apply::{Member, MemberRole, Membership};
use crate::command::Configure;
use crate::order::{MAX_VOTERS, MemberChange, Members, Progress};
use crate::time::Time;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The number of voters that a space has if it has enough members, unless its leader is told otherwise.
pub const TARGET_VOTERS: usize = 3;
/// How long a learner has to keep up before it becomes a voter, if the number of voters becomes even.
const PROMOTION_DELAY: Duration = Duration::from_secs(10);
/// The same, if the number becomes odd: the group is safer for it at once.
const PROMOTION_DELAY_WHEN_ODD: Duration = Duration::from_secs(1);
/// How long a vacant vote is kept for a listed replica. That is enough for one that is replaced and has little to catch up.
const STAND_IN_DELAY: Duration = Duration::from_secs(5);
/// The pause between two attempts of an unlisted leader to hand over, since writes wait during each.
const HANDOVER_INTERVAL: Duration = Duration::from_secs(10);
/// The number of entries that a learner that keeps up may lack.
const MAX_LAG: u64 = 1_000;

/// How many members a leader lets vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VoterTarget {
    /// The number up to which learners are promoted.
    pub count: usize,
    /// Whether none is promoted that would make the number even.
    pub is_odd: bool,
}

impl Default for VoterTarget {
    fn default() -> Self {
        Self { count: TARGET_VOTERS, is_odd: false }
    }
}

/// The replicas that a cluster lists. The others may be scaled away at any time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Listed {
    /// The names of the nodes that were found at the listed addresses.
    pub nodes: BTreeSet<String>,
    /// Whether a node was found at each address. Until then, any member may be a listed one.
    pub is_complete: bool,
}

/// A change of the membership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Plan {
    /// The changes for Raft. Empty if Raft does not know the member.
    pub(super) changes: Vec<MemberChange>,
    /// The command that records them in the state of the space.
    pub(super) configure: Configure,
}

/// Why a requested change is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum PlanError {
    #[error("no member has the id {0}: `synod space members` lists them")]
    NoMember(u64),
    #[error("member {0} votes already")]
    Votes(u64),
    #[error("there are {MAX_VOTERS} voters, and no more are allowed: remove one first")]
    TooMany,
    #[error("member {0} does not receive the log yet: try again when it does")]
    NotYet(u64),
    #[error("member {id} lacks {lag} entries of the log: try again when it has caught up")]
    Behind { id: u64, lag: u64 },
    #[error("member {0} is the only voter, and a space needs at least one")]
    OnlyVoter(u64),
    #[error("member {0} does not vote")]
    NoVote(u64),
    /// It may not vote.
    #[error(
        "member {0} has joined with a restricted ticket: to vote, it has to leave and join with another"
    )]
    Restricted(u64),
    #[error("member {0} leads: transfer the leadership first, with `synod space transfer`")]
    Leads(u64),
    #[error("another change of the members is under way: try again in a moment")]
    UnderWay,
}

/// Decides which changes the leader makes by itself.
#[derive(Clone, Debug, Default)]
pub(super) struct MembershipPlanner {
    /// Since when each learner has kept up.
    steady: BTreeMap<u64, Time>,
    /// Since when there have been fewer voters than the target.
    vacant_since: Option<Time>,
    /// When this node last tried to hand over the leadership.
    last_handover: Option<Time>,
}

/// What the leader knows about the members.
#[derive(Clone, Copy, Debug)]
pub(super) struct GroupStatus<'a> {
    /// The members according to the state of the space.
    pub(super) membership: &'a Membership,
    /// The members according to Raft.
    pub(super) members: &'a Members,
    /// How far the other members have replicated the log.
    pub(super) progress: &'a [Progress],
    /// The last entry in the leader's log.
    pub(super) last: u64,
    /// The number of voters up to which learners are promoted.
    pub(super) target: VoterTarget,
    /// The listed replicas, if the leader is a replica of a cluster.
    pub(super) listed: Option<&'a Listed>,
}

impl GroupStatus<'_> {
    /// Outside of a cluster, every member counts as listed.
    fn is_listed(&self, id: u64) -> bool {
        let member = self.membership.members().get(&id);
        self.listed.is_none_or(|listed| member.is_some_and(|it| listed.nodes.contains(&it.node)))
    }

    /// The progress of the voters other than the leader.
    fn other_voters(&self) -> impl Iterator<Item = &Progress> {
        self.progress.iter().filter(|it| self.members.voters.contains(&it.id))
    }
}

impl MembershipPlanner {
    /// Forgets its observations, because this node has begun or ceased to lead.
    pub(super) fn reset(&mut self) {
        *self = Self::default();
    }

    /// Returns the change that is due, if any.
    pub(super) fn plan(&mut self, now: Time, status: GroupStatus<'_>) -> Option<Plan> {
        let GroupStatus { membership, members, .. } = status;
        if members.is_joint() {
            return None;
        }
        self.watch(now, status);
        let known = membership.members();
        let in_raft = || members.voters.iter().chain(&members.learners);
        // An earlier leader may have added a member whose removal it had not applied yet.
        let is_removed = |id: &&u64| membership.removed_at(**id).is_some();
        let removed: Vec<u64> = in_raft().filter(is_removed).copied().collect();
        if !removed.is_empty() && !members.voters.iter().all(|id| removed.contains(id)) {
            return Some(change(members, &removed, &[], &[]));
        }
        // The state has not caught up with Raft.
        if in_raft().any(|id| !known.contains_key(id)) {
            return None;
        }
        let new =
            known.iter().rfind(|(id, m)| m.part == MemberRole::Admitted && !members.contains(**id));
        if let Some((&id, member)) = new {
            let is_older = |(other, m): &(&u64, &Member)| m.peer == member.peer && **other < id;
            let older: Vec<u64> = known.iter().filter(is_older).map(|(&id, _)| id).collect();
            return Some(change(members, &older, &[id], &[]));
        }
        let lack = status.target.count.saturating_sub(members.voters.len());
        if lack == 0 {
            self.vacant_since = None;
            let heir = self.heir(now, status)?;
            // One that is away goes first, since its vote is of no use.
            let unlisted = status.other_voters().filter(|it| !status.is_listed(it.id));
            let stand_in = unlisted.min_by_key(|it| it.active)?;
            return Some(change(members, &[], &[stand_in.id], &[heir]));
        }
        let takes_any = now.since(*self.vacant_since.get_or_insert(now)) >= STAND_IN_DELAY;
        let ready = |delay: Duration| -> Vec<u64> {
            let (mut listed, others): (Vec<u64>, Vec<u64>) =
                self.steady_for(now, delay).partition(|id| status.is_listed(*id));
            listed.extend(others.into_iter().filter(|_| takes_any));
            listed
        };
        let odd = ready(PROMOTION_DELAY_WHEN_ODD);
        // As many as make the number of voters odd.
        let count = odd.len().min(lack);
        let count = count.saturating_sub((members.voters.len() + count + 1) % 2);
        if count > 0 {
            return Some(change(members, &[], &[], odd.get(..count)?));
        }
        ready(PROMOTION_DELAY)
            .first()
            .filter(|_| !status.target.is_odd)
            .map(|&id| change(members, &[], &[], &[id]))
    }

    /// Returns the voter that should lead instead, if the leader's own vote is due to a listed replica. Called when
    /// [`Self::plan`] has no change.
    pub(super) fn successor(&mut self, now: Time, me: u64, status: GroupStatus<'_>) -> Option<u64> {
        let is_early = self.last_handover.is_some_and(|at| now.since(at) < HANDOVER_INTERVAL);
        if status.is_listed(me) || status.members.is_joint() || is_early {
            return None;
        }
        self.heir(now, status)?;
        let listed = status.other_voters().filter(|it| it.active && status.is_listed(it.id));
        let successor = listed.max_by_key(|it| it.matched)?.id;
        self.last_handover = Some(now);
        Some(successor)
    }

    /// Returns a listed learner that should have the vote of an unlisted voter.
    fn heir(&self, now: Time, status: GroupStatus<'_>) -> Option<u64> {
        status.listed.filter(|listed| listed.is_complete)?;
        let listed_voters = status.members.voters.iter().filter(|id| status.is_listed(**id));
        let is_due = listed_voters.count() < status.target.count;
        self.steady_for(now, PROMOTION_DELAY_WHEN_ODD).find(|id| is_due && status.is_listed(*id))
    }

    /// The learners that may vote and have kept up for some time.
    fn steady_for(&self, now: Time, delay: Duration) -> impl Iterator<Item = u64> {
        self.steady.iter().filter(move |(_, since)| now.since(**since) >= delay).map(|(id, _)| *id)
    }

    fn watch(&mut self, now: Time, status: GroupStatus<'_>) {
        let GroupStatus { members, progress, last, .. } = status;
        let keeps_up = |id: &u64| {
            let progress = progress.iter().find(|p| p.id == *id);
            // A member that has received nothing may never have started.
            progress.is_some_and(|p| p.active && p.matched > 0 && p.matched + MAX_LAG >= last)
        };
        let may_vote = |id: &u64| !status.membership.is_restricted(*id);
        let keep: BTreeSet<u64> =
            members.learners.iter().copied().filter(may_vote).filter(keeps_up).collect();
        self.steady.retain(|id, _| keep.contains(id));
        for id in keep {
            self.steady.entry(id).or_insert(now);
        }
    }
}

/// Returns the change that makes a learner a voter on request.
pub(super) fn promote(id: u64, status: GroupStatus<'_>) -> Result<Plan, PlanError> {
    check(id, status)?;
    let GroupStatus { members, progress, last, .. } = status;
    if members.voters.contains(&id) {
        return Err(PlanError::Votes(id));
    }
    if status.membership.is_restricted(id) {
        return Err(PlanError::Restricted(id));
    }
    if members.voters.len() >= MAX_VOTERS {
        return Err(PlanError::TooMany);
    }
    // The group would wait for a voter that has never started.
    let Some(progress) = progress.iter().find(|p| p.id == id && p.matched > 0) else {
        return Err(PlanError::NotYet(id));
    };
    let lag = last.saturating_sub(progress.matched);
    if lag > MAX_LAG {
        return Err(PlanError::Behind { id, lag });
    }
    Ok(change(members, &[], &[], &[id]))
}

/// Returns the change that makes a voter a learner on request.
pub(super) fn demote(id: u64, leader: u64, status: GroupStatus<'_>) -> Result<Plan, PlanError> {
    check(id, status)?;
    if !status.members.voters.contains(&id) {
        return Err(PlanError::NoVote(id));
    }
    if id == leader {
        return Err(PlanError::Leads(id));
    }
    Ok(change(status.members, &[], &[id], &[]))
}

/// Returns the change that removes a member on request.
pub(super) fn remove(id: u64, status: GroupStatus<'_>) -> Result<Plan, PlanError> {
    check(id, status)?;
    if status.members.is_sole_voter(id) {
        return Err(PlanError::OnlyVoter(id));
    }
    Ok(change(status.members, &[id], &[], &[]))
}

fn check(id: u64, status: GroupStatus<'_>) -> Result<(), PlanError> {
    if status.members.is_joint() {
        return Err(PlanError::UnderWay);
    }
    if !status.membership.members().contains_key(&id) {
        return Err(PlanError::NoMember(id));
    }
    Ok(())
}

fn change(members: &Members, removed: &[u64], learners: &[u64], voters: &[u64]) -> Plan {
    let mut changes = Vec::new();
    let mut configure = Configure {
        voters: members.voters.clone(),
        learners: members.learners.clone(),
        removed: removed.iter().copied().collect(),
        by: None,
    };
    for &id in removed {
        if members.contains(id) {
            changes.push(MemberChange::Remove(id));
        }
        configure.voters.remove(&id);
        configure.learners.remove(&id);
    }
    for &id in learners {
        changes.push(MemberChange::Learner(id));
        configure.voters.remove(&id);
        configure.learners.insert(id);
    }
    for &id in voters {
        changes.push(MemberChange::Voter(id));
        configure.learners.remove(&id);
        configure.voters.insert(id);
    }
    Plan { changes, configure }
}

#[cfg(test)]
mod tests;
