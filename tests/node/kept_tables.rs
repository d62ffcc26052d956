//! Tests of the tables that stay between goals, among the features of a node.

use crate::support::has_swi;
use crate::world::{Process, World, wait_for};

const RULES: &str = "
:- use_module(library(synod)).
:- replicated([person/2+subject(1), inside/2, seat/1]).
:- table known/1, within/2, taken/1, who/1, version/1.
known(Name) :- person(_, Name).
within(A, B) :- inside(A, B).
within(A, C) :- within(A, B), inside(B, C).
taken(N) :- findall(x, seat(_), Seats), length(Seats, N).
who(Caller) :- caller(Caller).
";

fn tables_follow_the_features_of_a_node(engine: &str) {
    let world = World::new();
    let node = world.up(&[]);
    let deploy = |version: u32| {
        let text = format!("{RULES}version({version}).\n:- agent(engine({engine})).\n");
        world.run_ok(["deploy", &world.program("rules.pl", &text)]);
        node.wait_query("rules", &format!("version({version})"));
    };
    let transact = |goal: &str| world.run_ok(["transact", "--agent", "rules", goal]);
    deploy(1);
    assert_eq!(node.query("rules", "version(V)"), ["V = 1"]);
    deploy(2);
    assert_eq!(node.query("rules", "version(V)"), ["V = 2"]);

    transact("assertz(person(erika, em)), assertz(person(max, mm)), assertz(inside(a, b))");
    for _ in 0..2 {
        assert_eq!(node.query("rules", "known(N)"), ["N = em", "N = mm"]);
    }
    world.run_ok(["forget", "person(erika)"]);
    assert_eq!(node.query("rules", "known(N)"), ["N = mm"]);

    // The live goal reads no fact itself, since it finds the table of the query.
    assert_eq!(node.query("rules", "within(a, G)"), ["G = b"]);
    let live = world.command(["query", "--agent", "rules", "--live", "within(a, G)"]);
    let mut live = Process::start(live, true);
    assert_eq!(live.line(), "G = b.");
    transact("assertz(inside(b, c))");
    assert_eq!(live.line(), "+ G = c.");

    // Each transaction takes the next seat, so none may commit what it has counted before another one's commit.
    std::thread::scope(|scope| {
        for _ in 0..6 {
            scope.spawn(|| transact("taken(N), assertz(seat(N))"));
        }
    });
    wait_for("all seats", || node.query("rules", "taken(N)") == ["N = 6"]);
    assert_eq!(node.query("rules", "findall(N, seat(N), [0,1,2,3,4,5]), N = n"), ["N = n"]);

    let asker = world.program("asker.pl", ":- use_module(library(synod)).\n");
    node.run_agent(&asker, "asker", serde_json::json!({}));
    assert_eq!(node.query("rules", "who(W)"), ["W = local"]);
    assert_eq!(node.query("asker", "rules::who(W)"), node.query("asker", "rules::caller(W)"));
}

#[test]
fn tables_follow_deployments_erasure_live_goals_conflicts_and_callers() {
    tables_follow_the_features_of_a_node("scryer");
}

#[test]
fn tables_on_swi_follow_the_same() {
    if has_swi("tables_on_swi_follow_the_same") {
        tables_follow_the_features_of_a_node("swi");
    }
}
