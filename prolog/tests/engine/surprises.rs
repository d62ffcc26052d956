//! Warnings about programs that do something else here than in the Prolog system that they were written for.

use super::loading::warnings;
use super::node::{Node, Options};
use synod_prolog::frame::FromEngine;
use synod_prolog::frame::Loaded;

crate::tests! {
    where_a_string_is_told_from_a_list_there_is_a_warning
    an_import_that_switches_the_dialect_has_a_note
    other_results_than_in_swi_prolog_are_warnings
    dynamic_rules_sort_and_divide_as_static_ones
    types_of_characters_are_those_of_swi_prolog_or_a_warning
    reading_the_terminal_is_a_warning
    handlers_in_a_file_that_is_loaded_are_warned_of
    an_order_against_the_values_is_a_warning
    the_evaluator_warns_of_an_order_as_the_machine_does
    codes_for_a_grammar_with_text_are_a_warning
    generated_names_beside_facts_are_a_warning
    a_test_for_a_list_beside_events_is_a_warning
}

/// Returns the warnings of a program; of one about a switch of the dialect, only its cause.
fn causes(program: &str) -> Vec<String> {
    let cause = |text: &str| text.split(" imports library(swi)").next().unwrap().to_owned();
    warnings(program).iter().map(|(_, _, text)| cause(text)).collect()
}

fn an_import_that_switches_the_dialect_has_a_note() {
    let program = "first(X) :- between(1, 2, X).\n:- use_module(library(dcg/basics)).\n";
    let found = warnings(program);
    let [(2, 23, text)] = found.as_slice() else { panic!("{found:?}") };
    assert!(text.starts_with("library(dcg/basics) imports library(swi)"), "{text}");
    assert_eq!(warnings(&format!(":- use_module(library(swi)).\n{program}")), []);
}

fn other_results_than_in_swi_prolog_are_warnings() {
    for (clause, warning) in [
        ("p(N, X) :- X is N/2.", "write A // B for an integer"),
        ("p(N, X) :- X is N**2.", "write A ^ B for an integer"),
        (r#"p :- write("Hello")."#, "as a list of characters"),
        (
            r#":- use_module(library(synod)). p :- format("~w~n", ["Ann"])."#,
            "as a list of characters",
        ),
    ] {
        let found = warnings(clause);
        assert!(matches!(&*found, [(1, _, text)] if text.contains(warning)), "{clause}: {found:?}");
        for library in ["swi", "format"] {
            assert_eq!(warnings(&format!(":- use_module(library({library})).\n{clause}")), []);
        }
    }
    let meant =
        r#"p(N, X) :- X is float(N)/2, write([a,b]), write([a,N]), format("~s ~w", ["Ann", N])."#;
    assert_eq!(warnings(meant), []);
}

fn dynamic_rules_sort_and_divide_as_static_ones() {
    let program = "
:- use_module(library(swi)).
:- dynamic cheapest/1, early/2, half/1, set/1.
price(a, 2). price(b, 2.5). price(c, 1).
cheapest(I) :- setof(P-J, price(J, P), [_-I|_]).
early(A, B) :- findall(x, A @< B, [x]).
learn :- assertz((half(X) :- X is 4/2)), assertz((set(L) :- setof(P, J^price(J, P), L))).
";
    assert_eq!(warnings(program), []);
    let mut node = Node::start(program, Options::side());
    assert_eq!(node.query("cheapest(I), early(1, 2.5)").0, ["I = c"]);
    assert_eq!(node.query("learn, half(X), set(L)").0, ["X = 2, L = [1,2,2.5]"]);
    assert_eq!(node.query("clause(cheapest(_), setof(_, price(_, _), _))").0, ["true"]);
}

fn types_of_characters_are_those_of_swi_prolog_or_a_warning() {
    let (space, upper) = ("s(C) :- char_type(C, space).\n", "u(C) :- char_type(C, upper(_)).\n");
    let both = format!(":- use_module(library(swi)).\n{space}{upper}");
    let mut node = Node::start(&both, Options::side());
    assert_eq!(node.query("s(' '), u('A'), \\+ u(a), \\+ u('1')").0, ["true"]);
    assert_eq!(Node::start(space, Options::side()).query("s(' '), \\+ s(a)").0, ["true"]);
    let found = warnings(upper);
    assert!(matches!(&*found, [(1, _, text)] if text.contains("every character")), "{found:?}");
    assert_eq!(warnings(&format!(":- use_module(library(charsio)).\n{upper}")), []);
    // A predicate of the program says nothing of its dialect.
    let own = format!("char_type(32, space).\n{space}half(X) :- X is 4/2.\n");
    assert_eq!(Node::start(&own, Options::side()).query("s(C), half(X)").0, ["C = 32, X = 2.0"]);
}

fn reading_the_terminal_is_a_warning() {
    let found = warnings("ask(A) :- read(A).\n");
    assert!(matches!(&*found, [(1, _, text)] if text.starts_with("read/1 finds")), "{found:?}");
    assert_eq!(warnings("ask(S, A) :- set_input(S), read(A).\n"), []);
}

fn an_order_against_the_values_is_a_warning() {
    let warning = "9.5 is ordered before 2,";
    for (goal, count) in [
        ("sort([2, 9.5], _)", 1),
        ("keysort([2-a, 9.5-b], _)", 1),
        ("setof(P-I, member(I-P, [tea-2, cake-9.5]), _)", 1),
        ("2 @> 9.5, 9.5 @< 2", 1),
        ("sort([2, 1.5, 2.0], _), sort([1-9.5, 2-2], _), msort([2, 9.5], _)", 0),
    ] {
        let mut node = Node::start("q.\n", Options::side());
        assert_eq!(node.query(&format!("\\+ \\+ ({goal})")).0.len(), 1, "{goal}");
        let log = node.stderr();
        assert_eq!(log.matches(" is ordered before ").count(), count, "{goal}: {log}");
        assert_eq!(log.matches(warning).count(), count, "{goal}: {log}");
        assert_eq!(log.lines().any(synod_prolog::warns_of_order), count > 0, "{goal}: {log}");
    }
}

fn the_evaluator_warns_of_an_order_as_the_machine_does() {
    for goal in [
        "sort([7, 8.5, 2, 9.5, 3], _), 1.5 @< 1",
        "setof(P-I, member(I-P, [tea-2, cake-9.5]), _)",
        "2 @> 9.5",
        "sort([2, 1.5, 2.0], _), list_to_set([2, 9.5], _)",
    ] {
        let program = format!(":- use_module(library(synod)).\nq :- {goal}.\n");
        let [found, wanted] = [true, false].map(|evaluates| {
            let mut node = Node::start(&program, Options { evaluates, ..Options::side() });
            assert_eq!((node.query("q").0.len(), node.query("q").0.len()), (1, 1), "{goal}");
            assert!(!evaluates || node.fallbacks.is_empty(), "{goal}");
            node.stderr()
        });
        assert_eq!(found, wanted, "{goal}");
    }
}

fn codes_for_a_grammar_with_text_are_a_warning() {
    let program = "hi --> \"hi\".\np(A) :- atom_codes(A, Cs), phrase(hi, Cs).\n";
    let found = warnings(program);
    assert!(matches!(&*found, [(2, _, text)] if text.contains("matches no codes")), "{found:?}");
    for (before, cause) in [
        (":- use_module(library(swi)).", None),
        (":- use_module(library(dcg/basics)).", Some("library(dcg/basics)")),
        (":- set_prolog_flag(double_quotes, codes).", None),
    ] {
        assert_eq!(causes(&format!("{before}\n{program}")), cause.as_slice(), "{before}");
    }
}

fn generated_names_beside_facts_are_a_warning() {
    let rule = "id(Id) :- gensym(t, Id).\n";
    let found = warnings(&format!(":- use_module(library(synod)).\n:- replicated(t/1).\n{rule}"));
    assert!(
        matches!(&*found, [(3, _, text)] if text.starts_with("gensym/2 restarts its count")),
        "{found:?}"
    );
    assert_eq!(warnings(rule), []);
}

fn a_test_for_a_list_beside_events_is_a_warning() {
    let program = |head| format!(":- use_module(library(swi)).\n{head} :- is_list(L).\n");
    let found = warnings(&program("on(event(_, _, path(L)))"));
    assert!(
        matches!(&*found, [(2, _, text)] if text.starts_with("is_list/1 can take")),
        "{found:?}"
    );
    assert_eq!(warnings(&program("path(L)")), []);
}

fn where_a_string_is_told_from_a_list_there_is_a_warning() {
    for (clauses, expected) in [
        ("leaf(T) :- atomic(T).", "atomic/1 takes a string"),
        ("grade([c]).\nname(\"c\").", "this clause has \"c\" as a list"),
    ] {
        let found = warnings(&format!(":- use_module(library(swi)).\n{clauses}\n"));
        assert!(matches!(&*found, [(2, _, text)] if text.starts_with(expected)), "{found:?}");
        assert_eq!(warnings(clauses), []);
    }
}

fn handlers_in_a_file_that_is_loaded_are_warned_of() {
    for (directive, first, is_warned) in [
        ("[other]", "", true),
        ("use_module(other)", ":- module(other, [on/1]).", true),
        ("use_module(other)", ":- module(other, []).", false),
        ("include(other)", "", false),
    ] {
        let program = format!(":- use_module(library(synod)).\n:- {directive}.\n");
        let other = format!("{first}\non(event(_, _, a)).\non(event(_, _, b)).\n");
        let options = Options { files: vec![("other.pl", other.into())], ..Options::agent() };
        let mut node = Node::launch(&program, options);
        let FromEngine::Loaded { program: Loaded { warnings, .. } } = node.next_frame() else {
            panic!("not loaded")
        };
        let found = warnings.iter().map(|it| (it.line, it.text.contains("include(FILE)")));
        assert!(found.eq(is_warned.then_some((2, true))), "{directive} {first}: {warnings:?}");
    }
}
