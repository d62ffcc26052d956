use super::*;
use crate::apply::State;
use crate::command::{Admit, Batch, Command, Configure, IssueTicket, Recover, Tag};
use crate::order::Input as ToRaft;

type Machine = Coordinator<&'static str, &'static str>;
type TestAction = Action<&'static str, &'static str>;

const BOOT: u64 = 77;

/// The status of Raft that a test sets.
struct FakeRaft {
    role: Role,
    leader: Option<u64>,
    members: Members,
}

impl RaftStatus for FakeRaft {
    fn role(&self) -> Role {
        self.role
    }

    fn leader(&self) -> Option<u64> {
        self.leader
    }

    fn members(&self) -> &Members {
        &self.members
    }

    fn last(&self) -> u64 {
        10
    }

    fn progress(&self) -> Vec<Progress> {
        let others = self.members.voters.iter().filter(|id| **id != 1);
        others.map(|&id| Progress { id, matched: 10, active: true }).collect()
    }
}

/// Member 1 of a space of three voters, with a fourth that was admitted and is not in Raft yet.
struct Node {
    machine: Machine,
    own: Proposals<&'static str>,
    raft: FakeRaft,
    state: State,
    now: Time,
}

impl Node {
    fn new(role: Role, leader: Option<u64>) -> Self {
        let mut state = State::new([1; 32]);
        let mut apply = |command: Command| drop(state.apply(0, &command.encode()));
        for n in 1..=4u8 {
            let (peer, node) = (peer(n.into()), format!("node {n}"));
            let ticket = (n > 1).then_some([5; 32]);
            apply(Command::Admit(Admit { peer, node, nonce: [n; 16], ticket, after: 0 }));
            apply(Command::IssueTicket(IssueTicket {
                hash: [5; 32],
                until: 9,
                uses: 99,
                is_restricted: false,
            }));
        }
        let me = Identity {
            member: 1,
            peer: peer(1),
            boot: BOOT,
            generation: 0,
            contacts: BTreeMap::new(),
        };
        Self {
            machine: Coordinator::new(me, 10),
            own: Proposals::default(),
            raft: FakeRaft { role, leader, members: Members::of_voters([1, 2, 3]) },
            state,
            now: Time::from_millis(1),
        }
    }

    fn handle(&mut self, input: Input<&'static str, &'static str>) -> Vec<TestAction> {
        let Self { machine, own, raft, state, now } = self;
        let membership = state.membership();
        let target_voters = Default::default();
        let mut cx =
            Context { now: *now, wall: 123, raft, membership, target_voters, listed: None, own };
        machine.handle(&mut cx, input);
        std::iter::from_fn(|| self.machine.poll_action()).collect()
    }

    fn propose(&mut self, command: u8, who: &'static str) {
        assert!(self.handle(Input::Propose(vec![command].into(), who)).is_empty());
    }

    fn frame(&mut self, from: u64, frame: Frame) -> Vec<TestAction> {
        self.handle(Input::Frame { peer: peer(from), frame, with_snapshot: false })
    }

    fn leads(&mut self, role: Role, leader: Option<u64>, term: u64) -> Vec<TestAction> {
        (self.raft.role, self.raft.leader) = (role, leader);
        self.handle(Input::Role { role, term, leader })
    }
}

fn peer(member: u64) -> Bytes {
    format!("peer {member}").into()
}

fn commands(of: &[u8]) -> Vec<Bytes> {
    of.iter().map(|&n| vec![n].into()).collect()
}

fn propose(boot: u64, attempt: u64, first: u64, of: &[u8]) -> Frame {
    Frame::Propose { boot, attempt, first, commands: commands(of) }
}

fn rejected(boot: u64, attempt: u64, first: u64, count: u32, reason: Rejection) -> Frame {
    Frame::Rejected { boot, attempt, first, count, reason }
}

/// Returns the membership change that is passed to Raft, with its request id.
fn change(out: &[TestAction]) -> (u64, &[order::MemberChange]) {
    match out {
        [Action::Raft(ToRaft::ChangeMembers { request_id, changes, .. })] => (*request_id, changes),
        _ => panic!("{out:?}"),
    }
}

/// Returns the batches that are passed to Raft, with their request ids. Nothing else may be done, except that the
/// commit of each is announced to the other members that have commands in it.
fn batches(mut actions: Vec<TestAction>) -> Vec<(u64, Batch)> {
    let mut announced = Vec::new();
    actions.retain(|action| {
        let Action::Raft(ToRaft::AnnounceNextCommit { to }) = action else { return true };
        announced.push(*to);
        false
    });
    let batches = batches_of(actions);
    let others = |(_, batch): &(u64, Batch)| {
        let members = batch.tags.iter().map(|tag| tag.member).filter(|it| *it != 1);
        std::collections::BTreeSet::from_iter(members)
    };
    assert_eq!(announced, Vec::from_iter(batches.iter().flat_map(others)));
    batches
}

fn batches_of(actions: Vec<TestAction>) -> Vec<(u64, Batch)> {
    let batch = |action| match action {
        Action::Raft(ToRaft::Propose { request_id, data }) => {
            (request_id, Batch::decode(&data).unwrap())
        }
        other => panic!("{other:?}"),
    };
    actions.into_iter().map(batch).collect()
}

fn frames(actions: Vec<TestAction>) -> Vec<(Bytes, Frame)> {
    let frame = |action| match action {
        Action::Send { peer, frame, .. } => (peer, frame),
        other => panic!("{other:?}"),
    };
    actions.into_iter().map(frame).collect()
}

fn answers(actions: Vec<TestAction>) -> Vec<(&'static str, Result<(), String>)> {
    let answer = |action| match action {
        Action::Answer(who, result) => (who, result),
        other => panic!("{other:?}"),
    };
    actions.into_iter().map(answer).collect()
}

fn tag(place: u32, count: u32, member: u64, boot: u64, first: u64) -> Tag {
    Tag { place, count, member, boot, first }
}

#[test]
fn a_leader_makes_one_batch_of_what_came_together_and_tags_whose_it_is() {
    let mut node = Node::new(Role::Leader, Some(1));
    node.propose(10, "a");
    assert!(node.frame(2, propose(5, 1, 40, &[20, 21])).is_empty());
    node.propose(11, "b");
    let got = batches(node.handle(Input::Flush));
    let [(_, batch)] = &got[..] else { panic!("{got:?}") };
    assert_eq!((batch.time, &batch.commands), (123, &commands(&[20, 21, 10, 11])));
    assert_eq!(batch.tags, [tag(0, 2, 2, 5, 40), tag(2, 2, 1, BOOT, 1)]);
    assert!(node.handle(Input::Flush).is_empty(), "each is proposed once");
}

#[test]
fn what_raft_rejects_is_returned_to_the_member_that_proposed_it() {
    let mut node = Node::new(Role::Leader, Some(1));
    node.propose(10, "a");
    node.frame(2, propose(5, 1, 40, &[20, 21]));
    let (request_id, _) = batches(node.handle(Input::Flush)).remove(0);
    let mut out = node.handle(Input::Rejected(request_id, RequestError::Busy));
    assert!(matches!(out.pop(), Some(Action::Ended("a", ProposalError::Busy))));
    assert_eq!(frames(out), [(peer(2), rejected(5, 1, 40, 2, Rejection::Busy))]);
    assert!(node.handle(Input::Rejected(request_id, RequestError::Busy)).is_empty(), "told once");
}

#[test]
fn the_size_of_others_proposals_is_limited_but_for_a_single_run() {
    let mut node = Node::new(Role::Leader, Some(1));
    assert!(node.frame(2, propose(5, 1, 1, &[0; 11])).is_empty(), "alone it may be larger");
    let out = frames(node.frame(3, propose(6, 1, 1, &[20])));
    assert_eq!(out, [(peer(3), rejected(6, 1, 1, 1, Rejection::Busy))]);
    assert_eq!(batches(node.handle(Input::Flush)).len(), 1);
    assert!(node.frame(3, propose(6, 2, 1, &[20])).is_empty(), "there is room again");
}

#[test]
fn a_follower_forwards_its_proposals_and_rejects_those_of_others() {
    let mut node = Node::new(Role::Follower, None);
    node.propose(10, "a");
    assert!(node.handle(Input::Flush).is_empty(), "there is no leader");
    let out = frames(node.frame(3, propose(6, 1, 1, &[20])));
    assert_eq!(out, [(peer(3), rejected(6, 1, 1, 1, Rejection::NotLeader))]);
    node.leads(Role::Follower, Some(2), 3);
    let forwarded = |attempt| [(peer(2), propose(BOOT, attempt, 1, &[10]))];
    assert_eq!(frames(node.handle(Input::Flush)), forwarded(1));
    // It was not sent, and waits for a change of the leader or the term.
    node.handle(Input::NotSent(propose(BOOT, 1, 1, &[10])));
    assert!(node.handle(Input::Flush).is_empty());
    node.leads(Role::Follower, Some(2), 4);
    assert_eq!(frames(node.handle(Input::Flush)), forwarded(2));
    // A former leader rejects what it has not put into the log.
    node.leads(Role::Leader, Some(1), 5);
    node.frame(3, propose(6, 2, 9, &[20]));
    node.leads(Role::Follower, Some(2), 6);
    let out = frames(node.handle(Input::Flush));
    assert_eq!(
        out,
        [
            (peer(3), rejected(6, 2, 9, 1, Rejection::NotLeader)),
            (peer(2), propose(BOOT, 3, 1, &[10]))
        ]
    );
}

#[test]
fn a_rejection_for_an_earlier_process_of_this_node_is_ignored() {
    let mut node = Node::new(Role::Follower, Some(2));
    node.propose(10, "a");
    node.handle(Input::Flush);
    assert!(node.frame(2, rejected(BOOT - 1, 1, 1, 1, Rejection::TooLarge)).is_empty());
    let out = node.frame(2, rejected(BOOT, 1, 1, 1, Rejection::TooLarge));
    assert!(matches!(out[..], [Action::Ended("a", ProposalError::TooLarge)]), "{out:?}");
}

#[test]
fn a_proposal_expires_and_it_is_reported_whether_it_can_be_in_the_log() {
    let mut node = Node::new(Role::Follower, None);
    node.propose(10, "never sent");
    node.now = node.now + PROPOSAL_TIMEOUT;
    let out = node.handle(Input::Tick);
    assert!(matches!(out[..], [Action::Ended("never sent", ProposalError::NoQuorum)]), "{out:?}");
    node.leads(Role::Follower, Some(2), 2);
    node.propose(11, "sent");
    node.handle(Input::Flush);
    node.now = node.now + PROPOSAL_TIMEOUT;
    let out = node.handle(Input::Tick);
    assert!(matches!(out[0], Action::Ended("sent", ProposalError::Unknown)), "{out:?}");
}

#[test]
fn a_leader_whose_transfer_has_failed_proposes_what_waited_for_it() {
    let mut node = Node::new(Role::Leader, Some(1));
    let out = node.handle(Input::LeaderRequest(LeaderRequest::Transfer(2), "transfer"));
    assert!(matches!(out[..], [Action::Raft(ToRaft::Transfer { to: 2 })]), "{out:?}");
    let again = answers(node.handle(Input::LeaderRequest(LeaderRequest::Transfer(3), "again")));
    assert!(again[0].1.as_ref().is_err_and(|why| why.contains("already")), "{again:?}");
    node.propose(10, "a");
    let (request_id, _) = batches(node.handle(Input::Flush)).remove(0);
    assert!(node.handle(Input::Rejected(request_id, RequestError::Transferring)).is_empty());
    assert!(node.handle(Input::Flush).is_empty(), "it waits for the next leader");
    node.raft.members = Members::of_voters([1, 2, 3, 4]);
    node.now = node.now + Duration::from_secs(3);
    let mut out = node.handle(Input::Tick);
    let Action::Answer("transfer", Err(why)) = out.remove(0) else { panic!("{out:?}") };
    assert!(why.contains("in time"), "{why}");
    assert_eq!(batches(out)[0].1.commands, commands(&[10]));
}

#[test]
fn after_a_transfer_the_new_leader_receives_what_waited_for_it() {
    let mut node = Node::new(Role::Leader, Some(1));
    node.handle(Input::LeaderRequest(LeaderRequest::Transfer(2), "transfer"));
    node.propose(10, "a");
    let (request_id, _) = batches(node.handle(Input::Flush)).remove(0);
    node.handle(Input::Rejected(request_id, RequestError::Transferring));
    let out = node.leads(Role::Follower, Some(2), 2);
    assert_eq!(answers(out), [("transfer", Ok(()))]);
    assert_eq!(frames(node.handle(Input::Flush)), [(peer(2), propose(BOOT, 2, 1, &[10]))]);
}

#[test]
fn the_removal_of_a_member_that_raft_does_not_know_is_proposed_once() {
    let mut node = Node::new(Role::Leader, Some(1));
    let got = batches(node.handle(Input::LeaderRequest(LeaderRequest::Remove(4), "remove")));
    let [(request_id, batch)] = &got[..] else { panic!("{got:?}") };
    let Ok(Command::Configure(configure)) = Command::decode(&batch.commands[0]) else {
        panic!("{batch:?}")
    };
    assert_eq!((configure.removed, batch.tags.len()), ([4].into(), 0));
    assert!(node.own.is_empty(), "it is no proposal, which would be sent again");
    node.handle(Input::Appended { request_id: *request_id, term: 2, index: 11 });
    assert!(node.handle(Input::Committed { index: 10, term: 2 }).is_empty());
    let out = node.handle(Input::Committed { index: 11, term: 2 });
    assert_eq!(answers(out), [("remove", Ok(()))]);
}

#[test]
fn a_change_is_answered_when_it_is_decided_and_not_as_done_if_the_leader_has_changed() {
    let mut node = Node::new(Role::Leader, Some(1));
    let out = node.handle(Input::LeaderRequest(LeaderRequest::Remove(3), "remove"));
    let (request_id, changes) = change(&out);
    assert_eq!(changes, [order::MemberChange::Remove(3)]);
    node.handle(Input::Appended { request_id, term: 2, index: 11 });
    let out = node.handle(Input::Committed { index: 11, term: 3 });
    assert!(matches!(&out[..], [Action::Answer("remove", Err(_))]), "{out:?}");
    // Another member is answered by a frame.
    let number = 9;
    let out =
        node.frame(2, Frame::LeaderRequest { boot: 5, number, request: LeaderRequest::Remove(3) });
    let (request_id, _) = change(&out);
    let why = RequestError::Members("no".to_owned());
    let out = frames(node.handle(Input::Rejected(request_id, why)));
    let answer = Frame::Answer { boot: 5, number, why: Some("members: no".to_owned()) };
    assert_eq!(out, [(peer(2), answer)]);
}

#[test]
fn the_leader_plans_no_change_while_a_requested_one_is_not_committed() {
    let mut node = Node::new(Role::Leader, Some(1));
    let out = node.handle(Input::LeaderRequest(LeaderRequest::Remove(3), "remove"));
    let (request_id, _) = change(&out);
    node.handle(Input::Appended { request_id, term: 2, index: 11 });
    assert!(node.handle(Input::MembersApplied).is_empty());
    let out = node.leads(Role::Follower, None, 3);
    assert!(matches!(&out[..], [Action::Answer("remove", Err(_))]), "{out:?}");
    node.leads(Role::Leader, Some(1), 4);
    let out = node.handle(Input::MembersApplied);
    assert_eq!(change(&out).1, [order::MemberChange::Learner(4)]);
}

#[test]
fn a_request_goes_to_the_leader_and_its_answer_to_the_requester() {
    let mut node = Node::new(Role::Follower, Some(2));
    let request = LeaderRequest::Promote(4);
    let out = frames(node.handle(Input::LeaderRequest(request, "first")));
    assert_eq!(out, [(peer(2), Frame::LeaderRequest { boot: BOOT, number: 1, request })]);
    node.handle(Input::LeaderRequest(request, "second"));
    node.handle(Input::LeaderRequest(request, "third"));
    let out = node.frame(2, Frame::Answer { boot: BOOT, number: 1, why: None });
    assert_eq!(answers(out), [("first", Ok(()))]);
    assert!(node.frame(2, Frame::Answer { boot: BOOT, number: 1, why: None }).is_empty());
    let out = answers(node.handle(Input::NotSent(Frame::LeaderRequest {
        boot: BOOT,
        number: 2,
        request,
    })));
    assert!(out[0].0 == "second" && out[0].1.is_err(), "{out:?}");
    node.now = node.now + Duration::from_secs(5);
    let out = answers(node.handle(Input::Tick));
    assert!(out.len() == 1 && out[0].0 == "third" && out[0].1.is_err(), "{out:?}");
    // A request that another member has forwarded is not forwarded again.
    let out = frames(node.frame(3, Frame::LeaderRequest { boot: 6, number: 4, request }));
    assert!(
        matches!(&out[..], [(_, Frame::Answer { boot: 6, number: 4, why: Some(_) })]),
        "{out:?}"
    );
}

#[test]
fn a_peer_speaks_only_for_itself_and_a_stranger_for_no_member() {
    let mut node = Node::new(Role::Leader, Some(1));
    let refused = |out: Vec<TestAction>| matches!(out[..], [Action::Refused(_)]);
    let stranger = Input::Frame {
        peer: "somebody".into(),
        frame: propose(1, 1, 1, &[20]),
        with_snapshot: false,
    };
    assert!(refused(node.handle(stranger)));
    assert!(refused(node.frame(2, Frame::Raft(vec![1, 2, 3].into()))));
    let membership = node.state.membership();
    let is_member =
        |machine: &mut Machine, member, from: &Bytes| machine.is_member(membership, member, from);
    assert!(is_member(&mut node.machine, 2, &peer(2)));
    assert!(!is_member(&mut node.machine, 2, &peer(3)));
    // The first peer that claims to be a member that joined later is believed.
    assert!(is_member(&mut node.machine, 9, &peer(9)));
    assert!(!is_member(&mut node.machine, 9, &peer(8)));
}

#[test]
fn a_member_that_was_not_heard_from_lately_is_not_active() {
    let mut node = Node::new(Role::Leader, Some(1));
    node.leads(Role::Leader, Some(1), 2);
    let active = |node: &mut Node| -> Vec<u64> {
        let Node { machine, own, raft, state, now } = node;
        let membership = state.membership();
        let target_voters = Default::default();
        let cx = Context { now: *now, wall: 0, raft, membership, target_voters, listed: None, own };
        machine.progress(&cx).iter().filter(|p| p.active).map(|p| p.id).collect()
    };
    assert_eq!(active(&mut node), [2, 3]);
    node.now = node.now + Duration::from_secs(1);
    assert_eq!(active(&mut node), [0; 0]);
    assert_eq!(node.machine.silence(2, node.now), Duration::from_secs(1));
}

#[test]
fn the_time_for_which_this_node_was_suspended_does_not_count_as_silence() {
    let mut node = Node::new(Role::Leader, Some(1));
    node.leads(Role::Leader, Some(1), 2);
    let mut wait = |millis| {
        node.now = node.now + Duration::from_millis(millis);
        node.handle(Input::Tick);
        node.machine.silence(2, node.now)
    };
    assert_eq!(wait(100), Duration::from_millis(100));
    assert_eq!(wait(3_000), Duration::from_millis(100));
    assert_eq!(wait(100), Duration::from_millis(200));
}

#[test]
fn a_duplicate_frame_is_neither_accepted_nor_answered_again() {
    let mut node = Node::new(Role::Leader, Some(1));
    // If the duplicate were rejected as too large, its sender would think that it is certainly not in the log.
    node.frame(2, propose(5, 1, 1, &[0; 11]));
    assert!(node.frame(2, propose(5, 1, 1, &[0; 11])).is_empty());
    assert_eq!(batches(node.handle(Input::Flush)).len(), 1);
    assert!(node.frame(2, propose(5, 1, 1, &[0; 11])).is_empty());
    assert!(node.handle(Input::Flush).is_empty(), "it is in the log already");
    // The same holds if this node does not lead any more.
    node.leads(Role::Follower, None, 2);
    assert!(node.frame(2, propose(5, 1, 1, &[0; 11])).is_empty());
    assert_eq!(node.frame(2, propose(5, 2, 1, &[0; 11])).len(), 1);
    // A request is served once.
    node.leads(Role::Leader, Some(1), 3);
    let request =
        || Frame::LeaderRequest { boot: 5, number: 1, request: LeaderRequest::Transfer(2) };
    assert_eq!(node.frame(2, request()).len(), 1);
    assert!(node.frame(2, request()).is_empty(), "it is under way, and not refused for that");
}

/// A member that knows that node 4 was removed.
fn removed() -> Node {
    let mut node = Node::new(Role::Leader, Some(1));
    let configure = Configure { removed: [4].into(), ..Configure::default() };
    node.state.apply(0, &Command::Configure(configure).encode());
    node
}

#[test]
fn a_removed_node_that_does_not_know_is_told_but_not_at_each_frame() {
    let mut node = removed();
    let index = node.state.index();
    let out = frames(node.handle(Input::Connected(peer(4))));
    assert_eq!(out, [(peer(4), Frame::Removed { member: 4, index })]);
    assert!(node.handle(Input::Connected(peer(4))).is_empty(), "it was told just now");
    assert!(node.handle(Input::Connected(peer(2))).is_empty(), "a member");
    node.now = node.now + Duration::from_secs(1);
    assert!(node.handle(Input::Connected("somebody".into())).is_empty(), "a stranger");
    assert_eq!(frames(node.handle(Input::Connected(peer(4)))).len(), 1);
    let configure = Configure { removed: [3].into(), ..Configure::default() };
    node.state.apply(0, &Command::Configure(configure).encode());
    assert_eq!(frames(node.handle(Input::Connected(peer(3)))).len(), 1, "another removed node");
}

#[test]
fn a_node_that_a_member_tells_of_its_removal_accepts_no_more_proposals() {
    let mut node = Node::new(Role::Follower, Some(2));
    node.propose(10, "sent");
    node.handle(Input::Flush);
    node.propose(11, "waits");
    let stranger = Input::Frame {
        peer: "somebody".into(),
        frame: Frame::Removed { member: 1, index: 9 },
        with_snapshot: false,
    };
    assert!(matches!(node.handle(stranger)[..], [Action::Refused(_)]));
    assert!(node.frame(2, Frame::Removed { member: 3, index: 9 }).is_empty(), "another");
    let out = node.frame(2, Frame::Removed { member: 1, index: 9 });
    assert!(
        matches!(
            out[..],
            [
                Action::Removed(9),
                Action::Ended("sent", ProposalError::Unknown),
                Action::Ended("waits", ProposalError::Removed),
            ]
        ),
        "{out:?}"
    );
    assert!(node.frame(3, Frame::Removed { member: 1, index: 9 }).is_empty(), "it knows");
    let out = node.handle(Input::Propose(vec![12].into(), "later"));
    assert!(matches!(out[..], [Action::Ended("later", ProposalError::Removed)]), "{out:?}");
}

#[test]
fn a_node_that_applies_its_own_removal_knows_it_too() {
    let mut node = Node::new(Role::Follower, Some(2));
    let configure = Configure { removed: [1].into(), ..Configure::default() };
    node.state.apply(0, &Command::Configure(configure).encode());
    let at = node.state.index();
    let out = node.handle(Input::MembersApplied);
    assert!(matches!(out[..], [Action::Removed(index)] if index == at), "{out:?}");
}

#[test]
fn a_node_that_is_told_of_a_recovery_without_it_acknowledges_nothing_more_and_does_not_vote() {
    let mut node = Node::new(Role::Leader, Some(1));
    node.propose(10, "sent");
    node.handle(Input::Flush);
    node.propose(11, "waits");
    assert!(node.frame(2, Frame::Recovered { generation: 0 }).is_empty(), "that is its own");
    // The sender need not be a member here: it has the space's key.
    let out = node.frame(9, Frame::Recovered { generation: 2 });
    assert!(
        matches!(
            out[..],
            [
                Action::Superseded(2),
                Action::Raft(ToRaft::StopVoting),
                Action::Ended("sent", ProposalError::Unknown),
                Action::Ended("waits", ProposalError::Superseded(2)),
            ]
        ),
        "{out:?}"
    );
    assert!(node.machine.is_excluded());
    assert!(
        node.frame(3, Frame::Recovered { generation: 1 }).is_empty(),
        "it knows of a later one"
    );
    let out = node.handle(Input::Propose(vec![12].into(), "later"));
    assert!(matches!(out[..], [Action::Ended("later", ProposalError::Superseded(2))]), "{out:?}");
}

#[test]
fn a_removed_node_excludes_nobody() {
    let mut node = Node::new(Role::Leader, Some(1));
    node.machine.me.contacts.insert(3, peer(3));
    let configure = Configure { removed: [3].into(), ..Configure::default() };
    node.state.apply(0, &Command::Configure(configure).encode());
    for frame in [Frame::Recovered { generation: 1 }, Frame::Removed { member: 1, index: 9 }] {
        assert!(matches!(node.frame(3, frame)[..], [Action::Refused(_)]));
    }
    assert!(!node.machine.is_excluded());
}

#[test]
fn a_survivor_ignores_its_removal_in_the_log_before_the_recovery() {
    let mut node = Node::new(Role::Follower, None);
    node.machine.set_generation(1);
    let configure = Configure { removed: [1].into(), ..Configure::default() };
    node.state.apply(0, &Command::Configure(configure).encode());
    assert!(node.handle(Input::MembersApplied).is_empty(), "it has not applied the recovery yet");
    let (node_name, dropped, words) = (String::new(), BTreeMap::new(), String::new());
    let recover = Recover { generation: 1, voter: 1, node: node_name, dropped, words };
    node.state.apply(0, &Command::Recover(recover).encode());
    assert!(node.handle(Input::MembersApplied).is_empty());
    assert_eq!(node.state.membership().members().keys().collect::<Vec<_>>(), [&1]);
    // A later removal counts.
    let configure = Configure { removed: [1].into(), ..Configure::default() };
    node.state.apply(0, &Command::Configure(configure).encode());
    assert!(matches!(node.handle(Input::MembersApplied)[..], [Action::Removed(_)]));
}

#[test]
fn a_leader_passes_on_no_ticket_of_a_restricted_member() {
    let mut node = Node::new(Role::Leader, Some(1));
    let issue =
        Command::IssueTicket(IssueTicket { hash: [6; 32], until: 9, uses: 1, is_restricted: true });
    let admit = Admit {
        peer: peer(5),
        node: "guest".into(),
        nonce: [0; 16],
        ticket: Some([6; 32]),
        after: 99,
    };
    for command in [
        Command::Raise { level: crate::level::Level::SECOND, last_id: 4 },
        issue.clone(),
        Command::Admit(admit),
    ] {
        node.state.apply(0, &command.encode());
    }
    for (from, is_passed_on) in [(5, false), (2, true)] {
        let commands = vec![issue.encode()];
        node.frame(from, Frame::Propose { boot: 5, attempt: 1, first: 1, commands });
        let last = node.handle(Input::Flush).pop();
        let Some(Action::Raft(ToRaft::Propose { data, .. })) = last else { panic!() };
        assert_eq!(Batch::decode(&data).unwrap().commands == [issue.encode()], is_passed_on);
    }
}
