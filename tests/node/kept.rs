//! Tests of agents that start with their node, and of when the node is ready.

use crate::world::{Node, World, wait_for};
use serde_json::{Value, json};
use std::path::Path;

/// A program that loads slowly. Several together take longer than one may.
const SLOW: &str = "
:- use_module(library(synod)).
:- use_module(library(between)).
:- initialization((between(1, 500000, N), N =:= 500000)).
";

/// Copies an agent's definition under another name.
fn copy(data: &Path, of: &str, name: &str) {
    let folder = |name: &str| data.join("agents").join(name);
    let text = std::fs::read_to_string(folder(of).join("agent.json")).unwrap();
    let mut definition: Value = serde_json::from_str(&text).unwrap();
    definition["name"] = json!(name);
    std::fs::create_dir_all(folder(name)).unwrap();
    std::fs::write(folder(name).join("agent.json"), definition.to_string()).unwrap();
}

/// Leaves a data folder with eight agents that start with its node. Returns their names.
fn keep_slow_agents(world: &World) -> Vec<String> {
    let program = world.program("slow.pl", SLOW);
    let node = world.up(&[]);
    node.run_kept(&program, "a0", json!({}));
    node.down();
    let names: Vec<String> = (0..8).map(|n| format!("a{n}")).collect();
    names[1..].iter().for_each(|name| copy(&world.data, "a0", name));
    names
}

fn why_not_ready(node: &Node) -> String {
    node.get("/v1/ready")["why"].to_string()
}

#[test]
fn many_agents_start_with_their_node_and_it_is_ready_when_they_run() {
    let world = World::new();
    let names = keep_slow_agents(&world);
    let node = world.up(&[]);
    let shown = node.get("/v1/agents");
    assert_eq!(shown.as_array().unwrap().len(), names.len(), "{shown}");
    assert!(why_not_ready(&node).contains("the agent is starting"));
    for count in 1..=names.len() {
        let runs = |name: &&String| node.agent(name)["state"] == "running";
        wait_for("one more to run", || names.iter().filter(runs).count() >= count);
    }
    assert_eq!(why_not_ready(&node), "null");
    for name in &names {
        let agent = node.agent(name);
        assert_eq!((&agent["state"], &agent["deaths"]), (&json!("running"), &json!(0)), "{agent}");
    }
    node.down();
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn deployed_agents_answer_from_the_first_request_after_a_restart() {
    let world = World::new();
    let node = world.up(&[]);
    // Some have to wait for their turn, unless the machine has many processors.
    let names: Vec<String> = (0..6).map(|n| format!("a{n}")).collect();
    for name in &names {
        world.run_ok(["deploy", &world.program(&format!("{name}.pl"), SLOW)]);
    }
    node.down();
    let node = world.up(&[]);
    let shown = node.get("/v1/agents");
    assert_eq!(shown.as_array().unwrap().len(), names.len(), "{shown}");
    node.post("/v1/agents/a4/stop", &Value::Null);
    world.run_ok(["transact", "--agent", "a5", "true"]);
    wait_for("the others to run", || why_not_ready(&node) == "null");
    let states: Vec<_> = names.iter().map(|name| node.agent(name)["state"].clone()).collect();
    assert_eq!(states, ["running", "running", "running", "running", "stopped", "running"]);
    node.down();
}

#[test]
fn who_is_stopped_while_it_starts_with_its_node_stays_stopped() {
    let world = World::new();
    let names = keep_slow_agents(&world);
    let node = world.up(&[]);
    // Some load their program, and the others wait for their turn.
    std::thread::scope(|scope| {
        for name in &names {
            scope.spawn(|| node.post(&format!("/v1/agents/{}/stop", name.as_str()), &Value::Null));
        }
    });
    node.run_kept(&world.program("last.pl", SLOW), "last", json!({}));
    for name in &names {
        let agent = node.agent(name);
        assert_eq!(agent["state"], "stopped", "{agent}");
        assert!(!world.data.join("agents").join(name).join("agent.json").exists(), "{name}");
    }
    node.down();
}

#[test]
fn a_rebuild_is_accepted_as_soon_as_it_has_started_with_its_node() {
    let world = World::new();
    let node = world.up(&[]);
    node.run_kept(&world.program("old.pl", SLOW), "a", json!({}));
    world.run_ok(["rebuild", "a", &world.program("new.pl", SLOW)]);
    node.down();
    let node = world.up(&[]);
    let told = world.run_ok(["rebuild", "accept", "a", "--yes"]);
    assert!(told.contains("new.pl"), "{told}");
    node.down();
}

#[test]
fn one_that_cannot_be_started_is_tried_again_until_it_can_or_is_stopped() {
    let world = World::new();
    let program = world.program("a.pl", ":- use_module(library(synod)).\n");
    let node = world.up(&[]);
    node.run_kept(&program, "a", json!({}));
    node.run_kept(&program, "b", json!({}));
    node.down();
    let aside = world.path().join("aside.pl");
    std::fs::rename(&program, &aside).unwrap();
    let node = world.up(&[]);
    for name in ["a", "b"] {
        let agent = node.wait_agent(name, |agent| agent["state"] == "failed");
        assert!(agent["why"].as_str().unwrap().contains("a.pl"), "{agent}");
        assert!(why_not_ready(&node).contains(&format!("the agent {name}: ")));
    }
    node.post("/v1/agents/b/stop", &Value::Null);
    std::fs::rename(&aside, &program).unwrap();
    node.wait_agent("a", |agent| agent["state"] == "running");
    assert_eq!(why_not_ready(&node), "null");
    assert_eq!(node.agent("b")["state"], "failed", "it was stopped");
    node.down();
}

#[test]
fn what_is_imported_from_another_agent_is_looked_up_when_it_is_called() {
    let world = World::new();
    let uses = ":- use_module(library(synod)).\n:- use_module(remote(zzz), [item/1]).\nfirst(X) :- item(X).\n";
    let uses = world.program("uses.pl", uses);
    let has = world.program("has.pl", ":- use_module(library(synod)).\nitem(1).\nitem(2).\n");
    let node = world.up(&[]);
    node.run_kept(&uses, "uses", json!({}));
    let ask = || node.ask("POST", "/v1/query", &json!({"goal": "first(X)", "agent": "uses"}));
    let (_, answer) = ask().unwrap();
    assert!(answer["message"].as_str().unwrap().contains("existence_error(agent,zzz)"), "{answer}");
    node.run_kept(&has, "zzz", json!({}));
    assert_eq!(node.query("uses", "first(X)"), ["X = 1", "X = 2"]);
    node.down();
    let node = world.up(&[]);
    wait_for("the node to be ready", || why_not_ready(&node) == "null");
    assert_eq!(node.query("uses", "first(X)"), ["X = 1", "X = 2"]);
    node.down();
}
