//! A cluster that grows beyond its listed replicas, and shrinks again.

use super::Door;
use super::cluster::{replica, with_replicas};
use crate::world::{World, json_lines, wait_for};

const AGENT: &str = "
:- use_module(library(synod)).
:- use_module(library(time)).
:- replicated(seen/1).
";

fn wait_voters(door: &Door, names: [&str; 3]) {
    wait_for(&format!("the votes of {names:?}"), || {
        let list = json_lines(&door.world.run_ok(["space", "members", "--json"])).remove(0);
        let voters = list["members"].as_array().unwrap().iter().filter(|it| it["part"] == "voter");
        let mut voters: Vec<_> = voters.map(|it| it["node"].as_str().unwrap()).collect();
        voters.sort_unstable();
        voters == names
    });
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_removed_replica_returns_with_its_volume_and_gets_its_vote_back() {
    let test = "web::scaling::a_removed_replica_returns_with_its_volume_and_gets_its_vote_back";
    with_replicas(test, &[], |[first, second, third]| {
        let extra = replica(World::new(), 3, &[]);
        extra.wait_ready();
        let program = third.world.program("kept.pl", "is_kept.");
        third.world.run_ok(["run", "--detach", &program]);
        let volume = third.stop();
        wait_for("the removal", || first.world.run(["space", "remove", "n2"]).code == 0);
        wait_voters(&first, ["n0", "n1", "n3"]);
        // A leader has to hand over before it can lose its vote.
        wait_for("the lead", || extra.world.run(["space", "transfer", "n3"]).code == 0);

        let third = replica(volume, 2, &[]);
        wait_voters(&first, ["n0", "n1", "n2"]);
        third.wait_ready();
        third.node.wait_query("kept", "is_kept");
        assert_eq!(std::fs::read_dir(third.world.data.join("left")).unwrap().count(), 1);
        drop((extra, second));
        wait_for("a write", || third.world.run(["broadcast", "hello"]).code == 0);
    });
}

#[test]
fn removed_learners_that_return_together_all_join_again() {
    let test = "web::scaling::removed_learners_that_return_together_all_join_again";
    with_replicas(test, &[], |[first, _second, _third]| {
        let start = |volumes: [World; 2]| {
            let [one, other] = volumes;
            let doors = std::thread::scope(|scope| {
                let one = scope.spawn(|| replica(one, 3, &[]));
                [replica(other, 4, &[]), one.join().unwrap()]
            });
            doors.iter().for_each(Door::wait_ready);
            doors
        };
        let [fourth, third] = start([World::new(), World::new()]).map(Door::stop);
        for name in ["n3", "n4"] {
            wait_for("the removal", || first.world.run(["space", "remove", name]).code == 0);
        }
        start([third, fourth]);
    });
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_removed_replica_that_returns_while_its_agents_load_has_them_all() {
    let test = "web::scaling::a_removed_replica_that_returns_while_its_agents_load_has_them_all";
    with_replicas(test, &[], |[first, _second, _third]| {
        // The rejoin waits for a0 to load. Meanwhile the other agents get their turn, unless many processors load all at once.
        let names: Vec<String> = (0..5).map(|n| format!("a{n}")).collect();
        for (name, seconds) in names.iter().zip([5.0, 0.9, 0.9, 0.9, 0.9]) {
            let text = format!("{AGENT}:- initialization(sleep({seconds})).");
            first.world.run_ok(["deploy", &first.world.program(&format!("{name}.pl"), &text)]);
        }
        let extra = replica(World::new(), 3, &[]);
        extra.wait_ready();
        let volume = extra.stop();
        wait_for("the removal", || first.world.run(["space", "remove", "n3"]).code == 0);
        first.world.run_ok(["transact", "--agent", "a0", "assertz(seen(1))"]);

        let extra = replica(volume, 3, &[]);
        wait_for("the rejoin", || extra.world.data.join("left").exists());
        extra.wait_ready();
        for name in &names {
            extra.node.wait_query(name, "seen(1)");
        }
    });
}
