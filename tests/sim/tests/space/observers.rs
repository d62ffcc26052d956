//! Simulated observers, driven as in `runtime/spaces/space/src/observing`, and the voters that publish heads for them, as in
//! `runtime/spaces/net/src/heads.rs`.
//!
//! Gossip passes through a mesh of bounded degree that loses, delays and reorders messages. Some observers send false
//! answers to the others.

use super::node::Running;
use super::open::LIMITS;
use super::serving::answer_of;
use super::snapshots::{SPACE, folder, load, receive};
use super::world::{Event, World};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use synod_core::apply::{MemberRole, Membership, State};
use synod_core::command::Batch;
use synod_core::group::observer::{
    Action, Anchor, Answer, Context, Fetched, Heads, Input, MAX_ANNOUNCED, MAX_ANNOUNCED_BYTES,
    Memory, Observer, Piece, Places, Request, Trouble,
};
use synod_core::group::{Duty, Head, HeadSchedule, Place, duty};
use synod_core::log::disk::Disk as _;
use synod_core::log::{Entry, HardState, Log, Position};
use synod_core::order::{self, EntryKind};
use synod_core::time::Time;
use synod_sim::disk::SimDisk;
use synod_sim::rng::Rng;

/// The number of a node's neighbours in the mesh, gossipsub's default.
const DEGREE: u64 = 6;
/// How often voters check whether they have something to publish, in microseconds.
const HERALD_INTERVAL: u64 = 5_000;
/// Added to an observer's number to get its member id for the checker.
const FIRST_ID: u64 = 1_000;

pub(crate) enum ObserverEvent {
    /// Voters publish heads that are due.
    Heralds,
    Start(usize),
    Tick(usize, u64),
    Gossip {
        to: usize,
        from: Bytes,
        number: u64,
        bytes: Bytes,
    },
    Request {
        by: usize,
        boot: u64,
        number: u64,
        peer: Bytes,
        request: Request,
    },
    Answer {
        to: usize,
        boot: u64,
        number: u64,
        answer: Fetched<Vec<u8>>,
    },
}

struct SimObserver {
    peer: Bytes,
    disk: SimDisk,
    log: Log<SimDisk>,
    state: State,
    machine: Observer<Vec<u8>>,
    heads: Heads,
    through: Position,
    boot: u64,
    anchor: Anchor,
    memory: Memory,
    /// The numbers of the gossip that it has forwarded.
    forwarded: BTreeSet<u64>,
    sends_false_answers: bool,
    /// Until then it receives no gossip.
    cut_until: Time,
    next_tick: Time,
}

impl SimObserver {
    fn cx<'a>(&self, now: Time, membership: &'a Membership) -> Context<'a> {
        let (applied_entry, applied) = (self.through.index, self.state.index());
        Context { now, membership, applied_entry, applied, is_signed: &is_signed }
    }
}

/// What a member has published.
#[derive(Default)]
pub(crate) struct Publisher {
    boot: u64,
    schedule: HeadSchedule,
    pub(crate) places: Places,
    /// The time of the last head, which must grow.
    last_time: u64,
}

pub(crate) struct Observers {
    all: BTreeMap<usize, SimObserver>,
    count: usize,
    pub(crate) publishers: BTreeMap<u64, Publisher>,
    /// A separate generator, so that observers do not change what happens to the members.
    rng: Rng,
    last_number: u64,
    boots: u64,
    /// Whether there are no faults.
    pub(crate) is_quiet: bool,
}

fn peer_of(w: usize) -> Bytes {
    format!("watcher {w}").into()
}

/// Returns a stand-in for a signature: a hash that depends on the signer.
fn sign(peer: &[u8], statement: &[u8]) -> Bytes {
    let hash = synod_core::apply::link(&[0; 32], 0, 0, &[peer, statement].concat());
    Bytes::copy_from_slice(&hash)
}

fn is_signed(peer: &[u8], statement: &[u8], signature: &[u8]) -> bool {
    sign(peer, statement) == signature
}

pub(crate) fn place_of(run: &Running) -> Place {
    run.applier.place()
}

/// Whether a member is a voter with a state that it may sign.
fn can_sign(run: &Running) -> bool {
    let me = run.membership().members().get(&run.shell.me.member);
    let is_right = !run.applier.is_wrong() && !run.shell.is_corrupt && run.shell.removed.is_none();
    is_right && me.is_some_and(|me| me.part == MemberRole::Voter && me.peer == run.shell.me.peer)
}

impl Observers {
    pub(crate) fn new(seed: u64, count: usize) -> Self {
        Self {
            all: BTreeMap::new(),
            count,
            publishers: BTreeMap::new(),
            rng: Rng::new(seed ^ 0x0b5e_77e5),
            last_number: 0,
            boots: 0,
            is_quiet: false,
        }
    }

    pub(crate) fn head(&mut self, m: u64, run: &Running, place: Place) -> Head {
        let publisher = self.publishers.entry(m).or_default();
        let time = run.shell.wall.max(publisher.last_time + 1);
        publisher.last_time = time;
        let mut head = Head::new(SPACE, 0, place, time, run.shell.me.peer.clone());
        head.signature = sign(&head.voter, &head.statement());
        head
    }

    /// Returns the observers to which a node forwards gossip.
    fn neighbours(&self, of: usize) -> Vec<usize> {
        let count = self.count as u64;
        let next = (1..=DEGREE).map(|n| ((of as u64 + n * n * n) % count.max(1)) as usize);
        let all: BTreeSet<usize> = next.filter(|w| *w != of).collect();
        all.into_iter().collect()
    }
}

impl World {
    pub(crate) fn add_observers(&mut self, seed: u64, count: usize) {
        self.observers = Observers::new(seed, count);
        for w in 0..count {
            self.plan(1_200_000 + 10_000 * w as u64, Event::Observer(ObserverEvent::Start(w)));
        }
        self.plan(HERALD_INTERVAL, Event::Observer(ObserverEvent::Heralds));
    }

    pub(crate) fn handle_observer(&mut self, event: ObserverEvent) {
        match event {
            ObserverEvent::Heralds => {
                for m in self.machines.keys().copied().collect::<Vec<_>>() {
                    self.publish_head(m);
                }
                self.plan(HERALD_INTERVAL, Event::Observer(ObserverEvent::Heralds));
            }
            ObserverEvent::Start(w) => self.start_observer(w),
            ObserverEvent::Tick(w, boot) => {
                let is_its =
                    self.observers.all.get(&w).is_some_and(|observer| observer.boot == boot);
                if is_its {
                    self.update_peers(w);
                    self.step_observer(w, Input::Tick);
                }
            }
            ObserverEvent::Gossip { to, from, number, bytes } => {
                self.receive_gossip(to, from, number, bytes);
            }
            ObserverEvent::Request { by, boot, number, peer, request } => {
                self.answer_observer((by, boot, number), &peer, request);
            }
            ObserverEvent::Answer { to, boot, number, answer } => {
                if self.observers.all.get(&to).is_some_and(|observer| observer.boot == boot) {
                    self.step_observer(to, Input::Fetched { number, answer });
                }
            }
        }
    }

    /// Lets a member publish a head if that is its duty and it is due.
    fn publish_head(&mut self, m: u64) {
        let Some(run) = &self.machines[&m].run else { return };
        let (boot, now) = (run.shell.boot, self.now);
        let voters = run.membership().members().iter().filter(|(_, v)| v.part == MemberRole::Voter);
        let is_there = |peer: &Bytes| !run.shell.unconnected.contains(peer);
        let voters: Vec<_> = voters.map(|(&id, v)| (id, is_there(&v.peer))).collect();
        let duty = match can_sign(run) && self.observers.count > 0 {
            true => duty(run.shell.me.member, run.shell.leader.2, voters),
            false => Duty::None,
        };
        let publisher = self.observers.publishers.entry(m).or_default();
        if publisher.boot != boot {
            let last_time = publisher.last_time;
            *publisher = Publisher { boot, last_time, ..Publisher::default() };
        }
        if publisher.schedule.due(duty, run.state().index()).is_none_or(|due| due > now) {
            return;
        }
        let (place, mut entries) = (place_of(run), Vec::new());
        if let (Duty::Publishes, Some(published)) = (duty, publisher.schedule.last()) {
            let (after, last) = (published.at.index, place.at.index);
            if last > after && last - after <= MAX_ANNOUNCED as u64 {
                let read = run.shell.log.read(after + 1, last + 1, MAX_ANNOUNCED_BYTES);
                entries = read.unwrap_or_default();
                let bytes: usize = entries.iter().map(|entry| entry.data.len()).sum();
                let is_all = entries.last().is_some_and(|entry| entry.index == last);
                if !is_all || bytes > MAX_ANNOUNCED_BYTES {
                    entries.clear();
                }
            }
        }
        publisher.schedule.published(now, place);
        let mut observers = std::mem::replace(&mut self.observers, Observers::new(0, 0));
        let head = observers.head(m, run, place);
        let before = place.at.index - entries.len() as u64;
        let bytes = Piece { head, before, entries }.announcement();
        let from = run.shell.me.peer.clone();
        observers.last_number += 1;
        let number = observers.last_number;
        let mut to = observers.neighbours(m as usize % observers.count.max(1));
        to.truncate(DEGREE as usize);
        self.observers = observers;
        to.iter().for_each(|_| self.costs.add_frame(m, bytes.len()));
        self.checker.count("announcements", 1);
        to.into_iter().for_each(|w| self.gossip(w, &from, number, &bytes));
    }

    fn gossip(&mut self, to: usize, from: &Bytes, number: u64, bytes: &Bytes) {
        let is_calm = self.is_calm() || self.observers.is_quiet;
        let rng = &mut self.observers.rng;
        let is_lost = !is_calm && rng.below(100) < 15;
        let max_delay = if !is_calm && rng.one_in(8) { 300_000 } else { 3_000 };
        let delay = 200 + rng.below(max_delay);
        let (from, mut bytes) = (from.clone(), bytes.clone());
        if !is_calm && rng.one_in(200) {
            // A malicious peer may send anything under its own name.
            let mut garbled = bytes.to_vec();
            let place = rng.below(garbled.len() as u64) as usize;
            garbled[place] ^= 1 << rng.below(8);
            bytes = garbled.into();
        }
        if !is_lost {
            self.plan(delay, Event::Observer(ObserverEvent::Gossip { to, from, number, bytes }));
        }
    }

    /// Delivers gossip to an observer, which forwards it to its neighbours if it is new.
    fn receive_gossip(&mut self, w: usize, from: Bytes, number: u64, bytes: Bytes) {
        let now = self.now;
        let Some(observer) = self.observers.all.get_mut(&w) else { return };
        if observer.cut_until > now || !observer.forwarded.insert(number) {
            return;
        }
        if observer.forwarded.len() > 1_000 {
            observer.forwarded.pop_first();
        }
        for to in self.observers.neighbours(w) {
            self.gossip(to, &from, number, &bytes);
        }
        self.checker.count("gossip received", 1);
        self.step_observer(w, Input::Gossip { from, bytes });
    }

    fn start_observer(&mut self, w: usize) {
        let again = Event::Observer(ObserverEvent::Start(w));
        if let Some(observer) = self.observers.all.remove(&w) {
            // Its node restarts from its disk.
            return self.begin_observer(w, observer.disk, observer.anchor, observer.memory);
        }
        let running = self.machines.values().filter_map(|machine| machine.run.as_ref());
        let Some(run) = running.filter(|run| can_sign(run)).max_by_key(|run| run.state().index())
        else {
            return self.plan(100_000, again);
        };
        let voters = run.membership().members().values().filter(|m| m.part == MemberRole::Voter);
        let voters: BTreeSet<Bytes> = voters.map(|m| m.peer.clone()).collect();
        if voters.is_empty() {
            return self.plan(100_000, again);
        }
        let anchor = Anchor { place: place_of(run), voters };
        let disk = SimDisk::new(w as u64);
        disk.put("begun", b"");
        disk.create_dir(folder()).unwrap();
        disk.create_dir(Path::new("log")).unwrap();
        Log::create(disk.clone(), Path::new("log"), SPACE, Position::default(), LIMITS).unwrap();
        self.begin_observer(w, disk, anchor, Memory::default());
    }

    fn begin_observer(&mut self, w: usize, disk: SimDisk, anchor: Anchor, memory: Memory) {
        let (mut state, mut through) = (State::new(SPACE), Position::default());
        let newest = synod_core::snapshot::newest(&disk, folder(), SPACE).unwrap();
        if let Some((path, _)) = newest.whole {
            let (found, at, _) = load(&disk, &path).unwrap();
            (state, through) = (found, Position { term: at.term, index: at.index });
        }
        let (mut log, _) = Log::open(disk.clone(), Path::new("log"), SPACE, LIMITS).unwrap();
        log.install(through).unwrap();
        let last = log.last().index;
        for entry in log.read(through.index + 1, last + 1, usize::MAX).unwrap() {
            apply(&mut state, &entry);
            through = Position { term: entry.term, index: entry.index };
        }
        self.observers.boots += 1;
        let boot = self.observers.boots;
        let place = Place { at: through, chain: state.place() };
        let machine = Observer::new(SPACE, anchor.clone(), place, memory.clone(), boot, self.now);
        let sends_false_answers = !self.observers.is_quiet && w % 3 == 2;
        let observer = SimObserver {
            peer: peer_of(w),
            disk,
            log,
            state,
            machine,
            heads: Heads::default(),
            through,
            boot,
            anchor,
            memory,
            forwarded: BTreeSet::new(),
            sends_false_answers,
            cut_until: Time::ZERO,
            next_tick: Time::ZERO,
        };
        self.observers.all.insert(w, observer);
        self.update_peers(w);
        self.step_observer(w, Input::Tick);
    }

    /// Updates the peers that an observer can reach. Sometimes cuts it off or restarts it.
    fn update_peers(&mut self, w: usize) {
        let (now, has_faults) = (self.now, !self.is_calm() && !self.observers.is_quiet);
        let others = self.observers.all.iter().filter(|(other, _)| **other != w);
        let observers: Vec<Bytes> = others.map(|(_, other)| other.peer.clone()).collect();
        let Some(observer) = self.observers.all.get_mut(&w) else { return };
        let membership = observer.state.membership().clone();
        let cx = observer.cx(now, &membership);
        let voters = observer.machine.voters(&cx).into_iter().filter(|peer| {
            let is_it = |m: &super::world::Machine| m.peer == *peer && m.run.is_some();
            self.machines.values().any(is_it)
        });
        let voters = voters.collect();
        self.step_observer(w, Input::Reachable { observers, voters });
        let rng = &mut self.observers.rng;
        if has_faults && rng.one_in(400) {
            self.checker.count("observers restarted", 1);
            self.plan(1_000, Event::Observer(ObserverEvent::Start(w)));
        } else if has_faults && rng.one_in(300) {
            let until = now + std::time::Duration::from_millis(rng.below(4_000));
            self.observers.all.entry(w).and_modify(|observer| observer.cut_until = until);
            self.checker.count("observers cut off", 1);
        }
    }

    fn step_observer(&mut self, w: usize, input: Input<Vec<u8>>) {
        let now = self.now;
        let Some(mut observer) = self.observers.all.remove(&w) else { return };
        let membership = observer.state.membership().clone();
        let cx = observer.cx(now, &membership);
        observer.machine.handle(&cx, input);
        while let Some(action) = observer.machine.poll_action() {
            match action {
                Action::Write { entries, head } => {
                    self.write_for_observer(w, &mut observer, entries, head)
                }
                Action::Fetch { number, peer, request } => {
                    self.checker.count("observers' requests", 1);
                    let (boot, pause) = (observer.boot, 500 + self.observers.rng.below(3_000));
                    let event = ObserverEvent::Request { by: w, boot, number, peer, request };
                    self.plan(pause, Event::Observer(event));
                }
                Action::Install { head, file } => {
                    let number = 1_000_000 + head.place.at.index;
                    let (path, _) = receive(&observer.disk, &file, number).unwrap();
                    observer.state = load(&observer.disk, &path).unwrap().0;
                    observer.through = head.place.at;
                    observer.log.install(head.place.at).unwrap();
                    observer.log.sync().unwrap();
                    observer.heads.forget();
                    assert_eq!(observer.state.place(), head.place.chain);
                    observer.heads.keep(head, 0);
                    let state = (observer.state.chain(), observer.state.digest());
                    self.checker.branch(0).state(
                        FIRST_ID + w as u64,
                        observer.state.index(),
                        state,
                    );
                    self.checker.count("observers' snapshots", 1);
                }
                Action::Store(memory) => observer.memory = memory,
                Action::Report { peer, why } => {
                    self.checker.count("false answers detected", 1);
                    self.note(|| format!("observer {w} blames {peer:?}: {why}"));
                }
            }
        }
        let trouble = observer.machine.status(now).trouble;
        assert_ne!(trouble, Some(Trouble::Diverged), "observer {w} follows another history");
        let (boot, due) = (observer.boot, observer.machine.poll_timeout(now));
        // Bounds that save steps.
        let due = due.max(now + std::time::Duration::from_millis(10));
        let due = due.min(now + std::time::Duration::from_millis(500));
        if observer.next_tick <= now || due < observer.next_tick {
            observer.next_tick = due;
            let pause = due.since(now).as_micros() as u64;
            self.plan(pause, Event::Observer(ObserverEvent::Tick(w, boot)));
        }
        self.observers.all.insert(w, observer);
    }

    fn write_for_observer(
        &mut self,
        w: usize,
        observer: &mut SimObserver,
        entries: Vec<Entry>,
        head: Head,
    ) {
        let commit = head.place.at.index;
        let hard_state = HardState { term: head.place.at.term, vote: 0, commit };
        observer.log.append(&entries, Some(hard_state)).unwrap();
        observer.log.sync().unwrap();
        let bytes = entries.iter().map(|entry| entry.data.len() as u64).sum();
        for entry in &entries {
            let first = observer.state.index() + 1;
            let commands = apply(&mut observer.state, entry);
            observer.through = Position { term: entry.term, index: entry.index };
            if !commands.is_empty() {
                self.checker.applied(0, FIRST_ID + w as u64, first, &commands);
                let state = (observer.state.chain(), observer.state.digest());
                self.checker.branch(0).state(FIRST_ID + w as u64, observer.state.index(), state);
            }
        }
        assert_eq!(observer.state.place(), head.place.chain, "observer {w}");
        observer.heads.keep(head, bytes);
        self.checker.count("pieces written", 1);
    }

    /// Answers a request of an observer to another node.
    fn answer_observer(
        &mut self,
        (by, boot, number): (usize, u64, u64),
        peer: &Bytes,
        request: Request,
    ) {
        let is_calm = self.is_calm() || self.observers.is_quiet;
        let is_cut =
            self.observers.all.get(&by).is_some_and(|observer| observer.cut_until > self.now);
        let is_lost = is_cut || !is_calm && self.observers.rng.below(100) < 10;
        let of_observer = self.observers.all.iter().find(|(_, w)| w.peer == *peer).map(|(&w, _)| w);
        let answer = match (of_observer, self.machine_of(peer)) {
            _ if is_lost => Fetched::Lost,
            (Some(w), _) => self.answer_by_observer(w, request),
            (None, Some(m)) => self.answer_by_member(m, request),
            (None, None) => Fetched::Lost,
        };
        let pause = 500 + self.observers.rng.below(20_000);
        let event = ObserverEvent::Answer { to: by, boot, number, answer };
        self.plan(pause, Event::Observer(event));
    }

    fn answer_by_observer(&mut self, w: usize, request: Request) -> Fetched<Vec<u8>> {
        let (Some(observer), Request::Entries { before, .. }) =
            (self.observers.all.get(&w), request)
        else {
            return Fetched::Answer(Answer::Busy);
        };
        let found = observer.heads.find(&observer.log.reader(), before).unwrap();
        let Some((entries, head)) = found else { return Fetched::Answer(Answer::Gone) };
        let mut piece = Piece { head, before, entries };
        if observer.sends_false_answers {
            self.checker.count("false answers", 1);
            let rng = &mut self.observers.rng;
            let place = rng.below(piece.entries.len() as u64) as usize;
            match rng.below(6) {
                0 => return Fetched::Answer(Answer::Diverged),
                1 => return Fetched::Bad("bytes that are no answer".to_owned()),
                2 => piece.head.place.chain.index += 1,
                3 => drop(piece.entries.remove(place)),
                4 => {
                    let batch = Batch {
                        time: 1,
                        tags: Vec::new(),
                        commands: vec![Bytes::from_static(&[1])],
                    };
                    piece.entries[place].data = batch.encode();
                }
                _ => {
                    let me = observer.peer.clone();
                    piece.head.voter = me.clone();
                    piece.head.signature = sign(&me, &piece.head.statement());
                }
            }
        }
        self.checker.count("observers' answers", 1);
        Fetched::Answer(Answer::Piece(piece))
    }

    fn answer_by_member(&mut self, m: u64, request: Request) -> Fetched<Vec<u8>> {
        let mut observers = std::mem::replace(&mut self.observers, Observers::new(0, 0));
        let answer = match &self.machines[&m].run {
            Some(run) if can_sign(run) => {
                let begun = self.costs.begin(m);
                let answer = answer_of(&mut observers, m, run, request);
                let bytes = match &answer {
                    Fetched::Answer(answer) => answer.encode().len(),
                    Fetched::Snapshot(_, file) => file.len(),
                    Fetched::Bad(_) | Fetched::Lost => 0,
                };
                // The request's size is an estimate.
                self.costs.add_frame(m, 64);
                self.costs.add_frame(m, bytes);
                self.costs.end(m, begun);
                answer
            }
            Some(_) => Fetched::Answer(Answer::Busy),
            None => Fetched::Lost,
        };
        self.observers = observers;
        answer
    }

    /// Checks that all observers have caught up.
    pub(crate) fn check_observers(&mut self) {
        let last = self.checker.last();
        for (w, observer) in &self.observers.all {
            let status = observer.machine.status(self.now);
            // No voter that it knows can prove what it has deleted, and its user is told to join again.
            let runs = self.machines.values().filter_map(|machine| machine.run.as_ref());
            let is_anchor_deleted = runs
                .filter(|run| can_sign(run) && observer.anchor.voters.contains(&run.shell.me.peer))
                .all(|run| run.shell.log.first_index() > observer.anchor.place.at.index);
            let is_unprovable = status.trouble == Some(Trouble::Unproven) && is_anchor_deleted;
            if status.trouble == Some(Trouble::UnknownVoters) || is_unprovable {
                self.checker.count("observers left behind", 1);
                continue;
            }
            assert_eq!(observer.state.index(), last, "observer {w} lags behind: {status:?}");
        }
        assert_eq!(self.observers.all.len(), self.observers.count);
        self.checker.count("observers checked", self.observers.all.len() as u64);
    }
}

fn apply(state: &mut State, entry: &Entry) -> Vec<(Bytes, synod_core::apply::Outcome)> {
    let kind = EntryKind::from_number(u64::from(entry.kind)).unwrap();
    let data = order::Entry::batch(kind, &entry.data);
    if data.is_empty() {
        return Vec::new();
    }
    let batch = Batch::decode(&data).unwrap();
    let apply = |command: &Bytes| (command.clone(), state.apply(batch.time, command).outcome);
    batch.commands.iter().map(apply).collect()
}
