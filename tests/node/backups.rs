//! Backups of running nodes, and the nodes and spaces that are made from them.

use crate::disk::on_disk_of;
use crate::group::{Group, Place, SPACE};
use crate::support::{in_namespace, with_mounts};
use crate::world::{Node, RunOutput, SYNOD, SetOnDrop, World, json_lines, wait_for};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

const KEEP: &str = "\
:- use_module(library(synod)).
:- use_module(rules).
:- replicated(kept/1).
on(event(_, _, keep(N))) :- is_kept(N), assertz(kept(N)).
";
const RULES: &str = ":- module(rules, [is_kept/1]).\nis_kept(N) :- N >= 0.\n";

/// Starts a node whose agent keeps numbers in a space of its own.
fn keeper(world: &World) -> Node {
    let node = world.up(&["--node", "alpha"]);
    world.run_ok(["space", "create", "bank"]);
    world.program("rules.pl", RULES);
    let path = world.program("keeper.pl", KEEP);
    node.run_kept(&path, "keeper", json!({"max_time_ms": 60_000}));
    node
}

/// Returns the numbers that a node's space has, according to its facts.
fn kept(world: &World) -> BTreeSet<u64> {
    let shown = world.run(["facts", "kept(N)", "--local", "--limit", "1000000"]);
    let number = |line: &str| line.strip_prefix("kept(")?.strip_suffix(").")?.parse().ok();
    shown.stdout.lines().filter_map(number).collect()
}

/// Makes a new node from a backup.
fn restore(from: &Path) -> World {
    let world = World::on_loopback();
    world.run_ok(["restore".as_ref(), from.as_os_str()]);
    world
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

#[test]
fn a_backup_under_writes_has_all_that_was_acknowledged_before_and_no_gap() {
    let world = World::on_loopback();
    let node = keeper(&world);
    let (acknowledged, is_over) = (AtomicU64::new(0), AtomicBool::new(false));
    let folder = world.path().join("backups");
    let mut before = Vec::new();
    std::thread::scope(|scope| {
        let _over = SetOnDrop(&is_over);
        scope.spawn(|| {
            for n in 1.. {
                if is_over.load(Ordering::Relaxed) {
                    break;
                }
                node.broadcast(&format!("keep({n})"));
                acknowledged.store(n, Ordering::Relaxed);
            }
        });
        for round in 1..=3 {
            wait_for("writes", || acknowledged.load(Ordering::Relaxed) >= 20 * round);
            before.push(acknowledged.load(Ordering::Relaxed));
            world.run_ok(["backup", &format!("{}/", text(&folder))]);
        }
    });
    let last = acknowledged.load(Ordering::Relaxed);
    for (n, before) in (1..).zip(before) {
        let restored = restore(&folder.join(format!("00000{n}.synod")));
        let drill = restored.up(&[]);
        // The agent handles what it had not handled when the backup was taken.
        wait_for("its facts", || kept(&restored).len() as u64 >= before);
        drill.wait_agent("keeper", |agent| agent["state"] == "running" && agent["lag"] == 0);
        let found = kept(&restored);
        let end = found.last().copied().unwrap_or_default();
        assert!(end >= before && end <= last + 1, "{before} {end} {last}");
        assert_eq!(found, (1..=end).collect(), "each event is handled once");
        // Both go on, each by itself.
        drill.broadcast("keep(1000000)");
        wait_for("a write", || kept(&restored).contains(&1_000_000));
        drill.down();
    }
    assert!(!kept(&world).contains(&1_000_000));
    let verified = world.run_ok(["backup", "verify", text(&folder)]);
    assert!(verified.contains("bank at index"), "{verified}");
}

#[test]
fn a_second_backup_copies_only_what_is_new() {
    let world = World::on_loopback();
    let node = keeper(&world);
    let blob = "x".repeat(200_000);
    for n in 0..20 {
        node.broadcast(&format!("blob({n}, \"{blob}\")"));
    }
    node.broadcast("keep(1)");
    let folder = world.path().join("b");
    std::fs::create_dir(&folder).unwrap();
    let back_up = |flags: &[&str]| {
        let args = [&["backup", text(&folder), "--json"], flags].concat();
        json_lines(&world.run_ok(args)).remove(0)
    };
    let first = back_up(&[]);
    node.broadcast("keep(2)");
    let second = back_up(&[]);
    let bytes = |backup: &Value| backup["bytes"].as_u64().unwrap();
    assert!(bytes(&first) > 4_000_000 && bytes(&second) < 20_000, "{first} {second}");
    assert_eq!(second["previous"], first["id"]);
    let full = back_up(&["--full"]);
    assert!(full["previous"].is_null() && bytes(&full) > 4_000_000, "{full}");
    let listed = world.run_ok(["backup", "list", text(&folder)]);
    let needs = |line: &str| line.split_whitespace().nth(4).unwrap().to_owned();
    let needs: Vec<String> = listed.lines().skip(1).map(needs).collect();
    assert_eq!(needs, ["-", "000001.synod", "-"], "{listed}");

    // It is whole without the node, too, and only with the backup that it continues.
    node.down();
    let cold = back_up(&[]);
    assert!(bytes(&cold) < 20_000, "{cold}");
    let second = folder.join("000002.synod");
    let restored = restore(&second);
    let drill = restored.up(&[]);
    wait_for("its facts", || kept(&restored) == [1, 2].into());
    drill.down();
    std::fs::remove_file(folder.join("000001.synod")).unwrap();
    let refused = restored_error(&second);
    assert!(refused.contains("continues an earlier backup"), "{refused}");
}

/// Tries to restore a backup that cannot be restored. Returns why, and checks that nothing was left behind.
fn restored_error(from: &Path) -> String {
    let world = World::on_loopback();
    let ran = world.run(["restore".as_ref(), from.as_os_str()]);
    assert_eq!((ran.code, &*ran.stdout), (2, ""), "{ran:?}");
    assert_eq!(ran.stderr.lines().count(), 1, "{ran:?}");
    let left: Vec<_> = std::fs::read_dir(world.path()).unwrap().collect();
    assert!(left.is_empty(), "{left:?}");
    ran.stderr
}

#[test]
fn damage_in_an_earlier_backup_is_not_blamed_on_the_node() {
    let world = World::on_loopback();
    let node = keeper(&world);
    node.broadcast("keep(a_mark_in_the_log)");
    let folder = world.path().join("backups/");
    world.run_ok(["backup", text(&folder)]);
    let first = folder.join("000001.synod");
    let mut bytes = std::fs::read(&first).unwrap();
    let mark = bytes.windows(17).position(|found| found == b"a_mark_in_the_log").unwrap();
    bytes[mark] ^= 1;
    std::fs::write(&first, bytes).unwrap();
    node.broadcast("keep(1)");
    let ran = world.run(["backup", text(&folder)]);
    assert!(ran.code == 1 && ran.stderr.contains("start a new one with --full"), "{ran:?}");
    assert!(!ran.stderr.contains("own files"), "{ran:?}");
    world.run_ok(["backup", text(&folder), "--full"]);
    world.run_ok(["backup", "verify", text(&folder)]);
}

#[test]
fn what_is_damaged_cut_or_foreign_is_refused_and_leaves_nothing() {
    let world = World::on_loopback();
    let node = keeper(&world);
    (1..=5).for_each(|n| assert!(node.broadcast(&format!("keep({n})")) > 0));
    let backup = world.path().join("a.synod");
    world.run_ok(["backup", text(&backup)]);
    let whole = std::fs::read(&backup).unwrap();
    let bad = world.path().join("bad.synod");
    let refused = |bytes: &[u8]| {
        std::fs::write(&bad, bytes).unwrap();
        let why = restored_error(&bad);
        assert!(why.contains(text(&bad)), "{why}");
        let verified = world.run(["backup", "verify", text(&bad)]);
        assert_eq!(verified.code, 1, "{verified:?}");
        why
    };
    // In the header, in pieces, in the index, at the end.
    for place in (0..whole.len()).step_by(whole.len() / 12).chain([20, whole.len() - 1]) {
        let mut damaged = whole.clone();
        damaged[place] ^= 0x10;
        refused(&damaged);
    }
    for len in [0, 1, 30, 47, whole.len() / 2, whole.len() - 1] {
        refused(&whole[..len]);
    }
    assert!(refused(&whole[..whole.len() / 2]).contains("cut off"));
    assert!(refused(b"a letter to my aunt").contains("is not a backup"));
    assert!(refused(&[whole.clone(), vec![0]].concat()).contains("has no end"));
    let missing = restored_error(&world.path().join("none"));
    assert!(missing.contains("No such file"), "{missing}");

    // Neither a data folder nor a file of somebody else's is overwritten.
    let ran = world.run(["restore", text(&backup)]);
    assert!(ran.code == 2 && ran.stderr.contains("has data already"), "{ran:?}");
    let ran = world.run(["log", "export", text(&backup)]);
    assert!(ran.code == 2 && ran.stderr.contains("this is a backup"), "{ran:?}");
    let letter = world.path().join("letter");
    std::fs::write(&letter, "dear aunt").unwrap();
    let ran = world.run(["backup", text(&letter)]);
    assert!(ran.code == 2 && ran.stderr.contains("is not a backup"), "{ran:?}");
    assert_eq!(std::fs::read(&letter).unwrap(), b"dear aunt");
    let socket = world.path().join("socket");
    drop(std::os::unix::net::UnixListener::bind(&socket).unwrap());
    let ran = world.run(["backup", text(&socket)]);
    assert!(ran.code == 2 && ran.stderr.contains("not a regular file"), "{ran:?}");
    let ran = world.run(["backup", "-"]);
    assert!(ran.code == 2 && ran.stderr.contains("cannot go to stdout"), "{ran:?}");
    let ran = world.run(["space", "create", "new", "--from", text(&bad)]);
    assert!(ran.code == 2 && ran.stderr.contains("has no end"), "{ran:?}");
    assert!(node.space("new").is_null());
}

#[test]
fn a_backup_that_is_not_whole_takes_the_place_of_none_that_is() {
    let world = World::on_loopback();
    let node = world.up(&[]);
    world.run_ok(["space", "create", "bank"]);
    (1..=5).for_each(|n| assert!(node.broadcast(&format!("keep({n})")) > 0));
    let (file, folder) = (world.path().join("a.synod"), world.path().join("backups/"));
    for to in [&file, &folder] {
        world.run_ok(["backup", text(to)]);
    }
    let good = std::fs::read(&file).unwrap();
    let is_kept_aside = |why: &str| {
        for to in [&file, &folder] {
            let ran = world.run(["backup", text(to)]);
            assert!(ran.code == 1 && ran.stderr.contains(why), "{ran:?}");
            assert!(ran.stderr.contains(".synod.incomplete, and earlier"), "{ran:?}");
            let ran = World::on_loopback().run(["restore", text(to)]);
            assert!(ran.code == 0 && ran.stderr.contains(".incomplete is newer"), "{ran:?}");
        }
        assert_eq!(std::fs::read(&file).unwrap(), good);
        assert!(world.run_ok(["backup", "verify", text(&folder)]).contains("000001.synod"));
        let aside = world.path().join("a.synod.incomplete");
        assert_eq!(world.run(["backup", "verify", text(&aside)]).code, 1);
        aside
    };
    let log = world.data.join("spaces/bank/log/00000000000000000001.log");
    let whole = std::fs::read(&log).unwrap();
    let middle = whole.iter().rposition(|byte| *byte != 0).unwrap() / 2;
    let opened = std::fs::OpenOptions::new().write(true).open(&log).unwrap();
    let write = |byte: u8| opened.write_all_at(&[byte], middle as u64).unwrap();
    write(!whole[middle]);
    is_kept_aside("own files are damaged");
    let ran = world.run(["status", "--ready", "--strict"]);
    assert!(ran.code == 1 && ran.stderr.contains("is damaged at byte"), "{ran:?}");
    assert_eq!(world.run(["log", "show"]).code, 2);
    write(whole[middle]);
    node.down();

    opened.set_len(middle as u64).unwrap();
    is_kept_aside("the end of the space bank is left out");

    std::fs::remove_file(world.data.join("spaces/bank/member.json")).unwrap();
    let node = world.up(&[]);
    let aside = is_kept_aside("the space bank is left out");
    let ran = World::on_loopback().run(["restore", text(&aside)]);
    assert!(ran.code == 1 && ran.stderr.contains("bank is left out"), "{ran:?}");
    node.down();

    std::fs::remove_dir_all(world.data.join("spaces/bank")).unwrap();
    is_kept_aside("bank is left out, for its folder is gone");

    // The data folder was lost, and the node has begun anew under its name.
    let name = std::fs::read(world.data.join("node.json")).unwrap();
    let name = serde_json::from_slice::<Value>(&name).unwrap();
    std::fs::remove_dir_all(&world.data).unwrap();
    let _node = world.up(&["--node", name["name"].as_str().unwrap()]);
    for to in [&file, &folder] {
        let ran = world.run(["backup", text(to)]);
        assert!(ran.code == 1 && ran.stderr.contains("has the space bank, and this"), "{ran:?}");
    }
    assert_eq!(std::fs::read(&file).unwrap(), good);
}

#[test]
fn agents_come_with_their_programs_and_those_that_reach_outside_wait() {
    let world = World::on_loopback();
    let node = keeper(&world);
    let path = world.program("caller.pl", ":- use_module(library(synod)).\n");
    node.run_kept(&path, "caller", json!({"allow_net": true, "max_time_ms": 60_000}));
    node.broadcast("keep(1)");
    let backup = world.path().join("a.synod");
    world.run_ok(["backup", text(&backup)]);
    let identity = std::fs::read_to_string(world.data.join("identity.json")).unwrap();
    let private = serde_json::from_str::<Value>(&identity).unwrap()["privKey"].clone();
    let private = private.as_str().unwrap().as_bytes();
    let bytes = std::fs::read(&backup).unwrap();
    assert!(!bytes.windows(private.len()).any(|part| part == private), "keys stay at home");
    node.down();
    // The programs are in the backup, not where they were.
    let gone: [PathBuf; 2] = ["keeper.pl", "rules.pl"].map(|name| world.path().join(name));
    gone.iter().for_each(|path| std::fs::remove_file(path).unwrap());
    let restored = restore(&backup);
    let drill = restored.up(&[]);
    drill.wait_agent("keeper", |agent| agent["state"] == "running");
    assert!(drill.agent_if_any("caller").is_null());
    drill.broadcast("keep(2)");
    wait_for("its facts", || kept(&restored) == [1, 2].into());
}

#[test]
fn the_backup_of_a_member_that_is_cut_off_is_kept_and_is_no_success() {
    let mut group = Group::of_three();
    group.places[1..].iter_mut().for_each(Place::kill);
    let world = &group.places[0].world;
    let backup = world.path().join("alpha.synod");
    let ran = world.run(["backup", text(&backup)]);
    assert_eq!(ran.code, 1, "{ran:?}");
    assert!(format!("{}{}", ran.stdout, ran.stderr).contains("shared has no leader"), "{ran:?}");
    restore(&backup);
}

#[test]
fn a_drill_of_three_nodes_runs_beside_the_cluster_that_it_came_from() {
    let group = Group::of_three_with(
        "a",
        &KEEP.replace(":- use_module(rules).\n", "").replace("is_kept(N), ", ""),
    );
    let keep = |place: &Place, n: u64| {
        let (status, answer) = place.try_broadcast(&format!("keep({n})"));
        assert_eq!(status, 200, "{answer}");
    };
    (1..=10).for_each(|n| keep(&group.places[0], n));
    let follower = &group.places[group.follower()];
    let backup = follower.world.path().join("shared.synod");
    follower.world.run_ok(["backup", text(&backup), "--space", SPACE]);

    let drill = World::on_loopback();
    let folders = ["n2", "n3"].map(|name| drill.path().join(name));
    let _stop = Stop([&[drill.data.clone()][..], &folders].concat());
    let with = folders.iter().flat_map(|folder| ["--with", text(folder)]);
    let create = ["space", "create", SPACE, "--from", text(&backup)].into_iter().chain(with);
    let shown = drill.run_ok(create);
    assert_eq!(shown.matches("  voter  ").count(), 3, "{shown}");
    let of = |data: &Path| World::of_folder(data);
    let nodes = [of(&drill.data), of(&folders[0]), of(&folders[1])];
    // An agent that runs there handles what was left to do.
    // Each has another id, and goes on without the other.
    let members = |world: &World| {
        let shown = world.run_ok(["space", "members", SPACE, "--json"]);
        json_lines(&shown).remove(0)
    };
    assert_ne!(members(&nodes[0])["id"], members(&follower.world)["id"]);
    let program = drill
        .program("a.pl", &KEEP.replace(":- use_module(rules).\n", "").replace("is_kept(N), ", ""));
    nodes[1].run_ok(["run", &program, "--space", SPACE, "--detach"]);
    keep(&group.places[1], 11);
    nodes[2].run_ok(["broadcast", "keep(99)"]);
    wait_for("both to go on", || {
        let due: BTreeSet<u64> = (1..=10).chain([99]).collect();
        let drill = nodes.iter().all(|node| kept(node) == due);
        let all = group.places.iter();
        drill && all.clone().all(|place| kept(&place.world).contains(&11))
    });
    assert!(group.places.iter().all(|place| !kept(&place.world).contains(&99)));
    group.wait_whole();
    let verified = nodes[0].run(["log", "verify"]);
    assert_eq!(verified.code, 0, "{verified:?}");
}

#[test]
fn a_disk_that_has_become_read_only_is_backed_up() {
    with_mounts("backups::a_disk_that_has_become_read_only_is_backed_up", || {
        let world = on_disk_of("512m");
        let node = keeper(&world);
        node.broadcast("keep(1)");
        wait_for("its fact", || kept(&world).contains(&1));
        node.down();
        let mut remount = std::process::Command::new("mount");
        remount.args(["-o", "remount,bind,ro"]).arg(&world.data);
        wait_for("the node's files to be closed", || remount.output().unwrap().status.success());
        let backup = world.path().join("a.synod");
        world.run_ok(["backup", text(&backup)]);
        let restored = restore(&backup);
        let _node = restored.up(&[]);
        assert_eq!(kept(&restored), [1].into());
    });
}

#[test]
fn a_full_disk_is_said_and_leaves_earlier_backups_and_no_half_a_node() {
    let test = "backups::a_full_disk_is_said_and_leaves_earlier_backups_and_no_half_a_node";
    with_mounts(test, || {
        let (world, small) = (World::on_loopback(), on_disk_of("2m"));
        let node = keeper(&world);
        node.broadcast("keep(1)");
        let file = small.data.join("a.synod");
        world.run_ok(["backup", text(&file)]);
        let before = std::fs::read(&file).unwrap();
        let large = format!("blob(\"{}\")", "x".repeat(800_000));
        (0..4).for_each(|_| assert!(node.broadcast(&large) > 0));
        let ran = world.run(["backup", text(&file)]);
        assert!(ran.code == 2 && ran.stderr.contains("the disk is full: make room"), "{ran:?}");
        assert_eq!(std::fs::read(&file).unwrap(), before);
        let names = || std::fs::read_dir(&small.data).unwrap().count();
        assert_eq!(names(), 1, "nothing half written stays");

        let backup = world.path().join("large.synod");
        world.run_ok(["backup", text(&backup)]);
        let data = small.data.join("drill");
        let ran = world.run(["restore", text(&backup), "--data", text(&data)]);
        assert!(ran.code == 2 && ran.stderr.contains("no space is left"), "{ran:?}");
        assert_eq!(names(), 1, "nothing half restored stays");
        node.down();
    });
}

#[test]
fn the_drill_of_the_page_does_what_the_page_shows() {
    let world = World::on_loopback();
    let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples");
    std::os::unix::fs::symlink(examples, world.path().join("examples")).unwrap();
    let node = world.up(&["--node", "alpha"]);
    world.run_ok(["space", "create", "bank"]);
    let bank = world.path().join("examples/bank.pl");
    node.run_kept(text(&bank), "bank", json!({"max_time_ms": 60_000}));
    node.broadcast("open(alice)");
    node.broadcast("deposit(alice, 100)");
    node.wait_query("bank", "account(alice, 100)");
    let _stop = Stop((1..=3).map(|n| world.path().join(format!("drill/{n}"))).collect());
    let folder = Path::new(SYNOD).parent().unwrap();
    let path = format!("{}:{}", folder.display(), std::env::var("PATH").unwrap());
    let commands = commands();
    assert!(commands.len() > 8, "{commands:?}");
    for (command, expected) in commands {
        let mut shell = world.command_of("sh", ["-c", &command]);
        let ran: RunOutput =
            shell.current_dir(world.path()).env("PATH", &path).output().unwrap().into();
        assert_eq!(ran.code, 0, "{command}: {ran:?}");
        let mut found = ran.stdout.lines();
        for expected in &expected {
            let line = found.next().unwrap_or_default();
            let parts: Vec<&str> = expected.split('…').collect();
            let fits = line.starts_with(parts[0]) && parts.iter().all(|part| line.contains(part));
            assert!(fits, "{command} printed {line:?}, and not {expected:?}: {ran:?}");
        }
        assert!(
            found.next().is_none() || expected.last().is_some_and(|last| last == "…"),
            "{ran:?}"
        );
    }
    assert!(!world.path().join("drill").exists());
}

/// Returns the commands of the drill, each with the lines that it prints.
fn commands() -> Vec<(String, Vec<String>)> {
    let page = include_str!("../../docs/operating/backup.md");
    let mut commands: Vec<(String, Vec<String>)> = Vec::new();
    for block in page.split("```console\n").skip(1) {
        for line in block.split("```").next().unwrap().lines().map(str::trim_start) {
            match (line.strip_prefix("$ "), commands.last_mut()) {
                (Some(command), _) => commands.push((command.to_owned(), Vec::new())),
                (None, Some((_, printed))) if !line.is_empty() => printed.push(line.to_owned()),
                _ => {}
            }
        }
    }
    commands
}

/// Stops the nodes of these data folders on drop.
struct Stop(Vec<PathBuf>);

impl Drop for Stop {
    fn drop(&mut self) {
        for data in &self.0 {
            drop(World::of_folder(data).run(["down"]));
        }
    }
}

#[test]
fn tunnels_are_restored_switched_off() {
    in_namespace(
        "backups::tunnels_are_restored_switched_off",
        "ip route add default dev lo",
        || {
            let world = World::on_loopback();
            let node = world.up(&[]);
            world.run_ok(["space", "create", "bank"]);
            let add = [
                "tunnel",
                "add",
                "t",
                "--group",
                "239.0.0.2",
                "--port",
                "20005",
                "--capture",
                "lo",
            ];
            world.run_ok(add.into_iter().chain(["--order", "bank"]));
            let file = world.path().join("backup");
            world.run_ok(["backup", text(&file)]);
            node.down();

            let restored = restore(&file);
            let node = restored.up(&[]);
            restored.run_ok(["tunnel", "change", "t", "--port", "20006"]);
            node.down();
            let node = restored.up(&[]);
            let tunnel = node.get("/v1/tunnels")[0].take();
            assert_eq!(
                (&tunnel["capture"], &tunnel["ports"]),
                (&json!("none"), &json!(["20005", "20006"]))
            );
            assert!(restored.run_ok(["status"]).contains("synod tunnel change t --on"));
            restored.run_ok(["tunnel", "change", "t", "--on"]);
            node.down();
            let tunnel = restored.up(&[]).get("/v1/tunnels")[0].take();
            assert_eq!(
                (&tunnel["capture"], &tunnel["order"]["space"]),
                (&json!("lo"), &json!("bank"))
            );
        },
    );
}
