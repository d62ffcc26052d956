//! Tests that a new agent handles the events that are committed while it starts, and none from before.

use crate::group::{Group, Place, SPACE, ticket};
use crate::support::has_swi;
use crate::world::{Process, World, wait_for};
use serde_json::json;

/// Returns a program that takes a second to load.
fn program(world: &World, directive: &str) -> String {
    let text = format!(
        ":- use_module(library(synod)).
:- replicated(seen/1).
{directive}
:- initialization(sleep(1)).
on(event(_, _, hello(N))) :- assertz(seen(N)), reply(seen(N)).
"
    );
    world.program("p.pl", &text)
}

/// Waits until a node has begun to start the agent.
fn wait_begun(world: &World) {
    wait_for("the start to begin", || world.data.join("agents/p").exists());
}

/// Sends two events without waiting for the agent, which must handle these and no other.
fn greet(world: &World) {
    wait_for("the node to accept an event", || world.run(["broadcast", "hello(1)"]).code == 0);
    assert_eq!(world.run_ok(["broadcast", "--wait", "hello(2)"]), "seen(2)\n");
    assert_eq!(world.run_ok(["facts", "seen(N)"]), "seen(1).\nseen(2).\n");
}

#[test]
fn the_agent_of_a_new_node_handles_the_first_event() {
    for engine in ["scryer", "swi"].into_iter().filter(|it| *it != "swi" || has_swi("first event"))
    {
        let world = World::new();
        let file = program(&world, "");
        // An event of an earlier start is not for the agent.
        let node = world.up(&[]);
        node.broadcast("hello(0)");
        node.down();
        let _run = Process::start(world.command(["run", &file, "--engine", engine]), true);
        greet(&world);
        // Its history begins with those events, too.
        let replayed = world.run_ok(["replay", "--agent", &file, "--engine", engine, "--json"]);
        let summary = crate::world::json_lines(&replayed).pop().unwrap();
        // The third trigger is `start`.
        assert_eq!((&summary["triggers"], &summary["differ"]), (&json!(3), &json!(0)), "{summary}");
        world.run_ok(["rebuild", "p", &file]);
        assert_eq!(world.run_ok(["query", "--agent", "p.rebuild", "seen(N)"]), "N = 1.\nN = 2.\n");
    }
}

#[test]
fn a_query_waits_for_the_agent_of_a_new_node() {
    let world = World::new();
    let _run = Process::start(world.command(["run", &program(&world, "")]), true);
    wait_for("the node to accept an event", || world.run(["broadcast", "hello(1)"]).code == 0);
    assert_eq!(world.run_ok(["query", "seen(N)"]), "N = 1.\n");
}

#[test]
fn each_way_to_start_an_agent_includes_the_events_since_it_began() {
    let partitions = ":- agent(partitions(2)).\npartition_key(hello(_), all).";
    for (verb, directive) in [
        (&["run", "--detach"][..], ""),
        (&["run", "--detach"], partitions),
        (&["deploy"], ""),
        (&["deploy"], partitions),
        (&["deploy", "--engine", "swi"], ":- agent(each)."),
    ] {
        if verb.contains(&"swi") && !has_swi("first events") {
            continue;
        }
        let world = World::new();
        let node = world.up(&[]);
        node.broadcast("hello(0)");
        let file = program(&world, directive);
        let mut start = Process::start(world.command([verb, &[&file]].concat()), true);
        wait_begun(&world);
        greet(&world);
        assert_eq!(start.wait(), 0, "{:?}", start.rest());
    }
}

#[test]
fn an_agent_that_is_placed_or_deployed_on_other_members_misses_no_event() {
    for (verb, loads_on) in [(&["run", "--on", "beta"][..], 1), (&["deploy"], 2)] {
        let group = Group::of_three();
        let (from, loading) = (&group.places[2].world, &group.places[loads_on].world);
        group.places[0].node().broadcast("hello(0)");
        let file = program(from, "");
        let mut start = Process::start(from.command([verb, &[&file]].concat()), true);
        wait_begun(loading);
        greet(from);
        assert_eq!(start.wait(), 0, "{:?}", start.rest());
    }
}

#[test]
fn a_node_that_joins_with_a_new_agent_includes_the_events_since_its_start() {
    let (mut alpha, beta) = (Place::new("alpha"), Place::new("beta"));
    alpha.start().post("/v1/spaces", &json!({ "name": SPACE }));
    let (file, ticket) = (program(&beta.world, ""), ticket(&alpha, json!({})));
    alpha.node().broadcast("hello(0)");
    let mut command = beta.world.command(["run", &file, "--join", &ticket]);
    command.args(beta.flags());
    let mut run = Process::start(command, true);
    wait_for("the node to start", || beta.world.data.exists());
    alpha.node().broadcast("hello(1)");
    run.until("agent p runs");
    assert_eq!(beta.world.run_ok(["query", "seen(N)"]), "N = 1.\n");
}

#[test]
fn replicas_that_start_together_handle_the_first_event_of_their_cluster() {
    let places = ["alpha", "beta", "gamma"].map(Place::new);
    let peers = places.each_ref().map(|it| it.address().replace("/ip4/", "").replace("/tcp/", ":"));
    let start = |place: &Place| {
        let secret = place.world.program("secret", "0123456789abcdef0123456789abcdef");
        let mut command = place.world.command(["run", &program(&place.world, "")]);
        command.args(["--cluster", SPACE, "--cluster-secret", &secret]);
        command.args(&place.flags()[..5]);
        command.args(["--cluster-peer", &peers.join(",")]);
        Process::start(command, true)
    };
    let _runs = places.each_ref().map(start);
    let world = &places[0].world;
    world.form_cluster(SPACE);
    wait_for("the cluster", || world.run(["broadcast", "--space", SPACE, "hello(1)"]).code == 0);
    assert_eq!(world.run_ok(["broadcast", "--wait", "hello(2)"]), "seen(2)\n");
    assert_eq!(world.run_ok(["facts", "seen(N)"]), "seen(1).\nseen(2).\n");
}
