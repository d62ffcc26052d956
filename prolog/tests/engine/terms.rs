//! The order of terms and their variables, where lists begin with characters.

use super::node::{Node, Options};
use synod_prolog::frame::FromEngine;

crate::tests! {
    a_compound_is_read_whole_or_not_at_all
    lists_that_begin_with_characters_are_terms_like_others
    large_and_cyclic_terms_are_ordered
    dynamic_rules_keep_their_goals
    rounding_and_shifting_keep_the_sign
    clauses_are_found_by_large_integers_and_by_what_is_computed_from_them
}

const PROGRAM: &str = "
:- use_module(library(assoc)).
:- use_module(library(dif)).
route([a,x], 1). route([a,y], 2). route([a,x], 3).
loose(_, 1). loose(_, 2). loose(f(A, A), 3). loose(f(_, _), 4). loose(f(B, B), 5).
cells(String, Cells) :- findall(C, member(C, String), Cells).
";

/// Goals that are true in the standard, and in SWI-Prolog.
const TRUE: &[&str] = &[
    r"\+ ( dif([a,X], [a,b]), X = b )",
    r"\+ ground([a,_])",
    r"\+ subsumes_term([a,b], [a,_])",
    "term_variables([a,X,b,f(Y),X|Y], L), L == [X,Y]",
    "T = f([a,X]), acyclic_term(T), X = 1, T == f([a,1])",
    r"T = f(T), \+ acyclic_term(T), compare(=, T, T)",
    "cells([a,b,c], Y), compare(>, [a,b,d], Y), compare(<, Y, [a,b,d])",
    r"[a] @< [a,b], f([a,b]) @> f([a]), [a,b] @=< [a,b], \+ [a] @>= [a,b]",
    "sort([[a,b],[a],[a,b,c],[a,b]], [[a],[a,b],[a,b,c]])",
    "sort([b,f(x),1,a], [1,a,b,f(x)])",
    "cells([b,o,b], B), sort([B,[a,n,n],[b,o,b]], [[a,n,n],[b,o,b]])",
    "keysort([[a,b]-1,[a]-2,[a,b]-0], [[a]-2,[a,b]-1,[a,b]-0])",
    "maplist(sort, [[[a,b],[a]]], [[[a],[a,b]]])",
    "G = sort([[a,b],[a]]), call(G, [[a],[a,b]])",
    "cells([b,o,b], B), list_to_assoc([[a,n]-1,[b,o,b]-2,[b,o]-3,[c]-4], A), get_assoc(B, A, 2)",
    "findall(X-L, bagof(N, route([a,X], N), L), [x-[1,3],y-[2]])",
    "setof(N, X^route([a,X], N), [1,2,3])",
    "G = X^route([a,X], N), setof(N, G, [1,2,3])",
    "setof(X-Ns, setof(N, route([a,X], N), Ns), [x-[1,3],y-[2]])",
    "findall(L, bagof(N, loose(_, N), L), Ls), sort(Ls, [[1,2],[3,5],[4]])",
    r"\+ bagof(_, fail, _)",
    "catch(( bagof(_, _, _), fail ), error(instantiation_error, _), true)",
    "catch(( sort([a|_], _), fail ), error(instantiation_error, _), true)",
    "catch(( keysort([a], _), fail ), error(type_error(pair, a), _), true)",
    "catch(( compare(x, f(1), f(2)), fail ), error(domain_error(order, x), _), true)",
];

fn lists_that_begin_with_characters_are_terms_like_others() {
    let clause = |(n, goal)| format!("holds({n}) :- {goal}.\n");
    let clauses: String = TRUE.iter().enumerate().map(clause).collect();
    for evaluates in [false, true] {
        let options = Options { evaluates, ..Options::side() };
        let mut node = Node::start(&format!("{PROGRAM}{clauses}"), options);
        for (n, goal) in TRUE.iter().enumerate() {
            assert_eq!(node.query(&format!("once(holds({n}))")).0, ["true"], "{goal}");
            assert_eq!(node.query(&format!(r"\+ \+ ( {goal} )")).0.len(), 1, "as a query: {goal}");
        }
    }
}

fn large_and_cyclic_terms_are_ordered() {
    let program = r"
many :- findall(Cs, ( between(1, 50000, N), number_chars(N, Cs) ), L), sort(L, [[_],[_,_]|_]).
sum(0, T, T) :- !.
sum(N, A, T) :- M is N-1, sum(M, A+N, T).
deep :- sum(50000, a, A), sum(50000, b, B), A @< B.
cyclic :- C = f(C, C), L = [1|L], g(C, L, 1) @< g(C, L, 2), sort([C,C], [_]), \+ acyclic_term(h(L)).
";
    let mut node = Node::start(program, Options { evaluates: false, ..Options::side() });
    for goal in ["many", "deep", "cyclic"] {
        assert_eq!(node.query(goal).0, ["true"], "{goal}");
    }
}

fn dynamic_rules_keep_their_goals() {
    let program = "
:- use_module(library(synod)).
:- dynamic([less/2, ordered/1]).
:- initialization(( G = ([a] @< [a,b]), G )).
less(A, B) :- A @< B.
";
    let mut node = Node::start(program, Options { evaluates: false, ..Options::side() });
    assert_eq!(node.query("clause(less(1, 2), B)").0, ["B = (1@<2)"]);
    let asserted =
        "assertz(( ordered(L) :- sort(L, L) )), clause(ordered([]), B), [a] @< [a,b], L = []";
    assert_eq!(node.query(asserted).0, ["L = [], B = sort([],[])"]);
}

fn clauses_are_found_by_large_integers_and_by_what_is_computed_from_them() {
    let program = r"
user(1798349104000000001, ann). user(2, bob). user(-36028797018963969, cid) :- true.
pair(_, 36028797018963968, 36028797018963969, a). pair(_, 1, 2, b).
side(0, heads). side(1, tails). side(2, edge).
toss(N, X) :- R is N mod 2 + 1, side(R, X).
top(N, X) :- R is N >> 60, side(R, X).
gap(A, B, X) :- D is B-A, side(D, X).
formula(E, X) :- V is E, side(V, X).
term_expansion(row(I, N), named(I, N)).
row(1, dora). row(1798349104000000001, emil).
:- dynamic(kept/2).
kept(1798349104000000001, X) :- X is 7 mod 2.
";
    let mut node = Node::start(program, Options { evaluates: false, ..Options::side() });
    for (goal, answer) in [
        ("user(1798349104000000001, X)", "X = ann"),
        ("user(-36028797018963969, X)", "X = cid"),
        ("named(1798349104000000001, X)", "X = emil"),
        ("user(X, ann)", "X = 1798349104000000001"),
        ("pair(x, 36028797018963968, 36028797018963969, X)", "X = a"),
        ("toss(1798349104000000001, X)", "X = edge"),
        ("gap(1798349104000000001, 1798349104000000002, X)", "X = tails"),
        ("formula(0 * 10^20, X)", "X = heads"),
        ("X is 3*0.5", "X = 1.5"),
        ("top(1798349104000000001, X)", "X = tails"),
        (r"R is 1798349104000000001 /\ 1, side(R, tails)", "R = 1"),
        ("clause(kept(1798349104000000001, _), _ is 7 mod X)", "X = 2"),
    ] {
        assert_eq!(node.query(goal).0, [answer], "{goal}");
    }
}

fn rounding_and_shifting_keep_the_sign() {
    let values = [
        ("floor(2.0**55)", "36028797018963968"),
        ("1 + round(2.0**55)", "36028797018963969"),
        ("truncate(2.0**55) - ceiling(-(2.0**55))", "72057594037927936"),
        ("floor(-(2.0**55))", "-36028797018963968"),
        ("float_fractional_part(2.0**55)", "0.0"),
        ("sign(float_integer_part(2.0**55))", "1.0"),
        ("round(2.5) * floor(truncate(-1.5) * 1.5)", "-6"),
        ("-1 >> 64", "-1"),
        ("(-5 >> (60+10)) + (5 >> 70)", "-1"),
        ("-(2^70) >> 64", "-64"),
        ("1 >> (1-3)", "4"),
    ];
    let clause = |(n, (text, _)): (usize, &(&str, &str))| format!("v({n}, X) :- X is {text}.\n");
    let clauses: String = values.iter().enumerate().map(clause).collect();
    for head in ["", ":- use_module(library(swi)).\n"] {
        let mut node = Node::start(&format!("{head}{clauses}"), Options::side());
        for (n, (text, value)) in values.iter().enumerate() {
            for goal in [format!("v({n}, X)"), format!("X is {text}")] {
                assert_eq!(node.query(&goal).0, [format!("X = {value}")], "{head}{goal}: {text}");
            }
        }
    }
}

fn a_compound_is_read_whole_or_not_at_all() {
    let row = |n: usize| format!("f(row({}))", vec!["1"; n].join(","));
    let mut node = Node::start("q.", Options::side());
    let path = node.folder().join("rows.pl");
    for n in [255, 256, 300] {
        let row = row(n);
        std::fs::write(&path, format!("é. {row}. last.")).unwrap();
        for goal in [
            format!("{row} = f(_R)"),
            format!("read_from_chars(\"{row}.\", f(_R))"),
            format!("read_term_from_chars(\"{row}.\", f(_R), [])"),
            format!("term_to_atom(f(_R), '{row}')"),
            format!("open_string(\"{row}.\", _S), read(_S, f(_R))"),
            format!("open({path:?}, read, _S), read(_S, _), read(_S, f(_R)), read(_S, last)"),
            "consult(rows), f(_R)".to_owned(),
        ] {
            let (answers, end) =
                node.query(&format!("findall(A, ( {goal}, functor(_R, _, A) ), [N])"));
            match n {
                255 => assert!(answers.concat().ends_with("N = 255"), "{goal}: {end:?}"),
                _ => {
                    assert!(format!("{end:?}").contains("max_arity"), "{goal}: {answers:?} {end:?}")
                }
            }
        }
    }
    let mut node = Node::launch(&format!("q.\n{}.", row(300)), Options::side());
    let FromEngine::NotLoaded { problems, .. } = node.next_frame() else { panic!("loaded") };
    assert_eq!((problems[0].line, problems[0].column), (2, 3), "{problems:?}");
}
