//! A program keeps its predicates that have the names of imported ones, whatever the libraries come to export.

use super::node::{Node, Options, error_of};
use synod_prolog::frame::FromEngine;
use synod_prolog::frame::Loaded;

crate::tests! {
    a_program_keeps_each_name_however_it_has_it
    a_goal_can_assert_each_name
    a_handler_calls_what_was_consulted
    one_module_has_its_own_and_another_the_librarys
    no_order_of_directives_lets_a_library_win
    goals_that_libraries_expand_may_be_the_programs
    a_predicate_is_not_replaced_by_another_file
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

fn start(text: &str, files: &[(&'static str, &str)], evaluates: bool) -> Node {
    let files = files.iter().map(|(name, text)| (*name, text.as_bytes().to_vec())).collect();
    let text = format!(":- use_module(library(synod)).\n{text}");
    Node::start(&text, Options { evaluates, files, ..Options::side() })
}

/// Starts the program with the evaluator, and without it.
fn both(text: &str, files: &[(&'static str, &str)]) -> [Node; 2] {
    [true, false].map(|evaluates| start(text, files, evaluates))
}

fn no_order_of_directives_lets_a_library_win() {
    let files = [
        (
            "teams.pl",
            ":- module(teams, [member/2]). :- use_module(library(synod)). :- replicated(member/2).",
        ),
        ("lender.pl", ":- module(lender, [member/2]). member(1, _)."),
        ("plain.pl", ":- use_module(library(lists))."),
    ];
    let imports = [
        "use_module(library(lists))",
        "use_module(library(lists), [member/2])",
        "use_module(library(lists), [])",
        "use_module(plain)",
        "initialization(use_module(library(lists)))",
    ];
    let owns = ["member(a, b).", ":- dynamic(member/2).", ":- replicated(member/2)."];
    // Clauses with the name of a replicated predicate are refused in any module.
    let with_lender = [owns[0], owns[1]].map(|own| (own, "use_module(lender)"));
    let owns = owns.into_iter().chain([":- use_module(teams)."]);
    for (own, import) in owns.flat_map(|own| imports.map(|it| (own, it))).chain(with_lender) {
        let import = format!(":- {import}.");
        for (first, second) in [(own, &*import), (&import, own)] {
            let text = format!("{first}\nbetween.\n{second}\nenters(X) :- member(X, [1]).");
            let mut node = start(&text, &files, true);
            // A global variable sends the goal to the machine.
            for first in ["true", "bb_put(k, 1)"] {
                let goal = format!(
                    "{first}, \\+ enters(_), \\+ member(_, [1]), G = member(_, [1]), \\+ G"
                );
                let (answers, end) = node.query(&goal);
                assert_eq!(answers.len(), 1, "{text}, {first}: {end:?}");
            }
        }
    }
}

fn goals_that_libraries_expand_may_be_the_programs() {
    for (name, before, import) in [
        ("format", "", ""),
        ("phrase", "", ""),
        ("format", "a, ", ""),
        ("phrase", "a, ", ""),
        ("format", "", ":- use_module(library(swi))."),
        ("limit", "", ":- use_module(library(swi))."),
        ("in", "", ":- use_module(library(clpz))."),
    ] {
        let rules = format!(
            "{import}\n{name}({before}\"Emma\", [hardback]).\nword --> [1].\n\
             direct(X) :- {name}({before}\"Emma\", X).\n\
             closure(X) :- maplist({name}({before}\"Emma\"), [X]).\n\
             built(X) :- G =.. [{name}, {before}\"Emma\", X], G."
        );
        let module = format!(":- module(m, [direct/1, closure/1, built/1]).\n{rules}");
        let other = ":- module(other, [parsed/1]).\nword --> [1].\nparsed(X) :- phrase(word, X), format(\"\", []).";
        let files = [("m.pl", &*module), ("other.pl", other)];
        for text in [&*rules, ":- use_module(m)."] {
            for mut node in both(&format!("{text}\n:- use_module(other)."), &files) {
                let (answers, end) = node.query("direct(X), closure(X), built(X), parsed(L)");
                assert_eq!(answers, ["X = [hardback], L = [1]"], "{text} {rules}: {end:?}");
            }
        }
    }
    let text = "format(a, b, c). phrase(a, b, c). word --> [1]. p(L) :- phrase(word, L), format(\"~w\", [L]).";
    for mut node in both(text, &[]) {
        assert_eq!((node.query("p(L)").0, node.printed()), (vec!["L = [1]".into()], "[1]".into()));
    }
    for mut node in
        both(":- replicated([format/2, phrase/2]).\np(X, Y) :- format(a, X), phrase(a, Y).", &[])
    {
        node.assert("format(a, 1)");
        node.assert("phrase(a, 2)");
        assert_eq!(node.query("p(X, Y)").0, ["X = 1, Y = 2"]);
    }
}

fn a_predicate_is_not_replaced_by_another_file() {
    let launch = |text: &str, other: &str| {
        let files = vec![("other.pl", other.into())];
        let text = format!(":- use_module(library(synod)).\n{text}");
        Node::launch(&text, Options { files, ..Options::side() })
    };
    for (text, why) in [
        ("p(1).\nq.\n:- ensure_loaded(other).", "p/1 also has clauses in"),
        (":- ensure_loaded(other).\np(1).", "p/1 also has clauses in other.pl"),
        ("r(1).\nq.\n:- replicated(r/1).", "r/1 is replicated"),
    ] {
        let FromEngine::NotLoaded { problems, .. } = launch(text, "p(2).").next_frame() else {
            panic!("{text} was loaded")
        };
        assert!(problems.iter().any(|it| it.text.contains(why)), "{problems:?}");
    }
    let shared = ":- multifile(p/1).\np(1).\n:- ensure_loaded(other).";
    let mut node = launch(shared, ":- multifile(p/1).\np(2).");
    assert!(matches!(node.next_frame(), FromEngine::Loaded { .. }));
    assert_eq!(node.query("p(X)").0, ["X = 1", "X = 2"]);
}
