//! Tests of invariants on running nodes.

use crate::group::Group;
use crate::world::{World, ask, wait_for};
use serde_json::json;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread::scope;

const SHOP: &str = "
:- use_module(library(synod)).
:- replicated([customer/1, order/2]).
on(event(_, _, customer(C))) :- assertz(customer(C)).
";
const ORPHAN: &str = ":- invariant(orphan(O), (order(O, C), \\+ customer(C))).\n";
/// It knows neither the invariant nor the customers.
const CLERK: &str = "
:- use_module(library(synod)).
:- replicated(order/2).
on(event(_, _, order(O, C))) :- assertz(order(O, C)).
";

#[track_caller]
fn refused(world: &World, args: &[&str], why: &str) {
    let ran = world.run(args);
    assert!(ran.code != 0 && format!("{}{}", ran.stdout, ran.stderr).contains(why), "{ran:?}");
}

fn transact<'a>(agent: &'a str, goal: &'a str) -> [&'a str; 4] {
    ["transact", "--agent", agent, goal]
}

#[test]
fn an_invariant_binds_other_agents_from_its_declaration_until_it_is_dropped() {
    let world = World::new();
    let (node, clerk) = (world.up_with("shop", SHOP), world.program("clerk.pl", CLERK));
    node.run_kept(&clerk, "clerk", json!({}));
    world.run_ok(transact("clerk", "assertz(order(1, ann)), assertz(order(2, ann))"));
    world.program("shop.pl", &format!("{SHOP}{ORPHAN}"));
    refused(&world, &["agent", "reload", "shop"], "orphan(1), orphan(2)");
    node.broadcast("customer(ann)");
    node.broadcast("order(3, ann)");
    node.wait_query("shop", "customer(ann), order(3, _)");
    world.run_ok(["agent", "reload", "shop"]);

    refused(&world, &transact("clerk", "assertz(order(4, bob))"), "violated(orphan(4))");
    refused(&world, &transact("shop", "retract(customer(ann))"), "violated(orphan(1))");
    node.broadcast("order(4, bob)");
    node.broadcast("order(5, ann)");
    node.wait_query("clerk", "order(5, _)");
    world.run_ok(transact("shop", "assertz(customer(bob))"));
    node.broadcast("order(6, bob)");
    assert_eq!(node.wait_query("clerk", "order(O, bob)"), ["O = 6"]);
    world.run_ok(["replay", "--agent", &clerk]);

    refused(&world, &["agent", "invariants", "--drop", "shop"], "runs on node");
    world.run_ok(["agent", "stop", "shop"]);
    node.down();
    let node = world.up(&[]);
    node.wait_agent("clerk", |it| it["state"] == "running");
    refused(&world, &transact("clerk", "assertz(order(7, eve))"), "violated(orphan(7))");
    assert!(world.run_ok(["agent", "invariants"]).contains("invariant(orphan("));
    world.run_ok(["agent", "invariants", "--drop", "shop"]);
    world.run_ok(transact("clerk", "assertz(order(7, eve))"));
}

#[test]
fn writers_on_several_nodes_cannot_break_an_invariant_together() {
    let program = ":- use_module(library(synod)).\n:- replicated(off/2).\n\
                   :- invariant(nobody_on_call(Day), (off(A, Day), off(B, Day), A \\== B)).\n";
    let group = Group::of_three_with("rota", program);
    for day in 0..8 {
        // Neither reads anything, and their facts have different keys. Those of one node may be committed as a group.
        scope(|threads| {
            for (n, place) in group.places.iter().cycle().take(9).enumerate() {
                let request = json!({"agent": "rota", "goal": format!("assertz(off({n}, {day}))")});
                let data = &place.world.data;
                threads.spawn(move || ask(data, "POST", "/v1/transact", &request).unwrap());
            }
        });
    }
    let days = group.places[0].node().query("rota", "linearizable(findall(D, off(_, D), Ds))");
    assert_eq!(days, ["Ds = [0,1,2,3,4,5,6,7]"]);
}

#[test]
fn an_invariant_is_declared_beside_a_steady_writer_and_goes_with_a_reload() {
    let world = World::new();
    let node = world.up_with("shop", SHOP);
    node.run_agent(&world.program("clerk.pl", CLERK), "clerk", json!({}));
    world.run_ok(transact(
        "shop",
        "assertz(customer(ann)), forall(between(1, 3000, O), assertz(order(O, ann)))",
    ));
    world.program("shop.pl", &format!("{SHOP}{ORPHAN}"));
    let (is_over, data) = (AtomicBool::new(false), &world.data);
    let (ran, sent) = scope(|threads| {
        let send =
            || ask(data, "POST", "/v1/broadcast", &json!({"term": "order(0, ann)"})).unwrap();
        let sends = std::iter::repeat_with(send).take_while(|_| !is_over.load(Relaxed));
        let writer = threads.spawn(|| 1 + sends.count());
        let ran = world.run(["agent", "reload", "shop"]);
        is_over.store(true, Relaxed);
        (ran, writer.join().unwrap())
    });
    assert_eq!(ran.code, 0, "{ran:?}");
    let all = format!("\\+ \\+ (findall(x, order(0, _), L), length(L, {sent}))");
    wait_for("all orders", || !node.query("clerk", &all).is_empty());
    world.program("shop.pl", SHOP);
    world.run_ok(["agent", "reload", "shop"]);
    world.run_ok(transact("shop", "retract(customer(ann))"));
}

#[test]
fn a_rebuild_brings_its_invariants_and_keeps_those_of_others() {
    let head = ":- use_module(library(synod)).\n:- replicated(got/1).\n";
    let times = |n: u32| {
        format!(
            "{head}:- invariant(odd(N), (got(N), N mod {n} > 0)).\non(event(_, _, n(N))) :- M is N * {n}, assertz(got(M)).\n"
        )
    };
    let world = World::new();
    let node = world.up_with("a", &times(2));
    let audit = format!(
        "{head}:- replicated(waived/1).\n:- invariant(large(N), (got(N), N > 10, \\+ waived(N))).\n"
    );
    node.broadcast("n(1)");
    node.wait_query("a", "got(2)");
    world.run_ok(["rebuild", "a", &world.program("new.pl", &times(11))]);
    // A rebuild leaves alone what others have declared before it began.
    node.run_agent(&world.program("audit.pl", &audit), "audit", json!({}));
    refused(&world, &["rebuild", "accept", "a", "--yes"], "large(11)");
    assert_eq!(node.query("a", "got(N)"), ["N = 2"]);
    world.run_ok(transact("audit", "assertz(waived(11))"));
    world.run_ok(["rebuild", "accept", "a", "--yes"]);
    refused(&world, &transact("audit", "assertz(got(2))"), "violated(odd(2))");
    world.run_ok(["rebuild", "back", "a"]);
    world.run_ok(transact("audit", "assertz(got(2))"));
}

#[test]
fn sealed_facts_are_checked_and_forgotten() {
    let (world, program) = (World::new(), format!("{SHOP}{ORPHAN}"));
    let node = world.up_with("shop", &program);
    world.run_ok(transact(
        "shop",
        "assertz(customer(ann)), assertz(customer(bob)), assertz(order(1, ann))",
    ));
    world.program(
        "shop.pl",
        &program.replace("customer/1", "customer/1+subject(1)").replace("orphan", "lost"),
    );
    world.run_ok(["agent", "reload", "shop"]);
    node.run_agent(&world.program("clerk.pl", CLERK), "clerk", json!({}));
    world.run_ok(transact("clerk", "assertz(order(2, ann))"));
    world.run_ok(["forget", "ann"]);
    world.run_ok(["agent", "restart", "shop"]);
    refused(&world, &transact("clerk", "assertz(order(3, ann))"), "violated(lost(3))");
    world.run_ok(transact("clerk", "assertz(order(3, bob))"));
}

#[test]
fn the_events_of_a_test_are_checked() {
    let world = World::new();
    let rest = ":- replicated(customer/1).\n:- invariant(orphan(O), orphan(O)).\n\
                orphan(O) :- order(O, C), \\+ customer(C).\n";
    let test = "test(orphan) :- given(customer(ann)), event(order(1, ann)),\n\
                catch((event(order(2, bob)), fail), failed([threw(error(invariant_violated(orphan(2)), _))|_]), true),\n\
                expect(\\+ order(2, _)).\n";
    world.program("clerk_test.pl", test);
    world.run_ok(["test", &world.program("clerk.pl", &format!("{CLERK}{rest}"))]);
}

/// The clerk is on Scryer and has no `library(swi)`, so that it would sort 2.5 before 1.
#[test]
fn an_invariant_means_to_every_writer_what_it_means_in_its_program() {
    const PRICES: &str = ":- use_module(library(synod)).\n:- replicated(price/2+ordered(2)).\n";
    const RULES: &str = r#"
too_low(Least) :- findall(P, price(_, P), Ps), msort(Ps, [Least|_]), Least < 2.
:- invariant(too_low(P), too_low(P)).
:- invariant(many(I), (price(I, _), count_facts(price(I, _), N), N > 1)).
:- invariant(close(A, B), (descending(A, price(_, A), [limit(1)]), ascending(B, price(_, B), [B > A-1, B < A]))).
"#;
    let world = World::new();
    let node = world.up_with("clerk", &PRICES.replace("+ordered(2)", ""));
    world.run_ok(transact("clerk", "assertz(price(cake, 2.5)), assertz(price(pie, 9))"));
    let has_swi = crate::support::has_swi("invariants::an_invariant_means_to_every_writer");
    for engine in ["scryer", "swi"].into_iter().take(1 + usize::from(has_swi)) {
        let shop = world.program(&format!("{engine}.pl"), &format!("{PRICES}{RULES}"));
        world.run_ok(["run", "--detach", "--engine", engine, &shop]);
        refused(&world, &transact("clerk", "assertz(price(tea, 1))"), "violated(too_low(1))");
        refused(&world, &transact("clerk", "assertz(price(pie, 4))"), "violated(many(pie))");
        refused(&world, &transact("clerk", "assertz(price(jam, 8.5))"), "violated(close(9,8.5))");
        world.run_ok(transact("clerk", "assertz(price(jam, 8)), retract(price(jam, 8))"));
        assert!(node.query(engine, "too_low(_)").is_empty());
        world.run_ok(["agent", "stop", engine]);
        world.run_ok(["agent", "invariants", "--drop", engine]);
    }
}
