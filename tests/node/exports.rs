//! Tests of what agents and nodes may call elsewhere.

use crate::group::{Group, SPACE};
use crate::world::World;
use crate::world::wait_for;
use serde_json::json;

const LIBRARY: &str = "
:- use_module(library(synod)).
:- exported(book/2).
% The books of the library.
book(X, Y) :- between(1, 100, Y), X = Y.
secret(1).
";

const READER: &str = "
:- use_module(library(synod)).
:- use_module(remote(library), [book/2]).
:- replicated(taken/2).
on(event(_, _, look)) :-
    findall(X, book(X, _), Xs), length(Xs, N), assertz(taken(books, N)),
    catch(library::secret(_), error(Error, _), true), assertz(taken(secret, Error)).
";

#[test]
fn members_and_agents_call_what_is_exported() {
    let group = Group::of_three();
    let [own, other] = [0, 1].map(|n| &group.places[n]);
    let run = |place: &crate::group::Place, name: &str, program: &str| {
        let program = place.world.program(&format!("{name}.pl"), program);
        let run = json!({"program": program, "name": name, "space": SPACE});
        place.node().post("/v1/run", &run);
    };
    run(own, "library", LIBRARY);
    run(other, "reader", READER);
    run(own, "neighbour", &READER.replace("taken/2", "near/2").replace("taken(", "near("));
    let ask = |place: &crate::group::Place, goal: &str| {
        place.world.run(["query", "--agent", "library", "--limit", "1", goal])
    };
    wait_for("the agent", || ask(other, "book(7, X)").stdout == "X = 7.\n");
    for goal in ["secret(X)", "book(7, X), secret(X)"] {
        let refused = ask(other, goal);
        assert!(refused.stderr.contains("permission_error(call,remote,"), "{refused:?}");
    }
    assert_eq!(ask(own, "secret(X)").stdout, "X = 1.\n");
    other.node().broadcast("look");
    let seen = ["taken", "near"].map(|name| format!("{name}(books, 100), {name}(secret, E)"));
    let wanted = ["E = permission_error(call,remote,secret/1)"];
    assert_eq!(other.node().wait_query("reader", &seen[0]), wanted);
    assert_eq!(own.node().wait_query("neighbour", &seen[1]), wanted);
    let listed = own.world.run_ok(["agent", "exports", "library"]);
    assert_eq!(
        listed,
        "PREDICATE  TO       ABOUT\nbook/2     members  The books of the library.\n"
    );
}

#[test]
fn exports_without_their_neck_are_warned_of() {
    let world = World::new();
    let node = world.up(&[]);
    let file = world.program("p.pl", ":- use_module(library(synod)).\nexported([p/1]).\np(1).\n");
    let ran = world.run(["run", "--detach", &file]);
    assert!(ran.code == 0 && ran.stderr.contains("put `:-` before it"), "{ran:?}");
    node.down();
}

#[test]
fn a_reload_that_opens_all_predicates_is_refused() {
    let world = World::new();
    let head = ":- use_module(library(synod)).\n";
    let node = world.up_with("p", &format!("{head}:- exported([p/1]).\np(1).\n"));
    world.program("p.pl", &format!("{head}p(1).\n"));
    let ran = world.run(["agent", "reload", "p"]);
    assert!(ran.code == 2 && ran.stderr.contains("no longer has exported/1"), "{ran:?}");
    node.down();
}
