//! What a clock that was wrong leaves in a log.

use crate::group::Place;
use crate::nodes::clock::Clocks;
use crate::nodes::cluster::Cluster;
use crate::world::{Node, World, wait_for};
use serde_json::{Value, json};

#[test]
fn a_log_whose_time_is_ahead_is_warned_of_where_times_are_asked_for() {
    let Some(clocks) = Clocks::new("clocks") else { return };
    let world = World::new();
    clocks.set(world.path(), 365 * 86_400);
    let mut command = world.command(["up"]);
    clocks.give(&mut command, world.path());
    let node = Node::start(command, &world.data);
    node.broadcast("early");
    node.down();
    let node = world.up_with("a", "p.");
    for words in [
        &["status"][..],
        &["query", "p", "--as-of", "1s ago"],
        &["log", "show", "--all", "--since", "5s ago"],
    ] {
        let ran = world.run(words);
        let said = format!("{}{}", ran.stdout, ran.stderr);
        assert!(said.contains("s ahead of this node's clock"), "{words:?}: {ran:?}");
    }
    assert!(!world.run(["log", "show", "--all"]).stderr.contains("ahead"));
    node.down();
}

#[test]
fn tickets_work_in_a_log_whose_time_is_ahead_and_an_operator_sets_it_back() {
    let Some(clocks) = Clocks::new("clocks") else { return };
    let [first, mut second] = ["alpha", "beta"].map(Place::new);
    let world = &first.world;
    clocks.set(world.path(), 365 * 86_400);
    let mut command = world.command(["up"]);
    clocks.give(command.args(first.flags()), world.path());
    let node = Node::start(command, &world.data);
    world.run_ok(["space", "create", "s"]);
    node.broadcast("early");
    clocks.set(world.path(), 0);
    let ticket = |seconds: u64| node.post("/v1/spaces/tickets", &json!({ "seconds": seconds }));
    let [fresh, expired] = [600, 0].map(|it| ticket(it)["ticket"].as_str().unwrap().to_owned());
    second.start();
    assert_ne!(second.join(&expired).0, 200);
    assert_eq!(second.join(&fresh).0, 200);

    world.run_ok(["space", "correct-time", "s"]);
    assert_eq!(node.space("s")["ahead_s"], Value::Null);
    let index = node.broadcast("between");
    node.broadcast("late");
    let place = node.get(&format!("/v1/log/place?space=s&at={index}"));
    let time = synod_api::rfc3339::format(place["micros"].as_u64().unwrap());
    let check_questions = || {
        for (flag, wanted) in [("--until", [true, true, false]), ("--since", [false, true, true])] {
            let log = world.run_ok(["log", "show", "--all", "--space", "s", flag, &time]);
            assert_eq!(["early", "between", "late"].map(|it| log.contains(it)), wanted, "{log}");
        }
    };
    check_questions();
    let export = world.path().join("export").display().to_string();
    world.run_ok(["log", "export", &export, "--space", "s"]);
    world.run_ok(["log", "verify", &export]);
    assert!(world.run(["replay", &export, "--until", &time]).stderr.contains("was set back"));
    node.down();
    check_questions();
}

#[test]
fn a_clock_that_jumps_ahead_leaves_no_time_in_the_log() {
    let Some(clocks) = Clocks::new("clocks") else { return };
    let world = World::new();
    clocks.set(world.path(), 0);
    let mut command = world.command(["up"]);
    clocks.give(&mut command, world.path());
    let node = Node::start(command, &world.data);
    clocks.set(world.path(), 365 * 86_400);
    node.broadcast("tick");
    let status = world.run_ok(["status"]);
    clocks.set(world.path(), 0);
    assert_eq!(node.space("local")["ahead_s"], Value::Null);
    assert!(status.contains("s, and is ignored"), "{status}");
    node.down();
}

#[test]
fn a_leader_whose_clock_is_ahead_takes_the_time_of_the_one_other_voter_that_is_there() {
    // The clock of its last node is a day ahead.
    let Some(cluster) = Cluster::new("clocks", "clocks", 3) else { return };
    cluster.kill(1);
    cluster.ask_ok(0, "/v1/spaces/members/transfer", &json!({"member": "n2"}));
    cluster.ask_ok(2, "/v1/broadcast", &json!({"term": "late"}));
    let space = |n| {
        let status = cluster.ask_ok(n, "/v1/status", &Value::Null);
        status["spaces"]
            .as_array()
            .unwrap()
            .iter()
            .find(|it| it["name"] == "clocks")
            .unwrap()
            .clone()
    };
    assert_eq!(space(2)["role"], "leader");
    let index = cluster.index(2);
    wait_for("the event", || cluster.index(0) >= index);
    assert_eq!(space(0)["ahead_s"], Value::Null);
}
