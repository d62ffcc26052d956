//! The folders that a backup is restored into.

use crate::disk::{on_disk_of, with_mounts};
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
fn no_node_starts_on_what_a_killed_restore_has_left() {
    let world = World::on_loopback();
    fs::create_dir_all(world.data.join("node.restoring/spaces")).unwrap();
    let ran = world.run(["up"]);
    assert!(ran.code == 2 && ran.stderr.contains("is being restored"), "{ran:?}");
    assert_restores(&world);
}
