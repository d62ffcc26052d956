//! Nodes and their introducer.

use super::{address_of, json_of, split};
use crate::world::{Node, World, wait_for};
use serde_json::{Value, json};

fn registrations(introducer: &Node) -> Value {
    introducer.get("/v1/peers/registered")["registrations"].clone()
}

#[test]
fn strangers_find_each_other_by_an_introducer_that_was_killed_between_their_visits() {
    let [hub, early, late] = std::array::from_fn(|_| World::on_loopback());
    let introducer = hub.up(&["--introducer"]);
    let at = address_of(&hub);
    let first = early.up(&["--peer", &at]);
    let first_at = address_of(&early);
    wait_for("the registration", || registrations(&introducer)[0]["peer"] == split(&first_at).1);
    first.kill();
    introducer.kill();
    // Nodes tell each other of their address books. Without those, the registration is all that leads to the first.
    for world in [&hub, &early] {
        drop(std::fs::remove_file(world.data.join("address-book.json")));
    }
    let _first = early.up(&[]);
    let _introducer = hub.up(&["--introducer"]);
    let listed = json_of(&hub, &["peer", "registered", "--namespace", "synod"]);
    assert_eq!(listed[0]["addresses"], json!([split(&first_at).0]));

    let second = late.up(&["--peer", split(&at).0]);
    wait_for("the strangers to meet", || {
        let known = second.get("/v1/peers/known");
        let first = known.as_array().unwrap().iter().find(|it| it["peer"] == split(&first_at).1);
        first.is_some_and(|first| first["connected"] == true && first["wanted"] == false)
    });
}

#[test]
fn a_registration_follows_its_node_to_the_end() {
    let (hub, world) = (World::on_loopback(), World::on_loopback());
    let introducer = hub.up(&["--introducer"]);
    let node = world.up(&[]);
    let at = address_of(&hub);
    world.run_ok(["peer", "connect", &at]);
    world.run_ok(["peer", "add", split(&at).0]);
    wait_for("the registration", || world.metrics().contains("introducer_registered_with 1"));
    let added = world.run_ok(["peer", "listen", "/ip4/127.0.0.1/tcp/0/ws"]);
    let has_added = || registrations(&introducer).to_string().contains(added.trim());
    wait_for("the new address", has_added);

    introducer.down();
    std::fs::remove_file(hub.data.join("introducer.db")).unwrap();
    let introducer = hub.up(&["--introducer"]);
    wait_for("a new registration", || registrations(&introducer)[0]["namespace"] == "synod");
    assert!(hub.run_ok(["peer", "registered"]).contains(added.trim()));
    assert!(hub.metrics().contains("synod_introducer_registrations 1"));
    node.down();
    wait_for("the registration to go", || registrations(&introducer) == json!([]));
}

#[test]
fn only_an_introducer_that_the_user_gave_is_used() {
    let [hub, plain, world] = std::array::from_fn(|_| World::on_loopback());
    let (introducer, _plain) = (hub.up(&["--introducer"]), plain.up(&[]));
    let node = world.up(&["--peer", &address_of(&plain)]);
    world.run_ok(["peer", "connect", &address_of(&hub)]);
    wait_for("both to identify themselves", || {
        let own = node.get("/v1/peers/own");
        own.as_array().unwrap().iter().map(|it| it["seen_by"].as_u64().unwrap()).sum::<u64>() >= 2
    });
    assert_eq!(node.get("/v1/status")["warnings"].to_string().find("introducer"), None);
    // A node that had registered would now unregister, and wait for that.
    node.down();
    assert!(!hub.metrics().contains("synod_introducer_requests_total{"));
    assert_eq!(registrations(&introducer), json!([]));
    let asked = plain.run(["peer", "registered"]);
    assert!(asked.code == 1 && asked.stderr.contains("--introducer"), "{asked:?}");
    assert!(!plain.data.join("introducer.db").exists());
}

#[test]
fn an_introducer_that_is_started_without_its_flag_warns_until_its_file_is_removed() {
    let hub = World::on_loopback();
    let warns =
        |node: &Node| node.get("/v1/status")["warnings"].to_string().contains("--introducer");
    let introducer = hub.up(&["--introducer"]);
    assert!(!warns(&introducer));
    introducer.down();
    let plain = hub.up(&[]);
    assert!(warns(&plain));
    std::fs::remove_file(hub.data.join("introducer.db")).unwrap();
    assert!(!warns(&plain));
}

#[test]
fn a_damaged_file_is_named() {
    let hub = World::on_loopback();
    hub.up(&["--introducer"]).down();
    std::fs::write(hub.data.join("introducer.db"), [7; 9000]).unwrap();
    let started = hub.run(["up", "--introducer"]);
    assert_eq!(started.code, 2);
    assert!(started.stderr.contains("introducer.db is damaged"), "{started:?}");
}

#[test]
fn the_bench_runs() {
    let figures = json_of(&World::new(), &["bench", "introducer", "--registrations", "3"]);
    assert!(figures.iter().any(|it| it["times"].is_object()), "{figures:?}");
}
