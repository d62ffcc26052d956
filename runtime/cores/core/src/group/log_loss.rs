//! Detects that this node's log has lost entries that it had acknowledged.
//!
//! A node learns that from messages of other members that do not fit its log. A node that has lost entries stops voting
//! and joins again. That is right if its data folder was restored from an old copy, but a faulty member could take a
//! quorum's votes away by sending such messages to all. So a node that knows a leader believes only the leader. One
//! that knows none, as when it cannot accept its leader's messages, believes a member that repeats the claim for a
//! while.

use super::RaftStatus;
use crate::apply::Membership;
use crate::order::{MessageError, Role};
use crate::time::Time;
use std::time::Duration;

/// What the evidence says of an entry that the space has lost, and that perhaps only this node has. Data
/// folders store these words.
pub const DIVERGED: &str = "is committed here, and the leader has another in its place";
/// How long a member has to repeat its claim while no leader is known.
const MIN_DURATION: Duration = Duration::from_secs(2);
/// The longest pause between two messages of the same claim.
const MAX_PAUSE: Duration = Duration::from_secs(1);

/// The evidence that this log is not the space's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Loss {
    /// The evidence in words.
    pub proof: String,
    /// Whether the log has committed entries that the leader lacks. Otherwise it is only too short.
    pub has_diverged: bool,
}

impl Loss {
    /// The loss of a log in which `what` is committed, and lacks from the leader's.
    pub fn diverged(what: &str) -> Self {
        Self { proof: format!("{what} {DIVERGED}"), has_diverged: true }
    }

    fn shortened(proof: String) -> Self {
        Self { proof, has_diverged: false }
    }
}

/// Collects the evidence that the log is too short.
#[derive(Clone, Copy, Debug, Default)]
pub struct LossDetector(Option<Claim>);

/// What one member claims while no leader is known.
#[derive(Clone, Copy, Debug)]
struct Claim {
    from: u64,
    since: Time,
    last: Time,
}

/// What a node knows when it checks a claim.
#[derive(Clone, Copy, Debug)]
pub struct LocalStatus {
    /// Its Raft id.
    pub me: u64,
    /// Whether it is the leader.
    pub is_leader: bool,
    /// The leader, if known.
    pub leader: Option<u64>,
    /// Whether it is the only voter, according to its log.
    pub is_alone: bool,
    /// Whether the sender is a member, according to its log.
    pub knows_sender: bool,
}

impl LocalStatus {
    /// Creates the status for a message from `from`.
    pub fn new(me: u64, raft: &dyn RaftStatus, membership: &Membership, from: u64) -> Self {
        Self {
            me,
            is_leader: raft.role() == Role::Leader,
            leader: raft.leader(),
            is_alone: raft.members().is_sole_voter(me),
            knows_sender: membership.members().contains_key(&from),
        }
    }
}

impl LossDetector {
    /// Checks a refused message. Returns the evidence if this log has lost entries.
    pub fn check(
        &mut self,
        now: Time,
        from: u64,
        refusal: &MessageError,
        local: LocalStatus,
    ) -> Option<Loss> {
        let loss = match *refusal {
            MessageError::BeyondLog { theirs, ours } => Loss::shortened(format!(
                "its log ends at entry {ours} here, and others have this node's word for those up to {theirs}"
            )),
            MessageError::Diverged { index } => Loss::diverged(&format!("entry {index}")),
            MessageError::SecondLeader => Loss::diverged(&format!(
                "its log goes back to when it was the only voter, and member {from} leads: what it has written alone"
            )),
            MessageError::Misdirected { to } if to > local.me => Loss::shortened(format!(
                "it is member {} here, and others know it as member {to}, which it became later",
                local.me
            )),
            _ => return None,
        };
        // If this node is the only voter in its log, a stranger that has the space's key proves that the log lacks
        // entries.
        let leader = match local.is_leader {
            true if local.is_alone && !local.knows_sender => None,
            true if *refusal == MessageError::SecondLeader => None,
            true => return None,
            false => local.leader,
        };
        self.is_credible(now, from, leader).then_some(loss)
    }

    fn is_credible(&mut self, now: Time, from: u64, leader: Option<u64>) -> bool {
        if let Some(leader) = leader {
            self.0 = None;
            return leader == from;
        }
        let continues = |claim: &Claim| claim.from == from && now.since(claim.last) < MAX_PAUSE;
        let since = self.0.filter(continues).map_or(now, |claim| claim.since);
        self.0 = Some(Claim { from, since, last: now });
        now.since(since) >= MIN_DURATION
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const INTERVAL: u64 = 200;

    /// The time after which a claim that is repeated every 200 ms is believed, if within ten seconds.
    fn believed(from: impl Fn(u64) -> u64, leader: Option<u64>) -> Option<u64> {
        let mut detector = LossDetector::default();
        let mut times = (0..10_000).step_by(INTERVAL as usize);
        times.find(|&at| detector.is_credible(Time::from_millis(at), from(at), leader))
    }

    /// The result for a message that is repeated every 200 ms for three seconds.
    fn proof(refusal: &MessageError, local: LocalStatus) -> Option<String> {
        let mut detector = LossDetector::default();
        let mut times = (0..3_000).step_by(INTERVAL as usize).map(Time::from_millis);
        times.find_map(|now| detector.check(now, 2, refusal, local)).map(|loss| loss.proof)
    }

    #[test]
    fn what_proves_a_loss_does_and_nothing_else() {
        let local = LocalStatus {
            me: 3,
            is_leader: false,
            leader: None,
            is_alone: false,
            knows_sender: true,
        };
        let beyond = MessageError::BeyondLog { theirs: 9, ours: 4 };
        assert!(proof(&beyond, local).unwrap().contains("up to 9"));
        assert!(proof(&MessageError::Diverged { index: 7 }, local).unwrap().contains("entry 7"));
        assert!(proof(&MessageError::Misdirected { to: 4 }, local).unwrap().contains("member 4"));
        for other in
            [MessageError::Misdirected { to: 2 }, MessageError::NotMember, MessageError::OtherGroup]
        {
            assert_eq!(proof(&other, local), None, "{other}");
        }
        assert_eq!(proof(&beyond, LocalStatus { leader: Some(1), ..local }), None);
        // A leader believes only a stranger or another leader, and only if its log has no other voter.
        let leader = LocalStatus { is_leader: true, leader: Some(3), ..local };
        assert_eq!(proof(&beyond, leader), None);
        let alone = LocalStatus { is_alone: true, ..leader };
        assert_eq!(proof(&beyond, alone), None);
        assert!(proof(&beyond, LocalStatus { knows_sender: false, ..alone }).is_some());
        assert_eq!(proof(&beyond, LocalStatus { knows_sender: false, ..leader }), None);
        assert!(proof(&MessageError::SecondLeader, alone).unwrap().contains(DIVERGED));
    }

    #[test]
    fn the_leader_is_believed_at_once_and_nobody_against_it() {
        assert_eq!(believed(|_| 2, Some(2)), Some(0));
        assert_eq!(believed(|_| 2, Some(3)), None);
        assert_eq!(believed(|_| 2, Some(1)), None, "this node leads");
    }

    #[test]
    fn with_no_leader_one_member_has_to_go_on_with_it() {
        assert_eq!(believed(|_| 2, None), Some(2_000));
        assert_eq!(believed(|at| 2 + at / INTERVAL % 2, None), None, "two members in turns");
        let mut detector = LossDetector::default();
        for at in (0..20_000).step_by(1_000) {
            assert!(
                !detector.is_credible(Time::from_millis(at), 2, None),
                "the pauses are too long"
            );
        }
    }

    #[test]
    fn a_leader_that_turns_up_ends_it() {
        let mut detector = LossDetector::default();
        for at in (0..1_900).step_by(INTERVAL as usize) {
            assert!(!detector.is_credible(Time::from_millis(at), 2, None));
        }
        assert!(!detector.is_credible(Time::from_millis(1_900), 2, Some(3)));
        assert!(!detector.is_credible(Time::from_millis(2_100), 2, None));
    }
}
