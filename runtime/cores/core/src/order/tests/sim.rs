//! A deterministic simulation of a group with faults. Messages are lost, duplicated, delayed and reordered. Members
//! crash and lose unconfirmed writes. The network is partitioned and repaired. Meanwhile clients propose, read, change
//! the members and compact. After the last fault, the group has to recover.
//!
//! `SEED=n` runs only that seed and prints all outputs. `SEEDS=n` sets the number of seeds of each test.

use super::check::{Checker, Counts};
use super::faults::Rng;
use super::member::{Member, Packet};
use super::trace;
use crate::order::*;
use crate::time::Time;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// When the last fault happens, and when the group must have recovered.
const FAULTS_END: Time = Time::from_millis(20_000);
const END: Time = Time::from_millis(35_000);

#[test]
fn three_voters_agree_through_storms() {
    let counts = run_seeds(0, 100, |seed| Sim::new(seed, 3, false));
    assert_at_least(counts, Counts { changes: 0, ..LEAST });
}

#[test]
fn changing_members_agree_through_storms() {
    let counts = run_seeds(1_000_000, 100, |seed| Sim::new(seed, 3 + seed % 3, true));
    assert_at_least(counts, LEAST);
}

#[test]
fn one_voter_survives_its_disk() {
    let counts = run_seeds(2_000_000, 60, |seed| Sim::new(seed, 1, false));
    let least = Counts { changes: 0, fetches: 0, rejected: 0, snapshots: 0, ..LEAST };
    assert_at_least(counts, least);
}

#[test]
fn the_same_seed_gives_the_same_trace() {
    for seed in 0..3 {
        let trace = || {
            let mut sim = Sim::new(seed, 3, true);
            sim.trace = Some(String::new());
            sim.run();
            sim.trace.unwrap()
        };
        let first = trace();
        assert!(first.lines().count() > 1_000, "only {} lines", first.lines().count());
        assert!(first == trace(), "seed {seed}");
    }
}

/// The minimum number of events in all seeds of a test, so that it cannot pass because nothing happens.
const LEAST: Counts = Counts {
    elections: 250,
    entries: 10_000,
    changes: 300,
    reads: 1_000,
    snapshots: 100,
    fetches: 100,
    rejected: 100,
};

fn assert_at_least(counts: Counts, least: Counts) {
    let is_custom = ["SEED", "SEEDS"].iter().any(|name| std::env::var_os(name).is_some());
    assert!(is_custom || counts.covers(&least), "{counts:?} of {least:?}");
    println!("{counts:?}");
}

fn run_seeds(first: u64, count: u64, sim: impl Fn(u64) -> Sim) -> Counts {
    let number = |name| std::env::var(name).ok().map(|n| n.parse::<u64>().unwrap());
    let single = number("SEED");
    let seeds = match single {
        Some(seed) => seed..seed + 1,
        None => first..first + number("SEEDS").unwrap_or(count),
    };
    let mut sum = Counts::default();
    for seed in seeds {
        let print_seed = OnPanic(seed);
        let mut sim = sim(seed);
        sim.prints_outputs = single.is_some();
        sim.run();
        std::mem::forget(print_seed);
        sum.add(&sim.checker.counts);
    }
    sum
}

/// Prints the seed if the simulation panics.
struct OnPanic(u64);

impl Drop for OnPanic {
    fn drop(&mut self) {
        eprintln!("SEED={}", self.0);
    }
}

pub(super) enum Event {
    Applied(u64),
    Client,
    Compact(u64),
    Deliver(Packet),
    Disk(u64),
    Fault,
    Fetched(u64),
    Restart(u64),
    Tick(u64),
}

pub(super) struct Sim {
    pub(super) rng: Rng,
    pub(super) now: Time,
    /// The scheduled events, by time and then in the order of scheduling.
    pub(super) events: BTreeMap<(Time, u64), Event>,
    last_event: u64,
    pub(super) members: BTreeMap<u64, Member>,
    genesis: Members,
    pub(super) changing: bool,
    /// The kinds of events that are scheduled for each member.
    pub(super) scheduled: BTreeSet<(u64, &'static str)>,
    /// The sides of a partitioned network. The other members form another side.
    pub(super) sides: Vec<BTreeSet<u64>>,
    /// Members that will crash during their next write, after their messages were sent.
    pub(super) crashing: BTreeSet<u64>,
    /// The rates of lost and of duplicated messages, per mille.
    pub(super) loss: u64,
    pub(super) duplication: u64,
    pub(super) requests: u64,
    pub(super) checker: Checker,
    prints_outputs: bool,
    trace: Option<String>,
}

impl Sim {
    fn new(seed: u64, voters: u64, changing: bool) -> Self {
        let genesis = Members::of_voters(1..=voters);
        let mut sim = Self {
            rng: Rng(seed),
            now: Time::ZERO,
            events: BTreeMap::new(),
            last_event: 0,
            members: BTreeMap::new(),
            genesis,
            changing,
            scheduled: BTreeSet::new(),
            sides: Vec::new(),
            crashing: BTreeSet::new(),
            loss: 0,
            duplication: 0,
            requests: 0,
            checker: Checker::default(),
            prints_outputs: false,
            trace: None,
        };
        (1..=voters).for_each(|id| sim.join(id));
        sim
    }

    fn run(&mut self) {
        let ids: Vec<_> = self.members.keys().copied().collect();
        ids.into_iter().for_each(|id| self.settle(id));
        self.schedule(1, Event::Client);
        self.schedule(1, Event::Fault);
        while let Some(((at, _), event)) = self.events.pop_first() {
            if at > END {
                break;
            }
            self.now = at;
            self.process(event);
        }
        self.check_the_end();
    }

    fn process(&mut self, event: Event) {
        match event {
            Event::Applied(id) => {
                self.scheduled.remove(&(id, "apply"));
                let raft_index = self.members[&id].committed.index;
                self.handle(id, Input::Applied { raft_index });
            }
            Event::Client if self.now < FAULTS_END => {
                self.client();
                let pause = self.rng.below(60_000);
                self.schedule(pause, Event::Client);
            }
            Event::Compact(id) => {
                self.scheduled.remove(&(id, "snapshot"));
                self.compact(id);
            }
            Event::Deliver(packet) => self.deliver(packet),
            Event::Disk(id) => {
                self.scheduled.remove(&(id, "disk"));
                let (now, count) = (self.now, 1 + self.rng.below(4) as usize);
                self.member(id).write(now, count);
                self.settle(id);
            }
            Event::Fault if self.now < FAULTS_END => {
                self.fault();
                let pause = 50_000 + self.rng.below(1_000_000);
                self.schedule(pause, Event::Fault);
            }
            Event::Fault => self.recover_all(),
            Event::Fetched(id) => {
                self.scheduled.remove(&(id, "fetch"));
                let now = self.now;
                self.member(id).fetch_one(now);
                self.settle(id);
            }
            Event::Restart(id) => self.restart(id),
            Event::Tick(id) => {
                self.scheduled.remove(&(id, "tick"));
                self.handle(id, Input::Timeout);
            }
            Event::Client => {}
        }
    }

    // Members.

    pub(super) fn join(&mut self, id: u64) {
        let mut config = Config::new(id, [7; 32], self.rng.next());
        config.cache_bytes = 2_000;
        let member = Member::new(config, self.genesis.clone(), self.now);
        self.members.insert(id, member);
        self.checker.started(id, 0, 0);
    }

    pub(super) fn member(&mut self, id: u64) -> &mut Member {
        self.members.get_mut(&id).unwrap()
    }

    pub(super) fn handle(&mut self, id: u64, input: Input) {
        let now = self.now;
        self.member(id).handle(now, input);
        self.settle(id);
    }

    /// Checks a member's outputs, and schedules the events that follow from them.
    pub(super) fn settle(&mut self, id: u64) {
        let member = self.members.get_mut(&id).unwrap();
        let outputs = member.take_outputs();
        let Some(order) = &member.order else {
            return;
        };
        for output in &outputs {
            if self.prints_outputs || self.trace.is_some() {
                let line = format!("{} {}\n", self.now, trace::output(id, output));
                if self.prints_outputs {
                    print!("{line}");
                }
                if let Some(trace) = &mut self.trace {
                    trace.push_str(&line);
                }
            }
            self.checker.output(id, order, output);
        }
        let (tick, outbox) = (order.poll_timeout(), std::mem::take(&mut member.outbox));
        let (writes, fetches) = (!member.writes.is_empty(), !member.fetches.is_empty());
        let wanted = |output: &Output| matches!(output, Output::SnapshotWanted { .. });
        if outputs.iter().any(wanted) {
            self.schedule_once((id, "snapshot"), 10_000, Event::Compact(id));
        }
        let commits = outputs.iter().any(|output| matches!(output, Output::Commit { .. }));
        if let Some((at, _)) = tick {
            let pause = at.since(self.now).as_micros() as u64;
            self.schedule_once((id, "tick"), pause, Event::Tick(id));
        }
        if writes {
            let slow = if self.rng.chance(150) { 100_000 } else { 3_000 };
            let pause = self.rng.below(slow);
            self.schedule_once((id, "disk"), pause, Event::Disk(id));
        }
        if fetches {
            let pause = self.rng.below(5_000);
            self.schedule_once((id, "fetch"), pause, Event::Fetched(id));
        }
        if commits {
            let pause = self.rng.below(20_000);
            self.schedule_once((id, "apply"), pause, Event::Applied(id));
        }
        outbox.into_iter().for_each(|packet| self.send(packet));
        if writes && self.rng.chance(300) && self.crashing.remove(&id) {
            self.crash(id);
        }
    }

    fn schedule_once(&mut self, what: (u64, &'static str), pause: u64, event: Event) {
        if self.scheduled.insert(what) {
            self.schedule(pause, event);
        }
    }

    pub(super) fn schedule(&mut self, pause: u64, event: Event) {
        let at = self.now + Duration::from_micros(pause);
        self.last_event += 1;
        self.events.insert((at, self.last_event), event);
    }

    // The network.

    fn send(&mut self, packet: Packet) {
        let copies = 1 + u64::from(self.rng.chance(self.duplication));
        for _ in 0..copies {
            // Most take about a millisecond, and some much longer.
            let max = if self.rng.chance(50) { 400_000 } else { 2_000 };
            let pause = 200 + self.rng.below(max);
            let lost = self.rng.chance(self.loss);
            if !lost {
                self.schedule(pause, Event::Deliver(packet.clone()));
            } else if packet.snapshot.is_some() {
                self.handle(packet.from, Input::SnapshotSent { to: packet.to, ok: false });
            } else if self.rng.chance(500) {
                self.handle(packet.from, Input::Unreachable { to: packet.to });
            }
        }
    }

    fn deliver(&mut self, packet: Packet) {
        let Packet { from, to, message, snapshot, .. } = packet;
        let side = |id| self.sides.iter().position(|side| side.contains(&id));
        let arrives =
            side(from) == side(to) && self.members.get(&to).is_some_and(|m| m.order.is_some());
        if arrives {
            self.handle(to, Input::Message { from, bytes: message });
        }
        if snapshot.is_some() {
            self.handle(from, Input::SnapshotSent { to, ok: arrives });
        }
    }

    /// Checks that there is a leader, and that all members have all committed entries.
    fn check_the_end(&mut self) {
        let leaders: Vec<_> = self.members.values().filter_map(|m| m.order.as_ref()).collect();
        let leaders = leaders.iter().filter(|order| order.role() == Role::Leader);
        let leader = leaders.max_by_key(|order| order.hard_state().term).expect("nobody leads");
        let (committed, members) = (self.checker.committed(), leader.members());
        assert!(!members.is_joint(), "{members}");
        for id in members.voters.iter().chain(&members.learners) {
            let reached = self.members[id].committed.index;
            assert_eq!(reached, committed, "{id} lags behind among {members}");
        }
    }
}
