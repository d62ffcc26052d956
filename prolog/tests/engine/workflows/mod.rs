//! Compares workflows with a reference model, on generated programs and orders. The test plays the clients, the operator, the
//! clock and the other systems, and lets the agent lag behind its log.
//!
//! `SEEDS=N` sets the number of generated programs, and `SEED` the first one. Each has [`RUNS`] workflows.

mod goals;
mod kept;
mod model;
mod steps;
mod stored;

use super::node::{Node, Options, encoded, is_swi};
use super::oracle::Random;
use super::support::setting;
use goals::{Generator, SIGNALS, Writer};
use kept::{
    a_workflow_parks_at_the_wait_that_closes_a_cycle,
    another_goal_under_a_key_is_refused_unless_it_follows_a_cancellation,
    signals_without_a_workflow_do_not_expire_unseen,
};
use model::{Model, Pending, Signal};
use std::collections::{BTreeMap, VecDeque};
use steps::Outcome;
use stored::{Stored, at};
use synod_core::agenda::{Entry, taken};
use synod_core::apply::Effect;
use synod_core::command::{Command, Op};
use synod_core::level::Level;
use synod_prolog::frame::{Position, Trigger};

crate::tests! {
    generated_workflows_do_as_their_model_does
    a_step_below_the_fourth_level_stores_no_discarded_choice
    another_goal_under_a_key_is_refused_unless_it_follows_a_cancellation
    signals_without_a_workflow_do_not_expire_unseen
    a_workflow_parks_at_the_wait_that_closes_a_cycle
}

const GOALS: usize = 25;
const RUNS: usize = 4 * GOALS;
const ROUNDS: u64 = 40;
/// The clock moves on by more than any delay in each round, so a deadline tells both its goal and its round.
const ROUND_MICROS: u64 = 1_000_000_000;

const HEAD: &str = "
:- use_module(library(synod)).
:- replicated(noted/2).
:- workflow(flow/2).
on(event(_, _, client(Goal))) :- call(Goal).
on(workflow(_, _)).
note(K, N) :- assertz(noted(K, N)).
work(N) :- await_activity(do(N), [], _).
do(_).
take(K, Name, Options) :- await_signal(s(Name, N), Options), note(K, N).
two(1).
two(2).
one(N) :- N > 0.
one(N) :- N < 0.
";

/// What a trigger is to the model.
#[derive(Clone, Copy, Debug)]
enum Event {
    Wake,
    Deadline(u32),
    Result(u32, Option<Outcome>),
}

struct Run {
    model: Model,
    text: String,
    /// What has happened, for the report.
    story: Vec<String>,
    /// The serials of the waits whose ends are in the log, and the round in which each wait was first seen.
    ended: Vec<u32>,
    begun: BTreeMap<u32, u64>,
    /// The idempotency key of each piece of work.
    keys: BTreeMap<(u32, u32), String>,
    /// The first difference, after which the run is left alone.
    fault: Option<(&'static str, String)>,
}

struct World {
    node: Node,
    random: Random,
    runs: Vec<Run>,
    stored: Vec<Stored>,
    log: VecDeque<(usize, Event, Trigger)>,
    /// The index up to which events are in `log`.
    seen: u64,
    /// How many signals were sent to a run that had ended. Each makes a letter.
    late_signals: usize,
}

fn generated_workflows_do_as_their_model_does() {
    let (first, mut faults) = (setting("SEED", 0), BTreeMap::<&str, (usize, String)>::new());
    for seed in first..first + setting("SEEDS", 2) {
        for run in play(seed) {
            let Some((kind, how)) = run.fault else { continue };
            let report = format!("seed {seed}: {how}\n{}\n{}", run.text, run.story.join("\n"));
            let (count, shortest) = faults.entry(kind).or_insert((0, report.clone()));
            *count += 1;
            if report.len() < shortest.len() {
                *shortest = report;
            }
        }
    }
    let told: Vec<_> = faults
        .iter()
        .map(|(kind, (count, report))| format!("== {count} runs: {kind}\n{report}\n"))
        .collect();
    assert!(told.is_empty(), "{}", told.concat());
}

fn a_step_below_the_fourth_level_stores_no_discarded_choice() {
    for (committed_level, has_choice) in [(3, false), (4, true)] {
        let flow = "flow(_, _) :- two(_), await_signal(go, []).";
        let mut node = Node::start(&format!("{HEAD}{flow}"), Options::agent());
        node.state.apply(0, &Command::Raise { level: Level::SUPPORTED, last_id: 0 }.encode());
        for text in ["client(start_workflow(k, flow(1, k)))", "'$workflow'(anna, k, wake)"] {
            let position = Position { committed_level, ..Position::new(node.state.index(), 0, 1) };
            node.handle(vec![Trigger::Event {
                position,
                from: "anna".into(),
                term: encoded(text),
            }]);
        }
        let facts = node.facts("workflow:anna", 3).concat();
        assert_eq!(
            (facts.contains("branch("), facts.contains("$lost")),
            (true, has_choice),
            "{facts}"
        );
    }
}

fn play(seed: u64) -> Vec<Run> {
    let mut random = Random::new(seed);
    let goals: Vec<_> =
        (0..GOALS).map(|_| Generator { random: &mut random, last: 0 }.workflow()).collect();
    let mut writer = Writer { random: &mut random, clauses: Vec::new() };
    let flows: Vec<_> = goals
        .iter()
        .enumerate()
        .map(|(n, it)| format!("flow({n}, K) :- nonvar(K), {}.", writer.text(it)))
        .collect();
    let rules = format!("{HEAD}{}\n{}\n", flows.join("\n"), writer.clauses.join("\n"));
    // On Scryer, every other program runs in the machine alone.
    let options = || Options { evaluates: is_swi() || seed.is_multiple_of(2), ..Options::agent() };
    let mut node =
        Node::start(&format!("{rules}bug :- throw(error(type_error(fixed, bug), _))."), options());
    node.state.apply(0, &Command::Raise { level: Level::SUPPORTED, last_id: 0 }.encode());
    let run = |n: usize| {
        let (story, ended, begun, keys, fault) = Default::default();
        Run {
            model: Model::new(goals[n % GOALS].clone()),
            text: format!("{:?}", goals[n % GOALS]),
            story,
            ended,
            begun,
            keys,
            fault,
        }
    };
    let (stored, deployment) = (stored::read(&node.state, RUNS), 5 + random.below(ROUNDS / 2));
    let mut world = World {
        node,
        random,
        runs: (0..RUNS).map(run).collect(),
        stored,
        log: VecDeque::new(),
        seen: 0,
        late_signals: 0,
    };
    for round in 1..=ROUNDS {
        if round == deployment {
            world.node.reload(&format!("% Other lines.\n{rules}bug."), options());
            world.runs.iter_mut().for_each(|it| it.model.is_fixed = true);
        }
        world.node.time = round * ROUND_MICROS;
        world.act();
        let is_in_time = round == ROUNDS || world.random.below(2) == 0;
        let count = if is_in_time {
            world.log.len()
        } else {
            world.random.below(world.log.len() as u64 + 1) as usize
        };
        world.handle(count);
        world.compare();
    }
    let (late, others): (Vec<_>, Vec<_>) =
        world.node.failures().into_iter().partition(|it| it.starts_with("error(late_signal("));
    assert!(others.is_empty(), "seed {seed}: {others:?}");
    assert_eq!(late.len(), world.late_signals, "seed {seed}");
    world.runs
}

impl World {
    fn position(&self, n: usize) -> Position {
        Position::new(self.node.state.index(), n as u32, self.node.time)
    }

    /// Each workflow gets a transaction of a client, the end of a wait, or both.
    fn act(&mut self) {
        let (mut clients, mut ops) = (Vec::new(), Vec::new());
        for key in (0..RUNS).filter(|key| self.runs[*key].fault.is_none()).collect::<Vec<_>>() {
            ops.extend(self.end_a_wait(key));
            if let Some(goal) = self.client(key) {
                let term = encoded(&format!("client(({goal}))"));
                clients.push(Trigger::Event {
                    position: self.position(key),
                    from: "cli".into(),
                    term,
                });
                self.runs[key].story.push(goal);
            }
        }
        self.node.commit(self.node.state.index(), Vec::new(), ops);
        self.hand_over(clients);
    }

    fn client(&mut self, key: usize) -> Option<String> {
        let (Run { model, story, .. }, random) = (&mut self.runs[key], &mut self.random);
        let signal = Signal {
            name: random.pick(&SIGNALS),
            number: 1000 + story.len() as u32,
            may_start: false,
            is_for_next: false,
        };
        let start = format!("start_workflow({key}, flow({}, {key}))", key % GOALS);
        let send = format!("signal_workflow({key}, s({}, {}))", signal.name, signal.number);
        let command = match (random.below(100), model.status()) {
            (..10, status) => {
                let is_live =
                    |it| ["running", "cancelling", "compensating", "parked"].contains(&it);
                self.late_signals += usize::from(!status.is_none_or(is_live));
                model.signal(signal);
                return Some(send);
            }
            (10..14, _) => {
                let is_signal_first = random.below(2) == 0;
                model.start(Some(signal), is_signal_first);
                return Some(if is_signal_first {
                    format!("{send}, {start}")
                } else {
                    format!("{start}, {send}")
                });
            }
            (14..16, _) | (_, None) => {
                model.start(None, false);
                return Some(start);
            }
            (16..19, _) => "cancel",
            (19, _) => random.pick(&["abort", "drop", "skip"]),
            (20..22, _) | (22..60, Some("parked")) => "resume",
            (60..63, Some("parked")) => "skip",
            _ => return None,
        };
        model.command(command);
        Some(format!("synod:command_workflow({key}, {command})"))
    }

    fn end_a_wait(&mut self, key: usize) -> Option<Op> {
        let (position, run) = (self.position(key), &mut self.runs[key]);
        let open: Vec<_> =
            run.model.pending().into_iter().filter(|it| !run.ended.contains(&it.serial)).collect();
        let Pending { serial, number, piece, is_stopping } =
            *open.get(self.random.below(open.len() as u64 + 1) as usize)?;
        let (in_agenda, Entry { key: term, .. }) = &self.stored[key].pending[&number];
        let term = term.encode().unwrap();
        let (outcome, result) = match self.random.below(8) {
            0 | 1 if is_stopping => (None, "error('$not_begun')"),
            2 => (Some(Outcome::Oops), "error(oops)"),
            _ => (Some(Outcome::Ok(None)), &*format!("ok(do({number}))")),
        };
        self.log.push_back(match piece {
            Some(_) => (
                key,
                Event::Result(serial, outcome),
                Trigger::Activity { position, key: term, result: encoded(result) },
            ),
            None => (
                key,
                Event::Deadline(serial),
                Trigger::Event { position, from: "schedule".into(), term },
            ),
        });
        run.ended.push(serial);
        run.story.push(format!("the end of the wait {number} is logged"));
        Some(Op::Note { note: taken(*in_agenda).encode().unwrap().into() })
    }

    /// Has the agent handle the first triggers of its log.
    fn handle(&mut self, count: usize) {
        let mut triggers = Vec::new();
        for (key, event, trigger) in self.log.drain(..count) {
            let Run { model, story, .. } = &mut self.runs[key];
            story.push(format!("  the agent handles {event:?}"));
            match event {
                Event::Wake => model.wake(),
                Event::Deadline(serial) => model.deadline(serial),
                Event::Result(serial, outcome) => model.result(serial, outcome),
            }
            triggers.push(trigger);
        }
        self.hand_over(triggers);
    }

    /// Also adds the events to the log that the handlers broadcast.
    fn hand_over(&mut self, triggers: Vec<Trigger>) {
        if !triggers.is_empty() {
            self.node.handle(triggers);
        }
        let mut reports = Vec::new();
        for change in self.node.changes_after(self.seen) {
            for (n, effect) in &change.effects {
                let Effect::Emitted { event } = effect else { continue };
                let term = synod_term::Term::decode(event).unwrap();
                let position = Position::new(change.index, *n, change.time);
                let trigger =
                    Trigger::Event { position, from: "anna".into(), term: event.to_vec() };
                if stored::name(at(&term, &[2])) == "late" {
                    reports.push(trigger);
                } else {
                    self.log.push_back((
                        stored::number(at(&term, &[1])) as usize,
                        Event::Wake,
                        trigger,
                    ));
                }
            }
        }
        self.seen = self.node.state.index();
        if !reports.is_empty() {
            self.node.handle(reports);
        }
    }

    fn compare(&mut self) {
        self.stored = stored::read(&self.node.state, RUNS);
        for (run, stored) in
            self.runs.iter_mut().zip(&mut self.stored).filter(|it| it.0.fault.is_none())
        {
            run.fault = run.difference(stored, self.node.time).err();
        }
    }
}

fn same<T: PartialEq + std::fmt::Debug>(
    kind: &'static str,
    wanted: T,
    found: T,
) -> Result<(), (&'static str, String)> {
    if wanted == found {
        Ok(())
    } else {
        Err((kind, format!("the model has {wanted:?}, and the space {found:?}")))
    }
}

impl Run {
    fn difference(&mut self, stored: &mut Stored, now: u64) -> Result<(), (&'static str, String)> {
        let (status, mut untaken) = (self.model.status(), self.model.untaken());
        let kind = if status == Some("parked") { "it is not parked" } else { "another status" };
        same(kind, status, stored.status.as_deref())?;
        same("other writes", &self.model.notes, &stored.notes)?;
        [&mut untaken, &mut stored.untaken].into_iter().for_each(|it| it.sort_unstable());
        same("other untaken signals", &untaken, &stored.untaken)?;
        let mut open: Vec<_> = self
            .model
            .pending()
            .into_iter()
            .filter(|it| !self.ended.contains(&it.serial))
            .collect();
        open.sort_by_key(|it| it.number);
        same(
            "other waits",
            Vec::from_iter(open.iter().map(|it| it.number)),
            Vec::from_iter(stored.pending.keys().copied()),
        )?;
        for it in open {
            let (entry, begun) =
                (&stored.pending[&it.number].1, *self.begun.entry(it.serial).or_insert(now));
            let Some(piece) = it.piece else {
                same(
                    "a deadline does not count from its commit",
                    begun + u64::from(it.number) * 1_000_000,
                    entry.due,
                )?;
                continue;
            };
            let key = format!("{} {} {}", entry.key, entry.work, at(&entry.progress, &[0]));
            same(
                "one piece of work has two keys",
                &*self.keys.entry(piece).or_insert(key.clone()),
                &key,
            )?;
            same(
                "two pieces of work have one key",
                1,
                self.keys.values().filter(|it| **it == key).count(),
            )?;
            same(
                "a stop does not withdraw an activity",
                it.is_stopping,
                stored.withdrawn.contains(at(&entry.key, &[2])),
            )?;
        }
        Ok(())
    }
}
