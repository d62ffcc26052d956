//! Tests of the space that requests without one are for, while spaces come and go.

use crate::disk::FACTS;
use crate::group::{Place, ticket};
use crate::world::{Node, World};
use serde_json::json;

/// Checks where an event without a space goes, and what clients are told.
fn assert_default(node: &Node, space: &str) {
    let index = node.broadcast("p(1)");
    assert_eq!(node.space(space)["index"], index, "{space}");
    assert_eq!(node.space(space)["default"], true, "{space}");
}

#[test]
fn the_default_stays_until_another_is_chosen() {
    let world = World::on_loopback();
    let node = world.up(&[]);
    world.run_ok(["space", "create", "bank"]);
    node.broadcast("in_bank");
    let ran = world.run(["space", "create", "staging"]);
    assert_default(&node, "bank");
    assert!(ran.stderr.contains("the default space stays bank"), "{ran:?}");
    node.down();
    assert!(world.run_ok(["log", "show"]).contains("in_bank"));
    let (file, restored) = (world.path().join("all.synod"), World::on_loopback());
    world.run_ok(["backup", file.to_str().unwrap()]);
    restored.run_ok(["restore", file.to_str().unwrap()]);
    assert!(restored.run_ok(["log", "show"]).contains("in_bank"));
    let node = world.up(&[]);
    assert_default(&node, "bank");
    world.run_ok(["space", "leave", "bank"]);
    let (status, why) = node.ask("POST", "/v1/broadcast", &json!({"term": "x"})).unwrap();
    assert!(status == 404 && why.to_string().contains("synod space default"), "{why}");
    assert_eq!(world.run(["broadcast", "x"]).code, 2);
    assert_eq!(world.run_ok(["space", "default", "staging"]), "staging\n");
    assert_default(&node, "staging");
}

#[test]
fn local_stays_the_default_of_its_agents() {
    let mut other = Place::new("other");
    other.start().post("/v1/spaces", &json!({"name": "shared"}));
    let ticket = ticket(&other, json!({}));
    for observe in [true, false] {
        let world = World::on_loopback();
        let node = world.up_with("a", FACTS);
        node.post("/v1/spaces/join", &json!({"ticket": ticket, "observe": observe}));
        world.run_ok(["broadcast", "p(1)"]);
        node.wait_query("a", "p(1)");
        assert_eq!(node.get("/v1/spaces/members")["space"], "shared");
    }
}

#[test]
fn a_first_space_says_that_facts_stay_behind_in_local() {
    let world = World::on_loopback();
    let _node = world.up_with("a", ":- use_module(library(synod)).\n:- replicated(f/1).\n");
    world.run_ok(["transact", "assertz(f(1))"]);
    world.run_ok(["agent", "stop", "a"]);
    let ran = world.run(["space", "create", "s"]);
    assert!(ran.code == 0 && ran.stderr.contains("the default space is now s"), "{ran:?}");
}

#[test]
fn an_agent_of_a_space_that_was_left_says_so() {
    let world = World::on_loopback();
    let _node = world.up(&[]);
    world.run_ok(["space", "create", "s"]);
    world.run_ok(["run", &world.program("a.pl", ":- use_module(library(synod)).\n"), "--detach"]);
    world.run_ok(["space", "leave", "s"]);
    for words in [["agent", "letters", "a"], ["rebuild", "diff", "a"], ["rebuild", "drop", "a"]] {
        let ran = world.run(words);
        assert!(ran.stderr.contains("has left or closed the space s"), "{ran:?}");
    }
}
