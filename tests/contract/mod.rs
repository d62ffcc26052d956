//! Test of what users are promised: generated programs run on real nodes during generated bursts of events and faults.
//! At the end, each agent has handled each committed event exactly once and in order, or has it as a dead letter.
//! One more agent makes schedules and activities of the events. The agents take the two engines in turns.
//!
//! `CONTRACT_SEED` repeats the programs, events and faults. `CONTRACT_SECONDS` sets the duration (28), `CONTRACT_NODES`
//! the number of nodes (3). A long run has rounds, each with new nodes and the next seed.
//!
//! `operator` has the second test: routine operations on a cluster lose nothing.

mod agenda;
mod clients;
mod judge;
mod operator;
mod program;

use crate::nodes::cluster::Cluster;
use crate::nodes::nemesis::Nemesis;
use crate::support;
use crate::world::{POLL_INTERVAL, SetOnDrop};
use clients::{Acknowledged, Client};
use judge::{Agent, At, Event};
use program::{Plan, Program};
use serde_json::{Value, json};
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

const TEST: &str = "contract::each_committed_event_is_handled_once_in_order_or_is_a_letter";
/// The maximal duration of a fault, longer than it takes until a node counts as gone.
const MAX_FAULT_TIME: Duration = Duration::from_secs(6);
/// How long there may be no progress after the last fault. The total time depends on the seed, since an event that
/// kills its engine takes some seconds on a busy machine.
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(100);

/// The longest round. In a longer one, agents have more dead letters than are kept, and logs of gigabytes.
const ROUND_SECONDS: u64 = 120;
/// How many violations are printed at most.
const MAX_SHOWN: usize = 20;

#[test]
fn each_committed_event_is_handled_once_in_order_or_is_a_letter() {
    let count: usize = support::setting("CONTRACT_NODES", 3);
    let seed: u64 = support::setting("CONTRACT_SEED", 1);
    let seconds: u64 = support::setting("CONTRACT_SECONDS", 28);
    for (seed, begin) in (seed..).zip((0..seconds).step_by(ROUND_SECONDS as usize)) {
        round(seed, count, Duration::from_secs(ROUND_SECONDS.min(seconds - begin)));
    }
}

fn round(seed: u64, count: usize, time: Duration) {
    eprintln!("CONTRACT_SEED={seed} CONTRACT_NODES={count} CONTRACT_SECONDS={}", time.as_secs());
    let Some(cluster) = Cluster::new(TEST, "contract", count) else { return };
    let plan = Plan::new(seed, count);
    let has_swi = support::has_swi(TEST);
    let engine = |turn: u64| if has_swi && turn.is_multiple_of(2) { "swi" } else { "scryer" };
    for (turn, Program { name, text, nodes, .. }) in (seed..).zip(&plan.programs) {
        nodes.iter().for_each(|n| start(&cluster, *n, name, text, engine(turn)));
    }
    (0..count).for_each(|n| start(&cluster, n, "agenda", agenda::PROGRAM, engine(seed + 1)));
    let from = cluster.index(0);
    let acknowledged = run_clients(&cluster, seed, time);
    let (mut most, mut until) = (0, Instant::now() + PROGRESS_TIMEOUT);
    // The log's time, by which schedules are owed, advances only with commands.
    drop(cluster.ask(0, "/v1/broadcast", &json!({"term": "tick"})));
    loop {
        let wrong = match collect(&cluster, &plan) {
            Ok((log, agents)) => {
                let events = log.iter().flat_map(Event::all_of);
                let events: Vec<Event> = events.filter(|e| e.at.0 > from).collect();
                let mut wrong = judge::check_acknowledged(&acknowledged, &events);
                wrong.extend(judge::check_handled(&plan, &events, &agents));
                match agenda::check(&log) {
                    Ok(agenda) if wrong.is_empty() => {
                        return eprintln!("{}; {agenda}", judge::summary(&events, &agents));
                    }
                    Ok(_) => {}
                    Err(more) => wrong.extend(more),
                }
                // There may be more to do meanwhile, since handlers emit events, too.
                let done = agents.iter().map(|agent| agent.done.len() + agent.letters.len()).sum();
                if done > most {
                    (most, until) = (done, Instant::now() + PROGRESS_TIMEOUT);
                }
                wrong
            }
            Err(why) => vec![why],
        };
        if Instant::now() > until {
            let (shown, more) = wrong.split_at(wrong.len().min(MAX_SHOWN));
            let states = states(&cluster, &plan);
            panic!(
                "CONTRACT_SEED={seed}:\n{}\nand {} more\n{states}",
                shown.join("\n"),
                more.len()
            );
        }
        std::thread::sleep(POLL_INTERVAL * 40);
    }
}

/// Runs a program on a node.
fn start(cluster: &Cluster, n: usize, name: &str, text: &str, engine: &str) {
    let path = cluster.members[n].world.program(&format!("{name}.pl"), text);
    let options = json!({"max_time_ms": 60_000, "engine": engine});
    let run = json!({"program": path, "name": name, "keep": true, "options": options});
    cluster.ask_ok(n, "/v1/run", &run);
}

/// Runs clients and faults for a time. Returns what the clients know of their events.
fn run_clients(cluster: &Cluster, seed: u64, time: Duration) -> Vec<Acknowledged> {
    let over = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let clients: Vec<_> = (0..cluster.members.len())
            .map(|n| {
                let over = &over;
                scope.spawn(move || Client::new(cluster, n, seed).work(over))
            })
            .collect();
        let is_over = SetOnDrop(&over);
        let mut nemesis = Nemesis::new(cluster, seed, MAX_FAULT_TIME);
        let until = Instant::now() + time;
        while Instant::now() < until {
            eprintln!("{}", nemesis.cause_fault());
        }
        drop(is_over);
        clients.into_iter().flat_map(|client| client.join().unwrap()).collect()
    })
}

/// Returns the commands of the log, and the state of each agent.
fn collect(cluster: &Cluster, plan: &Plan) -> Result<(Vec<Value>, Vec<Agent>), String> {
    let mut agents = Vec::new();
    for program in &plan.programs {
        let letters: Vec<At> =
            program.nodes.iter().flat_map(|n| letters(cluster, *n, &program.name)).collect();
        for name in program.agents(|n| cluster.members[n].name.to_owned()) {
            let facts = |predicate, arity| facts(cluster, program, &name, predicate, arity);
            let rows = solutions(cluster, program, &format!("rows('{name}', I, _)"))?;
            agents.push(Agent {
                done: facts("done", 4)?,
                got: facts("got", 4)?,
                shared: facts("shared", 2)?,
                rows: rows.iter().filter_map(|row| row["I"].as_u64()).collect(),
                letters: letters.clone(),
                name,
            });
        }
    }
    Ok((cluster.log(0), agents))
}

/// Returns the other arguments of each fact whose first one is the agent's name.
fn facts(
    cluster: &Cluster,
    program: &Program,
    agent: &str,
    predicate: &str,
    arity: usize,
) -> Result<Vec<Vec<Value>>, String> {
    let variables: Vec<String> = (2..=arity).map(|n| format!("A{n}")).collect();
    let goal = format!("{predicate}('{agent}', {})", variables.join(", "));
    let arguments = |found: &Value| variables.iter().map(|name| found[name].clone()).collect();
    Ok(solutions(cluster, program, &goal)?.iter().map(arguments).collect())
}

/// Returns the bindings of each answer of a goal. `/v1/facts` gives fewer than a long run has.
fn solutions(cluster: &Cluster, program: &Program, goal: &str) -> Result<Vec<Value>, String> {
    let body = json!({"goal": goal, "agent": program.name});
    let answer = cluster.ask(program.nodes[0], "/v1/query", &body);
    let (status, answer) = answer.map_err(|e| e.to_string())?;
    let answers = answer["answers"].as_array().filter(|_| status == 200);
    let answers = answers.ok_or_else(|| format!("{goal}: {answer}"))?;
    Ok(answers.iter().map(|answer| answer["bindings"].clone()).collect())
}

/// Returns the positions of an agent's dead letters. Each must have a reason.
fn letters(cluster: &Cluster, n: usize, name: &str) -> Vec<At> {
    let path = format!("/v1/agents/{name}/letters");
    let Ok((200, letters)) = cluster.ask(n, &path, &Value::Null) else { return Vec::new() };
    let position = |letter: &Value| {
        assert!(!letter["reason"].as_str().unwrap().is_empty(), "{letter}");
        let (index, place) = letter["position"].as_str().unwrap().split_once('.').unwrap();
        (index.parse().unwrap(), place.parse().unwrap())
    };
    letters.as_array().unwrap().iter().map(position).collect()
}

/// Returns the states of the agents and the ends of their logs, for debugging.
fn states(cluster: &Cluster, plan: &Plan) -> String {
    let mut text = String::new();
    for program in &plan.programs {
        text += &format!("{}: {}\n", program.name, program.text);
        for n in &program.nodes {
            let agents = cluster.ask(*n, "/v1/agents", &Value::Null).map(|(_, agents)| agents);
            let agents = agents.unwrap_or_default();
            let agent = agents.as_array().into_iter().flatten().find(|a| a["name"] == program.name);
            let path = format!("/v1/agents/{}/logs?tail=12", program.name);
            let log = cluster.ask(*n, &path, &Value::Null).map(|(_, log)| log).unwrap_or_default();
            text += &format!("on n{n}: {agent:?}\n");
            for line in log.as_array().into_iter().flatten() {
                text += &format!("  {} {}\n", line["level"], line["text"]);
            }
        }
    }
    text
}
