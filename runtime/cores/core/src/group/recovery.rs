//! Recovery of a space that has lost most of its voters for good.
//!
//! One of the remaining members appends an entry that makes it the only member, in a new generation. Former members are
//! ignored from then on.

use crate::apply::Membership;
use crate::command::{Batch, Command, Recover};
use crate::order::{Entry, EntryKind, HardState, Position, Role};
use bytes::Bytes;

/// The member that continues alone.
#[derive(Clone, Copy, Debug)]
pub struct Survivor<'a> {
    /// Its Raft id.
    pub me: u64,
    /// Its role.
    pub role: Role,
    /// Whether it has lost a part of its log: see [`Input::StopVoting`](crate::order::Input::StopVoting).
    pub has_lost_log: bool,
    /// Whether other members have told it that it was removed, or that the space was recovered without it.
    pub is_excluded: bool,
    /// Its generation.
    pub generation: u64,
    /// The members, according to its state.
    pub membership: &'a Membership,
    /// The last entry in its log, committed or not.
    pub last: Position,
    /// Raft's current hard state.
    pub hard_state: HardState,
}

/// What the survivor writes to its disk: the entry first, then the hard state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recovery {
    /// The new generation of the space.
    pub generation: u64,
    /// The entry that makes the node the only member, after all others in its log.
    pub entry: Entry,
    /// A new term in which the node has voted for itself.
    pub hard_state: HardState,
}

/// Why a node cannot continue alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecoveryError {
    /// It has a quorum.
    #[error("this node leads the space: nothing is lost, so no recovery is needed")]
    IsLeader,
    /// The other members continue without it.
    #[error(
        "the other members continue without this node: recover the space on a node that is \
         still a member"
    )]
    IsExcluded,
    /// It may lack entries that others still have.
    #[error(
        "this node has lost a part of its log: recover the space on another node; if there is \
         none, remove the file `shortened` from the space's folder, restart this node and retry, \
         which gives up the lost writes"
    )]
    HasLostLog,
}

impl Survivor<'_> {
    /// Prepares the recovery. `words` is the confirmation that a person has typed, `wall` the time in microseconds
    /// since 1970 (UTC).
    pub fn recovery(&self, words: String, wall: u64) -> Result<Recovery, RecoveryError> {
        if self.role == Role::Leader {
            return Err(RecoveryError::IsLeader);
        }
        if self.is_excluded {
            return Err(RecoveryError::IsExcluded);
        }
        if self.has_lost_log {
            return Err(RecoveryError::HasLostLog);
        }
        let members = self.membership.members();
        let dropped = members.iter().filter(|(id, _)| **id != self.me);
        let generation = self.generation.max(self.membership.generation()) + 1;
        let recover = Recover {
            generation,
            voter: self.me,
            node: members.get(&self.me).map(|member| member.node.clone()).unwrap_or_default(),
            dropped: dropped.map(|(&id, member)| (id, member.node.clone())).collect(),
            words,
        };
        let commands = vec![Command::Recover(recover).encode()];
        let batch = Batch { time: wall, tags: Vec::new(), commands };
        let term = self.hard_state.term.max(self.last.term) + 1;
        let entry = Entry::recovery(term, self.last.index + 1, self.me, batch.encode());
        let hard_state = HardState { term, vote: self.me, commit: entry.index };
        Ok(Recovery { generation, entry, hard_state })
    }
}

/// Returns the hard state to start with after a possible recovery.
///
/// `tail` holds the term, the index, the kind and the data of the entries after the commit. If one of them makes this
/// node the only member, the node wrote it itself and may have ended before it wrote the hard state. The recovery
/// counts all the same.
pub fn resumed_hard_state(
    me: u64,
    hard_state: HardState,
    tail: impl IntoIterator<Item = (u64, u64, EntryKind, Bytes)>,
) -> HardState {
    let mut resumed = hard_state;
    for (term, index, kind, data) in tail {
        if Entry::recovered_member(kind, &data) == Some(me) {
            resumed.commit = index;
            if term > hard_state.term {
                (resumed.term, resumed.vote) = (term, me);
            }
        }
    }
    resumed
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::apply::State;
    use crate::command::{Admit, IssueTicket};

    fn state() -> State {
        let mut state = State::new([1; 32]);
        for n in 1..=3u8 {
            let (peer, node) = (vec![n].into(), format!("node {n}"));
            let ticket = (n > 1).then_some([5; 32]);
            let admit = Admit { peer, node, nonce: [n; 16], ticket, after: 0 };
            state.apply(0, &Command::Admit(admit).encode());
            let issue = IssueTicket { hash: [5; 32], until: 9, uses: 99, is_restricted: false };
            state.apply(0, &Command::IssueTicket(issue).encode());
        }
        state
    }

    fn survivor(state: &State) -> Survivor<'_> {
        Survivor {
            me: 2,
            role: Role::Candidate,
            has_lost_log: false,
            is_excluded: false,
            generation: 3,
            membership: state.membership(),
            last: Position { index: 9, term: 4 },
            hard_state: HardState { term: 7, vote: 1, commit: 5 },
        }
    }

    #[test]
    fn the_survivor_is_the_only_member_in_a_new_term_and_generation() {
        let mut state = state();
        let made = survivor(&state).recovery("words".to_owned(), 5).unwrap();
        assert_eq!(made.generation, 4);
        assert_eq!((made.entry.index, made.entry.term), (10, 8));
        assert_eq!(made.hard_state, HardState { term: 8, vote: 2, commit: 10 });
        assert_eq!(Entry::recovered_member(made.entry.kind, &made.entry.data), Some(2));
        let batch = Entry::batch(made.entry.kind, &made.entry.data);
        let batch = Batch::decode(&batch).unwrap();
        let Ok(Command::Recover(recover)) = Command::decode(&batch.commands[0]) else { panic!() };
        let dropped = [(1, "node 1".to_owned()), (3, "node 3".to_owned())].into();
        assert_eq!((recover.node.as_str(), recover.dropped), ("node 2", dropped));
        state.apply(0, &batch.commands[0]);
        assert_eq!(state.membership().generation(), 4);
        // The log may have a later term than the hard state, and the state a later generation.
        let last = Position { index: 9, term: 12 };
        let made = Survivor { generation: 0, last, ..survivor(&state) };
        let made = made.recovery(String::new(), 5).unwrap();
        assert_eq!((made.generation, made.entry.term), (5, 13));
    }

    #[test]
    fn who_leads_or_is_excluded_or_has_lost_entries_cannot_recover_the_space() {
        let state = state();
        let leads = Survivor { role: Role::Leader, ..survivor(&state) };
        assert_eq!(leads.recovery(String::new(), 5), Err(RecoveryError::IsLeader));
        let out = Survivor { is_excluded: true, ..survivor(&state) };
        assert_eq!(out.recovery(String::new(), 5), Err(RecoveryError::IsExcluded));
        let short = Survivor { has_lost_log: true, ..survivor(&state) };
        assert_eq!(short.recovery(String::new(), 5), Err(RecoveryError::HasLostLog));
    }

    #[test]
    fn a_recovery_counts_though_the_node_ended_before_the_hard_state() {
        let state = state();
        let Recovery { entry, hard_state, .. } =
            survivor(&state).recovery(String::new(), 5).unwrap();
        let before = survivor(&state).hard_state;
        let tail = |entry: &Entry| (entry.term, entry.index, entry.kind, entry.data.clone());
        let other = (7, 9, EntryKind::Normal, Bytes::from_static(b"x"));
        assert_eq!(resumed_hard_state(2, before, [other.clone(), tail(&entry)]), hard_state);
        assert_eq!(
            resumed_hard_state(1, before, [other.clone(), tail(&entry)]),
            before,
            "another member wrote it"
        );
        assert_eq!(resumed_hard_state(2, before, [other]), before);
        // A later vote is kept.
        let later = HardState { term: 20, vote: 9, commit: 5 };
        assert_eq!(resumed_hard_state(2, later, [tail(&entry)]), HardState { commit: 10, ..later });
    }
}
