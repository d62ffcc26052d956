//! Replicated predicates that change while calls of them are under way.

use super::node::{Node, Options};
use super::oracle::{Random, seeds};
use super::support::{installed, skip};
use std::fmt::Write;
use std::process::Command;

crate::tests! {
    a_call_of_a_copy_sees_the_facts_of_its_time
    changes_during_calls_give_the_answers_of_swi_prolog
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
        let head = ":- use_module(library(synod)).\n:- replicated([p/3, q/1]).";
        let options = Options { copy_after: 1, evaluates: false, ..Options::side() };
        let mut node = Node::start(&format!("{head}\n{clauses}"), options);
        for n in 0..GOALS {
            node.query(&format!("run({n})"));
        }
        let found = node.printed();
        assert_eq!(found.lines().count(), GOALS, "SEED={seed}");
        assert_eq!(wanted.lines().count(), GOALS);
        for (n, (found, wanted)) in found.lines().zip(wanted.lines()).enumerate() {
            let goal = clauses.lines().filter(|line| line.contains(&format!("({n}) :-")));
            assert_eq!(found, wanted, "SEED={seed}: {:?}", goal.collect::<Vec<_>>());
        }
    }
}
