//! Tests of terms that only SWI-Prolog tells apart.

use crate::world::{Node, World};
use serde_json::{Value, json};

const KEEPER: &str = "
:- use_module(library(synod)).
:- replicated(kept/1).
on(event(_, _, keep(X))) :- assertz(kept(X)), reply(X).
";

fn facts(node: &Node, pattern: &str) -> Vec<Value> {
    let found = node.post("/v1/facts", &json!({"pattern": pattern}));
    found["facts"].as_array().unwrap().iter().map(|it| it["text"].clone()).collect()
}

#[test]
fn a_space_without_swi_prolog_has_only_normal_forms() {
    let world = World::new();
    let node = world.up_with("keeper", KEEPER);
    node.broadcast(r#"keep(f([a,b],"",rdiv(1,3)))"#);
    world.run_ok(["broadcast", "--lines", &world.program("events", "keep([c])\n")]);
    node.wait_query("keeper", r#"kept("c")"#);
    assert_eq!(facts(&node, "kept(_)"), [r#"kept(f("ab",[],1 rdiv 3))"#, r#"kept("c")"#]);
    let log = world.run_ok(["log", "show"]);
    assert!(log.contains(r#"keep("c")"#) && !log.contains("level"), "{log}");
}
