//! The evaluator runs the clauses of all files of a program, and those of Scryer's pure libraries.

use super::node::{Node, Options};

crate::tests! {
    libraries_grammar_rules_and_dif_need_no_machine
    a_constraint_that_is_left_is_told_by_the_machine
    each_module_has_its_own_names
    a_name_that_depends_on_the_order_of_loading_is_left_to_the_machine
    a_predicate_that_a_handler_loads_anew_has_its_new_clauses
    a_replicated_predicate_hides_an_imported_one
    a_file_of_which_nothing_is_imported_is_not_loaded
    names_that_only_the_evaluator_finds_keep_their_meaning
}

/// Solves each goal with the evaluator and without it. Returns the answers, and why the machine was needed.
fn solved(
    text: &str,
    files: &[(&'static str, &str)],
    goals: &[&str],
) -> (Vec<String>, Vec<String>) {
    let [mut here, mut there] = [true, false].map(|evaluates| {
        let files = files.iter().map(|(name, text)| (*name, text.as_bytes().to_vec())).collect();
        let text = format!(":- use_module(library(synod)).\n{text}");
        Node::start(&text, Options { evaluates, files, ..Options::side() })
    });
    let mut all = Vec::new();
    for goal in goals {
        let found = here.query(goal).0;
        assert_eq!(found, there.query(goal).0, "{goal}");
        all.push(found.join("; "));
    }
    (all, std::mem::take(&mut here.fallbacks))
}

fn libraries_grammar_rules_and_dif_need_no_machine() {
    let text = r#"
        p(assoc, X) :- list_to_assoc([cent-1], A), put_assoc(euro, A, 100, B), get_assoc(euro, B, X).
        p(ordsets, X) :- ord_union([1,3], [2,3], X).
        p(pairs, X) :- group_pairs_by_key([k-1, k-2], [_-X]).
        p(ugraphs, X) :- vertices_edges_to_ugraph([], [1-2, 2-3], G), reachable(1, G, X).
        p(lists, X) :- transpose([[1,2], [3,4]], X).
        p(lambda, X) :- maplist(\N^M^(M is N*N), [2,3], X).
        p(reif, X) :- tfilter(dif(2), [1,2,3], X).
        p(grammar, X) :- phrase((..., "=", number(X), ...), "width=17px").
        p(dif, X) :- dif(X, Y), member(Y, [1]), member(X, [1,2]).
        number(N) --> digit(D), digits(Ds), { number_chars(N, [D|Ds]) }.
        digits([D|Ds]) --> digit(D), !, digits(Ds).
        digits([]) --> [].
        digit(D) --> [D], { char_type(D, decimal_digit) }."#;
    let goals =
        ["assoc", "ordsets", "pairs", "ugraphs", "lists", "lambda", "reif", "grammar", "dif"];
    let goals = goals.map(|name| format!("p({name}, X)"));
    let (answers, fallbacks) = solved(text, &[], &goals.each_ref().map(String::as_str));
    let wanted =
        ["100", "[1,2,3]", "[1,2]", "[1,2,3]", "[[1,3],[2,4]]", "[4,9]", "[1,3]", "17", "2"];
    assert_eq!(answers, wanted.map(|it| format!("X = {it}")));
    assert_eq!(fallbacks, [""; 0]);
}

fn a_constraint_that_is_left_is_told_by_the_machine() {
    let text = "
        open(X) :- dif(X, a).
        copied(Y) :- dif(X, 1), findall(X, true, [Y]), X = 2, member(Y, [1,3]).
        settled(Y) :- dif(_-Y, 1-2), Y = 3.";
    let (answers, fallbacks) = solved(text, &[], &["open(X)", "copied(Y)", "settled(Y)"]);
    assert!(answers[0].contains("dif("), "{answers:?}");
    assert_eq!(answers[1..], ["Y = 3", "Y = 3"]);
    assert_eq!(fallbacks, ["dif/2"; 2]);
}

const SHOP: &str = "
    :- module(shop, [prices/1, applied/2, greeting//0]).
    :- use_module(plain).
    prices(All) :- maplist(name_of, [1], All).
    applied(Closure, X) :- call(Closure, 1, X).
    greeting --> [1].
    name_of(_, shop).
    hidden(shop).";

fn each_module_has_its_own_names() {
    let text = "
        :- use_module(shop).
        name_of(_, main).
        own(X) :- maplist(name_of, [1], X).
        passed(X) :- applied(name_of, X).
        named(X) :- shop:hidden(X).
        greeted(X) :- phrase(greeting, X).
        private(X) :- catch(hidden(X), error(existence_error(_, _), _), X = none).";
    let files = [("shop.pl", SHOP), ("plain.pl", "shared(plain).")];
    let goals =
        ["prices(X)", "own(X)", "passed(X)", "named(X)", "greeted(X)", "shared(X)", "private(X)"];
    let (answers, fallbacks) = solved(text, &files, &goals);
    let wanted = ["[shop]", "[main]", "shop", "shop", "[1]", "plain", "none"];
    assert_eq!(answers, wanted.map(|it| format!("X = {it}")));
    assert_eq!(fallbacks, ["hidden/1"]);
}

fn a_name_that_depends_on_the_order_of_loading_is_left_to_the_machine() {
    let text = "
        :- use_module(one).
        :- use_module(two).
        :- use_module(three).
        :- use_module(four).
        made(X) :- assertz(edges(made, X)).
        edge(X) :- catch(edges([], X), _, X = none).";
    let files = [
        ("one.pl", ":- module(one, [both/1]). both(one)."),
        ("two.pl", ":- module(two, [both/1]). both(two)."),
        ("three.pl", "twice(three). one:added(three)."),
        ("four.pl", "twice(four)."),
    ];
    let (_, fallbacks) = solved(text, &files, &["both(X)", "twice(X)", "edge(X)"]);
    assert_eq!(fallbacks, ["both/1", "twice/1", "edges/2"]);
}

fn a_predicate_that_a_handler_loads_anew_has_its_new_clauses() {
    let text = "
        :- use_module(library(synod)).
        :- use_module(first).
        :- replicated(f/1).
        on(event(_, _, note)) :- rate(X), assertz(f(X)).
        on(event(_, _, load)) :- consult(second).";
    let rates = |n: u32| format!(":- module(rates, [rate/1]). rate({n}).").into_bytes();
    let files = vec![("first.pl", rates(1)), ("second.pl", rates(2))];
    let mut node = Node::start(text, Options { files, ..Options::agent() });
    node.events(&["note"]);
    assert_eq!(node.fallbacks, [""; 0]);
    node.events(&["load", "note"]);
    assert_eq!(node.facts("f", 1), ["f(1)", "f(2)"]);
}

const LENDER: [(&str, &str); 1] = [("lender.pl", ":- module(lender, [p/1]). p(lent).")];

fn a_replicated_predicate_hides_an_imported_one() {
    let text = ":- use_module(lender).\n:- replicated(p/1).\nall(L) :- findall(X, p(X), L).";
    assert_eq!(solved(text, &LENDER, &["all(L)"]), (vec!["L = []".to_owned()], Vec::new()));
}

fn a_file_of_which_nothing_is_imported_is_not_loaded() {
    let text = ":- use_module(lender, []).\nq(X) :- catch(lender:p(X), error(_, _), X = none).";
    assert_eq!(solved(text, &LENDER, &["q(X)"]).0, ["X = none"]);
}

/// Programs for 0.4.0 may rely on them.
fn names_that_only_the_evaluator_finds_keep_their_meaning() {
    let text = "
        :- use_module(library(synod)).
        :- use_module(keeper).
        phrase(hello, bonjour).
        both(X, L) :- phrase(hello, X), findall(Y, kept(Y), L).";
    let keeper = ":- module(keeper, []).\n:- use_module(library(synod)).\n:- replicated(kept/1).";
    let files = vec![("keeper.pl", keeper.into())];
    let mut node = Node::start(text, Options { files, ..Options::side() });
    assert_eq!(node.query("both(X, L)").0, ["X = bonjour, L = []"], "{:?}", node.fallbacks);
}
