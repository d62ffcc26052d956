//! Tests of membership: tickets, promotions, removals, and nodes that may not join.

use crate::cli::pty::Terminal;
use crate::group::{Group, MAX_FAILOVER_TIME, Place, SPACE, ticket};
use crate::world::{World, kill, wait_for};
use rustix::process::Signal;
use serde_json::{Value, json};
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::time::{Duration, Instant};

fn change(place: &Place, what: &str, member: &str) -> (u16, Value) {
    let path = format!("/v1/spaces/members/{what}?space={SPACE}");
    place.node().ask("POST", &path, &json!({ "member": member })).unwrap()
}

fn ok((status, answer): (u16, Value)) -> Value {
    assert_eq!(status, 200, "{answer}");
    answer
}

/// Returns an error's code and message.
fn error_text((status, answer): (u16, Value)) -> String {
    assert!(status >= 400, "{answer}");
    format!("{}: {}", answer["code"].as_str().unwrap(), answer["message"].as_str().unwrap())
}

#[test]
fn a_fourth_learns_and_votes_when_one_is_removed() {
    let mut group = Group::of_three();
    let mut fourth = Place::new("delta");
    fourth.start();
    ok(fourth.join(&ticket(&group.places[0], json!({}))));
    wait_for("a learner", || fourth.part("delta").as_deref() == Some("learner"));
    ok(group.places[1].try_broadcast("hello"));
    group.places.push(fourth);
    group.wait_agree();
    assert_eq!(group.places[0].part("delta").as_deref(), Some("learner"), "three vote already");

    // Any member forwards the request to the leader.
    let leader = group.leader();
    let (gone, asked) = ((leader + 1) % 3, (leader + 2) % 3);
    let name = group.places[gone].name;
    group.places[gone].kill();
    ok(change(&group.places[asked], "remove", name));
    wait_for("a new voter", || group.places[3].part("delta").as_deref() == Some("voter"));
    assert_eq!(group.places[3].part(name), None);
    group.wait_voters(3);
    // With one of the others it is a majority.
    let leader = group.leader();
    let dead = (0..4).find(|n| *n != gone && *n != leader).unwrap();
    group.places[dead].kill();
    ok(group.places[leader].try_broadcast("hello"));
    let text = error_text(change(&group.places[leader], "remove", "nobody"));
    assert!(text.contains("no member has the node name or id nobody"), "{text}");
}

#[test]
fn a_learner_votes_before_a_removal_would_cost_the_quorum() {
    let mut group = Group::of_three();
    let mut fourth = Place::new("delta");
    fourth.start();
    ok(fourth.join(&ticket(&group.places[0], json!({}))));
    wait_for("a learner", || fourth.part("delta").as_deref() == Some("learner"));
    let leader = group.leader();
    let (away, removed) = ((leader + 1) % 3, group.places[(leader + 2) % 3].name);
    group.places[away].kill();
    let (away, leader) = (group.places[away].name, &group.places[leader]);
    wait_for("it to be missed", || {
        let members = leader.members();
        let mut all = members["members"].as_array().unwrap().iter();
        all.all(|member| member["is_connected"] == (member["node"] != away))
    });
    ok(fourth.try_broadcast("hello"));
    ok(change(leader, "remove", removed));
    assert_eq!(leader.part("delta").as_deref(), Some("voter"));
    ok(leader.try_broadcast("hello"));
    let remarks = ok(change(leader, "remove", "delta"))["remarks"].to_string();
    assert!(remarks.contains(&format!("nothing can be written without {away}")), "{remarks}");
}

#[test]
fn a_voter_that_keeps_the_vote_alone_writes_and_removes_while_the_others_are_away() {
    let mut group = Group::of_three();
    let leader = group.leader();
    let (server, lost) = ((leader + 1) % 3, (leader + 2) % 3);
    group.places[lost].kill();
    let missed = group.places[lost].name;
    let is_missed = |member: &Value| member["node"] == missed && member["is_connected"] == false;
    let members = || group.places[server].members()["members"].as_array().unwrap().clone();
    wait_for("it to be missed", || members().iter().any(is_missed));
    let ran = group.places[server].world.run(["space", "voters", SPACE, "1"]);
    assert_eq!((ran.code, ran.stdout.matches(" learner ").count()), (0, 2), "{ran:?}");
    let learner = &group.places[leader];
    wait_for("it to know", || learner.part(learner.name).as_deref() == Some("learner"));
    let ran = learner.world.run(["space", "voters", SPACE, "1"]);
    assert!(ran.code == 2 && ran.stderr.contains("this node does not vote"), "{ran:?}");

    group.places[leader].kill();
    group.places[server].kill();
    group.places[server].start();
    ok(group.places[server].try_broadcast("alone"));
    // One of them has not heard that it has no vote.
    group.places[leader].start();
    group.places[lost].start();
    wait_for("a write of a learner", || group.places[lost].try_broadcast("back").0 == 200);
    group.wait_agree();
    // Two learners that keep up would vote after one second.
    let until = Instant::now() + Duration::from_secs(3);
    while Instant::now() < until {
        ok(group.places[leader].try_broadcast("hello"));
        assert_eq!(group.places[server].part(missed).as_deref(), Some("learner"));
    }

    assert_eq!(group.places[server].world.run(["space", "voters", SPACE, "3"]).code, 0);
    group.wait_voters(3);
    assert_eq!(group.places[server].world.run(["space", "voters", SPACE, "1"]).code, 0);
    group.places[leader].kill();
    group.places[lost].kill();
    ok(change(&group.places[server], "remove", missed));
    assert_eq!(group.places[server].part(missed), None);
}

/// Kills a follower, and waits until the others miss it. Returns its name, the leader and the other follower.
fn without_a_follower(group: &mut Group) -> (&'static str, &Place, &Place) {
    let leader = group.leader();
    group.places[(leader + 1) % 3].kill();
    let [leader, away, other] = [0, 1, 2].map(|n| &group.places[(leader + n) % 3]);
    for place in [leader, other] {
        wait_for("it to be missed", || {
            let members = place.members();
            let mut all = members["members"].as_array().unwrap().iter();
            all.all(|member| member["is_connected"] == (member["node"] != away.name))
        });
    }
    (away.name, leader, other)
}

#[test]
fn a_person_is_asked_before_a_removal_costs_the_quorum() {
    let mut group = Group::of_three();
    let (away, leader, other) = without_a_follower(&mut group);
    let answered = |args: [&str; 3], keys: &str| {
        let mut terminal = Terminal::start(leader.world.command(args));
        terminal.until(&format!("nothing could be written without {away}"));
        terminal.until("Go ahead? [y/N] ");
        terminal.keys(keys);
        terminal.wait()
    };
    assert_eq!(answered(["space", "remove", other.name], "\r"), 2);
    assert_eq!(answered(["space", "leave", SPACE], "n\r"), 2);
    assert_eq!(leader.part(other.name).as_deref(), Some("voter"));
    ok(leader.try_broadcast("hello"));
    assert_eq!(answered(["space", "remove", other.name], "y\r"), 0);
    assert_eq!(leader.part(other.name), None);
}

#[test]
fn a_script_costs_the_quorum_only_with_a_yes() {
    let mut group = Group::of_three();
    let (away, leader, other) = without_a_follower(&mut group);
    for args in [["space", "leave", SPACE], ["space", "remove", leader.name]] {
        let ran = other.world.run(args);
        assert!(ran.code == 2 && ran.stderr.contains("add --yes"), "{ran:?}");
    }
    let ran = other.world.run(["space", "leave", SPACE, "--yes"]);
    let lost = format!("nothing can be written without {away}");
    assert!(ran.code == 0 && ran.stderr.contains(&lost), "{ran:?}");
    wait_for("it to be gone", || leader.part(other.name).is_none());
}

#[test]
fn a_removed_leader_is_not_named_as_the_leader() {
    let group = Group::of_three();
    let leader = group.leader();
    let (asked, leader) = (&group.places[(leader + 1) % 3], &group.places[leader]);
    let id = asked.members()["leader"].clone();
    let members = ok(change(asked, "remove", leader.name));
    assert_ne!(members["leader"], id, "{members}");
}

#[test]
fn removing_the_leader_casts_no_doubt_on_voters_that_are_connected() {
    let group = Group::of_three();
    let leader = group.leader();
    let (asked, leader) = (&group.places[(leader + 1) % 3], &group.places[leader]);
    wait_for("all to be connected voters", || {
        let is_there = |it: &Value| it["part"] == "voter" && it["is_connected"] == true;
        asked.members()["members"].as_array().unwrap().iter().all(is_there)
    });
    let shown = asked.world.run_ok(["space", "remove", leader.name]);
    assert!(!shown.contains("reachable?"), "{shown}");
}

#[test]
fn who_was_removed_while_it_was_away_is_told_so_and_joins_anew() {
    let mut group = Group::of_three();
    let leader = group.leader();
    let gone = (leader + 1) % 3;
    let name = group.places[gone].name;
    let old = ticket(&group.places[leader], json!({}));
    group.places[gone].kill();
    let remarks = ok(change(&group.places[leader], "remove", name))["remarks"].to_string();
    assert!(remarks.contains("all tickets were revoked"), "{remarks}");
    wait_for("the removal", || group.places[leader].part(name).is_none());
    ok(group.places[leader].try_broadcast("hello"));

    // It does not receive the log any more, so it cannot learn of the removal from there.
    let mut place = group.places.remove(gone);
    place.start();
    wait_for("it to be told", || {
        let (status, answer) = place.try_broadcast("hello");
        assert!(status >= 400, "{answer}");
        answer["code"] == "removed"
    });
    let text = error_text(place.try_broadcast("hello"));
    assert!(text.contains("removed at index") && text.contains("synod space leave"), "{text}");
    let status = place.node().get("/v1/status");
    let spaces = status["spaces"].as_array().unwrap();
    let shown = spaces.iter().find(|space| space["name"] == SPACE).unwrap();
    assert!(shown["read_only"].as_str().unwrap().contains("removed at index"), "{shown}");
    // It learns it again after a restart.
    place.kill();
    place.start();
    wait_for("it to be told again", || place.try_broadcast("hello").1["code"] == "removed");

    place.node().post(&format!("/v1/spaces/{SPACE}/leave"), &Value::Null);
    for observe in [false, true] {
        let request = json!({"ticket": old, "observe": observe});
        let text = error_text(place.node().ask("POST", "/v1/spaces/join", &request).unwrap());
        assert!(text.contains("removing a node revokes all tickets"), "{text}");
    }
    let with_ticket = ticket(group.running().next().unwrap(), json!({}));
    ok(place.join(&with_ticket));
    group.places.push(place);
    group.wait_voters(3);
    ok(group.places[2].try_broadcast("hello"));
    group.wait_agree();
}

#[test]
fn a_learner_that_is_cut_off_says_that_its_answers_may_be_stale() {
    let group = Group::of_three();
    let mut fourth = Place::new("delta");
    fourth.start();
    ok(fourth.join(&ticket(&group.places[0], json!({}))));
    wait_for("a learner", || fourth.part("delta").as_deref() == Some("learner"));
    let pattern = json!({"pattern": "p(X)", "local": true});
    let stale_ms = || fourth.node().post("/v1/facts", &pattern)["stale_ms"].as_u64();
    let signal = |signal| group.places.iter().for_each(|place| kill(place.node().pid(), signal));
    signal(Signal::STOP);
    wait_for("it to notice", || stale_ms().is_some());
    assert!(fourth.members()["leader"].is_null());
    signal(Signal::CONT);
    wait_for("a leader", || stale_ms().is_none());
    // Heartbeats alone keep it current.
    let since = Instant::now();
    wait_for("an idle time", || since.elapsed() > Duration::from_secs(3) && stale_ms().is_none());
}

#[test]
fn a_removed_node_gives_that_as_the_reason_and_its_backups_are_not_whole() {
    let group = Group::of_three_with("a", ":- use_module(library(synod)).\non(_).\n");
    let (leader, place) = (&group.places[group.leader()], &group.places[group.follower()]);
    ok(change(leader, "remove", place.name));
    wait_for("it to be told", || {
        place.members()["leader"].is_null() && place.try_broadcast("hello").1["code"] == "removed"
    });
    let agent = place.node().agent("a");
    assert_eq!(agent["state"], "waiting", "{agent}");
    assert!(agent["why"].as_str().unwrap().contains("no longer a member"), "{agent}");
    let goal = json!({"goal": "true", "agent": "a", "min_index": 4711});
    let text = error_text(place.node().ask("POST", "/v1/query", &goal).unwrap());
    assert!(text.starts_with("behind") && text.contains("removed at index"), "{text}");
    let file = place.world.path().join("frozen.synod");
    let ran = place.world.run(["backup", file.to_str().unwrap()]);
    assert!(ran.code == 1 && ran.stderr.contains("removed at index"), "{ran:?}");
    assert!(!file.exists() && file.with_extension("synod.incomplete").exists());
}

#[test]
fn a_member_that_starts_without_a_quorum_knows_of_the_last_removal() {
    let mut group = Group::of_three();
    group.places[2].kill();
    let asked = &group.places[0];
    wait_for("a leader", || asked.try_broadcast("hello").0 == 200);
    ok(change(asked, "remove", "gamma"));
    wait_for("the removal", || group.running().all(|place| place.part("gamma").is_none()));
    let index = group.places[1].members()["index"].clone();
    group.places[0].down();
    group.places[1].down();
    group.places[1].start();
    wait_for("its log to be applied", || group.places[1].members()["index"] == index);
    assert_eq!(group.places[1].part("gamma"), None);
}

#[test]
fn doctor_misses_a_lost_member_until_it_is_removed() {
    let mut group = Group::of_three();
    group.places[0].kill();
    let place = &group.places[1];
    let is_missed = || place.world.run(["doctor"]).stdout.contains("bad  peer");
    wait_for("it to be missed", is_missed);
    wait_for("another leader", || place.try_broadcast("hello").0 == 200);
    ok(change(place, "remove", "alpha"));
    wait_for("the removal", || place.part("alpha").is_none());
    assert!(!is_missed());
}

#[test]
fn the_leadership_is_handed_over_and_a_member_leaves() {
    let mut group = Group::of_three();
    let leader = group.leader();
    let (to, asked) = ((leader + 1) % 3, (leader + 2) % 3);
    ok(change(&group.places[asked], "transfer", group.places[to].name));
    wait_for("the new leader", || group.places[to].members()["role"] == "leader");
    ok(group.places[leader].try_broadcast("hello"));
    let text = error_text(change(&group.places[asked], "promote", group.places[to].name));
    assert!(text.contains("votes already"), "{text}");
    let text = error_text(change(&group.places[asked], "transfer", "77"));
    assert!(text.contains("77"), "{text}");

    let old = ticket(&group.places[asked], json!({}));
    // The leader itself leaves: another one takes over, and the old data are archived.
    let path = format!("/v1/spaces/{SPACE}/leave");
    let left = group.places[to].node().post(&path, &Value::Null);
    let left_at = Instant::now();
    let aside = left["aside"].as_str().unwrap();
    assert!(std::path::Path::new(aside).is_dir(), "{aside}");
    let gone = group.places.remove(to);
    let status = group.places[0].try_broadcast("hello");
    ok(status);
    assert!(left_at.elapsed() < MAX_FAILOVER_TIME);
    group.wait_voters(2);
    assert!(gone.node().get("/v1/status")["spaces"].as_array().unwrap().len() == 1);
    // It may join again as another member, also by a ticket from before.
    ok(gone.join(&old));
    group.places.push(gone);
    group.wait_whole();
}

#[test]
fn tickets_that_are_not_good_are_refused_with_the_reason() {
    let mut founder = Place::new("alpha");
    founder.start().post("/v1/spaces", &json!({ "name": SPACE }));
    let mut two = Place::new("beta");
    two.start();
    let good = ticket(&founder, json!({}));
    for (bad, why) in [
        ("bank".to_owned(), "begins with synod-ticket:"),
        (good[..good.len() - 3].to_owned(), ""),
        (good.replace("synod-ticket:", "synod-ticket:zz"), ""),
    ] {
        let text = error_text(two.join(&bad));
        assert!(text.starts_with("ticket") && text.contains(why), "{text}");
    }

    let single = ticket(&founder, json!({"uses": 1}));
    ok(two.join(&single));
    // A node that has already joined gets the same answer again.
    ok(two.join(&single));
    let mut three = Place::new("gamma");
    three.start();
    assert!(error_text(three.join(&single)).contains("ticket"), "used up");
    let revoked = ticket(&founder, json!({}));
    founder.node().post(&format!("/v1/spaces/tickets/revoke?space={SPACE}"), &json!({}));
    let text = error_text(three.join(&revoked));
    assert!(text.contains("ask for another (synod space ticket)"), "{text}");

    let mut same = Place::new("beta");
    same.start();
    let text = error_text(same.join(&ticket(&founder, json!({}))));
    assert!(text.contains("name"), "{text}");

    founder.down();
    let text = error_text(three.join(&good));
    assert!(text.contains("can be reached") && text.contains("--peer"), "{text}");
    assert_eq!(three.node().get("/v1/status")["spaces"].as_array().unwrap().len(), 1, "only local");
}

#[test]
fn a_ticket_of_a_private_network_needs_its_key() {
    let place = Place::new("alpha");
    let key = place.world.path().join("key");
    let text: String = (0..32u8).map(|n| format!("{n:02x}")).collect();
    std::fs::write(&key, format!("/key/swarm/psk/1.0.0/\n/base16/\n{text}\n")).unwrap();
    std::fs::set_permissions(&key, Permissions::from_mode(0o600)).unwrap();
    let flags = [&place.flags()[..], &["--private", key.to_str().unwrap()]].concat();
    let private = place.world.up(&flags);
    private.post("/v1/spaces", &json!({ "name": SPACE }));
    let made = private.post("/v1/spaces/tickets", &json!({}));
    let mut stranger = Place::new("beta");
    stranger.start();
    let text = error_text(stranger.join(made["ticket"].as_str().unwrap()));
    assert!(text.contains("private network") && text.contains("--private KEYFILE"), "{text}");
}

#[test]
fn a_closed_network_stays_closed_until_it_is_opened() {
    let [world, stranger, restored] = std::array::from_fn(|_| World::on_loopback());
    let _stranger = stranger.up(&[]);
    let address = stranger.run_ok(["peer", "own"]).lines().next().unwrap().to_owned();
    let connects = |world: &World| world.run(["peer", "connect", &address]).code == 0;
    let (key, backup) = (world.path().join("key"), world.path().join("backup"));
    let (key, backup) = (key.to_str().unwrap(), backup.to_str().unwrap());
    world.run_ok(["peer", "key", key]);
    let friend = synod_bridge::PeerId::random().to_string();
    world.up(&["--private", key, "--allow", &friend]).down();

    let started = world.run(["up", "--detach"]);
    let is_open = connects(&world);
    world.run_ok(["down"]);
    assert!(
        !is_open && started.stderr.contains(&format!("--private {key} --allow {friend}")),
        "{started:?}"
    );

    world.run_ok(["backup", backup]);
    restored.run_ok(["restore", backup]);
    std::fs::remove_file(key).unwrap();
    for (world, flags) in [(&restored, &["up"][..]), (&world, &["up", "--restored"])] {
        let refused = world.run(flags);
        assert!(refused.code == 2 && refused.stderr.contains("put the file back"), "{refused:?}");
    }

    let node = world.up(&["--open", "--allow", &friend]);
    assert!(!connects(&world));
    node.down();
    world.up(&["--open"]).down();
    let _node = world.up(&[]);
    assert!(connects(&world));
}

/// The ticket is valid for one node, which the space may have counted already.
#[test]
fn who_is_killed_while_it_joins_can_join_afterwards_and_leave() {
    const NAMES: [&str; 7] = ["b", "c", "d", "e", "f", "g", "h"];
    let mut alpha = Place::new("alpha");
    alpha.start().post("/v1/spaces", &json!({ "name": SPACE }));
    for (name, after) in NAMES.into_iter().zip([0, 5, 10, 20, 40, 80, 160]) {
        let single = ticket(&alpha, json!({"uses": 1}));
        let mut place = Place::new(name);
        let data = place.world.data.clone();
        place.start();
        std::thread::scope(|scope| {
            let join = json!({ "ticket": single });
            // There may be no answer.
            scope.spawn(move || drop(crate::world::ask(&data, "POST", "/v1/spaces/join", &join)));
            // A random moment of the join.
            std::thread::sleep(Duration::from_millis(after));
            place.kill();
        });
        place.start();
        ok(place.join(&single));
        wait_for("a write", || place.try_broadcast("here").0 == 200);
        place.node().post(&format!("/v1/spaces/{SPACE}/leave"), &Value::Null);
        place.down();
    }
}

#[test]
fn nothing_is_written_to_another_space_while_a_node_joins_one() {
    let mut first = Place::new("alpha");
    first.start();
    first.node().post("/v1/spaces", &json!({ "name": SPACE }));
    let ticket = ticket(&first, json!({}));
    // The one who could let it in does not answer for now.
    let pid = first.node().pid();
    kill(pid, Signal::STOP);
    let mut second = Place::new("beta");
    second.start();
    let broadcast =
        || second.node().ask("POST", "/v1/broadcast", &json!({"term": "hello"})).unwrap();
    std::thread::scope(|scope| {
        let joined = scope.spawn(|| second.join(&ticket));
        wait_for("the node to join", || {
            let (status, answer) = broadcast();
            status != 200 && error_text((status, answer)).contains("is joining the space")
        });
        kill(pid, Signal::CONT);
        ok(joined.join().unwrap());
    });
    wait_for("the space to be written", || broadcast().0 == 200);
}
