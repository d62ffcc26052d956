//! Tests of a node whose disk is full, and of its clients and peers.

use crate::disk::{FACTS, fill, node_on_disk_of, on_disk_of};
use crate::group::{Place, SPACE, ticket};
use crate::support::with_mounts;
use crate::world::{World, wait_for};
use serde_json::json;
use std::fs;

#[test]
fn what_a_client_keeps_for_itself_decides_about_no_answer() {
    with_mounts("full_disk::what_a_client_keeps_for_itself_decides_about_no_answer", || {
        let (world, node) = node_on_disk_of("32m");
        world.run_ok(["broadcast", "p(1)"]);
        fill(&world, 0);
        // The log has allocated some room ahead, and the client has not.
        let kept = fs::read_dir(world.data.join("cli")).unwrap().count();
        assert!(world.run_ok(["broadcast", "p(2)"]).starts_with("committed at index"));
        assert_eq!(world.run_ok(["transact", "assertz(p(3))"]), "true.\n");
        wait_for("the events to be handled", || {
            world.run_ok(["facts", "p(X)"]).lines().count() == 3
        });
        assert_eq!(world.run_ok(["query", "p(2)"]), "true.\n");
        let left: Vec<_> = fs::read_dir(world.data.join("cli")).unwrap().flatten().collect();
        assert_eq!(left.len(), kept, "nothing half written stays: {left:?}");
        node.down();
    });
}

#[test]
fn a_write_that_waits_for_room_is_unknown_until_there_is_some() {
    with_mounts("full_disk::a_write_that_waits_for_room_is_unknown_until_there_is_some", || {
        let (world, node) = node_on_disk_of("32m");
        world.run_ok(["broadcast", "p(1)"]);
        let filler = fill(&world, 0);
        let ran = world.run(["broadcast", &format!("p(\"{}\")", "x".repeat(100 << 10))]);
        let (message, id) = ran.stderr.trim_end().rsplit_once(' ').unwrap();
        assert!(
            message.starts_with("synod: unknown: ") && message.ends_with("synod outcome"),
            "{ran:?}"
        );
        assert_eq!(ran.code, 2);
        // Later writes are refused at once, and reads still work.
        let ran = world.run(["broadcast", "p(2)"]);
        assert!(ran.code == 2 && ran.stderr.contains("the disk is full"), "{ran:?}");
        assert_eq!(world.run_ok(["query", "X = 1"]), "X = 1.\n");
        assert!(world.run_ok(["log", "show", "--all"]).contains("p(1)"));
        let ran = world.run(["outcome", id]);
        assert!(ran.code == 1 && ran.stderr.contains("it can still be committed"), "{ran:?}");
        fs::remove_file(filler).unwrap();
        wait_for("what waited to be written", || world.run(["outcome", id]).code == 0);
        node.down();
    });
}

#[test]
fn status_warns_of_a_full_disk_once() {
    with_mounts("full_disk::status_warns_of_a_full_disk_once", || {
        let world = on_disk_of("32m");
        let node = world.up(&["--min-free", "8MiB"]);
        node.post("/v1/spaces", &json!({"name": "bank"}));
        fill(&world, 4 << 10);
        wait_for("one warning", || {
            let status = node.get("/v1/status");
            let all = status["warnings"].as_array().unwrap().iter().filter_map(|w| w.as_str());
            let of_disk: Vec<&str> = all.filter(|warning| warning.contains("disk")).collect();
            matches!(of_disk[..], [only] if only.starts_with("bank, local: the disk has "))
        });
        node.down();
    });
}

#[test]
fn an_engine_that_has_nothing_to_begin_with_says_so() {
    with_mounts("full_disk::an_engine_that_has_nothing_to_begin_with_says_so", || {
        let world = on_disk_of("64m");
        let node = world.up(&["--min-free", "0"]);
        let path = world.program("a.pl", FACTS);
        node.run_agent(&path, "a", json!({"max_time_ms": 60_000}));
        // More than the node keeps in memory for engines, and less than triggers a snapshot.
        let large = format!("q(\"{}\")", "x".repeat(1000 << 10));
        for _ in 0..18 {
            node.broadcast(&large);
            // If the agent falls behind, its engine starts from a snapshot, which other engines could use, too.
            wait_for("the agent to follow", || node.agent("a")["lag"] == 0);
        }
        let filler = fill(&world, 0);
        let ran = world.run(["query", "X = 1"]);
        assert!(ran.code == 2 && ran.stderr.contains("no space is left"), "{ran:?}");
        let warns = || world.run_ok(["status", "--json"]).contains("no snapshot was written");
        assert!(warns());
        fs::remove_file(filler).unwrap();
        assert_eq!(world.run_ok(["query", "X = 1"]), "X = 1.\n");
        assert!(!warns());
        node.down();
    });
}

#[test]
fn a_node_runs_although_its_own_log_finds_no_room() {
    with_mounts("full_disk::a_node_runs_although_its_own_log_finds_no_room", || {
        let world = on_disk_of("32m");
        let node = world.up(&["--min-free", "0"]);
        node.broadcast("p(1)");
        node.down();
        fill(&world, 0);
        world.run_ok(["up", "--detach"]);
        let shown = world.run(["log", "show", "--all"]);
        world.run_ok(["down"]);
        assert!(shown.stdout.contains("p(1)"), "{shown:?}");
        assert_eq!(fs::read(world.data.join("node.log")).unwrap(), b"", "no line found room");
    });
}

#[test]
fn a_voter_that_waits_for_room_counts_as_away() {
    with_mounts("full_disk::a_voter_that_waits_for_room_counts_as_away", || {
        let (mut alpha, mut beta) = (Place::new("alpha"), Place::new("beta"));
        alpha.start().post("/v1/spaces", &json!({ "name": SPACE }));
        let ticket = ticket(&alpha, json!({}));
        beta.start();
        assert_eq!(beta.join(&ticket).0, 200);
        let disk = on_disk_of("32m");
        let world = World::of_folder(&disk.data);
        let _stuck = world.up(&["--node", "stuck", "--no-mdns", "--min-free", "0"]);
        world.run_ok(["space", "join", &ticket]);
        wait_for("three voters", || alpha.node().space(SPACE)["voters_reachable"] == 3);
        fill(&world, 0);
        // The log has allocated some room ahead.
        let large = format!("p(\"{}\")", "x".repeat(100 << 10));
        wait_for("the disk to be found full", || {
            alpha.node().broadcast(&large);
            world.run_ok(["status"]).contains("the disk is full")
        });
        wait_for("alpha to lead and to miss a voter", || {
            drop(alpha.world.run(["space", "transfer", "alpha"]));
            let space = alpha.node().space(SPACE);
            space["role"] == "leader" && space["voters_reachable"] == 2
        });
        let shown = alpha.world.run(["space", "members"]);
        assert!(shown.stderr.contains("stuck is connected but does not answer"), "{shown:?}");
        let removed = alpha.world.run(["space", "remove", "beta"]);
        assert!(removed.stderr.contains("nothing could be written without stuck"), "{removed:?}");
    });
}

#[test]
fn a_member_that_cannot_store_the_snapshot_that_it_needs_says_that_it_is_stale() {
    let test =
        "full_disk::a_member_that_cannot_store_the_snapshot_that_it_needs_says_that_it_is_stale";
    with_mounts(test, || {
        let mut alpha = Place::new("alpha");
        alpha.start().post("/v1/spaces", &json!({ "name": SPACE }));
        alpha.world.run_ok(["space", "voters", SPACE, "1"]);
        alpha.world.run_ok(["space", "retain", SPACE, "1MiB"]);
        let disk = on_disk_of("32m");
        let world = World::of_folder(&disk.data);
        let flags = ["--node", "stuck", "--no-mdns", "--min-free", "0"];
        let stuck = world.up(&flags);
        world.run_ok(["space", "join", &ticket(&alpha, json!({}))]);
        let last = stuck.space(SPACE)["index"].as_u64().unwrap();
        stuck.down();
        let large = format!("p(\"{}\")", "x".repeat(100 << 10));
        wait_for("the log to be cut", || {
            alpha.node().broadcast(&large);
            alpha.node().space(SPACE)["first"].as_u64().unwrap_or(0) > last + 20
        });
        let filler = fill(&world, 0);
        let stuck = world.up(&flags);
        let is_stale = || {
            let request = json!({"pattern": "p(1)", "space": SPACE, "local": true});
            stuck.post("/v1/facts", &request)["stale_ms"].is_u64()
        };
        wait_for("the leader to be heard", || stuck.space(SPACE)["leader"].is_string());
        wait_for("the answers to be stale", is_stale);
        fs::remove_file(filler).unwrap();
        wait_for("it to catch up", || !is_stale());
        assert!(stuck.space(SPACE)["index"].as_u64().unwrap() > last + 20);
    });
}
