//! Members that decline leadership but still vote, and members that do not vote either. Leaders behind slow links.

use super::member::Member;
use crate::order::*;
use crate::time::Time;
use std::collections::BTreeMap;

/// Three members, with a network that has no delay and loses nothing.
struct Group {
    members: BTreeMap<u64, Member>,
    down: Option<u64>,
    /// The member whose appends do not arrive, and their size.
    slow: Option<u64>,
    delayed_bytes: usize,
    now: Time,
}

impl Group {
    fn new() -> Self {
        let genesis = Members::of_voters(1..=3);
        let member = |id| {
            let config = Config::new(id, [7; 32], 42 + id);
            (id, Member::new(config, genesis.clone(), Time::ZERO))
        };
        Self {
            members: (1..=3).map(member).collect(),
            down: None,
            slow: None,
            delayed_bytes: 0,
            now: Time::ZERO,
        }
    }

    fn handle(&mut self, id: u64, input: Input) {
        self.members.get_mut(&id).unwrap().handle(self.now, input);
        self.settle();
    }

    fn settle(&mut self) {
        loop {
            let mut packets = Vec::new();
            for member in self.members.values_mut() {
                member.take_outputs();
                while member.write(self.now, usize::MAX) {
                    member.take_outputs();
                }
                packets.extend(member.outbox.drain(..));
            }
            if packets.is_empty() {
                return;
            }
            for packet in packets {
                if self.slow == Some(packet.to) && !packet.urgent {
                    self.delayed_bytes += packet.message.len();
                } else if ![packet.from, packet.to].iter().any(|id| self.down == Some(*id)) {
                    let (from, bytes) = (packet.from, packet.message);
                    let to = self.members.get_mut(&packet.to).unwrap();
                    to.handle(self.now, Input::Message { from, bytes });
                }
            }
        }
    }

    /// Lets all members count so many ticks.
    fn pass(&mut self, ticks: u64) {
        for _ in 0..ticks {
            self.now = self.now + std::time::Duration::from_millis(100);
            for id in 1..=3 {
                if self.down != Some(id) {
                    self.handle(id, Input::Timeout);
                }
            }
        }
    }

    fn leader(&self) -> Option<u64> {
        let up = self.members.iter().filter(|(id, _)| self.down != Some(**id));
        let mut leaders = up.filter(|(_, m)| m.order.as_ref().unwrap().role() == Role::Leader);
        leaders.next().map(|(&id, _)| id)
    }
}

#[test]
fn a_leader_that_declines_leadership_is_replaced_and_never_leads() {
    let mut group = Group::new();
    group.pass(40);
    let first = group.leader().unwrap();
    group.handle(first, Input::DeclineLeadership(true));
    assert_eq!(group.leader(), None);
    group.pass(40);
    let second = group.leader().unwrap();
    assert_ne!(second, first);
    // A transfer to it has no effect.
    group.handle(second, Input::Transfer { to: first });
    group.pass(40);
    assert_ne!(group.leader(), Some(first));

    // It votes: without the leader, the third member needs its vote.
    let leader = group.leader().unwrap();
    group.down = Some(leader);
    group.pass(60);
    let third = group.leader().unwrap();
    assert_eq!(third, 6 - first - leader);

    // Then it may lead again.
    group.handle(first, Input::DeclineLeadership(false));
    group.handle(third, Input::Transfer { to: first });
    assert_eq!(group.leader(), Some(first));
}

#[test]
fn a_member_that_must_not_vote_still_follows() {
    let mut group = Group::new();
    group.pass(40);
    let nonvoter = group.leader().unwrap();
    group.handle(nonvoter, Input::StopVoting);
    // This is permanent.
    group.handle(nonvoter, Input::DeclineLeadership(false));
    assert_eq!(group.leader(), None);
    group.pass(40);
    let leader = group.leader().unwrap();
    assert_ne!(leader, nonvoter);
    assert_eq!(group.members[&nonvoter].order.as_ref().unwrap().leader(), Some(leader));
    // The third member only has its own vote.
    group.down = Some(leader);
    group.pass(200);
    assert_eq!(group.leader(), None);
    group.down = None;
    group.pass(60);
    assert!(group.leader().is_some_and(|leader| leader != nonvoter));
}

#[test]
fn a_sole_voter_that_declines_leadership_does_not_elect_itself() {
    let config = Config::new(1, [7; 32], 42);
    let mut order =
        Order::new(config, Recovered::empty(Members::of_voters([1])), Time::ZERO).unwrap();
    order.handle(Time::ZERO, Input::DeclineLeadership(true));
    let settle = |order: &mut Order| {
        while let Some(output) = order.poll_output() {
            if let Output::Persist(persist) = output {
                order.handle(Time::ZERO, Input::Persisted { number: persist.number });
            }
        }
    };
    settle(&mut order);
    assert_ne!(order.role(), Role::Leader);
    order.handle(Time::ZERO, Input::DeclineLeadership(false));
    settle(&mut order);
    assert_eq!(order.role(), Role::Leader);
}

/// Cuts the leader off from links with this round trip. Returns the group and the leader.
fn with_silent_leader(millis: u64) -> (Group, u64) {
    let mut group = Group::new();
    group.pass(40);
    let round_trips = [1, 2, 3].map(|id| (id, std::time::Duration::from_millis(millis)));
    (1..=3).for_each(|id| group.handle(id, Input::RoundTrips(round_trips.into())));
    let leader = group.leader().unwrap();
    group.down = Some(leader);
    (group, leader)
}

#[test]
fn a_slow_link_extends_the_election_timeout_up_to_a_bound() {
    for (millis, ticks) in [(1, 10), (300, 30), (60_000, 50)] {
        let (mut group, first) = with_silent_leader(millis);
        let mut followers_after = |ticks| {
            for _ in 0..ticks {
                group.pass(1);
                group.handle(first, Input::Timeout);
            }
            let orders = group.members.values().map(|member| member.order.as_ref().unwrap());
            orders.filter(|order| order.leader() == Some(first)).count()
        };
        assert_eq!((followers_after(ticks - 1), followers_after(12)), (3, 0), "{millis} ms");
    }
}

#[test]
fn nobody_waits_for_a_leader_whose_connection_has_ended() {
    let (mut group, _) = with_silent_leader(500);
    group.pass(20);
    assert_eq!(group.leader(), None);
    (1..=3).for_each(|id| group.handle(id, Input::RoundTrips(BTreeMap::new())));
    group.pass(1);
    assert!(group.leader().is_some());
}

#[test]
fn a_large_append_is_repeated_only_when_it_is_lost() {
    let mut group = Group::new();
    group.pass(40);
    let leader = group.leader().unwrap();
    let behind = leader % 3 + 1;
    group.slow = Some(behind);
    group.handle(leader, Input::Unreachable { to: behind });
    group.handle(leader, Input::Propose { request_id: 1, data: vec![1; 100_000].into() });
    group.pass(20);
    assert_eq!(group.delayed_bytes / 100_000, 1);
    group.slow = None;
    group.pass(3);
    assert_eq!(group.members[&behind].committed, group.members[&leader].committed);
}
