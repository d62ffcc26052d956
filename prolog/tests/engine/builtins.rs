//! What Scryer gets wrong about atoms, text and numbers is right wherever the goal stands.

use super::node::{Node, Options};

crate::tests! {
    goals_hold_in_clauses_dynamic_rules_and_queries
    constraints_compute_integers_that_select_clauses
    the_atom_of_two_quotes_is_written_as_it_is_read
    expressions_from_outside_have_their_values
}

fn goals_hold_in_clauses_dynamic_rules_and_queries() {
    let mut wrong = Vec::new();
    for paragraph in include_str!("../builtins.txt").split("\n\n").skip(1) {
        let (clauses, goals) = paragraph.split_once("\n?- ").unwrap();
        let goals: Vec<_> = goals.trim_end().split("\n?- ").collect();
        let mut program = format!("{clauses}\n:- dynamic([loaded/1, asserted/1]).\n");
        for name in ["fixed", "loaded"] {
            program
                .extend(goals.iter().zip(0..).map(|(goal, n)| format!("{name}({n}) :- {goal}.\n")));
        }
        for evaluates in [false, true] {
            let mut node = Node::start(&program, Options { evaluates, ..Options::side() });
            for (n, goal) in goals.iter().enumerate() {
                let asserted = format!("assertz(( asserted({n}) :- {goal} )), asserted({n})");
                for query in [&format!("fixed({n})"), &format!("loaded({n})"), &asserted, *goal] {
                    let (answers, end) = node.query(&format!(r"\+ \+ ( {query} )"));
                    if answers.len() != 1 {
                        wrong.push(format!("{goal} as {query:.10}, {evaluates}: {end:?}"));
                    }
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

fn constraints_compute_integers_that_select_clauses() {
    let program = "
:- use_module(library(clpz)).
side(0, heads). side(1, tails).
toss(A, X) :- D #= B-A, B #= A+1, side(D, X).
half(A, X) :- D #= B // A, B #= A+1, side(D, X).
sign(Bits, X) :- D #= -(A >> Bits), A = -1, side(D, X).
";
    let mut node = Node::start(program, Options::side());
    for goal in ["toss(1798349104000000001, X)", "half(1798349104000000001, X)", "sign(64, X)"] {
        assert_eq!(node.query(goal).0, ["X = tails"], "{goal}");
    }
}

fn the_atom_of_two_quotes_is_written_as_it_is_read() {
    let program = r#"
:- use_module(library(format)).
show(1, T) :- writeq(T).
show(2, T) :- write_canonical(T).
show(3, T) :- write_term(T, [quoted(false), quoted(true)]).
show(4, T) :- current_output(S), writeq(S, T).
show(5, T) :- format("~q", [T]).
"#;
    let term = r"f('\'\'','',g('\'\''))";
    for evaluates in [false, true] {
        let mut node = Node::start(program, Options { evaluates, ..Options::side() });
        for n in 1..=5 {
            let (answers, end) = node.query(&format!("show({n}, {term})"));
            assert_eq!(
                (answers.len(), node.printed()),
                (1, term.repeat(n)),
                "{n}, {evaluates}: {end:?}"
            );
        }
    }
}

fn expressions_from_outside_have_their_values() {
    let program = r#"
:- use_module(library(synod)).
:- use_module(library(format)).
:- use_module(library(lists)).
:- replicated(value/2).
:- dynamic(loaded/2).
use(operand, E, V) :- V is E+0.
use(comparison, E, V) :- E =:= V.
use(dynamic, E, V) :- loaded(E, V).
use(sum, E, V) :- sum_list([E], V).
use(max, E, V) :- list_max([E,E], V), list_min([E,E], V).
use(format, E, V) :- phrase(format_("~d", [E]), Chars), number_chars(V, Chars).
loaded(E, V) :- E =:= V.
wrong(Use) :- value(E, V), member(Use, [operand, comparison, dynamic, sum, max, format]), \+ use(Use, E, V).
"#;
    for evaluates in [false, true] {
        let mut node = Node::start(program, Options { evaluates, ..Options::side() });
        node.assert("value(-1 >> 64, -1)");
        node.assert("value(round(2.0**55), 36028797018963968)");
        let (answers, end) = node.query("findall(V, value(_, V), [_,_]), findall(U, wrong(U), Us)");
        assert!(answers.concat().ends_with("Us = []"), "{evaluates}: {answers:?} {end:?}");
    }
}
