//! Real troubles show in the metrics. Each raises its own alerts of `examples/monitoring`, and nothing else does.

use crate::group::Group;
use crate::support::has_programs;
use crate::world::{Node, World, wait_for};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

const RULES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/monitoring/rules.yml");
/// The program fails for some events.
const PROGRAM: &str = "
:- use_module(library(synod)).
on(event(_, _, bad)) :- throw(bad).
:- replicated(p/1).
:- invariant(none, p(_)).
on(event(_, _, unwanted)) :- fail.
on(event(_, _, forbidden)) :- assertz(p(1)).
on(event(_, _, good)).
";
/// How many minutes a series has its first value, and when the alerts are looked at.
const MINUTES: (usize, usize) = (14, 21);
const SYNC: &str = "synod_space_member_sync_seconds{";

type Samples = BTreeMap<String, String>;
/// What is done with the metrics before and after a trouble, and the alerts that it should raise.
type Expect = fn(&World, &Samples, &Samples, &[&str]);

/// Returns the samples of a node's metrics.
fn metrics(world: &World) -> Samples {
    let answer = world.metrics();
    let (_, text) = answer.split_once("\r\n\r\n").unwrap();
    let samples = text.lines().filter(|line| !line.starts_with('#'));
    // A busy machine has a slow disk, which is not the trouble that a test has caused.
    let steady = |(name, value): (&str, &str)| {
        (name.into(), if name.starts_with(SYNC) { "0.001" } else { value }.into())
    };
    samples.filter_map(|line| line.rsplit_once(' ')).map(steady).collect()
}

/// Checks which alerts fire if a node's metrics go from one state to another.
fn check_alerts(world: &World, before: &Samples, after: &Samples, wanted: &[&str]) {
    let (first, last) = MINUTES;
    let series = after.iter().map(|(name, value)| {
        let begin = before
            .get(name)
            .map_or_else(|| format!("_x{first}"), |value| format!("{value}+0x{}", first - 1));
        json!({ "series": name, "values": format!("{begin} {value}+0x{last}") })
    });
    let wanted: BTreeSet<&str> = wanted.iter().copied().collect();
    let samples = wanted
        .iter()
        .map(|alert| json!({ "labels": format!("{{alertname=\"{alert}\"}}"), "value": 1 }));
    let test = json!({
        "rule_files": [RULES],
        "evaluation_interval": "1m",
        "tests": [{
            "interval": "1m",
            "input_series": series.collect::<Vec<Value>>(),
            "promql_expr_test": [{
                "expr": "max by (alertname) (ALERTS{alertstate=\"firing\"})",
                "eval_time": format!("{last}m"),
                "exp_samples": samples.collect::<Vec<Value>>(),
            }],
        }],
    });
    // JSON is YAML, too.
    let path = world.path().join("alerts.yml");
    std::fs::write(&path, test.to_string()).unwrap();
    let ran = Command::new("promtool").args(["test", "rules"]).arg(&path).output().unwrap();
    let text = String::from_utf8_lossy(&ran.stdout) + String::from_utf8_lossy(&ran.stderr);
    assert!(ran.status.success(), "{wanted:?}: {text}");
}

#[test]
#[ignore = "needs Prometheus; tests/long/stock runs it"]
fn each_trouble_raises_its_alerts_and_no_other() {
    if has_programs("monitoring::each_trouble_raises_its_alerts_and_no_other", &["promtool"]) {
        for trouble in [agent_and_disk, standby_and_lost_writes, another_member, missing_voters] {
            trouble(check_alerts);
        }
    }
}

#[test]
fn the_trouble_of_an_agent_and_of_a_disk_is_told() {
    agent_and_disk(|_, _, _, _| ());
}

fn agent_and_disk(expect: Expect) {
    let world = World::new();
    let node = world.up(&[]);
    let path = world.program("a.pl", PROGRAM);
    node.run_kept(&path, "a", json!({}));
    let handled = |node: &Node, count: u64| {
        node.wait_agent("a", |agent| agent["handled"].as_u64() >= Some(count) && agent["lag"] == 0);
    };
    node.broadcast("good");
    handled(&node, 1);
    let healthy = metrics(&world);
    expect(&world, &healthy, &healthy, &[]);
    node.broadcast("bad");
    handled(&node, 2);
    let with_letter = metrics(&world);
    expect(&world, &with_letter, &with_letter, &["SynodAgentLetters"]);
    let strict = world.run(["status", "--ready", "--strict"]);
    assert!(strict.code == 1 && strict.stderr.contains("1 dead letters"), "{strict:?}");
    world.run_ok(["agent", "letters", "a", "--drop", "--all"]);
    node.broadcast("unwanted");
    assert_eq!(world.run(["broadcast", "--wait", "forbidden"]).code, 1);
    handled(&node, 4);
    expect(&world, &healthy, &metrics(&world), &["SynodAgentSkipsEvents"]);
    assert_eq!(world.run(["status", "--ready"]).code, 0);
    let strict = world.run(["status", "--ready", "--strict"]);
    assert!(strict.code == 1 && strict.stderr.contains(": 1 events were skipped"), "{strict:?}");
    world.run_ok(["agent", "stop", "a"]);
    let stopped = metrics(&world);
    expect(&world, &stopped, &stopped, &["SynodAgentDown"]);
    // One that keeps errors pauses, and has letters.
    node.run_agent(&path, "a", json!({ "letters": "errors", "pause_after": 2 }));
    node.broadcast("bad");
    node.broadcast("bad");
    node.wait_agent("a", |agent| agent["state"] == "paused");
    let paused = metrics(&world);
    expect(&world, &paused, &paused, &["SynodAgentPaused", "SynodAgentLetters"]);
    node.down();
    let node = world.up(&["--min-free", "1000TiB"]);
    wait_for("a refusal of writes", || {
        metrics(&world).get("synod_space_read_only{space=\"local\"}").is_some_and(|on| on == "1")
    });
    let full = metrics(&world);
    expect(&world, &full, &full, &["SynodReadOnly", "SynodDiskFull"]);
    drop(node);
}

#[test]
fn a_standby_is_no_trouble_and_lost_writes_are() {
    standby_and_lost_writes(|_, _, _, _| ());
}

fn standby_and_lost_writes(expect: Expect) {
    let group = Group::of_three_with("a", PROGRAM);
    assert_eq!(group.places[0].try_broadcast("good").0, 200);
    group.wait_agree();
    let agent = |place: &crate::group::Place| place.node().get("/v1/status")["agents"][0].clone();
    let standby = group.places.iter().find(|place| agent(place)["state"] == "standby").unwrap();
    assert_eq!(agent(standby)["lag_seconds"], 0.0);
    let all = metrics(&standby.world);
    expect(&standby.world, &all, &all, &[]);
    std::fs::write(standby.world.data.join("spaces/shared/lost-end"), "index 7").unwrap();
    expect(&standby.world, &all, &metrics(&standby.world), &["SynodDataLoss"]);
}

#[test]
fn the_trouble_of_another_member_is_told() {
    another_member(|_, _, _, _| ());
}

fn another_member(expect: Expect) {
    let mut group = Group::of_three();
    let [first, second, ..] = &mut group.places[..] else { unreachable!() };
    let path = second.world.program("a.pl", PROGRAM);
    second.node().post("/v1/run", &json!({"program": path, "space": "shared"}));
    let world = &first.world;
    let has = |series: &str, value: &str| {
        metrics(world).iter().any(|(name, it)| name.starts_with(series) && it == value)
    };
    wait_for("the agent, and a measure of the disk", || {
        first.try_broadcast("good");
        has("synod_space_agent_up{", "1") && has(SYNC, "0.001")
    });
    // The series are real. Such values would take a bad disk, and a long wait.
    for (series, value, alert) in [
        (SYNC, "0.25", "SynodSlowDisk"),
        ("synod_space_agent_stalled_seconds{", "20", "SynodAgentStalled"),
    ] {
        let mut all = metrics(world);
        *all.iter_mut().find(|(name, _)| name.starts_with(series)).unwrap().1 = value.into();
        expect(world, &all, &all, &[alert]);
    }
    second.kill();
    wait_for("the loss of the agent", || {
        has("synod_space_agent_up{", "0")
            && has("synod_space_voters_reachable{", "2")
            && first.try_broadcast("good").0 == 200
    });
    let all = metrics(world);
    expect(world, &all, &all, &["SynodAgentNowhere", "SynodMemberMissing", "SynodVoterMissing"]);
}

#[test]
fn missing_voters_are_told() {
    missing_voters(|_, _, _, _| ());
}

fn missing_voters(expect: Expect) {
    let mut group = Group::of_three();
    let leads = |place: &crate::group::Place| {
        place.members()["members"]
            .as_array()
            .unwrap()
            .iter()
            .any(|member| member["is_leader"] == true && member["is_here"] == true)
    };
    let mut leader = None;
    wait_for("a leader", || {
        leader = group.places.iter().position(leads);
        leader.is_some()
    });
    let leader = leader.unwrap();
    let others: Vec<usize> = (0..3).filter(|n| *n != leader).collect();
    let value = |group: &Group, name: &str| -> Option<f64> {
        let all = metrics(&group.places[leader].world);
        all.get(&format!("synod_space_{name}{{space=\"shared\"}}"))?.parse().ok()
    };
    let all = metrics(&group.places[leader].world);
    assert!(all.keys().any(|name| name.starts_with("synod_space_member_lag_entries{")), "{all:?}");
    expect(&group.places[leader].world, &all, &all, &[]);
    group.places[others[0]].kill();
    wait_for("the loss of one", || value(&group, "voters_reachable") == Some(2.0));
    let all = metrics(&group.places[leader].world);
    expect(&group.places[leader].world, &all, &all, &["SynodVoterMissing", "SynodMemberMissing"]);
    group.places[others[1]].kill();
    wait_for("the loss of the leader", || value(&group, "leader_known") == Some(0.0));
    let all = metrics(&group.places[leader].world);
    let wanted = ["SynodNoLeader", "SynodVoterMissing", "SynodMemberMissing"];
    expect(&group.places[leader].world, &all, &all, &wanted);
}
