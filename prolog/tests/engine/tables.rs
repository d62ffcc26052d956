//! Tabled predicates.

use super::node::{Node, Options, error_of};
use std::collections::BTreeSet;
use synod_prolog::frame::FromEngine;

crate::tests! {
    tables_are_complete_when_they_are_negated_or_collected
    every_kind_of_recursion_finds_all_paths
    a_table_with_modes_is_refused
}

fn tables_are_complete_when_they_are_negated_or_collected() {
    let program = r#"
:- use_module(library(dif)).
:- table busy/1, free/1, count/1, apart/1, throws/1, other/1, fib/2, sum//0.
:- discontiguous(apart/1).
busy(a).
free(R) :- member(R, [a,b]), \+ busy(R).
count(N) :- findall(R, busy(R), L), length(L, N).
apart(1).
throws(1).
throws(2) :- throw(oops).
apart(2).
other(X) :- dif(X, a).
fib(0, 0).
fib(1, 1).
fib(N, F) :- N > 1, A is N-1, B is N-2, fib(A, FA), fib(B, FB), F is FA+FB.
sum --> sum, "+1".
sum --> "1".
"#;
    let mut node = Node::start(program, Options::side());
    assert_eq!(node.query("free(R), count(N)").0, ["R = b, N = 1"]);
    assert_eq!(node.query("apart(X)").0, ["X = 1", "X = 2"]);
    assert_eq!(
        node.query("dif(X, 1), apart(X), findall(Y, apart(Y), [1,2]), Y = y").0,
        ["X = 2, Y = y"]
    );
    assert_eq!(error_of(&node.query("catch(throws(_), oops, true), throws(_)").1), "oops");
    assert!(error_of(&node.query("other(_)").1).contains("free_of_attvar"));
    assert_eq!(node.query("fib(100, F)").0, ["F = 354224848179261915075"]);
    assert_eq!(node.query(r#"phrase(sum, "1+1+1")"#).0, ["true"]);
}

fn every_kind_of_recursion_finds_all_paths() {
    const NODES: u64 = 9;
    let mut program = "
:- table left/3, right/3, both/3, even/3, odd/3.
left(G, X, Y) :- left(G, X, Z), edge(G, Z, Y).
left(G, X, Y) :- edge(G, X, Y).
right(G, X, Y) :- edge(G, X, Z), right(G, Z, Y).
right(G, X, Y) :- edge(G, X, Y).
both(G, X, Y) :- both(G, X, Z), both(G, Z, Y).
both(G, X, Y) :- edge(G, X, Y).
even(G, X, Y) :- edge(G, X, Z), odd(G, Z, Y).
odd(G, X, Y) :- even(G, X, Z), edge(G, Z, Y).
odd(G, X, Y) :- edge(G, X, Y).
mutual(G, X, Y) :- even(G, X, Y) ; odd(G, X, Y).
paths(P, G, Paths) :- findall(N, ( between(0, 8, X), call(P, G, X, Y), N is 10*X+Y ), Ns), sort(Ns, Paths).
"
    .to_owned();
    let mut seed = 1_u64;
    let mut node = || {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (seed >> 33) % NODES
    };
    let graphs: Vec<BTreeSet<_>> =
        (6..18).map(|n| (0..n).map(|_| (node(), node())).collect()).collect();
    for (graph, edges) in graphs.iter().enumerate() {
        program.extend(edges.iter().map(|(from, to)| format!("edge({graph}, {from}, {to}).\n")));
    }
    let mut engine = Node::start(&program, Options::side());
    for (graph, mut paths) in graphs.into_iter().enumerate() {
        for via in 0..NODES {
            for (from, to) in (0..NODES).flat_map(|from| (0..NODES).map(move |to| (from, to))) {
                if paths.contains(&(from, via)) && paths.contains(&(via, to)) {
                    paths.insert((from, to));
                }
            }
        }
        let numbers: Vec<_> = paths.iter().map(|(from, to)| (10 * from + to).to_string()).collect();
        for kind in ["left", "right", "both", "mutual"] {
            let found = engine.query(&format!("paths({kind}, {graph}, Ps)")).0;
            assert_eq!(found, [format!("Ps = [{}]", numbers.join(","))], "{kind} in {graph}");
        }
    }
}

fn a_table_with_modes_is_refused() {
    let mut node = Node::launch(":- table path(_, _, min).\n", Options::side());
    let FromEngine::NotLoaded { problems, .. } = node.next_frame() else { panic!("loaded") };
    assert!(problems[0].text.contains("tables have no modes"), "{problems:?}");
}
