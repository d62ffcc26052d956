//! Tests of what members say of an agent that is behind, or from which retention has taken events.

use crate::group::{Group, Place, SPACE};
use crate::world::{Node, World, wait_for};
use serde_json::{Value, json};
use std::time::Instant;

const PROGRAM: &str = "
:- use_module(library(synod)).
:- replicated(seen/1).
on(event(_, _, item(N, _))) :- assertz(seen(N)).
on(event(_, _, bad)) :- throw(bad).
";

/// Returns the agent as a node shows it among those of a whole space.
fn in_whole(node: &Node, space: &str) -> Value {
    let status = node.get("/v1/status?whole=true");
    let whole = status["whole"].as_array().unwrap().iter().find(|it| it["space"] == space);
    whole.unwrap()["agents"][0].clone()
}

#[test]
fn the_lag_is_the_age_of_the_oldest_event_on_every_member() {
    let group = Group::of_three_with("a", PROGRAM);
    group.places.iter().for_each(|place| _ = place.world.run_ok(["agent", "stop", "a"]));
    let (sender, before) = (&group.places[0], Instant::now());
    assert_eq!(sender.try_broadcast("other").0, 200);
    group.wait_agree();
    group.places.iter().for_each(|place| assert_eq!(place.node().agent("a")["lag_seconds"], 0.0));
    assert_eq!(sender.try_broadcast("item(1, x)").0, 200);
    let sent = Instant::now();
    assert_eq!(sender.try_broadcast("item(2, x)").0, 200);
    group.wait_agree();
    for place in &group.places {
        let least = sent.elapsed().as_secs_f64() - 0.002;
        for agent in [place.node().agent("a"), in_whole(place.node(), SPACE)] {
            let (age, most) =
                (agent["lag_seconds"].as_f64().unwrap(), before.elapsed().as_secs_f64());
            assert!(age > 0.0 && (least..=most).contains(&age), "{least} to {most}: {agent}");
        }
    }
    assert_eq!(sender.run("a", PROGRAM).0, 200);
    for place in &group.places {
        place.node().wait_agent("a", |it| it["lag"] == 0 && it["lag_seconds"] == 0.0);
    }
}

#[test]
fn a_backlog_is_found_before_the_feed() {
    let world = World::new();
    let node = world.up(&[]);
    let options = json!({ "letters": "errors", "pause_after": 1 });
    node.run_agent(&world.program("a.pl", PROGRAM), "a", options);
    node.broadcast("bad");
    node.wait_agent("a", |it| it["state"] == "paused");
    node.broadcast("other");
    let oldest = node.broadcast("item(1, x)");
    // These push it out of the node's memory.
    let large = format!("other({})", "x".repeat(900_000));
    (0..24).for_each(|_| _ = node.broadcast(&large));
    let index = || node.space("local")["index"].as_u64().unwrap();
    let (least, lag, most) = (index(), node.agent("a")["lag"].as_u64().unwrap(), index());
    assert!((least..=most).contains(&(oldest + lag - 1)), "{lag} from {oldest} to {most}");
    let agent = node.agent("a");
    assert!(agent["lag_seconds"].as_f64() > Some(0.0), "{agent}");
}

#[test]
fn what_retention_has_taken_shows_on_every_member_also_without_the_holder() {
    let mut group = Group::of_three();
    let says = |place: &Place| place.world.run_ok(["status"]).contains("commands that retention");
    assert_eq!(group.places[2].run("a", PROGRAM).0, 200);
    group.places[2].world.run_ok(["agent", "stop", "a"]);
    let path = format!("/v1/spaces/{SPACE}/retain");
    group.places.iter().for_each(|it| _ = it.node().post(&path, &json!({ "retain": "1MiB" })));
    let large = format!("item(0, \"{}\")", "x".repeat(900_000));
    (0..24).for_each(|_| assert_eq!(group.places[0].try_broadcast(&large).0, 200));
    wait_for("the log to be cut", || {
        group.places[2].node().space(SPACE)["first"].as_u64() > Some(20)
    });
    assert!(!says(&group.places[0]));
    assert_eq!(group.places[2].run("a", PROGRAM).0, 200);
    group.places.iter().for_each(|place| wait_for("the warning", || says(place)));
    group.places[2].kill();
    group.places[..2].iter().for_each(|place| wait_for("the warning to stay", || says(place)));
}
