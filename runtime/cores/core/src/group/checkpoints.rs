//! Checkpoints: the state at an index, signed by a majority of the voters.
//!
//! Each replica takes a [`Mark`] of its state after a number of commands, after a number of bytes, and when the log has
//! become idle. Voters sign their marks and send them to the leader, whose [`Collector`] makes a
//! command of them as soon as a majority agrees. When a replica applies that command, it compares its own mark
//! ([`Marks`]). If they differ, the replica is wrong, even if it is the leader's. The log is not in question then,
//! since all have the same chain, so the state can be rebuilt from it.

use crate::apply::{MemberRole, Membership, State};
use crate::command::Mark;
use crate::command::{Batch, Checkpoint, Command, Signature};
use bytes::Bytes;
use std::collections::{BTreeMap, VecDeque};
use synod_term::cbor::Writer;

/// The number of commands between two marks.
pub const MARK_EVERY: u64 = 65_536;
/// The average number of bytes of commands between two marks. A log is cut at a checkpoint, and without this limit
/// large commands would fill it long before there are [`MARK_EVERY`].
const MARK_BYTES: u64 = 2 << 20;
/// The maximum number of its own marks that a replica keeps for later checkpoints.
const MAX_MARKS: usize = 64;
/// The maximum number of marks of one voter that a leader keeps. Other voters reach the same marks a little later.
const MAX_MARKS_PER_VOTER: usize = 16;
/// The beginning of every signed statement, so that a signature for another purpose is never valid here.
const PURPOSE: &str = "synod checkpoint 1";

/// Whether to take a mark after a command of this length, which has led to `chain`.
///
/// The hash chain serves as a random draw in which each byte has the same chance. So all replicas take marks at the
/// same places, even one that has started from a snapshot and does not know the commands before it.
pub fn is_mark_due(chain: &[u8; 32], bytes: usize) -> bool {
    let [a, b, c, d, e, f, g, h, ..] = *chain;
    u64::from_le_bytes([a, b, c, d, e, f, g, h]) % MARK_BYTES < bytes as u64
}

/// Returns the bytes that a voter signs for a mark.
pub fn statement(space: &[u8; 32], generation: u64, mark: &Mark) -> Vec<u8> {
    let mut w = Writer::new();
    w.array(6).text(PURPOSE).bytes(space).uint(generation).uint(mark.index);
    w.bytes(&mark.chain).bytes(&mark.digest);
    w.into_vec()
}

/// The result of comparing a replica with a checkpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The replica has no mark at this index.
    Unknown,
    /// The state was the same.
    Agrees,
    /// The state was different.
    Differs,
    /// The chain was different: the log is wrong, not the state.
    Diverged,
}

/// A replica's own marks.
#[derive(Clone, Debug, Default)]
pub struct Marks {
    marks: VecDeque<Mark>,
}

impl Marks {
    /// Adds a mark, and removes the oldest one if there are too many.
    pub fn keep(&mut self, mark: Mark) {
        self.marks.push_back(mark);
        if self.marks.len() > MAX_MARKS {
            self.marks.pop_front();
        }
    }

    /// Whether to take a mark before a batch is applied to a state of this index: the batch is a checkpoint of exactly
    /// this index, and the replica has no mark there, because it got there later than the voters.
    pub fn wants(&self, index: u64, batch: &Batch) -> bool {
        let [command] = &batch.commands[..] else { return false };
        if !Checkpoint::may_be_checkpoint(command)
            || self.marks.iter().any(|mark| mark.index == index)
        {
            return false;
        }
        matches!(Command::decode(command), Ok(Command::Checkpoint(made)) if made.mark.index == index)
    }

    /// Removes all marks, because the state was replaced.
    pub fn forget(&mut self) {
        self.marks.clear();
    }

    /// The newest mark.
    pub fn newest(&self) -> Option<&Mark> {
        self.marks.back()
    }

    /// Compares the replica's marks with a checkpoint.
    pub fn judge(&self, checkpoint: &Checkpoint) -> Verdict {
        match self.marks.iter().find(|mark| mark.index == checkpoint.mark.index) {
            Some(mark) if *mark == checkpoint.mark => Verdict::Agrees,
            Some(mark) if mark.chain != checkpoint.mark.chain => Verdict::Diverged,
            Some(_) => Verdict::Differs,
            None => Verdict::Unknown,
        }
    }
}

/// The voters' marks, collected by the leader.
#[derive(Clone, Debug, Default)]
pub struct Collector {
    /// By member.
    marks: BTreeMap<u64, VecDeque<(Mark, Bytes)>>,
    /// The index of the last checkpoint.
    agreed: u64,
    /// The last index at which a majority has become impossible.
    disputed: u64,
}

/// The result of comparing the voters' marks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Agreement {
    /// A majority agrees: this checkpoint is to be proposed.
    Reached(Checkpoint),
    /// All voters have sent their marks for this index, and there is no majority.
    Impossible(u64),
}

impl Collector {
    /// Whether a member's mark would be new.
    pub fn wants(&self, member: u64, mark: &Mark) -> bool {
        let newest = self.marks.get(&member).and_then(|marks| marks.back());
        mark.index > self.agreed && newest.is_none_or(|(newest, _)| newest.index < mark.index)
    }

    /// Adds a member's mark, whose signature has been verified.
    pub fn add(&mut self, member: u64, mark: Mark, signature: Bytes) {
        if !self.wants(member, &mark) {
            return;
        }
        let marks = self.marks.entry(member).or_default();
        marks.push_back((mark, signature));
        if marks.len() > MAX_MARKS_PER_VOTER {
            marks.pop_front();
        }
    }

    /// Returns the newest mark on which a majority of the voters agrees, or the newest one on which none can. Reports
    /// each index once.
    pub fn agreement(&mut self, membership: &Membership) -> Option<Agreement> {
        // Another leader may have made a checkpoint from the same marks.
        self.agreed = self.agreed.max(membership.checkpoint().map_or(0, |last| last.mark.index));
        let members = membership.members();
        let voters: Vec<u64> = members
            .iter()
            .filter(|(_, m)| m.part == MemberRole::Voter)
            .map(|(&id, _)| id)
            .collect();
        self.marks.retain(|id, _| voters.contains(id));
        let all = self.marks.values().flatten().map(|(mark, _)| *mark);
        let mut marks: Vec<Mark> = all.filter(|mark| mark.index > self.agreed).collect();
        marks.sort_unstable_by_key(|mark| std::cmp::Reverse((mark.index, mark.chain, mark.digest)));
        marks.dedup();
        let mut disputed = None;
        for mark in marks {
            let signature = |id: &u64| {
                let (_, signature) =
                    self.marks.get(id)?.iter().find(|(known, _)| *known == mark)?;
                let peer = members.get(id)?.peer.clone();
                Some(Signature { member: *id, peer, bytes: signature.clone() })
            };
            let signatures: Vec<_> = voters.iter().filter_map(signature).collect();
            if signatures.len() * 2 > voters.len() {
                self.agreed = mark.index;
                let generation = membership.generation();
                return Some(Agreement::Reached(Checkpoint { generation, mark, signatures }));
            }
            let has_mark = |marks: &VecDeque<(Mark, Bytes)>| {
                marks.iter().any(|(known, _)| known.index == mark.index)
            };
            let voted = self.marks.values().filter(|marks| has_mark(marks)).count();
            if voted == voters.len() && mark.index > self.disputed {
                disputed = disputed.max(Some(mark.index));
            }
        }
        self.disputed = disputed?;
        Some(Agreement::Impossible(self.disputed))
    }

    /// Removes everything, because this node no longer leads.
    pub fn forget(&mut self) {
        *self = Self::default();
    }
}

impl Mark {
    /// Returns the mark of a state as it is.
    pub fn of(state: &State) -> Self {
        Self { index: state.index(), chain: state.chain(), digest: state.digest() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::{Admit, Configure, IssueTicket};

    /// The state of a space with this many voters, whose ids begin with 1.
    fn state(voters: u64) -> State {
        let mut state = State::new([7; 32]);
        let issue = IssueTicket { hash: [1; 32], until: 9, uses: 9, is_restricted: false };
        for id in 1..=voters {
            let (peer, node) = (Bytes::from(format!("peer {id}")), format!("n{id}"));
            let ticket = (id > 1).then_some([1; 32]);
            let admit = Admit { peer, node, nonce: [0; 16], ticket, after: 0 };
            state.apply(0, &Command::Admit(admit).encode());
            state.apply(0, &Command::IssueTicket(issue.clone()).encode());
        }
        let voters = (1..=voters).collect();
        state.apply(0, &Command::Configure(Configure { voters, ..Default::default() }).encode());
        state
    }

    fn membership(voters: u64) -> Membership {
        state(voters).membership().clone()
    }

    fn mark(index: u64, digest: u8) -> Mark {
        Mark { index, chain: [3; 32], digest: [digest; 32] }
    }

    fn made(collector: &mut Collector, membership: &Membership) -> Option<(Mark, Vec<u64>)> {
        match collector.agreement(membership)? {
            Agreement::Reached(made) => {
                Some((made.mark, made.signatures.iter().map(|s| s.member).collect()))
            }
            Agreement::Impossible(at) => panic!("no majority at {at}"),
        }
    }

    #[test]
    fn a_checkpoint_is_made_once_as_soon_as_most_agree() {
        let (mut collector, voters) = (Collector::default(), membership(3));
        collector.add(1, mark(10, 1), "one".into());
        assert_eq!(collector.agreement(&voters), None);
        collector.add(1, mark(10, 2), "one".into());
        collector.add(9, mark(10, 1), "no voter".into());
        assert_eq!(collector.agreement(&voters), None, "the same voter again, and no voter");
        collector.add(3, mark(10, 1), "three".into());
        assert_eq!(made(&mut collector, &voters), Some((mark(10, 1), vec![1, 3])));
        collector.add(2, mark(10, 1), "two".into());
        assert_eq!(collector.agreement(&voters), None, "it was reported");
        for member in [1, 2, 3] {
            collector.add(member, mark(20, 1), "again".into());
            collector.add(member, mark(30, 1), "again".into());
        }
        assert_eq!(made(&mut collector, &voters), Some((mark(30, 1), vec![1, 2, 3])));
    }

    #[test]
    fn who_differs_is_outvoted_and_nobody_wins_a_tie() {
        let (mut collector, voters) = (Collector::default(), membership(3));
        collector.add(1, mark(10, 9), "the leader is wrong".into());
        collector.add(2, mark(10, 1), "two".into());
        collector.add(3, mark(10, 1), "three".into());
        assert_eq!(made(&mut collector, &voters), Some((mark(10, 1), vec![2, 3])));
        for member in [1, 2, 3] {
            collector.add(member, mark(20, member as u8), "each its own".into());
        }
        assert_eq!(collector.agreement(&voters), Some(Agreement::Impossible(20)));
        assert_eq!(collector.agreement(&voters), None, "it is reported once");
        let (mut collector, four) = (Collector::default(), membership(4));
        collector.add(1, mark(10, 1), "one".into());
        collector.add(2, mark(10, 1), "two".into());
        assert_eq!(collector.agreement(&four), None, "half is no majority");
        collector.add(4, mark(10, 1), "four".into());
        assert_eq!(made(&mut collector, &four), Some((mark(10, 1), vec![1, 2, 4])));
    }

    #[test]
    fn what_another_leader_has_made_is_not_made_again() {
        let (mut collector, mut state) = (Collector::default(), state(1));
        collector.add(1, mark(2, 1), Bytes::new());
        let Some(Agreement::Reached(made)) = collector.clone().agreement(state.membership()) else {
            panic!("no agreement")
        };
        state.apply(0, &Command::Checkpoint(made).encode());
        assert_eq!(collector.agreement(state.membership()), None);
        collector.add(1, mark(3, 1), Bytes::new());
        assert!(collector.agreement(state.membership()).is_some());
    }

    #[test]
    fn what_one_member_sends_is_bounded() {
        let mut collector = Collector::default();
        for index in 1..100 {
            collector.add(1, mark(index, 1), Bytes::new());
        }
        assert_eq!(collector.marks[&1].len(), MAX_MARKS_PER_VOTER);
        assert!(!collector.wants(1, &mark(50, 1)) && collector.wants(1, &mark(100, 1)));
        let mut marks = Marks::default();
        (1..100).for_each(|index| marks.keep(mark(index, 1)));
        let checkpoint = |mark| Checkpoint { generation: 0, mark, signatures: Vec::new() };
        assert_eq!(marks.judge(&checkpoint(mark(1, 1))), Verdict::Unknown);
        assert_eq!(marks.judge(&checkpoint(mark(99, 1))), Verdict::Agrees);
        assert_eq!(marks.judge(&checkpoint(mark(99, 2))), Verdict::Differs);
        let elsewhere = Mark { chain: [9; 32], ..mark(99, 1) };
        assert_eq!(marks.judge(&checkpoint(elsewhere)), Verdict::Diverged);
    }

    #[test]
    fn marks_are_as_far_apart_in_bytes_whatever_the_commands_are() {
        for bytes in [1_000, 100_000, 1 << 20] {
            let commands = 64 * MARK_BYTES / bytes as u64;
            let chain = |n: u64| *blake3::hash(&n.to_le_bytes()).as_bytes();
            let marks = (0..commands).filter(|n| is_mark_due(&chain(*n), bytes)).count();
            assert!((32..=96).contains(&marks), "{marks} of 64, by commands of {bytes} bytes");
        }
        assert!(is_mark_due(&[0xff; 32], MARK_BYTES as usize) && !is_mark_due(&[0; 32], 0));
    }

    #[test]
    fn who_has_not_marked_what_is_agreed_on_does_when_it_hears_of_it() {
        let mut marks = Marks::default();
        let of = |index| {
            Command::Checkpoint(Checkpoint {
                generation: 0,
                mark: mark(index, 1),
                signatures: Vec::new(),
            })
        };
        let batch = |commands: &[Command]| Batch {
            time: 0,
            tags: Vec::new(),
            commands: commands.iter().map(Command::encode).collect(),
        };
        assert!(marks.wants(9, &batch(&[of(9)])));
        assert!(!marks.wants(10, &batch(&[of(9)])), "the state is past it");
        assert!(!marks.wants(9, &batch(&[])) && !marks.wants(9, &batch(&[of(8), of(9)])));
        let release = Command::Release { agent: "a".to_owned(), epoch: 9 };
        assert!(!marks.wants(9, &batch(&[release])));
        marks.keep(mark(9, 2));
        assert!(!marks.wants(9, &batch(&[of(9)])), "it has a mark there");
    }

    #[test]
    fn what_is_signed_has_these_bytes() {
        let hex: String =
            statement(&[1; 32], 2, &mark(3, 4)).iter().map(|byte| format!("{byte:02x}")).collect();
        let of = |byte: &str| byte.repeat(32);
        let golden = format!(
            "8672{}5820{}02035820{}5820{}",
            "73796e6f6420636865636b706f696e742031",
            of("01"),
            of("03"),
            of("04")
        );
        assert_eq!(hex, golden);
    }
}
