//! Tests of retention: a member that needs compacted entries gets a snapshot, an agent that has not handled them gets
//! `gap/2`, and requests for them fail with the range that is left.

use crate::group::{Group, Place, SPACE, ticket};
use crate::world::{Node, World, wait_for};
use serde_json::{Value, json};

const LAST: &str = "
:- use_module(library(synod)).
:- replicated(last/1).
:- replicated(lost/2).
on(event(_, _, note(N, _))) :- retractall(last(_)), assertz(last(N)).
on(gap(From, To)) :- assertz(lost(From, To)).
";
/// The size of an event's text.
const LARGE: usize = 40_000;
/// This many events exceed the retained size several times.
const MANY: u64 = 120;

/// Broadcasts large events with these numbers.
fn note(node: &Node, numbers: std::ops::RangeInclusive<u64>) {
    let text = "x".repeat(LARGE);
    for n in numbers {
        node.broadcast(&format!("note({n}, \"{text}\")"));
    }
}

/// Returns the first index of a space's log.
fn first(node: &Node, name: &str) -> u64 {
    node.space(name)["first"].as_u64().unwrap()
}

fn retain(node: &Node, name: &str, what: &str) {
    let kept = node.post(&format!("/v1/spaces/{name}/retain"), &json!({ "retain": what }));
    assert_eq!(kept, json!({ "space": name, "retain": what }));
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_new_member_that_takes_over_an_idle_agent_has_missed_nothing() {
    let mut group = Group::of_three_with("last", LAST);
    group.places.iter().for_each(|place| retain(place.node(), SPACE, "1MiB"));
    note(group.places[0].node(), 1..=MANY);
    for place in &group.places {
        place.node().wait_query("last", &format!("last({MANY})"));
        wait_for("the log to be cut", || first(place.node(), SPACE) > 1);
    }
    let mut new = Place::new("delta");
    new.start();
    assert_eq!(new.join(&ticket(&group.places[0], json!({}))).0, 200);
    assert_eq!(new.run("last", LAST).0, 200);
    let begins = first(new.node(), SPACE);
    let agent = || group.places[group.holder("last")].node().agent("last");
    wait_for("the cursor", || {
        let cursor = agent()["cursor"].as_str().unwrap().to_owned();
        cursor.split_once('.').unwrap().0.parse::<u64>().unwrap() >= begins
    });
    for place in &mut group.places {
        place.world.run_ok(["agent", "stop", "last"]);
    }
    new.node().broadcast("note(0, \"\")");
    new.node().wait_query("last", "last(0)");
    assert!(new.node().query("last", "lost(_, _)").is_empty());
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_member_that_needs_what_was_let_go_catches_up_by_a_snapshot() {
    let mut group = Group::of_three_with("last", LAST);
    for place in &group.places {
        retain(place.node(), SPACE, "1MiB");
    }
    let ran = group.places[0].world.run(["space", "retain", SPACE, "1MiB"]);
    assert!(ran.code == 0 && ran.stderr.contains("while this node leads"), "{ran:?}");
    let away = (group.leader() + 1) % 3;
    group.places[0].node().broadcast("note(0, \"\")");
    group.wait_agree();
    let seen = group.places[away].members()["index"].as_u64().unwrap();
    group.places[away].kill();
    let leader = group.leader();
    note(group.places[leader].node(), 1..=MANY);
    for place in group.running() {
        // Logs are cut only up to the last checkpoint, which is made when there are no writes.
        wait_for("the log to be cut", || {
            let bytes = place.node().space(SPACE)["log_bytes"].as_u64().unwrap();
            bytes < MANY * LARGE as u64 / 2
        });
        assert!(first(place.node(), SPACE) > seen + 1);
    }
    group.places[away].start();
    group.wait_whole();
    let back = &group.places[away];
    wait_for("a snapshot of the leader's", || first(back.node(), SPACE) > seen + 1);
    let goal = format!("last({MANY})");
    for place in &group.places {
        wait_for("the same answer everywhere", || place.node().query("last", &goal).len() == 1);
        assert_eq!(place.node().space(SPACE)["retain"], "1MiB", "it is kept");
    }
    // Without its snapshots its log is of no use, and it joins anew.
    let back = &mut group.places[away];
    back.down();
    std::fs::remove_dir_all(back.world.data.join("spaces").join(SPACE).join("snapshots")).unwrap();
    back.start()
        .wait_agent("last", |agent| agent["state"] == "standby" || agent["state"] == "running");
    back.node().wait_query("last", &goal);
    wait_for("it to vote under a new id", || {
        let members = group.places[leader].members();
        let all = members["members"].as_array().unwrap();
        all.len() == 3 && all.iter().any(|member| member["id"] == 4 && member["part"] == "voter")
    });
    group.wait_whole();
    // It counts for a quorum as before.
    let other = (0..3).find(|n| *n != away && *n != group.leader()).unwrap();
    group.places[other].kill();
    wait_for("a write", || group.places[away].try_broadcast("note(0, \"\")").0 == 200);
}

#[test]
fn a_node_that_lacks_events_of_an_agent_leaves_it_to_one_that_has_them() {
    let mut group = Group::of_three();
    let leader = group.leader();
    let (away, keeper) = ((leader + 1) % 3, (leader + 2) % 3);
    assert_eq!(group.places[away].run("last", LAST).0, 200);
    group.wait_agree();
    let seen = group.places[away].members()["index"].as_u64().unwrap();
    group.places[away].kill();
    let node = group.places[leader].node();
    retain(node, SPACE, "1MiB");
    note(node, 1..=MANY);
    wait_for("the log to be cut", || first(node, SPACE) > seen + 10);
    let leaves =
        |agent: &Value| agent["why"].as_str().is_some_and(|why| why.contains("lacks events"));
    group.places[away].start().wait_agent("last", leaves);
    assert_eq!(group.places[keeper].run("last", LAST).0, 200);
    group.places[away].node().wait_agent("last", |agent| agent["state"] == "standby");
    group.places[keeper].node().wait_agent("last", |agent| agent["handled"].as_u64() >= Some(MANY));
}

#[test]
fn the_log_is_kept_for_an_agent_that_is_behind_also_through_a_restart() {
    let world = World::new();
    let node = world.up(&[]);
    let program = |body: &str| {
        let head = ":- use_module(library(synod)).\n:- replicated(heard/1).\n";
        world.program("slow.pl", &format!("{head}on(event(_, _, note(N, _))) :- {body}.\n"))
    };
    // Nothing is kept for one that has ended by itself.
    let once = ":- use_module(library(synod)).\non(start) :- halt.\n";
    node.run_kept(&world.program("once.pl", once), "once", json!({}));
    let options = json!({"letters": "errors", "pause_after": 1});
    node.run_kept(&program("N < 0"), "slow", options);
    retain(&node, "local", "1MiB");
    note(&node, 1..=1);
    node.wait_agent("slow", |agent| agent["state"] == "paused");
    note(&node, 2..=MANY);
    node.down();
    program("assertz(heard(N))");
    let node = world.up(&[]);
    node.wait_query("slow", &format!("heard({MANY})"));
    assert_eq!(node.query("slow", "heard(N)").len() as u64, MANY);
    wait_for("the log to be cut now", || first(&node, "local") > 1);
    node.down();
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_space_of_several_nodes_keeps_to_it_while_much_is_written() {
    const EVENTS: usize = 160;
    let mut group = Group::of_three();
    for place in &group.places {
        retain(place.node(), SPACE, "1MiB");
    }
    let text = "x".repeat(250_000);
    let (mut most, mut written) = (0, 0);
    for n in 0..EVENTS {
        group.places[0].node().broadcast(&format!("note({n}, \"{text}\")"));
        written += text.len() as u64;
        for place in &group.places {
            most = most.max(place.node().space(SPACE)["log_bytes"].as_u64().unwrap());
        }
    }
    assert!(most < written / 2, "of {written} bytes {most} were kept at once");
    for place in &mut group.places {
        place.down();
        let shown = place.world.run_ok(["log", "verify"]);
        assert!(shown.contains(&format!("{SPACE}: whole; index ")), "{shown}");
    }
}

#[test]
fn an_agent_that_fell_behind_is_told_of_the_gap_and_who_asks_what_there_is() {
    let world = World::new();
    let program = world.program("last.pl", LAST);
    let node = world.up(&[]);
    let deaf = LAST.replace("on(gap(From, To))", "no_gap(From, To)").replace("last/1", "heard/1");
    let deaf = world.program("deaf.pl", &deaf.replace("last(", "heard("));
    node.run_agent(&program, "last", json!({}));
    node.run_agent(&deaf, "deaf", json!({}));
    world.run_ok(["rebuild", "last", &program, "--swap"]);
    note(&node, 0..=0);
    node.wait_query("last", "last(0)");
    // A query of the past stores a state on disk.
    let bases = || {
        let files = std::fs::read_dir(world.data.join("spaces/local/tables")).unwrap();
        let files = files.map(|it| it.unwrap().path());
        Vec::from_iter(files.filter(|it| it.extension().is_some_and(|it| it == "base")))
    };
    let before = bases();
    assert_ne!(world.run(["query", "last(0)", "--agent", "last", "--as-of", "3"]).code, 2);
    let past = Vec::from_iter(bases().into_iter().filter(|it| !before.contains(it)));
    assert!(!past.is_empty());
    node.wait_query("deaf", "heard(0)");
    node.post("/v1/agents/last/stop", &Value::Null);
    node.post("/v1/agents/deaf/stop", &Value::Null);
    retain(&node, "local", "1MiB");
    note(&node, 1..=MANY);
    wait_for("the log to be cut", || first(&node, "local") > 10);
    wait_for("what is forgotten to leave the disk", || past.iter().all(|it| !it.exists()));
    let first = first(&node, "local");
    let kept = node.post("/v1/spaces/local/retain", &json!({"retain": "1MiB"}));
    let behind = kept["behind"].as_array().unwrap().iter().map(|behind| &behind["agent"]);
    assert_eq!(behind.collect::<Vec<_>>(), ["deaf", "last"], "who may lose something is named");
    // The feed in memory is lost with the process.
    node.down();
    let node = world.up(&[]);
    assert_eq!(node.space("local")["retain"], "1MiB");
    assert!(node.space("local")["first"].as_u64().unwrap() >= first);
    let warnings = node.get("/v1/status")["warnings"].to_string();
    assert!(warnings.contains("deaf is not running, and retention"), "{warnings}");
    node.run_agent(&program, "last", json!({}));
    node.wait_query("last", &format!("last({MANY})"));
    let rebuilt = world.run(["rebuild", "last", &program]);
    assert!(rebuilt.code == 2 && rebuilt.stderr.contains("--from beginning"), "{rebuilt:?}");
    let back = world.run(["rebuild", "back", "last"]);
    assert!(back.code == 2 && back.stderr.contains("the log begins at index"), "{back:?}");
    // This one begins after the place where the last rebuild ended.
    let rebuilt = world.run(["rebuild", "last", &program, "--from", "beginning"]);
    assert!(
        rebuilt.code == 0 && rebuilt.stderr.contains("the agent starts at index"),
        "{rebuilt:?}"
    );
    world.run_ok(["rebuild", "drop", "last"]);
    let lost = node.query("last", "lost(From, To)");
    let [one] = &lost[..] else { panic!("{lost:?}") };
    let to: u64 = one.rsplit(' ').next().unwrap().parse().unwrap();
    assert_eq!(to + 1, node.space("local")["first"].as_u64().unwrap(), "{one}");
    // An agent without a clause for the gap gets an error.
    node.run_kept(&deaf, "deaf", json!({}));
    node.wait_query("deaf", &format!("heard({MANY})"));
    let missed = node.agent("deaf")["missed"].as_u64().unwrap();
    assert!(missed > 10 && node.agent("last")["missed"] == 0, "{missed}");
    let log = node.log("deaf").join("\n");
    assert!(log.contains("error the handler of gap(") && log.contains("no clause"), "{log}");
    let status = world.run_ok(["status"]);
    assert!(status.contains(&format!("MISSED {missed} commands")), "{status}");
    node.down();
    let node = world.up(&[]);
    node.wait_agent("deaf", |agent| agent["state"] == "running" && agent["missed"] == missed);
    let (backups, restored) = (world.path().join("backups/"), World::new());
    world.run_ok(["backup", backups.to_str().unwrap()]);
    restored.run_ok(["restore", backups.to_str().unwrap()]);
    let copy = restored.up(&[]);
    copy.wait_agent("deaf", |agent| agent["state"] == "running" && agent["missed"] == missed);
    copy.down();
    node.run_agent(&program, "last", json!({}));

    let asked = node.ask("GET", "/v1/log?from=2", &Value::Null).unwrap();
    let message = asked.1["message"].as_str().unwrap();
    assert_eq!((asked.0, &asked.1["code"]), (404, &json!("not_found")));
    assert!(message.contains(&format!("ask from index {} on", to + 1)), "{message}");
    let file = world.path().join("past.cbor");
    let file = file.to_str().unwrap();
    for args in
        [&["log", "show", "--all", "--from", "2"][..], &["log", "export", file, "--from", "2"]]
    {
        let ran = world.run(args);
        assert_eq!(ran.code, 2, "{ran:?}");
        assert!(ran.stderr.contains("the log goes back to index"), "{ran:?}");
    }
    let shown = world.run_ok(["log", "verify"]);
    assert!(shown.contains("local: whole; index "), "a log that was cut is whole: {shown}");
    // Without a first index, the log is shown from where it begins, and an export fails.
    let shown = world.run_ok(["log", "show", "--all"]);
    assert!(shown.lines().next().unwrap().contains(&format!(" {} ", to + 1)), "{:.200}", shown);
    assert_eq!(world.run(["log", "export", file]).code, 2);
    let past = world.run(["query", "last(X)", "--agent", "last", "--as-of", "2"]);
    assert!(past.code == 2 && past.stderr.contains("the log goes back"), "{past:?}");
    let caught = node.query("last", "catch(as_of(2, last(_)), error(E, _), true)");
    assert_eq!(caught, ["E = existence_error(index,2)"]);
    let as_of = format!("as_of({to}, last(N)), N >= 0");
    assert_eq!(node.query("last", &as_of).len(), 1);

    let (status, answer) =
        node.ask("POST", "/v1/spaces/local/retain", &json!({"retain": "9"})).unwrap();
    assert_eq!((status, &answer["code"]), (400, &json!("bad_request")), "{answer}");
    assert_eq!(
        world.run_ok(["space", "retain", "local", "everything"]),
        "this node keeps everything of local\n"
    );
}

#[test]
fn a_log_that_was_cut_is_replayed_and_exported_with_a_node_and_without() {
    let world = World::new();
    let program = world.program("last", LAST);
    let node = world.up(&[]);
    node.run_agent(&program, "last", json!({}));
    retain(&node, "local", "1MiB");
    note(&node, 1..=MANY);
    wait_for("the log to be cut", || first(&node, "local") > 10);
    node.wait_query("last", &format!("last({MANY})"));
    // A further cut would overtake the export.
    retain(&node, "local", "everything");
    let before = node.broadcast("note(0, small)").to_string();
    node.wait_query("last", "last(0)");
    let check = || {
        assert_eq!(world.run_ok(["replay"]), "last(0).\n");
        assert_eq!(world.run_ok(["replay", "--until", &before]), format!("last({MANY}).\n"));
        for (args, why) in [
            (["replay", "--until", "2"], "the log goes back to index"),
            (["replay", "--until", "99999"], "does not exist yet"),
            (["replay", "--agent", &program], "needs the whole log"),
        ] {
            let ran = world.run(args);
            assert!(ran.code == 2 && ran.stderr.contains(why), "{ran:?}");
        }
        for fact in [&[][..], &["--fact", "last(_)"]] {
            let ran = world.run([&["log", "show", "--all", "--to", "2"], fact].concat());
            assert!(ran.code == 2 && ran.stderr.contains("the log goes back to index"), "{ran:?}");
        }
        let ran = world.run(["log", "export", "--events", "-", "--term", "other(X)"]);
        assert!(ran.code == 0 && ran.stderr.contains("retention has removed them"), "{ran:?}");
        let ran = world.run(["log", "show", "--fact", "last(1)"]);
        assert!(ran.code == 1 && ran.stderr.contains("retention has removed them"), "{ran:?}");
        let ran =
            world.run(["log", "show", "--all", "--since", "2999-01-01", "--until", "2999-01-01"]);
        assert!(ran.code == 1 && ran.stderr.contains("for a whole day"), "{ran:?}");
    };
    check();
    node.down();
    check();
}

#[test]
fn a_space_that_keeps_everything_is_never_cut() {
    let mut place = Place::new("alpha");
    place.start().post("/v1/spaces", &json!({ "name": SPACE }));
    note(place.node(), 1..=MANY);
    assert_eq!(first(place.node(), SPACE), 1);
    assert_eq!(place.node().space(SPACE)["retain"], "everything");
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn totals_from_a_cut_log_do_not_replace_whole_ones_unasked() {
    let world = World::new();
    let program = ":- use_module(library(synod)).\n:- replicated(count/1).\n\
                   on(event(_, _, tick)) :- ( retract(count(M)) -> N is M+1 ; N = 1 ), assertz(count(N)).\n";
    let node = world.up_with("ticks", program);
    node.broadcast("tick");
    retain(&node, "local", "1MiB");
    note(&node, 1..=MANY);
    wait_for("the log to be cut", || first(&node, "local") > 10);
    // No more is cut while the rebuild runs.
    retain(&node, "local", "everything");
    node.broadcast("tick");
    node.wait_query("ticks", "count(2)");
    // The feed in memory is lost with the process.
    node.down();
    let node = world.up(&[]);
    let file = world.program("same.pl", program);
    node.run_agent(&file, "ticks", json!({}));
    for from in ["beginning", &first(&node, "local").to_string()] {
        let swap = world.run(["rebuild", "ticks", &file, "--from", from, "--swap"]);
        assert!(
            swap.code == 2 && swap.stderr.contains("retention has removed the events"),
            "{swap:?}"
        );
        world.run_ok(["rebuild", "drop", "ticks"]);
    }
    assert_eq!(node.query("ticks", "count(N)"), ["N = 2"]);
    node.down();
}

#[test]
fn a_node_that_ends_replaces_the_damaged_snapshots_of_a_cut_log() {
    let world = World::new();
    let node = world.up(&[]);
    retain(&node, "local", "1MiB");
    note(&node, 1..=MANY);
    wait_for("the log to be cut", || first(&node, "local") > 10);
    retain(&node, "local", "everything");
    let index = node.broadcast("last");
    for file in std::fs::read_dir(world.data.join("spaces/local/snapshots")).unwrap() {
        let path = file.unwrap().path();
        // One that was being written has another name by now.
        let Ok(file) = std::fs::File::options().write(true).open(path) else { continue };
        std::os::unix::fs::FileExt::write_all_at(&file, b"damage", 100).unwrap();
    }
    node.down();
    let node = world.up(&[]);
    assert!(node.broadcast("again") > index);
    node.down();
}
