//! Tests of workflows in `synod test`, and of `explore/2`.

use super::testing::engines;
use crate::world::World;
use serde_json::Value;
use std::collections::BTreeMap;

const ORDERS: &str = include_str!("../../examples/orders.pl");
const ORDERS_TESTS: &str = include_str!("../../examples/orders_test.pl");
const BEFORE_PASTE: &str = "\nAn order that fails, as a test:\n\n";

/// Why each test has failed, which is empty if it has passed, and all that the tests have printed.
struct Tested {
    why: BTreeMap<String, String>,
    output: String,
}

/// Runs the tests whose names contain `only`. The files have to load without a warning.
fn tested(engine: &str, program: &str, tests: &str, only: &str) -> Tested {
    let world = World::on_loopback();
    let path = world.program("it.pl", program);
    world.program("it_test.pl", tests);
    let ran = world.run(["test", &path, only, "--engine", engine, "--json"]);
    assert_eq!(ran.stderr, "", "{engine}: {tests}");
    let all: Vec<Value> = ran.stdout.lines().map(|it| serde_json::from_str(it).unwrap()).collect();
    let text = |it: &Value| it.as_str().unwrap().to_owned();
    Tested {
        why: all.iter().map(|it| (text(&it["test"]), text(&it["why"]))).collect(),
        output: all.iter().map(|it| text(&it["output"])).collect(),
    }
}

impl Tested {
    /// Asserts that only these tests have failed, each with these words.
    fn fails_only(&self, failures: &[(&str, &str)]) {
        for (name, words) in failures {
            assert!(self.why[*name].contains(words), "{name}: {}", self.why[*name]);
        }
        for (name, why) in &self.why {
            assert!(why.is_empty() || failures.iter().any(|it| it.0 == name), "{name}: {why}");
        }
    }

    /// Returns the printed tests, after asserting that each fails as its search has.
    fn pasted(&self, engine: &str, program: &str, tests: &str) -> String {
        let found = || {
            self.why.iter().filter_map(|(name, why)| Some((name, why.split_once(BEFORE_PASTE)?)))
        };
        let pasted: String = found().map(|(_, (_, text))| text).collect();
        let wanted = found().map(|(name, (why, _))| (format!("{name}_in_order"), why.to_owned()));
        let again = tested(engine, program, &format!("{tests}{pasted}"), "_in_order");
        assert_eq!(again.why, wanted.collect(), "{engine}: {pasted}");
        pasted
    }
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn workflows_take_their_steps_in_a_test_and_fail_it_when_they_park() {
    let (program, tests) =
        (include_str!("exploring/flows.pl"), include_str!("exploring/flows_test.pl"));
    for engine in engines("workflows_take_their_steps_in_a_test") {
        let all = tested(engine, program, tests, "");
        all.fails_only(&[
            ("parks", "the workflow b is parked: the step after it.pl:10 threw error(type_error("),
            ("parks", "in half/2 (it.pl:12)"),
            ("parks_at_once", "from early/0 (it.pl:13)"),
            ("parks_undoing", "the compensation of it.pl:14 failed"),
            ("parks_ending", "the handler of its end failed at"),
            ("no_such_work", "expected pending(activity(p,price(gin,1)))"),
            ("explored_parking", "the workflow b is parked"),
            ("explored_invariant", "the step deadline(o) threw error(invariant_violated(negative)"),
            ("second_of_two", "nth(2,result(t,true,ok(1)))"),
        ]);
        assert!(all.why.values().all(|it| !it.contains('$')), "{:?}", all.why);
        all.pasted(engine, program, tests);
    }
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_search_has_the_orders_of_a_node_and_never_passes_untried() {
    let (program, tests) =
        (include_str!("exploring/log.pl"), include_str!("exploring/log_test.pl"));
    for engine in engines("a_search_has_the_orders_of_a_node") {
        let all = tested(engine, program, tests, "");
        all.fails_only(&[
            ("no_result", "no result for activity(r,true)"),
            ("no_end", "no order has reached an end"),
            ("never", "shut(1) fails or is refused in every order"),
            ("nothing", "no input and no condition"),
            ("local", "the dynamic predicate memo/1"),
            ("option", "final(true) is no option"),
            ("input", "called_by(user(ada)) is no input"),
            ("after_many_ticks", "elapse(86397)"),
            ("of_a_caller", "may_fail(event(a-fail))"),
        ]);
        for words in ["kept\n", "cut by repeats(3) of timer(t)\n", "cut by steps(2), states(5)\n"] {
            assert!(all.output.contains(words), "{engine}: {}", all.output);
        }
        assert!(!all.output.contains("noise"), "{engine}: {}", all.output);
        all.pasted(engine, program, tests);
    }
}

/// What to replace in orders.pl, how the search then fails, and the length of the shortest order.
const RACES: [(&str, &str, &str, usize); 3] = [
    // The deadline trusts that a payment has cancelled it.
    (
        "( order(Id, _, _, _, open) -> cancel_activity(charge(Id)), ask(void(Id), void, [order=Id]) ; true )",
        "order(Id, _, _, _, open), cancel_activity(charge(Id)), ask(void(Id), void, [order=Id])",
        "late(due(overdue(1)))",
        3,
    ),
    // An order is settled twice, by its void and by the charge that the deadline has cancelled.
    (
        "retract(order(Id, Item, Count, Cents, open))",
        "retract(order(Id, Item, Count, Cents, _))",
        "late(result(charge(1),",
        5,
    ),
    // A second click counts as a duplicate only until the order is settled.
    (
        "order(Id, _, _, _, _) -> refuse",
        "order(Id, _, _, _, open) -> refuse",
        "finally(books_balance) does not hold",
        4,
    ),
];

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn races_in_orders_are_found_and_their_printed_tests_pass_after_the_fix() {
    let name = "the_books_balance_in_every_order";
    for engine in engines("races_in_orders_are_found") {
        let mut tests = ORDERS_TESTS.to_owned();
        for (n, (right, wrong, words, length)) in RACES.into_iter().enumerate() {
            let program = ORDERS.replace(right, wrong);
            let found = tested(engine, &program, ORDERS_TESTS, name);
            found.fails_only(&[(name, words)]);
            let pasted = found.pasted(engine, &program, ORDERS_TESTS);
            let steps = pasted.lines().skip_while(|it| it.trim() != "in_order([").skip(1);
            assert_eq!(
                steps.take_while(|it| !it.trim().starts_with(']')).count(),
                length,
                "{pasted}"
            );
            tests += &pasted.replace(name, &format!("race_{n}"));
        }
        let fixed = tested(engine, ORDERS, &tests, "_in_");
        assert_eq!(fixed.why.len(), RACES.len() + 1);
        fixed.fails_only(&[]);
    }
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn the_tests_of_the_trip_pass_and_are_accepted_by_check() {
    let (world, tests) =
        (World::on_loopback(), concat!(env!("CARGO_MANIFEST_DIR"), "/examples/trip_test.pl"));
    for engine in engines("the_tests_of_the_trip_pass") {
        let ran = world.run(["test", tests, "--engine", engine]);
        let has_passed = ran.stdout.contains("; every order\n") && ran.stdout.contains(" 0 failed");
        assert!(has_passed, "{engine}: {}{}", ran.stdout, ran.stderr);
        let ran = world.run(["check", tests, "--engine", engine]);
        let said = ran.stdout + &ran.stderr;
        assert!(said.contains("no problems"), "{engine}: {said}");
    }
}

#[test]
fn a_program_keeps_its_own_predicates_with_the_names_of_the_search() {
    let program = ":- use_module(library(synod)).\n:- replicated(result/3).\n:- dynamic(in_order/1).\nexplore(cave, deep).\n";
    let tests = "test(own) :- explore(cave, deep), given(in_order(1)), in_order(1),
        synod_test:explore([assertz(result(a, b, c))], [finally(result(a, b, c))]).\n";
    for engine in engines("a_program_keeps_its_own_predicates") {
        tested(engine, program, tests, "").fails_only(&[]);
    }
}

#[test]
fn the_seats_of_the_readme_lose_no_payment() {
    let blocks = include_str!("../../README.md").split("```prolog\n");
    let program = blocks.filter_map(|it| it.split("```").next()).find(|it| it.contains("hold/1"));
    let tests = ":- replicated(told/0).
        test(pays) :- book(1, ada), explore([( pay(1), assertz(told) )], [finally(( told -> paid(1) ; \\+ seat(1, _) ))]).";
    for engine in engines("the_seats_of_the_readme_lose_no_payment") {
        tested(engine, program.unwrap(), tests, "").fails_only(&[]);
    }
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_search_skips_only_the_orders_that_commute() {
    let (program, tests) =
        (include_str!("exploring/apart.pl"), include_str!("exploring/apart_test.pl"));
    for engine in engines("a_search_skips_only_the_orders_that_commute") {
        let tested = tested(engine, program, tests, "");
        tested.fails_only(&[]);
        assert!(
            tested.output.starts_with("explore: steps 720, states 601, ends 81; every order\n"),
            "{}",
            tested.output
        );
    }
}

#[test]
fn a_long_search_shows_its_progress_and_keeps_to_its_budget() {
    let world = World::on_loopback();
    let path = world.program("it.pl", include_str!("exploring/log.pl"));
    let inputs = "findall(event(N-true), between(1, 12, N), Inputs)";
    let options = "[always(\\+ ( saw(N), N == 0 )), states(100000000), seconds(3)]";
    world.program("it_test.pl", &format!("test(long) :- {inputs}, explore(Inputs, {options})."));
    let ran = world.run(["test", &path]);
    assert!(ran.stderr.starts_with("long: explore: "), "{}", ran.stderr);
    assert!(
        ran.stdout.contains("no order has reached an end; cut by seconds(3)"),
        "{}",
        ran.stdout
    );
}

/// Together, the steps that bring the condition about take longer than the time limit.
#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn each_step_after_the_end_of_an_order_has_its_own_time_limit() {
    let program = ":- use_module(library(synod)).
:- use_module(library(time)).
:- replicated(ticked/1).
on(event(_, _, go)) :- every(1, tick).
on(timer(tick)) :- sleep(1), new_id(Id), assertz(ticked(Id)).
";
    let tests =
        "test(slow) :- explore([event(go)], [repeats(1), finally(count_facts(ticked(_), 12))]).";
    tested("scryer", program, tests, "").fails_only(&[]);
}
