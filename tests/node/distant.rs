//! A space whose commits are slow, so that transactions are pipelined and batches grow.

use crate::nodes::spaces::share;
use crate::support::cannot_run;
use crate::world::{Node, World, ask, wait_for};
use serde_json::json;
use std::time::Duration;
use synod_bench::{Hosts, delay};

const PROGRAM: &str = ":- use_module(library(synod)).
:- replicated(total/2).
:- exported(one/1).
one(1).
add(Key, Sum) :- catch(( retract(total(Key, Old)) -> true ; Old = 0 ), _, fail), Sum is Old+1, assertz(total(Key, Sum)).
on(event(_, _, add(Key))) :- add(Key, _).
";

#[test]
fn pipelined_transactions_see_all_that_was_acknowledged_and_count_once() {
    let Ok(hosts) = Hosts::create(3) else { return cannot_run("distant", "it needs root") };
    for (from, to) in [(0, 1), (0, 2), (1, 0), (1, 2), (2, 0), (2, 1)] {
        delay::between(&hosts, from, to, Duration::from_millis(15)).unwrap();
    }
    let worlds = [(); 3].map(|()| World::new());
    let nodes = [0, 1, 2].map(|n| {
        let mut up = hosts.command(n, env!("CARGO_BIN_EXE_synod").as_ref());
        up.args(["up", "--no-mdns", "--listen", &delay::address(n)]);
        up.arg("--data").arg(&worlds[n].data);
        Node::start(up, &worlds[n].data)
    });
    share("far", &nodes);
    wait_for("three voters", || nodes[0].space("far")["voters"] == 3);
    for world in &worlds[..2] {
        world.run_ok(["run", "--detach", &world.program("a.pl", PROGRAM)]);
    }
    let folders = worlds.each_ref().map(|it| it.data.clone());
    let transact = |n: usize, goal: &str| {
        ask(&folders[n], "POST", "/v1/transact", &json!({ "goal": goal })).unwrap().1.to_string()
    };
    let expect = |n, goal: &str, text: &str| {
        let told = transact(n, goal);
        assert_eq!(told.matches(text).count(), 1, "{goal}: {told}");
    };
    // A node needs some twenty commits to find them slow.
    std::thread::scope(|scope| {
        for n in 0..8 {
            scope.spawn(move || {
                (1..=10).for_each(|i| expect(n % 2, &format!("add({n}, S)"), &format!("S = {i}")))
            });
        }
    });
    for n in 1..=4 {
        // The second node has not heard of these writes when it is asked.
        expect(0, "add(seen, S)", &format!("S = {n}"));
        expect(1, "total(seen, S)", &format!("S = {n}"));
        expect(0, "add(both, S)", &format!("S = {}", 2 * n - 1));
        expect(1, "add(both, S), write(printed-S)", &format!("printed-{}", 2 * n));
    }
    expect(1, "a::one(Key), add(Key, S)", "S = 11");

    let events = worlds[0].program("events", &"add(events)\n".repeat(1500));
    worlds[0].run_ok(["broadcast", "--lines", &events]);
    nodes[0].wait_query("a", "total(events, 1500)");
    worlds[0].run_ok(["replay", "--agent", &worlds[0].program("a.pl", PROGRAM)]);
}
