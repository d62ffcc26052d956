//! Tests of members whose disks have lost acknowledged data: they rejoin by themselves under another id.

use crate::group::{Group, Place, SPACE, ticket};
use crate::world::{World, wait_for};
use serde_json::{Value, json};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

fn space(place: &Place) -> PathBuf {
    place.world.data.join("spaces").join(SPACE)
}

fn segment(place: &Place) -> PathBuf {
    let log = fs::read_dir(space(place).join("log")).unwrap();
    log.map(|entry| entry.unwrap().path()).max().unwrap()
}

/// Flips a bit in the middle of a log, where the data were acknowledged.
pub(crate) fn damage(place: &Place) -> Vec<u8> {
    let path = segment(place);
    let mut bytes = fs::read(&path).unwrap();
    let len = bytes.iter().rposition(|byte| *byte != 0).unwrap() + 1;
    bytes[len / 2] ^= 0x10;
    fs::write(&path, &bytes).unwrap();
    bytes
}

pub(crate) fn copy(from: &Path, to: &Path) {
    let copied = Command::new("cp").arg("-a").args([from, to]).status();
    assert!(copied.unwrap().success());
}

/// Puts a copy of a data folder back as a snapshot of a disk does, which nothing tells from the original.
pub(crate) fn roll_back(kept: &Path, data: &Path) {
    copy(kept, data);
    synod_store::folder::mark_original(&data.join("spaces").join(SPACE)).unwrap();
}

/// Returns a node's Raft id, or `None` while it is rejoining.
pub(crate) fn id(place: &Place) -> Option<u64> {
    let path = format!("/v1/spaces/members?space={SPACE}");
    let (_, members) = place.node().ask("GET", &path, &Value::Null).ok()?;
    let me = members["members"].as_array()?.iter().find(|member| member["is_here"] == true)?;
    me["id"].as_u64()
}

/// Waits until each node has stored the addresses of all members.
fn wait_noted(group: &Group) {
    let noted = |place: &Place| {
        let text = fs::read(space(place).join("member.json")).unwrap();
        let file: Value = serde_json::from_slice(&text).unwrap();
        file["contacts"].as_object().map_or(0, serde_json::Map::len)
    };
    wait_for("the members to be noted", || group.running().all(|place| noted(place) == 3));
}

pub(crate) fn write(place: &Place, count: usize) {
    for n in 0..count {
        let (status, answer) = place.try_broadcast(&format!("event({n})"));
        assert_eq!(status, 200, "{answer}");
    }
}

/// Has a node write events once all members are noted, and waits until all nodes have them.
pub(crate) fn with_events(group: Group, by: usize, count: usize) -> Group {
    wait_noted(&group);
    write(&group.places[by], count);
    group.wait_agree();
    group
}

pub(crate) fn wait_rejoined(place: &Place, before: u64) {
    wait_for("it to rejoin", || id(place).is_some_and(|id| id > before));
}

/// Waits until a node votes under a new id. At first it is listed twice, and the old id is the voter.
pub(crate) fn wait_votes_anew(place: &Place, before: u64, witness: &Place) {
    wait_rejoined(place, before);
    let is_it = |member: &Value| {
        member["node"] == place.name
            && member["part"] == "voter"
            && member["id"].as_u64() > Some(before)
    };
    wait_for("it to vote again", || {
        witness.members()["members"].as_array().unwrap().iter().any(is_it)
    });
}

/// Returns why the node has rejoined, each time.
pub(crate) fn reasons(place: &Place) -> Vec<String> {
    let left = fs::read_dir(place.world.data.join("left")).unwrap();
    let reason = |left: fs::DirEntry| fs::read_to_string(left.path().join("shortened")).ok();
    left.filter_map(|left| reason(left.unwrap())).collect()
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_voter_whose_log_is_damaged_or_gone_joins_anew_and_votes_again() {
    let mut group = Group::of_three_with("a", "on(event(_, _, event(_))).\n");
    wait_noted(&group);
    // The founder as well, which did not get the members' addresses by joining.
    for (victim, is_gone) in [(0, false), (1, true)] {
        write(&group.places[2], 30);
        group.wait_agree();
        let before = id(&group.places[victim]).unwrap();
        group.places[victim].down();
        write(&group.places[2], 1);
        let damaged = damage(&group.places[victim]);
        if is_gone {
            fs::remove_dir_all(space(&group.places[victim]).join("log")).unwrap();
        }
        group.places[victim].start();
        wait_votes_anew(&group.places[victim], before, &group.places[2]);
        assert_eq!(group.places[victim].node().get("/v1/status")["rejoins"], 1);
        group.wait_whole();
        let all = group.places[2].members();
        let ids = all["members"].as_array().unwrap().iter().map(|member| member["id"].as_u64());
        assert!(!ids.flatten().any(|id| id == before), "{all}");
        // The old data are archived unchanged.
        let left = fs::read_dir(group.places[victim].world.data.join("left")).unwrap();
        let left: Vec<_> = left.map(|entry| entry.unwrap().path().join("log")).collect();
        assert_eq!(left.len(), 1, "{left:?}");
        if !is_gone {
            let kept = fs::read(left[0].join(segment(&group.places[victim]).file_name().unwrap()));
            assert_eq!(kept.unwrap(), damaged);
        }
        let node = group.places[victim].node();
        node.wait_agent("a", |agent| agent["state"] == "running" || agent["state"] == "standby");
    }
    // Without the third node, both are needed for a quorum.
    group.places[2].kill();
    group.leader();
    wait_for("writes to go on", || group.places[0].try_broadcast("event(end)").0 == 200);
    group.wait_agree();
}

#[test]
fn a_leader_that_cannot_read_its_log_says_so_and_lets_another_lead() {
    let mut group = with_events(Group::of_three(), 0, 1);
    let ticket = ticket(&group.places[0], json!({}));
    group.wait_agree();
    let leader = group.leader();
    // Entries that were read at the start are not kept in memory.
    group.places[leader].down();
    group.places[leader].start();
    let place = &group.places[leader];
    wait_for("it to lead", || {
        place.world.run(["space", "transfer", place.name]);
        place.members()["role"] == "leader"
    });
    damage(place);
    let mut joiner = Place::new("delta");
    joiner.start();
    assert_eq!(joiner.join(&ticket).0, 200);
    wait_for("it to catch up", || joiner.part("delta").as_deref() == Some("learner"));
    let warnings = place.node().get("/v1/status")["warnings"].to_string();
    assert!(warnings.contains("synod space transfer"), "{warnings}");
}

#[test]
fn a_founder_whose_log_goes_back_to_when_it_was_alone_joins_anew() {
    let mut group = with_events(Group::of_three(), 1, 10);
    let before = id(&group.places[0]).unwrap();
    group.places[0].kill();
    // Only the header and a part of a record are left.
    let log = fs::OpenOptions::new().write(true).open(segment(&group.places[0])).unwrap();
    log.set_len(72).unwrap();
    drop(log);
    lose_high_water(&group.places[0]);
    group.places[0].start();
    wait_votes_anew(&group.places[0], before, &group.places[1]);
    group.wait_whole();
    write(&group.places[0], 1);
    group.wait_agree();
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_damaged_voter_that_reaches_nobody_serves_what_else_it_has_and_joins_anew_once_it_can() {
    let group = Group::of_three_with("a", "on(event(_, _, event(_))).\n");
    let mut group = with_events(group, 1, 20);
    let before = id(&group.places[1]).unwrap();
    for place in &mut group.places {
        place.down();
    }
    let damaged = damage(&group.places[1]);
    let name = segment(&group.places[1]).file_name().unwrap().to_str().unwrap().to_owned();
    group.places[1].start();
    let place = &group.places[1];
    let local = json!({ "term": "event(here)", "space": "local" });
    assert_eq!(place.node().ask("POST", "/v1/broadcast", &local).unwrap().0, 200);
    // The error differs from that of an unknown space.
    let (status, answer) = place.try_broadcast("event(there)");
    assert_eq!((status, &answer["code"]), (500, &json!("damaged")), "{answer}");
    let doctor = place.world.run(["doctor"]);
    let messages = [
        answer["message"].as_str().unwrap().to_owned(),
        place.world.run(["space", "members", SPACE]).stderr,
        place.world.run_ok(["status"]),
        doctor.stdout,
    ];
    for message in &messages {
        for expected in [&*name, "entry", "cannot be reached", "asked to readmit this node"] {
            assert!(message.contains(expected), "{expected}: {message}");
        }
    }
    let ready = place.world.run(["status", "--ready"]);
    assert_eq!(ready.code, 1, "{ready:?}");
    assert!(ready.stderr.contains(SPACE), "{ready:?}");
    let (status, answer) = place.join(&format!("{SPACE}-is-no-ticket"));
    assert_eq!(status, 400, "{answer}");
    assert_eq!(fs::read(segment(place)).unwrap(), damaged, "nothing is touched");
    // It keeps trying.
    group.places[0].start();
    group.places[2].start();
    wait_rejoined(&group.places[1], before);
    group.wait_whole();
    let node = group.places[1].node();
    node.wait_agent("a", |agent| agent["state"] == "running" || agent["state"] == "standby");
}

#[test]
fn a_closed_space_can_be_left_and_counts_for_no_quorum() {
    let mut group = Group::of_three();
    wait_noted(&group);
    write(&group.places[1], 20);
    for place in &mut group.places {
        place.down();
    }
    damage(&group.places[1]);
    let place = &mut group.places[1];
    place.start();
    let left = place.world.run_ok(["space", "leave", SPACE]);
    assert!(left.contains("left shared"), "{left}");
    let spaces = place.node().get("/v1/spaces");
    assert_eq!(spaces.as_array().unwrap().len(), 1, "{spaces}");
    assert!(!space(place).exists());

    // All three are connected, and only one has the space open.
    fs::remove_file(space(&group.places[0]).join("member.json")).unwrap();
    group.places[0].start();
    group.places[2].start();
    let place = &group.places[2];
    wait_for("it to hear of the others", || {
        let members = place.members();
        let mut all = members["members"].as_array().unwrap().iter();
        let connections = place.node().get("/v1/peers/connections").to_string();
        all.all(|member| {
            let is_here = member["is_here"] == true;
            member["is_connected"] == is_here
                && (is_here || connections.contains(member["peer"].as_str().unwrap()))
        }) && place.node().space(SPACE)["voters_reachable"] == 1
    });
    let words = synod_api::recovery_words(SPACE);
    place.world.run_ok(["space", "recover", SPACE, "--understood", &words]);
}

#[test]
fn a_space_without_its_files_is_closed_and_can_be_joined_again() {
    let mut group = Group::of_three();
    let ticket = ticket(&group.places[0], json!({}));
    let place = &mut group.places[1];
    place.down();
    let (identity, aside) = (place.world.data.join("identity.json"), place.world.path().join("id"));
    fs::rename(&identity, &aside).unwrap();
    let ran = place.world.run(["up"]);
    assert!(ran.code == 2 && ran.stderr.contains("identity.json: it is gone"), "{ran:?}");
    assert!(!identity.exists(), "nothing was put in its place");
    fs::rename(&aside, &identity).unwrap();
    let beside = space(place).with_extension("bak");
    copy(&space(place), &beside);
    let ran = place.world.run(["up"]);
    assert!(ran.code == 2 && ran.stderr.contains("shared.bak: it has the same space"), "{ran:?}");
    fs::remove_dir_all(beside).unwrap();
    for (file, is_gone) in [
        ("genesis.json", true),
        ("genesis.json", false),
        ("member.json", false),
        ("member.json", true),
    ] {
        let path = space(place).join(file);
        let whole = fs::read(&path).unwrap();
        if is_gone { fs::remove_file(&path) } else { fs::write(&path, &whole[..9]) }.unwrap();
        place.start();
        for (args, code) in [(["status", "--ready"], 1), (["broadcast", "event(1)"], 2)] {
            let ran = place.world.run(args);
            assert!(ran.code == code && ran.stderr.contains(file), "{ran:?}");
            assert!(ran.stderr.contains("space leave"), "{ran:?}");
        }
        place.down();
        fs::write(&path, whole).unwrap();
    }
    // It can still be read, and names another space.
    let genesis = space(place).join("genesis.json");
    let whole = fs::read_to_string(&genesis).unwrap();
    let id = whole.split('"').find(|part| part.len() == 64).unwrap();
    fs::write(&genesis, whole.replace(id, &"0".repeat(64))).unwrap();
    place.start();
    assert!(place.world.run(["status", "--ready"]).stderr.contains("genesis.json: it is damaged"));
    place.down();
    fs::write(&genesis, whole).unwrap();
    fs::remove_file(space(place).join("member.json")).unwrap();
    place.start();
    place.world.run_ok(["space", "leave", SPACE]);
    let (status, answer) = place.join(&ticket);
    assert_eq!(status, 200, "{answer}");
    wait_for("a write", || place.try_broadcast("event(back)").0 == 200);

    // All of the folder is gone: first without an agent that names the space, then with one.
    let lose = |place: &mut Place| {
        place.down();
        fs::remove_dir_all(space(place)).unwrap();
        place.start();
        for (args, code) in [(["status", "--ready"], 1), (["broadcast", "event(1)"], 2)] {
            let ran = place.world.run(args);
            assert!(ran.code == code && ran.stderr.contains("shared is gone. Put it"), "{ran:?}");
        }
    };
    let join = |place: &Place| {
        let (status, answer) = place.join(&ticket);
        assert_eq!(status, 200, "{answer}");
    };
    lose(place);
    assert_eq!(place.world.run(["space", "create", SPACE]).code, 2);
    join(place);
    assert_eq!(place.run("seen", crate::holders::SEEN).0, 200);
    fs::remove_dir_all(place.world.data.join("opened")).unwrap();
    lose(place);
    join(place);
    place.node().wait_agent("seen", |agent| agent["state"] == "running");
    lose(place);
    place.world.run_ok(["space", "leave", SPACE]);
    place.down();
    place.start();
    place.world.run_ok(["status", "--ready"]);
}

#[test]
fn a_voter_that_has_lost_the_end_of_its_log_between_two_records_joins_anew() {
    let mut group = with_events(Group::of_three(), 0, 20);
    let victim = group.follower();
    let before = id(&group.places[victim]).unwrap();
    let end = |place: &Place| {
        let bytes = fs::read(segment(place)).unwrap();
        bytes.iter().rposition(|byte| *byte != 0).unwrap() as u64 + 1
    };
    // A position between two records.
    let border = end(&group.places[victim]);
    write(&group.places[0], 20);
    group.wait_agree();
    group.places[victim].kill();
    let place = &group.places[victim];
    assert!(end(place) > border);
    let log = fs::OpenOptions::new().write(true).open(segment(place)).unwrap();
    log.set_len(border).unwrap();
    drop(log);
    lose_high_water(place);
    group.places[victim].start();
    wait_rejoined(&group.places[victim], before);
    group.wait_whole();
}

#[test]
fn a_voter_that_cannot_tell_how_far_its_log_was_synced_joins_anew() {
    let mut group = with_events(Group::of_three(), 0, 5);
    for is_gone in [false, true] {
        let victim = group.follower();
        let before = id(&group.places[victim]).unwrap();
        group.places[victim].kill();
        let mark = group.places[victim].world.data.join("spaces").join(SPACE).join("synced");
        if is_gone { fs::remove_file(mark) } else { fs::write(mark, "") }.unwrap();
        group.places[victim].start();
        wait_rejoined(&group.places[victim], before);
        group.wait_whole();
    }
}

/// Leaves it to the other members to notice that the log is too short.
fn lose_high_water(place: &Place) {
    for name in ["synced", "has-synced"] {
        fs::remove_file(place.world.data.join("spaces").join(SPACE).join(name)).unwrap();
    }
}

#[test]
fn a_voter_that_has_lost_the_end_of_its_log_does_not_elect_one_that_never_had_it() {
    let mut group = with_events(Group::of_three(), 0, 5);
    let (leader, victim) = (group.leader(), group.follower());
    let stale = 3 - leader - victim;
    let before = id(&group.places[victim]).unwrap();
    group.places[stale].kill();
    let early = fs::read(segment(&group.places[victim])).unwrap();
    assert_eq!(group.places[leader].try_broadcast("event(kept)").0, 200);
    group.places[victim].kill();
    group.places[leader].kill();
    fs::write(segment(&group.places[victim]), early).unwrap();
    let world = &group.places[victim].world;
    let backup = world.path().join("a.synod");
    for args in [["log", "verify"], ["backup", backup.to_str().unwrap()]] {
        let ran = world.run(args);
        assert!(ran.code == 1 && ran.stderr.contains("its log has lost its end"), "{ran:?}");
    }
    group.places[stale].start();
    let status = group.places[victim].start().get("/v1/status").to_string();
    assert!(status.contains("the log has lost its end"), "{status}");
    group.places[leader].start();
    wait_rejoined(&group.places[victim], before);
    group.wait_whole();
    for place in &group.places {
        let log = place.world.run_ok(["log", "show", "--all", "--space", SPACE]);
        assert!(log.contains("event(kept)"), "{log}");
    }
}

#[test]
fn a_voter_with_another_history_than_its_leader_joins_anew() {
    let mut group = with_events(Group::of_three(), 0, 5);
    let before = id(&group.places[1]).unwrap();
    for place in &mut group.places {
        place.down();
    }
    let data = group.places[0].world.data.clone();
    let kept = data.with_extension("copy");
    copy(&data, &kept);
    // The first two nodes commit something that the first one then loses, and the first and the third commit something
    // else.
    group.places[0].start();
    group.places[1].start();
    wait_for("a quorum", || group.places[0].try_broadcast("event(lost)").0 == 200);
    write(&group.places[1], 10);
    group.wait_agree();
    group.places[0].down();
    group.places[1].down();
    fs::remove_dir_all(&data).unwrap();
    roll_back(&kept, &data);
    // Twice, so that the terms differ.
    for _ in 0..2 {
        group.places[0].start();
        group.places[2].start();
        wait_for("a quorum", || group.places[2].try_broadcast("event(instead)").0 == 200);
        write(&group.places[2], 5);
        group.places[2].down();
        group.places[0].down();
    }
    group.places[0].start();
    group.places[2].start();
    wait_for("a quorum", || group.places[2].try_broadcast("event(end)").0 == 200);
    group.places[1].start();
    wait_rejoined(&group.places[1], before);
    group.wait_whole();
    let why = reasons(&group.places[1]);
    assert!(why[0].contains("is committed here, and the leader has another"), "{why:?}");
    // The loss is told until its folder is removed, and can be read as the warning says.
    let world = &group.places[1].world;
    let ran = world.run(["status", "--ready", "--strict"]);
    assert!(ran.code == 1 && ran.stderr.contains("data loss: "), "{ran:?}");
    let left = fs::read_dir(world.data.join("left")).unwrap().next().unwrap().unwrap().path();
    let read = world.path().join("read");
    fs::create_dir_all(read.join("spaces")).unwrap();
    copy(&left, &read.join("spaces"));
    assert!(World::of_folder(&read).run_ok(["log", "show", "--all"]).contains("event(lost)"));
    World::of_folder(&read).run_ok(["replay"]);
    fs::remove_dir_all(left).unwrap();
    assert!(!world.run_ok(["status"]).contains("data loss"));
}

#[test]
fn a_voter_that_goes_back_to_an_id_that_it_has_no_longer_joins_anew() {
    let mut group = with_events(Group::of_three(), 0, 5);
    let victim = group.follower();
    let first = id(&group.places[victim]).unwrap();
    group.places[victim].down();
    let data = group.places[victim].world.data.clone();
    let kept = data.with_extension("copy");
    copy(&data, &kept);
    damage(&group.places[victim]);
    group.places[victim].start();
    wait_rejoined(&group.places[victim], first);
    group.wait_whole();
    let second = id(&group.places[victim]).unwrap();
    group.places[victim].down();
    fs::remove_dir_all(&data).unwrap();
    copy(&kept, &data);
    group.places[victim].start();
    wait_rejoined(&group.places[victim], second);
    group.wait_whole();
    let why = reasons(&group.places[victim]);
    assert!(why.iter().any(|why| why.contains("which it became later")), "{why:?}");
}

/// Replaces a node's folder by an old copy.
fn with_old_copy(group: &mut Group, victim: usize) {
    group.places[victim].down();
    let data = group.places[victim].world.data.clone();
    let kept = data.with_extension("copy");
    copy(&data, &kept);
    group.places[victim].start();
    write(&group.places[victim], 20);
    group.wait_agree();
    group.places[victim].down();
    fs::remove_dir_all(&data).unwrap();
    copy(&kept, &data);
}

#[test]
fn a_program_that_is_run_with_its_node_goes_on_when_its_space_is_joined_anew() {
    let mut group = with_events(Group::of_three(), 0, 1);
    let victim = group.follower();
    let before = id(&group.places[victim]).unwrap();
    with_old_copy(&mut group, victim);
    let place = &mut group.places[victim];
    let says = "on(event(_, _, say(X))) :- write(said(X)), nl.\n";
    let program = place.world.program("says.pl", says);
    place.start_with(&[&program, "--space", SPACE, "--max-time", "60s"]);
    wait_rejoined(place, before);
    place.node().wait_agent("says", |agent| agent["state"] == "running");
    wait_for("a write", || place.try_broadcast("say(after)").0 == 200);
    place.node_mut().wait_output("said(after)");
    place.down();
}

#[test]
fn a_voter_whose_folder_is_an_old_copy_votes_no_more_and_joins_anew() {
    let group = Group::of_three_with("a", "on(event(_, _, event(_))).\n");
    let mut group = with_events(group, 0, 1);
    let victim = group.follower();
    let before = id(&group.places[victim]).unwrap();
    with_old_copy(&mut group, victim);
    group.places[victim].start();
    // The others count on data that it has acknowledged and lost.
    let place = &group.places[victim];
    wait_rejoined(place, before);
    wait_for("it to vote again", || {
        group.places.iter().all(|at| at.part(place.name).as_deref() == Some("voter"))
    });
    group.wait_whole();
    let why = reasons(place);
    assert!(why[0].contains("restored from an old copy"), "{why:?}");
    let events = json!({"pattern": "nothing(_)", "space": SPACE});
    assert_eq!(place.node().ask("POST", "/v1/facts", &events).unwrap().0, 200);
    write(place, 1);
    group.wait_agree();
    place
        .node()
        .wait_agent("a", |agent| agent["state"] == "standby" || agent["state"] == "running");
}
