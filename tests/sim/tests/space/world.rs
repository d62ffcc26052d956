//! The simulation: its clock, its queue of events, and the machines. The seed decides everything.

use super::agents::Agents;
use super::check::Checker;
use super::clients::{Client, Requester};
use super::costs::Costs;
use super::node::{Running, Synced};
use super::observers::{ObserverEvent, Observers};
use super::pauses::Pauses;
use super::shell::{Effect, Me};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::time::Duration;
use synod_core::log::Reader;
use synod_core::log::disk::Disk as _;
use synod_core::member::{Delivery, Input, from_log};
use synod_core::order::Role;
use synod_core::time::Time;
use synod_sim::disk::SimDisk;
use synod_sim::rng::Rng;

/// When the first fault happens.
const STORM: Time = Time::from_millis(5_000);
/// When all faults end.
pub(crate) const CALM: Time = Time::from_millis(25_000);
/// When each client writes a last time.
pub(crate) const LAST: Time = Time::from_millis(50_000);
/// When the simulation ends, and the space must have recovered.
const END: Time = Time::from_millis(60_000);
const CLIENTS: usize = 4;

/// What goes wrong in a simulation.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scenario {
    /// Crashes, full disks, partitions and changes of the membership. Those also happen in the following scenarios.
    Faults,
    /// Most of the voters are lost, and one node goes on alone.
    LostMajority,
    /// Disks lose synced data.
    DataLoss,
    /// States are corrupted.
    Corruption,
    /// States are corrupted, and there are no other faults.
    CorruptionOnly,
    /// Nodes are paused and single links are slow, and there are no other faults.
    Pauses,
}

pub(crate) enum Event {
    /// A task of a node: the machine, which start of the node it belongs to, and the task.
    Node(u64, u64, Task),
    Client(usize),
    /// The agent of a node takes some steps.
    Agent(u64),
    Agents,
    Deliver {
        from: u64,
        to: u64,
        /// The starts of the sender and the receiver, if the frame belongs to a connection between them.
        boots: Option<[u64; 2]>,
        bytes: Bytes,
    },
    DeliverSnapshot {
        from: u64,
        boot: u64,
        delivery: Delivery,
        to: u64,
        file: Vec<u8>,
        frame: Bytes,
    },
    Fault,
    Heal(u64, u64),
    Join(u64),
    /// A member that has lost data joins under another id.
    Rejoin(u64),
    /// A node discards its data of this old generation.
    Leave(u64, u64),
    Link(u64, u64),
    MakeRoom(u64),
    Pause(u64),
    Probe,
    /// The node goes on alone.
    Recover(u64),
    Restart(u64),
    /// A disk is restored from an old copy.
    Restore,
    /// A node that was lost with the majority returns.
    Return(u64),
    Observer(ObserverEvent),
}

pub(crate) enum Task {
    Apply,
    Fetch { reader: Box<Reader<SimDisk>>, first: u64, last: u64, max_bytes: u64 },
    Snapshot,
    Sync,
    Tick,
    Wake,
}

impl Task {
    fn name(&self) -> &'static str {
        match self {
            Self::Apply => "apply",
            Self::Fetch { .. } => "fetch",
            Self::Snapshot => "snapshot",
            Self::Sync => "sync",
            Self::Tick => "tick",
            Self::Wake => "wake",
        }
    }
}

/// A computer with a disk, on which a node may run.
pub(crate) struct Machine {
    pub(crate) peer: Bytes,
    pub(crate) disk: SimDisk,
    pub(crate) me: Option<Me>,
    pub(crate) run: Option<Running>,
    pub(crate) started: Time,
    /// The speed of its clock in thousandths.
    pub(crate) rate: u64,
    /// The error of its wall clock in microseconds.
    pub(crate) skew: u64,
    /// The number of its last request to join.
    pub(crate) nonce: u8,
    /// Whether power fails in its next write.
    pub(crate) fails_in_write: bool,
    /// Whether it applies slowly and has a slow disk.
    pub(crate) is_slow: bool,
    /// Whether its state or a snapshot may be wrong.
    pub(crate) is_wrong: bool,
    /// An old copy of its disk, and its member id at that time.
    pub(crate) copy: Option<(u64, SimDisk)>,
    /// Whether its disk has lost synced data.
    pub(crate) has_lost_data: bool,
    /// Whether it is joining under another id because it has lost data.
    pub(crate) is_rejoining: bool,
    /// Whether it was lost with a majority.
    pub(crate) is_away: bool,
}

pub(crate) struct World {
    pub(crate) rng: Rng,
    pub(crate) now: Time,
    events: BTreeMap<(Time, u64), Event>,
    pub(crate) planned: u64,
    /// The planned tasks that a node has only one of at a time.
    busy: BTreeSet<(u64, u64, &'static str)>,
    pub(crate) machines: BTreeMap<u64, Machine>,
    pub(crate) clients: Vec<Client>,
    pub(crate) boots: u64,
    pub(crate) requests: BTreeMap<u64, (u64, Requester)>,
    pub(crate) last_request: u64,
    /// The links (sender, receiver) that are cut.
    pub(crate) cuts: BTreeSet<(u64, u64)>,
    /// How many of a thousand frames are lost.
    pub(crate) loss: u64,
    /// How many of a thousand frames arrive twice.
    pub(crate) duplicates: u64,
    pub(crate) checker: Checker,
    /// Whether events are printed.
    pub(crate) is_printed: bool,
    pub(crate) trace: Option<String>,
    /// The machine that has lost its disk or data and has not joined again.
    pub(crate) wiped: Option<u64>,
    /// When a voter was last removed or lost its disk.
    pub(crate) last_loss: Time,
    /// Earlier commands about members and tickets, some of which are repeated.
    pub(crate) membership_commands: Vec<Bytes>,
    pub(crate) last_ticket: u64,
    pub(crate) scenario: Scenario,
    /// Until then there are no other faults, because a disk was restored from an old copy.
    pub(crate) truce: Time,
    /// The machine with that disk.
    pub(crate) restored: Option<u64>,
    pub(crate) has_lost_majority: bool,
    pub(crate) observers: Observers,
    pub(crate) costs: Costs,
    pub(crate) pauses: Pauses,
    pub(crate) agents: Agents,
}

impl World {
    pub(crate) fn new(seed: u64) -> Self {
        Self::after_boots(seed, 0)
    }

    /// As if so many processes had been started before. The first two are of an older build.
    pub(crate) fn after_boots(seed: u64, boots: u64) -> Self {
        let mut world = Self {
            rng: Rng::new(seed),
            now: Time::ZERO,
            events: BTreeMap::new(),
            planned: 0,
            busy: BTreeSet::new(),
            machines: BTreeMap::new(),
            clients: (0..CLIENTS).map(|_| Client::default()).collect(),
            boots,
            requests: BTreeMap::new(),
            last_request: 0,
            cuts: BTreeSet::new(),
            loss: 0,
            duplicates: 0,
            checker: Checker::default(),
            is_printed: false,
            trace: None,
            wiped: None,
            last_loss: Time::ZERO,
            membership_commands: Vec::new(),
            last_ticket: 0,
            scenario: Scenario::Faults,
            truce: Time::ZERO,
            restored: None,
            has_lost_majority: false,
            observers: Observers::new(seed, 0),
            costs: Costs::default(),
            pauses: Pauses::default(),
            agents: Agents::default(),
        };
        world.found();
        world
    }

    pub(crate) fn with(seed: u64, scenario: Scenario) -> Self {
        Self { scenario, ..Self::new(seed) }
    }

    pub(crate) fn start_clients(&mut self) {
        (0..CLIENTS).for_each(|c| self.plan(1_000_000 + c as u64, Event::Client(c)));
    }

    pub(crate) fn run(&mut self) {
        self.start_clients();
        self.plan(STORM.as_micros(), Event::Fault);
        if self.scenario == Scenario::Pauses {
            self.plan(STORM.as_micros(), Event::Probe);
        }
        let mut is_calm = false;
        while let Some(((at, _), event)) = self.events.pop_first() {
            if at > END {
                break;
            }
            self.now = at;
            if !is_calm && self.is_calm() {
                is_calm = true;
                self.end_faults();
            }
            self.checker.count("steps", 1);
            self.handle(event);
        }
        self.check_final_state();
    }

    /// Whether all faults have ended.
    pub(crate) fn is_calm(&self) -> bool {
        self.now >= CALM
    }

    /// Plans an event after `pause` microseconds.
    pub(crate) fn plan(&mut self, pause: u64, event: Event) {
        self.planned += 1;
        self.events.insert((self.now + Duration::from_micros(pause), self.planned), event);
    }

    fn plan_once(&mut self, m: u64, boot: u64, pause: u64, task: Task) {
        if self.busy.insert((m, boot, task.name())) {
            self.plan(pause, Event::Node(m, boot, task));
        }
    }

    pub(crate) fn note(&mut self, line: impl FnOnce() -> String) {
        if !self.is_printed && self.trace.is_none() {
            return;
        }
        let line = format!("{:>10} {}", self.now.as_micros(), line());
        if self.is_printed {
            println!("{line}");
        }
        if let Some(trace) = &mut self.trace {
            let _ = writeln!(trace, "{line}");
        }
    }

    /// Returns the next event if it happens before `until`.
    pub(crate) fn next_before(&mut self, until: Time) -> Option<Event> {
        let ((at, _), event) = self.events.pop_first()?;
        if at > until {
            self.plan(at.since(self.now).as_micros() as u64, event);
            return None;
        }
        self.now = at;
        Some(event)
    }

    pub(crate) fn handle(&mut self, event: Event) {
        if let Some(micros) = self.held_for(&event) {
            return self.plan(micros, event);
        }
        match event {
            Event::Pause(m) => self.pause(m),
            Event::Agent(m) => self.step_agent(m),
            Event::Agents => self.tend_agents(),
            Event::Probe => self.probe(),
            Event::Node(m, boot, task) => {
                self.busy.remove(&(m, boot, task.name()));
                if self.machines[&m].run.as_ref().is_some_and(|run| run.shell.boot == boot) {
                    self.run_task(m, task);
                }
            }
            Event::Client(c) => self.step_client(c),
            Event::Deliver { from, to, boots, bytes } => self.deliver((from, to), boots, bytes),
            Event::DeliverSnapshot { from, boot, delivery, to, file, frame } => {
                self.deliver_snapshot((from, boot, delivery), to, &file, frame);
            }
            Event::Fault if self.is_calm() => {}
            Event::Fault if self.now < self.truce => self.plan(100_000, Event::Fault),
            Event::Fault if self.scenario == Scenario::CorruptionOnly => {
                self.corrupt_if_all_agree();
                self.plan(1_000_000, Event::Fault);
            }
            Event::Fault if self.scenario == Scenario::Pauses => {
                self.stall();
                self.plan(4_000_000, Event::Fault);
            }
            Event::Fault => {
                self.end_truce();
                self.fault();
                let pause = 20_000 + self.rng.below(500_000);
                self.plan(pause, Event::Fault);
            }
            Event::Heal(a, b) => self.heal(a, b),
            Event::Join(m) => self.join(m),
            Event::Rejoin(m) => self.rejoin(m),
            Event::Leave(m, generation) => self.leave(m, generation),
            Event::Link(m, other) => {
                let is_up = self.machines[&other].run.is_some()
                    && !self.cuts.contains(&(m, other))
                    && !self.cuts.contains(&(other, m));
                let peer = self.machines[&other].peer.clone();
                let input = if is_up { Input::Connected(peer) } else { Input::Disconnected(peer) };
                self.step(m, |run| run.shell.inputs.push_back(input));
            }
            Event::MakeRoom(m) => self.machines[&m].disk.set_budget(u64::MAX),
            Event::Recover(m) => self.recover(m),
            Event::Restart(m) => self.start_node(m),
            Event::Restore => self.restore(),
            Event::Return(m) => self.return_lost(m),
            Event::Observer(event) => self.handle_observer(event),
        }
    }

    fn run_task(&mut self, m: u64, task: Task) {
        match task {
            Task::Apply => {
                for _ in 0..1 + self.rng.below(6) {
                    self.step(m, |run| run.apply_some(1));
                }
            }
            Task::Fetch { reader, first, last, max_bytes } => {
                let read = reader.read(first, last + 1, max_bytes as usize);
                let entries = read.unwrap_or_default().into_iter().map(from_log).collect();
                self.checker.count("fetches", 1);
                let fetched = Input::Fetched { first, entries };
                self.step(m, |run| run.shell.inputs.push_back(fetched));
            }
            Task::Snapshot => {
                let items = 1 + self.rng.below(4) as usize;
                self.step(m, |run| run.write_snapshot(items));
            }
            Task::Sync => self.sync(m),
            Task::Tick => self.step(m, Running::tick),
            Task::Wake => self.step(m, Running::wake),
        }
    }

    fn sync(&mut self, m: u64) {
        let machine = self.machines.get_mut(&m).expect("it is there");
        if std::mem::take(&mut machine.fails_in_write) {
            let operations = self.rng.below(3);
            machine.disk.crash_after(machine.disk.operations() + operations);
        }
        let mut synced = Synced::Done;
        self.step(m, |run| synced = run.sync());
        match synced {
            Synced::Done => {}
            Synced::Full => self.checker.count("waits for room", 1),
            Synced::Failed => self.checker.count("torn writes", 1),
        }
    }

    /// Lets a node do something, and carries out the effects.
    pub(crate) fn step(&mut self, m: u64, act: impl FnOnce(&mut Running)) {
        let now = self.now;
        let Some(machine) = self.machines.get_mut(&m) else { return };
        let (rate, wall) = (machine.rate, now.as_micros() + machine.skew);
        let local = now.since(machine.started).as_micros() as u64 * rate / 1000;
        let Some(run) = &mut machine.run else { return };
        (run.shell.now, run.shell.wall) = (Time::from_micros(local), 1_000_000_000 + wall);
        run.was_wrong = run.applier.is_wrong();
        let begun = self.costs.begin(m);
        act(run);
        self.costs.end(m, begun);
        let effects = std::mem::take(&mut run.shell.effects);
        if machine.disk.free_space().is_err() {
            // Power failed in this step, so none of its effects got out.
            return self.crash(m, "power fails in a write");
        }
        for effect in effects {
            self.effect(m, effect);
        }
        self.plan_for(m);
    }

    /// Plans the tasks that a node waits for.
    fn plan_for(&mut self, m: u64) {
        let machine = &self.machines[&m];
        let (rate, is_slow) = (machine.rate, machine.is_slow);
        let Some(run) = &machine.run else { return };
        let boot = run.shell.boot;
        let tick =
            run.sequencer.poll_timeout().map(|(at, _)| at.since(run.shell.now).as_micros() as u64);
        let (is_syncing, is_full) = (run.syncing.is_some(), run.shell.is_full);
        let has_inputs = !run.shell.inputs.is_empty();
        let has_commits = run.has_to_apply();
        let has_snapshot = run.shell.writing.is_some();
        if is_syncing {
            let max_pause = if is_slow { 60_000 } else { 2_000 };
            let pause = if is_full { 200_000 } else { 100 + self.rng.below(max_pause) };
            self.plan_once(m, boot, pause, Task::Sync);
        } else {
            if has_inputs {
                let pause = self.rng.below(200);
                self.plan_once(m, boot, pause, Task::Wake);
            }
            if let Some(tick) = tick {
                self.plan_once(m, boot, tick * 1000 / rate + 1, Task::Tick);
            }
        }
        if has_commits {
            let pause = self.rng.below(if is_slow { 100_000 } else { 1_500 });
            self.plan_once(m, boot, pause, Task::Apply);
        }
        if has_snapshot {
            let pause = self.rng.below(3_000);
            self.plan_once(m, boot, pause, Task::Snapshot);
        }
    }

    fn effect(&mut self, m: u64, effect: Effect) {
        let Some(run) = &self.machines[&m].run else { return };
        let (member, boot, generation) = (run.shell.me.member, run.shell.boot, run.generation());
        match effect {
            Effect::Send { peer, bytes, urgent } => self.send_frame(m, &peer, bytes, urgent),
            Effect::Offer { peer, delivery, file, frame } => {
                let Some(other) = self.machine_of(&peer) else { return };
                let pause = 1_000 + self.rng.below(100_000);
                let (from, to) = (m, other);
                let offer = Event::DeliverSnapshot { from, boot, delivery, to, file, frame };
                self.plan(pause, offer);
            }
            Effect::Fetch { reader, first, last, max_bytes } => {
                let pause = self.rng.below(5_000);
                let fetch = Task::Fetch { reader, first, last, max_bytes };
                self.plan(pause, Event::Node(m, boot, fetch));
            }
            Effect::Completed(request, completion) => self.complete(request, completion),
            Effect::Role(role, term) => {
                if role == Role::Leader {
                    assert_eq!(run.shell.shortened, None, "node {m} has lost data, and leads");
                    self.checker.elected(generation, member, term);
                }
                self.note(|| format!("node {m} (member {member}) is {role:?} in term {term}"));
            }
            Effect::Committed(at) => self.checker.branch(generation).committed(member, at),
            Effect::Chosen(at, data) => self.checker.branch(generation).chosen(member, at, &data),
            Effect::Applied { first, commands, changes, state } => {
                let last = first + commands.len() as u64 - 1;
                self.checker.applied(generation, member, first, &commands);
                if self.agents.are_used {
                    self.agents.oracle.applied(
                        (self.now, &mut self.checker),
                        first,
                        &commands,
                        changes,
                    );
                }
                let Some(state) = state else { return };
                self.checker.branch(generation).state(member, last, state);
                self.note(|| {
                    format!("node {m} has applied {first} to {last}: {:02x?}", &state.0[..4])
                });
                // An agent writes many facts, and the other scenarios check those of the clients.
                if let Some(run) = self.machines[&m].run.as_ref().filter(|_| !self.agents.are_used)
                {
                    self.checker.check_facts(generation, run.state());
                }
                self.follow_generation(m);
            }
            Effect::Disputed(index) => {
                let is_wrong = self.machines.values().any(|machine| machine.is_wrong);
                assert!(is_wrong, "the voters disagree at {index}, and no state is wrong");
                self.checker.count("disputed", 1);
            }
            Effect::Shortened(why) => {
                assert_eq!(self.wiped, Some(m), "node {m} has lost nothing, and says: {why}");
                self.checker.count("shortened logs found", 1);
                self.note(|| format!("the log of node {m} is short: {why}"));
                self.begin_rejoining(m);
            }
            Effect::Superseded(to) => self.superseded(m, to),
            Effect::Replaced(index, state) => {
                self.checker.branch(generation).state(member, index, state);
                self.machines.get_mut(&m).expect("it is there").is_wrong = false;
                self.note(|| format!("node {m} goes on from a snapshot of index {index}"));
            }
            Effect::MembersChanged => self.checker.count("changes of members", 1),
            Effect::Note(what, text) => {
                let is_corrupt =
                    self.machines[&m].run.as_ref().is_some_and(|run| run.shell.is_corrupt);
                if (what == "rebuilt" || what == "checkpoints") && !is_corrupt {
                    self.machines.get_mut(&m).expect("it is there").is_wrong = false;
                }
                self.checker.count(what, 1);
                self.note(|| format!("node {m}: {what}: {text}"));
            }
            Effect::Fatal(why) => panic!("node {m} ends itself: {why}"),
        }
    }
}
