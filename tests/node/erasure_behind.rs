//! Requests about subjects that reach a node before the commands do which they have to see.

use crate::group::{Group, SPACE};
use crate::world::{TIMEOUT, World, kill, wait_for};
use rustix::process::Signal;
use serde_json::{Value, json};
use std::io::{Write, read_to_string};
use std::os::unix::net::UnixStream;

const REGISTRY: &str = "
:- use_module(library(synod)).
:- agent([events([registered/2+subject(1)])]).
:- replicated(person/2+subject(1)).
on(event(_, _, registered(P, Name))) :- assertz(person(P, Name)).
";

/// Sends a request, and returns the socket with its answer.
fn send(world: &World, path: &str, body: &Value) -> UnixStream {
    let mut socket = UnixStream::connect(world.data.join("control.sock")).unwrap();
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    let body = body.to_string();
    let head = format!("POST {path} HTTP/1.0\r\nHost: synod\r\nContent-Length: {}", body.len());
    socket.write_all(format!("{head}\r\n\r\n{body}").as_bytes()).unwrap();
    socket
}

#[test]
fn a_read_that_waits_finds_a_subject_that_has_come_back_meanwhile() {
    let world = World::new();
    let node = world.up_with("registry", REGISTRY);
    let now = || node.post("/v1/facts", &json!({"pattern": "person(erika, _)"}));
    let later = now()["index"].as_u64().unwrap() + 10;
    let read = json!({"pattern": "person(erika, _)", "min_index": later});
    let waiting = send(&world, "/v1/facts", &read);
    node.post("/v1/forget", &json!({"subject": "erika", "force": true}));
    node.broadcast("registered(erika, again)");
    wait_for("the fact", || now()["facts"] != json!([]));
    while now()["index"].as_u64() < Some(later) {
        node.broadcast("other");
    }
    let answer = read_to_string(waiting).unwrap();
    assert!(answer.contains("person(erika,again)"), "{answer}");
    node.down();
}

#[test]
fn the_others_in_a_batch_reach_an_agent_that_is_behind() {
    let program = format!(
        "{REGISTRY}on(event(_, _, import(All))) :- forall(member(registered(P, N), All), assertz(person(P, N)))."
    );
    // From the feed, and from the log.
    for is_restarted in [false, true] {
        let world = World::new();
        let mut node = world.up_with("registry", &program);
        world.run_ok(["agent", "stop", "registry"]);
        node.broadcast("import([registered(ann, a), registered(erika, e), registered(max, m)])");
        let refused = world.run(["forget", "erika"]);
        assert!(
            refused.code == 2 && refused.stderr.contains("has not handled 1 events"),
            "{refused:?}"
        );
        let forgotten = world.run(["forget", "erika", "--abandon"]);
        assert!(forgotten.stderr.contains("registry has not handled"), "{forgotten:?}");
        if is_restarted {
            node.down();
            node = world.up(&[]);
        }
        node.run_agent(&world.program("registry.pl", &program), "registry", json!({}));
        node.wait_query("registry", "person(max, _)");
        assert_eq!(node.query("registry", "person(P, _)"), ["P = ann", "P = max"]);
        let shown = world.run_ok(["log", "show", "--all"]);
        assert!(shown.contains("import([registered(ann,a),registered(max,m)])"), "{shown}");
        node.down();
    }
}

#[test]
fn a_subject_is_found_inside_the_arguments_of_other_facts() {
    let world = World::new();
    let node = world.up_with("registry", &format!("{REGISTRY}:- replicated(note/1).\n"));
    world.run_ok(["transact", "assertz(note(mail(erika, hello)))"]);
    assert_eq!(node.post("/v1/forget", &json!({"subject": "erika"}))["others"], json!(["note/1"]));
    node.down();
}

#[test]
fn a_member_that_is_behind_destroys_the_newest_key_of_a_subject() {
    let group = Group::of_three_with("registry", REGISTRY);
    let behind = &group.places[group.follower()];
    let other = group.running().find(|place| place.name != behind.name).unwrap();
    let erika = json!({"subject": "erika", "space": SPACE});
    kill(behind.node().pid(), Signal::STOP);
    other.node().post("/v1/forget", &json!({"subject": "erika", "space": SPACE, "force": true}));
    other.node().broadcast("registered(erika, 'Musterfrau')");
    let waiting = send(&behind.world, "/v1/forget", &erika);
    kill(behind.node().pid(), Signal::CONT);
    let answer = read_to_string(waiting).unwrap();
    assert!(answer.contains(" 200 OK"), "{answer}");
    // The read waits until this node has come as far.
    other.node().post("/v1/facts", &json!({"pattern": "person(_, _)", "space": SPACE}));
    let log = other.world.run_ok(["log", "show", "--all", "--space", SPACE]);
    assert!(!log.contains("Musterfrau"), "{log}");
}

#[test]
fn an_agent_waits_at_events_for_which_the_node_lacks_the_keys() {
    let program = ":- use_module(library(synod)).\n:- replicated(got/1).\n:- agent(events([pay/2+subject(1)])).
on(event(_, _, pay(_, A))) :- assertz(got(A)).\non(event(_, _, tick(A))) :- assertz(got(A)).";
    let world = World::new();
    let node = world.up_with("m", program);
    world.run_ok(["agent", "stop", "m"]);
    node.broadcast("pay(bob, 1)");
    node.broadcast("tick(2)");
    node.down();
    let file = world.data.join("spaces/local/subjects.keys");
    let keys = std::fs::read(&file).unwrap();
    std::fs::remove_file(&file).unwrap();
    let node = world.up_with("m", program);
    // One that begins behind them goes on.
    let other = ":- use_module(library(synod)).\n:- replicated(seen/1).\non(event(_, _, tick(A))) :- assertz(seen(A)).";
    world.run_ok(["run", "--detach", &world.program("other.pl", other)]);
    node.broadcast("tick(3)");
    node.wait_query("other", "seen(3)");
    assert_eq!(world.run(["facts", "got/1"]).stdout, "");
    node.down();
    std::fs::write(&file, keys).unwrap();
    let node = world.up(&[]);
    world.run(["run", "--detach", &world.program("m.pl", program)]);
    node.wait_query("m", "got(3)");
    assert_eq!(node.query("m", "got(X)"), ["X = 1", "X = 2", "X = 3"]);
    node.down();
}

#[test]
fn a_swap_does_not_take_from_others_what_a_forgotten_subject_has_paid_them() {
    let bank = ":- use_module(library(synod)).
:- replicated(balance/2+subject(1)).
:- agent(events([pay/3+subject(1)+subject(2)])).
on(event(_, _, pay(_, To, N))) :- ( retract(balance(To, Old)) -> true ; Old = 0 ), New is Old+N, assertz(balance(To, New)).";
    let world = World::new();
    let node = world.up_with("bank", bank);
    node.broadcast("pay(carl, bob, 10)");
    node.broadcast("pay(alice, bob, 70)");
    node.wait_query("bank", "balance(bob, 80)");
    world.run_ok(["forget", "alice"]);
    let swap = world.run(["rebuild", "bank", &world.program("same.pl", bank), "--swap"]);
    assert!(swap.code == 2 && swap.stderr.contains("balance/2 differ, perhaps"), "{swap:?}");
    assert_eq!(node.query("bank", "balance(bob, N)"), ["N = 80"]);
    node.down();
}

/// Returns a program whose sealed events take facts away.
fn seats(declared: &str) -> String {
    format!(
        ":- use_module(library(synod)).\n:- replicated({declared}).\n:- agent(events([booked/2+subject(1)])).\n\
         on(event(_, _, seat(S))) :- assertz(free(S)).\non(event(_, _, booked(_, S))) :- retract(free(S)).\n"
    )
}

#[test]
fn a_seat_that_a_forgotten_subject_has_booked_does_not_become_free_unasked() {
    let world = World::new();
    let node = world.up_with("seats", &seats("free/1"));
    let swap =
        |name| world.run(["rebuild", "seats", &world.program(name, &seats("free/1")), "--swap"]);
    node.broadcast("seat(1)");
    assert_eq!(swap("second.pl").code, 0);
    node.broadcast("booked(ann, 1)");
    node.broadcast("seat(2)");
    node.wait_query("seats", "free(2)");
    world.run_ok(["forget", "ann"]);
    let back = world.run(["rebuild", "back", "seats"]);
    assert!(
        back.code == 2
            && back
                .stderr
                .contains("to free/1 by events of a subject that has since been forgotten"),
        "{back:?}"
    );
    world.run_ok(["rebuild", "drop", "seats"]);
    let swapped = swap("third.pl");
    assert!(swapped.code == 2 && swapped.stderr.contains("free/1 differ, perhaps"), "{swapped:?}");
    assert_eq!(node.query("seats", "free(S)"), ["S = 2"]);
    node.down();
}

#[test]
fn sealing_is_no_write_that_an_exchange_undoes_and_a_transaction_is_one() {
    let world = World::new();
    let node = world.up_with("seats", &seats("free/1"));
    node.broadcast("seat(1)");
    node.wait_query("seats", "free(1)");
    let sealed = seats("free/1+subject(1)");
    world.program("seats.pl", &sealed);
    world.run_ok(["agent", "reload", "seats"]);
    let changed =
        world.program("changed.pl", &sealed.replace("assertz(free(S))", "assertz(free(s(S)))"));
    world.run_ok(["rebuild", "seats", &changed, "--swap"]);
    world.run_ok(["transact", "retract(free(s(1))), assertz(free(s(2)))"]);
    let back = world.run(["rebuild", "back", "seats"]);
    assert!(back.code == 2 && back.stderr.contains("on free/1 did not fit"), "{back:?}");
    assert_eq!(node.query("seats", "free(S)"), ["S = s(2)"]);
    world.run_ok(["rebuild", "accept", "seats", "--yes"]);
    assert_eq!(node.query("seats", "free(S)"), ["S = 1"]);
    node.down();
}

#[test]
fn the_letter_of_an_event_without_a_subject_has_no_values_of_one() {
    let world = World::new();
    let ship = "on(event(_, _, ship(_))) :- person(P, N), throw(no_address(P, N)).";
    let node = world.up_with("registry", &format!("{REGISTRY}{ship}"));
    node.broadcast("registered(erika, mustermann)");
    node.broadcast("ship(1)");
    node.wait_agent("registry", |agent| agent["letters"] == 1);
    let log = world.run_ok(["log", "show", "--json"]);
    assert!(log.contains("no_address …") && !log.contains("no_address(erika"), "{log}");
    node.down();
}

#[test]
fn a_subject_is_not_forgotten_while_it_owes_something() {
    let hotel = ":- use_module(library(synod)).
:- replicated([balance/2+subject(1), taken/1]).
:- agent(events([stay/1+subject(1), gift/2+subject(1)])).
:- workflow(hold/1).
hold(Room) :- assertz(taken(Room)), compensate(retractall(taken(Room))), await_signal(paid, []).
on(event(_, _, gift(_, broken))) :- throw(no).
on(activity(_, _)).";
    let world = World::new();
    let node = world.up_with("hotel", hotel);
    let transact = |goal: &str| world.run_ok(["transact", goal]);
    transact("assertz(balance(bob, 0)), start_workflow(stay(annabel), hold(7))");
    for (start, end, named) in [
        (
            "schedule_event(after(3600), gift(annabel, carl))",
            "cancel_event(gift(annabel, carl))",
            "is scheduled",
        ),
        (
            "schedule_event(every(3600), gift(annabel, bob))",
            "cancel_event(gift(annabel, bob))",
            "is scheduled",
        ),
        (
            "start_workflow(x-stay(annabel), hold(bob))",
            "cancel_workflow(x-stay(annabel))",
            "another subject",
        ),
    ] {
        transact(start);
        let refused = world.run(["forget", "annabel"]);
        assert!(refused.code == 2 && refused.stderr.contains(named), "{refused:?}");
        transact(end);
    }
    node.wait_query("hotel", "workflow_status(x-_, error(cancelled)), taken(7)");
    node.broadcast("gift(annabel, broken)");
    node.wait_agent("hotel", |agent| agent["letters"] == 1);
    let refused = world.run(["forget", "annabel"]);
    assert!(refused.code == 2 && refused.stderr.contains("dead letter"), "{refused:?}");
    world.run_ok(["agent", "letters", "hotel", "--drop", "--all"]);
    assert_eq!(node.post("/v1/forget", &json!({"subject": "annabel"}))["workflows"], 1);
    assert_eq!(world.run(["facts", "taken/1"]).stdout, "");
    let log = world.run_ok(["log", "show", "--all"]);
    assert!(!log.contains("annabel"), "{log}");
}
