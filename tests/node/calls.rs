//! Tests of goals that another node's agent solves: they answer as goals do at home, whatever their answers are.

use crate::group::{Group, SPACE};
use crate::world::{Process, World, wait_for};
use serde_json::json;
use std::fmt::Write as _;

/// What the generated predicates are made of.
const PARTS: [&str; 16] = [
    "X = 1",
    "X = Y",
    "Y = f(X, Z)",
    "Z = [X,a|T]",
    "X = \"text\"",
    "Y = 'a b'",
    "member(X, [1,2,3])",
    "between(1, 3, Y)",
    "dif(X, Y)",
    "Z in 1..5",
    "X = [a,b]",
    "Y = 1.5",
    "Z = -7",
    "X = g(_, _)",
    "( X = 1 ; Y = 2 )",
    "atom_length(Y, Z)",
];
const PREDICATES: u64 = 150;

/// A pseudorandom number below `bound`, the same in each run.
fn random(state: &mut u64, bound: u64) -> u64 {
    // Knuth, The Art of Computer Programming 2, 3.3.4: MMIX's generator.
    *state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
    (*state >> 33) % bound
}

/// Predicates of up to three clauses, each with up to four of the parts.
fn program() -> String {
    let mut text = ":- use_module(library(clpz)).\n:- use_module(library(dif)).\n\
                    :- use_module(library(lists)).\n:- use_module(library(between)).\n"
        .to_owned();
    let mut state = 1;
    for n in 0..PREDICATES {
        for _ in 0..=random(&mut state, 3) {
            let parts = (0..=random(&mut state, 4))
                .map(|_| PARTS[random(&mut state, PARTS.len() as u64) as usize]);
            let body = parts.collect::<Vec<_>>().join(", ");
            writeln!(text, "p{n}(X, Y, Z) :- {body}.").unwrap();
        }
    }
    text
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_goal_answers_elsewhere_as_it_does_at_home() {
    let group = Group::of_three();
    let [alpha, beta] = [0, 1].map(|n| &group.places[n]);
    let library = beta.world.program("library.pl", &program());
    beta.node().post("/v1/run", &json!({"program": library, "space": SPACE}));
    // The constraints of answers are posted where they arrive.
    let reader = ":- use_module(library(synod)).\n:- use_module(library(clpz)).\n\
                  :- use_module(library(dif)).\n";
    let reader = alpha.world.program("reader.pl", reader);
    alpha.node().post("/v1/run", &json!({"program": reader, "space": SPACE}));
    wait_for("the library", || {
        alpha.world.run(["query", "--agent", "reader", "library::true"]).stdout == "true.\n"
    });
    let ask = |place: &crate::group::Place, agent: &str, goal: &str| {
        let ran = place.world.run(["query", "--agent", agent, goal]);
        // The goal in an error's text has its place.
        let error = ran.stderr.find("error(").map(|at| ran.stderr[at..].to_owned());
        (ran.code, ran.stdout, error.map(|text| text.split(',').next().unwrap().to_owned()))
    };
    let mut answered = 0;
    for n in 0..PREDICATES {
        let goal = match n % 5 {
            0 => format!("p{n}(X, X, Z)"),
            1 => format!("p{n}(X, Y, [A|B])"),
            2 => format!("p{n}(f(X), Y, X)"),
            _ => format!("p{n}(X, Y, Z)"),
        };
        let home = ask(beta, "library", &goal);
        let there = ask(alpha, "reader", &format!("library::{goal}"));
        if there.2.as_deref() == Some("error(representation_error(cyclic_term)") {
            // No term that contains itself can be sent.
            continue;
        }
        assert_eq!(there, home, "{goal}");
        answered += usize::from(home.0 == 0);
    }
    assert!(answered > 30, "only {answered} goals had answers");
}

const LARGE: &str = "
:- use_module(library(lists)).
:- use_module(library(between)).
numbers(N, Xs) :- findall(X, between(1, N, X), Xs).
count(N, X) :- between(1, N, X).
length_of(Xs, N) :- length(Xs, N).
text(N, Cs) :- findall(x, between(1, N, _), Cs).
wait(X) :- ( X = 1 ; repeat, fail ).
say(X) :- write(said(X)), nl.
";

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn answers_may_be_large_and_many_and_a_lost_node_is_named() {
    let mut group = Group::of_three();
    let library = group.places[1].world.program("library.pl", LARGE);
    let options = json!({"max_time_ms": 60_000});
    let run = json!({"program": library, "space": SPACE, "options": options});
    group.places[1].node().post("/v1/run", &run);
    let reader = group.places[0].world.program("reader.pl", ":- use_module(library(synod)).\n");
    let run = json!({"program": reader, "space": SPACE, "options": options});
    group.places[0].node().post("/v1/run", &run);
    let ask =
        |group: &Group, goal: &str| group.places[0].world.run(["query", "--agent", "reader", goal]);
    wait_for("the library", || ask(&group, "library::true").stdout == "true.\n");
    assert_eq!(
        ask(&group, "library::numbers(60000, Xs), length(Xs, N), Xs = []").stdout,
        "false.\n"
    );
    let goal = "numlist(1, 60000, Xs), library::length_of(Xs, N), Ys = Xs, Ys = [X|_], N =:= 60000, X =:= 1, fail";
    assert_eq!(ask(&group, goal).stdout, "false.\n");
    assert_eq!(ask(&group, "findall(X, library::count(20000, X), Xs), length(Xs, N), Xs = [A|_], A = 1, N =:= 20000, fail").stdout, "false.\n");
    let large = ask(&group, "remote(library, text(1100000, Cs), [timeout(60)]), fail");
    assert!(large.stderr.contains("resource_error(term_size)"), "{large:?}");
    // What a goal prints elsewhere is seen here.
    assert_eq!(ask(&group, "library::say(hello)").stdout, "said(hello)\ntrue.\n");
    // The node is killed after the first answer, and before the next.
    let goal = "remote(library, wait(X), [timeout(60)])";
    let mut command = group.places[0].world.command(["query", "--agent", "reader", goal]);
    command.stdin(std::process::Stdio::null());
    let mut query = Process::start(command, true);
    query.until("X = 1.");
    group.places[1].kill();
    let error = query.until("beta");
    assert!(error.contains("the connection with node beta broke"), "{error}");
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_called_goal_writes_only_for_the_answers_that_are_used() {
    let seats = ":- use_module(library(synod)).
:- replicated(taken/2).
book(Who, Free, Seat) :- between(1, 40, Seat), ( Seat > Free -> assertz(taken(Who, Seat)) ; true ).";
    let group = Group::of_three();
    let middle =
        ":- use_module(library(synod)).\nbook(Who, Free, Seat) :- seats::book(Who, Free, Seat).";
    for (n, name, program) in
        [(0, "seats", seats), (0, "near", ":- use_module(library(synod))."), (1, "middle", middle)]
    {
        assert_eq!(group.places[n].run(name, program).0, 200);
    }
    assert_eq!(group.places[2].run("far", ":- use_module(library(synod)).").0, 200);
    let mut who = 0;
    for (n, caller, callee) in [(0, "near", "seats"), (2, "far", "seats"), (2, "far", "middle")] {
        // The answers that write nothing, and the last one that is used.
        for (free, last) in [(0, 1), (0, 3), (0, 40), (5, 2), (5, 7), (20, 18), (20, 21)] {
            who += 1;
            let goal = format!("{callee}::book({who}, {free}, Seat), Seat >= {last}, !");
            assert_eq!(group.places[n].node().query(caller, &goal), [format!("Seat = {last}")]);
            let taken = group.places[0].world.run(["facts", &format!("taken({who}, _)")]).stdout;
            assert_eq!(taken.matches("taken(").count(), (free..last).count(), "{caller}: {goal}");
        }
    }
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn constraints_come_back_to_a_caller_without_their_libraries() {
    let world = World::new();
    let node = world.up(&[]);
    let server = ":- use_module(library(clpz)).\n\
                  d(X) :- dif(X, 1).\nw(X) :- when(nonvar(X), X > 1).\nz(X) :- X #> 1.\n";
    // Both load clpz within the call, which takes long on a busy machine.
    node.run_agent(&world.program("server.pl", server), "server", json!({"max_time_ms": 60_000}));
    let caller = ":- use_module(library(synod)).\n:- replicated(got/2).\nin(own, own).\n\
                  first(P, X) :- G =.. [P, X], remote(server, G, [timeout(60)]), member(X, [1, 2]), !.\n\
                  on(event(_, _, ask(P))) :- first(P, X), in(own, _), assertz(got(P, X)).\n";
    node.run_agent(&world.program("caller.pl", caller), "caller", json!({"max_time_ms": 60_000}));
    for name in ["d", "w", "z"] {
        let goal = format!("first({name}, X), in(own, own)");
        assert_eq!(world.run_ok(["query", "--agent", "caller", &goal]), "X = 2.\n", "{name}");
        node.broadcast(&format!("ask({name})"));
        let fact = format!("got({name},2).\n");
        wait_for("the handler", || world.run(["facts", &format!("got({name}, _)")]).stdout == fact);
    }
}
