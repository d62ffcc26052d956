//! Tests of recovery: a space that has lost most of its voters continues only when a person says so.

use crate::group::{Group, Place, SPACE, ticket};
use crate::rejoin::{damage, id, with_events};
use crate::world::{json_lines, kill, wait_for};
use rustix::process::Signal;
use serde_json::{Value, json};

const WORDS: &str = "recover shared and lose what others have";

fn recover(place: &Place, words: &str) -> (u16, Value) {
    let path = format!("/v1/spaces/{SPACE}/recover");
    place.node().ask("POST", &path, &json!({ "understood": words })).unwrap()
}

fn warnings(place: &Place) -> String {
    place.node().get("/v1/status")["warnings"].to_string()
}

/// Makes all nodes know the members after a kill, too: a commit is stored with the next entry.
fn store_members(group: &Group) {
    group.wait_agree();
    assert_eq!(group.places[0].try_broadcast("next").0, 200);
    group.wait_agree();
}

/// Connects two nodes that are no members of one history, and so do not look for each other.
fn connect(from: &Place, to: &Place) {
    wait_for("a connection", || {
        let request = json!({ "address": to.address() });
        from.node().ask("POST", "/v1/peers/connect", &request).unwrap().0 == 200
    });
}

/// Returns the entries of this kind in the space's log.
fn entries(place: &Place, kind: &str) -> Vec<Value> {
    let mut entries = json_lines(&place.world.run_ok(["log", "show", "--space", SPACE, "--json"]));
    entries.retain(|entry| entry["kind"] == kind);
    entries
}

#[test]
fn a_space_is_not_recovered_on_a_log_that_would_not_open_again() {
    let mut group = Group::of_three();
    store_members(&group);
    group.places[1].kill();
    group.places[2].kill();
    let place = &group.places[0];
    wait_for("it to notice", || place.members()["leader"].is_null());
    // The node has not met the damage.
    damage(place);
    wait_for("the others to be gone", || recover(place, WORDS).1["code"] != "quorum");
    assert_eq!(place.members()["generation"], 0);
    let (status, answer) = recover(place, WORDS);
    assert_eq!((status, &answer["code"]), (409, &json!("refused")), "{answer}");
    assert!(answer["message"].as_str().unwrap().contains("is damaged at byte"), "{answer}");
    let saved = place.world.run(["facts", "account(_)", "--local", "--space", SPACE]);
    assert_ne!(saved.code, 2, "{saved:?}");
}

#[test]
fn one_of_three_goes_on_and_who_comes_back_does_no_harm() {
    let mut group = Group::of_three();
    assert_eq!(group.places[1].try_broadcast("before").0, 200);
    let (status, answer) = recover(&group.places[0], WORDS);
    assert_eq!((status, &answer["code"]), (409, &json!("quorum")), "{answer}");
    let message = answer["message"].as_str().unwrap();
    assert!(message.contains("3 of 3") && message.contains("beta"), "{message}");

    // The leader is among the lost nodes.
    let lost = group.leader();
    let kept = (lost + 1) % 3;
    let back = (lost + 2) % 3;
    let agreed = group.places[lost].members()["index"].as_u64().unwrap();
    wait_for("all to have applied the same", || {
        group.running().all(|place| place.members()["index"].as_u64() >= Some(agreed))
    });
    group.places[lost].kill();
    group.places[back].kill();
    let kept_place = |group: &Group| group.places[kept].name;
    wait_for("it to notice", || group.places[kept].members()["leader"].is_null());
    let (status, answer) = group.places[kept].try_broadcast("lost");
    assert_eq!((status, &answer["code"]), (503, &json!("no_quorum")), "{answer}");

    let (status, answer) = recover(&group.places[kept], "yes");
    assert_eq!((status, &answer["code"]), (400, &json!("understood")), "{answer}");
    assert!(answer["message"].as_str().unwrap().contains(WORDS), "{answer}");
    let asked = group.places[kept].world.run(["space", "recover", SPACE]);
    assert_eq!(asked.code, 2, "{asked:?}");
    assert!(asked.stderr.contains(&format!("--understood \"{WORDS}\"")), "{asked:?}");
    let nowhere = group.places[kept].world.run(["space", "recover", "mars", "--understood", WORDS]);
    assert!(nowhere.code == 2 && nowhere.stderr.contains("mars"), "{nowhere:?}");
    assert_eq!(group.places[kept].members()["generation"], 0);

    let shown = group.places[kept].world.run_ok(["space", "recover", SPACE, "--understood", WORDS]);
    assert!(shown.contains("generation 1") && shown.contains("led by this node"), "{shown}");
    let file = group.places[kept].world.data.join(format!("spaces/{SPACE}/member.json"));
    let saved: Value = serde_json::from_slice(&std::fs::read(file).unwrap()).unwrap();
    assert_eq!(saved["generation"], 1);
    assert_eq!(saved["contacts"].as_object().unwrap().len(), 1);
    let (status, answer) = group.places[kept].try_broadcast("after");
    assert_eq!(status, 200, "{answer}");
    let recoveries = entries(&group.places[kept], "recover");
    assert_eq!(
        (recoveries.len(), &recoveries[0]["by"]),
        (1, &json!(kept_place(&group))),
        "{recoveries:?}"
    );
    let what = recoveries[0]["what"].as_str().unwrap();
    for word in ["generation 1", group.places[lost].name, group.places[back].name, WORDS] {
        assert!(what.contains(word), "{word} in {what}");
    }

    // The recovery persists, and others can join.
    group.places[kept].kill();
    group.places[kept].start();
    wait_for("it to lead again", || group.places[kept].members()["role"] == "leader");
    let members = group.places[kept].members();
    assert_eq!(
        (&members["generation"], &members["recovered"]["node"]),
        (&json!(1), &recoveries[0]["by"])
    );
    assert_eq!(members["members"].as_array().unwrap().len(), 1, "{members}");
    let mut fourth = Place::new("delta");
    fourth.start();
    let good = ticket(&group.places[kept], json!({}));
    assert_eq!(fourth.join(&good).0, 200);
    wait_for("a second voter", || fourth.part("delta").as_deref() == Some("voter"));
    assert_eq!(fourth.try_broadcast("hello").0, 200);

    // A lost node returns and learns of the recovery.
    group.places[back].start();
    wait_for("it to be told", || group.places[back].members()["gone_on"] == 1);
    let term = group.places[kept].members()["term"].clone();
    for (status, answer) in [
        group.places[back].try_broadcast("stale"),
        recover(&group.places[back], WORDS),
        group.places[back].join(&good),
    ] {
        assert_eq!((status, &answer["code"]), (409, &json!("recovered")), "{answer}");
        let message = answer["message"].as_str().unwrap();
        assert!(message.contains("generation 1") && message.contains("join again"), "{message}");
    }
    let status = group.places[back].node().get("/v1/status");
    assert!(status["warnings"].to_string().contains("recovered at generation 1"), "{status}");
    let shown = group.places[back].world.run_ok(["status"]);
    assert_eq!(shown.matches("recovered at generation 1").count(), 1, "{shown}");
    assert!(shown.contains("READ-ONLY"), "{shown}");
    let listed = group.places[back].world.run(["space", "members", SPACE]);
    assert!(listed.stderr.contains("leave it (synod space leave shared)"), "{listed:?}");
    assert_eq!(fourth.try_broadcast("unharmed").0, 200);
    assert_eq!(group.places[kept].members()["term"], term, "nobody was deposed");
    assert!(
        entries(&group.places[kept], "transaction")
            .iter()
            .all(|e| !e.to_string().contains("stale"))
    );

    // It leaves on its own, and can join again.
    group.places[back].node().post(&format!("/v1/spaces/{SPACE}/leave"), &Value::Null);
    assert_eq!(group.places[back].join(&good).0, 200);
    group.places.push(fourth);
    group.wait_whole();
}

#[test]
fn a_learner_may_be_who_goes_on() {
    let mut group = Group::of_three();
    let mut fourth = Place::new("delta");
    fourth.start();
    assert_eq!(fourth.join(&ticket(&group.places[0], json!({}))).0, 200);
    wait_for("a learner", || fourth.part("delta").as_deref() == Some("learner"));
    group.places.push(fourth);
    store_members(&group);
    let stale = group.follower();
    group.places[stale].kill();
    assert_eq!(group.places[3].try_broadcast("before").0, 200);
    for place in group.places[..3].iter_mut().filter(|place| place.is_running()) {
        place.kill();
    }
    group.places[stale].start();
    let (stale, fourth) = (&group.places[stale], &group.places[3]);
    connect(stale, fourth);
    wait_for("the learner to count", || {
        let members = stale.members();
        members["members"][3]["is_connected"] == true
    });
    let (status, answer) = recover(stale, WORDS);
    assert_eq!((status, &answer["code"]), (409, &json!("refused")), "{answer}");
    assert!(answer["message"].as_str().unwrap().contains("delta has more"), "{answer}");
    // A learner does not notice that the leader is gone.
    let (status, answer) = recover(fourth, WORDS);
    assert_eq!(status, 200, "{answer}");
    assert_eq!(answer["recovered"]["dropped"], json!(["alpha", "beta", "gamma"]));
    assert_eq!(fourth.try_broadcast("after").0, 200);
    assert_eq!(fourth.part("delta").as_deref(), Some("voter"));
    wait_for("the other to be told", || stale.members()["gone_on"] == 1);
}

#[test]
fn a_connected_member_that_does_not_answer_is_not_given_up() {
    let mut group = Group::of_three();
    let mut fourth = Place::new("delta");
    fourth.start();
    assert_eq!(fourth.join(&ticket(&group.places[0], json!({}))).0, 200);
    wait_for("a learner", || fourth.part("delta").as_deref() == Some("learner"));
    store_members(&group);
    group.places[1..].iter_mut().for_each(Place::kill);
    let place = &group.places[0];
    wait_for("it to notice", || place.members()["leader"].is_null());
    kill(fourth.node().pid(), Signal::STOP);
    let (status, answer) = recover(place, WORDS);
    fourth.kill();
    assert_eq!((status, &answer["code"]), (409, &json!("refused")), "{answer}");
    assert!(answer["message"].as_str().unwrap().starts_with("delta is connected, but"), "{answer}");
    assert_eq!(recover(place, WORDS).0, 200);
}

#[test]
fn two_that_were_recovered_go_on_and_warn_until_one_has_left() {
    let mut group = Group::of_three();
    store_members(&group);
    group.places.iter_mut().for_each(Place::kill);
    for place in &mut group.places[..2] {
        place.start();
        assert_eq!(recover(place, WORDS).0, 200);
        place.kill();
    }
    let [kept, other, _] = &mut group.places[..] else { panic!() };
    kept.start();
    other.start();
    connect(kept, other);
    for place in [&*kept, other] {
        wait_for("the warning", || warnings(place).contains("two histories"));
        assert_eq!(place.try_broadcast("apart").0, 200);
    }
    other.kill();
    kept.kill();
    kept.start();
    assert!(warnings(kept).contains("two histories"), "it lasts");

    other.start();
    let good = ticket(kept, json!({}));
    assert_eq!(other.join(&good).0, 409);
    other.node().post(&format!("/v1/spaces/{SPACE}/leave"), &Value::Null);
    assert_eq!(other.join(&good).0, 200);
    wait_for("the warning to end", || !warnings(kept).contains("two histories"));
    assert!(!warnings(other).contains("two histories"));
}

#[test]
fn a_sole_voter_whose_log_has_lost_its_end_says_so_until_that_is_noted() {
    let mut place = Place::new("alpha");
    place.start().post("/v1/spaces", &json!({ "name": SPACE }));
    let folder = place.world.data.join("spaces").join(SPACE);
    let log = std::fs::read_dir(folder.join("log")).unwrap().next().unwrap().unwrap().path();
    place.kill();
    let early = std::fs::read(&log).unwrap();
    place.start();
    place.world.run_ok(["broadcast", "lost"]);
    place.kill();
    place.start();
    assert!(!warnings(&place).contains("data loss"));
    place.kill();
    std::fs::write(&log, early).unwrap();
    for _ in 0..2 {
        place.start();
        assert!(warnings(&place).contains("has lost its end"), "{}", warnings(&place));
        let facts = place.world.run(["facts", "any(_)"]);
        assert!(!facts.stderr.contains("was asked for"), "{facts:?}");
        place.kill();
    }
    std::fs::remove_file(folder.join("lost-end")).unwrap();
    place.start();
    assert!(!warnings(&place).contains("data loss"));
}

#[test]
fn who_leads_beside_a_recovered_member_is_told_so_and_leaves_at_once() {
    let mut group = Group::of_three();
    assert_eq!(group.places[1].try_broadcast("before").0, 200);
    group.wait_agree();
    let alone = (group.leader() + 1) % 3;
    let others = [(alone + 1) % 3, (alone + 2) % 3];
    for other in others {
        group.places[other].kill();
    }
    wait_for("it to notice", || group.places[alone].members()["leader"].is_null());
    assert_eq!(recover(&group.places[alone], WORDS).0, 200);
    let good = ticket(&group.places[alone], json!({}));
    // The others form a quorum before they learn of the recovery.
    group.places[alone].kill();
    for other in others {
        group.places[other].start();
    }
    let mut leader = others[0];
    wait_for("the other two to go on", || {
        let leads = |other: &usize| group.places[*other].members()["role"] == "leader";
        leader = others.into_iter().find(leads).unwrap_or(leader);
        leads(&leader) && group.places[leader].try_broadcast("beside").0 == 200
    });
    // More than the recovered node has, by which the command line is ahead of it.
    for _ in 0..5 {
        group.places[leader].world.run_ok(["broadcast", "ahead"]);
    }
    group.places[alone].start();
    let place = &group.places[leader];
    wait_for("it to be told", || {
        place.node().get("/v1/status")["warnings"].to_string().contains("generation 1")
    });
    wait_for("it to know what is at stake", || {
        warnings(place).contains("lacks what this side has")
    });
    // It is a member of the old generation, and must leave before it can join the new one.
    let (status, answer) = place.join(&good);
    assert_eq!(status, 409, "{answer}");
    let message = answer["message"].as_str().unwrap();
    assert!(message.contains("generation 1") && message.contains("space leave"), "{message}");
    // Leaving needs no other member.
    place.node().post(&format!("/v1/spaces/{SPACE}/leave"), &Value::Null);
    assert_eq!(place.join(&good).0, 200);
    wait_for("it to be a member", || place.members()["generation"] == 1);
    let id = place.members()["id"].as_str().unwrap().to_owned();
    assert!(!place.world.data.join("cli").join(format!("{id}.index")).exists());
}

#[test]
fn a_node_whose_cut_log_has_no_intact_snapshot_is_not_recovered() {
    let mut group = Group::of_three();
    let place = &group.places[0];
    place.world.run_ok(["space", "retain", SPACE, "1MiB"]);
    let large = format!("note(\"{}\")", "x".repeat(100 << 10));
    wait_for("the log to be cut", || {
        place.node().broadcast(&large);
        place.node().space(SPACE)["first"].as_u64().unwrap() > 1
    });
    group.wait_agree();
    group.places[1..].iter_mut().for_each(Place::kill);
    let place = &group.places[0];
    wait_for("the others to be missed", || place.node().space(SPACE)["voters_reachable"] == 1);
    wait_for("it to give up the lead", || place.members()["role"] != "leader");
    let folder = place.world.data.join("spaces").join(SPACE).join("snapshots");
    for file in std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        let mut bytes = std::fs::read(&file).unwrap();
        let middle = bytes.len() / 2;
        bytes[middle] ^= 0x10;
        std::fs::write(file, bytes).unwrap();
    }
    let (status, answer) = recover(place, WORDS);
    assert!(status == 409 && answer.to_string().contains("no intact snapshot"), "{answer}");
}

#[test]
fn damaged_logs_are_repaired_from_a_member_that_is_behind_and_nothing_is_lost() {
    let mut group = with_events(Group::of_three(), 0, 60);
    group.places[2].kill();
    wait_for("a leader", || group.places[0].try_broadcast("next").0 == 200);
    let late = group.places[0].node().broadcast("late");
    let before = id(&group.places[0]);
    group.places[..2].iter_mut().for_each(Place::kill);
    let whole = group.places[2].world.data.join("spaces").join(SPACE);
    let repair = ["log", "repair", SPACE, whole.to_str().unwrap()];
    let ran = group.places[0].world.run(repair);
    assert!(ran.code == 2 && ran.stderr.contains("no record of the log is damaged"), "{ran:?}");
    for place in &group.places[..2] {
        damage(place);
        assert_eq!(place.world.run(["log", "verify"]).code, 1);
        place.world.run_ok(repair);
        place.world.run_ok(["log", "verify"]);
    }
    for n in [2, 0] {
        group.places[n].start();
    }
    wait_for("a quorum", || group.places[2].try_broadcast("next").0 == 200);
    let from = late.to_string();
    let shown =
        group.places[2].world.run_ok(["log", "show", "--all", "--from", &from, "--to", &from]);
    assert!(shown.contains("late"), "{shown}");
    assert_eq!(id(&group.places[0]), before);
    group.places[1].start();
    group.wait_whole();
}

#[test]
fn a_voter_that_is_repaired_while_it_asks_to_join_anew_keeps_its_vote() {
    let mut group = with_events(Group::of_three(), 0, 60);
    let before = id(&group.places[0]);
    group.places.iter_mut().for_each(Place::kill);
    group.places[..2].iter().for_each(|place| drop(damage(place)));
    // Its log is read while it runs, and nothing is written to it without a quorum.
    let whole = group.places[2].world.data.join("spaces").join(SPACE);
    for n in [2, 1, 0] {
        group.places[n].start();
    }
    wait_for("its request", || warnings(&group.places[0]).contains("no quorum"));
    group.places[0].down();
    group.places[0].world.run_ok(["log", "repair", SPACE, whole.to_str().unwrap()]);
    group.places[0].start();
    wait_for("the other one to join anew", || group.places[1].try_broadcast("next").0 == 200);
    group.wait_whole();
    assert_eq!(id(&group.places[0]), before);
}
