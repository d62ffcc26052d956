//! `new_id/1` on several nodes.

use crate::group::Group;
use crate::world::{Node, World, wait_for};
use serde_json::json;
use std::io::Write;
use std::os::unix::net::UnixStream;

/// Because of `own/1`, its goals run in forks.
const PROGRAM: &str = "
:- use_module(library(synod)).
:- agent(partitions(3)).
:- replicated(got/1).
:- dynamic(own/1).
partition_key(take(N), N).
on(event(_, _, take(N))) :- take(N).
take(N) :- forall(between(1, N, _), ( new_id(Id), assertz(got(Id)) )).
in_fork(N) :- assertz(own(N)), take(N).
distinct(Count) :- findall(Id, ( got(Id), Id > 0, Id < 2^53 ), All), sort(All, Ids), length(Ids, Count).
";

/// Takes 1,111 ids, which are more than one block has.
fn take_ids(node: &Node) {
    node.broadcast("take(1100)");
    node.broadcast("take(3)");
    std::thread::scope(|scope| {
        for goal in ["take(2)", "in_fork(2)", "take(2)", "in_fork(2)"] {
            scope.spawn(move || node.post("/v1/transact", &json!({"goal": goal, "agent": "a"})));
        }
    });
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn no_id_comes_twice_from_any_node_partition_or_fork_or_after_a_crash() {
    let mut group = Group::of_three_with("a", PROGRAM);
    group.running().for_each(|place| take_ids(place.node()));
    group.places[0].kill();
    group.places[0].start();
    let node = group.places[0].node();
    group.places[1].node().wait_query("a", "distinct(3333)");
    node.wait_query("a", "distinct(3333)");
    take_ids(node);
    node.wait_query("a", "distinct(4444), count_facts(got(_), 4444)");

    let world = &group.places[0].world;
    let high = "got(Id), Id > 1000000000";
    assert!(node.query("a", high).is_empty(), "the ids of a member that has joined are small");
    // Each node has the rest of a block, which these may be in.
    let old: String = (10..=24).map(|n| format!("old({}).\n", 1 << n)).collect();
    world.run_ok(["import", &world.program("old.pl", &old)]);
    for place in group.running() {
        wait_for("the import", || place.world.run(["facts", "old/1"]).stdout == old);
        take_ids(place.node());
    }
    node.wait_query(
        "a",
        "distinct(7777), findall(x, (got(Id), Id > 2^25), New), length(New, 3333)",
    );
    assert!(node.query("a", high).is_empty());

    let now = format!("--as-of={}", node.broadcast("nothing"));
    for flag in ["--read-only", &now] {
        let refused = group.places[0].world.run(["query", flag, "new_id(X)"]);
        assert!(refused.code != 0 && refused.stderr.contains("new_id/1"), "{refused:?}");
    }
}

#[test]
fn ids_pass_over_what_an_earlier_release_has_imported() {
    let world = World::new();
    let _node = world.up_with("a", ":- use_module(library(synod)).\n:- replicated(got/1).");
    // Such an import has left its rows and its progress, and has named no file.
    world.run_ok(["transact", "forall(between(10, 17, N), ( Id is 2^N, assertz(got(Id)) ))"]);
    let row = b"\x82\x01\x49\xd8\x27\x66opened";
    let head =
        "POST /v1/import?id=old&count=1 HTTP/1.1\r\nHost: synod\r\nContent-Length: 12\r\n\r\n";
    let mut socket = UnixStream::connect(synod_api::socket_path(&world.data).unwrap()).unwrap();
    socket.write_all(&[head.as_bytes(), row].concat()).unwrap();
    wait_for("the import", || world.run(["facts", "opened/0"]).stdout == "opened.\n");
    world.run_ok(["transact", "new_id(Id), Id >= 2^18"]);
}
