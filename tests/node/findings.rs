//! Planted bugs, each of which the product's output has to lead to.

use crate::hosts::TO;
use crate::support::{has_swi, in_namespace};
use crate::world::{Node, World, json_lines, wait_for};
use serde_json::json;
use std::net::UdpSocket;

const DESK: &str = r#":- use_module(library(synod)).
:- replicated(book(isbn:integer, title:string, shelf:atom) + unique(isbn)).
:- replicated(loan(isbn:integer, who:atom, due:number)).
:- replicated([counter/2, seen/2]).
:- exported([borrow(+isbn:integer, +who:atom), count(+name:atom), remind(+isbn:integer), fill(+n:integer)], [writes]).
:- exported([depth(-d:integer), shelved(+shelf:atom, -isbn:integer)]).
:- workflow(chase/1).
:- schedule(cron("0 2 1 1 *", "UTC"), yearly).

borrow(Isbn, Who) :-
    book(Isbn, _, _),
    lend(Isbn, Who, 14).
lend(Isbn, Who, Days) :-
    Due = Days * 86400,
    assertz(loan(Isbn, Who, Due)).

depth(D) :- walk(0, D).
walk(N, D) :- walk(N, D1), D is D1 + N.

count(Name) :- ( retract(counter(Name, N)) -> true ; N = 0 ), M is N + 1, assertz(counter(Name, M)).
fill(0) :- !.
fill(N) :- assertz(book(N, "t", a)), M is N - 1, fill(M).
shelved(Shelf, Isbn) :- book(Isbn, _, Shelf).

remind(Isbn) :- start_workflow(r(Isbn), chase(Isbn)).
chase(Isbn) :-
    assertz(seen(Isbn, chased)),
    await_signal(go, []),
    loan(Isbn, _, _),
    await_signal(back, []).

on(event(_, _, see(A, B))) :- assertz(seen(A, B)).
on(event(_, _, bump)) :- count(all).
on(event(_, schedule, yearly)) :- count(years).
on(datagram(term(temp(Room, C)), _)) :- assertz(seen(C, Room)).
is_empty(Shelf) :- \+ book(_, _, Shelf).
:- exported(is_empty(+shelf:atom)).
"#;
const TESTS: &str = "test(typed) :- fill(2), borrow(1, ann).
test(missing) :- borrow(1, ann).
test(other) :- event(see(1, 2)), expect(seen(1, 3)).
test(step) :- remind(1), signal_workflow(r(1), go), workflow_status(r(1), running).
test(endless) :- depth(_).
";

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    parts.iter().for_each(|part| assert!(text.contains(part), "no {part:?} in:\n{text}"));
}

/// Returns stdout and stderr.
fn said(world: &World, args: &[&str]) -> String {
    let ran = world.run(args);
    ran.stdout + &ran.stderr
}

fn on_both_engines(test: &str, check: fn(&str)) {
    check("scryer");
    if has_swi(test) {
        check("swi");
    }
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_failed_test_names_its_line_and_its_values() {
    on_both_engines("findings::a_failed_test_names_its_line_and_its_values", |engine| {
        let world = World::new();
        let program = world.program("desk.pl", DESK);
        world.program("desk_test.pl", TESTS);
        let test = ["test", &program, "--engine", engine];
        let results = json_lines(&world.run(test.iter().chain(&["--json"])).stdout);
        let report = |n: usize| results[n]["report"].as_str().unwrap();
        let typed = ["the column due of loan/3 takes a number, not 14*86400", "--> desk.pl:15:5"];
        assert_has(report(0), &typed);
        assert_has(results[0]["why"].as_str().unwrap(), &["error(type_error(number,14*86400),"]);
        assert_has(report(1), &["borrow(1,ann) fails", "--> desk.pl:11:5", "at book(1,_,_)"]);
        assert_has(report(2), &["what holds is seen(1,2)", "--> desk_test.pl:3:"]);
        assert_has(report(3), &["a step of the workflow r(1) failed", "--> desk.pl:29:5"]);
        assert_has(report(4), &["--> desk.pl:18:", "walk/2 calls itself"]);
        let traced = said(&world, &[&test[..], &["typed", "--trace", "lend/3"]].concat());
        assert_has(&traced, &["lend(1,ann,14)\n"]);
        assert!(!traced.contains("book("), "{traced}");
    });
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_node_names_the_lines_of_goals_and_steps() {
    on_both_engines("findings::a_node_names_the_lines_of_goals_and_steps", |engine| {
        let world = World::on_loopback();
        let node = world.up(&[]);
        let program = world.program("desk.pl", DESK);
        world.run_ok(["run", "--detach", &program, "--engine", engine, "--max-time", "3s"]);
        // The first goal waits for an engine, which would count as its time.
        world.run_ok(["transact", "true"]);
        world.run_ok(["transact", "fill(3)"]);
        let place = ["--> desk.pl:15:5", "assertz(loan(Isbn, Who, Due))", "from borrow/2"];
        assert_has(&said(&world, &["transact", "borrow(1, ann)"]), &place);
        assert_has(&said(&world, &["why", "borrow(9, ann)"]), &["--> desk.pl:11:5", "book(9,_,_)"]);
        assert_has(&said(&world, &["query", "depth(D)"]), &["--> desk.pl:18:", "calls itself"]);
        assert_has(world.run_ok(["agent", "insights"]).lines().nth(1).unwrap(), &["depth/1"]);
        assert_has(
            &said(&world, &["query", "book(1, t, _)"]),
            &["has the type string", "write \"t\""],
        );
        let trace = said(&world, &["agent", "trace", "desk", "count(a)", "--only", "count"]);
        assert_has(&trace, &["exit   count(a)", "The goal succeeds"]);
        assert_eq!(world.run(["facts", "counter/2"]).stdout, "");

        world.run_ok(["transact", "remind(1)"]);
        world.run(["workflow", "signal", "r(1)", "go"]);
        let show = || said(&world, &["workflow", "show", "r(1)"]);
        wait_for("the line of the step", || show().contains("--> desk.pl:29:5"));
        assert_has(&said(&world, &["why", "seen(1, chased)"]), &["a step of the workflow r(1)"]);

        let pending = world.run_ok(["pending"]);
        world.run_ok(["pending", "--run-now", "yearly"]);
        node.wait_query("desk", "counter(years, 1)");
        assert_eq!(world.run_ok(["pending"]), pending);
    });
}

#[test]
fn insights_name_a_missing_key_and_a_hot_key() {
    on_both_engines("findings::insights_name_a_missing_key_and_a_hot_key", |engine| {
        let world = World::on_loopback();
        let mut node = Node::run_with(world.command(["up", "--log-slow", "1ms"]), &world.data);
        let program = world.program("desk.pl", DESK);
        world.run_ok(["run", "--detach", &program, "--engine", engine]);
        world.run_ok(["transact", "fill(3000)"]);
        node.wait_output("a call of fill/1 took ");
        node.post("/v1/rpc/desk/shelved", &json!({"shelf": "none"}));
        wait_for("a conflict", || {
            std::thread::scope(|scope| {
                scope.spawn(|| (0..20).for_each(|_| _ = node.broadcast("bump")));
                (0..20).for_each(|_| _ = node.post("/v1/rpc/desk/count", &json!({"name": "all"})));
            });
            world.run_ok(["agent", "insights"]).contains(" conflicts over counter/2 key all")
        });
        let advice = "shelved/2 of desk (desk.pl:23):\n  book/3 is searched by the column shelf, which is no key: add `+ key(shelf)`";
        assert_has(&world.run_ok(["agent", "insights", "desk"]), &[advice]);
        let labels = r#"{space="local",agent="desk",kind="export",name="shelved/2"}"#;
        let (scanned, used) = ("synod_run_scanned_facts_total", "synod_run_used_facts_total");
        let series = [format!("{scanned}{labels} 3000\n"), format!("{used}{labels} 0\n")];
        assert_has(&world.metrics(), &[&series[0], &series[1]]);
        // By now the engine has an index of its own.
        world
            .run_ok(["query", "forall(member(S, [b, c, d, e, f, g, h, i, j]), \\+ book(_, _, S))"]);
        node.post("/v1/rpc/desk/is_empty", &json!({"shelf": "none"}));
        let advice = "is_empty/1 of desk (desk.pl:36):\n  book/3 is searched by the column shelf";
        wait_for("the advice", || world.run_ok(["agent", "insights"]).contains(advice));
    });
}

#[test]
fn the_log_leads_from_a_fact_to_its_one_event_or_datagram() {
    let test = "findings::the_log_leads_from_a_fact_to_its_one_event_or_datagram";
    in_namespace(test, "ip route add 224.0.0.0/4 dev lo", || {
        let world = World::on_loopback();
        let node = world.up_with("desk", DESK);
        world.run_ok(["transact", "--agent", "desk", "fill(500)"]);
        let tunnel = "tunnel add t --group 239.0.0.2 --port 20005 --capture lo --order local";
        world.run_ok(tunnel.split(' '));
        let sender = UdpSocket::bind("127.0.0.1:0").unwrap();
        sender.send_to(b"%-prolog-\nsend(temp(hall,21))", TO).unwrap();
        node.wait_query("desk", "seen(21, hall)");
        assert_has(
            &world.run_ok(["why", "seen(21, _)"]),
            &["on the datagram from 127.", "temp(hall,21)"],
        );
        let found = world.run_ok(["log", "show", "--functor", "temp/2"]);
        assert!(found.lines().count() == 1 && found.ends_with(": temp(hall,21)\n"), "{found}");

        // The events of one command are handled in one batch.
        let events =
            "broadcast(see(1, a)), broadcast(bump), broadcast(see(2, b)), broadcast(see(3, c))";
        world.program("plain.pl", ":- use_module(library(synod)).");
        world.run_ok(["run", "--detach", &format!("{}/plain.pl", world.path().display())]);
        world.run_ok(["transact", "--agent", "plain", events]);
        node.wait_query("desk", "seen(3, c)");
        let why = world.run_ok(["why", "--agent", "desk", "seen(2, _)"]);
        assert_has(&why, &["by desk on see(2,b) from "]);

        let (log, all) = (world.run_ok(["log", "show"]), world.run_ok(["log", "show", "--all"]));
        assert_has(
            &log,
            &[" more (in fill/1 for local)\n", "+seen(1,a) +counter(all,1) +seen(2,b)"],
        );
        assert!(log.lines().all(|it| it.len() < 500 && !it.contains("'$")), "{log}");
        assert!(all.contains("+book(1,") && all.lines().count() > log.lines().count(), "{all}");
    });
}
