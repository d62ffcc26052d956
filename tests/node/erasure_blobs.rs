//! Tests of `synod forget`: a subject's blobs go, and a request that erases nothing destroys no key.

use crate::world::{World, wait_for};
use serde_json::json;

const PEOPLE: &str = "
:- use_module(library(synod)).
:- replicated(scan/2+subject(1)).
store(Who, File) :- blob(File, Hash), assertz(scan(Who, Hash)).
";

#[test]
fn the_blobs_that_only_a_forgotten_subject_has_named_are_removed() {
    let world = World::new();
    let node = world.up_with("people", PEOPLE);
    let store = |who: &str, text: &str| {
        let file = world.program("scan.txt", text);
        world.run_ok(["transact", &format!("store({who}, {file:?})")]);
    };
    let blobs = || {
        let spaces = std::fs::read_dir(world.data.join("blobs")).unwrap().flatten();
        let files = spaces.flat_map(|it| std::fs::read_dir(it.path()).unwrap().flatten());
        let mut texts = Vec::from_iter(files.flat_map(|it| std::fs::read_to_string(it.path())));
        texts.sort();
        texts
    };
    // This one is left in the log alone.
    store("ann", "expired");
    world.run_ok(["transact", "retract(scan(ann, _))"]);
    for (who, text) in [("ann", "passport"), ("ann", "contract"), ("bob", "contract")] {
        store(who, text);
    }
    assert_eq!(node.post("/v1/forget", &json!({"subject": "ann"}))["blobs"], 2);
    wait_for("the removal", || blobs() == ["contract"]);
    // No fact names it yet, when the blobs are looked at again.
    world.run_ok(["query", &format!("blob({:?}, _)", world.program("scan.txt", "passport"))]);
    assert!(world.run_ok(["forget", "bob"]).contains("1 blobs"));
    wait_for("the second removal", || blobs() == ["passport"]);
    node.down();
}

#[test]
fn a_key_is_destroyed_only_if_there_is_something_to_forget() {
    let world = World::new();
    let node = world.up_with("people", PEOPLE);
    let forget = |args: &[&str]| {
        let code = world.run(["forget"].iter().chain(args).copied()).code;
        let destroyed = world.run(["diff", "0", "now", "'$forgotten'(_)"]).stdout;
        (code, destroyed.lines().count())
    };
    for times in [1, 2] {
        world.run_ok(["transact", "assertz(scan(ann, none))"]);
        assert_eq!(forget(&["anne"]), (2, times - 1));
        assert_eq!([forget(&["ann"]), forget(&["ann"])], [(0, times); 2]);
    }
    // As a subject, and as a user.
    assert_eq!(forget(&["anne", "--force"]), (0, 4));
    node.down();
}
