//! Tests of replacing the program's file while a node runs, and of starting a node right after a kill.

use crate::support::copy_program;
use crate::world::{Node, SYNOD, World, children, kill, wait_for};
use rustix::process::Signal;
use serde_json::{Value, json};
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

const ITEMS: &str = "
:- use_module(library(synod)).
:- replicated(seen/1).
on(event(_, _, e(K))) :- assertz(seen(K)).
item(1).
";

#[test]
fn a_node_goes_on_whose_program_was_replaced_or_taken_away() {
    let world = World::new();
    let path = world.path().join("synod");
    if std::fs::hard_link(SYNOD, &path).is_err() {
        copy_program(SYNOD, &path);
    }
    let mut up = Command::new(&path);
    up.args(["up", "--no-mdns", "--data"]).arg(&world.data);
    let node = Node::start(up, &world.data);
    let program = world.program("items.pl", ITEMS);
    node.run_agent(&program, "before", json!({}));
    // As in an upgrade, a new file takes the old one's name.
    let new = world.path().join("new");
    std::fs::write(&new, "#!/bin/sh\necho another version >&2\nexit 9\n").unwrap();
    std::fs::set_permissions(&new, std::fs::Permissions::from_mode(0o755)).unwrap();
    std::fs::rename(&new, &path).unwrap();
    assert_eq!(node.query("before", "item(X)"), ["X = 1"]);
    node.run_agent(&program, "replaced", json!({}));
    std::fs::remove_file(&path).unwrap();
    node.run_agent(&program, "removed", json!({}));
    let names = ["before", "replaced", "removed"];
    for name in names {
        let engine = node.agent(name)["pid"].as_u64().unwrap();
        kill(u32::try_from(engine).unwrap(), Signal::KILL);
    }
    node.broadcast("e(1)");
    for name in names {
        node.wait_agent(name, |agent| agent["restarts"].as_u64() >= Some(1));
        node.wait_query(name, "seen(1)");
    }
    let shown = |pid: u32| std::fs::read_to_string(format!("/proc/{pid}/comm")).unwrap_or_default();
    assert!(children(node.pid()).into_iter().all(|engine| shown(engine).trim() == "synod"));
    node.down();
}

#[test]
fn a_node_that_was_killed_is_followed_at_once() {
    let world = World::new();
    let pid = || {
        let status: Value = serde_json::from_str(&world.run_ok(["status", "--json"])).unwrap();
        u32::try_from(status["pid"].as_u64().unwrap()).unwrap()
    };
    world.run_ok(["up", "--detach"]);
    for _ in 0..20 {
        let before = pid();
        kill(before, Signal::KILL);
        let up = world.run(["up", "--detach"]);
        assert_eq!(up.code, 0, "{up:?}");
        assert_ne!(pid(), before);
    }
    let refused = world.run(["up", "--detach"]);
    assert!(refused.code == 2 && refused.stderr.contains("runs on"), "{refused:?}");
    world.run_ok(["down"]);
    wait_for("its end", || world.run(["status"]).code == 2);
}
