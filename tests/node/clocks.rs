//! What a clock that was wrong leaves in a log.

use crate::nodes::Cluster;
use crate::nodes::clock::Clocks;
use crate::support::skip;
use crate::world::{Node, World, wait_for};
use serde_json::{Value, json};

#[test]
fn a_log_whose_time_is_ahead_is_warned_of_where_times_are_asked_for() {
    let Some(clocks) = Clocks::new() else { return skip("clocks", "libfaketime is not installed") };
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
        &["log", "show", "--since", "5s ago"],
    ] {
        let ran = world.run(words);
        let said = format!("{}{}", ran.stdout, ran.stderr);
        assert!(said.contains("s ahead of this clock"), "{words:?}: {ran:?}");
    }
    assert!(!world.run(["log", "show"]).stderr.contains("ahead"));
    node.down();
}

#[test]
fn a_leader_whose_clock_is_ahead_takes_the_time_of_the_other_voters() {
    // The clock of its last node is a day ahead.
    let cluster = match Cluster::new("clocks", 3) {
        Ok(cluster) => cluster,
        Err(why) => return skip("clocks", &why),
    };
    cluster.share();
    wait_for("the records of both others", || {
        cluster.ask_ok(2, "/v1/peers/directory", &Value::Null).as_array().unwrap().len() == 2
    });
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
