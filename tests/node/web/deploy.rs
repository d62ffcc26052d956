//! Tests of `synod deploy`.

use super::Door;
use super::cluster::{replica, with_replicas};
use super::rpc::answers;
use crate::world::{World, ask, json_lines, wait_for};
use serde_json::{Value, json};
use std::sync::atomic::{AtomicBool, Ordering};

const PROGRAM: &str = "
:- use_module(library(synod)).
:- include('lib/edition.pl').
:- replicated(seen/1).
:- exported(edition(-n:integer)).
:- exported(note/0, [writes]).
note :- edition(N), assertz(seen(N)).
on(event(_, _, tick)) :- note.
";

/// Only the included file changes.
fn edition(world: &World, text: &str) -> String {
    std::fs::create_dir_all(world.path().join("lib")).unwrap();
    world.program("lib/edition.pl", text);
    world.program("app.pl", PROGRAM)
}

fn has_edition(door: &Door, n: u64) {
    assert_eq!(door.node.post("/v1/rpc/app/edition", &json!({})), json!({"answers": [{"n": n}]}));
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn handlers_and_goals_of_all_members_switch_at_one_index() {
    with_replicas(
        "web::deploy::handlers_and_goals_of_all_members_switch_at_one_index",
        &[],
        |doors| {
            let world = &doors[1].world;
            world.run_ok(["deploy", &edition(world, "edition(1).")]);
            doors.iter().for_each(Door::wait_ready);
            let is_over = &AtomicBool::new(false);
            let ran = std::thread::scope(|scope| {
                for data in doors.iter().map(|it| &it.world.data) {
                    for (path, body) in [
                        ("/v1/rpc/app/note", json!({})),
                        ("/v1/broadcast", json!({"term": "tick"})),
                    ] {
                        scope.spawn(move || {
                            while !is_over.load(Ordering::Relaxed) {
                                let said = ask(data, "POST", path, &body).unwrap();
                                assert_eq!(said.0, 200, "{said:?}");
                            }
                        });
                    }
                }
                let ran = [2, 3, 4]
                    .map(|n| world.run(["deploy", &edition(world, &format!("edition({n})."))]));
                is_over.store(true, Ordering::Relaxed);
                ran
            });
            assert!(ran.iter().all(|it| it.code == 0), "{ran:?}");
            doors.iter().for_each(|it| has_edition(it, 4));
            let versions = json_lines(&world.run_ok(["deploy", "history", "app", "--json"]));
            let mut writes = 0;
            for entry in json_lines(&world.run_ok(["log", "show", "--json", "--from", "1"])) {
                let due = versions
                    .iter()
                    .filter(|it| it["index"].as_u64() < entry["index"].as_u64())
                    .count();
                for written in entry["effects"]
                    .as_array()
                    .into_iter()
                    .flatten()
                    .filter(|it| it["functor"] == "seen/1")
                    .map(Value::to_string)
                {
                    assert!(written.contains(&format!("seen({due})")), "{entry} {versions:?}");
                    writes += 1;
                }
            }
            assert!(writes > 10, "{writes}");
        },
    );
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_deployment_outlasts_bad_versions_its_holder_and_a_wiped_volume() {
    with_replicas(
        "web::deploy::a_deployment_outlasts_bad_versions_its_holder_and_a_wiped_volume",
        &[],
        |[a, b, c]| {
            // The owner's file and limits come first.
            a.world.run_ok([
                "run",
                "--detach",
                "--max-memory",
                "900M",
                &edition(&a.world, "edition(0)."),
            ]);
            let (limit, token) = (
                a.node.agent("app")["max_memory"].take(),
                a.token(&["--role", "write", "--space", "s"]),
            );
            let (laptop, admin, url) =
                (World::new(), b.token(&["--role", "admin"]), format!("http://{}", b.at));
            let deploy = |text| {
                laptop.run(["--node", &url, "--token", &admin, "deploy", &edition(&laptop, text)])
            };
            assert_eq!([deploy("edition(1).").code, deploy("edition(2).").code], [0, 0]);
            assert_eq!(a.node.agent("app")["max_memory"], limit);
            assert_eq!(a.rpc(&token, "app/note", "first", ""), answers("{}"));
            for (text, why) in [
                ("edition(.", "lib/edition.pl:1"),
                (":- invariant(none, seen(_)).\nedition(3).", "has not switched to version 3"),
            ] {
                let ran = deploy(text);
                assert!(ran.code == 2 && ran.stderr.contains(why), "{ran:?}");
                [&a, &b, &c].into_iter().for_each(|it| has_edition(it, 2));
            }
            a.node.kill();
            wait_for("a standby", || b.world.run(["broadcast", "--wait", "tick"]).code == 0);
            c.world.run_ok(["deploy", "rollback", "app"]);
            let a = replica(World::new(), 0, &[]);
            a.wait_ready();
            assert_eq!(a.node.agent("app")["version"], 4);
            [&a, &b, &c].into_iter().for_each(|it| has_edition(it, 1));
            assert_eq!(a.rpc(&token, "app/note", "first", ""), answers("{}"));
            assert_eq!(a.world.run(["facts", "seen(1)"]).code, 1);
            a.world.run_ok(["deploy", "remove", "app"]);
            wait_for("its end", || {
                [&a, &b, &c].iter().all(|it| it.node.agent_if_any("app").is_null())
            });
        },
    );
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_node_that_accepts_nothing_runs_nothing_of_others() {
    with_replicas(
        "web::deploy::a_node_that_accepts_nothing_runs_nothing_of_others",
        &["--accept", "none"],
        |[a, _b, c]| {
            c.world.run_ok(["run", "--detach", &edition(&c.world, "edition(0).")]);
            let ran = a.world.run(["deploy", &edition(&a.world, "edition(1).")]);
            assert!(ran.code == 2 && ran.stderr.contains("--accept members"), "{ran:?}");
            has_edition(&a, 0);
            c.world.run_ok(["agent", "stop", "app"]);
            let ran = a.world.run(["deploy", &edition(&a.world, "edition(1).")]);
            assert!(
                ran.code == 0 && ran.stderr.contains("the new version is not ready on n2"),
                "{ran:?}"
            );
            has_edition(&c, 1);
            assert!(!c.world.data.join("agents/app/deployed").exists());
            let other = a.world.program("other.pl", "other.\n");
            assert_eq!(a.world.run(["deploy", &other]).stderr, "");
        },
    );
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_stopped_standby_returns_with_the_next_deployment_of_any_version() {
    with_replicas(
        "web::deploy::a_stopped_standby_returns_with_the_next_deployment_of_any_version",
        &[],
        |[a, b, _c]| {
            for text in ["edition(1).", "edition(2).", "edition(2)."] {
                a.world.run_ok(["deploy", &edition(&a.world, text)]);
                b.node.wait_agent("app", |it| it["state"] == "standby");
                b.world.run_ok(["agent", "stop", "app"]);
            }
        },
    );
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_node_by_itself_starts_what_was_deployed_to_it() {
    let Door { world, node, at } = Door::open();
    for text in ["edition(1).", "edition(2)."] {
        world.run_ok(["deploy", &edition(&world, text)]);
    }
    node.kill();
    let door = Door { node: world.up(&[]), world, at };
    door.wait_ready();
    has_edition(&door, 2);
    door.world.run_ok(["agent", "stop", "app"]);
    door.world.run_ok(["deploy", "rollback", "app"]);
    has_edition(&door, 1);
    let (file, world) =
        (door.world.path().join("backup").display().to_string(), World::on_loopback());
    door.world.run_ok(["backup", &file]);
    world.run_ok(["restore", &file]);
    let restored = Door { node: world.up(&[]), world, at: String::new() };
    restored.wait_ready();
    has_edition(&restored, 1);
    drop(restored);
    door.world.run_ok(["deploy", "remove", "app"]);
    assert_eq!(door.world.run(["facts", "'$synod_module'/7"]).code, 1);
    wait_for("its end", || door.node.agent_if_any("app").is_null());
    door.world.run_ok(["deploy", &edition(&door.world, ":- agent(each).\nedition(5).")]);
    door.wait_ready();
    has_edition(&door, 5);
}

#[test]
fn a_backup_has_the_deployed_version_of_an_agent_and_needs_no_earlier_file() {
    let world = World::on_loopback();
    let node = world.up(&["--accept", "deploys"]);
    let old = world.program("old.pl", "edition(0).");
    world.run_ok(["run", "--detach", "--agent", "app", "--allow-net", &old]);
    world.run_ok(["deploy", &edition(&world, "edition(1).")]);
    let check = |name: &str| {
        let (file, other) = (world.path().join(name).display().to_string(), World::on_loopback());
        world.run_ok(["backup", &file]);
        other.run_ok(["restore", &file]);
        let copy = std::fs::read_to_string(other.data.join("agents/app/program/lib/edition.pl"));
        assert_eq!(copy.unwrap(), "edition(1).", "{name}");
    };
    check("with-the-file");
    std::fs::remove_file(old).unwrap();
    check("without-it");
    world.run_ok(["down"]);
    drop(node);
    check("stopped");
}

#[test]
fn permissions_pass_to_the_program_of_another_member_only_with_consent() {
    let [owner, other] = [(); 2].map(|()| World::on_loopback());
    let (node, _other) =
        (owner.up(&["--node", "a", "--accept", "members"]), other.up(&["--node", "b"]));
    owner.run_ok(["space", "create", "s"]);
    other.run_ok(["space", "join", owner.run_ok(["space", "ticket"]).trim()]);
    owner.run_ok(["run", "--detach", "--allow-net", &edition(&owner, "edition(0).")]);
    let ran = other.run(["deploy", &edition(&other, "edition(1).")]);
    assert!(ran.code == 2 && ran.stderr.contains("`--accept deploys`"), "{ran:?}");
    assert_eq!(node.query("app", "edition(N)"), ["N = 0"]);
}

#[test]
fn a_write_is_recognized_by_a_version_that_takes_other_inputs() {
    let door = Door::open();
    let token = door.token(&["--role", "write"]);
    for (n, inputs) in ["+a:integer", "+b:integer", "+c:integer"].into_iter().enumerate() {
        door.world.run_ok([
            "deploy",
            &edition(
                &door.world,
                &format!(
                    ":- exported(p({inputs}, -n:integer), [writes]).\np(_, {n}).\nedition(1)."
                ),
            ),
        ]);
        door.wait_ready();
        assert_eq!(door.rpc(&token, "app/p", "k", r#"{"a":1,"b":2}"#), answers(r#"{"n":0}"#));
    }
}

#[test]
fn usual_mistakes_are_named_and_a_removed_agent_is_not_waited_for() {
    let Door { world, node, .. } = Door::open();
    let (data, file) =
        (world.program("my list.csv", "a\n"), edition(&world, "edition(1).\nfile('my list.csv')."));
    world.run_ok(["deploy", &file, "--with", &data]);
    node.post("/v1/rpc/app/note", &json!({}));
    let says = |args: &[&str], code, text| {
        let ran = world.run(["deploy"].iter().chain(args));
        assert!(ran.code == code && ran.stderr.contains(text), "{ran:?}");
    };
    says(&[&file], 2, "--with my list.csv");
    says(&[&file, "--with", &data, "--agent", "copy"], 2, "app has the same program");
    world.run_ok(["broadcast", "--wait", "tick"]);
    says(
        &[
            &world.program("app.pl", ":- use_module(library(synod)).\n:- replicated(seen/2).\n"),
            "--confirm=open,arity",
        ],
        0,
        "seen/1",
    );
}
