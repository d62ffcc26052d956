//! A program keeps its predicates that have the names of Synod's, whatever the libraries come to export.

use super::node::{Node, Options, error_of};
use synod_prolog::frame::FromEngine;
use synod_prolog::frame::Loaded;

crate::tests! {
    a_program_keeps_each_name_however_it_has_it
    a_goal_can_assert_each_name
    a_handler_calls_what_was_consulted
    one_module_has_its_own_and_another_the_librarys
}

const IMPORTS: &str = ":- use_module(library(synod)).\n:- use_module(library(synod_test)).\n";

/// Returns the predicates that the libraries export, without operators.
fn exports() -> Vec<(String, usize)> {
    let goal = "member(_L, [synod, synod_test]), synod_host:host(exports(_L), _All), member(N/A, _All), N \\== (::)";
    let mut node = Node::start(IMPORTS, Options::side());
    let (answers, _) = node.query(&format!("findall(N/A, ({goal}), All)"));
    let list = answers[0].rsplit_once('[').unwrap().1.trim_end_matches(']');
    let all = list.split(',').map(|it| it.split_once('/').unwrap());
    let all: Vec<_> = all.map(|(name, arity)| (name.to_owned(), arity.parse().unwrap())).collect();
    assert!(all.contains(&("reply".into(), 1)) && all.contains(&("given".into(), 1)), "{all:?}");
    all
}

fn head(name: &str, arity: usize, argument: &str) -> String {
    match arity {
        0 => name.to_owned(),
        _ => format!("{name}({})", vec![argument; arity].join(",")),
    }
}

/// Starts an engine whose program loads without a word.
fn quiet(program: &str, options: Options) -> Node {
    let mut node = Node::launch(program, options);
    let frame = node.next_frame();
    let is_quiet = matches!(&frame, FromEngine::Loaded { program: Loaded { warnings, output, .. } } if warnings.is_empty() && output.is_empty());
    assert!(is_quiet, "{frame:?} of {program}");
    node
}

fn a_program_keeps_each_name_however_it_has_it() {
    let all = exports();
    let each = |text: &dyn Fn(&str, usize) -> String, between: &str| {
        all.iter().map(|(name, arity)| text(name, *arity)).collect::<Vec<_>>().join(between)
    };
    let names = each(&|name, arity| format!("{name}/{arity}"), ", ");
    let facts = each(&|name, arity| format!("{}.\n", head(name, arity, "own")), "");
    let rule = |name: &str, arity: usize| match arity.checked_sub(2) {
        Some(fewer) => format!("{} --> {{true}}, same.\n", head(name, fewer, "own")),
        None => format!("{}.\n", head(name, arity, "own")),
    };
    let grammar = each(&rule, "") + "same(own, own).\n";
    let asserts = each(&|name, arity| format!("assertz({})", head(name, arity, "own")), ", ");
    // One event for each, since the evaluator leaves a handler to the machine at the first goal that it lacks.
    let handler = |name: &str, arity| {
        let (own, other) = (head(name, arity, "own"), head(name, arity, "other"));
        // Without arguments there is no other goal.
        let other = if arity == 0 { "fail" } else { &other };
        format!(
            "on(event(_, _, {name}/{arity})) :- {own}, ( {other} -> assertz(wrong({other})) ; true ).\n"
        )
    };
    let uses = format!(":- replicated(wrong/1).\n{}", each(&handler, ""));
    let filled = format!("on(engine) :- true.\non(event(_, _, fill)) :- {asserts}.\n");
    let module = format!(":- module(mine, [{names}]).\n{IMPORTS}{facts}");
    let giver = format!(
        ":- module(giver, []).\n{}",
        each(&|name, arity| format!("user:{}.\n", head(name, arity, "own")), "")
    );
    let programs = [
        format!("{IMPORTS}{uses}{facts}"),
        format!("{facts}{IMPORTS}{uses}"),
        format!("{IMPORTS}{grammar}{uses}"),
        format!("{IMPORTS}:- dynamic([{names}]).\n{uses}{filled}"),
        format!("{IMPORTS}{uses}{filled}"),
        format!("{IMPORTS}:- replicated([{names}]).\n{uses}{filled}"),
        format!(":- use_module(mine).\n{IMPORTS}{uses}"),
        format!(":- use_module(mine, [{names}]).\n{IMPORTS}{uses}"),
        format!("{IMPORTS}{uses}:- use_module(plain).\n{IMPORTS}"),
        format!(":- use_module(giver).\n{IMPORTS}{uses}"),
        format!(":- module(main, []).\n{IMPORTS}:- dynamic([{names}]).\n{uses}{filled}"),
    ];
    let events: Vec<&str> = ["fill"].into_iter().chain(names.split(", ")).collect();
    for (n, program) in programs.iter().enumerate() {
        for evaluates in [true, false] {
            let files = vec![
                ("mine.pl", module.clone().into()),
                ("giver.pl", giver.clone().into()),
                ("plain.pl", facts.clone().into()),
            ];
            let mut node = quiet(program, Options { evaluates, files, ..Options::agent() });
            events.iter().for_each(|event| node.events(&[event]));
            let wrong = [node.failures(), node.facts("wrong", 1)].concat();
            assert!(wrong.is_empty(), "program {n}, evaluator {evaluates}: {wrong:?}");
        }
    }
}

fn a_goal_can_assert_each_name() {
    let mut node = quiet(IMPORTS, Options::side());
    for (name, arity) in exports() {
        let (own, any) = (head(&name, arity, "m:own"), head(&name, arity, "X"));
        let (answers, end) =
            node.query(&format!("retractall({any}), assertz({own}), retract({any}), \\+ {own}"));
        let wanted = if arity == 0 { "true" } else { "X = m:own" };
        assert_eq!(answers, [wanted], "{name}/{arity}: {end:?}");
    }
    let mut node = quiet(&format!("{IMPORTS}guard :- refuse(no)."), Options::side());
    assert!(error_of(&node.query("assertz(refuse(_)), guard").1).contains("permission_error"));
}

fn one_module_has_its_own_and_another_the_librarys() {
    let module = format!(
        ":- module(mine, [p/1, broadcast/1]).\n{IMPORTS}self(own).\nbroadcast(own).\np(X) :- self(X)."
    );
    let program = format!("{IMPORTS}:- use_module(mine, [p/1]).");
    let files = vec![("mine.pl", module.into())];
    let mut node = quiet(&program, Options { files, ..Options::side() });
    assert_eq!(node.query("p(X), self(Y), broadcast(other)").0, ["X = own, Y = anna"]);
}

fn a_handler_calls_what_was_consulted() {
    let program = format!(
        "{IMPORTS}on(event(_, _, load)) :- consult(late), \\+ reply(_).\non(event(_, _, ask)) :- broadcast(other)."
    );
    let files = vec![("late.pl", ":- dynamic(reply/1).\nbroadcast(own).".into())];
    let mut node = quiet(&program, Options { files, ..Options::agent() });
    node.events(&["load"]);
    node.events(&["ask"]);
    assert_eq!(node.failures(), ["failed"]);
    assert_eq!(node.printed(), "");
}
