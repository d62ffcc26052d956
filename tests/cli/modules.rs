//! Tests of `synod module`: versions of a module, and modules of several files.

use crate::world::{World, wait_for};
use serde_json::{Value, json};

fn text(rate: u32) -> String {
    format!(":- module(rates, [rate/1]).\nrate({rate}).\n")
}

#[test]
fn a_module_keeps_its_versions() {
    let world = World::on_loopback();
    let node = world.up(&[]);
    let publish = |rate| {
        let file = world.program("rates.pl", &text(rate));
        world.run_ok(["module", "publish", "rates", &file])
    };
    assert!(publish(1).ends_with("as version 1\n"));
    assert!(publish(2).ends_with("as version 2\n"));
    let history = world.run_ok(["--json", "module", "history", "rates"]);
    let versions: Vec<Value> =
        history.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let current: Vec<_> = versions.iter().map(|version| version["current"].clone()).collect();
    assert_eq!(current, [json!(false), json!(true)]);
    let hash = versions[0]["hash"].as_str().unwrap();
    assert_eq!(hash, blake3::hash(text(1).as_bytes()).to_hex().as_str());
    assert_eq!(world.run_ok(["module", "get", "rates@1"]), text(1));
    assert_eq!(world.run_ok(["module", "get", &format!("rates@{}", &hash[..8])]), text(1));
    let diff = world.run_ok(["module", "diff", "rates"]);
    assert!(diff.contains("-rate(1).\n+rate(2).\n"), "{diff}");

    // One agent has the present version, and one a version for good.
    let program = |of: &str| format!(":- use_module(library(synod)).\n:- use_module(net({of})).\n");
    for (name, of) in [("present", "rates"), ("pinned", "rates@1")] {
        let file = world.program(&format!("{name}.pl"), &program(of));
        node.run_agent(&file, name, json!({}));
    }
    let rate = |agent: &str| world.run(["query", "--agent", agent, "rate(R)"]).stdout;
    assert_eq!([rate("present"), rate("pinned")], ["R = 2.\n", "R = 1.\n"]);
    assert!(publish(3).ends_with("as version 3\n"));
    wait_for("the third version", || rate("present") == "R = 3.\n");
    assert!(world.run_ok(["module", "revert", "rates"]).ends_with("as version 4\n"));
    wait_for("the second version again", || rate("present") == "R = 2.\n");
    assert_eq!(rate("pinned"), "R = 1.\n");

    for (of, why) in [("rates@9", "no version 9"), ("none", "no module `none`")] {
        let ran = world.run(["module", "get", of]);
        assert!(ran.code != 0 && ran.stderr.contains(why), "{ran:?}");
    }
    node.down();
}

#[test]
fn a_folder_is_one_module() {
    let world = World::on_loopback();
    let node = world.up(&[]);
    let folder = world.path().join("shapes");
    std::fs::create_dir(&folder).unwrap();
    let write = |name: &str, text: &str| std::fs::write(folder.join(name), text).unwrap();
    write(
        "shapes.pl",
        ":- module(shapes, [area/2]).\n:- use_module(square).\narea(X, Y) :- square(X, Y).",
    );
    write("square.pl", ":- module(square, [square/2]).\nsquare(X, Y) :- Y is X*X.\n");
    write("notes.txt", "no program");
    let path = folder.to_str().unwrap();
    world.run_ok(["module", "publish", "shapes", path]);
    let file =
        world.program("user.pl", ":- use_module(library(synod)).\n:- use_module(net(shapes)).\n");
    node.run_agent(&file, "user", json!({}));
    assert_eq!(world.run_ok(["query", "area(3, X)"]), "X = 9.\n");
    let missing = world.run(["module", "publish", "other", path]);
    assert!(missing.stderr.contains("there is no other.pl"), "{missing:?}");
    node.down();
}

#[test]
fn a_program_may_have_clauses_for_others_in_any_space() {
    let world = World::on_loopback();
    let _node = world.up(&[]);
    world.run_ok(["space", "create", "check"]);
    let text =
        ":- module(hooks, []).\n:- use_module(library(synod)).\nuser:goal_expansion(old, true).\n";
    let program = world.program("hooks.pl", text);
    world.run_ok(["run", &program, "--space", "check", "--detach"]);
}

#[test]
fn a_module_that_halts_during_its_check_is_not_published() {
    if !crate::support::has_swi("a_module_that_halts_during_its_check_is_not_published") {
        return;
    }
    let world = World::on_loopback();
    let _node = world.up(&[]);
    let file = world.program("quits.pl", ":- module(quits, []).\nstop :- halt.\n:- once(stop).\n");
    let ran = world.run(["module", "publish", "quits", &file, "--engine", "swi"]);
    assert!(ran.code != 0 && ran.stderr.contains("nothing is published"), "{ran:?}");
}

#[test]
fn a_module_defines_nothing_for_others() {
    let world = World::on_loopback();
    let _node = world.up(&[]);
    for (clause, why) in [
        ("user:term_expansion(a, b).", "term_expansion/2 belongs to the module user"),
        ("lists:append(_, _, _).", "append/3 belongs to the module lists"),
        (":- multifile(user:goal_expansion/2).", "goal_expansion/2 belongs to the module user"),
        (":- initialization(halt).", "must not call halt"),
        (":- halt(1).", "must not call halt"),
    ] {
        let text = format!(":- module(rates, [rate/1]).\nrate(1).\n{clause}\n");
        let ran = world.run(["module", "publish", "rates", &world.program("rates.pl", &text)]);
        assert!(
            ran.stderr.contains("rates:3:1: ") && ran.stderr.contains(why),
            "{clause}: {ran:?}"
        );
    }
}

#[test]
fn messages_name_the_files_of_the_user_and_not_their_copies() {
    let has_swi = crate::support::has_swi("messages_name_the_files_of_the_user");
    for engine in ["scryer", "swi"].into_iter().filter(|it| *it != "swi" || has_swi) {
        let world = World::on_loopback();
        let node = world.up(&[]);
        let rates = world.program(
            "rates.pl",
            ":- module(rates, [rate/1, check/0]).\nrate(Unused).\ncheck :- open(nofile, read, _).\n",
        );
        let shop = world.program(
            "shop.pl",
            ":- use_module(library(synod)).\n:- use_module(net(rates)).\np(Single).\n\
             on(event(_, _, a)) :- check.\ntest(a) :- event(a).\n",
        );
        let halting = world.program("halting.pl", ":- initialization((write(hi), nl, halt(3))).\n");
        let prints = |args: &[&str], wanted: &[&str]| {
            let ran = world.run(args);
            let text = format!("\n{}{}", ran.stdout, ran.stderr);
            assert!(wanted.iter().all(|it| text.contains(*it)), "{engine}: {wanted:?} in {ran:?}");
            assert!(!text.contains("/agents/"), "{engine}: {ran:?}");
        };
        let (of_module, as_given) = ("\nrates.pl:2:6: warning", format!("\n{shop}:3:3: warning"));
        world.run_ok(["module", "publish", "rates", &rates, "--engine", engine]);
        prints(&["deploy", &shop, "--engine", engine], &[&as_given, of_module]);
        prints(&["agent", "restart", "shop"], &["\nshop.pl:3:3: warning", of_module]);
        prints(&["agent", "logs", "shop"], &[" shop.pl:3:3: ", " rates.pl:2:6: "]);
        prints(&["test", &shop, "--engine", engine], &[of_module, "in check/0 (rates.pl:3)"]);
        prints(&["test", &halting, "--engine", engine], &["/halting.pl: warning: the program"]);
        node.down();
    }
}
