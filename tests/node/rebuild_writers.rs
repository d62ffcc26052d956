//! Tests of swaps while clients write: no acknowledged write is lost, and none follows the rules of the replaced program.

use crate::group::Group;
use crate::world::{Node, SetOnDrop, World, json_lines, wait_for};
use serde_json::json;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};

/// `add` reads nothing, `tally` reads what it writes, and `plan` writes no fact. Its clock and its event are in the log, and
/// so no reason to refuse a swap.
const EXPORTS: [&str; 3] = ["add", "tally", "plan"];

fn program(edition: u64) -> String {
    format!(
        ":- use_module(library(synod)).
:- use_module(library(swi)).
:- agent(record(all)).
:- replicated([added/2, total/1]).
:- exported(add(+n:integer), [writes]).
:- exported(tally(+n:integer), [writes]).
:- exported(plan(+n:integer), [writes]).
add(N) :- assertz(added(N, {edition})).
tally(_) :- ( retract(total(Old)) -> true ; Old = 0 ), New is Old+{edition}, assertz(total(New)).
plan(N) :- get_time(_), schedule_event(after(3600), due(N)), broadcast(due(N)).
on(event(_, _, due(_))).\n"
    )
}

fn call(node: &Node, export: &str, n: u64) -> (u16, serde_json::Value) {
    node.ask("POST", &format!("/v1/rpc/a/{export}"), &json!({ "n": n })).unwrap()
}

/// Swaps and goes back, each time while all exports are called on all nodes.
fn swap_and_go_back(world: &World, nodes: &[&Node]) {
    let (new, calls) = (world.program("new.pl", &program(2)), EXPORTS.map(|_| AtomicU64::new(0)));
    let counts = || calls.each_ref().map(|it| it.load(Relaxed));
    for (command, edition) in [(&["a", &new, "--swap"][..], 2), (&["back", "a"], 1)] {
        let is_over = &AtomicBool::new(false);
        std::thread::scope(|scope| {
            let (_over, before) = (SetOnDrop(is_over), counts());
            for (export, calls) in EXPORTS.iter().zip(&calls) {
                scope.spawn(move || {
                    for node in nodes.iter().cycle().take_while(|_| !is_over.load(Relaxed)) {
                        let (status, answer) = call(node, export, calls.load(Relaxed));
                        assert!(
                            status == 200 || answer["error"]["code"] == "busy",
                            "{status} {answer}"
                        );
                        calls.fetch_add(u64::from(status == 200), Relaxed);
                        // The rebuild needs its share of the processors to catch up.
                        std::thread::sleep(std::time::Duration::from_millis(10));
                    }
                });
            }
            wait_for("the load", || counts().iter().zip(before).all(|(now, then)| *now > then + 3));
            world.run_ok(["rebuild"].iter().chain(command));
        });
        let [added, tallied, planned] = counts();
        let goal =
            format!("count_facts(added(_, _), A), count_facts(added(_, {edition}), B), total(T)");
        let found = world.run_ok(["transact", "--agent", "a", &goal]);
        let right = format!("A = {added}, B = {added}, T = {}", tallied * edition);
        assert!(found.contains(&right), "{command:?}: {found} is not {right}");
        let pending = json_lines(&world.run_ok(["pending", "--json", "--limit", "10000"]));
        assert_eq!(pending.len() as u64, planned, "{command:?}");
    }
}

#[test]
fn calls_go_on_through_a_swap_and_back() {
    let world = World::new();
    swap_and_go_back(&world, &[&world.up_with("a", &program(1))]);
}

#[test]
fn calls_on_other_members_go_on_through_the_swap_of_a_deployment() {
    let group = Group::of_three();
    let [_, one, other] = &group.places[..] else { unreachable!() };
    one.world.run_ok(["deploy", &one.world.program("a.pl", &program(1))]);
    wait_for("both", || {
        [one, other].iter().all(|it| !it.node().agent_if_any("a")["holder"].is_null())
    });
    let holder = if one.node().agent("a")["holder"] == one.name { one } else { other };
    swap_and_go_back(&holder.world, &[one.node(), other.node()]);
}

#[test]
fn a_standby_with_the_replaced_file_writes_nothing() {
    let group = Group::of_three_with("a", &program(1));
    let holder = group.holder("a");
    let (world, standby) = (&group.places[holder].world, group.places[(holder + 1) % 3].node());
    assert_eq!(call(standby, "add", 1).0, 200);
    world.run_ok(["rebuild", "a", &world.program("new.pl", &program(2)), "--swap"]);
    let (status, answer) = call(standby, "add", 2);
    assert!(status != 200 && answer.to_string().contains("update the file"), "{answer}");
    assert_eq!(standby.query("a", "added(N, By)"), ["N = 1, By = 2"]);
    world.run_ok(["rebuild", "back", "a"]);
    assert_eq!(call(standby, "add", 3).0, 200);
}

#[test]
fn a_swap_that_a_crash_has_interrupted_is_given_up_if_the_rebuild_lacks_a_write() {
    let world = World::new();
    let mut node = world.up(&[]);
    node.run_kept(&world.program("a.pl", &program(1)), "a", json!({}));
    let before_the_call = node.broadcast("mark");
    assert_eq!(call(&node, "add", 1).0, 200);
    world.run_ok(["rebuild", "a", &world.program("new.pl", &program(2))]);
    // The file of Synod 0.3 has no index.
    for (reached, edition) in [(Some(before_the_call), 1), (None, 2)] {
        let [agent, rebuild] = ["a", "a.rebuild"].map(|name| {
            let epoch = node.wait_agent(name, |it| it["state"] == "running")["epoch"].take();
            let file = std::fs::read(world.data.join(format!("agents/{name}/agent.json")));
            (serde_json::from_slice::<serde_json::Value>(&file.unwrap()).unwrap(), epoch)
        });
        node.kill();
        let mut begun = json!({"version": 1, "agent": agent, "rebuild": rebuild});
        reached.into_iter().for_each(|index| begun["reached"] = index.into());
        std::fs::write(world.data.join("agents/a.rebuild/exchange.json"), begun.to_string())
            .unwrap();
        node = world.up(&[]);
        node.wait_agent("a", |it| it["state"] == "running");
        assert_eq!(node.query("a", "added(1, By)"), [format!("By = {edition}")]);
    }
}
