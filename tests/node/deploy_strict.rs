//! Tests of strict deployments, which new projects have.

use crate::support::has_swi;
use crate::world::{RunOutput, World};

/// Typical mistakes in the starter: the right text, the wrong one with `§` at the fault, and a part of the message.
const MISTAKES: [(&str, &str, &str); 14] = [
    ("    item(User, Id,", "    item(§Usr, Id,", "singleton variable Usr"),
    ("new_id(Id)", "§newid(Id)", "did you mean new_id/1?"),
    ("take(_, Id, _, _)", "§take(_, Id, _)", "did you mean take/4?"),
    ("item(User, Id, Title, Tags, false)", "§itme(User, Id, Title, Tags, false)", "item/5?"),
    ("item(User, Id, Title, Tags, _)", "§item(User, Id, Title, Tags)", "retracts no fact"),
    ("Tags, false)", "Tags, §no)", "the column done of item/5 takes boolean"),
    ("User, Id, Title, Tags, Done))", "§Id, User, Title, Tags, Done))", "the column user"),
    ("Title, Tags, false)", "Title, Tags, §_)", "needs a value"),
    ("exported(remove(", "exported(§discard(", "has no clauses"),
    (
        "remove(+id:integer), [to(users), writes]",
        "§remove(+id:integer), [to(users)]",
        "add `writes`",
    ),
    ("new_id(Id),", "new_id(Id),\n    §start_activity(mail(Id), true, []),", "no clause handles"),
    (" title:string", " §title:text", "text is not a type"),
    ("remove(+id:integer)", "§remove", "give the arity"),
    ("take(_, Id, _, _)", "take(_, Id §_, _)", "yntax error"),
];

fn run_in(world: &World, folder: &str, args: &[&str]) -> RunOutput {
    world.command(args).current_dir(world.path().join(folder)).output().unwrap().into()
}

fn mistakes_are_stopped(engine: &str) {
    let world = World::on_loopback();
    let _node = world.up(&[]);
    assert_eq!(run_in(&world, "", &["new", "todo", "--web"]).code, 0);
    let starter = std::fs::read_to_string(world.path().join("todo/todo.pl")).unwrap();
    let deploy = |text: &str| {
        world.program("todo/todo.pl", &text.replace('§', ""));
        run_in(&world, "todo", &["deploy", "--engine", engine])
    };
    for (right, wrong, message) in MISTAKES {
        let text = starter.replacen(right, wrong, 1);
        let before = &text[..text.find('§').unwrap_or_else(|| panic!("no {right}"))];
        let column = before.lines().last().unwrap().len() + 1;
        let place = format!("todo.pl:{}:{column}:", before.lines().count());
        let ran = deploy(&text);
        let is_told = ran.stderr.lines().any(|it| it.starts_with(&place) && it.contains(message));
        assert!(ran.code == 2 && is_told, "{wrong} at {place} {ran:?}");
    }
    // Only a test can know that this is wrong.
    let ran = deploy(&starter.replacen("caller(user(User)),\n    item(User,", "item(_,", 1));
    assert!(ran.code == 2 && ran.stderr.contains("FAILED  users_see_only"), "{ran:?}");
    let ran = deploy(&starter);
    assert!(ran.stdout.starts_with("version 1 of todo is deployed"), "{ran:?}");
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn typical_mistakes_are_stopped_with_their_line() {
    mistakes_are_stopped("scryer");
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn typical_mistakes_are_stopped_with_their_line_on_swi() {
    if has_swi("typical_mistakes_are_stopped_with_their_line_on_swi") {
        mistakes_are_stopped("swi");
    }
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_rebuild_is_as_strict_as_a_deployment() {
    let world = World::on_loopback();
    let _node = world.up(&[]);
    let run = |args: &[&str]| run_in(&world, "todo", args);
    assert_eq!(run_in(&world, "", &["new", "todo", "--web"]).code, 0);
    let starter = std::fs::read_to_string(world.path().join("todo/todo.pl")).unwrap();
    assert_eq!(run(&["deploy"]).code, 0);
    world.program(
        "todo/todo.pl",
        &starter.replacen("caller(user(User)),\n    item(User,", "item(_,", 1),
    );
    for flags in [&[][..], &["--swap"], &["--swap", "--force"]] {
        let ran = run(&[&["rebuild", "todo", "todo.pl"], flags].concat());
        assert!(ran.code == 2 && ran.stderr.contains("FAILED  users_see_only"), "{ran:?}");
    }
    assert_eq!(run(&["rebuild", "todo", "todo.pl", "--swap", "--no-strict"]).code, 0);

    world.program("todo/open.pl", ":- use_module(library(synod)).\n");
    for flags in [&[][..], &["--swap"], &["--swap", "--force"]] {
        let ran = run(&[&["rebuild", "todo", "open.pl"], flags].concat());
        assert!(ran.code == 2 && ran.stderr.contains("call all of its predicates"), "{ran:?}");
        assert_ne!(run(&["rebuild", "accept", "todo", "--yes"]).code, 0);
    }
    let ran = run(&["rebuild", "back", "todo"]);
    assert_eq!(ran.code, 0, "the refusals have cost the way back: {ran:?}");
    let ran = run(&["rebuild", "todo", "open.pl", "--no-strict"]);
    assert!(ran.code == 0 && ran.stderr.contains("call all of its predicates"), "{ran:?}");
    assert_eq!(run(&["rebuild", "drop", "todo"]).code, 0);
    world.program("todo/todo.pl", &starter);
    let ran = run(&["rebuild", "todo", "todo.pl", "--swap"]);
    assert!(ran.code == 0 && ran.stderr.contains("tests passed"), "{ran:?}");
}

#[test]
fn what_only_the_node_knows_is_refused_before_anything_is_stored() {
    let world = World::on_loopback();
    let run = |args: &[&str]| run_in(&world, "", args);
    assert!(run(&["check"]).stderr.contains("there is no synod.toml"));
    run(&["new", "chat"]);
    std::fs::remove_file(world.path().join("chat_test.pl")).unwrap();
    let node = world.up(&["--config", world.path().join("synod.toml").to_str().unwrap()]);
    let write =
        |text: &str| world.program("chat.pl", &format!(":- use_module(library(synod)).\n{text}\n"));
    write(":- replicated(old/1).\non(start) :- assertz(old(1)), write(X). % synod:ignore");
    let ran = run(&["deploy"]);
    assert!(ran.code == 0 && ran.stderr.contains("there are no tests"), "{ran:?}");
    node.wait_query("chat", "old(1)");
    world.run_ok([
        "module",
        "publish",
        "tax",
        &world.program("other.pl", ":- module(tax, [rate/1]).\nrate(1).\n"),
    ]);

    write(":- use_module(net(tax)).\np :- rates(_).");
    for args in [&["deploy"][..], &["deploy", "--dry-run"]] {
        let ran = run(args);
        let all = format!("{}{}", ran.stdout, ran.stderr);
        for wanted in ["chat.pl:3:6", "old/1 has 1 fact", "orphaned, and it has warnings"] {
            assert!(ran.code == 2 && all.contains(wanted), "{wanted}: {ran:?}");
        }
    }
    let ran = run(&["deploy", "--no-strict"]);
    assert!(ran.stdout.starts_with("version 2 of chat is deployed"), "{ran:?}");
}

#[test]
fn a_version_is_checked_on_the_engine_that_its_agent_keeps() {
    if !has_swi("a_version_is_checked_on_the_engine_that_its_agent_keeps") {
        return;
    }
    let world = World::on_loopback();
    let _node = world.up(&[]);
    world.run_ok(["deploy", &world.program("a.pl", "p(1).\n"), "--engine", "swi"]);
    world.run_ok(["deploy", &world.program("a.pl", "p(_{a: 1}).\n"), "--strict"]);
}
