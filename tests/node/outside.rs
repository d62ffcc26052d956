//! Tests of `once_outside/2`: whatever happens to a handler, the other system is called once. Here it is a file to which
//! each call adds a line.

use crate::group::{Group, SPACE};
use crate::world::{Node, World, differing_runs, wait_for};
use serde_json::{Value, json};
use std::io::Write;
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
    assert_eq!(differing_runs(&replayed.stdout), 0, "{replayed:?}");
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
    assert_eq!(world.run(["rebuild", "accept", "shop", "--yes"]).code, 0);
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
        let accepted = scope.spawn(|| world.run_ok(["rebuild", "accept", "shop", "--yes"]));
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

/// Runs an agent whose calls take a while, and whose receipts name their clients.
fn run_slow_shop(world: &World, node: &Node, space: &str, file: &Path) {
    let program = shop(file, "by", "true") + "
:- use_module(library(time)).
pay(Key, Who, Receipt) :- bb_put(who, Who), once_outside(Key, slow(Key, Receipt)), assertz(paid(Who, Receipt)).
slow(Key, Who) :- charge(Key, _), sleep(0.7), bb_get(who, Who), Who \\== poor.";
    let (program, options) =
        (world.program("shop.pl", &program), json!({"allow_write": [file.parent()]}));
    node.post("/v1/run", &json!({"program": program, "space": space, "options": options}));
}

fn pay(node: &Node, key: &str, who: &str) -> Value {
    let goal = format!("pay({key}, {who}, R)");
    node.post("/v1/transact", &json!({"goal": goal, "agent": "shop"}))["answers"][0]["text"].clone()
}

#[test]
fn of_overlapping_transactions_one_calls_and_the_next_only_if_that_fails() {
    let (group, folder) = (Group::of_three(), tempfile::tempdir().unwrap());
    let file = folder.path().join("payments");
    let payments = || std::fs::read_to_string(&file).unwrap();
    group.places.iter().for_each(|place| run_slow_shop(&place.world, place.node(), SPACE, &file));
    let node = |n: usize| group.places[n % 3].node();
    std::thread::scope(|scope| {
        let clients = [0, 1, 2, 3].map(|n| scope.spawn(move || pay(node(n), "a", &n.to_string())));
        let receipts = clients.map(|client| client.join().unwrap());
        assert!(receipts.iter().all(|it| it.is_string() && *it == receipts[0]), "{receipts:?}");
        assert_eq!(payments(), "a\n");
        scope.spawn(move || assert_eq!(pay(node(0), "b", "poor"), Value::Null));
        wait_for("the call that fails", || payments() == "a\nb\n");
        assert_eq!(pay(node(1), "b", "rich"), "R = rich");
    });
}

#[test]
fn a_call_outlasts_its_client() {
    let (world, folder) = (World::new(), tempfile::tempdir().unwrap());
    let (node, file) = (world.up(&[]), folder.path().join("payments"));
    run_slow_shop(&world, &node, "local", &file);
    let mut client =
        std::os::unix::net::UnixStream::connect(world.data.join("control.sock")).unwrap();
    let body = json!({"goal": "pay(a, first, _)"}).to_string();
    let head = "POST /v1/transact HTTP/1.1\r\nHost: synod\r\nContent-Length";
    write!(client, "{head}: {}\r\n\r\n{body}", body.len()).unwrap();
    wait_for("the call", || file.exists());
    drop(client);
    assert_eq!(pay(&node, "a", "second"), "R = first");
}

#[test]
fn a_handler_that_calls_outside_commits_by_itself() {
    let program = "
:- use_module(library(synod)).
:- use_module(library(time)).
:- replicated(done/1).
on(event(_, _, plain)) :- assertz(done(plain)).
on(event(_, _, call(Seconds))) :- once_outside(Seconds, sleep(Seconds)), assertz(done(Seconds)).";
    let world = World::new();
    let node = world.up_with("shop", program);
    node.post("/v1/transact", &json!({"goal": "maplist(broadcast, [call(0), plain, call(15)])"}));
    node.wait_query("shop", "done(plain)");
    assert_eq!(node.query("shop", "done(X)"), ["X = 0", "X = plain"]);
}
