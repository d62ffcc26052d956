//! Tests of what a call carries to another agent and back: the past, the ban on writes, what was read, and proofs.

use crate::group::{Group, Place};
use crate::support::has_swi;
use crate::world::{Process, World};
use serde_json::json;

const SEATS: &str = ":- replicated(seat/2).
:- exported([seat/2, front/1, release/1, tell_all/1]).
front(Guest) :- seat(Seat, Guest), Seat < 10.
release(Seat) :- retract(seat(Seat, _)).
tell_all(Term) :- publish(news, Term).";
const USHER: &str = "knows(Guest) :- seats::seat(_, Guest).";
const DOOR: &str = ":- use_module(remote(seats), [seat/2, front/1]).
:- use_module(library(dif)).
may_enter(Guest) :- seat(_, Guest).";

fn program(engine: &str, text: &str) -> String {
    format!(":- use_module(library(synod)). :- agent(engine({engine})).\n{text}\n")
}

/// Runs each agent on a node of its own: door on the first, usher on the second, seats on the third.
fn apart(engine: &str) -> Group {
    let group = Group::of_three();
    for (n, name, text) in [(2, "seats", SEATS), (1, "usher", USHER), (0, "door", DOOR)] {
        assert_eq!(group.places[n].run(name, &program(engine, text)).0, 200);
    }
    group
}

fn write(seats: &World, goal: &str) {
    seats.run_ok(["transact", "--agent", "seats", goal]);
}

/// Returns all that a command for door prints.
fn ask(door: &World, verb: &str, goal: &str) -> String {
    let ran = door.run(verb.split(' ').chain(["--agent", "door", goal]));
    ran.stdout + &ran.stderr
}

#[track_caller]
fn has(text: &str, parts: &[&str]) {
    assert!(parts.iter().all(|it| text.contains(it)), "{parts:?} in {text}");
}

/// Bob has seat 1 at the index `past`, and Ada has got seat 12 since.
fn check_past_and_writes(door: &World, past: u64) {
    let as_of = format!("query --as-of {past}");
    let all = "findall(_G, may_enter(_G), A), findall(_G, usher::knows(_G), B), remote_all([seats], seat(_, _), C), \
        \\+ first_answer([usher], knows(ada)), \\+ remote_maplist([usher], knows, [ada])";
    let then = ["A = [bob]", "B = [bob]", "C = [seats-[seat(1,bob)]]"];
    let tight = |text: String| text.replace("1, bob", "1,bob");
    has(&tight(ask(door, &as_of, all)), &then);
    has(&tight(ask(door, "query", &format!("as_of({past}, ({all})), may_enter(ada)"))), &then);
    has(
        &ask(door, &format!("why --as-of {past}"), "may_enter(ada)"),
        &["seats::seat(_,ada)  % no such fact"],
    );
    for (verb, refusal) in [(&*as_of, "past"), ("query --read-only", "read_only")] {
        has(&ask(door, verb, "usher::seats::release(1)"), &["permission_error", refusal]);
        has(&ask(door, verb, "seats::tell_all(hi)"), &["may only read"]);
    }
    has(&ask(door, "query --read-only", "usher::knows(G)"), &["G = bob", "G = ada"]);
}

fn on_one_node(engine: &str) {
    let world = World::new();
    let node = world.up_with("seats", &program(engine, SEATS));
    for (name, text) in [("usher", USHER), ("door", DOOR)] {
        node.run_agent(
            &world.program(&format!("{name}.pl"), &program(engine, text)),
            name,
            json!({}),
        );
    }
    write(&world, "assertz(seat(1, bob))");
    let past = node.broadcast("mark");
    write(&world, "assertz(seat(12, ada))");
    check_past_and_writes(&world, past);
    has(
        &ask(&world, "why", "front(G)"),
        &["seats::front(bob)  % seats.pl:4", "written at", "1<10"],
    );
    let second = ask(&world, "why", "dif(G, bob), may_enter(G)");
    has(&second, &["└─ seats::seat(12,ada)"]);
    let both = ask(&world, "why", "remote_all([seats], seat(_, _), _)");
    has(&both, &["├─ seats::seat(1,bob)", "└─ seats::seat(12,ada)"]);
    node.down();
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn calls_on_one_node_keep_their_context() {
    on_one_node("scryer");
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn calls_on_one_node_keep_their_context_on_swi() {
    if has_swi("remote_context::calls_on_one_node_keep_their_context_on_swi") {
        on_one_node("swi");
    }
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn calls_through_three_nodes_keep_their_context() {
    let group = apart("scryer");
    let (door, seats) = (&group.places[0], &group.places[2]);
    write(&seats.world, "assertz(seat(1, bob))");
    let past = door.try_broadcast("mark").1["index"].as_u64().unwrap();
    write(&seats.world, "assertz(seat(12, ada))");
    group.wait_agree();
    check_past_and_writes(&door.world, past);
    let chain = ask(&door.world, "why", "usher::knows(ada)");
    has(&chain, &["usher::knows(ada)  % usher.pl:2", "└─ seats::seat(12,ada)", "written at"]);
    let hidden = ask(&door.world, "why", "front(G)");
    has(&hidden, &["seats::front(bob)", "└─ seat(1,bob)", "sees its rules"]);
    assert!(!hidden.contains("<10") && !hidden.contains("seats.pl"), "{hidden}");
}

fn live(world: &World, agent: &str, goal: &str) -> Process {
    Process::start(world.command(["query", "--live", "--agent", agent, goal]), true)
}

fn solved(place: &Place, agent: &str) -> u64 {
    place.node().agent(agent)["live_solved"].as_u64().unwrap_or(0)
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_live_goal_follows_its_callees_without_polling() {
    let group = apart("scryer");
    let [door, usher, seats] = &group.places[..] else { unreachable!() };
    write(&seats.world, "forall(between(20, 99, N), assertz(seat(N, N)))");
    group.wait_agree();
    // The first call is cut off long before its last answer.
    let mut first = live(&door.world, "door", "once(usher::knows(G))");
    assert_eq!(first.line(), "G = 20.");
    write(&seats.world, "asserta(seat(12, ada))");
    first.until("+ G = ada.");
    let mut front =
        live(&door.world, "door", "remote_all(usher, seats::front(_), [_-_L]), length(_L, N)");
    front.until("N = 0");
    // A goal that is polled serves as the clock.
    let before = solved(door, "door");
    let _clock = live(&usher.world, "usher", "space_members(_)");
    usher.node().wait_agent("usher", |it| it["live_solved"].as_u64() >= Some(3));
    assert_eq!(solved(door, "door"), before);

    seats.world.program("seats.pl", &program("scryer", &SEATS.replace("< 10", "< 13")));
    seats.world.run_ok(["agent", "reload", "seats"]);
    front.until("N = 1");
    seats.world.run_ok(["agent", "stop", "seats"]);
    first.until("seats");
    assert_eq!(door.run("seats", &program("scryer", &SEATS.replace("< 10", "< 22"))).0, 200);
    front.until("N = 3");
}

#[test]
fn another_space_is_read_in_the_present_and_refused_in_the_past() {
    let world = World::on_loopback();
    let node = world.up_with("door", &program("scryer", DOOR));
    let past = node.broadcast("mark");
    let seats = world.program("seats.pl", &program("scryer", SEATS));
    world.run_ok(["run", "--detach", &seats, "--space", "other", "--create"]);
    write(&world, "assertz(seat(1, bob))");
    has(&ask(&world, "query", &format!("as_of({past}, may_enter(_))")), &["agent_of_other_space"]);
    has(&ask(&world, "why", "may_enter(G)"), &["seat(1,bob)", "is in another space", "true."]);
    let mut guests = live(&world, "door", "may_enter(G)");
    assert_eq!(guests.line(), "G = bob.");
    write(&world, "assertz(seat(12, ada))");
    assert_eq!(guests.line(), "+ G = ada.");
    node.down();
}
