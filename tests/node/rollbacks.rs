//! Tests of voters that are started from old copies of their folders, and so begin a second history.

use crate::group::{Group, Place, SPACE, ticket};
use crate::rejoin::{
    copy, id, reasons, roll_back, wait_rejoined, wait_votes_anew, with_events, write,
};
use crate::world::wait_for;
use serde_json::json;
use std::fs;

/// Two nodes commit 20 events. One of them goes back to an old copy and commits others with the third, in the same term
/// unless votes were split.
fn another_history_in_the_same_term_is_found_at_once(others: usize) {
    let mut group = with_events(Group::of_three(), 0, 5);
    let before = id(&group.places[1]).unwrap();
    group.places.iter_mut().for_each(Place::kill);
    let data = group.places[0].world.data.clone();
    let kept = data.with_extension("copy");
    copy(&data, &kept);
    let start_with = |group: &mut Group, other: usize| {
        group.places[0].start();
        group.places[other].start();
        wait_for("a quorum", || group.places[other].try_broadcast("event(first)").0 == 200);
        group.places[other].members()["term"].as_u64().unwrap()
    };
    let term = start_with(&mut group, 1);
    write(&group.places[1], 20);
    group.places[..2].iter_mut().for_each(Place::kill);
    fs::remove_dir_all(&data).unwrap();
    roll_back(&kept, &data);
    while start_with(&mut group, 2) < term {
        [0, 2].into_iter().for_each(|n| group.places[n].kill());
    }
    write(&group.places[2], others);
    group.places[1].start();
    wait_rejoined(&group.places[1], before);
    group.wait_whole();
    let why = reasons(&group.places[1]);
    assert!(why[0].starts_with("entry "), "not only at a checkpoint: {why:?}");
    let warns = |place: &Place| place.world.run_ok(["status"]).contains("data loss: ");
    wait_for("an alarm on every member", || group.running().all(warns));
    fs::remove_dir_all(group.places[1].world.data.join("left")).unwrap();
    wait_for("its end", || !group.running().any(warns));
}

#[test]
fn a_copy_elects_nobody_until_the_voter_with_the_writes_is_back() {
    let mut group = with_events(Group::of_three(), 0, 5);
    group.places[1].down();
    let data = group.places[1].world.data.clone();
    let kept = data.with_extension("copy");
    copy(&data, &kept);
    group.places[1].start();
    group.places[2].down();
    wait_for("a quorum", || group.places[0].try_broadcast("event(paid)").0 == 200);
    group.places[..2].iter_mut().for_each(Place::kill);
    fs::remove_dir_all(&data).unwrap();
    copy(&kept, &data);
    // A restart does not make it an original.
    group.places[1].start();
    group.places[1].down();
    group.places[1].start();
    group.places[2].start();
    assert_eq!(group.places[2].try_broadcast("event(later)").0, 503);
    let withholds = |place: &Place| place.world.run_ok(["status"]).contains("withholds its vote");
    assert!(withholds(&group.places[1]));
    group.places[0].start();
    group.wait_whole();
    let log = || group.places[2].world.run_ok(["log", "show", "--space", SPACE]);
    wait_for("the write", || log().contains("event(paid)"));
    wait_for("its vote", || !withholds(&group.places[1]));
}

#[test]
fn voters_that_were_all_moved_elect_a_leader() {
    let mut group = with_events(Group::of_three(), 0, 5);
    for place in &mut group.places {
        place.down();
        let (data, old) = (&place.world.data, place.world.data.with_extension("old"));
        fs::rename(data, &old).unwrap();
        copy(&old, data);
    }
    for place in &mut group.places {
        place.start();
    }
    wait_for("a quorum", || group.places[0].try_broadcast("event(moved)").0 == 200);
}

#[test]
fn a_shorter_history_in_the_same_term_is_found_at_once() {
    another_history_in_the_same_term_is_found_at_once(2);
}

#[test]
fn a_longer_history_in_the_same_term_is_found_at_once() {
    another_history_in_the_same_term_is_found_at_once(40);
}

#[test]
fn a_founder_from_before_the_others_joined_stops_leading_and_joins_anew() {
    // With the same term as the others, and with a lower one.
    for restarts in [0, 2] {
        let mut places = ["alpha", "beta", "gamma"].map(Place::new);
        places[0].start().post("/v1/spaces", &json!({ "name": SPACE }));
        write(&places[0], 5);
        places[0].kill();
        let data = places[0].world.data.clone();
        let kept = data.with_extension("copy");
        copy(&data, &kept);
        for _ in 0..restarts {
            places[0].start();
            write(&places[0], 1);
            places[0].kill();
        }
        places[0].start();
        let ticket = ticket(&places[0], json!({}));
        for place in &mut places[1..] {
            place.start();
            assert_eq!(place.join(&ticket).0, 200);
        }
        let mut group = Group { places: places.into() };
        group.wait_voters(3);
        group.places[0].kill();
        wait_for("a quorum", || group.places[1].try_broadcast("event(kept)").0 == 200);
        fs::remove_dir_all(&data).unwrap();
        copy(&kept, &data);
        group.places[0].start();
        wait_votes_anew(&group.places[0], 1, &group.places[1]);
        group.wait_whole();
        let world = &group.places[0].world;
        assert!(world.run_ok(["log", "show", "--space", SPACE]).contains("event(kept)"));
        assert!(world.run_ok(["status"]).contains("data loss: "));
    }
}

#[test]
fn if_most_voters_have_another_history_than_the_leader_all_stop_and_either_can_be_kept() {
    let mut group = with_events(Group::of_three(), 0, 5);
    group.places.iter_mut().for_each(Place::kill);
    let data = group.places[0].world.data.clone();
    let kept = data.with_extension("copy");
    copy(&data, &kept);
    let mut write_with = |other: usize, event: &str| {
        group.places[0].start();
        group.places[other].start();
        wait_for("a quorum", || group.places[other].try_broadcast(event).0 == 200);
        write(&group.places[other], 3);
        group.wait_agree();
        let term = group.places[other].members()["term"].as_u64().unwrap();
        [0, other].into_iter().for_each(|n| group.places[n].down());
        term
    };
    let first = (0..4).map(|_| write_with(1, "event(first)")).max().unwrap();
    fs::remove_dir_all(&data).unwrap();
    roll_back(&kept, &data);
    assert!(write_with(2, "event(second)") < first);
    // Of the first two, only the one with the higher term can be elected.
    group.places[1].start();
    for n in [0, 2] {
        group.places[n].start();
        let world = &group.places[n].world;
        wait_for("the warning", || world.run_ok(["status"]).contains("data loss: "));
    }
    wait_for("no leader", || group.places[1].members()["leader"].is_null());
    group.places[2].down();
    let world = &group.places[2].world;
    let backup = world.path().join("second").display().to_string();
    world.run_ok(["backup", &backup, "--space", SPACE]);
    group.places[2].start();
    let world = &group.places[2].world;
    world.run_ok(["space", "leave", SPACE]);
    world.run_ok(["space", "create", SPACE, "--from", &backup]);
    assert!(world.run_ok(["log", "show", "--space", SPACE]).contains("event(second)"));
}
