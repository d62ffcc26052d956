//! Control constructs that Scryer lacks or takes wrongly, and conditional compilation. The answers are SWI-Prolog's.

use super::loading::warnings;
use super::node::{Node, Options};
use synod_prolog::frame::FromEngine;

crate::tests! {
    control_constructs_answer_as_in_other_systems
    a_cut_in_a_condition_is_local_in_what_is_built_at_run_time
    a_soft_cut_leaves_no_choice_point_of_its_own
    a_query_calls_the_arguments_of_meta_predicates_in_the_programs_module
    not_may_be_an_operator
    retractall_makes_a_predicate
    a_directive_between_clauses_loses_none
    a_directive_calls_what_is_imported
    a_directive_that_changes_the_clauses_below_it_is_a_warning
    conditions_choose_the_clauses_that_are_loaded
    conditions_that_cannot_be_decided_are_refused_at_their_place
}

const FACTS: &str = "n(1).\nn(2).\nn(3).\nodd(1).\nodd(3).\ninc(A, B) :- B is A+1.\n";

/// Goals, and the values of X in their answers.
const GOALS: [(&str, &str); 20] = [
    ("( n(X), !, X > 1 -> true ; X = 0 )", "[0]"),
    ("n(X), ( n(Y), ! -> Y > 0 ; fail )", "[1,2,3]"),
    ("n(X), ( n(_), ! -> true )", "[1,2,3]"),
    ("n(X), \\+ ( n(Y), !, Y > 1 )", "[1,2,3]"),
    ("( n(X) *-> true ; X = 0 )", "[1,2,3]"),
    ("( n(4) *-> X = 4 ; X = 0 )", "[0]"),
    ("( n(X) *-> X > 5 ; X = 0 )", "[]"),
    ("( n(X), X < 2 *-> true ; X = 0 )", "[1]"),
    ("( n(X) *-> X > 1 )", "[2,3]"),
    ("( n(X), ! *-> true ; X = 0 ) ; X = 9", "[1,9]"),
    ("( n(X) *-> ! ; X = 0 ) ; X = 9", "[1]"),
    ("( n(4) *-> X = 4 ; odd(X) *-> true ; X = 0 )", "[1,3]"),
    ("n(Y), ( odd(Z), Z > Y *-> X = Z ; X = 0 )", "[3,3,0]"),
    ("( n(Y), ( odd(Z), Z < Y *-> true ; Z = 0 ), Y < 3 *-> X = Y-Z ; X = no )", "[1-0,2-1]"),
    ("n(X), not(odd(X))", "[2]"),
    ("G = inc(1), call(call, G, X)", "[2]"),
    ("foldl(call, [inc, inc], 1, X)", "[3]"),
    ("maplist(call, [n(X), odd(X)])", "[1,3]"),
    ("maplist(maplist(call), [[n(X)], [odd(X)]])", "[1,3]"),
    ("G = M:append([], 1, X), M = lists, call(G)", "[1]"),
];

fn control_constructs_answer_as_in_other_systems() {
    let clause = |(n, (goal, _)): (usize, &(&str, &str))| {
        format!("g{n}(X) :- {goal}.\nall{n}(L) :- findall(X, ( {goal} ), L).\n")
    };
    let clauses: String = GOALS.iter().enumerate().map(clause).collect();
    for head in ["", ":- use_module(library(synod)).\n", ":- module(m, []).\n"] {
        let program = format!("{head}{FACTS}{clauses}");
        assert_eq!(warnings(&program), []);
        let mut node = Node::start(&program, Options::side());
        for (n, (goal, values)) in GOALS.iter().enumerate() {
            for all in [format!("findall(X, g{n}(X), L)"), format!("all{n}(L)")] {
                assert_eq!(node.query(&all).0, [format!("L = {values}")], "{head}{all}: {goal}");
            }
            let typed = format!("findall(X, ( {goal} ), L)");
            assert_eq!(node.query(&typed).0, [format!("L = {values}")], "{head}{typed}");
        }
    }
}

fn a_cut_in_a_condition_is_local_in_what_is_built_at_run_time() {
    let goals = &GOALS[..4];
    let data = |(n, (goal, _)): (usize, &(&str, &str))| format!("goal({n}, X, ( {goal} )).\n");
    let data: String = goals.iter().enumerate().map(data).collect();
    let rules = "
:- dynamic(rule/2).
called(N, L) :- goal(N, X, G), findall(X, G, L).
asserted(N, L) :- goal(N, X, G), assertz(( rule(N, X) :- G )), clause(rule(N, _), G), findall(Y, rule(N, Y), L).
";
    for head in ["", ":- use_module(library(synod)).\n"] {
        let mut node = Node::start(&format!("{head}{FACTS}{data}{rules}"), Options::side());
        for (n, (goal, values)) in goals.iter().enumerate() {
            for how in ["called", "asserted"] {
                let answers = node.query(&format!("{how}({n}, L)")).0;
                assert_eq!(answers, [format!("L = {values}")], "{head}{how}: {goal}");
            }
        }
    }
}

fn a_soft_cut_leaves_no_choice_point_of_its_own() {
    let program = "
p(X) :- ( X = 1 *-> true ; X = 2 ).
is_det(Goal) :- call_cleanup(Goal, Done = true), Done == true.
:- initialization(( true *-> write(yes) ; write(no) )).
";
    let mut node = Node::start(program, Options::side());
    assert_eq!(node.query("is_det(p(X))").0, ["X = 1"]);
    assert_eq!(node.query("X = (*->), Y = '*->'(a, b)").0, ["X = *->, Y = *->(a,b)"]);
}

fn a_query_calls_the_arguments_of_meta_predicates_in_the_programs_module() {
    let used =
        ":- module(used, [twice/1]).\n:- meta_predicate(twice(0)).\ntwice(G) :- G, G.\nn(used).\n";
    let mut options = Options::side();
    options.files.push(("used.pl", used.into()));
    let mut node = Node::start(":- module(m, []).\n:- use_module(used).\nn(2).\nn(1).\n", options);
    for goal in ["twice(n(X))", "twice(twice(( n(X), X > 0 )))", "n(X), twice(sort([X], [_]))"] {
        assert_eq!(node.query(&format!("findall(X, ( {goal} ), L)")).0, ["L = [2,1]"], "{goal}");
    }
}

fn not_may_be_an_operator() {
    for more in ["", "q :- writeln(q).\n"] {
        let program = format!(":- op(900, fy, not).\n{FACTS}p(X) :- n(X), not odd(X).\n{more}");
        assert_eq!(Node::start(&program, Options::side()).query("p(X), !").0, ["X = 2"], "{more}");
    }
}

fn retractall_makes_a_predicate() {
    let program = "first(X) :- retractall(seen(_)), \\+ seen(X), assertz(seen(X)), seen(X).\n";
    assert_eq!(Node::start(program, Options::side()).query("first(1)").0, ["true"]);
}

fn a_directive_between_clauses_loses_none() {
    let clauses =
        "p(1).\n:- initialization(true).\np(2).\n:- dynamic(q/1).\np(3).\nuser:q(1).\np(4).\n";
    for head in ["", ":- use_module(library(synod)).\n:- agent(autoload(false)).\n"] {
        let program = format!("{head}{clauses}");
        assert_eq!(warnings(&program), []);
        // What flushes runs in the machine.
        let all = Node::start(&program, Options::side()).query("flush_output, findall(X, p(X), L)");
        assert_eq!(all.0, ["L = [1,2,3,4]"], "{head}");
    }
}

fn a_directive_calls_what_is_imported() {
    let goals =
        ":- nb_setval(k, 1).\n:- forall(between(1, 2, X), writeln(X)).\nk(X) :- nb_getval(k, X).\n";
    for head in ["", ":- module(m, []).\n", ":- use_module(library(swi)).\n"] {
        let mut node = Node::start(&format!("{head}{goals}"), Options::side());
        assert_eq!(node.query("k(X)").0, ["X = 1"], "{head}");
    }
}

fn a_directive_that_changes_the_clauses_below_it_is_a_warning() {
    let found = warnings(":- dynamic(h/1).\n:- retractall(h(_)).\nh(2).\nh(3).\n");
    let [(2, 1, text)] = found.as_slice() else { panic!("{found:?}") };
    assert!(text.contains("is loaded, including the clauses of h/1 below it"), "{text}");
    assert_eq!(warnings(":- dynamic(h/1).\nh(2).\n:- retractall(h(_)).\n"), []);
}

fn conditions_choose_the_clauses_that_are_loaded() {
    let program = "
:- use_module(used).
p(1).
:- if(current_prolog_flag(dialect, sicstus)).
p(X) :- X = _{é: 1}.
:- if(true).
p(no).
:- else.
p(no).
:- endif.
:- elif((current_predicate(p/1), exists_source(library(lists)), \\+ exists_source(library(none)))).
p(2).
:- if(\\+ current_predicate(append/3)).
p(no).
:- endif.
:- elif(true).
p(no).
:- else.
p(no).
:- endif.
p(X) :- q(X).
";
    let used = ":- module(used, [q/1]).\n:- if(fail).\nq(no).\n:- else.\nq(3).\n:- endif.\n";
    let mut options = Options::side();
    options.files.push(("used.pl", used.into()));
    assert_eq!(Node::start(program, options).query("findall(X, p(X), L)").0, ["L = [1,2,3]"]);
}

fn conditions_that_cannot_be_decided_are_refused_at_their_place() {
    for (program, line, text) in [
        ("a.\n:- if(true).\nb.\n", 2, "no matching `:- endif.`"),
        ("a.\n:- if(fail).\nb.\n", 2, "no matching `:- endif.`"),
        ("a.\n\n:- else.\n", 3, "no matching `:- if(Goal).`"),
        ("a.\n:- if(a).\n:- endif.\n", 2, "cannot call a/0"),
        ("a.\n:- if(catch(a, _, fail)).\n:- endif.\n", 2, "cannot call a/0"),
        (":- if(_ > 1).\n:- endif.\n", 1, "instantiation_error"),
    ] {
        let mut node = Node::launch(program, Options::side());
        let FromEngine::NotLoaded { problems, .. } = node.next_frame() else { panic!("{program}") };
        let [problem] = problems.as_slice() else { panic!("{problems:?}") };
        assert!(problem.line == line && problem.text.contains(text), "{problem:?}");
    }
}
