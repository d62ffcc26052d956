//! Tests of an agent that several nodes run: one holds it, and a standby takes over.

use crate::disk::{fill, on_disk_of};
use crate::group::{Group, MAX_FAILOVER_TIME, Place, SPACE, ticket, time_until};
use crate::support::with_mounts;
use crate::world::{SetOnDrop, World, wait_for};
use serde_json::{Value, json};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Instant;

pub(crate) const SEEN: &str = "
:- use_module(library(synod)).
:- use_module(library(lists)).
:- replicated(seen/2).
on(event(_, _, e(K))) :-
    ( retract(seen(K, N0)) -> true ; N0 = 0 ),
    N is N0+1,
    assertz(seen(K, N)).
";

/// Broadcasts numbered events of a session until `over` is set, and counts them.
pub(crate) fn emit(group: &Group, from: usize, over: &AtomicBool, sent: &AtomicU64) {
    let node = group.places[from].node();
    let session = node.post("/v1/session", &json!({"label": "test"}))["session"].clone();
    let mut seq = 0;
    while !over.load(Ordering::Relaxed) {
        seq += 1;
        let once = json!({"session": session, "seq": seq, "acked": seq - 1});
        let body = json!({"term": format!("e({seq})"), "once": once});
        // An event without an answer is sent again with its number.
        while node.ask("POST", "/v1/broadcast", &body).unwrap().0 != 200 {}
        sent.store(seq, Ordering::Relaxed);
    }
}

pub(crate) fn check_each_once(group: &Group, sent: u64) {
    let last = sent + 1;
    let place = group.running().next().unwrap();
    place.node().broadcast(&format!("e({last})"));
    place.node().wait_query("seen", &format!("seen({last}, _)"));
    for place in group.running() {
        let answers = place.node().query("seen", "findall(K, seen(K, 1), Ks), length(Ks, N)");
        assert!(answers[0].ends_with(&format!("N = {last}")), "of {last}: {answers:?}");
        assert!(place.node().query("seen", "seen(K, N), N > 1").is_empty(), "handled twice");
    }
}

#[test]
fn an_agent_is_taken_over_and_no_event_is_lost_or_handled_twice() {
    let mut group = Group::of_three_with("seen", SEEN);
    let holder = group.holder("seen");
    let client = (holder + 1) % 3;
    let victim = std::mem::replace(&mut group.places[holder], Place::new("spare"));
    let mut victim = Some(victim);
    let (over, sent) = (AtomicBool::new(false), AtomicU64::new(0));
    std::thread::scope(|scope| {
        scope.spawn(|| emit(&group, client, &over, &sent));
        let _over = SetOnDrop(&over);
        let more = |than: u64| {
            time_until(Instant::now(), "events", || sent.load(Ordering::Relaxed) > than)
        };
        more(50);
        victim.as_mut().unwrap().kill();
        // The holder may have led the space too. An election takes a random time, and has a test of its own.
        group.leader();
        let took = time_until(Instant::now(), "a takeover", || {
            group.running().any(|place| place.node().agent_if_any("seen")["state"] == "running")
        });
        assert!(took < MAX_FAILOVER_TIME, "{took:?} to a takeover");
        more(sent.load(Ordering::Relaxed) + 50);
    });
    check_each_once(&group, sent.load(Ordering::Relaxed));
    let mut back = victim.unwrap();
    back.start();
    group.places[holder] = back;
    let runs = group.holder("seen");
    assert_ne!(runs, holder, "who comes back stands by");
    group.wait_agree();
    for place in group.running() {
        place
            .node()
            .wait_agent("seen", |agent| agent["state"] == "standby" || agent["state"] == "running");
        assert!(place.node().query("seen", "seen(K, N), N > 1").is_empty(), "handled twice");
    }
}

#[test]
fn who_holds_an_agent_hands_it_over_at_once_when_it_is_stopped_or_goes_down() {
    let mut group = Group::of_three_with("seen", SEEN);
    let first = group.holder("seen");
    group.places[first].node().broadcast("e(1)");
    group.places[first].node().wait_query("seen", "seen(1, 1)");
    let stopped = Instant::now();
    group.places[first].node().post("/v1/agents/seen/stop", &Value::Null);
    let mut second = first;
    let took = time_until(stopped, "a takeover", || {
        second = group.holder("seen");
        second != first
    });
    assert!(took < MAX_FAILOVER_TIME, "{took:?} after a stop");
    group.places[second].down();
    let ended = Instant::now();
    let third = group.holder("seen");
    let took = ended.elapsed();
    assert!(third != first && third != second);
    assert!(took < MAX_FAILOVER_TIME, "{took:?} after the node went down");
    check_each_once(&Group { places: vec![group.places.swap_remove(third)] }, 1);
}

#[test]
fn who_holds_an_agent_on_a_low_disk_gives_it_up_and_is_not_ready() {
    with_mounts("holders::who_holds_an_agent_on_a_low_disk_gives_it_up_and_is_not_ready", || {
        let (disk, mut other) = (on_disk_of("64m"), Place::new("other"));
        let world = World::of_folder(&disk.data);
        other.start().post("/v1/spaces", &json!({ "name": SPACE }));
        let low = world.up(&["--no-mdns", "--min-free", "8MiB"]);
        world.run_ok(["space", "join", &ticket(&other, json!({}))]);
        low.run_kept(&world.program("seen.pl", SEEN), "seen", json!({"max_time_ms": 60_000}));
        let is_not_ready = || {
            let ran = world.run(["status", "--ready"]);
            assert!(ran.code == 1 && ran.stderr.contains("make room"), "{ran:?}");
        };
        let wait_for_room = |event: &str| {
            let filler = fill(&world, 7 << 10);
            is_not_ready();
            other.node().broadcast(event);
            low.wait_agent("seen", |agent| agent["state"] == "waiting");
            filler
        };
        // Without a standby it goes on when there is room.
        std::fs::remove_file(wait_for_room("e(1)")).unwrap();
        low.wait_query("seen", "seen(1, 1)");
        low.wait_agent("seen", |agent| agent["state"] == "running");
        wait_for_room("e(2)");
        assert_eq!(other.run("seen", SEEN).0, 200);
        other.node().wait_query("seen", "seen(2, 1)");
        low.wait_agent("seen", |agent| agent["state"] == "standby");
        is_not_ready();
        assert!(other.node().query("seen", "seen(K, N), N > 1").is_empty(), "handled twice");
    });
}

#[test]
fn another_program_under_a_held_name_is_refused_and_the_same_one_stands_by() {
    let group = Group::of_three();
    let [one, two, three] = &group.places[..] else { unreachable!() };
    assert_eq!(one.run("seen", SEEN).0, 200);
    one.node().wait_agent("seen", |agent| agent["state"] == "running");
    let other = format!("{SEEN}\n:- replicated(person/2+subject(1)).\n");
    let (status, answer) = two.run("seen", &other);
    assert!(status >= 400, "{answer}");
    let why = answer["message"].as_str().unwrap();
    assert!(why.contains("alpha") && why.contains("another program"), "{why}");
    assert!(!two.world.has_subjects());
    let (status, answer) = three.run("seen", SEEN);
    assert_eq!((status, &answer["state"]), (200, &json!("standby")), "{answer}");
    // As an instance, it would claim the agent whoever holds it.
    three.world.program("seen.pl", &format!("{SEEN}\n:- agent(each).\n"));
    let reloaded = three.world.run(["agent", "reload", "seen"]);
    assert!(reloaded.stderr.contains("the mode in agent/1 has changed"), "{reloaded:?}");
    let standing = three.node().wait_agent("seen", |agent| agent["state"] == "standby");
    assert_eq!(standing["why"], "runs on node alpha");
    assert_eq!(one.node().agent("seen")["state"], "running");
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_standby_takes_over_with_a_new_program_and_not_with_one_that_was_replaced() {
    let fee = |version: &str| {
        format!(
            ":- use_module(library(synod)).\n:- replicated(fee/2).\non(event(_, _, f(I))) :- assertz(fee(I, {version}))."
        )
    };
    let mut group = Group::of_three_with("fee", &fee("old"));
    let holder = group.holder("fee");
    let (second, third) = ((holder + 1) % 3, (holder + 2) % 3);
    let is_waiting = |place: &Place| {
        let why =
            place.node().wait_agent("fee", |agent| agent["state"] == "waiting")["why"].clone();
        why.as_str().unwrap().contains("has changed the program")
    };
    group.places[third].down();
    group.places[holder].world.program("fee.pl", &fee("new"));
    let reloaded = group.places[holder].world.run(["agent", "reload", "fee"]);
    assert!(reloaded.code == 0 && reloaded.stderr.contains("has standbys on"), "{reloaded:?}");
    assert!(is_waiting(&group.places[second]));
    // This one was away meanwhile.
    group.places[third].start();
    wait_for("it to know", || is_waiting(&group.places[third]));

    group.places[holder].down();
    wait_for("a quorum", || group.places[second].world.run(["facts", "fee/2"]).code == 1);
    group.places[second].world.run_ok(["broadcast", "f(1)"]);
    group.places[second].world.program("fee.pl", &fee("new"));
    group.places[second].node().wait_query("fee", "fee(1, _)");
    assert_eq!(group.places[second].node().query("fee", "fee(1, X)"), ["X = new"]);

    group.places[holder].world.program("fee.pl", &fee("newer"));
    let standby =
        group.places[holder].start().wait_agent("fee", |agent| agent["state"] == "standby");
    assert!(standby["why"].as_str().unwrap().ends_with("with another program"), "{standby}");
    assert_eq!(standby["has_other_program"], true, "{standby}");
    group.places[second].down();
    assert_eq!(group.holder("fee"), holder);
}

#[test]
fn the_agent_of_a_shared_space_goes_on_where_its_log_is_imported() {
    let group = Group::of_three_with("seen", SEEN);
    let place = &group.places[group.holder("seen")];
    place.node().broadcast("e(1)");
    place.node().wait_query("seen", "seen(1, 1)");
    let world = World::new();
    let export = world.path().join("shared.cbor");
    place.world.run_ok(["log", "export", export.to_str().unwrap()]);
    world.run_ok(["log", "import", export.to_str().unwrap()]);
    let node = world.up_with("seen", SEEN);
    node.broadcast("e(1)");
    node.wait_query("seen", "seen(1, 2)");
    world.run_ok([
        "rebuild",
        "seen",
        &world.program("new.pl", &SEEN.replace("N0+1", "N0+2")),
        "--swap",
    ]);
    assert_eq!(node.query("seen", "seen(1, N)"), ["N = 4"]);
    node.down();
}
