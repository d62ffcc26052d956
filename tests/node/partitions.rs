//! Tests of agents with partitions.

use crate::group::Group;
use crate::support::has_swi;
use crate::world::{Node, SetOnDrop, World, wait_for};
use serde_json::{Value, json};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// `e(N)` counts for the key `N mod 12`, but only right after `e(N-12)`.
fn program(partitions: u32, modulus: u32) -> String {
    let directive =
        if partitions > 0 { format!(":- agent(partitions({partitions})).") } else { String::new() };
    format!(
        "
:- use_module(library(synod)).
:- replicated([last/2, wrong/1, started/0, result/1]).
:- dynamic(here/1).
{directive}
partition_key(plain(K, _), K).
partition_key(wrapped(f(K), _), K).
partition_key(wrapped(unbound, _), K) :- functor(K, f, 1).
partition_key(activity(job(K), _), K).
partition_key(e(N), K) :- K is N mod {modulus}.
on(start) :- assertz(started), assertz(here(main)).
on(event(_, _, e(N))) :-
    K is N mod 12,
    ( retract(last(K, Before)) -> true ; Before is (N-1) mod 12 - 11 ),
    ( started, N =:= Before+12 -> true ; assertz(wrong(N)) ),
    assertz(last(K, N)).
on(event(_, _, plain(_, Goal))) :- call(Goal).
on(event(_, _, wrapped(_, Goal))) :- call(Goal).
on(activity(job(_), _)) :- here(Mark), assertz(result(Mark)).
is_exact(Sent) :- \\+ wrong(_), findall(N, (last(_, N), N > Sent-12), Ns), length(Ns, 12).
"
    )
}

fn engines(test: &str) -> Vec<&'static str> {
    ["scryer"].into_iter().chain(has_swi(test).then_some("swi")).collect()
}

#[track_caller]
fn hears(world: &World, event: &str, text: &str) {
    let ran = world.run(["broadcast", "--wait", event]);
    assert!(ran.stdout.contains(text) || ran.stderr.contains(text), "{event}: {ran:?}");
}

fn running_on(node: &Node) -> usize {
    let agent = node.agent_if_any("a");
    agent["partitions"]
        .as_array()
        .into_iter()
        .flatten()
        .filter(|it| it["state"] == "running")
        .count()
}

#[test]
fn a_key_has_one_engine_and_users_see_one_agent() {
    for engine in engines("partitions::a_key_has_one_engine_and_users_see_one_agent") {
        let world = World::new();
        let node = world.up(&[]);
        let options = json!({"engine": engine, "letters": "errors"});
        node.run_agent(&world.program("a.pl", &program(3, 12)), "a", options);
        for key in ["7", "\"text\"", "g([a,b], 1.5, [])"] {
            hears(
                &world,
                &format!("plain({key}, (\\+ here(main), asserta(here({key}))))"),
                "handled by a\n",
            );
            hears(&world, &format!("wrapped(f({key}), here({key}))"), "handled by a\n");
        }
        hears(&world, "wrapped(none, here(main))", "handled by a\n");
        hears(&world, "wrapped(unbound, here(main))", "handled by a\n");
        assert!(node.log("a").iter().any(|it| it.contains("gave no key (instantiation_error")));
        hears(
            &world,
            "plain(1, (asserta(here(one)), start_activity(job(1), true, [])))",
            "handled",
        );
        assert_eq!(node.wait_query("a", "result(X)"), ["X = one"]);
        hears(&world, "plain(1, after(1, x))", "use schedule_event/2");
        hears(&world, "plain(2, result(two))", "dead letter of a:");
        hears(&world, "plain(3, (assertz(result(two)), write(said), nl))", "handled");
        let position = node.letters("a")[1]["position"].as_str().unwrap().to_owned();
        world.run_ok(["agent", "letters", "a", "--retry", &position]);
        let agent = node.wait_agent("a", |it| it["lag"] == 0);
        assert_eq!((&agent["letters"], &agent["failed"]), (&json!(1), &json!(2)), "{agent}");
        assert!(node.log("a").contains(&"output said".to_owned()));
        assert_eq!(node.get("/v1/agents").as_array().unwrap().len(), 1);
        node.post("/v1/agents/a/stop", &Value::Null);
        let all = node.agent("a")["partitions"].clone();
        assert!(all.as_array().unwrap().iter().all(|it| it["holder"].is_null()), "{all}");
    }
}

#[test]
fn other_partitions_take_over_what_waits_and_nothing_that_is_handled() {
    let world = World::new();
    let (node, path) = (world.up(&[]), world.program("a.pl", &program(0, 12)));
    node.run_agent(&path, "a", json!({"pause_after": 1}));
    let (mut sent, mut index) = (0, 0);
    for (partitions, modulus) in [(3, 12), (2, 12), (2, 4), (0, 12), (4, 6)] {
        world.program("a.pl", &program(partitions, modulus));
        world.run_ok(["agent", "reload", "a"]);
        assert!(sent == 0 || !node.wait_query("a", &format!("is_exact({sent})")).is_empty());
        // One partition stays behind, and the others go on.
        hears(&world, "plain(1, throw(stop))", "stop");
        node.wait_agent("a", |it| it["state"] == "paused");
        for _ in 0..24 {
            sent += 1;
            index = node.broadcast(&format!("e({sent})"));
        }
        node.wait_agent("a", |it| {
            it["partitions"]
                .as_array()
                .into_iter()
                .flatten()
                .all(|it| (it["lag"] == 0) != (it["state"] == "paused"))
        });
    }
    hears(&world, "plain(1, true)", "a is paused");
    world.run_ok(["agent", "reload", "a"]);
    let goal = format!("is_exact({sent}), findall(x, started, [_])");
    let answer = node.post("/v1/query", &json!({"goal": goal, "min_index": index}));
    assert_eq!(answer["answers"].as_array().unwrap().len(), 1, "{answer}");
    assert!(world.run_ok(["replay", "--agent", &path]).contains(": 127 triggers replayed; 0 of "));
    let trace = world.run(["agent", "trace", "a", &index.to_string()]);
    assert!(trace.stdout.contains("last(0,108)"), "{trace:?}");
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn partitions_spread_over_the_nodes_and_outlast_the_loss_of_one() {
    let mut group = Group::of_three_with("a", &program(6, 12));
    let spread = |group: &Group, each| {
        wait_for("an even spread", || group.running().all(|it| running_on(it.node()) == each))
    };
    spread(&group, 2);
    let mut victim = group.places.remove(0);
    let (over, sent) = (AtomicBool::new(false), AtomicU64::new(0));
    let more = || {
        let enough = sent.load(Ordering::Relaxed) + 50;
        wait_for("events", || sent.load(Ordering::Relaxed) > enough);
    };
    std::thread::scope(|scope| {
        scope.spawn(|| crate::holders::emit(&group, 0, &over, &sent));
        let _over = SetOnDrop(&over);
        more();
        victim.kill();
        spread(&group, 3);
        more();
        victim.start();
        spread(&group, 2);
        more();
    });
    group.places.push(victim);
    for (last, place) in (sent.into_inner() + 1..).zip(&group.places) {
        let index = place.node().broadcast(&format!("e({last})"));
        let answer = place
            .node()
            .post("/v1/query", &json!({"goal": format!("is_exact({last})"), "min_index": index}));
        assert_eq!(answer["answers"].as_array().unwrap().len(), 1, "{answer}");
    }
    group.wait_agree();
}

#[test]
fn what_cannot_have_partitions_is_refused() {
    let world = World::new();
    let node = world.up(&[]);
    for engine in engines("partitions::what_cannot_have_partitions_is_refused") {
        for (options, rest, why) in [
            ("partitions(2)", "", "it has no clause"),
            ("partitions(257)", "partition_key(K, K).", "1 to 256 partitions"),
            ("[partitions(2), each]", "partition_key(K, K).", "cannot be combined with `each`"),
            (
                "partitions(2)",
                ":- replicated(f/2).\npartition_key(E, K) :- f(E, K).",
                "the facts of f/2",
            ),
            ("partitions(2)", ":- dynamic(partition_key/2).", "is dynamic"),
            ("partitions(2)", "partition_key(_, K) :- this_node(K).", "it calls this_node/1"),
        ] {
            let text = format!(":- use_module(library(synod)).\n:- agent({options}).\n{rest}\n");
            let run =
                json!({"program": world.program("a.pl", &text), "options": {"engine": engine}});
            let (status, answer) = node.ask("POST", "/v1/run", &run).unwrap();
            assert!(
                status != 200 && answer.to_string().contains(why),
                "{engine}: {text}: {answer}"
            );
        }
    }
}
