//! Tests of observers: they follow what members write, through restarts, failovers and compaction of the log, and
//! cannot write.

use crate::group::{Group, Place, SPACE, ticket};
use crate::world::{json_lines, wait_for};
use serde_json::{Value, json};

const NOTED: &str = "
:- use_module(library(synod)).
:- replicated(noted/1).
on(event(_, _, note(X))) :- assertz(noted(X)).
on(event(_, _, who)) :- space_members(Ms), assertz(noted(Ms)).
";

fn observe(place: &Place, ticket: &str) -> (u16, Value) {
    let join = json!({ "ticket": ticket, "observe": true });
    place.node().ask("POST", "/v1/spaces/join", &join).unwrap()
}

/// Starts a node that observes the group's space.
pub(crate) fn observer(group: &Group, name: &'static str) -> Place {
    let mut place = Place::new(name);
    place.start();
    let (status, answer) = observe(&place, &ticket(&group.places[0], json!({})));
    assert_eq!(status, 200, "{answer}");
    assert_eq!(answer["role"], "observer", "{answer}");
    place
}

fn index(place: &Place) -> u64 {
    place.members()["index"].as_u64().unwrap()
}

fn place_of(place: &Place, at: u64) -> Value {
    place.node().get(&format!("/v1/log/place?space={SPACE}&at={at}"))
}

/// Waits until an observer has reached a member's index, and compares their chains.
fn wait_same(member: &Place, observer: &Place) {
    let agreed = index(member);
    wait_for("the observer to catch up", || index(observer) >= agreed);
    assert_eq!(place_of(member, agreed), place_of(observer, agreed));
}

/// Returns an observer's counters.
fn observed(place: &Place) -> Value {
    place.node().space(SPACE)["observed"].clone()
}

fn facts(place: &Place, pattern: &str, local: bool) -> (u16, Value) {
    let request = json!({ "pattern": pattern, "local": local, "space": SPACE });
    place.node().ask("POST", "/v1/facts", &request).unwrap()
}

#[test]
fn an_observer_sees_what_members_write_and_writes_nothing() {
    let group = Group::of_three_with("notes", NOTED);
    let one = &group.places[0];
    one.node().broadcast("note(before)");
    one.node().wait_query("notes", "noted(before)");
    let mut watcher = observer(&group, "watcher");
    wait_same(one, &watcher);

    // What a member has acknowledged is visible at once, since the observer asks a voter for the current index.
    for n in 0..5 {
        one.node().broadcast(&format!("note({n})"));
        one.node().wait_query("notes", &format!("noted({n})"));
        let (status, found) = facts(&watcher, &format!("noted({n})"), false);
        assert_eq!((status, found["facts"].as_array().map(Vec::len)), (200, Some(1)), "{found}");
    }
    // Gossip alone suffices once voters know that there are observers.
    wait_for("heads that are gossiped", || observed(&watcher)["heads"].as_u64() > Some(2));
    let (status, found) = facts(&watcher, "noted(X)", true);
    assert_eq!(status, 200, "{found}");
    assert!(found["stale_ms"].as_u64() < Some(5_000), "a voter has just spoken: {found}");

    let refused = [
        ("/v1/broadcast", json!({ "term": "note(mine)", "space": SPACE })),
        ("/v1/session", json!({ "label": "me", "space": SPACE })),
        ("/v1/run", json!({ "program": watcher.world.program("notes.pl", NOTED), "space": SPACE })),
        ("/v1/spaces/tickets?space=shared", json!({})),
        ("/v1/spaces/members/promote?space=shared", json!({ "member": "alpha" })),
        (
            "/v1/spaces/shared/recover",
            json!({ "understood": "recover shared and lose what others have" }),
        ),
    ];
    for (path, body) in refused {
        let (status, answer) = watcher.node().ask("POST", path, &body).unwrap();
        assert_eq!((status, &answer["code"]), (409, &json!("observer")), "{path}: {answer}");
        assert!(answer["message"].as_str().unwrap().contains("observes"), "{answer}");
    }
    let member = json!({ "member": "watcher" });
    let path = "/v1/spaces/members/promote?space=shared";
    wait_for("the directory", || {
        let members = one.members();
        members["observers"][0]["node"] == "watcher"
    });
    let (status, answer) = one.node().ask("POST", path, &member).unwrap();
    assert_eq!((status, &answer["code"]), (409, &json!("observer")), "{answer}");
    let shown = one.world.run_ok(["space", "members", SPACE]);
    assert!(shown.contains("observer"), "{shown}");
    one.node().broadcast("who");
    one.node().wait_query("notes", "noted([_|_])");
    let found = one.node().query("notes", "noted([M|Ms])");
    assert!(found[0].contains("member(watcher,observer)"), "{found:?}");
    assert_eq!(found[0].matches(",voter)").count(), 3, "{found:?}");

    // It continues after a restart of its node.
    watcher.kill();
    for n in 5..20 {
        one.node().broadcast(&format!("note({n})"));
    }
    watcher.start();
    wait_same(one, &watcher);
    let log = |place: &Place| place.world.run_ok(["log", "show", "--space", SPACE, "--json"]);
    let (theirs, ours) = (log(one), log(&watcher));
    assert!(theirs.starts_with(ours.trim_end()) || ours.starts_with(theirs.trim_end()));

    let left = watcher.world.run_ok(["space", "leave", SPACE]);
    assert!(left.contains("left shared"), "{left}");
    assert!(watcher.node().get("/v1/spaces").as_array().unwrap().len() == 1);
}

#[test]
fn an_observer_follows_through_the_leaders_death_and_says_how_old_it_is() {
    let mut group = Group::of_three();
    let watcher = observer(&group, "watcher");
    let leader = group.leader();
    assert_eq!(group.places[leader].try_broadcast("before").0, 200);
    group.places[leader].kill();
    let other = (leader + 1) % 3;
    wait_for("a write", || group.places[other].try_broadcast("after").0 == 200);
    wait_same(&group.places[other], &watcher);
    // Without voters, only local reads work, and they report their age.
    let rest: Vec<usize> = (0..3).filter(|n| *n != leader).collect();
    for n in rest {
        group.places[n].kill();
    }
    wait_for("it to notice", || facts(&watcher, "noted(X)", false).0 == 503);
    wait_for("it to be old", || {
        facts(&watcher, "noted(X)", true).1["stale_ms"].as_u64() > Some(2_000)
    });
    for place in &mut group.places {
        place.start();
    }
    group.wait_voters(3);
    wait_for("a write", || group.places[0].try_broadcast("again").0 == 200);
    wait_same(&group.places[0], &watcher);
}

#[test]
fn an_observer_that_needs_what_was_let_go_takes_a_snapshot() {
    let group = Group::of_three();
    let one = &group.places[group.leader()];
    for place in &group.places {
        place.node().post("/v1/spaces/shared/retain", &json!({ "retain": "1MiB" }));
    }
    let text = "x".repeat(40_000);
    for n in 0..120 {
        one.node().broadcast(&format!("note({n}, \"{text}\")"));
    }
    let first = |place: &Place| place.node().space(SPACE)["first"].as_u64().unwrap();
    for place in &group.places {
        wait_for("the log to be cut", || first(place) > 10);
    }
    let mut watcher = observer(&group, "watcher");
    wait_same(one, &watcher);
    assert_eq!(observed(&watcher)["snapshots"], 1);
    assert!(first(&watcher) > 10, "what is before was let go");
    // Its data are complete after a restart.
    watcher.kill();
    watcher.start();
    one.node().broadcast("note(last)");
    wait_same(one, &watcher);
    assert_eq!(observed(&watcher)["snapshots"], 0);
    // A second observer may get the data of the first.
    let second = observer(&group, "second");
    wait_same(one, &second);
}

#[test]
fn an_observer_follows_a_recovery_and_a_spent_ticket_lets_nobody_in() {
    let mut group = Group::of_three();
    let watcher = observer(&group, "watcher");
    assert_eq!(group.places[0].try_broadcast("before").0, 200);
    group.wait_agree();
    wait_same(&group.places[0], &watcher);
    let old = ticket(&group.places[0], json!({}));
    group.places[0].node().post("/v1/spaces/tickets/revoke?space=shared", &Value::Null);
    let mut late = Place::new("late");
    late.start();
    let (status, answer) = observe(&late, &old);
    assert_eq!((status, &answer["code"]), (502, &json!("join")), "{answer}");
    group.wait_agree();
    wait_same(&group.places[0], &watcher);
    for n in [1, 2] {
        group.places[n].kill();
    }
    wait_for("it to notice", || group.places[0].members()["leader"].is_null());
    let words = "recover shared and lose what others have";
    let path = "/v1/spaces/shared/recover";
    group.places[0].node().post(path, &json!({ "understood": words }));
    wait_for("a write", || group.places[0].try_broadcast("after").0 == 200);
    wait_same(&group.places[0], &watcher);
    wait_for("its generation", || watcher.members()["generation"] == 1);
    let here = watcher.members()["observers"][0].clone();
    assert!(here["is_here"] == true && here["trouble"].is_null(), "{here}");
}

/// Returns what `synod doctor` finds about the space.
fn diagnosed(place: &Place) -> Value {
    let findings = json_lines(&place.world.run(["doctor", "--json"]).stdout);
    let of_space = findings.iter().find(|found| found["what"] == format!("space {SPACE}"));
    of_space.unwrap_or_else(|| panic!("{findings:?}")).clone()
}

#[test]
fn an_observer_is_told_apart_from_a_member_that_is_in_need() {
    let group = Group::of_three_with("notes", NOTED);
    let watcher = observer(&group, "watcher");
    wait_same(&group.places[0], &watcher);
    wait_for("it to be well", || diagnosed(&watcher)["state"] == "ok");
    let found = diagnosed(&watcher);
    assert!(found["found"].as_str().unwrap().contains("observed"), "{found}");
    for args in [&["query", "noted(X)"][..], &["query", "noted(X)", "--agent", "notes"], &["repl"]]
    {
        let asked = watcher.world.run(args);
        assert_eq!(asked.code, 2, "{args:?}: {asked:?}");
        for expected in ["only observes shared", "synod facts"] {
            assert!(asked.stderr.contains(expected), "{args:?}: {expected}: {asked:?}");
        }
    }
}

#[test]
fn an_observer_uses_up_a_ticket_and_once_removed_needs_a_new_one() {
    let [mut owner, mut auditor] = ["alpha", "auditor"].map(Place::new);
    owner.start().post("/v1/spaces", &json!({ "name": SPACE }));
    auditor.start();
    let is_refused = |place: &Place, ticket: &str| observe(place, ticket).1["code"] == "join";
    let listed = || owner.members()["observers"].as_array().map_or(0, Vec::len);
    let once = ticket(&owner, json!({ "uses": 1 }));
    for _ in 0..2 {
        assert_eq!(observe(&auditor, &once).0, 200, "the command can be repeated");
    }
    auditor.world.run_ok(["space", "leave", SPACE]);
    assert_eq!(listed(), 0);
    assert!(is_refused(&auditor, &once));
    assert_eq!(auditor.join(&once).1["code"], "join");

    let old = ticket(&owner, json!({}));
    assert_eq!(observe(&auditor, &old).0, 200);
    auditor.down();
    assert_eq!(listed(), 1, "it is listed while it is away");
    let removed = owner.world.run(["space", "remove", "auditor", "--space", SPACE]);
    assert!(removed.code == 0 && removed.stderr.contains("tickets were revoked"), "{removed:?}");
    let after = owner.node().broadcast("after");
    auditor.start();
    let trouble = || auditor.members()["observers"][0]["trouble"].to_string();
    wait_for("it to be told", || trouble().contains("was removed"));
    assert!(index(&auditor) < after && listed() == 0);
    assert!(is_refused(&auditor, &old));

    assert_eq!(observe(&auditor, &ticket(&owner, json!({}))).0, 200);
    wait_same(&owner, &auditor);
    assert_eq!(trouble(), "null");
}

#[test]
fn an_observer_whose_log_is_damaged_follows_anew() {
    let group = Group::of_three();
    let mut watcher = observer(&group, "watcher");
    for n in 0..30 {
        assert_eq!(group.places[0].try_broadcast(&format!("event({n})")).0, 200);
    }
    wait_same(&group.places[0], &watcher);
    watcher.down();
    let folder = watcher.world.data.join("spaces").join(SPACE);
    crate::rejoin::damage(&watcher);
    watcher.start();
    wait_same(&group.places[0], &watcher);
    let left = std::fs::read_dir(watcher.world.data.join("left")).unwrap();
    assert_eq!(left.count(), 1, "what was there is kept aside");
    // Once it has caught up, it no longer needs the members that let it in.
    let agreed = index(&watcher);
    watcher.down();
    watcher.start();
    wait_for("its place to be noted", || {
        let text = std::fs::read(folder.join("observer.json")).unwrap();
        let file: Value = serde_json::from_slice(&text).unwrap();
        file["at"]["index"].as_u64() >= Some(agreed)
    });
    // The same after a loss of the log.
    watcher.down();
    std::fs::remove_dir_all(folder.join("log")).unwrap();
    watcher.start();
    wait_same(&group.places[0], &watcher);
}

#[test]
fn an_observer_that_cannot_be_opened_costs_the_node_nothing_else() {
    let group = Group::of_three();
    let mut watcher = observer(&group, "watcher");
    wait_same(&group.places[0], &watcher);
    watcher.down();
    let file = watcher.world.data.join("spaces").join(SPACE).join("observer.json");
    std::fs::write(&file, "{").unwrap();
    watcher.start();
    let local = json!({ "term": "event(here)", "space": "local" });
    assert_eq!(watcher.node().ask("POST", "/v1/broadcast", &local).unwrap().0, 200);
    let (status, answer) = facts(&watcher, "p(_)", false);
    assert_eq!((status, &answer["code"]), (500, &json!("damaged")), "{answer}");
    assert!(answer["message"].as_str().unwrap().contains("observer.json"), "{answer}");
    assert_eq!(diagnosed(&watcher)["state"], "bad");
    let new = ticket(&group.places[0], json!({}));
    let (status, answer) = observe(&watcher, &new);
    assert_eq!((status, &answer["code"]), (500, &json!("damaged")), "{answer}");
    // The error names this command.
    watcher.world.run_ok(["space", "leave", SPACE]);
    assert_eq!(observe(&watcher, &new).0, 200);
    wait_same(&group.places[0], &watcher);
}
