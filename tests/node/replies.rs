//! Tests of senders that wait for the handlers of their events.

use crate::group::Group;
use crate::world::{Node, World};
use serde_json::{Value, json};

const SHOP: &str = "
:- use_module(library(synod)).
:- replicated(sold/1).
on(event(_, _, buy(X))) :- reply(early), assertz(sold(X)), findall(Y, sold(Y), Ys), length(Ys, N), reply(nth(N)).
on(event(_, _, echo(X))) :- reply(X).
on(event(_, _, unbound)) :- reply(_).
on(event(_, _, deny(X))) :- assertz(sold(X)), reply(yes), refuse(no(X)).
on(event(_, _, caught)) :- assertz(sold(a)), catch(refuse(caught), _, true), assertz(sold(b)), reply(yes).
on(event(_, _, quiet)) :- \\+ transaction((reply(undone), fail)).
on(event(_, _, fails)) :- reply(yes), fail.
on(event(_, _, throws)) :- throw(oops(1)).
";

#[track_caller]
fn hears(world: &World, words: &[&str], code: i32, text: &str) {
    let ran = world.run(["broadcast", "--wait"].iter().chain(words));
    let said = if code == 2 { &ran.stderr } else { &ran.stdout };
    assert!(ran.code == code && said.contains(text), "{words:?}: {ran:?}");
}

fn numbered(node: &Node, term: &str) -> Value {
    let session = node.post("/v1/session", &json!({"label": "test"}))["session"].clone();
    json!({"term": term, "wait": {}, "once": {"session": session, "seq": 1}})
}

#[test]
fn a_sender_hears_how_its_event_has_ended_and_a_replay_compares_that() {
    let world = World::new();
    let node = world.up(&[]);
    hears(&world, &["quiet"], 1, "unhandled: the space has no agent");
    let program = world.program("shop.pl", SHOP);
    node.run_agent(&program, "shop", json!({}));
    hears(&world, &["deny(tea)"], 1, "refused: no(tea)");
    hears(&world, &["caught"], 1, "refused: caught");
    assert_eq!(node.agent("shop")["failed"], 0);
    let ran = world.run(["transact", "assertz(sold(c)), catch(refuse(no), _, true)"]);
    assert_eq!((ran.code, &*ran.stdout), (1, "refused: no\n"), "{ran:?}");
    hears(&world, &["buy(tea)"], 0, "nth(1)");
    hears(&world, &["quiet"], 0, "handled by shop");
    hears(&world, &["fails"], 1, "the handler of shop failed");
    hears(&world, &["throws"], 1, "oops(1)");
    hears(&world, &["unbound"], 1, "instantiation_error");
    hears(&world, &["other"], 1, "no agent has a clause");
    hears(&world, &["--agent", "shp", "buy(tea)"], 2, "nothing was sent");
    hears(&world, &["--lines", &program], 2, "does not go with --lines");
    node.broadcast("buy(ink)");
    hears(&world, &["buy(pen)"], 0, "nth(3)");
    world.run_ok(["replay", "--agent", &program]);
    let changed = world.program("shop.pl", &SHOP.replace("no(X)", "never(X)"));
    let ran = world.run(["replay", "--agent", &changed]);
    assert!(ran.code == 1 && ran.stdout.contains("refuse(never(tea))"), "{ran:?}");
}

#[test]
fn refusals_make_no_letter_no_pause_and_without_a_wait_no_note() {
    let world = World::new();
    let node = world.up(&[]);
    let options = json!({"letters": "errors", "pause_after": 2});
    node.run_agent(&world.program("shop.pl", SHOP), "shop", options);
    for event in ["deny(a)", "deny(b)", "caught", "buy(tea)"] {
        node.broadcast(event);
    }
    assert_eq!(node.wait_query("shop", "sold(X)"), ["X = tea"]);
    assert!(node.letters("shop").is_empty());
    let log = world.run_ok(["log", "show", "--json"]);
    assert!(!log.contains("notes"), "{log}");
    hears(&world, &["throws"], 1, "dead letter of shop: the handler did not succeed: oops(1)");
    hears(&world, &["--json", "fails"], 1, r#""letter":true"#);
    hears(&world, &["quiet"], 2, "shop is paused; the event stays committed");
}

#[test]
fn another_agent_neither_hides_a_result_nor_stands_in_for_one_that_is_stopped() {
    let world = World::new();
    let node = world.up_with("shop", SHOP);
    let audit = "on(event(_, _, slow)) :- repeat, fail.\non(event(_, _, E)) :- E \\= echo(_).";
    node.run_agent(&world.program("audit.pl", audit), "audit", json!({}));
    hears(&world, &["echo(hi)"], 0, "hi");
    hears(&world, &["fails"], 1, "shop failed");
    hears(&world, &["--agent", "audit", "deny(a)"], 0, "handled by audit");
    std::thread::scope(|scope| {
        for n in 0..100 {
            let (node, request) = (&node, json!({"term": format!("echo({n})"), "wait": {}}));
            scope.spawn(move || {
                assert_eq!(node.post("/v1/broadcast", &request)["reply"]["value"], n)
            });
        }
    });
    world.run_ok(["agent", "stop", "shop"]);
    hears(&world, &["other"], 0, "handled by audit");
    let request = numbered(&node, "buy(tea)");
    assert_eq!(node.post("/v1/broadcast", &request)["reply"]["status"], "pending");
    node.run_agent(&world.program("shop.pl", SHOP), "shop", json!({}));
    assert_eq!(node.post("/v1/broadcast", &request)["reply"]["text"], "nth(1)");
    hears(&world, &["--timeout", "100ms", "slow"], 2, "has not handled the event in time");
}

#[test]
fn a_result_outlasts_the_feed() {
    let world = World::new();
    let node = world.up_with("shop", SHOP);
    let requests = ["buy(tea)", "fails"].map(|term| numbered(&node, term));
    let ask = || requests.each_ref().map(|request| node.post("/v1/broadcast", request));
    let first = ask();
    world.run_ok(["agent", "stop", "shop"]);
    for _ in 0..18 {
        node.broadcast(&format!("filler(\"{}\")", "x".repeat(1_000_000)));
    }
    assert_eq!(ask(), first);
}

#[test]
fn any_member_gives_the_same_reply_through_a_failover() {
    let mut group = Group::of_three_with("shop", SHOP);
    let holder = group.holder("shop");
    let request = numbered(group.places[holder].node(), "buy(tea)");
    let first = group.places[holder].node().post("/v1/broadcast", &request);
    assert_eq!(first["reply"]["text"], "nth(1)");
    let next = numbered(group.places[holder].node(), "buy(ink)");
    group.places[holder].kill();
    for place in group.running() {
        assert_eq!(place.node().post("/v1/broadcast", &next)["reply"]["text"], "nth(2)");
        assert_eq!(place.node().post("/v1/broadcast", &request), first);
    }
}

#[test]
fn results_are_sealed_by_the_subjects_of_their_event() {
    let world = World::new();
    let program = "
:- use_module(library(synod)).
:- agent(events(about/2+subject(1))).
on(event(_, _, about(Who, How))) :- call(How, private(Who)).
on(event(_, _, plain)) :- throw(about(annabel, private(annabel))).
";
    let node = world.up_with("crm", program);
    let requests = ["about(annabel, reply)", "about(annabel, refuse)", "about(annabel, throw)"]
        .map(|it| numbered(&node, it));
    for request in &requests {
        let text = node.post("/v1/broadcast", request)["reply"]["text"].to_string();
        assert!(text.contains("private(annabel)"), "{text}");
    }
    // No subject seals its dead letter.
    let text = node.post("/v1/broadcast", &numbered(&node, "plain"))["reply"]["text"].to_string();
    assert!(text.contains("about …: the values are left out"), "{text}");
    world.run_ok(["forget", "annabel", "--abandon"]);
    for request in &requests {
        assert_eq!(node.post("/v1/broadcast", request)["reply"]["status"], "unknown");
    }
    assert!(!world.run_ok(["log", "show", "--json"]).contains("annabel"));
}

#[test]
fn a_test_expects_replies_and_refusals() {
    let world = World::new();
    let tests = "
test(last) :- event(buy(a)), event(buy(b)), findall(X, effect(reply(X)), Xs), expect(Xs == [nth(1), nth(2)]).
test(refused) :- event(deny(a)), expect(effect(refuse(no(a)))), event(buy(b)), expect(effect(reply(nth(1)))).
test(caught) :- event(caught), expect(effect(refuse(caught))), \\+ sold(_), \\+ effect(reply(_)).
";
    let said = world.run_ok(["test", &world.program("shop.pl", &format!("{SHOP}{tests}"))]);
    assert!(said.contains("3 passed"), "{said}");
}
