//! Tests of feature levels. `tests/long/upgrade` has those that need the release before.

use crate::world::World;
use std::fs;
use std::path::Path;
use synod_core::command::{Batch, Command};
use synod_core::level::Level;
use synod_core::log::{Entry, HardState, Limits, Log};
use synod_store::FsDisk;
use synod_store::folder::genesis_id;

#[test]
fn local_rises_before_its_first_command_and_not_earlier() {
    let world = World::new();
    let node = world.up(&[]);
    let version = || fs::read_to_string(world.data.join("version")).unwrap();
    assert_eq!((&*version(), &node.get("/v1/status")["spaces"][0]["index"]), ("4\n", &0.into()));
    node.broadcast("tick");
    assert_eq!(version(), "8\n");
    let log = world.run_ok(["log", "show", "--all"]);
    assert!(log.lines().next().unwrap().contains("level"), "{log}");
}

#[test]
fn a_log_of_a_higher_level_is_neither_opened_nor_read_nor_restored() {
    let world = World::new();
    let node = world.up(&[]);
    node.broadcast("tick");
    node.down();
    let folder = world.data.join("spaces/local");
    let (disk, id) = (FsDisk::new(&folder), genesis_id(&folder).unwrap());
    let (mut log, _) = Log::open(disk, Path::new("log"), id, Limits::default()).unwrap();
    let (term, index) = (log.last().term, log.last().index + 1);
    let raise = Command::Raise { level: Level(99), last_id: 0 }.encode();
    let data = Batch { commands: vec![raise], ..Batch::default() }.encode();
    let committed = HardState { commit: index, ..log.hard_state() };
    log.append(&[Entry { term, index, kind: 0, data }], Some(committed)).unwrap();
    log.close().unwrap();
    let segments = || {
        let files = fs::read_dir(folder.join("log")).unwrap();
        files.map(|file| fs::read(file.unwrap().path()).unwrap()).collect::<Vec<_>>()
    };
    let before = segments();
    let refuses = |world: &World, words: &[&str]| {
        let ran = world.run(words);
        let said = format!("{}{}", ran.stdout, ran.stderr);
        assert!(ran.code != 0 && said.contains("feature level 99"), "{words:?}: {ran:?}");
    };
    for words in
        [&["log", "show", "--all"][..], &["log", "verify"], &["replay"], &["up", "--detach"]]
    {
        refuses(&world, words);
    }
    assert!(segments() == before, "the log was changed");
    let backup = world.path().join("backup").display().to_string();
    world.run_ok(["backup", &backup]);
    refuses(&World::new(), &["restore", &backup]);
}
