//! Tests of imports from other agents.

use crate::support::has_swi;
use crate::world::World;

const SHOP: &str = ":- exported([price/2, greeting//1, title/1]).
price(tea, 3).
greeting(Who) --> [hello, Who].
title(shop).";

fn imports(engine: &str) {
    let world = World::new();
    let node = world.up(&[]);
    let file = |name: &str, text: &str| {
        let text = format!(":- use_module(library(synod)).\n:- agent(engine({engine})).\n{text}\n");
        world.program(&format!("{name}.pl"), &text)
    };
    let run = |name: &str, text: &str| {
        let ran = world.run(["run", "--detach", &file(name, text)]);
        assert!(ran.code == 0 && !ran.stderr.contains("warning"), "{ran:?}");
    };
    let till = ":- consult(remote(shop)).\ntitle(till).\ntotal(T) :- price(tea, P), T is 2*P.
:- agent(record(all)).
:- replicated(sold/1).
on(event(_, _, buy)) :- total(T), assertz(sold(T)).";
    let early = world.run(["run", "--detach", &file("till", till)]);
    assert!(
        early.code == 2
            && early.stderr.contains("till.pl:3")
            && early.stderr.contains("run it first"),
        "{early:?}"
    );
    world.program("till_test.pl", "price(tea, 5).\ntest(doubles) :- total(10).\n");
    world.run_ok(["test", &file("till", till)]);

    // The space knows the exports of an agent that is down.
    run("shop", SHOP);
    world.run_ok(["agent", "stop", "shop"]);
    run("till", till);
    run("shop", &format!(":- exported(later/0).\nlater.\n{SHOP}"));
    assert_eq!(
        node.query("till", "total(T), title(N), greeting(W, [hello, ann], [])"),
        ["T = 6, N = till, W = ann"]
    );
    // Goals have the imports of the handlers.
    assert_eq!(world.run(["query", "--agent", "till", "later"]).code, 2);
    file("till", &till.replace("consult", "use_module"));
    world.run_ok(["agent", "reload", "till"]);
    assert_eq!(node.query("till", "later, total(T)"), ["T = 6"]);

    run(
        "some",
        ":- use_module(remote(shop), [price/2 as cost, greeting//1, greeting//1 as hi]).
price(tea, own).
both(A, B) --> greeting(A), hi(B).",
    );
    assert_eq!(node.query("some", "cost(tea, C)"), ["C = 3"]);
    assert_eq!(
        node.query("some", "price(tea, P), both(A, B, [hello, ann, hello, bo], [])"),
        ["P = own, A = ann, B = bo"]
    );
    assert_eq!(node.query("some", "consult(remote(shop)), title(N)"), ["N = shop"]);
    let wrong = file("wrong", ":- use_module(remote(shop), [price/2 as 7]).");
    let ran = world.run(["run", "--detach", &wrong]);
    assert!(ran.code == 2 && ran.stderr.contains("atom"), "{ran:?}");

    node.broadcast("buy");
    node.wait_query("till", "sold(6)");
    world.run_ok(["agent", "stop", "shop"]);
    let replay = |text: &str| world.run(["replay", "--agent", &file("till", text)]);
    let (same, other) = (replay(till), replay(&till.replace("2*P", "3*P")));
    assert!(same.code == 0 && other.stdout.contains("sold(9)"), "{same:?} {other:?}");
    node.down();
}

#[test]
fn all_exports_or_some_under_other_names_are_imported() {
    imports("scryer");
}

#[test]
fn all_exports_or_some_under_other_names_are_imported_on_swi() {
    if has_swi("remote_imports::all_exports_or_some_under_other_names_are_imported_on_swi") {
        imports("swi");
    }
}
