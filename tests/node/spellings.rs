//! Tests of terms that only SWI-Prolog tells apart.

use crate::support::{installed, skip};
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
    let ran = world.run(["broadcast", "--lines", &world.program("wrong", "a\nkeep(f())\n")]);
    assert!(ran.code == 2 && ran.stderr.contains("line 2: dicts, f()"), "{ran:?}");
    let log = world.run_ok(["log", "show", "--all"]);
    assert!(log.contains(r#"keep("c")"#), "{log}");
}

const TERMS: [&str; 12] = [
    "\"ab\"",
    "[a,b]",
    "\"\"",
    "[]",
    "'[]'",
    "1r3",
    "rdiv(1,3)",
    "0.0",
    "-0.0",
    "_{a:[x],b:t{}}",
    "f()",
    "-1.0Inf",
];

fn on_swi(program: &str) -> String {
    program.replacen(":- replicated", ":- agent(engine(swi)).\n:- replicated", 1)
}

#[test]
fn swi_prolog_gets_terms_as_written_and_scryer_their_normal_form() {
    if !installed("swipl") {
        return skip("spellings", "swipl is not installed");
    }
    let world = World::new();
    let relay = "
on(event(_, _, relay(X))) :- after(0, X).
on(timer(X)) :- send(keeper, X).
on(sent(_, X)) :- schedule_event(after(0), due(X)).
on(event(_, _, due(X))) :- start_activity(k(X), X = _, []).
on(activity(k(X), ok(X = X))) :- once_outside(k, Y = X), assertz(kept(relayed(Y))).
";
    let program = world.program("keeper.pl", &on_swi(&format!("{KEEPER}{relay}")));
    let node = world.up(&[]);
    node.run_agent(&program, "keeper", json!({}));
    for term in TERMS {
        let sent =
            node.post("/v1/broadcast", &json!({"term": format!("keep({term})"), "wait": {}}));
        assert_eq!(sent["reply"]["text"], term);
        assert_eq!(node.query("keeper", &format!("kept({term})")).len(), 1, "{term}");
    }
    assert_eq!(facts(&node, "kept(_)"), TERMS.map(|term| format!("kept({term})")));

    let reader = ":- use_module(library(synod)).\n:- replicated(kept/1).\n";
    node.run_agent(&world.program("reader.pl", reader), "reader", json!({}));
    for (goal, count) in [("kept(\"ab\")", 2), ("kept([])", 3), ("kept(X), X == 0.0", 2)] {
        assert_eq!(node.query("reader", goal).len(), count, "{goal}");
    }
    assert_eq!(node.query("keeper", "reader::kept([a,X])"), ["X = b", "X = b"]);

    node.post("/v1/broadcast", &json!({"term": "keep(bound(X))", "bindings": {"X": ""}}));
    let table = world.program("rows.csv", "A,B\n,x\n");
    world.run_ok(["broadcast", "--lines", &table, "--term", "keep(row(A:string, [B]))"]);
    let all = TERMS.join(",");
    node.broadcast(&format!("relay([{all}])"));
    node.wait_query(
        "keeper",
        &format!(r#"kept(bound("")), kept(row("",[x])), kept(relayed([{all}]))"#),
    );
    let json = r#"json_text(_{a:[x],b:""}, _T), json_text(object([a=array(["x"]),b=""]), _T)"#;
    assert_eq!(node.query("keeper", json).len(), 1);
    world.run_ok(["replay", "--agent", &program]);

    let before = facts(&node, "kept(_)");
    node.down();
    assert_eq!(facts(&world.up(&[]), "kept(_)"), before);
}

#[test]
fn forgetting_erases_all_spellings_of_a_subject() {
    if !installed("swipl") {
        return skip("spellings", "swipl is not installed");
    }
    let world = World::new();
    let node = world.up_with("keeper", &on_swi(&KEEPER.replace("kept/1", "kept/1+subject(1)")));
    for term in ["[a,b]", "\"ab\"", "[c]"] {
        node.post("/v1/broadcast", &json!({"term": format!("keep({term})"), "wait": {}}));
    }
    assert_eq!(facts(&node, "kept([a,b])"), ["kept([a,b])", "kept(\"ab\")"]);
    let ran = world.run(["forget", "--json", "[a,b]"]);
    let forgotten: Value = serde_json::from_str(&ran.stdout).unwrap();
    assert_eq!(
        (&forgotten["facts"]["kept/1"], &forgotten["unsealed"][0]["count"]),
        (&json!(2), &json!(2))
    );
    assert_eq!(node.query("keeper", "kept(X)"), ["X = [c]"]);
    node.broadcast("note(_{t:1},_{id:1})");
    let ran = world.run(["forget", "--json", "_{id:1}"]);
    assert!(ran.stdout.contains("note/2"), "{ran:?}");
    assert!(
        world.run(["pending", "--cancel", "due(_{who:Ann})"]).stderr.contains("Ann is a variable")
    );
}
