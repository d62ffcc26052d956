//! When followers learn of a commit.

use crate::order::*;
use crate::time::Time;
use bytes::Bytes;
use std::time::Duration;

const DELAY: Duration = Duration::from_millis(1);

/// Three voters without delays of the disk or the network. The first one leads.
struct Trio {
    orders: [Order; 3],
    now: Time,
    /// How many proposals each knows to be committed.
    committed: [usize; 3],
    /// How many messages each has sent.
    sent: [usize; 3],
    /// The one whose messages are lost.
    unheard: Option<usize>,
}

impl Trio {
    fn new(delay: Duration) -> Self {
        let order = |node| {
            let config =
                Config { commit_broadcast_delay: delay, ..Config::new(node, [7; 32], node) };
            Order::new(config, Recovered::empty(Members::of_voters([1, 2, 3])), Time::ZERO).unwrap()
        };
        let (orders, now) = ([1, 2, 3].map(order), Time::ZERO);
        let mut trio = Self { orders, now, committed: [0; 3], sent: [0; 3], unheard: None };
        trio.handle(Input::Campaign);
        assert_eq!(trio.orders[0].role(), Role::Leader);
        trio.wait();
        trio.sent = [0; 3];
        trio
    }

    /// Passes an input to the leader, and carries out all outputs.
    fn handle(&mut self, input: Input) {
        self.orders[0].handle(self.now, input);
        while (0..3).any(|place| self.step(place)) {}
    }

    fn step(&mut self, place: usize) -> bool {
        let Some(output) = self.orders[place].poll_output() else { return false };
        match output {
            Output::Persist(Persist { number, .. }) => {
                self.orders[place].handle(self.now, Input::Persisted { number });
            }
            Output::Send { to, message, .. } if self.unheard != Some(place) => {
                self.sent[place] += 1;
                let message = Input::Message { from: place as u64 + 1, bytes: message };
                self.orders[to as usize - 1].handle(self.now, message);
            }
            Output::Commit { entries, .. } => self.committed[place] += entries.len(),
            _ => {}
        }
        true
    }

    fn propose(&mut self) {
        self.handle(Input::Propose { request_id: 1, data: Bytes::from_static(b"a") });
    }

    /// Advances to the leader's next timeout, and returns its reason.
    fn wait(&mut self) -> &'static str {
        let (at, reason) = self.orders[0].poll_timeout().unwrap();
        self.now = at;
        self.handle(Input::Timeout);
        reason
    }
}

#[test]
fn a_follower_learns_of_a_commit_with_the_next_entries_or_a_little_later() {
    let mut trio = Trio::new(DELAY);
    trio.propose();
    assert_eq!(trio.committed, [1, 0, 0]);
    trio.propose();
    assert_eq!(trio.committed, [2, 1, 1]);
    let before = trio.now;
    assert_eq!(trio.wait(), "commit");
    assert_eq!(trio.committed, [2, 2, 2]);
    assert_eq!(trio.now, before + DELAY);
    assert_eq!(trio.wait(), "heartbeat", "there is nothing to broadcast");
}

#[test]
fn only_a_follower_that_waits_is_informed_at_once_and_none_replies() {
    let mut trio = Trio::new(DELAY);
    trio.handle(Input::AnnounceNextCommit { to: 3 });
    trio.handle(Input::AnnounceNextCommit { to: 9 });
    trio.propose();
    assert_eq!((trio.committed, trio.sent), ([1, 0, 1], [3, 1, 1]));
    assert_eq!(trio.wait(), "commit");
    assert_eq!((trio.committed, trio.sent), ([1, 1, 1], [4, 1, 1]));
    trio.propose();
    assert_eq!(trio.committed, [2, 1, 1], "only one was requested");
    trio.wait();
    assert_eq!(trio.committed, [2, 2, 2]);
}

#[test]
fn a_follower_whose_acknowledgement_was_lost_repeats_it() {
    let mut trio = Trio::new(DELAY);
    trio.unheard = Some(2);
    trio.propose();
    trio.unheard = None;
    let is_known = |trio: &Trio| {
        trio.orders[0].progress().iter().all(|it| it.matched == trio.orders[0].last().index)
    };
    trio.wait();
    assert!(trio.committed == [1, 1, 1] && !is_known(&trio));
    (0..Config::new(1, [7; 32], 1).heartbeat_ticks).for_each(|_| _ = trio.wait());
    assert!(is_known(&trio));
}

#[test]
fn every_commit_is_broadcast_at_once_without_a_delay() {
    let mut trio = Trio::new(Duration::ZERO);
    trio.propose();
    assert_eq!(trio.committed, [1, 1, 1]);
}
