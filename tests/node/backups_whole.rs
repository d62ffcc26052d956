//! Tests of backups with agents that are not detached, and on file systems that can do little.

use crate::disk::FACTS;
use crate::support::{installed, skip};
use crate::world::{RunOutput, SYNOD, World};

#[test]
fn an_agent_that_is_not_detached_is_in_the_backup_or_named() {
    let (world, restored, started) = (World::new(), World::new(), World::new());
    let node = world.up_with("a", FACTS);
    let file = &format!("{}/a.synod", world.path().display());
    assert!(world.run_ok(["backup", file]).contains("agents: a"));
    assert!(restored.run_ok(["restore", file]).contains("were not wanted: a;"));
    assert!(restored.data.join("agents/a/program/a.pl").exists());
    started.run_ok(["restore", file, "--agents", "all"]);
    started.up(&[]).wait_agent("a", |agent| agent["state"] == "running");
    node.down();
    let ran = world.run(["backup", file]);
    assert!(ran.code == 0 && ran.stderr.contains("no programs: a;"), "{ran:?}");
}

/// Runs a command for which some system calls fail.
fn run_without(world: &World, calls: &str, args: &[&str]) {
    let inject = format!("inject={calls}:error=EINVAL");
    let mut strace = world.command_of("strace", ["-f", "-o", "/dev/null", "-e", &inject, SYNOD]);
    let ran: RunOutput = strace.args(args).output().unwrap().into();
    assert_eq!(ran.code, 0, "{calls}: {ran:?}");
}

#[test]
fn backups_and_imports_need_neither_flags_of_rename_nor_hard_links() {
    if !installed("strace") {
        return skip("file systems without flags of renameat2", "there is no strace");
    }
    let (world, fresh) = (World::new(), World::new());
    let node = world.up(&[]);
    let folder = &format!("{}/nas/", world.path().display());
    for calls in ["renameat2", "renameat2,linkat"] {
        node.broadcast("hour");
        run_without(&world, calls, &["backup", folder]);
    }
    assert_eq!(std::fs::read_dir(folder).unwrap().count(), 2);
    world.run_ok(["backup", "verify", folder]);
    let export = world.path().join("export");
    world.run_ok(["log", "export", export.to_str().unwrap()]);
    fresh.up(&[]).down();
    run_without(&fresh, "renameat2", &["log", "import", export.to_str().unwrap()]);
    assert_eq!(fresh.run_ok(["log", "show", "--all"]), world.run_ok(["log", "show", "--all"]));
}

#[test]
fn the_first_query_of_a_restored_space_waits_for_its_events() {
    let program = ":- use_module(library(synod)).\n:- replicated(done/0).\non(event(_, _, e)) :- sleep(2), assertz(done).\n";
    let (world, other) = (World::new(), World::on_loopback());
    let (node, _other) = (world.up_with("a", program), other.up(&[]));
    world.run_ok(["agent", "stop", "a"]);
    node.broadcast("e");
    let backup = world.path().join("b.synod").display().to_string();
    world.run_ok(["backup", &backup]);
    other.run_ok(["space", "create", "s", "--from", &backup, "--space", "local"]);
    other.run_ok(["run", "--detach", &other.program("a.pl", program)]);
    other.run_ok(["query", "done"]);
}
