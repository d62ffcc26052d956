//! Tests of which space a command uses on a node with several: the space of the agent it names.

use crate::world::{World, children, differing_runs, wait_for};
use serde_json::json;
use std::process::Stdio;

const NOTES: &str = "
:- use_module(library(synod)).
:- replicated(f/1).
for_ever :- repeat, fail.
";

#[test]
fn a_goal_is_of_its_agent_s_space() {
    let world = World::on_loopback();
    let node = world.up(&[]);
    // It becomes the default space.
    world.run_ok(["space", "create", "one"]);
    let run = |name: &str, space: &str| {
        let program = world.program(&format!("{name}.pl"), NOTES);
        let options = json!({"max_time_ms": 60_000});
        let run = json!({"program": program, "name": name, "space": space, "options": options});
        node.post("/v1/run", &run);
    };
    run("loc", "local");
    // The agent can be named, or is the only one.
    assert_eq!(world.run_ok(["transact", "--agent", "loc", "assertz(f(1))"]), "true.\n");
    for n in 2..20 {
        world.run_ok(["broadcast", "--space", "local", &format!("x({n})")]);
    }
    assert_eq!(world.run_ok(["transact", "assertz(f(2))"]), "true.\n");
    assert_eq!(world.run_ok(["query", "f(X)"]), "X = 1.\nX = 2.\n");
    assert_eq!(world.run_ok(["query", "--agent", "loc", "f(X)"]), "X = 1.\nX = 2.\n");
    // `--as-of` refers to the agent's space, too.
    let past = ["query", "--agent", "loc", "--as-of", "2100-01-01T00:00:00Z", "f(X)"];
    assert_eq!(world.run_ok(past), "X = 1.\nX = 2.\n");

    // So do commands that report on an agent.
    let shown = world.run_ok(["log", "show", "--all", "--agent", "loc"]);
    assert!(shown.lines().all(|line| line.contains("loc")), "{shown}");
    let program = world.path().join("loc.pl");
    let replayed = world.run_ok(["replay", "--agent", program.to_str().unwrap()]);
    let is_its = replayed.starts_with("loc: ") && !replayed.contains(" 0 triggers");
    assert!(is_its && differing_runs(&replayed) == 0, "{replayed}");

    // Reads of the other space do not wait for an index of this one.
    let none = world.run(["facts", "f(X)"]);
    assert_eq!((none.code, &*none.stdout), (1, ""), "{none:?}");
    run("other", "one");
    assert_eq!(world.run_ok(["transact", "--agent", "other", "assertz(f(3))"]), "true.\n");
    assert_eq!(world.run_ok(["query", "--agent", "other", "f(X)"]), "X = 3.\n");
    assert_eq!(world.run_ok(["query", "--space", "local", "f(X)"]), "X = 1.\nX = 2.\n");
    assert_eq!(world.run_ok(["facts", "f(X)"]), "f(3).\n");

    for verb in ["query", "transact"] {
        let ran = world.run([verb, "--agent", "loc", "--space", "one", "f(X)"]);
        assert_eq!((ran.code, &*ran.stdout), (1, ""), "{ran:?}");
        let why = "the agent loc is in the space local, and not in one";
        assert!(ran.stderr.contains(why), "{ran:?}");
    }

    // The hint after an unknown outcome names the space.
    run("late", "local");
    let engines = children(node.pid()).len();
    let mut command = world.command(["transact", "--agent", "late", "for_ever"]);
    let running = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    wait_for("the goal", || children(node.pid()).len() > engines);
    node.kill();
    let message = running.wait_with_output().unwrap().stderr;
    let message = String::from_utf8(message).unwrap();
    assert!(
        message.contains("; ask with: synod outcome ") && message.ends_with(" --space local\n"),
        "{message}"
    );
}
