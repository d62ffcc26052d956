//! Tests of `rebuild --swap` where the new program treats events otherwise than the agent did.

use crate::world::{RunOutput, World};

/// Notes each number that passes a test, times a factor.
fn program(test: &str, factor: u64) -> String {
    format!(
        ":- use_module(library(synod)).\n:- replicated(got/1).\n\
         on(event(_, _, n(N))) :- {test}, M is N * {factor}, assertz(got(M)).\n"
    )
}

fn swap(world: &World, text: &str, flags: &[&str]) -> RunOutput {
    world.run(["rebuild", "a", &world.program("new.pl", text), "--swap"].iter().chain(flags))
}

#[test]
fn handlers_that_fail_where_the_agent_did_not_take_force() {
    let world = World::new();
    let node = world.up_with("a", &program("N > 1", 1));
    (1..=5).for_each(|n| _ = node.broadcast(&format!("n({n})")));
    node.wait_query("a", "got(5)");
    let ran = swap(&world, &program("N > 4", 1), &[]);
    assert!(
        ran.code == 2 && ran.stderr.contains("because 3 of the new program's handlers"),
        "{ran:?}"
    );
    assert_eq!(node.query("a", "got(N)").len(), 4);
    world.run_ok(["rebuild", "drop", "a"]);
    let ran = swap(&world, &program("N > 1", 10), &[]);
    assert_eq!(ran.code, 0, "both refuse the same event: {ran:?}");
    let ran = swap(&world, &program("N > 4", 1), &["--force"]);
    assert!(ran.code == 0 && ran.stderr.contains("of the rebuild's handlers failed"), "{ran:?}");
    assert_eq!(node.query("a", "got(N)"), ["N = 5"]);
}

#[test]
fn a_dropped_letter_is_not_applied_unasked() {
    let world = World::new();
    let node = world.up_with("a", &(program("N > 1", 1) + ":- agent(letters(errors)).\n"));
    let dropped = node.broadcast("n(1)");
    node.broadcast("n(2)");
    node.wait_query("a", "got(2)");
    world.run_ok(["agent", "letters", "a", "--drop", "--all"]);
    let ran = swap(&world, &program("true", 1), &[]);
    let why = format!("letters were dropped, first at {dropped}.0");
    assert!(ran.code == 2 && ran.stderr.contains(&why), "{ran:?}");
    assert_eq!(node.query("a", "got(N)"), ["N = 2"]);
}

#[test]
fn a_subject_of_another_agent_keeps_no_program_from_being_swapped() {
    let world = World::new();
    let node = world.up_with("a", &program("true", 1));
    let people = ":- use_module(library(synod)).\n:- replicated(person/1+subject(1)).\n\
                  :- agent(events([born/1+subject(1)])).\non(event(_, _, born(P))) :- assertz(person(P)).";
    world.run_ok(["run", "--detach", &world.program("people.pl", people)]);
    for (subject, n) in [("ann", 1), ("bob", 2)] {
        node.broadcast(&format!("born({subject})"));
        node.broadcast(&format!("n({n})"));
    }
    node.wait_query("people", "person(bob)");
    world.run_ok(["forget", "ann"]);
    let ran = swap(&world, &program("true", 10), &[]);
    assert!(ran.code == 0 && !ran.stderr.contains("forgotten"), "{ran:?}");
    world.run_ok(["forget", "bob"]);
    world.run_ok(["rebuild", "back", "a"]);
    assert_eq!(node.query("a", "got(N)"), ["N = 1", "N = 2"]);
}

#[test]
fn a_rebuild_from_before_a_restart_is_not_taken_for_flawless() {
    let world = World::new();
    let node = world.up(&[]);
    node.run_kept(&world.program("a.pl", &program("true", 1)), "a", serde_json::json!({}));
    (1..=3).for_each(|n| _ = node.broadcast(&format!("n({n})")));
    node.wait_query("a", "got(3)");
    world.run_ok(["rebuild", "a", &world.program("new.pl", &program("N > 2", 1))]);
    node.down();
    let node = world.up(&[]);
    node.wait_query("a", "got(3)");
    node.wait_query("a.rebuild", "got(3)");
    for verb in [&["diff"][..], &["accept", "--yes"]] {
        let ran = world.run([&["rebuild"], verb, &["a"]].concat());
        assert!(ran.stderr.contains("earlier handler failures are not counted"), "{ran:?}");
    }
}
