//! Tests of the limits on terms, names and answers in `docs/reference/limits.md`: at their values, and just beyond.

use super::builtins::outcome;
use super::http::request;
use crate::world::{Node, World};
use serde_json::{Value, json};

const MIB: usize = 1 << 20;

const TERMS: &str = r#"
:- use_module(library(synod)).
:- replicated([p/1, got/0]).
deep(0, a) :- !.
deep(N, f(T)) :- M is N-1, deep(M, T).
letters(N, Atom) :- length(Chars, N), maplist(=(x), Chars), atom_chars(Atom, Chars).
% A list of so many KiB of text.
kib(N, List) :- letters(1023, Atom), length(List, N), maplist(=(Atom), List).
on(event(_, _, f(T))) :- deep(4095, T), assertz(got).
"#;

/// Returns `ok`, or the code of a request's error.
fn code(node: &Node, path: &str, body: &Value) -> String {
    let (_, answer) = node.ask("POST", path, body).unwrap();
    answer["code"].as_str().unwrap_or("ok").to_owned()
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn programs_write_terms_up_to_their_limits() {
    let world = World::new();
    let node = world.up_with("terms", TERMS);
    // Each makes X so that p(X) is at a limit with the number, and beyond it with the next.
    for (make, most, error) in [
        ("deep(N, X)", 4095, "resource_error(term_depth)"),
        ("X is 2^N-1", 8 * (64 << 10), "resource_error(term_size)"),
        (
            "functor(X, f, N), X =.. [_|As], maplist(=(a), As)",
            255,
            "representation_error(max_arity)",
        ),
        ("kib(1019, L), letters(N, A), X = [A|L]", 1031, "resource_error(term_size)"),
    ] {
        for write in ["assertz(p(X)), retract(p(Y)), X = Y", "broadcast(p(X))"] {
            let with = |n| outcome(&node, "terms", &format!("N = {n}, {make}, {write}"));
            assert_eq!(with(most), "true", "{make}, {write}");
            let beyond = with(most + 1);
            assert!(beyond.contains(error), "{make}, {write}: {beyond}");
        }
    }
    assert_eq!(node.query("terms", "deep(4096, X)").len(), 1);
    for goal in ["deep(4500, X), throw(X)", "X is 2^600000, throw(X)"] {
        assert_eq!(code(&node, "/v1/query", &json!({"goal": goal})), "threw", "{goal}");
    }
}

#[test]
fn clients_send_terms_and_bodies_up_to_their_limits() {
    let world = World::new();
    let node = world.up_with("terms", TERMS);
    let deep = |n| format!("{}a{}", "f(".repeat(n), ")".repeat(n));
    let wide = |n| format!("g({})", vec!["1"; n].join(","));
    let large = |n| format!("0x{}", "ff".repeat(n));
    for (most, beyond) in
        [(deep(4096), deep(4097)), (wide(255), wide(256)), (large(65_536), large(65_537))]
    {
        assert_eq!(code(&node, "/v1/broadcast", &json!({"term": most})), "ok");
        assert_eq!(code(&node, "/v1/broadcast", &json!({"term": beyond})), "syntax");
    }
    node.wait_query("terms", "got");
    for (bytes, status) in [(MIB, 200), (MIB + 1, 413)] {
        let body = format!(r#"{{"term":"{}"}}"#, "x".repeat(bytes - r#"{"term":""}"#.len()));
        assert_eq!(request(&world.data, "POST", "/v1/broadcast", &body).0, status);
    }
}

#[test]
fn names_work_up_to_their_limits() {
    let name = |bytes| "n".repeat(bytes);
    let world = World::on_loopback();
    let refused = world.run(["up", "--node", &name(129)]);
    assert!(refused.code == 2 && refused.stderr.contains("128 bytes"), "{refused:?}");
    let node = world.up(&["--node", &name(128)]);
    for (bytes, wanted) in [(255, "ok"), (256, "name")] {
        assert_eq!(code(&node, "/v1/session", &json!({"label": name(bytes)})), wanted);
    }
    let module = world.program("rates.pl", ":- module(rates, [rate/1]).\nrate(7).\n");
    world.run_ok(["module", "publish", &name(255), &module]);
    assert!(world.run(["module", "publish", &name(256), &module]).stderr.contains("255 bytes"));
    let program = format!(
        ":- use_module(library(synod)).\n:- use_module(net({})).\n:- replicated(got/2).
on(event(_, _, go)) :- rate(R), self(Me), assertz(got(Me, R)).\n",
        name(255)
    );
    let one = world.program("one.pl", &program);
    // An instance is named AGENT@NODE.
    let each = world.program("each.pl", &format!("{program}:- agent(each).\n"));
    for (program, most) in [(one, 255), (each, 126)] {
        let options = json!({"max_time_ms": 60_000});
        let run = |bytes| json!({"program": program, "name": name(bytes), "keep": true, "options": options});
        assert_eq!(code(&node, "/v1/run", &run(most + 1)), "name");
        node.post("/v1/run", &run(most));
        world.run_ok(["broadcast", "go"]);
        assert_eq!(
            node.wait_query(&name(most), &format!("once(got({}, R))", name(most))),
            ["R = 7"]
        );
    }
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn answers_come_up_to_their_limits() {
    let world = World::new();
    let node = world.up_with("terms", TERMS);
    // As JSON an answer has its value twice, so each of these takes a little more than 1 MiB.
    for (count, wanted) in [(15, "ok"), (16, "too_large")] {
        let goal = json!({"goal": format!("kib(512, X), between(1, {count}, _)")});
        assert_eq!(code(&node, "/v1/query", &goal), wanted);
    }
    assert!(world.run_ok(["query", "kib(15800, X)"]).len() > 15 * MIB);
    let beyond = world.run(["query", "kib(16500, X)"]);
    assert!(beyond.stderr.contains("resource_error(answer_size)"), "{}", beyond.stderr);
    let printed =
        world.run_ok(["query", r"\+ ( kib(1024, X), between(1, 33, _), write(X), fail )"]);
    assert!(printed.len() > 33 * MIB);
}
