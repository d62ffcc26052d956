//! Random logs of an agent with partitions, calls, imports and letters, whose writer notes the order of the runs.

use super::*;
use crate::partitions::Router;
use bytes::Bytes;
use std::sync::Arc;
use synod_api::json::text_of;
use synod_core::apply::{Change, Effect, Outcome, State};
use synod_core::command::{
    Claim, Command, Layout, Letter, Mode, Op, Origin, Record, Transaction, partition_name,
};
use synod_core::kb::{End, Indicator, Position};
use synod_core::level::Level;
use synod_core::runs::{Input, RunNote, Work};
use synod_engine_api::frame::Trigger;
use synod_engine_api::invariant::Source;
use synod_term::Term;
use synod_term::text::{Dialect, read};

fn term(text: &str) -> Term {
    read(text, Dialect::Swi).unwrap()
}

fn encoded(text: &str) -> Bytes {
    term(text).encode().unwrap().into()
}

fn add(fact: &str) -> Op {
    Op::Assert { end: End::Last, fact: encoded(fact) }
}

fn call(input: Input, is_entangled: bool) -> Op {
    let (work, caller) = (Work::Call(Indicator::new("add", 1)), term("user(ada)"));
    let run = RunNote {
        agent: "a".into(),
        work,
        is_entangled,
        caller,
        is_acted: false,
        input,
        taken: Term::EMPTY,
    };
    Op::Note { note: run.note().encode().unwrap().into() }
}

#[derive(Default)]
struct Log {
    state: State,
    commands: Vec<Bytes>,
    changes: Vec<Change>,
    sent: u64,
    /// What a rebuild is to repeat, in order.
    runs: Vec<String>,
}

impl Log {
    fn new() -> Self {
        let mut log = Self::default();
        log.commit(&Command::OpenSession { label: "cli".into(), nonce: [0; 16] });
        log.commit(&Command::Raise { level: Level::THIRD, last_id: 0 });
        log.write(vec![add("item(early)")]);
        log.runs.push("item(early)".into());
        log.claim(0);
        log
    }

    fn commit(&mut self, command: &Command) {
        self.commands.push(command.encode());
        let applied = self.state.apply(0, &command.encode());
        assert_eq!(applied.outcome, Outcome::Committed(applied.index), "{command:?}");
        self.changes.extend(applied.change);
    }

    fn write(&mut self, ops: Vec<Op>) {
        self.sent += 1;
        let origin = Origin::Session { id: 1, seq: self.sent, acked: self.sent - 1 };
        self.commit(&Command::Transact(Transaction::new(origin, 0, Vec::new(), ops)));
    }

    fn claim(&mut self, count: u32) {
        let clause = term("partition_key(e(K), K)");
        let rule = Source { clauses: vec![&clause], ..Source::default() }.key_rule().unwrap();
        let mut layout = (count > 0).then(|| Layout { count, rule: rule.into(), files: [0; 32] });
        for agent in (0..=count).map(|n| partition_name("a", n)) {
            self.commit(&Command::Claim(Claim {
                after: self.state.agents().get(&agent).map_or(0, |it| it.epoch),
                agent,
                node: "n".into(),
                program: [0; 32],
                mode: Mode::One,
                declared: Vec::new(),
                layout: layout.take().unwrap_or_default(),
            }));
        }
    }

    /// Has a partition handle some of its events, or with 0 make a letter of one.
    fn handle(&mut self, partition: u32, most: usize) {
        let (name, router) = (partition_name("a", partition), Router::of(&self.state, "a"));
        let Some(known) = self.state.agents().get(&name) else { return };
        let (epoch, seq, from) = (known.epoch, known.next_seq(), known.cursor);
        let effects = self.changes.iter().flat_map(|it| it.effects.iter().map(move |of| (it, of)));
        let own = effects.filter_map(|(change, (n, effect))| {
            let Effect::Emitted { event } = effect else { return None };
            let to = Position { index: change.index, n: n + 1 };
            let is_own = to > from && router.route(change, *n, effect) == Some(partition);
            is_own.then(|| (to, text_of(event)))
        });
        let own: Vec<_> = own.take(most.max(1)).collect();
        let Some((to, last)) = own.last().cloned() else { return };
        self.runs.extend(own.into_iter().map(|it| it.1));
        self.commit(&if most == 0 {
            let (event, reason) = (encoded(&format!("event(at,cli,{last})")), last);
            Command::Letter(Letter { agent: name, epoch, seq, from, to, event, reason, time: None })
        } else {
            let record = Record::default();
            let origin = Origin::Agent { name, epoch, seq, from, to, record, letter: None };
            Command::Transact(Transaction::new(origin, 0, Vec::new(), Vec::new()))
        });
    }

    fn retry(&mut self) {
        let known = self.state.agents()["a"].clone();
        let Some((at, it)) = known.letters.first_key_value() else { return };
        self.runs.retain(|run| *run != it.reason);
        self.runs.push(text_of(&it.event));
        let origin = Origin::Agent {
            name: "a".into(),
            epoch: known.epoch,
            seq: known.next_seq(),
            from: known.cursor,
            to: known.cursor,
            record: Record { triggers: vec![it.event.clone()], sent: Vec::new() },
            letter: Some(*at),
        };
        self.commit(&Command::Transact(Transaction::new(origin, 0, Vec::new(), Vec::new())));
    }

    fn random(seed: u8) -> Self {
        let mut log = Self::new();
        for n in 0..60 {
            let [kind, partition, most, ..] = *blake3::hash(&[seed, n]).as_bytes();
            let (fact, goal) = (format!("item({n})"), format!("add({n})"));
            match kind % 16 {
                0..4 => {
                    let events = (0..=most % 4).map(|k| encoded(&format!("e({n}-{k})")));
                    log.write(events.map(|event| Op::Emit { event }).collect());
                }
                4 | 5 => {
                    let recorded = call(Input::Recorded(term(&goal)), false);
                    log.write(vec![
                        add("item(x)"),
                        recorded,
                        add(&fact),
                        call(Input::Secret, false),
                    ]);
                    log.runs.extend([goal, fact]);
                }
                6 => log.claim((partition % 3).into()),
                7 => log.retry(),
                _ => log.handle((partition % 3).into(), (most % 4).into()),
            }
        }
        log
    }

    /// Returns the steps of a rebuild, which reads no more of the log than it has to.
    fn steps(&self, from: Option<Progress>) -> Vec<(Trigger, Step)> {
        let (mut survey, mut state) = (Survey::default(), State::default());
        for (index, command) in (1..).zip(&self.commands) {
            survey.add("a", index, &Command::decode(command).unwrap());
        }
        let first = survey.beginning(survey.handled_from.unwrap());
        let from = from.unwrap_or(Progress { next: Position::default(), ..first });
        let (earlier, rest) = self.commands.split_at(Course::base(&from) as usize);
        earlier.iter().for_each(|command| drop(state.apply(0, command)));
        let scope = Scope { predicates: [Indicator::new("item", 1)].into(), ..Scope::default() };
        let mut course = Course::new(History::new("a", state, None), Arc::new(survey), scope, from);
        rest.iter().flat_map(|command| course.apply(0, command)).collect()
    }
}

fn texts(steps: &[(Trigger, Step)]) -> Vec<String> {
    let text = |(trigger, _): &(Trigger, Step)| match trigger {
        Trigger::Event { term, .. }
        | Trigger::PastHandler { term, .. }
        | Trigger::PastCall { goal: term, .. } => text_of(term),
        Trigger::PastWrites { writes, .. } => writes.iter().map(|it| text_of(&it.fact)).collect(),
        other => panic!("{other:?}"),
    };
    steps.iter().map(text).collect()
}

#[test]
fn a_rebuild_takes_each_run_once_in_the_order_of_the_commits_wherever_it_is_restarted() {
    for seed in 0..40 {
        let log = Log::random(seed);
        let steps = log.steps(None);
        assert_eq!(texts(&steps), log.runs, "seed {seed}");
        for (n, (_, step)) in steps.iter().enumerate() {
            let rest = log.steps(Some(step.progress));
            assert_eq!(texts(&rest), log.runs[n + 1..], "seed {seed}, after step {n}");
            let mut events = rest.iter().filter_map(|(trigger, _)| event_of(trigger));
            assert!(events.all(|at| at >= step.cursor), "seed {seed}, after step {n}");
        }
    }
}

#[test]
fn a_call_whose_writes_cannot_be_told_from_those_of_another_goal_is_counted() {
    let mut log = Log::new();
    let recorded = call(Input::Recorded(term("add(1)")), false);
    log.write(vec![add("item(1)"), recorded, add("item(2)"), call(Input::Secret, true)]);
    let steps = log.steps(None);
    assert_eq!(texts(&steps), ["item(early)", "item(1)item(2)"]);
    let reasons: Vec<_> = steps[1].1.reasons.iter().map(|it| it.0).collect();
    assert_eq!(reasons, [Reason::Entangled, Reason::Secret]);
}

#[test]
fn the_newest_progress_is_the_stored_one() {
    let (mut log, mut tally) = (Log::random(1), Tally::default());
    for (_, step) in log.steps(None) {
        step.reasons.into_iter().for_each(|(why, names)| tally.add(why, names, step.at.index));
        log.write(Vec::from_iter(step.progress.note("a", &tally)));
        assert_eq!(Progress::of(&log.state, "a"), Some((step.progress, tally.clone())));
    }
}
