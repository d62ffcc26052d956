//! The members of a group, changes of them, and the encoding of both.
//!
//! A change is a log entry, and takes effect when it commits. One change affects at most one voter. Several changes at
//! once require a joint configuration (Raft thesis §4.3), in which a majority of both the old and the new voters has to
//! agree, and which Raft ends by itself.

use super::{Entry, EntryKind};
use bytes::Bytes;
use raft::eraftpb::{ConfChangeSingle, ConfChangeType, ConfChangeV2, ConfState};
use std::collections::BTreeSet;
use std::fmt;
use synod_term::cbor::{Error, Reader, Writer};

/// The maximum number of voters. More than seven would cost more than they add.
pub const MAX_VOTERS: usize = 7;
/// The maximum number of learners. Nodes that will never vote are observers instead, whose number is not limited.
pub const MAX_LEARNERS: usize = 64;
/// The maximum number of changes in one entry.
pub const MAX_CHANGES: usize = MAX_VOTERS + MAX_LEARNERS;

/// The members of a group at a log position, by Raft id.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Members {
    /// The voters; in a joint configuration, the new ones.
    pub voters: BTreeSet<u64>,
    /// The learners, which receive the log but do not vote.
    pub learners: BTreeSet<u64>,
    /// The old voters in a joint configuration; otherwise empty.
    pub outgoing: BTreeSet<u64>,
    /// Old voters that become learners when the joint configuration ends.
    pub learners_next: BTreeSet<u64>,
    /// Whether Raft ends the joint configuration by itself.
    pub auto_leave: bool,
}

/// The reason why a set of members is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MembersError {
    /// There are no voters.
    #[error("a group needs a voter")]
    NoVoters,
    /// There is an id 0, which is reserved.
    #[error("0 is not the id of a member")]
    ZeroId,
    /// There are more than [`MAX_VOTERS`] voters or [`MAX_LEARNERS`] learners.
    #[error("more than {MAX_VOTERS} voters or {MAX_LEARNERS} learners")]
    TooMany,
    /// A member has contradictory roles, or fields of a joint configuration are set outside of one.
    #[error("the roles of the members contradict each other")]
    Contradiction,
}

/// A change of one member, by its Raft id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberChange {
    /// It becomes a voter.
    Voter(u64),
    /// It becomes a learner.
    Learner(u64),
    /// It is removed.
    Remove(u64),
    /// It becomes the only member, without the consent of the others. No leader proposes this. It is only used in
    /// entries of [`Entry::recovery`].
    SoleMember(u64),
}

impl Members {
    /// Creates a group that consists of these voters.
    pub fn of_voters(voters: impl IntoIterator<Item = u64>) -> Self {
        Self { voters: voters.into_iter().collect(), ..Self::default() }
    }

    /// Whether `id` is a member.
    pub fn contains(&self, id: u64) -> bool {
        self.voters.contains(&id) || self.outgoing.contains(&id) || self.learners.contains(&id)
    }

    /// Whether `id` is an old or a new voter.
    pub fn is_voter(&self, id: u64) -> bool {
        self.voters.contains(&id) || self.outgoing.contains(&id)
    }

    /// Whether this is a joint configuration.
    pub fn is_joint(&self) -> bool {
        !self.outgoing.is_empty()
    }

    /// Whether `id` is the only member.
    pub fn is_alone(&self, id: u64) -> bool {
        self.is_sole_voter(id) && self.learners.is_empty()
    }

    /// Whether `id` is the only voter, and also the only old one in a joint configuration.
    pub fn is_sole_voter(&self, id: u64) -> bool {
        self.is_voter(id) && self.voters.iter().chain(&self.outgoing).all(|&voter| voter == id)
    }

    /// Returns the members after the commit of an entry of kind [`super::EntryKind::ConfChange`] with this data. The
    /// result is that of Raft, for code that reads a log without it.
    #[must_use]
    pub fn after_change(&self, data: &Bytes) -> Self {
        match ChangeSet::decode(data) {
            Ok(set) => self.after(&set.changes),
            Err(_) => self.clone(),
        }
    }

    fn after(&self, changes: &[MemberChange]) -> Self {
        if let [MemberChange::SoleMember(id)] = *changes {
            let only = Self::of_voters([id]);
            return if only.check().is_ok() { only } else { self.clone() };
        }
        let mut next = self.clone();
        if changes.is_empty() {
            // This ends a joint configuration.
            next.outgoing.clear();
            next.learners.append(&mut next.learners_next);
            next.auto_leave = false;
        } else {
            if changes.len() > 1 {
                next.outgoing.clone_from(&self.voters);
                next.auto_leave = true;
            }
            changes.iter().for_each(|change| next.apply(*change));
        }
        // An impossible change has no effect.
        let is_possible = changes.is_empty() == self.is_joint() && next.check().is_ok();
        if is_possible { next } else { self.clone() }
    }

    fn apply(&mut self, change: MemberChange) {
        let id = change.id();
        for set in [&mut self.voters, &mut self.learners, &mut self.learners_next] {
            set.remove(&id);
        }
        match change {
            MemberChange::Voter(_) => self.voters.insert(id),
            // An old voter becomes a learner when the joint configuration ends.
            MemberChange::Learner(_) if self.outgoing.contains(&id) => {
                self.learners_next.insert(id)
            }
            MemberChange::Learner(_) => self.learners.insert(id),
            // `SoleMember` never reaches this, since it is the only change of its entry.
            MemberChange::Remove(_) | MemberChange::SoleMember(_) => false,
        };
    }

    /// Returns the changes by which `id` becomes the sole member, each of one voter. This must not be a joint
    /// configuration.
    pub(super) fn changes_to_sole_member(&self, id: u64) -> Vec<MemberChange> {
        let others = self.voters.iter().chain(&self.learners).filter(|&&other| other != id);
        let vote = (!self.voters.contains(&id)).then_some(MemberChange::Voter(id));
        vote.into_iter().chain(others.map(|&other| MemberChange::Remove(other))).collect()
    }

    /// Checks what Raft requires.
    pub fn check(&self) -> Result<(), MembersError> {
        let sets = [&self.voters, &self.learners, &self.outgoing, &self.learners_next];
        if self.voters.is_empty() {
            return Err(MembersError::NoVoters);
        }
        if sets.iter().any(|set| set.contains(&0)) {
            return Err(MembersError::ZeroId);
        }
        let limits = [MAX_VOTERS, MAX_LEARNERS, MAX_VOTERS, MAX_VOTERS];
        if sets.iter().zip(limits).any(|(set, limit)| set.len() > limit) {
            return Err(MembersError::TooMany);
        }
        let consistent = self.voters.is_disjoint(&self.learners)
            && self.outgoing.is_disjoint(&self.learners)
            && self.learners_next.is_disjoint(&self.voters)
            && self.learners_next.is_subset(&self.outgoing)
            && (self.is_joint() || !self.auto_leave);
        if consistent { Ok(()) } else { Err(MembersError::Contradiction) }
    }

    /// Writes one item: `[voters, learners, outgoing, learners_next, auto_leave]`. The sets are ascending arrays of
    /// ids.
    pub fn encode_into(&self, w: &mut Writer) {
        w.array(5);
        for set in [&self.voters, &self.learners, &self.outgoing, &self.learners_next] {
            w.array(set.len());
            for &id in set {
                w.uint(id);
            }
        }
        w.bool(self.auto_leave);
    }

    /// Reads the item that [`Members::encode_into`] writes. Fails if [`Members::check`] does.
    pub fn decode_from(r: &mut Reader<'_>) -> Result<Self, Error> {
        let start = r.clone();
        r.array_of(5)?;
        let members = Self {
            voters: ids(r, MAX_VOTERS)?,
            learners: ids(r, MAX_LEARNERS)?,
            outgoing: ids(r, MAX_VOTERS)?,
            learners_next: ids(r, MAX_VOTERS)?,
            auto_leave: r.bool()?,
        };
        members.check().map_err(|_| start.invalid("not the members of a group"))?;
        Ok(members)
    }

    pub(super) fn to_raft(&self) -> ConfState {
        let mut state = ConfState::default();
        state.set_voters(self.voters.iter().copied().collect());
        state.set_learners(self.learners.iter().copied().collect());
        state.set_voters_outgoing(self.outgoing.iter().copied().collect());
        state.set_learners_next(self.learners_next.iter().copied().collect());
        state.auto_leave = self.auto_leave;
        state
    }

    pub(super) fn from_raft(state: &ConfState) -> Self {
        Self {
            voters: state.voters.iter().copied().collect(),
            learners: state.learners.iter().copied().collect(),
            outgoing: state.voters_outgoing.iter().copied().collect(),
            learners_next: state.learners_next.iter().copied().collect(),
            auto_leave: state.auto_leave,
        }
    }
}

/// `voters 1 2 3, learners 4`, with the roles that members have.
impl fmt::Display for Members {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sets = [
            ("voters", &self.voters),
            ("outgoing", &self.outgoing),
            ("learners", &self.learners),
            ("learners next", &self.learners_next),
        ];
        let mut between = "";
        for (name, set) in sets.into_iter().filter(|(_, set)| !set.is_empty()) {
            write!(f, "{between}{name}")?;
            set.iter().try_for_each(|id| write!(f, " {id}"))?;
            between = ", ";
        }
        Ok(())
    }
}

impl MemberChange {
    /// The Raft id of the member.
    pub fn id(self) -> u64 {
        match self {
            Self::Voter(id) | Self::Learner(id) | Self::Remove(id) | Self::SoleMember(id) => id,
        }
    }
}

/// The data of an entry of kind [`super::EntryKind::ConfChange`]. It is empty in the entry by which Raft ends a joint
/// configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ChangeSet {
    pub(super) changes: Vec<MemberChange>,
    pub(super) context: Bytes,
}

impl ChangeSet {
    /// Encodes `[[change, …], context]`, where a change is `[0 voter | 1 learner | 2 remove | 3 sole member, id]`.
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut w = Writer::new();
        w.array(2).array(self.changes.len());
        for change in &self.changes {
            let kind = match change {
                MemberChange::Voter(_) => 0,
                MemberChange::Learner(_) => 1,
                MemberChange::Remove(_) => 2,
                MemberChange::SoleMember(_) => 3,
            };
            w.array(2).uint(kind).uint(change.id());
        }
        w.bytes(&self.context);
        w.into_vec()
    }

    pub(super) fn decode(data: &Bytes) -> Result<Self, Error> {
        if data.is_empty() {
            return Ok(Self::default());
        }
        let mut r = Reader::new(data);
        r.array_of(2)?;
        let len = r.array()?;
        if len == 0 || len > MAX_CHANGES {
            return Err(r.invalid("no changes, or too many"));
        }
        let mut changes = Vec::with_capacity(len);
        for _ in 0..len {
            r.array_of(2)?;
            let (kind, id) = (r.uint()?, r.uint()?);
            changes.push(match kind {
                _ if id == 0 => return Err(r.invalid("0 is not the id of a member")),
                0 => MemberChange::Voter(id),
                1 => MemberChange::Learner(id),
                2 => MemberChange::Remove(id),
                3 if len == 1 => MemberChange::SoleMember(id),
                _ => return Err(r.invalid("an unknown kind of change")),
            });
        }
        let context = data.slice_ref(r.bytes()?);
        r.end()?;
        Ok(Self { changes, context })
    }

    pub(super) fn to_raft(&self) -> ConfChangeV2 {
        let single = |change: &MemberChange| {
            let change_type = match change {
                MemberChange::Voter(_) => ConfChangeType::AddNode,
                MemberChange::Learner(_) => ConfChangeType::AddLearnerNode,
                MemberChange::Remove(_) => ConfChangeType::RemoveNode,
                MemberChange::SoleMember(_) => ConfChangeType::AddNode,
            };
            ConfChangeSingle { change_type, node_id: change.id(), ..ConfChangeSingle::default() }
        };
        let mut change = ConfChangeV2::default();
        change.set_changes(self.changes.iter().map(single).collect::<Vec<_>>().into());
        change
    }
}

impl Entry {
    /// Creates the entry by which a group that has lost most of its voters for good continues with one of them. That
    /// member appends it to its log, in a new term in which it has voted for itself, and restarts. No quorum is needed
    /// to commit the entry. `context` is returned when it commits.
    pub fn recovery(term: u64, index: u64, voter: u64, context: Bytes) -> Self {
        let set = ChangeSet { changes: vec![MemberChange::SoleMember(voter)], context };
        Self { term, index, kind: EntryKind::ConfChange, data: set.encode().into() }
    }

    /// Returns the sole member after this entry, if it was created by [`Entry::recovery`].
    pub fn recovered_member(kind: EntryKind, data: &Bytes) -> Option<u64> {
        match (kind, ChangeSet::decode(data).ok()?.changes.as_slice()) {
            (EntryKind::ConfChange, [MemberChange::SoleMember(id)]) => Some(*id),
            _ => None,
        }
    }

    /// Returns the batch of commands in an entry's data: the data itself, or the context of a membership change. It may
    /// be empty.
    pub fn batch(kind: EntryKind, data: &Bytes) -> Bytes {
        match kind {
            EntryKind::Normal => data.clone(),
            EntryKind::ConfChange => {
                ChangeSet::decode(data).map(|set| set.context).unwrap_or_default()
            }
        }
    }
}

fn ids(r: &mut Reader<'_>, max: usize) -> Result<BTreeSet<u64>, Error> {
    let len = r.array()?;
    if len > max {
        return Err(r.invalid("too many members"));
    }
    let mut ids = BTreeSet::new();
    for _ in 0..len {
        let id = r.uint()?;
        if ids.last().is_some_and(|&last| last >= id) {
            return Err(r.invalid("ids that do not ascend"));
        }
        ids.insert(id);
    }
    Ok(ids)
}
