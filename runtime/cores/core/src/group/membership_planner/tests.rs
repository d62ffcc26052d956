use super::*;
use crate::apply::State;
use crate::command::{Admit, Command, IssueTicket};
use bytes::Bytes;

/// A space of these nodes, each `(node, nonce)`, the first of which founded it.
fn space(nodes: &[(&str, u8)]) -> State {
    let mut state = State::new([1; 32]);
    let mut apply = |command: Command| drop(state.apply(0, &command.encode()));
    for (n, (node, nonce)) in nodes.iter().enumerate() {
        let ticket = (n > 0).then_some([5; 32]);
        let (peer, node) = (Bytes::copy_from_slice(node.as_bytes()), (*node).to_owned());
        apply(Command::Admit(Admit { peer, node, nonce: [*nonce; 16], ticket, after: 0 }));
        apply(Command::IssueTicket(IssueTicket {
            hash: [5; 32],
            until: 9,
            uses: 99,
            is_restricted: false,
        }));
    }
    state
}

fn members(voters: &[u64], learners: &[u64]) -> Members {
    let learners = learners.iter().copied().collect();
    Members { learners, ..Members::of_voters(voters.iter().copied()) }
}

fn progress(matched: &[(u64, u64)]) -> Vec<Progress> {
    let progress = |&(id, matched): &(u64, u64)| Progress { id, matched, active: true };
    matched.iter().map(progress).collect()
}

fn plan(
    planner: &mut MembershipPlanner,
    millis: u64,
    state: &State,
    members: &Members,
    reached: &[(u64, u64)],
) -> Option<Vec<MemberChange>> {
    let progress = progress(reached);
    let (membership, progress) = (state.membership(), &progress[..]);
    let status = GroupStatus {
        membership,
        members,
        progress,
        last: 5_000,
        target: VoterTarget::default(),
        listed: None,
    };
    planner.plan(Time::from_millis(millis), status).map(|plan| plan.changes)
}

#[test]
fn an_odd_target_gives_the_second_member_its_vote_with_the_third() {
    let (mut planner, state) =
        (MembershipPlanner::default(), space(&[("a", 0), ("b", 0), ("c", 0)]));
    let members = members(&[1], &[2, 3]);
    let mut plan_at = |seconds: u64, reached: &[(u64, u64)]| {
        let (membership, progress) = (state.membership(), &progress(reached)[..]);
        let target = VoterTarget { count: 3, is_odd: true };
        let status =
            GroupStatus { membership, members: &members, progress, last: 9, target, listed: None };
        planner.plan(Time::from_millis(seconds * 1000), status).map(|plan| plan.changes)
    };
    assert_eq!([0, 600].map(|at| plan_at(at, &[(2, 9)])), [None, None]);
    let both = vec![MemberChange::Voter(2), MemberChange::Voter(3)];
    assert_eq!([601, 602].map(|at| plan_at(at, &[(2, 9), (3, 9)])), [None, Some(both)]);
}

#[test]
fn an_admitted_node_becomes_a_learner_and_replaces_its_earlier_members() {
    let mut planner = MembershipPlanner::default();
    let state = space(&[("a", 0), ("b", 0)]);
    let got = plan(&mut planner, 0, &state, &members(&[1], &[]), &[]);
    assert_eq!(got, Some(vec![MemberChange::Learner(2)]));
    assert_eq!(plan(&mut planner, 0, &state, &members(&[1], &[2]), &[]), None);
    let state = space(&[("a", 0), ("b", 0), ("b", 1)]);
    let got = plan(&mut planner, 0, &state, &members(&[1], &[2]), &[]);
    assert_eq!(got, Some(vec![MemberChange::Remove(2), MemberChange::Learner(3)]));
}

#[test]
fn a_member_that_a_leader_added_before_it_applied_its_removal_is_removed() {
    let mut planner = MembershipPlanner::default();
    let mut state = space(&[("a", 0), ("b", 0), ("c", 0)]);
    // The state does not contain the admission of 4 yet.
    assert_eq!(plan(&mut planner, 0, &state, &members(&[1], &[2, 4]), &[]), None);
    let configure = Configure { removed: [2].into(), ..Configure::default() };
    state.apply(0, &Command::Configure(configure).encode());
    let got = plan(&mut planner, 0, &state, &members(&[1], &[2]), &[]);
    assert_eq!(got, Some(vec![MemberChange::Remove(2)]));
    let got = plan(&mut planner, 0, &state, &members(&[1], &[]), &[]);
    assert_eq!(got, Some(vec![MemberChange::Learner(3)]), "then the next node is added");
    // The only voter stays.
    let configure = Configure { removed: [1].into(), ..Configure::default() };
    state.apply(0, &Command::Configure(configure).encode());
    assert_eq!(plan(&mut planner, 0, &state, &members(&[1], &[]), &[]), None);
}

#[test]
fn two_learners_that_keep_up_vote_soon_and_one_alone_later() {
    let state = {
        let mut state = space(&[("a", 0), ("b", 0), ("c", 0)]);
        let configure = Configure { learners: [2, 3].into(), ..Configure::default() };
        state.apply(0, &Command::Configure(configure).encode());
        state
    };
    let raft = members(&[1], &[2, 3]);
    let mut planner = MembershipPlanner::default();
    let both = [(2, 5_000), (3, 4_000)];
    assert_eq!(plan(&mut planner, 0, &state, &raft, &both), None);
    assert_eq!(plan(&mut planner, 999, &state, &raft, &both), None);
    let got = plan(&mut planner, 1_000, &state, &raft, &both);
    assert_eq!(got, Some(vec![MemberChange::Voter(2), MemberChange::Voter(3)]));
    // One of them falls behind, and comes back.
    let one = [(2, 5_000), (3, 3_999)];
    assert_eq!(plan(&mut planner, 1_001, &state, &raft, &one), None);
    assert_eq!(plan(&mut planner, 9_999, &state, &raft, &one), None);
    let got = plan(&mut planner, 10_000, &state, &raft, &one);
    assert_eq!(got, Some(vec![MemberChange::Voter(2)]));
    // Two vote: one more makes three, at once.
    let raft = members(&[1, 2], &[3]);
    assert_eq!(plan(&mut planner, 10_001, &state, &raft, &both), None);
    let got = plan(&mut planner, 11_001, &state, &raft, &both);
    assert_eq!(got, Some(vec![MemberChange::Voter(3)]));
    assert_eq!(plan(&mut planner, 99_000, &state, &members(&[1, 2, 3], &[]), &both), None);
}

#[test]
fn a_node_that_was_admitted_and_never_started_does_not_become_a_voter() {
    let mut planner = MembershipPlanner::default();
    let state = space(&[("a", 0), ("b", 0), ("c", 0)]);
    let raft = members(&[1], &[2, 3]);
    let (membership, members, progress) = (state.membership(), &raft, progress(&[(2, 0), (3, 0)]));
    for millis in [0, 2_000, 20_000] {
        let status = GroupStatus {
            membership,
            members,
            progress: &progress,
            last: 5,
            target: VoterTarget::default(),
            listed: None,
        };
        assert_eq!(planner.plan(Time::from_millis(millis), status), None);
    }
}

#[test]
fn learners_are_promoted_up_to_the_target() {
    let mut state = space(&[("a", 0), ("b", 0), ("c", 0), ("d", 0), ("e", 0)]);
    let configure = Configure { learners: [2, 3, 4, 5].into(), ..Configure::default() };
    state.apply(0, &Command::Configure(configure).encode());
    let (raft, progress) =
        (members(&[1], &[2, 3, 4, 5]), progress(&[(2, 5), (3, 5), (4, 5), (5, 5)]));
    let (membership, members, progress) = (state.membership(), &raft, &progress[..]);
    let promoted = |count| {
        let target = VoterTarget { count, is_odd: false };
        let mut planner = MembershipPlanner::default();
        let status = GroupStatus { membership, members, progress, last: 5, target, listed: None };
        assert_eq!(planner.plan(Time::ZERO, status), None);
        planner.plan(Time::from_millis(99_000), status).map_or(0, |plan| plan.changes.len())
    };
    assert_eq!([1, 2, 3, 5, 7].map(promoted), [0, 1, 2, 4, 4]);
}

#[test]
fn a_voter_that_does_not_lead_can_be_demoted() {
    let state = space(&[("a", 0), ("b", 0), ("c", 0)]);
    let (membership, members) = (state.membership(), &members(&[1, 2], &[3]));
    let status = GroupStatus {
        membership,
        members,
        progress: &[],
        last: 5,
        target: VoterTarget { count: 1, is_odd: false },
        listed: None,
    };
    assert_eq!(demote(1, 1, status), Err(PlanError::Leads(1)));
    assert_eq!(demote(3, 1, status), Err(PlanError::NoVote(3)));
    let Plan { changes, configure } = demote(2, 1, status).unwrap();
    assert_eq!(changes, [MemberChange::Learner(2)]);
    assert_eq!((configure.voters, configure.learners), ([1].into(), [2, 3].into()));
}

#[test]
fn requested_changes_are_made_or_refused_with_the_reason() {
    let state = space(&[("a", 0), ("b", 0), ("c", 0)]);
    let raft = members(&[1], &[2]);
    let progress = progress(&[(2, 3_000)]);
    let (membership, members, progress) = (state.membership(), &raft, &progress[..]);
    let status = |last| GroupStatus {
        membership,
        members,
        progress,
        last,
        target: VoterTarget::default(),
        listed: None,
    };
    assert_eq!(promote(9, status(0)), Err(PlanError::NoMember(9)));
    assert_eq!(promote(1, status(0)), Err(PlanError::Votes(1)));
    assert_eq!(promote(3, status(0)), Err(PlanError::NotYet(3)));
    let not_started = [Progress { id: 2, matched: 0, active: true }];
    let not_started = GroupStatus { progress: &not_started, ..status(5) };
    assert_eq!(promote(2, not_started), Err(PlanError::NotYet(2)));
    assert_eq!(promote(2, status(4_001)), Err(PlanError::Behind { id: 2, lag: 1_001 }));
    let plan = promote(2, status(4_000)).unwrap();
    assert_eq!(plan.changes, [MemberChange::Voter(2)]);
    assert_eq!(plan.configure.voters, [1, 2].into());
    assert_eq!(remove(1, status(0)), Err(PlanError::OnlyVoter(1)));
    let plan = remove(3, status(0)).unwrap();
    assert_eq!((plan.changes, plan.configure.removed), (vec![], [3].into()));
    let plan = remove(2, status(0)).unwrap();
    assert_eq!((plan.changes, plan.configure.learners), (vec![MemberChange::Remove(2)], [].into()));
}

/// What the leader `me` of five members does at each of these times. The nodes a, b and c are listed.
fn in_cluster<const N: usize>(
    (me, voters, away): (u64, &[u64], &[u64]),
    is_complete: bool,
    times: [u64; N],
) -> [String; N] {
    let mut state = space(&[("d", 0), ("e", 0), ("a", 0), ("b", 0), ("c", 0)]);
    let learners: Vec<u64> = (1..=5).filter(|id| !voters.contains(id)).collect();
    let configure = Configure { learners: (1..=5).collect(), ..Configure::default() };
    state.apply(0, &Command::Configure(configure).encode());
    let listed = Listed { nodes: ["a", "b", "c"].map(str::to_owned).into(), is_complete };
    let others = (1..=5).filter(|id| *id != me);
    let progress: Vec<_> =
        others.map(|id| Progress { id, matched: 5, active: !away.contains(&id) }).collect();
    let status = GroupStatus {
        membership: state.membership(),
        members: &members(voters, &learners),
        progress: &progress,
        last: 5,
        target: VoterTarget::default(),
        listed: Some(&listed),
    };
    let mut planner = MembershipPlanner::default();
    times.map(Time::from_millis).map(|now| match planner.plan(now, status) {
        Some(plan) => format!("{:?}", plan.changes),
        None => planner.successor(now, me, status).map_or(String::new(), |id| id.to_string()),
    })
}

#[test]
fn a_vacant_vote_goes_to_a_listed_replica_and_only_later_to_another() {
    assert_eq!(in_cluster((3, &[3, 4], &[]), true, [0, 1_000]), ["", "[Voter(5)]"]);
    assert_eq!(in_cluster((3, &[3, 4], &[]), true, [0, 9_000]), ["", "[Voter(5)]"]);
    let without = in_cluster((3, &[3, 4], &[5]), true, [0, 4_999, 5_000]);
    assert_eq!(without, ["", "", "[Voter(1)]"]);
}

#[test]
fn an_unlisted_voter_gives_way_in_one_change_to_a_listed_replica_that_keeps_up() {
    let times = [0, 1_000];
    assert_eq!(in_cluster((3, &[1, 3, 4], &[]), true, times), ["", "[Learner(1), Voter(5)]"]);
    assert_eq!(in_cluster((3, &[1, 2, 3], &[2]), true, times), ["", "[Learner(2), Voter(4)]"]);
    assert_eq!(in_cluster((3, &[1, 3, 4], &[5]), true, times), ["", ""], "the heir is away");
    assert_eq!(in_cluster((3, &[1, 3, 4], &[]), false, times), ["", ""], "1 may be listed");
    assert_eq!(in_cluster((1, &[1, 3, 4, 5], &[]), true, times), ["", ""], "promoted by hand");
}

#[test]
fn an_unlisted_leader_hands_over_before_it_loses_its_vote() {
    assert_eq!(in_cluster((1, &[1, 2, 3], &[]), true, [0, 1_000]), ["", "[Learner(2), Voter(4)]"]);
    let times = [0, 1_000, 10_999, 11_000];
    assert_eq!(in_cluster((1, &[1, 3, 4], &[4]), true, times), ["", "3", "", "3"]);
}
