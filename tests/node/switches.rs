//! Tests of what stands between an agent and another engine: stored terms, and published modules.

use crate::group::{Group, SPACE};
use crate::support::has_swi;
use crate::world::{World, wait_for};
use serde_json::json;

const ACL: &str = r#"
:- use_module(library(synod)).
:- use_module(library(lists)).
:- replicated([withheld/2, note/2, logins/2]).
on(event(_, _, deny(User, Modes))) :- assertz(withheld(User, Modes)), assertz(logins(User, 0)).
on(event(_, _, remark(User, Text))) :- assertz(note(User, Text)).
on(event(_, _, ban(User, Modes))) :- \+ ( member(Mode, Modes), \+ assertz(withheld(User, [Mode])) ).
may(User, Mode) :- \+ ( withheld(User, Modes), member(Mode, Modes) ).
"#;
const ON_SWI: &str = ":- agent(engine(swi)).\n";
const WITHHELD: &str = ":- agent(read_as(withheld(_, list))).";
const NOTE: &str = ":- agent(read_as(note(_, string))).";
const BAN: &str = ":- agent(read_as(ban(_, list))).";

/// Runs a command that has to fail, and returns what it says.
#[track_caller]
fn refusal(world: &World, args: &[&str]) -> String {
    let ran = world.run(args);
    assert_ne!(ran.code, 0, "{ran:?}");
    ran.stdout + &ran.stderr
}

/// Returns the facts and events that the refusal of a command names.
#[track_caller]
fn named(world: &World, args: &[&str]) -> Vec<String> {
    let said = refusal(world, args);
    assert!(said.contains("would read stored terms differently"), "{said}");
    let heads = said.lines().map(str::trim).filter_map(|it| it.strip_suffix(':'));
    let heads = heads.filter(|it| it.starts_with("facts ") || it.starts_with("events "));
    heads.map(|it| it.trim_end_matches(", one of").to_owned()).collect()
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_switch_of_engine_waits_until_the_program_says_how_to_read_what_is_stored() {
    if !has_swi("switches::a_switch_of_engine") {
        return;
    }
    let world = World::new();
    let node = world.up(&[]);
    let write = |lines: &[&str]| world.program("acl.pl", &format!("{ACL}{}\n", lines.join("\n")));
    let holds = |goal: &str| assert_eq!(node.query("acl", goal).len(), 1, "{goal}");
    let file = write(&[]);
    let (run, reload) = (["run", "--detach", &file], ["agent", "reload", "acl"]);
    let run_on = |engine| ["run", "--detach", &file, "--engine", engine];
    world.run_ok(run_on("scryer"));
    world.run_ok(["broadcast", "--wait", "deny(bob, [w,x])"]);
    world.run_ok(["broadcast", "--wait", "remark(bob, \"\")"]);
    let facts = ["facts of note/2", "facts of withheld/2"];

    write(&[ON_SWI]);
    let said = refusal(&world, &reload);
    assert!(said.contains(WITHHELD) && said.contains(NOTE), "{said}");
    holds("\\+ may(bob, w), 2.0 is 4 / 2");
    let all = ["events of deny/2", facts[0], "events of remark/2", facts[1]];
    assert_eq!(named(&world, &["rebuild", "acl", &file]), all);

    write(&[]);
    world.run_ok(["agent", "stop", "acl"]);
    node.broadcast("ban(eve, [r,w])");
    node.broadcast("for_others(\"text\")");
    assert_eq!(named(&world, &run_on("swi")), ["events of ban/2", facts[0], facts[1]]);
    assert_eq!(named(&world, &[&run_on("swi")[..], &["--agent", "successor"]].concat()), facts);

    write(&[ON_SWI, WITHHELD, NOTE, BAN]);
    world.run_ok(run);
    node.wait_query("acl", "\\+ may(eve, w)");
    holds("\\+ may(bob, w), may(bob, r), note(bob, \"\"), 2 is 4 / 2");
    world.run_ok(["transact", "retract(withheld(bob, [w,x])), assertz(note(ann, \"hi\"))"]);
    holds("may(bob, w)");

    write(&[ON_SWI, WITHHELD, BAN]);
    assert_eq!(named(&world, &reload), [facts[0]], "a rule that is dropped");
    write(&[":- agent(engine(scryer))."]);
    assert_eq!(named(&world, &reload), [facts[0]], "the way back");
    write(&[":- agent(engine(scryer)).", NOTE]);
    world.run_ok(reload);
    holds("note(ann, [h,i]), \\+ may(eve, r)");

    write(&[ON_SWI, ":- set_prolog_flag(double_quotes, chars)."]);
    world.run_ok(reload);
    holds("note(bob, \"\"), note(ann, [h,i])");
    write(&[ON_SWI]);
    assert_eq!(named(&world, &reload), [facts[0]], "a flag that is dropped");
    write(&[":- agent(read_as(note(_, text)))."]);
    assert!(refusal(&world, &reload).contains("read_as"));

    // The file still names another reading when the node starts.
    write(&[ON_SWI]);
    node.down();
    let node = world.up(&[]);
    node.wait_agent("acl", |it| it["why"].to_string().contains("note/2"));
    assert!(refusal(&world, &["query", "--agent", "acl", "note(bob, _)"]).contains("note/2"));
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn deployments_rollbacks_migrations_and_rebuilds_read_as_the_program_says() {
    if !has_swi("switches::deployments") {
        return;
    }
    let world = World::new();
    let node = world.up(&[]);
    let write = |lines: &[&str]| world.program("acl.pl", &format!("{ACL}{}\n", lines.join("\n")));
    let file = write(&[]);
    let deploy = |engine| ["deploy", &file, "--engine", engine];
    world.run_ok(deploy("scryer"));
    world.run_ok(["broadcast", "--wait", "deny(bob, [w,x])"]);
    assert_eq!(named(&world, &deploy("swi")), ["facts of withheld/2"]);
    write(&[WITHHELD]);
    world.run_ok(deploy("swi"));
    assert!(node.query("acl", "may(bob, w)").is_empty());
    // No argument would be read differently yet.
    world.run_ok(["deploy", "rollback", "acl"]);
    write(&[
        WITHHELD,
        ":- migration(flip, withheld/2, withheld/2).",
        "flip(withheld(User, Old), withheld(User, New)) :- reverse(Old, New).",
    ]);
    world.run_ok(deploy("swi"));
    assert_eq!(node.query("acl", "withheld(bob, Modes)"), ["Modes = [x,w]"]);
    world.run_ok(["deploy", "remove", "acl"]);

    let head = ":- use_module(library(synod)).\n:- replicated(said/1).\n";
    let text = format!("{head}on(event(_, _, say(Text))) :- assertz(said(Text)).\n");
    let file = world.program("words.pl", &text);
    world.run_ok(["deploy", &file, "--engine", "scryer"]);
    world.run_ok(["deploy", &file, "--engine", "swi"]);
    world.run_ok(["broadcast", "--wait", "say(\"hi\")"]);
    assert_eq!(named(&world, &["deploy", "rollback", "words"]), ["facts of said/1"]);
    assert_eq!(node.query("words", "said(Text), string(Text)").len(), 1);
    world.run_ok(["deploy", "remove", "words"]);

    world.run_ok(["run", "--detach", &file]);
    let lines = ":- agent([engine(scryer), read_as([said(list), say(list)])]).\n";
    let new = world.program("new.pl", &format!("{text}{lines}"));
    world.run_ok(["rebuild", "words", &new, "--swap", "--force"]);
    assert_eq!(node.query("words", "said([h,i])").len(), 1);
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_module_has_to_load_on_the_engines_that_use_it() {
    if !has_swi("switches::a_module") {
        return;
    }
    let group = Group::of_three();
    let [alpha, beta, gamma] = [0, 1, 2].map(|n| World::of_folder(&group.places[n].world.data));
    let publish = |name: &str, text: &str, flags: &[&str]| {
        let file = alpha.program("module.pl", &format!(":- module({name}, [{name}/1]).\n{text}\n"));
        alpha.run([&["module", "publish", name, &file, "--space", SPACE], flags].concat())
    };
    let refused = |name: &str, text: &str, flags: &[&str], why: &str| {
        let ran = publish(name, text, flags);
        assert!(ran.code != 0 && ran.stderr.contains(why), "{ran:?}");
        assert!(!ran.stderr.contains("--engine"), "{ran:?}");
    };
    assert_eq!(publish("rate", "rate(1).", &[]).code, 0);
    assert_eq!(publish("fee", ":- use_module(net(rate)).\nfee(F) :- rate(F).", &[]).code, 0);
    let till = ":- use_module(library(synod)).\n:- use_module(net(fee)).\n";
    let till = beta.program("till.pl", till);
    let run = |world: &World, agent: &str, engine: &str| {
        world.run_ok([
            "run", "--detach", &till, "--space", SPACE, "--agent", agent, "--engine", engine,
        ])
    };
    run(&beta, "till", "scryer");
    run(&gamma, "till", "scryer");
    run(&beta, "desk", "swi");
    let (of_swi, of_scryer) = ("rate(R) :- R = _{card: 2}.card.", ":- use_module(library(reif)).");
    refused("rate", of_swi, &["--engine", "swi"], "on scryer for till");
    refused("rate", &format!("{of_scryer}\nrate(2)."), &[], "on swi for desk");
    assert_eq!(group.places[1].node().query("till", "fee(F)"), ["F = 1"]);

    // A check runs no initialization, so this is published.
    assert_eq!(publish("rate", ":- initialization(throw(broken)).\nrate(3).", &[]).code, 0);
    for place in &group.places[1..] {
        let why =
            || place.node().ask("GET", "/v1/ready", &json!(null)).unwrap().1["why"].to_string();
        wait_for("a node that is not ready", || why().contains("till does not load"));
    }
    alpha.run_ok(["module", "revert", "rate", "--space", SPACE]);
    for world in [&beta, &gamma] {
        world.wait_ready();
    }

    for world in [&gamma, &beta] {
        world.run_ok(["agent", "stop", "till"]);
    }
    assert_eq!(publish("rate", of_swi, &[]).code, 0);
    group.places[1].node().wait_query("desk", "fee(2)");
}
