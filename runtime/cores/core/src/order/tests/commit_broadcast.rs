//! When followers learn of a commit.

use crate::order::*;
use crate::time::Time;
use bytes::Bytes;
use std::time::Duration;

const DELAY: Duration = Duration::from_millis(1);

/// Two voters without delays of the disk or the network. The first one leads.
struct Pair {
    orders: [Order; 2],
    now: Time,
    /// The last index that each knows to be committed.
    through: [u64; 2],
}

impl Pair {
    fn new(delay: Duration) -> Self {
        let order = |node| {
            let config =
                Config { commit_broadcast_delay: delay, ..Config::new(node, [7; 32], node) };
            Order::new(config, Recovered::empty(Members::of_voters([1, 2])), Time::ZERO).unwrap()
        };
        let mut pair = Self { orders: [order(1), order(2)], now: Time::ZERO, through: [0; 2] };
        pair.handle(Input::Campaign);
        assert_eq!(pair.orders[0].role(), Role::Leader);
        pair.wait();
        pair
    }

    /// Passes an input to the leader, and carries out all outputs.
    fn handle(&mut self, input: Input) {
        self.orders[0].handle(self.now, input);
        while self.step(0) || self.step(1) {}
    }

    fn step(&mut self, place: usize) -> bool {
        let Some(output) = self.orders[place].poll_output() else { return false };
        match output {
            Output::Persist(Persist { number, .. }) => {
                self.orders[place].handle(self.now, Input::Persisted { number });
            }
            Output::Send { to, message, .. } => {
                let message = Input::Message { from: place as u64 + 1, bytes: message };
                self.orders[to as usize - 1].handle(self.now, message);
            }
            Output::Commit { through, .. } => self.through[place] = through.index,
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
    let mut pair = Pair::new(DELAY);
    let start = pair.through[0];
    pair.propose();
    assert_eq!(pair.through, [start + 1, start]);
    pair.propose();
    assert_eq!(pair.through, [start + 2, start + 1]);
    let before = pair.now;
    assert_eq!(pair.wait(), "commit");
    assert_eq!(pair.through, [start + 2, start + 2]);
    assert_eq!(pair.now, before + DELAY);
    assert_eq!(pair.wait(), "heartbeat", "there is nothing to broadcast");
}

#[test]
fn a_requested_commit_broadcast_is_sent_at_once() {
    let mut pair = Pair::new(DELAY);
    let start = pair.through[0];
    pair.propose();
    pair.handle(Input::BroadcastNextCommit);
    pair.propose();
    assert_eq!(pair.through, [start + 2, start + 2]);
    pair.propose();
    assert_eq!(pair.through, [start + 3, start + 2], "only one was requested");
}

#[test]
fn every_commit_is_broadcast_at_once_without_a_delay() {
    let mut pair = Pair::new(Duration::ZERO);
    let start = pair.through[0];
    pair.propose();
    assert_eq!(pair.through, [start + 1, start + 1]);
}
