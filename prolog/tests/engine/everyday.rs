//! What everyday handlers call runs without the machine, and does what it does there.
//!
//! `SEEDS=N` sets the number of generated programs, and `SEED` the first one. A failure names its seed.

mod generator;

use super::node::{Node, Options, encoded, term};
use super::oracle::{Random, seeds};
use generator::{Generator, HELPERS, IMPORTS, LIBRARY_HELPERS};
use std::fmt::Write;
use synod_core::command::Command;
use synod_core::level::Level;
use synod_prolog::frame::Loaded;
use synod_prolog::frame::{
    Effect, End, FromEngine, GoalContext, GoalKind, GoalText, Member, ToEngine,
};
use synod_term::Term;

crate::tests! {
    generated_handlers_and_transactions_do_what_the_machine_does
    generated_calls_of_libraries_and_grammar_rules_do_what_the_machine_does
    generated_clauses_of_a_module_do_what_the_machine_does
    the_examples_need_no_machine
    each_use_of_the_machine_is_reported_with_its_reason
}

/// Generated clauses of one program.
const CLAUSES: usize = 100;

const SYNOD: &str = ":- use_module(library(synod)).\n";
/// Those that a program does not get by itself, or that have operators.
const LIBRARIES: &str = ":- use_module(library(dcgs)). :- use_module(library(lambda)). :- use_module(library(queues)).\n";

const HEAD: &str = "
:- replicated([f/1, g/2+ordered(1), out/1]).
on(event(_, _, N)) :-
    reset,
    catch(findall(v(X, Y, Z), r(N, X, Y, Z), All), Ball, All = threw(Ball)),
    assertz(out(All)).
first(N) :- reset, r(N, X, Y, Z), assertz(out(v(X, Y, Z))).
reset :-
    retractall(out(_)), retractall(f(_)), retractall(g(_, _)),
    assertz(f(1)), assertz(f(\"ab\")), assertz(g(2, bb)), assertz(g(1, aa)), assertz(g(7, _)).
";

/// Starts an engine, in a space that takes schedules and has the program's ordered keys.
fn start(program: &str, options: Options) -> Node {
    let mut node = Node::launch(program, options);
    let declared = match node.next_frame() {
        FromEngine::Loaded { program: Loaded { declared, .. } } => declared,
        other => panic!("not loaded: {other:?}"),
    };
    node.state.apply(0, &Command::Raise { level: Level::SECOND, last_id: 0 }.encode());
    for predicate in declared.iter().filter(|it| !it.keys.is_empty()) {
        node.claim(&predicate.name, predicate.arity, &predicate.keys);
    }
    node
}

/// Returns a text without the addresses by which the machine writes variables.
fn without_addresses(text: &str) -> String {
    let parts = text.split('_').map(|it| it.trim_start_matches(|c: char| c.is_ascii_digit()));
    parts.collect::<Vec<_>>().join("_")
}

/// Returns what a node has seen of its engine since the last call.
fn outcome(node: &mut Node) -> String {
    let mut text = format!("{:?} {:?}", node.printed(), node.failures());
    write!(text, " {:?}", std::mem::take(&mut node.reports)).unwrap();
    for (name, arity) in [("out", 1), ("f", 1), ("g", 2)] {
        write!(text, " {:?}", node.facts(name, arity)).unwrap();
    }
    let effects = node.proposals.drain(..).flat_map(|(_, effects)| effects);
    let effects: Vec<_> = effects.filter(|it| !matches!(it, Effect::Output { .. })).collect();
    without_addresses(&format!("{text} {effects:?}"))
}

/// Returns the bodies of generated clauses, and these as the clauses of r/4.
fn generated(mut generator: Generator) -> (Vec<String>, String) {
    let bodies: Vec<_> = (0..CLAUSES).map(|_| generator.body()).collect();
    let clauses = bodies.iter().enumerate().map(|(n, it)| format!("r({n}, X, Y, Z) :- {it}.\n"));
    let clauses = clauses.collect();
    (bodies, clauses)
}

fn generated_handlers_and_transactions_do_what_the_machine_does() {
    for seed in seeds() {
        let imports = IMPORTS[seed as usize % IMPORTS.len()];
        let (bodies, clauses) = generated(Generator::new(seed, !imports.is_empty()));
        compare(seed, &format!("{SYNOD}{imports}{HEAD}{HELPERS}{clauses}"), &[], &bodies);
    }
}

fn generated_calls_of_libraries_and_grammar_rules_do_what_the_machine_does() {
    for seed in seeds() {
        let imports = IMPORTS[seed as usize % 2];
        let (bodies, clauses) = generated(Generator::of_libraries(seed));
        let text = format!("{SYNOD}{LIBRARIES}{imports}{HEAD}{HELPERS}{LIBRARY_HELPERS}{clauses}");
        compare(seed, &text, &[], &bodies);
    }
}

/// The program's own file gives the names of the module's helpers other meanings.
fn generated_clauses_of_a_module_do_what_the_machine_does() {
    for seed in seeds() {
        let generator =
            if seed % 2 == 0 { Generator::new(seed, false) } else { Generator::of_libraries(seed) };
        let (bodies, clauses) = generated(generator);
        let module = format!(
            ":- module(rules, [r/4]).\n{SYNOD}{LIBRARIES}:- replicated([f/1, g/2+ordered(1)]).\n\
             {HELPERS}{LIBRARY_HELPERS}{clauses}"
        );
        let text = format!(
            "{SYNOD}:- use_module(rules).\n{HEAD}\nadd(_, _, main). large(_). price(main, 0). \
             counted(_, _, t). digits(main) --> []. peek(main) --> []."
        );
        compare(seed, &text, &[("rules.pl", module.into_bytes())], &bodies);
    }
}

/// Runs each clause of r/4 in a handler and in a transaction, with the evaluator and without it.
fn compare(seed: u64, text: &str, files: &[(&'static str, Vec<u8>)], bodies: &[String]) {
    for options in [Options::agent, Options::side] {
        let is_agent = options().role == Options::agent().role;
        let mut nodes = [true, false].map(|evaluates| {
            start(text, Options { evaluates, files: files.to_vec(), ..options() })
        });
        for (n, body) in bodies.iter().enumerate() {
            let fallbacks = nodes[0].fallbacks.len();
            let [found, wanted] = nodes.each_mut().map(|node| {
                let (before, mut end) = (node.state.index(), None);
                if is_agent {
                    node.events(&[&n.to_string()]);
                } else {
                    // The second request is for the time.
                    node.replies.push_back(Ok(Term::integer(before)));
                    end = Some(node.transact(&format!("first({n})")));
                }
                (outcome(node), end, node.changes_since(before).sequence)
            });
            assert_eq!((found.0, found.1), (wanted.0, wanted.1), "SEED={seed}: {body}");
            // These also have the events and what was planned.
            let is_evaluated = nodes[0].fallbacks.len() == fallbacks;
            assert!(!is_evaluated || found.2 == wanted.2, "SEED={seed}: {body}");
        }
        let left: Vec<_> = nodes[0].fallbacks.iter().filter(|it| *it != "an error").collect();
        assert!(left.len() < CLAUSES / 2, "SEED={seed}: {left:?}");
    }
}

const WALLET: &str = "
:- use_module(library(synod)).
:- replicated(receipt/2).
pay(Id, Cents, Note) :-
    catch(Fee is round(Cents * 0.029), _, refuse(amount)), Net is Cents - Fee,
    number_codes(Net, Codes), atom_codes(Text, Codes), atom_concat('balance ', Text, Note),
    retractall(receipt(Id, _)), assertz(receipt(Id, Note)).";

macro_rules! example {
    ($path:literal) => {
        include_str!(concat!("../../../", $path))
    };
}

/// A program, its facts, events for it, and transactions, each between bars.
const EXAMPLES: [[&str; 4]; 9] = [
    [WALLET, "", "", "pay(1, 1000, Note)"],
    [
        example!("runtime/commands/bench/src/payments.pl"),
        "fee(bank, 0.01)",
        "pay(1, 1000) | pay(1, much)",
        "",
    ],
    [
        example!("examples/bank.pl"),
        "account(ann, 50) | account(\"bob\", 0)",
        "open(eve) | deposit(ann, 5)",
        "transfer(ann, \"bob\", 30) | total(50)",
    ],
    [example!("examples/counter.pl"), "", "visit(\"home\")", "increment(\"home\", 1)"],
    [example!("examples/hello.pl"), "", "hello(\"Ada\")", ""],
    [
        example!("examples/devices.pl"),
        "reading(pump, 1, 20) | latest(pump, 1, 20) | heard(pump, -1000)",
        "reading(fan, 2, 41.5) | reading(fan, late, 1) | inspect",
        "mean(pump, 0, 9, 20.0) | last_ten(pump, [_]) | top_ten([_])",
    ],
    [
        example!("examples/orders.pl"),
        "shop(\"http://127.0.0.1\", 900) | item(tea, 450, 10)",
        "order(1, tea, 2) | order(1, tea, 2) | order(2, ink, 1)",
        "",
    ],
    [
        example!("examples/webhooks.pl"),
        "",
        "",
        "stripe('payment_intent.succeeded', data(object([id=\"pi_1\", amount=450]))) | pushed(repository(\"a\"), \"9f\")",
    ],
    [example!("examples/words.pl"), "", "", "count_text(\"a rose is a rose\", [_, _, _])"],
];

fn the_examples_need_no_machine() {
    for [program, facts, events, goals] in EXAMPLES {
        let parts = |text: &'static str| text.split(" | ").filter(|it| !it.is_empty());
        let with_facts = |options: Options| {
            let facts = parts(facts).map(term).collect();
            start(program, Options { facts, ..options })
        };
        if !events.is_empty() {
            let mut node = with_facts(Options::agent());
            node.events(&parts(events).collect::<Vec<_>>());
            assert_eq!((node.failures(), node.fallbacks), (vec![], vec![]), "{events}");
        }
        if !goals.is_empty() {
            let mut node = with_facts(Options::side());
            for goal in parts(goals) {
                assert_eq!(node.transact(goal).1, End::Done, "{goal}");
                assert_eq!(node.fallbacks, [""; 0], "{goal}");
            }
        }
    }
}

fn each_use_of_the_machine_is_reported_with_its_reason() {
    let text = "
        :- use_module(library(synod)).
        :- replicated(f/1).
        :- dynamic(local/1).
        on(event(_, _, Goal)) :- assertz(f(Goal)), write(Goal), Goal.
        plain.
        operator :- maplist(is_operator, [mod]).
        is_operator(Name) :- current_op(_, _, Name).
        stored :- \\+ local(_).
        error :- atom_length(_, _).
        refusal :- refuse(no).";
    let mut node = start(text, Options::agent());
    let events =
        ["plain", "operator", "plain", "refusal", "stored", "plain", "error", "plain", "fail"];
    node.events(&events);
    assert_eq!(node.fallbacks, ["current_op/3", "local/1", "an error", "a failed handler"]);
    assert_eq!(node.printed(), events.concat());
    assert_eq!(node.facts("f", 1).len(), 6);
    assert_eq!(node.proposals.len(), 1, "they are one transaction");

    let mut node = start(text, Options::side());
    let refused = node.transact("assertz(f(1)), refusal").1;
    assert!(matches!(&refused, End::Error { text, .. } if text == "refused(no)"), "{refused:?}");
    assert_eq!(node.facts("f", 1), [""; 0]);
    assert_eq!(node.query("member(X, [1,2]), write(X)").0, ["X = 1", "X = 2"]);
    assert_eq!(node.printed(), "12");
    assert_eq!(node.answers("operator", GoalKind::Terms).0.len(), 1);
    // The node asks this for a toplevel, whatever the program does.
    let goal = GoalText::Term { term: encoded("synod_names:visible_predicates(_)") };
    let context = GoalContext::at(0);
    node.send(&ToEngine::alone(Member { id: 99, goal, kind: GoalKind::Call, chunk: 1, context }));
    assert!(matches!(node.next_frame(), FromEngine::Answers { answers, .. } if answers.len() == 1));
    assert_eq!(node.fallbacks, ["output between answers", "current_op/3"]);

    let expanded = format!("{text}\ngoal_expansion(nothing, true).");
    let mut node = start(&expanded, Options::agent());
    node.events(&["plain", "plain"]);
    assert_eq!(node.fallbacks, ["term or goal expansion"; 2]);
}
