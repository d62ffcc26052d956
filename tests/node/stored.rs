//! Tests of what a node does with single files of its folder that are newer or damaged.

use crate::world::{Process, World};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

fn contents(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let of = |path: PathBuf| match path.is_dir() {
        true => contents(&path),
        false => BTreeMap::from([(path.clone(), fs::read(path).unwrap())]),
    };
    paths.flat_map(of).collect()
}

#[test]
fn any_json_file_of_a_higher_version_stops_the_node_and_nothing_changes() {
    let unpacked = tempfile::tempdir().unwrap();
    let archive = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released/ef3e985b.tar.gz");
    let mut unpack = Command::new("tar");
    assert!(unpack.args(["-xzf", archive, "-C"]).arg(unpacked.path()).status().unwrap().success());
    // Only the names are taken, so that a node that does start has none of that one's peers and networks.
    let released = unpacked.path().join("synod-released/a");
    let mut files = contents(&released);
    files.retain(|path, _| path.extension().is_some_and(|it| it == "json"));
    assert!(files.len() > 20);
    for name in files.keys().map(|path| path.strip_prefix(&released).unwrap()) {
        let world = World::on_loopback();
        let file = world.data.join(name);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(&file, r#"{"version": 2}"#).unwrap();
        let before = contents(&world.data);
        let mut node = Process::start(world.command(["up"]), true);
        let said = node.line();
        assert!(said.contains(&format!("{}: it is of version 2", name.display())), "{said}");
        assert_eq!((node.wait(), contents(&world.data)), (2, before));
    }
}

#[test]
fn json_files_are_written_with_their_version() {
    let world = World::on_loopback();
    let node = world.up(&[]);
    world.run_ok(["space", "create", "s"]);
    node.down();
    for name in ["node.json", "listen.json", "spaces/s/genesis.json", "spaces/s/member.json"] {
        let file: Value =
            serde_json::from_slice(&fs::read(world.data.join(name)).unwrap()).unwrap();
        assert_eq!(file["version"], 1, "{name}");
    }
}

#[test]
fn a_bad_byte_closes_only_its_space() {
    let world = World::on_loopback();
    let node = world.up(&[]);
    world.run_ok(["space", "create", "bank"]);
    world.run_ok(["space", "create", "alone"]);
    world.run_ok(["space", "retain", "alone", "64MiB"]);
    node.down();
    let flip = |space: &str, file: &str| {
        let path = world.data.join("spaces").join(space).join(file);
        let mut bytes = fs::read(&path).unwrap();
        bytes[5] ^= 0x40;
        fs::write(path, bytes).unwrap();
    };
    let log = "log/00000000000000000001.log";
    for (space, file) in
        [("local", log), ("local", "genesis.json"), ("alone", log), ("alone", "retention")]
    {
        flip(space, file);
        let node = world.up(&[]);
        world.run_ok(["broadcast", "--space", "bank", "x"]);
        let ran = world.run(["broadcast", "--space", space, "x"]);
        assert!(ran.code == 2 && ran.stderr.contains("is closed"), "{file}: {ran:?}");
        if space == "local" {
            world.run_ok(["space", "leave", space]);
            world.run_ok(["broadcast", "--space", space, "x"]);
        } else {
            flip(space, file);
        }
        node.down();
    }
}
