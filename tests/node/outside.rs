//! Tests of `once_outside/2`: whatever happens to a handler, the other system is called once. Here it is a file to which
//! each call adds a line.

use crate::world::{Node, World, wait_for};
use serde_json::{Value, json};
use std::path::Path;

fn shop(file: &Path, by: &str, then: &str) -> String {
    format!(
        ":- use_module(library(synod)).
:- replicated(paid/2).
on(event(Position, _, pay(N))) :-
    once_outside(pay(Position), charge(N, Receipt)),
    {then},
    assertz(paid(N, Receipt)).
charge(N, {by}(N)) :-
    open('{}', append, File), write(File, N), nl(File), close(File).",
        file.display()
    )
}

fn paid(node: &Node, agent: &str, n: u64) -> Vec<String> {
    node.wait_query(agent, &format!("paid({n}, By)"))
}

#[test]
fn a_call_outside_is_done_once_whatever_becomes_of_its_handler() {
    let world = World::new();
    let node = world.up(&[]);
    let folder = world.path().join("bank");
    std::fs::create_dir(&folder).unwrap();
    let file = folder.join("payments");
    let payments = || std::fs::read_to_string(&file).unwrap();
    let deadly = shop(&file, "first", "( N =:= 2 -> halt(1) ; true )");
    let program = world.program("shop.pl", &deadly);
    node.run_kept(&program, "shop", json!({"allow_write": [folder]}));
    node.broadcast("pay(1)");
    assert_eq!(paid(&node, "shop", 1), ["By = first(1)"]);
    // A replay calls nobody, and comes to the same.
    wait_for("the shop to be idle", || node.agent("shop")["lag"] == 0);
    let replayed = world.run(["replay", "--agent", &program]);
    assert!(replayed.stdout.ends_with("; 0 would have been another\n"), "{replayed:?}");
    assert_eq!(payments(), "1\n");
    // A goal that may only read could not keep the answer, and calls nobody.
    let live = world.run(["query", "--live", "once_outside(other, charge(9, _))"]);
    assert!(live.code == 2 && live.stderr.contains("read_only"), "{live:?}");
    assert_eq!(payments(), "1\n");
    // The engine dies after the call, each time.
    node.broadcast("pay(2)");
    node.wait_agent("shop", |agent| agent["letters"] == 1);
    node.broadcast("pay(3)");
    paid(&node, "shop", 3);
    assert_eq!(payments(), "1\n2\n3\n");
    // What was paid stays paid, by whom it was.
    world.program("shop.pl", &shop(&file, "second", "true"));
    node.post("/v1/agents/shop/restart", &Value::Null);
    node.post("/v1/agents/shop/letters/retry", &json!({"all": true}));
    assert_eq!(paid(&node, "shop", 2), ["By = first(2)"]);
    node.broadcast("pay(4)");
    assert_eq!(paid(&node, "shop", 4), ["By = second(4)"]);
    // A rebuild gets the answers from before, and those that the agent gets meanwhile.
    let new = world.program("new_shop.pl", &shop(&file, "third", "true"));
    let rebuilt = world.run(["rebuild", "shop", &new]);
    assert_eq!(rebuilt.code, 0, "{rebuilt:?}");
    node.broadcast("pay(5)");
    assert_eq!(paid(&node, "shop.rebuild", 5), ["By = second(5)"]);
    assert_eq!(paid(&node, "shop.rebuild", 2), ["By = first(2)"]);
    assert_eq!(world.run(["rebuild", "accept", "shop"]).code, 0);
    node.broadcast("pay(6)");
    assert_eq!(paid(&node, "shop", 6), ["By = third(6)"]);
    assert_eq!(node.query("shop", "paid(N, _)").len(), 6);
    assert_eq!(payments(), "1\n2\n3\n4\n5\n6\n");
    node.down();
}

#[test]
fn a_rebuild_takes_the_place_of_a_busy_agent_and_makes_no_call_that_was_given_up() {
    let world = World::new();
    let node = world.up(&[]);
    let folder = world.path().join("bank");
    std::fs::create_dir(&folder).unwrap();
    let file = folder.join("payments");
    let version = |by: &str| shop(&file, by, "true") + "\n:- agent(letters(errors)).\n";
    let refusing = version("first").replace("    open(", "    N > 0, open(");
    node.run_kept(&world.program("shop.pl", &refusing), "shop", json!({"allow_write": [folder]}));
    node.broadcast("pay(0)");
    node.wait_agent("shop", |agent| agent["letters"] == 1);
    world.run_ok(["agent", "letters", "shop", "--drop", "--all"]);
    world.run_ok(["rebuild", "shop", &world.program("new_shop.pl", &version("second"))]);
    let mut count = 0;
    std::thread::scope(|scope| {
        let accepted = scope.spawn(|| world.run_ok(["rebuild", "accept", "shop"]));
        while count < 100 && !accepted.is_finished() {
            count += 1;
            node.broadcast(&format!("pay({count})"));
        }
    });
    assert_eq!(node.letters("shop"), [] as [Value; 0]);
    count += 1;
    node.broadcast(&format!("pay({count})"));
    assert_eq!(paid(&node, "shop", count), [format!("By = second({count})")]);
    assert_eq!(node.query("shop", "paid(N, _)").len() as u64, count);
    let each_once: String = (1..=count).map(|n| format!("{n}\n")).collect();
    assert_eq!(std::fs::read_to_string(&file).unwrap(), each_once);
    node.down();
}
