//! Predicates that change while calls of them are under way.

use super::node::{Node, Options, error_of};
use super::oracle::{Random, seeds};
use super::support::{installed, skip};
use std::fmt::Write;
use std::process::Command;

crate::tests! {
    a_call_sees_the_clauses_of_its_time
    a_call_of_a_copy_sees_the_facts_of_its_time
    changes_during_calls_give_the_answers_of_swi_prolog
    rules_cut_and_are_read_as_they_were_written
    a_rule_with_goals_as_arguments_is_read_and_retracted_as_written
    an_interpreter_in_a_module_can_call_the_goals_that_it_reads
    any_term_comes_back_as_it_was_asserted
    errors_are_those_of_the_standard
    an_exported_predicate_is_the_same_in_all_modules
    a_module_reads_its_own_clauses_and_those_of_user
    a_file_that_is_loaded_later_meets_the_changed_predicate
    a_counter_takes_no_memory
    a_program_can_list_its_changed_predicates
    the_second_clause_of_a_line_is_listed_with_its_variables
    a_module_with_library_swi_can_list_its_predicates
    a_rule_with_a_lambda_is_retracted_as_written
}

/// Goals that change `p/3` while they run through it, and the values of `X` that they find.
const CHANGES: [(&str, &str); 5] = [
    ("p(k,X,f), X < 3, assertz(p(k,9,f))", "[1,2]"),
    ("p(k,X,f), ( X < 3 -> assertz(p(k,9,f)) ; true ), q(a)", "[1,2]"),
    ("p(k,X,_), X < 9, asserta(p(k,9,f))", "[1,2,3,4]"),
    ("p(k,X,_), retractall(p(k,_,_)), q(a)", "[1,2,3,4]"),
    ("retract(p(k,2,_)), p(k,X,_)", "[1,3,4]"),
];
const FACTS: &str = "p(k,1,f), p(k,2,f), p(k,3,b), p(k,4,b), p(j,5,b), q(a)";
/// Enough calls for a copy.
const WARM: &str = "warm :- between(1, 300, _), once(p(k,_,_)), q(a), fail.\nwarm.\n";

fn answer(node: &mut Node, goal: &str) -> String {
    let (answers, end) = node.query(goal);
    assert_eq!(answers.len(), 1, "{goal}: {answers:?} {end:?} {}", node.stderr());
    answers.concat()
}

fn a_call_sees_the_clauses_of_its_time() {
    let clauses = FACTS.replace("), ", ").\n");
    for library in ["", ":- use_module(library(synod)).", ":- use_module(library(swi))."] {
        let program = format!("{library}\n:- dynamic([p/3, q/1]).\n{clauses}.\n{WARM}");
        let mut node = Node::start(&program, Options::side());
        for before in ["true", "assertz(p(j,6,b))", "assertz(p(j,6,b)), warm"] {
            for (goal, found) in CHANGES {
                let goal = format!("{before}, findall(X, ( {goal} ), L)");
                assert_eq!(answer(&mut node, &goal), format!("L = {found}"), "{library} {goal}");
            }
        }
    }
}

fn a_call_of_a_copy_sees_the_facts_of_its_time() {
    let program = format!(":- use_module(library(synod)).\n:- replicated([p/3, q/1]).\n{WARM}");
    for (goal, found) in CHANGES {
        let mut node = Node::start(&program, Options { copy_after: 1, ..Options::side() });
        FACTS.split(", ").for_each(|fact| node.assert(fact));
        // The evaluator does not run a goal that names its module.
        let goal = format!("user:warm, findall(X, ( {goal} ), L)");
        assert_eq!(node.transact(&goal).0, [format!("L = {found}")], "{goal}");
    }
}

/// Returns a step of a goal, which shows what it finds.
fn step(random: &mut Random, keys: &[&str], n: usize) -> String {
    let (key, tag) = (random.pick(keys), random.pick(&["f", "f", "b", "_"]));
    let (value, x) = (random.below(100), format!("X{n}"));
    let tag_or_f = if tag == "_" { "f" } else { tag };
    match random.below(10) {
        0..3 => format!("p({key}, {x}, {tag}), show({x})"),
        3 => format!("clause(p({key}, {x}, {tag}), true), show({x})"),
        4 => format!("assertz(p({key}, {value}, {tag_or_f}))"),
        5 => format!("asserta(p({key}, {value}, {tag_or_f}))"),
        6 => format!("ignored(( retract(p({key}, {x}, {tag})), show({x}) ))"),
        7 => format!("retractall(p({key}, _, b))"),
        8 => "q(a)".to_owned(),
        _ => "warm".to_owned(),
    }
}

fn generated(seed: u64, keys: &[&str], goals: usize) -> String {
    let mut random = Random::new(seed);
    let mut text = "show(X) :- write(' '), write(X).
ignored(G) :- ( call(G) -> true ; true ).
warm :- between(1, 150, _), p(k, 100, _), fail.
warm.
run(N) :- retractall(p(_, _, _)), retractall(q(_)), assertz(q(a)), fill(N),
    ( goal(N), fail ; write(' /'), p(_, X, _), show(X), fail ; nl ).
:- discontiguous([fill/1, goal/1]).
"
    .to_owned();
    for n in 0..goals {
        let keys = [keys[0], random.pick(keys), random.pick(keys)];
        let fact =
            |x| format!("assertz(p({}, {x}, {}))", random.pick(&keys), random.pick(&["f", "b"]));
        let facts: Vec<String> = (0..7).map(fact).collect();
        let steps: Vec<String> = (0..4).map(|n| step(&mut random, &keys, n)).collect();
        writeln!(text, "fill({n}) :- {}.\ngoal({n}) :- {}.", facts.join(", "), steps.join(", "))
            .unwrap();
    }
    text
}

fn changes_during_calls_give_the_answers_of_swi_prolog() {
    if !installed("swipl") {
        return skip(
            "changes_during_calls_give_the_answers_of_swi_prolog",
            "`swipl` is not installed",
        );
    }
    const GOALS: usize = 25;
    let long = format!("g([{}])", ["1"; 40].join(","));
    let keys =
        ["k", "_", "1", "2.5", "g(_)", "g(1)", "\"ab\"", "\"ac\"", "1798349104000000001", &long];
    for seed in seeds() {
        let clauses = generated(seed, &keys, GOALS);
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("program.pl");
        let dynamic = ":- dynamic([p/3, q/1]).";
        std::fs::write(
            &path,
            format!(":- set_prolog_flag(double_quotes, chars).\n{dynamic}\n{clauses}"),
        )
        .unwrap();
        let all = format!("forall(between(0, {}, N), run(N))", GOALS - 1);
        let swi = Command::new("swipl").args(["-q", "-g", &all, "-t", "halt"]).arg(path).output();
        let wanted = String::from_utf8(swi.unwrap().stdout).unwrap();
        for head in [dynamic, ":- use_module(library(synod)).\n:- replicated([p/3, q/1])."] {
            let options = Options { copy_after: 1, evaluates: false, ..Options::side() };
            let mut node = Node::start(&format!("{head}\n{clauses}"), options);
            for n in 0..GOALS {
                node.query(&format!("run({n})"));
            }
            let found = node.printed();
            assert_eq!(found.lines().count(), GOALS, "SEED={seed}: {head}");
            assert_eq!(wanted.lines().count(), GOALS);
            for (n, (found, wanted)) in found.lines().zip(wanted.lines()).enumerate() {
                let goal = clauses.lines().filter(|line| line.contains(&format!("({n}) :-")));
                assert_eq!(found, wanted, "SEED={seed}: {head} {:?}", goal.collect::<Vec<_>>());
            }
        }
    }
}

fn rules_cut_and_are_read_as_they_were_written() {
    let program = "
:- use_module(library(lists)).
:- dynamic(sign/2).
sign(N, minus) :- N < 0, !.
sign(N, S) :- ( N =:= 0 -> !, S = zero ; fail ).
sign(N, S) :- ( N > 9, !, member(S, [large, huge]) ; S = small ).
signs(L) :- findall(S, ( member(N, [-1, 0, 1, 10]), sign(N, S) ), L).
";
    let mut node = Node::start(program, Options::side());
    let wanted = "L = [minus,zero,small,other,large,huge]";
    let added = "assertz(sign(_, other))";
    assert_eq!(answer(&mut node, &format!("{added}, signs(L)")), wanted);
    let copied = format!("{added}, forall(between(1, 100, _), signs(_)), signs(L)");
    assert_eq!(answer(&mut node, &copied), wanted);
    let read = format!("{added}, once(clause(sign(1, _), B))");
    assert_eq!(answer(&mut node, &read), "B = (1<0,!)");
    let taken = "retract(( sign(_, minus) :- _ < 0, ! )), sign(-1, S)";
    assert_eq!(answer(&mut node, taken), "S = small");
    let interprets =
        "assertz(n(1)), assertz(( m(X) :- clause(n(X), true) )), findall(Y, m(Y), L), X = 0";
    assert_eq!(answer(&mut node, interprets), "X = 0, L = [1]");
    let built =
        "G = maplist(assertz), call(G, [n(1), n(2)]), findall(X, call(clause(n(X)), true), L)";
    assert!(answer(&mut node, built).ends_with("L = [1,2]"));
}

fn a_rule_with_goals_as_arguments_is_read_and_retracted_as_written() {
    let bodies = [
        "once(true)",
        "once(y(1))",
        "catch(1 = 1, e, true)",
        "findall(a, ( y(2), 2 > 1 ), [a])",
        "forall(y(1), \\+ y(3))",
        "maplist(y, [1])",
        "assertz(y(2)), retract(y(2)), retractall(y(3))",
        "4/2 =:= 2, write(a)",
    ];
    for library in ["lists", "synod", "swi"] {
        for body in bodies {
            let program = format!(
                ":- use_module(library({library})).\n:- dynamic([p/0, y/1]).\np :- {body}.
same :- clause(p, B), B == ( {body} ), clause(p, ( {body} )), retract(( p :- {body} )), \\+ clause(p, _).
both :- same, assertz(( p :- {body} )), same.\n"
            );
            let mut node = Node::start(&program, Options::side());
            assert_eq!(answer(&mut node, "both"), "true", "{program}");
        }
    }
}

fn an_interpreter_in_a_module_can_call_the_goals_that_it_reads() {
    for library in ["lists", "synod"] {
        let module = format!(
            ":- module(runner, [run/1]).\n:- use_module(library({library})).
run(Head) :- clause(user:Head, Body), call(Body).\n"
        );
        let options = Options { files: vec![("runner.pl", module.into())], ..Options::side() };
        let program =
            ":- use_module(runner).\n:- dynamic(p/1).\np(L) :- findall(X, y(X), L).\ny(1).\n";
        assert_eq!(answer(&mut Node::start(program, options), "run(p(L))"), "L = [1]");
    }
}

fn any_term_comes_back_as_it_was_asserted() {
    let program = r#"
:- dynamic([t/1, id/2]).
id(1798349104000000001, loaded).
term(T) :- member(T, [f(X, X, _), "text", [a, Y|Y], '...', 'a b', [], {x}, -1, - 1, 0.1, 1.0e100, '$VAR'(1), rdiv(1, 3)]).
term(T) :- member(E, [1 rdiv 3, 2^64, 2^300]), T is E.
term(T) :- length(T, 5000).
term(T) :- length(Cs, 2000), maplist(=(x), Cs), atom_chars(T, Cs).
same(T) :- retractall(t(_)), assertz(t(T)), \+ \+ t(T), t(U), subsumes_term(T, U), subsumes_term(U, T),
    forall(between(1, 300, _), t(T)), retract(t(T)), \+ t(_).
"#;
    let mut node = Node::start(program, Options::side());
    assert_eq!(answer(&mut node, "findall(T, ( term(T), \\+ same(T) ), L)"), "L = []");
    assert_eq!(answer(&mut node, "id(1798349104000000001, X)"), "X = loaded");
}

fn errors_are_those_of_the_standard() {
    let mut node = Node::start(":- dynamic(d/1).\nd(1).\nfixed(1).\n", Options::side());
    for (goal, error) in [
        ("assertz(_)", "instantiation_error"),
        ("assertz(( 1 :- true ))", "type_error(callable,1)"),
        ("assertz(( d(2) :- 1 ))", "type_error(callable,1)"),
        ("assertz(fixed(2))", "permission_error(modify,static_procedure,fixed/1)"),
        ("asserta(atom(2))", "permission_error(modify,static_procedure,atom/1)"),
        ("X = f(X), assertz(d(X))", "representation_error(cyclic_term)"),
        ("retract(fixed(1))", "permission_error(modify,static_procedure,fixed/1)"),
        ("retract(( _ :- true ))", "instantiation_error"),
        ("clause(fixed(_), _)", "permission_error(access,private_procedure,fixed/1)"),
        ("assertz(d(2)), clause(d(_), 1)", "type_error(callable,1)"),
        ("assertz(d(2)), abolish(d/1), d(_)", "existence_error(procedure,d/1)"),
    ] {
        let (_, end) = node.query(goal);
        assert!(error_of(&end).contains(error), "{goal}: {end:?}");
    }
    let anew = "assertz(d(2)), abolish(d/1), assertz(d(3)), findall(X, d(X), L)";
    assert_eq!(answer(&mut node, anew), "L = [3]");
    let refused = "catch(assertz(( d(2) :- 1 )), _, true), findall(X, d(X), L)";
    assert_eq!(answer(&mut node, refused), "L = [1]");
}

fn an_exported_predicate_is_the_same_in_all_modules() {
    let module = ":- module(counter, [count/1, up/0, counts/1]).
:- dynamic(count/1).
count(0).
up :- retract(count(N)), M is N+1, assertz(count(M)).
counts(L) :- findall(N, count(N), L).
";
    let options = Options { files: vec![("counter.pl", module.into())], ..Options::side() };
    let mut node = Node::start(":- use_module(counter).\n", options);
    assert_eq!(answer(&mut node, "up, up, count(N)"), "N = 2");
    assert_eq!(answer(&mut node, "retract(count(0)), assertz(count(7)), up, counts(L)"), "L = [8]");
}

fn a_module_reads_its_own_clauses_and_those_of_user() {
    let module = ":- module(reader, [read_all/2]).
:- dynamic(own/1).
own(1).
read_all(Head, L) :- findall(Head, clause(Head, true), L).
";
    let options = Options { files: vec![("reader.pl", module.into())], ..Options::side() };
    let mut node = Node::start(":- use_module(reader).\n:- dynamic(d/1).\nd(1).\n", options);
    assert_eq!(answer(&mut node, "read_all(own(_), L)"), "L = [own(1)]");
    assert_eq!(answer(&mut node, "assertz(d(2)), read_all(d(_), L)"), "L = [d(1),d(2)]");
}

fn a_file_that_is_loaded_later_meets_the_changed_predicate() {
    let shared = ":- multifile(m/1).\n:- dynamic(m/1).\n";
    let files = vec![
        ("data.pl", b":- dynamic(d/1).\nd(1).\nd(2).\n".into()),
        ("more.pl", format!("{shared}m(3).\n").into()),
    ];
    let mut node = Node::start(&format!("{shared}m(1).\n"), Options { files, ..Options::side() });
    let [data, more] = ["data.pl", "more.pl"]
        .map(|name| format!("consult({:?})", node.folder().join(name)).replace('"', "'"));
    let again = format!("{data}, retract(d(1)), {data}, assertz(d(3)), findall(X, d(X), L)");
    assert_eq!(answer(&mut node, &again), "L = [1,2,3]");
    let further = format!("assertz(m(2)), {more}, retract(m(1)), findall(X, m(X), L)");
    assert_eq!(answer(&mut node, &further), "L = [2,3]");
}

fn a_counter_takes_no_memory() {
    let program = ":- use_module(library(synod)).
:- dynamic(count/1).
count(0).
on(event(_, _, up)) :- forall(between(1, 5000, _), ( retract(count(N)), M is N+1, assertz(count(M)) )).
on(event(_, _, show)) :- count(N), write(N).
";
    let mut node = Node::start(program, Options::agent());
    node.events(&["up"]);
    let before = node.resident();
    node.events(&["up", "up", "show"]);
    assert_eq!(node.printed(), "15000");
    // As clauses of the machine, these would take 30 MB.
    assert!(node.resident() < before + (5 << 20), "{before} {}", node.resident());
}

fn a_program_can_list_its_changed_predicates() {
    let program = ":- dynamic(p/1).\np(1).\nshow :- assertz(p(2)), listing(p/1).\n";
    let mut node = Node::start(program, Options::side());
    assert_eq!(answer(&mut node, "show, listing"), "true");
    let listed = ":- dynamic(p/1).\np(1).\np(2).\n\n";
    assert!(node.printed().starts_with(&listed.repeat(2)), "{}", node.printed());
    assert!(!node.printed().contains("store"), "{}", node.printed());
}

fn the_second_clause_of_a_line_is_listed_with_its_variables() {
    let program = ":- use_module(library(swi)).\np(X,X). p(X,Y) :- p(Y,X).\n";
    let mut node = Node::start(program, Options::side());
    node.query("listing(p/2)");
    assert_eq!(node.printed(), "p(X, X).\np(A, B) :-\n    p(B, A).\n\n");
}

fn a_module_with_library_swi_can_list_its_predicates() {
    let module =
        ":- module(shown, [show/0]).\n:- use_module(library(swi)).\n:- dynamic(p/1).\np(1).\nq(3).
show :- assertz(p(2)), listing(p/1), listing(q/1).\n";
    let options = Options { files: vec![("shown.pl", module.into())], ..Options::side() };
    let mut node = Node::start(":- use_module(shown).\n", options);
    assert_eq!(answer(&mut node, "show"), "true");
    assert_eq!(node.printed(), ":- dynamic p/1.\n\np(1).\np(2).\n\nq(3).\n\n");
}

fn a_rule_with_a_lambda_is_retracted_as_written() {
    let rule = "p(L) :- maplist([X, Y]>>(Y is X*2), [1, 2], L)";
    let program = format!(":- dynamic(p/1).\n{rule}.\ntake :- retract(( {rule} )), \\+ p(_).\n");
    assert_eq!(answer(&mut Node::start(&program, Options::side()), "p(L), take"), "L = [2,4]");
}
