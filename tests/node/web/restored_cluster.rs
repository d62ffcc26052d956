//! Backups that are restored onto the replicas of a cluster: by the manual, and in the ways that would split it.

use super::Door;
use super::cluster::{replica, with_replicas};
use crate::world::{World, wait_for};
use serde_json::json;

const SHOP: &str = "
:- use_module(library(synod)).
:- replicated(sold/1).
on(event(_, _, sell(X))) :- assertz(sold(X)).
";

/// Deploys the shop, sells one item, and returns a token and a backup that is kept in `vault`.
fn back_up(door: &Door, vault: &World) -> (String, String) {
    door.world.run_ok(["deploy", &door.world.program("shop.pl", SHOP)]);
    let token = door.token(&["--role", "write", "--space", "s"]);
    door.world.run_ok(["broadcast", "--wait", "sell(before)"]);
    let file = vault.path().join("backup").display().to_string();
    door.world.run_ok(["backup", &file]);
    (token, file)
}

fn restored(file: &str, n: usize) -> Door {
    let world = World::new();
    world.run_ok(["restore", file, "--node", &format!("n{n}")]);
    replica(world, n, &[])
}

/// Asserts that a replica serves nothing, at once and when it has come to give this reason.
fn assert_refuses(door: &Door, reason: &str) {
    let refuses = || {
        for command in [["broadcast", "sell(twice)"], ["facts", "sold(X)"], ["query", "sold(X)"]] {
            let ran = door.world.run(command);
            assert_eq!(ran.code, 2, "{ran:?}");
        }
        assert_ne!(door.world.run(["status", "--ready"]).code, 0);
    };
    refuses();
    wait_for(reason, || door.world.run(["status", "--ready"]).stderr.contains(reason));
    refuses();
    assert_eq!(door.world.run_ok(["facts", "sold(before)", "--local"]), "sold(before).\n");
}

const RECOVER: [&str; 5] =
    ["space", "recover", "s", "--understood", "recover s and lose what others have"];

#[test]
fn a_restored_replica_serves_only_with_a_majority_or_after_a_recovery() {
    let test =
        "web::restored_cluster::a_restored_replica_serves_only_with_a_majority_or_after_a_recovery";
    with_replicas(test, &[], |doors| {
        let vault = World::new();
        let (_, file) = back_up(&doors[0], &vault);
        let [first, second, _] = doors.map(Door::stop);
        let odd = restored(&file, 2);
        assert_refuses(&odd, "1 of the 3 listed replicas");

        let peers = [replica(first, 0, &[]), replica(second, 1, &[])];
        assert_refuses(&odd, "most listed replicas are in another space");
        assert_eq!(odd.world.run(RECOVER).code, 2);
        peers.iter().for_each(Door::wait_ready);
        peers[0].world.run_ok(["broadcast", "sell(after)"]);
        let warning = "another space of that name on n2";
        wait_for(warning, || peers[0].world.run(["status"]).stdout.contains(warning));

        let [first, second] = peers.map(Door::stop);
        let odd = replica(odd.stop(), 2, &[]);
        assert_refuses(&odd, "synod space recover s");
        odd.world.run_ok(RECOVER);
        let odd = replica(odd.stop(), 2, &[]);
        odd.wait_ready();
        odd.world.run_ok(["broadcast", "--wait", "sell(alone)"]);

        let _peers = [replica(first, 0, &[]), replica(second, 1, &[])];
        wait_for("it to give way", || odd.world.run(["status", "--ready"]).code != 0);
        assert_refuses(&odd, "most listed replicas are in another space");
    });
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_cluster_is_restored_on_one_replica_and_not_on_all() {
    let test = "web::restored_cluster::a_cluster_is_restored_on_one_replica_and_not_on_all";
    with_replicas(test, &[], |doors| {
        let vault = World::new();
        let (token, file) = back_up(&doors[1], &vault);
        drop(doors);
        let doors = [0, 1, 2].map(|n| restored(&file, n));
        doors.iter().for_each(|door| assert_refuses(door, "different spaces named s"));
        drop(doors);

        // The way of the manual.
        let doors =
            [restored(&file, 0), replica(World::new(), 1, &[]), replica(World::new(), 2, &[])];
        doors.iter().for_each(Door::wait_ready);
        // It may have been revoked after the backup.
        assert_eq!(
            doors[0].ask(&token, "POST /v1/broadcast", &json!({"term": "sell(old)"})).0,
            401
        );
        let token = doors[0].token(&["--role", "write", "--space", "s"]);
        for (n, door) in doors.iter().enumerate() {
            door.wait_ready();
            let event = json!({"term": format!("sell({n})"), "space": "s"});
            let (status, answer) = door.ask(&token, "POST /v1/broadcast", &event);
            assert_eq!(status, 200, "{answer}");
        }
        let all = "sold(before).\nsold(0).\nsold(1).\nsold(2).\n";
        wait_for("the sales", || doors[2].world.run(["facts", "sold(X)"]).stdout == all);
    });
}
