//! The folders that a backup is restored into, and the keys that it needs.

use crate::disk::on_disk_of;
use crate::support::with_mounts;
use crate::world::{RunOutput, World};
use std::fs;

/// Restores a backup with the event `kept` into the data folder of a world.
fn restore(into: &World) -> RunOutput {
    let world = World::on_loopback();
    let node = world.up(&[]);
    node.broadcast("kept");
    let backup = world.path().join("a.synod");
    world.run_ok(["backup".as_ref(), backup.as_os_str()]);
    node.down();
    into.run(["restore".as_ref(), backup.as_os_str()])
}

fn assert_restores(into: &World) {
    let ran = restore(into);
    assert_eq!(ran.code, 0, "{ran:?}");
    let node = into.up(&[]);
    assert!(into.run_ok(["log", "show"]).contains("!kept"));
    node.down();
}

#[test]
fn the_data_folder_may_be_the_root_of_a_new_disk() {
    with_mounts("restores::the_data_folder_may_be_the_root_of_a_new_disk", || {
        let world = on_disk_of("8m");
        fs::create_dir(world.data.join("lost+found")).unwrap();
        assert_restores(&world);
    });
}

#[test]
fn the_data_folder_may_be_a_link() {
    let world = World::on_loopback();
    let real = world.path().join("real");
    fs::create_dir(&real).unwrap();
    std::os::unix::fs::symlink(&real, &world.data).unwrap();
    assert_restores(&world);
    assert!(real.join("spaces").exists());
}

#[test]
fn a_backup_that_a_later_one_builds_on_is_not_replaced() {
    let world = World::on_loopback();
    let _node = world.up(&[]);
    let folder = format!("{}/backups/", world.path().display());
    (0..2).for_each(|_| drop(world.run_ok(["backup", &folder])));
    let ran = world.run(["backup", &format!("{folder}000001.synod")]);
    assert!(ran.code == 2 && ran.stderr.contains("later backups may need it"), "{ran:?}");
    world.run_ok(["backup", "verify", &folder]);
}

#[test]
fn a_backup_has_the_keys_of_subjects_or_replaces_none() {
    let world = World::on_loopback();
    let program = ":- use_module(library(synod)).\n:- replicated(person/1+subject(1)).\n\
                   on(event(_, _, P)) :- assertz(person(P)).";
    let node = world.up_with("registry", program);
    node.broadcast("erika");
    node.wait_query("registry", "person(erika)");
    let (keys, backup) =
        (world.data.join("spaces/local/subjects.keys"), world.path().join("a.synod"));
    let mut damaged = fs::read(&keys).unwrap();
    damaged[60] ^= 1;
    fs::write(&keys, &damaged).unwrap();
    // The node has them in memory.
    world.run_ok(["backup".as_ref(), backup.as_os_str()]);
    node.down();

    let assert_refused = |why: &str| {
        let ran = world.run(["backup".as_ref(), backup.as_os_str()]);
        assert!(ran.code == 1 && ran.stderr.contains(why), "{ran:?}");
    };
    fs::write(&keys, &damaged).unwrap();
    assert_refused("subjects.keys is damaged");
    fs::remove_file(&keys).unwrap();
    assert_refused("subjects.keys is gone");
    let node = world.up(&[]);
    assert_refused("this node does not have them");
    node.down();

    let restored = World::on_loopback();
    restored.run_ok(["restore".as_ref(), backup.as_os_str()]);
    assert_eq!(restored.run_ok(["replay"]), "person(erika).\n");
}

#[test]
fn no_node_starts_on_what_a_killed_restore_has_left() {
    let world = World::on_loopback();
    fs::create_dir_all(world.data.join("node.restoring/spaces")).unwrap();
    let ran = world.run(["up"]);
    assert!(ran.code == 2 && ran.stderr.contains("is being restored"), "{ran:?}");
    assert_restores(&world);
}

#[test]
fn a_program_that_was_edited_and_not_loaded_gets_a_remark() {
    let world = World::on_loopback();
    let node = world.up(&[]);
    world.run_ok(["run", "--detach", &world.program("idle.pl", "on(start).")]);
    let backup = |name: &str| world.run(["backup".as_ref(), world.path().join(name).as_os_str()]);
    assert_eq!(backup("a.synod").stderr, "");
    world.program("idle.pl", "on(start). half(written");
    let ran = backup("b.synod");
    assert!(ran.code == 0 && ran.stderr.contains("not the text that the agent idle"), "{ran:?}");
    node.down();
}

#[test]
fn the_backup_of_an_old_copy_replaces_no_newer_one_whether_the_node_runs_or_not() {
    let world = World::on_loopback();
    let [old, running, stopped] =
        ["old", "running.synod", "stopped.synod"].map(|it| world.path().join(it));
    let back_up = |to: &std::path::Path| world.run(["backup".as_ref(), to.as_os_str()]);
    let node = world.up(&[]);
    node.broadcast("early");
    node.down();
    assert!(
        std::process::Command::new("cp")
            .arg("-a")
            .args([&world.data, &old])
            .status()
            .unwrap()
            .success()
    );
    let node = world.up(&[]);
    (0..10).for_each(|n| _ = node.broadcast(&format!("late({n})")));
    assert_eq!(back_up(&running).code, 0);
    node.down();
    assert_eq!(back_up(&stopped).code, 0);
    fs::remove_dir_all(&world.data).unwrap();
    fs::rename(&old, &world.data).unwrap();
    let assert_refused = |to| {
        let ran = back_up(to);
        assert!(ran.code == 1 && ran.stderr.contains("only up to entry"), "{ran:?}");
    };
    assert_refused(&running);
    let node = world.up(&[]);
    assert_refused(&stopped);
    node.down();
}
