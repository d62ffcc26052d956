//! Tabled predicates.

use super::node::{Node, Options, error_of};
use super::support::{installed, skip};
use std::collections::BTreeSet;
use std::process::Command;
use synod_prolog::frame::FromEngine;

crate::tests! {
    tables_are_complete_when_they_are_negated_or_collected
    every_kind_of_recursion_finds_all_paths
    work_grows_with_the_answers
    a_waiting_call_keeps_its_context
    generated_programs_have_the_answers_of_swi_prolog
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

fn work_grows_with_the_answers() {
    let program = "
:- module(counted, []).
:- table even/2, odd/2, left/2, right/3, double/3, helped/2, helping/2, based/2, copied/2, ring/3, up//1, down//1.
tick :- bb_get(work, N0), N is N0+1, bb_put(work, N).
edge(chain(N), X, Y) :- tick, X < N, Y is X+1.
edge(cycle(N), X, Y) :- tick, Y is (X+1) mod (N+1).
even(_, 0).
even(G, Y) :- odd(G, X), edge(G, X, Y).
odd(G, Y) :- even(G, X), edge(G, X, Y).
left(G, Y) :- left(G, X), edge(G, X, Y).
left(_, 0).
right(G, X, Y) :- edge(G, X, Z), ( right(G, Z, Y), tick ; Y = Z ).
double(G, X, Y) :- double(G, X, Z), double(G, Z, Y), tick.
double(G, X, Y) :- edge(G, X, Y).
helped(G, Y) :- step(G, X), edge(G, X, Y).
step(_, 0).
step(G, X) :- nonvar(G), !, ( G == none -> fail ; helping(G, X), tick ).
helping(G, X) :- helped(G, X).
based(G, Y) :- arg(1, G, N), between(0, N, X), tick, Y is -X.
based(G, Y) :- copied(G, X), edge(G, X, Y).
copied(G, X) :- based(G, X).
ring(_, 0, 0).
ring(G, I, Y) :- J is (I+1) mod 3, ring(G, J, X), edge(G, X, Y).
up(_) --> [].
up(G) --> down(G), edge(G).
down(G) --> up(G), edge(G).
work(Goal, Work) :- bb_put(work, 0), ( call(counted:Goal, _), fail ; bb_get(work, Work) ).
";
    let program = if super::node::is_swi() {
        program.replace("bb_get", "nb_getval").replace("bb_put", "nb_setval")
    } else {
        program.into()
    };
    let mut node = Node::start(&program, Options::side());
    // The power of the size with which the ways to derive an answer grow.
    for (goal, power) in [
        ("even(G)", 1),
        ("left(G)", 1),
        ("helped(G)", 1),
        ("based(G)", 1),
        ("ring(G, 0)", 1),
        ("up(G, 0)", 1),
        ("right(G, 0)", 2),
        ("double(G, 0)", 3),
    ] {
        for shape in ["chain", "cycle"] {
            let [small, large] = [1, 2].map(|times| {
                let goal = goal.replace('G', &format!("{shape}({})", times * 30 / power));
                let (answers, end) = node.query(&format!("work({goal}, W)"));
                assert_eq!(answers.len(), 1, "{goal}: {end:?}");
                answers[0]["W = ".len()..].parse::<u64>().unwrap()
            });
            assert!(
                small >= 30 && large * 10 <= (small << power) * 11,
                "{goal}, {shape}: {small}, {large}"
            );
        }
    }
}

fn a_waiting_call_keeps_its_context() {
    // SWI-Prolog refuses several of these.
    if super::node::is_swi() {
        return;
    }
    let program = "
:- use_module(library(dif)).
:- use_module(library(iso_ext)).
:- table p/2, q/2.
q(K, X) :- p(K, X).
p(constraint, Y) :- dif(Y, 3), q(constraint, X), next(X, Y).
p(stream, Y) :- open('program.pl', read, S), q(stream, X), peek_char(S, _), next(X, Y).
p(fraction, Y) :- A = rdiv(1, 2), B is A, q(fraction, X), compound(A), number(B), next(X, Y).
p(closure, Y) :- via(next, Y).
p(collected, Y) :- findall(X, q(collected, X), Xs), member(X, Xs), next(X, Y).
p(first, Y) :- first(X), next(X, Y).
p(soft, Y) :- ( q(soft, X) *-> next(X, Y) ; fail ).
p(open, Y) :- q(open, f(A, B, C)), A = 1, B = 2, C = 3, Y = 4.
p(open, f(_, _, _)).
p(throws, _) :- q(throws, _), throw(oops).
p(changed, Y) :- changed(Y).
p(_, 0).
:- dynamic(changed/1).
changed(Y) :- q(changed, X), next(X, Y).
:- meta_predicate(via(2, ?)).
via(G, Y) :- q(closure, X), call(G, X, Y).
first(X) :- q(first, X), !.
next(X, Y) :- X < 4, Y is X+1.
all(K, Xs) :- findall(X, ( p(K, X), integer(X) ), Xs).
";
    let mut node = Node::start(program, Options::side());
    for kind in ["stream", "fraction", "closure", "collected", "soft", "changed"] {
        let (answers, end) = node.query(&format!("all({kind}, L)"));
        assert_eq!(answers, ["L = [0,1,2,3,4]"], "{kind}: {end:?}");
    }
    assert_eq!(node.query("all(constraint, L)").0, ["L = [0,1,2]"]);
    assert_eq!(node.query("all(first, L)").0, ["L = [0,1]"]);
    assert_eq!(node.query("all(open, L)").0, ["L = [0,4]"]);
    assert_eq!(node.query("assertz(changed(7)), all(changed, L)").0, ["L = [0,1,2,3,4,7]"]);
    assert_eq!(error_of(&node.query("catch(p(throws, _), oops, true), q(throws, _)").1), "oops");
    std::fs::write(node.folder().join("other.pl"), "via(_, 9).\n").unwrap();
    assert_eq!(node.query("consult(other), all(closure, L)").0, ["L = [0,9]"]);
}

/// Returns rules in two layers, of which the upper may negate the lower. `t0` to `t5` are tabled, `h0` to `h5` are not.
fn generated(mut seed: u64) -> String {
    let mut below = |n: u64| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (seed >> 33) % n
    };
    let mut text: String = (0..9).map(|_| format!("e({}, {}).\n", below(6), below(6))).collect();
    for (n, name) in (0..6).flat_map(|n| [(n, 't'), (n, 'h')]) {
        if name == 't' {
            text += &format!(":- table t{n}/2.\n");
        }
        for _ in 0..2 + below(2) {
            let [a, b] = [(); 2].map(|()| match (below(6), below(if n < 3 { 3 } else { 6 })) {
                (0, _) => "e(".to_owned(),
                (1, other) => format!("call(t{other}, "),
                (2, other) if name == 't' => format!("h{other}("),
                (_, other) => format!("t{other}("),
            });
            let body = match below(8) {
                0 => format!("{a}Y, X)"),
                1 => format!("{a}X, Z), {b}Z, Y)"),
                2 => format!("( {a}X, Z) ; {b}Z, X) ), e(Z, Y)"),
                3 => format!("{a}X, Z), ( Z < 3 -> {b}Z, Y) ; Y = Z ), X =< Y"),
                4 => format!("e(X, Z), {a}Z, Y)"),
                5 if n >= 3 => format!("{a}X, Y), \\+ t{}(Y, X)", below(3)),
                _ => format!("e(X, Y), X mod 2 =:= {}", below(2)),
            };
            text += &format!("{name}{n}(X, Y) :- {body}.\n");
        }
    }
    text + "all(L) :- findall(S, ( member(G, [t5(1,Y), t4(X,2), t3(X,Y), t2(X,Y), t1(X,X), t0(X,Y), t5(X,Y)]),
        findall(G, G, Gs), sort(Gs, S) ), L).\n"
}

fn generated_programs_have_the_answers_of_swi_prolog() {
    if !installed("swipl") {
        return skip(
            "generated_programs_have_the_answers_of_swi_prolog",
            "`swipl` is not installed",
        );
    }
    for seed in super::oracle::seeds() {
        let program = generated(seed);
        let mut node = Node::start(&program, Options::side());
        let mut swipl = Command::new("swipl");
        swipl.args(["-q", "-f", "none", "-g", "all(L), format('L = ~q', [L])", "-t", "halt"]);
        let wanted = swipl.arg(node.folder().join("program.pl")).output().unwrap().stdout;
        assert_eq!(
            node.query("all(L)").0,
            [String::from_utf8(wanted).unwrap()],
            "{seed}:\n{program}"
        );
    }
}

fn a_table_with_modes_is_refused() {
    let mut node = Node::launch(":- table path(_, _, min).\n", Options::side());
    let FromEngine::NotLoaded { problems, .. } = node.next_frame() else { panic!("loaded") };
    assert!(problems[0].text.contains("tables have no modes"), "{problems:?}");
}
