//! The log says who did what, keeps inputs from lesser tokens, and forgets users.

use super::Door;
use crate::world::{World, json_lines, wait_for};
use serde_json::{Value, json};
use std::path::Path;

const PROGRAM: &str = "
:- use_module(library(synod)).
:- agent(record(all)).
:- replicated(item/1).
:- exported(add(+item:atom, +pin:atom), [to(users), writes]).
:- exported(put(+item:atom, +pin:atom), [writes]).
add(Item, _) :- assertz(item(Item)).
put(Item, _) :- assertz(item(Item)).
";
const ANN: &str = "Ann@example.com";

pub(super) fn open(world: World, flags: &[&str]) -> Door {
    let secret = world.program("secret", &"s".repeat(40));
    let own = ["--web=127.0.0.1:0", "--jwt-issuer=i", "--jwt-audience=a", "--jwt-secret", &secret];
    let node = world.up(&[flags, &own].concat());
    let at = world.run_ok(["web", "url"]).trim().replace("http://", "");
    Door { world, node, at }
}

fn shop(world: World, flags: &[&str]) -> Door {
    let door = open(world, flags);
    door.node.run_agent(&door.world.program("shop.pl", PROGRAM), "shop", json!({}));
    door
}

fn add(door: &Door, user: &str, item: &str) {
    let jwt = door.world.run_ok(["web", "jwt", user]);
    let body = json!({"item": item, "pin": "hunter2"}).to_string();
    let (status, text) = door.rpc(jwt.trim(), "shop/add", item, &body);
    assert_eq!(status, 200, "{text}");
}

fn callers(world: &World) -> Vec<Value> {
    let entries = json_lines(&world.run(["log", "show", "--call=add", "--json"]).stdout);
    entries.iter().map(|entry| entry["calls"][0]["caller"].clone()).collect()
}

pub(super) fn is_stored(path: &Path, text: &str) -> bool {
    match path.read_dir() {
        Ok(all) => all.flatten().any(|it| is_stored(&it.path(), text)),
        Err(_) => std::fs::read(path).is_ok_and(|it| String::from_utf8_lossy(&it).contains(text)),
    }
}

#[test]
fn writes_name_their_calls_and_only_administrators_see_inputs() {
    let door = shop(World::on_loopback(), &[]);
    let (world, read) = (&door.world, door.token(&["--role", "write"]));
    add(&door, ANN, "tea");
    add(&door, "bob", "jam");
    let ann = "in add/2 for user('Ann@example.com')";
    for filter in [["--caller", ANN], ["--fact", "item(tea)"]] {
        let shown = world.run_ok([["log", "show"], filter].concat());
        assert!(shown.lines().count() == 1 && shown.contains(&format!("+item(tea) ({ann})")));
    }
    let proof = world.run_ok(["why", "item(tea), item(jam)", "--caller", ANN]);
    assert!(proof.contains(ann) && !proof.contains("jam") && !proof.contains("hunter2"), "{proof}");
    let url = format!("--node=http://{}", door.at);
    let file = world.path().join("log.cbor").display().to_string();
    let export = || world.run([&url, "--token", &read, "log", "export", &file]);
    assert_eq!(export().code, 0, "the inputs of users are sealed");

    world.run_ok(["transact", "put(ham, hunter2)"]);
    let shown = world.run_ok(["log", "show", "--call=put/2", "--inputs"]);
    assert!(shown.contains("+item(ham) (in put/2 for local with put(ham,hunter2))"), "{shown}");
    let last = door.node.space("local")["index"].clone();
    for query in ["", "?fact=item(_)", &format!("?follow=true&from=1&to={last}")] {
        let head = format!("Authorization: Bearer {read}");
        let (_, _, all) = door.send(&format!("GET /v1/log{query}"), &[&head], "");
        assert!(
            all.contains("put/2") && !all.contains("hunter2") && !all.contains("$run"),
            "{all}"
        );
    }
    assert_eq!(door.ask(&read, "GET /v1/log?inputs=true", &Value::Null).0, 403);
    assert!(export().stderr.contains("needs a token with the role admin"));
}

#[test]
fn a_user_is_forgotten_where_no_subject_is_declared() {
    let door = shop(World::on_loopback(), &[]);
    let world = &door.world;
    add(&door, ANN, "tea");
    add(&door, "bob", "jam");
    assert!(!is_stored(&world.data, ANN) && !is_stored(&world.data, "hunter2"));
    assert!(world.run(["forget", "nobody"]).stderr.contains("no user of that name"));
    assert!(world.run_ok(["forget", ANN]).contains("in 1 calls"));
    world.run_ok(["forget", ANN]);
    assert_eq!(callers(world), ["forgotten", "user(bob)"]);
    assert_eq!(door.node.query("shop", "item(X)").len(), 2);
    let replayed = world.run(["replay", "--agent", &world.program("shop.pl", PROGRAM)]);
    assert!(replayed.stdout.contains("0 of 2 runs") && replayed.stderr.contains("forgotten"));

    let [backup, export] = ["a", "b"].map(|it| world.path().join(it).display().to_string());
    world.run_ok(["backup", &backup]);
    world.run_ok(["log", "export", &export]);
    let blind = world.run(["replay", &export, "--agent", &world.program("shop.pl", PROGRAM)]);
    assert!(blind.code == 1 && blind.stderr.contains("space are not here"), "{blind:?}");
    let [restored, imported] = [World::new(), World::on_loopback()];
    restored.run_ok(["restore", &backup]);
    assert_eq!(callers(&restored), ["forgotten", "user(bob)"]);
    imported.run_ok(["log", "import", &export]);
    let imported = shop(imported, &[]);
    add(&imported, "cy", "oil");
    assert_eq!(callers(&imported.world), ["forgotten", "forgotten", "user(cy)"]);
}

#[test]
fn the_first_user_needs_only_a_quorum_and_the_others_fetch_the_keys() {
    let mut group = crate::group::Group::of_three();
    let observer = crate::observers::observer(&group, "watcher");
    group.places[1].down();
    let door = shop(World::of_folder(&group.places[1].world.data), &group.places[1].flags());
    group.places[2].down();
    add(&door, "bob", "jam");
    group.places[2].start();
    let wait = |caller| {
        for place in [&group.places[0], &group.places[2], &observer] {
            wait_for(caller, || callers(&place.world) == [caller]);
        }
    };
    wait("user(bob)");
    group.places[2].world.run_ok(["forget", "user(bob)"]);
    wait("forgotten");
}
