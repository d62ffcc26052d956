//! Checks of what agents have done against what their users are promised. It does no I/O.

use super::clients::Acknowledged;
use super::program::{End, Handler, Plan, Program, Step};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The position of an event: the command's index, and the number of the effect.
pub(crate) type At = (u64, u64);

/// An event in the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Event {
    pub(crate) at: At,
    pub(crate) what: What,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum What {
    /// An event of a client, which numbers it.
    Told { kind: u64, id: u64 },
    /// An event that an agent's handler of another event has emitted.
    Child { agent: String, of: At },
}

/// An agent's facts and dead letters.
#[derive(Clone, Debug, Default)]
pub(crate) struct Agent {
    pub(crate) name: String,
    /// `done(Agent, Count, Index, N)`, without the first.
    pub(crate) done: Vec<Vec<Value>>,
    /// `got(Agent, From, Index, N)`, without the first.
    pub(crate) got: Vec<Vec<Value>>,
    /// `shared(Agent, Count)`, without the first.
    pub(crate) shared: Vec<Vec<Value>>,
    /// The index of its event, for each `rows/3`.
    pub(crate) rows: Vec<u64>,
    pub(crate) letters: Vec<At>,
}

impl Event {
    /// Returns the events that a command of the log has emitted.
    pub(crate) fn all_of(command: &Value) -> Vec<Self> {
        if !command["refused"].is_null() || !command["first"].is_null() {
            return Vec::new();
        }
        let index = command["index"].as_u64().unwrap();
        let effects = command["effects"].as_array().into_iter().flatten();
        let emitted = effects.filter(|effect| effect["what"] == "emit");
        emitted
            .filter_map(|effect| {
                let what = What::read(effect["term"].as_str()?)?;
                Some(Self { at: (index, effect["n"].as_u64()?), what })
            })
            .collect()
    }
}

impl What {
    fn read(term: &str) -> Option<Self> {
        let (functor, rest) = term.strip_suffix(')')?.split_once('(')?;
        let args: Vec<&str> = rest.split(',').collect();
        let number = |n: usize| args.get(n)?.parse().ok();
        match functor {
            "e" => Some(Self::Told { kind: number(0)?, id: number(1)? }),
            "child" => {
                let agent = args.first()?.trim_matches('\'').to_owned();
                Some(Self::Child { agent, of: (number(1)?, number(2)?) })
            }
            _ => None,
        }
    }
}

/// Compares the outcomes that clients received with the log.
pub(crate) fn check_acknowledged(acknowledged: &[Acknowledged], events: &[Event]) -> Vec<String> {
    let mut places = BTreeMap::<u64, Vec<u64>>::new();
    for event in events {
        if let What::Told { id, .. } = event.what {
            places.entry(id).or_default().push(event.at.0);
        }
    }
    let mut wrong = Vec::new();
    for Acknowledged { id, index } in acknowledged {
        match (places.get(id).map_or(&[][..], Vec::as_slice), index) {
            ([at], Some(index)) if at == index => {}
            ([], None) => {}
            (at, index) => {
                wrong.push(format!("event {id} was told to be at {index:?}, is at {at:?}"))
            }
        }
    }
    let twice = places.iter().filter(|(_, at)| at.len() > 1);
    wrong.extend(twice.map(|(id, at)| format!("event {id} is in the log at {at:?}")));
    wrong
}

/// Checks each event for each agent.
pub(crate) fn check_handled(plan: &Plan, events: &[Event], agents: &[Agent]) -> Vec<String> {
    let mut wrong = Vec::new();
    let mut children = BTreeSet::new();
    let mut sent = BTreeSet::new();
    for agent in agents {
        let program = program(plan, &agent.name);
        wrong.extend(in_order(agent));
        let done: BTreeSet<At> = places(&agent.done).into_iter().collect();
        let (mut shared, mut rows) = (0, Vec::new());
        for event in events {
            let handler = match &event.what {
                What::Told { kind, .. } => Some(&program.handlers[*kind as usize]),
                What::Child { .. } => None,
            };
            wrong.extend(once(agent, event, handler, &done));
            let Some(handler) = handler.filter(|_| done.contains(&event.at)) else { continue };
            if handler.does(Step::Broadcast) {
                children.insert(What::Child { agent: agent.name.clone(), of: event.at });
            }
            if handler.does(Step::Send) {
                sent.insert((agent.name.clone(), event.at));
            }
            shared += u64::from(handler.does(Step::Share));
            for step in handler.steps.iter().filter(|_| handler.end == End::Well) {
                match step {
                    Step::Sweep => rows.clear(),
                    Step::Rows => rows.extend(vec![event.at.0; handler.rows()]),
                    _ => {}
                }
            }
        }
        let counted = agent.shared.first().and_then(|fact| fact[0].as_u64()).unwrap_or(0);
        if counted != shared {
            wrong.push(format!(
                "{} has shared {counted} times, and should have {shared}",
                agent.name
            ));
        }
        if agent.rows != rows {
            let (there, due) = (agent.rows.len(), rows.len());
            wrong.push(format!("{} has {there} rows, which are not the {due} due", agent.name));
        }
    }
    wrong.extend(emitted_once(events, &children));
    wrong.extend(received_once(agents, &sent));
    wrong
}

fn program<'a>(plan: &'a Plan, agent: &str) -> &'a Program {
    let name = agent.split('@').next().unwrap_or_default();
    plan.programs.iter().find(|program| program.name == name).unwrap()
}

/// Checks that an agent has counted its events from 1, in the order of their positions.
fn in_order(agent: &Agent) -> Vec<String> {
    let mut done: Vec<(u64, At)> = agent
        .done
        .iter()
        .map(|fact| (number(&fact[0]), (number(&fact[1]), number(&fact[2]))))
        .collect();
    done.sort_unstable();
    let name = &agent.name;
    let counts = done.iter().zip(1..).find(|((count, _), due)| count != due);
    let places = done.windows(2).find(|two| two[0].1 >= two[1].1);
    let counts =
        counts.map(|((count, at), due)| format!("{name}: {at:?} is its number {count}, not {due}"));
    let places = places.map(|two| format!("{name} handled {:?} before {:?}", two[0].1, two[1].1));
    counts.into_iter().chain(places).collect()
}

/// Checks that an agent has handled an event as its program says.
fn once(
    agent: &Agent,
    event: &Event,
    handler: Option<&Handler>,
    done: &BTreeSet<At>,
) -> Option<String> {
    let (is_done, is_letter) = (done.contains(&event.at), agent.letters.contains(&event.at));
    let due = handler.map_or(End::Well, |handler| handler.end);
    let is_right = match due {
        End::Well => is_done && !is_letter,
        End::Undone => !is_done,
        End::Letter => !is_done && is_letter,
    };
    let end = match (is_done, is_letter) {
        (true, true) => "handled, and a letter",
        (true, false) => "handled",
        (false, true) => "a letter",
        (false, false) => "neither handled nor a letter",
    };
    let Event { at, what } = event;
    (!is_right).then(|| format!("{}: {what:?} at {at:?} is {end}; due: {due:?}", agent.name))
}

/// Checks that the events that handlers have emitted are in the log once, and no others.
fn emitted_once(events: &[Event], due: &BTreeSet<What>) -> Vec<String> {
    let mut there = BTreeMap::<&What, u64>::new();
    for event in events.iter().filter(|event| matches!(event.what, What::Child { .. })) {
        *there.entry(&event.what).or_default() += 1;
    }
    let missing = due.iter().filter(|what| !there.contains_key(what));
    let missing = missing.map(|what| format!("{what:?} is not in the log"));
    let strange = there.iter().filter(|(what, count)| **count != 1 || !due.contains(**what));
    missing
        .chain(strange.map(|(what, count)| format!("{what:?} is in the log {count} times")))
        .collect()
}

/// Checks that each received message was sent, and was received once.
fn received_once(agents: &[Agent], sent: &BTreeSet<(String, At)>) -> Vec<String> {
    let mut wrong = Vec::new();
    for agent in agents {
        let mut seen = BTreeSet::new();
        for fact in &agent.got {
            let from = fact[0].as_str().unwrap().to_owned();
            let message = (from, (number(&fact[1]), number(&fact[2])));
            if !sent.contains(&message) {
                wrong.push(format!("{} got {message:?}, which nobody sent", agent.name));
            }
            if !seen.insert(message) {
                wrong.push(format!("{} got {fact:?} twice", agent.name));
            }
        }
    }
    wrong
}

fn places(done: &[Vec<Value>]) -> Vec<At> {
    done.iter().map(|fact| (number(&fact[1]), number(&fact[2]))).collect()
}

fn number(value: &Value) -> u64 {
    value.as_u64().unwrap_or_else(|| panic!("{value} is no number"))
}

/// Returns the numbers of events and of what agents have done.
pub(crate) fn summary(events: &[Event], agents: &[Agent]) -> String {
    let mut text = format!("{} events", events.len());
    for Agent { name, done, got, rows, letters, .. } in agents {
        let (done, got, rows, letters) = (done.len(), got.len(), rows.len(), letters.len());
        text +=
            &format!("; {name}: {done} handled, {letters} letters, {got} received, {rows} rows");
    }
    text
}

/// The checks find each kind of violation.
#[test]
fn what_is_broken_is_found() {
    use serde_json::json;
    let plan = Plan::new(1, 1);
    let program = &plan.programs[0];
    let well = (0..).find(|kind| program.handlers[*kind].end == End::Well).unwrap();
    let rows = program.handlers[well].rows();
    let event =
        |index: u64| Event { at: (index, 0), what: What::Told { kind: well as u64, id: index } };
    let due = |of: u64| Event {
        at: (of + 100, 0),
        what: What::Child { agent: program.name.clone(), of: (of, 0) },
    };
    let mut events: Vec<Event> = (1..4).map(event).collect();
    if program.handlers[well].does(Step::Broadcast) {
        events.extend((1..4).map(due));
    }
    let done = |places: &[u64]| -> Vec<Vec<Value>> {
        (1..).zip(places).map(|(count, at)| vec![json!(count), json!(at), json!(0)]).collect()
    };
    let places: Vec<u64> = events.iter().map(|event| event.at.0).collect();
    let swept =
        program.handlers[well].steps.iter().rev().find(|s| matches!(s, Step::Sweep | Step::Rows));
    let left = |at: u64| vec![at; if swept == Some(&Step::Sweep) { 0 } else { rows }];
    let is_swept = program.handlers[well].does(Step::Sweep);
    let good = Agent {
        name: program.name.clone(),
        done: done(&places),
        shared: vec![vec![json!(if program.handlers[well].does(Step::Share) { 3 } else { 0 })]],
        rows: if is_swept { left(3) } else { (1..4).flat_map(left).collect() },
        ..Agent::default()
    };
    let judged = |agent: &Agent| check_handled(&plan, &events, std::slice::from_ref(agent));
    assert_eq!(judged(&good), Vec::<String>::new());
    let broken = [
        Agent { done: done(&places[1..]), ..good.clone() },
        Agent { done: done(&[&places[..], &[3]].concat()), ..good.clone() },
        Agent { done: done(&[&[2, 1], &places[2..]].concat()), ..good.clone() },
        Agent { letters: vec![(2, 0)], ..good.clone() },
        Agent { shared: vec![vec![json!(7)]], ..good.clone() },
        Agent { rows: vec![1, 9], ..good.clone() },
        Agent { got: vec![vec![json!("nobody"), json!(1), json!(0)]], ..good.clone() },
    ];
    for agent in broken {
        assert!(!judged(&agent).is_empty(), "{agent:?}");
    }
    let acknowledged = |id, index| [Acknowledged { id, index }];
    assert!(check_acknowledged(&acknowledged(2, Some(2)), &events).is_empty());
    assert!(check_acknowledged(&acknowledged(9, None), &events).is_empty());
    for (id, index) in [(2, Some(3)), (2, None), (9, Some(9))] {
        assert!(
            !check_acknowledged(&acknowledged(id, index), &events).is_empty(),
            "{id} {index:?}"
        );
    }
}
