//! The evaluator runs the clauses of all files of a program, and those of Scryer's pure libraries.

use super::evaluator::needing_machine;
use super::node::{Node, Options, term};

crate::tests! {
    libraries_grammar_rules_and_dif_need_no_machine
    a_constraint_that_is_left_is_told_by_the_machine
    each_module_has_its_own_names
    a_closure_may_name_its_module
    an_import_from_an_agent_takes_nothing_from_the_evaluator
    a_name_means_what_the_machine_has_imported
    a_predicate_that_a_handler_loads_anew_has_its_new_clauses
    a_replicated_predicate_hides_an_imported_one
    a_file_of_which_nothing_is_imported_is_not_loaded
    facts_that_a_module_keeps_to_itself_are_unknown_in_each_run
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

fn a_closure_may_name_its_module() {
    let text = "
        :- use_module(shop).
        :- use_module(library(lists)).
        :- use_module(library(pairs), [pairs_keys/2]).
        :- replicated(stock/1).
        name_of(_, main).
        add(N, S0, S) :- S is S0+N.
        p(1). p(2).
        run(G) :- G.";
    let files = [("shop.pl", SHOP), ("plain.pl", "shared(plain).")];
    let goals = r"
        call(shop:name_of, 1, X) ;; maplist(shop:name_of, [1,2], X) ;; maplist(user:name_of, [1], X) ;; foldl(user:add, [1,2], 0, X) ;;
        applied(user:name_of, X) ;; applied(shop:name_of, X) ;; run(user:shop:hidden(X)) ;; M = shop, M:hidden(X) ;; G = hidden(X), shop:G ;;
        member(M, [user, shop]), call(M:name_of(1), X) ;; call(shop:prices, X) ;; call(user:prices, X) ;; run(user:stock(X)) ;;
        findall(Z, shop:hidden(Z), X) ;; setof(Z, user:p(Z), X) ;; lists:append(X, Y, [1]) ;; maplist(lists:length, [[1], []], X) ;;
        call(user:append([1]), [2], X) ;; maplist(pairs:pairs_values, [[a-1]], X) ;; lists:maplist(shop:name_of, [1], X) ;; synod:self(X) ;;
        user:maplist(name_of, [1], X) ;; run(shop:atom_length(abc, X)) ;; run(shop:(X is 1+2)) ;; applied(user:(=), X) ;;
        shop:(hidden(X), name_of(1, Y)) ;; run(shop:(hidden(X), name_of(1, Y))) ;; run(shop:( hidden(no) -> X = 1 ; hidden(X) )) ;;
        run(shop:(\+ name_of(1, main))) ;; run((p(X), shop:(hidden(Y) ; name_of(1, Y)))) ;; run(user:(p(X), !)) ;; user:(p(X), !) ;;
        user:( p(X) -> p(Y) ; true )";
    assert_eq!(needing_machine(text, &files, goals), [""; 0]);
    let of_machine = "
        run(nowhere:p(X)) ;; run(shop:p(X)) ;; run(lists:p(X)) ;; run(shop:pairs_keys([a-1], X)) ;; run(ordsets:ord_union([1], [2], X)) ;;
        lists:maplist(name_of, [1], X) ;; run(shop:maplist(name_of, [1], X)) ;; run(shop:findall(Z, hidden(Z), X)) ;; run(1:p(X)) ;;
        run(_:p(X)) ;; run(shop:_) ;; M = user, M:(p(X), !) ;; run(user:succ_or_zero(1, X)) ;; run(user:between(1, 2, X))";
    needing_machine(text, &files, of_machine);
}

fn an_import_from_an_agent_takes_nothing_from_the_evaluator() {
    for (import, exports) in [
        ("use_module(remote(rates), [rate/1])", "[rate/1]"),
        ("consult(remote(rates))", "[rate/1]"),
        ("consult(remote(rates)). :- use_module(library(swi))", "[rate/1]"),
        // The program's own predicate leaves nothing to import.
        ("use_module(remote(rates))", "[last_of/1]"),
    ] {
        let text = format!(
            ":- use_module(library(synod)).\n:- {import}.\n\
             last_of(X) :- append(_, [Y], [1, 2]), member(X, [Y]), forall(between(1, X, N), N > 0)."
        );
        let replies = vec![Ok(term(exports))];
        let mut node = Node::start(&text, Options { replies, ..Options::side() });
        assert_eq!(node.query("last_of(X)").0, ["X = 2"], "{import}");
        assert_eq!(node.fallbacks, [""; 0], "{import}");
    }
}

fn a_name_means_what_the_machine_has_imported() {
    let text = "
        :- use_module(one).
        :- use_module(two).
        :- use_module(three).
        made(X) :- assertz(edges(made, X)).
        edge(X) :- catch(edges([], X), _, X = none).";
    let files = [
        ("one.pl", ":- module(one, [both/1]). both(one)."),
        ("two.pl", ":- module(two, [both/1]). both(two)."),
        ("three.pl", "one:added(three)."),
    ];
    let (answers, fallbacks) = solved(text, &files, &["both(X)", "one:added(X)", "edge(X)"]);
    assert_eq!(answers, ["X = two", "X = three", "X = none"]);
    assert_eq!(fallbacks, ["added/1", "edges/2"]);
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

fn facts_that_a_module_keeps_to_itself_are_unknown_in_each_run() {
    let text = ":- use_module(keeper).\nq(X) :- catch(kept(X), error(existence_error(_, _), _), X = none).";
    let keeper = ":- module(keeper, []).\n:- use_module(library(synod)).\n:- replicated(kept/1).";
    assert_eq!(solved(text, &[("keeper.pl", keeper)], &["q(X)"]).0, ["X = none"]);
}
