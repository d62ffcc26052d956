//! A replay or a rebuild repeats what workflows have done.

use super::{HEAD, deploy, engines, transact};
use crate::world::{World, differing_runs, json_lines};

const PROGRAM: &str = ":- agent(record(all)).
    :- workflow([parent/0, child/1, single/0, fan/0, lost/0]).
    parent :-
        forall(member(K, [1, 2]), start_workflow(child(K), child(K), [child(true), reuse(false), started(true)])),
        await_workflow(child(1), ok(_)),
        \\+ await_until(done(never, _), [deadline(1)]),
        throw(enough).
    child(K) :- compensate(assertz(done(undone, K))), await_until(done(open, K), []), new_id(Id), assertz(done(id, Id)).
    single :- await_signal(item(N), [timeout(600)]), assertz(done(item, N)).
    fan :- findall(part(N), between(1, 150, N), Parts), await_all(Parts).
    part(N) :- await_activity(slow, [concurrency(1), rate(0.01)], _), compensate(assertz(done(part, N))).
    slow.
    lost :- member(_, [1, 2]), await_time(after(0)), fail.
    on(workflow(Key, Result)) :- workflow_signals(Key, Left), assertz(done(Key, Result-Left)).";

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn conditions_children_and_withdrawn_work_are_repeated_without_a_difference() {
    for engine in engines() {
        let world = World::new();
        let node = world.up(&[]);
        deploy(&world, engine, &format!("{HEAD}{PROGRAM}"));
        transact(&node, "forall(member(K, [parent, fan, lost]), start_workflow(K, K))");
        transact(
            &node,
            "forall(between(1, 3, N), ( start_workflow(single, single), signal_workflow(single, item(N)) ))",
        );
        node.wait_query("a", "workflow_status(lost, parked), done(item, 3)");
        transact(
            &node,
            "signal_workflow(parent, unwanted), assertz(done(open, 1)), cancel_workflow(fan)",
        );
        node.wait_query(
            "a",
            "done(parent, error(enough)-[unwanted]), done(child(2), error(cancelled)-_), done(fan, _)",
        );
        node.wait_agent("a", |it| it["lag"] == 0);
        let file = world.program("b.pl", &format!("{HEAD}% Another edition.\n{PROGRAM}"));
        let said = world.run_ok(["replay", "--agent", &file, "--name", "a"]);
        assert_eq!(differing_runs(&said), 0, "{engine}: {said}");
        world.run_ok(["rebuild", "a", &file]);
        let told = json_lines(&world.run_ok(["rebuild", "diff", "a", "--json"])).remove(0);
        let predicates = told["predicates"].as_array().unwrap();
        assert!(
            !predicates.is_empty()
                && predicates.iter().all(|it| it["added"] == 0 && it["removed"] == 0),
            "{engine}: {told:#}"
        );
        world.run_ok(["rebuild", "drop", "a"]);
        world.run_ok(["rebuild", "a", &file, "--swap"]);
    }
}
