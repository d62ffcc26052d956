//! Engines with different pasts must give the answers of a table in the same order.

use super::node::{Node, Options, either, is_swi, term};

crate::tests! {
    earlier_goals_change_neither_the_answers_nor_their_order
}

const RULES: &str = "
:- use_module(library(synod)).
:- replicated(e/2).
:- dynamic(own/1).
own(0).
:- table pure/2, impure/2, open_term/2, chosen/2.
pure(X, Y) :- e(X, Z), ( Y = Z ; pure(Z, Y) ).
impure(X, Y) :- own(_), e(X, Z), ( Y = Z ; impure(Z, Y) ).
open_term(one, T) :- open_term(two, T).
open_term(one, f(X, X)).
open_term(two, T) :- open_term(one, T).
open_term(two, f(_, _)).
chosen(all, X) :- e(X, _).
chosen(first, X) :- once(chosen(all, X)).
";

const ONLY_SWI: &str = "
:- table route(_, _, first), wins/1.
route(X, Y, [Z|Rest]) :- e(X, Z), ( Y = Z, Rest = [] ; route(Z, Y, Rest) ).
wins(X) :- e(X, Y), tnot(wins(Y)).
";

fn earlier_goals_change_neither_the_answers_nor_their_order() {
    let names: Vec<_> = (10..22).map(|n| format!("n{n}")).collect();
    let start = || {
        let edge = |n: usize, step| term(&format!("e({}, {})", names[n], names[(n + step) % 12]));
        let facts = (0..12).rev().flat_map(|n| [edge(n, 5), edge(n, 3)]).collect();
        Node::start(&[RULES, either("", ONLY_SWI)].concat(), Options { facts, ..Options::side() })
    };
    let (mut fresh, mut used) = (start(), start());
    let mut cases = vec![
        ("pure(n17, _)", "pure(n10, X)", Some(names.join(","))),
        ("impure(n17, _)", "impure(n10, X)", Some(names.join(","))),
        ("chosen(all, _)", "chosen(first, X)", Some(names[0].clone())),
        ("open_term(two, _)", "open_term(one, f(A, B)), ( A == B -> X = 1 ; X = 2 )", None),
    ];
    if is_swi() {
        cases.push(("route(n17, _, _), route(n10, _, _)", "route(n10, _, X)", None));
        cases.push(("true", "call_delays(wins(X), D), D \\== true", Some(names.join(","))));
    }
    for (earlier, goal, sorted) in cases {
        assert_eq!(used.query(&format!("\\+ \\+ ( {earlier} )")).0.len(), 1, "{earlier}");
        let goal = format!("findall(X, ( {goal} ), Xs)");
        let [one, other] =
            [&mut fresh, &mut used].map(|it| it.query(&goal).0.concat().replace(' ', ""));
        assert!(one.contains(&format!("Xs=[{}", sorted.unwrap_or_default())), "{goal}: {one}");
        assert_eq!(one, other, "{goal}");
    }
}
