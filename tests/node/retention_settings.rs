//! Tests of the three settings of retention: a node's own, that of the space, and the flag.

use crate::disk::on_disk_of;
use crate::group::{Group, Place, SPACE, ticket};
use crate::support::with_mounts;
use crate::world::wait_for;
use serde_json::json;

fn wait_keeps(place: &Place, retain: &str) {
    wait_for(retain, || place.node().space(SPACE)["retain"] == retain);
}

#[test]
fn all_members_follow_the_space_unless_they_have_a_setting_of_their_own() {
    let mut group = Group::of_three();
    group.places[1].world.run_ok(["space", "retain", SPACE, "everything"]);
    // No member can write anything else, and none has a session yet.
    group.places.iter_mut().for_each(Place::down);
    let start_full = |place: &Place| {
        place
            .world
            .up(&[&place.flags()[..], &["--min-free", "1000TiB", "--retain", "30d"]].concat())
    };
    let full: Vec<_> = group.places.iter().map(start_full).collect();
    assert_eq!(full[0].space(SPACE)["retain"], "30d");
    wait_for("the member with its own setting to be named", || {
        let ran = group.places[0].world.run(["space", "retain", SPACE, "1MiB", "--all-members"]);
        ran.code == 0 && ran.stdout.contains("but beta keeps everything")
    });
    wait_for("a member to follow", || full[2].space(SPACE)["retain"] == "1MiB");
    for node in full {
        node.down();
    }
    for place in &mut group.places {
        place.start();
    }
    wait_keeps(&group.places[1], "everything");
    group.places[1].world.run_ok(["space", "retain", SPACE, "default"]);
    group.places.iter().for_each(|place| wait_keeps(place, "1MiB"));
    let large = format!("p(\"{}\")", "x".repeat(200 << 10));
    wait_for("all logs to be cut", || {
        group.places[0].try_broadcast(&large);
        group.places.iter().all(|place| place.node().space(SPACE)["first"].as_u64() > Some(1))
    });
    // The new member gets a snapshot, and not the command with the setting.
    let mut new = Place::new("delta");
    new.start();
    assert_eq!(new.join(&ticket(&group.places[0], json!({}))).0, 200);
    wait_keeps(&new, "1MiB");
    new.world.run_ok(["space", "retain", SPACE, "default", "--all-members"]);
    wait_keeps(&group.places[0], "everything");
}

#[test]
fn the_flag_reaches_a_detached_node_and_the_setting_of_a_space_is_restored() {
    use crate::world::World;
    let (world, restored) = (World::on_loopback(), World::on_loopback());
    let config = world.program("node.toml", "retain = '30d'\nno-mdns = true\n");
    let backup = world.path().join("all.synod").display().to_string();
    world.run_ok(["up", "--detach", "--config", &config]);
    let before = world.run(["space", "list"]);
    let set = world.run(["space", "retain", "local", "2GiB", "--all-members"]);
    let saved = world.run(["backup", &backup]);
    world.run_ok(["down"]);
    assert!(before.stdout.contains(" 30d "), "{before:?}");
    assert_eq!((set.code, saved.code), (0, 0), "{set:?} {saved:?}");
    restored.run_ok(["restore", &backup]);
    let node = restored.up(&["--retain", "30d"]);
    assert_eq!(node.space("local")["retain"], "2GiB");
    node.down();
}

#[test]
fn retention_frees_a_disk_that_the_log_has_filled() {
    with_mounts("retention_settings::retention_frees_a_disk_that_the_log_has_filled", || {
        let world = on_disk_of("24m");
        let node = world.up(&["--min-free", "8MiB"]);
        let event = json!({ "term": format!("p(\"{}\")", "x".repeat(400 << 10)) });
        let write = || node.ask("POST", "/v1/broadcast", &event).unwrap();
        wait_for("a full disk", || write().1["code"] == "full");
        world.run_ok(["space", "retain", "local", "1MiB", "--all-members"]);
        wait_for("room", || node.space("local")["free_bytes"].as_u64() > Some(16 << 20));
        world.run_ok(["status", "--ready"]);
        assert_eq!(write().0, 200);
        node.down();
    });
}
