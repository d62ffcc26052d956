//! Tests of copied data folders. A copy must not take part until a person has said which node it is.

use crate::group::{Group, Place, SPACE, ticket};
use crate::world::wait_for;
use serde_json::{Value, json};
use std::process::Command;

const KEEP: &str = ":- replicated(kept/1).\non(event(_, _, keep(N))) :- assertz(kept(N)).\n";

fn keep(place: &Place, n: u32) {
    let (status, answer) = place.try_broadcast(&format!("keep({n})"));
    assert_eq!(status, 200, "{answer}");
}

/// Returns how many facts a node has.
fn kept(place: &Place) -> usize {
    let shown = place.world.run(["facts", "kept(N)", "--local", "--space", SPACE]);
    shown.stdout.lines().filter(|line| line.contains("kept(")).count()
}

/// Returns why the space is closed on a node.
fn why_closed(place: &Place) -> Option<String> {
    let space = place.node().space(SPACE);
    (space["role"] == "closed").then(|| space["read_only"].as_str().map(str::to_owned))?
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_copy_takes_no_seat_until_somebody_says_which_node_it_is() {
    let mut group = Group::of_three_with("a", &format!(":- use_module(library(synod)).\n{KEEP}"));
    keep(&group.places[0], 1);
    wait_for("the fact", || group.places.iter().all(|place| kept(place) == 1));
    group.places[2].down();
    let mut copy = Place::new("gamma");
    let copied =
        Command::new("cp").arg("-a").args([&group.places[2].world.data, &copy.world.data]).status();
    assert!(copied.unwrap().success());
    group.places[2].start();
    group.wait_voters(3);
    // After these writes, the copy would look like a voter that has lost data.
    (2..=20).for_each(|n| keep(&group.places[2], n));
    let voters = |group: &Group| group.places[0].members()["members"].clone();
    let before = voters(&group);

    copy.start();
    let mut why = String::new();
    wait_for("the copy to keep out", || {
        why = why_closed(&copy).unwrap_or_default();
        !why.is_empty()
    });
    for part in ["was copied", "this node's identity", "up --restored", "up --original"] {
        assert!(why.contains(part), "{part}: {why}");
    }
    let (status, answer) = copy.try_broadcast("keep(0)");
    assert_eq!((status, &answer["code"]), (500, &json!("damaged")), "{answer}");
    // The first of the others that has met both, since the copy then keeps out.
    wait_for("a warning of another node", || {
        group.places[..2].iter().any(|place| {
            let message = place.node().get("/v1/status")["warnings"].to_string();
            message.contains("two nodes have the identity") && message.contains("copied")
        })
    });
    // It does not take part while the other node is away either.
    copy.down();
    group.places[2].down();
    copy.start();
    assert!(why_closed(&copy).is_some_and(|why| why.contains("up --restored")));
    group.places[2].start();
    group.wait_voters(3);
    (21..=30).for_each(|n| keep(&group.places[2], n));
    assert_eq!(ids(&voters(&group)), ids(&before), "nobody has joined anew");

    copy.down();
    let flags = [&copy.flags()[2..], &["--restored"]].concat();
    let restored = copy.world.up(&flags);
    let status = restored.get("/v1/status");
    let name = status["node"].as_str().unwrap();
    assert!(name.starts_with("gamma-") && name.len() == "gamma-".len() + 4, "{name}");
    assert_eq!(kept(&copy), 1, "what it had can be read");
    let refused = restored.ask("POST", "/v1/broadcast", &json!({"term": "keep(0)"})).unwrap();
    assert_eq!((refused.0, &refused.1["code"]), (410, &json!("removed")), "{refused:?}");
    restored.down();

    // With a ticket it becomes another member.
    copy.start();
    copy.world.run_ok(["space", "leave", SPACE]);
    let (status, answer) = copy.join(&ticket(&group.places[0], json!({})));
    assert_eq!(status, 200, "{answer}");
    wait_for("all facts", || kept(&copy) == 30);
    keep(&copy, 31);
    keep(&group.places[2], 32);
}

#[test]
fn the_node_whose_copy_is_gone_takes_its_seat_again() {
    let mut group = Group::of_three();
    group.places[2].down();
    let mut copy = Place::new("gamma");
    let data = [&group.places[2].world.data, &copy.world.data];
    assert!(Command::new("cp").arg("-a").args(data).status().unwrap().success());
    // The copy starts first.
    copy.start();
    wait_for("it to be taken for the node", || copy.try_broadcast("here").0 == 200);
    group.places[2].start();
    wait_for("the other to keep out", || why_closed(&group.places[2]).is_some());
    copy.down();
    group.places[2].down();
    let flags = [&group.places[2].flags()[..], &["--original"]].concat();
    let original = group.places[2].world.up(&flags);
    wait_for("a write", || {
        original.ask("POST", "/v1/broadcast", &json!({"term": "back"})).unwrap().0 == 200
    });
}

fn ids(members: &Value) -> Vec<u64> {
    members.as_array().unwrap().iter().map(|member| member["id"].as_u64().unwrap()).collect()
}
