//! Tests that run the commands at the tops of the examples, and check that these need no fallback to Scryer.

use crate::support::{has_swi, in_namespace, installed, skip, stated_commands};
use crate::tunnel_lo::{WATCHED_ROUTE, assert_nothing_left_the_host};
use crate::world::{Process, RunOutput, SYNOD, TIMEOUT, World, ask, json_lines, wait_for};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::net::UdpSocket;
use std::path::Path;
use std::process::{Command, Stdio};

/// What only the machine can run: the example, and the reason in its `fallbacks`.
const OF_MACHINE: &[(&str, &str)] = &[
    // The migration, once before any handler: the node's own goal `migrate_batch/2` hands it the new facts, which cannot be taken
    // back. The program does not name that predicate, so neither does the reason.
    ("examples/accounts/after.pl", "other"),
    // `lend/2` commits in the middle of another agent's query. The evaluator does only what it can take back if it gives up.
    ("examples/library/library.pl", "transaction/1"),
    // `count/2` waits for several agents at once, and passes on what they print. That cannot be taken back either.
    ("examples/words.pl", "remote_maplist/4"),
];

/// Waits until the agents have handled their events, and checks that the evaluator has run all but [`OF_MACHINE`].
fn assert_evaluated(world: &World, example: &str) {
    let mut agents = Vec::new();
    wait_for("the agents to handle their events", || {
        let (_, listed) = ask(&world.data, "GET", "/v1/agents", &Value::Null).unwrap();
        agents = listed.as_array().unwrap().clone();
        agents.iter().all(|agent| agent["lag"].as_u64().unwrap_or(0) == 0)
    });
    let reasons = agents.iter().filter_map(|agent| agent["fallbacks"].as_object());
    let reasons: BTreeSet<_> = reasons.flat_map(|it| it.keys().map(String::as_str)).collect();
    let excused = OF_MACHINE.iter().filter(|it| it.0 == example).map(|it| it.1).collect();
    assert_eq!(reasons, excused, "the fallbacks of {example}");
}

/// Runs the commands of an example. Returns the process of `synod run`, with its output so far.
fn run_stated(world: &World, example: &str) -> Process {
    follow(world, example).unwrap_or_else(|| panic!("{example} is run"))
}

/// Runs them in order, in a shell at the root of the repository. Returns the process if one of them goes on running.
fn follow(world: &World, example: &str) -> Option<Process> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let text = std::fs::read_to_string(root.join(example)).unwrap();
    let commands = stated_commands(&text);
    assert!(commands.len() > 1, "{example} states its commands");
    let bin = Path::new(SYNOD).parent().unwrap();
    let mut paths = vec![bin.to_owned()];
    paths.extend(std::env::split_paths(&std::env::var_os("PATH").unwrap()));
    let paths = std::env::join_paths(paths).unwrap();
    let shell = |line: &str| {
        let mut command = Command::new("sh");
        command.args(["-c", &format!("exec {line}")]).current_dir(root).stdin(Stdio::null());
        command.env("PATH", &paths).env("SYNOD_DATA", &world.data);
        command
    };
    let mut running = None;
    for (line, printed) in commands {
        if line.starts_with("synod run") && !line.contains("--detach") {
            running = Some(Process::start(shell(&line), true));
            wait_for("the agent to run", || {
                let agents = ask(&world.data, "GET", "/v1/agents", &Value::Null);
                agents.is_ok_and(|(_, agents)| agents[0]["state"] == "running")
            });
            continue;
        }
        let expected = printed.join("\n");
        let status = i32::from(printed.last().is_some_and(|line| line == "false."));
        let mut ran = RunOutput::from(shell(&line).output().unwrap());
        if line.starts_with("synod query") && ran.stdout.trim_end() != expected {
            // Earlier events may not have been handled yet.
            wait_for(&line, || {
                ran = shell(&line).output().unwrap().into();
                ran.stdout.trim_end() == expected
            });
        }
        assert_eq!(ran.code, status, "{line}: {ran:?}");
        let stdout = ran.stdout.trim_end();
        if line.starts_with("synod broadcast") && printed.is_empty() {
            assert!(stdout.starts_with("committed at index "), "{line}: {ran:?}");
        } else if printed.is_empty() {
            assert!(stdout.is_empty() || stdout == "true.", "{line}: {ran:?}");
        } else {
            assert_eq!(stdout, expected, "{line}: {ran:?}");
        }
    }
    assert_evaluated(world, example);
    running
}

#[test]
fn hello_greets() {
    let world = World::new();
    let mut run = run_stated(&world, "examples/hello.pl");
    run.until("Hello, Ada!");
    assert!(run.seen[0].starts_with("[node] listening on "), "{:?}", run.seen);
    assert!(run.seen[1].starts_with("I am hello, on "), "{:?}", run.seen);
}

#[test]
fn bank_keeps_accounts() {
    let world = World::new();
    let run = run_stated(&world, "examples/bank.pl");
    let ran = world.run(["transact", "transfer(bob, alice, 1000)"]);
    assert_eq!((ran.code, ran.stdout.as_str()), (1, "false.\n"), "{ran:?}");
    assert_eq!(world.run_ok(["query", "account(bob, X)"]), "X = 30.\n");
    drop(run);
}

#[test]
fn words_are_counted_together() {
    let world = World::new();
    drop(run_stated(&world, "examples/words.pl"));
}

#[test]
fn meters_are_read_by_partitions() {
    let world = World::new();
    drop(run_stated(&world, "examples/meters.pl"));
}

#[test]
fn permissions_pass_through_groups() {
    let world = World::new();
    drop(run_stated(&world, "examples/permissions.pl"));
    world.run_ok(["test", concat!(env!("CARGO_MANIFEST_DIR"), "/examples/permissions.pl")]);
}

#[test]
fn a_library_lends_to_readers() {
    let world = World::new();
    drop(run_stated(&world, "examples/library/library.pl"));
}

#[test]
fn counter_counts() {
    let world = World::new();
    let mut run = run_stated(&world, "examples/counter.pl");
    run.until("visits: 3");
    assert_eq!(run.seen[1..], ["visits: 1", "visits: 2", "visits: 3"]);
}

#[test]
fn prices_come_from_a_stock_program() {
    let test = "examples::prices_come_from_a_stock_program";
    if !installed("swipl") {
        return skip(test, "`swipl` is not installed (Debian's swi-prolog-nox)");
    }
    in_namespace(test, "ip route add 239.0.0.0/8 dev lo", || {
        let world = World::new();
        drop(run_stated(&world, "examples/prices/prices.pl"));
    });
}

#[test]
fn a_device_gets_a_number() {
    in_namespace("examples::a_device_gets_a_number", "ip route add 239.0.0.0/8 dev lo", || {
        let world = World::new();
        let node = world.up(&[]);
        let example = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/numbers.pl");
        node.run_agent(example, "numbers", json!({"multicast": ["239.0.0.7:4007"]}));
        let device = UdpSocket::bind("127.0.0.1:0").unwrap();
        device.set_read_timeout(Some(TIMEOUT)).unwrap();
        for (name, number) in [(b"\x01pump", 1), (b"\x01door", 2), (b"\x01pump", 1)] {
            device.send_to(name, "239.0.0.7:4007").unwrap();
            let mut answer = [0; 3];
            device.recv(&mut answer).unwrap();
            assert_eq!(answer, [2, 0, number]);
        }
        assert_evaluated(&world, "examples/numbers.pl");
    });
}

#[test]
fn accounts_get_currencies() {
    let world = World::new();
    let _node = world.up(&[]);
    follow(&world, "examples/accounts/before.pl");
    follow(&world, "examples/accounts/after.pl");
}

/// The script checks its own steps. Nothing may take the default route.
#[test]
fn the_chain_holds_as_the_readme_shows() {
    in_namespace("examples::the_chain_holds_as_the_readme_shows", WATCHED_ROUTE, || {
        let mut script = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/examples/chain/run"));
        let ran = RunOutput::from(script.env("SYNOD", SYNOD).output().unwrap());
        assert_eq!(ran.code, 0, "{}{}", ran.stdout, ran.stderr);
        assert_nothing_left_the_host();

        let block = |fence: &str| {
            let (_, rest) = include_str!("../../README.md").split_once(fence).unwrap();
            rest.split_once("```").unwrap().0
        };
        assert!(include_str!("../../examples/chain/rates.pl").contains(block("```prolog\n")));
        // Numbers differ between runs, and the README leaves out lines and parts of them.
        let without_digits = |text: &str| text.replace(|c: char| c.is_ascii_digit(), "");
        let (printed, shown) = (without_digits(&ran.stdout), without_digits(block("```text\n")));
        let mut rest = printed.as_str();
        for part in shown.split(['\n', '…']) {
            let found = rest.split_once(part);
            rest = found.unwrap_or_else(|| panic!("`{part}` is not in\n{}", ran.stdout)).1;
        }
    });
}

#[test]
fn an_order_is_paid() {
    let test = "examples::an_order_is_paid";
    if !installed("python3") {
        return skip(test, "`python3` is not installed");
    }
    // The provider has a fixed port.
    in_namespace(test, "true", || {
        let mut command = Command::new("python3");
        command.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/examples/provider.py"));
        let mut provider = Process::start(command, true);
        provider.until("listening");
        let world = World::new();
        let _run = run_stated(&world, "examples/orders.pl");
        let ran = world.run(["broadcast", "--wait", "order(2, tea, 9)"]);
        assert!(ran.code == 1 && format!("{ran:?}").contains("refused: sold_out(tea)"), "{ran:?}");
    });
}

#[test]
fn a_trip_is_booked_and_one_without_a_car_is_undone() {
    // The agency has a fixed port.
    in_namespace("examples::a_trip_is_booked_and_one_without_a_car_is_undone", "true", || {
        let mut command = Command::new("python3");
        command.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/examples/agency.py"));
        let mut agency = Process::start(command, true);
        agency.until("listening");
        let world = World::new();
        let _run = run_stated(&world, "examples/trip.pl");
        world.run_ok(["transact", "request(13)"]);
        agency.until("/cancel/hotel/13");
        agency.until("/cancel/flight/13");
        assert_evaluated(&world, "examples/trip.pl");
    });
}

#[test]
fn devices_are_watched() {
    let world = World::new();
    drop(run_stated(&world, "examples/devices.pl"));
    world.run_ok(["test", concat!(env!("CARGO_MANIFEST_DIR"), "/examples/devices.pl")]);
}

#[test]
fn meetings_are_scheduled() {
    if has_swi("examples::meetings_are_scheduled") {
        let world = World::new();
        drop(run_stated(&world, "examples/scheduler.pl"));
        world.run_ok(["test", concat!(env!("CARGO_MANIFEST_DIR"), "/examples/scheduler.pl")]);
    }
}

/// It searches the folders, so that no new file of tests is forgotten.
#[test]
fn the_tests_of_all_examples_pass() {
    let world = World::on_loopback();
    let mut open = vec![Path::new(env!("CARGO_MANIFEST_DIR")).join("examples")];
    while let Some(path) = open.pop() {
        let name = path.to_str().unwrap();
        if path.is_dir() && !name.ends_with("node_modules") {
            open.extend(path.read_dir().unwrap().map(|it| it.unwrap().path()));
        } else if let Some(stem) = name.strip_suffix("_test.pl") {
            let program = format!("{stem}.pl");
            let needs_swi = std::fs::read_to_string(&program).unwrap().contains("engine(swi)");
            if !needs_swi || has_swi("examples::the_tests_of_all_examples_pass") {
                let said = world.run_ok(["test", &program]);
                assert!(said.contains("explore: "), "{name} tries no orders: {said}");
            }
        }
    }
}

/// The bench fails unless stock, money and the replay are exact. `tests/long/orders` has 10,000 orders.
#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn orders_are_exact_when_the_leader_and_the_agents_node_are_killed() {
    let bench = "bench orders --json --orders 300 --nodes 3 --kill --deadline 1s";
    let figures = json_lines(&World::new().run_ok(bench.split(' ')));
    for name in ["open when the agent's node was killed", "  paid", "    of them at the deadline"] {
        let figure = figures.iter().find(|figure| figure["figure"] == name).unwrap();
        assert!(figure["value"].as_f64().unwrap() > 0.0, "{figures:?}");
    }
}

/// The bench fails unless each datagram that was answered is stored, and none twice.
#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn the_bench_of_the_chain_gets_answers_in_each_variant() {
    let bench = "bench chain --json --time 20ms --in-flight 20";
    let figures = json_lines(&World::new().run_ok(bench.split(' ')));
    for variant in ["rates.pl", "CBOR", "300 devices"] {
        let name = format!("20 in flight, {variant}");
        let figure = figures.iter().find(|figure| figure["figure"] == name).unwrap();
        assert!(figure["value"].as_f64().unwrap() > 0.0, "{figures:?}");
    }
}

#[test]
fn the_tracker_gives_a_page() {
    run_stated(&World::new(), "examples/tracker.pl");
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn the_tests_of_the_examples_hold_on_a_node() {
    if !has_swi("the_tests_of_the_examples_hold_on_a_node") {
        return;
    }
    let world = World::new();
    let (_node, key) = (world.up(&[]), world.program("key", "abcd"));
    let secrets = ["stripe", "github"].map(|it| format!("--secret={it}_secret=@{key}"));
    for name in ["devices", "orders", "permissions", "scheduler", "tracker", "webhooks"] {
        let mut swipl = Command::new("swipl");
        swipl.current_dir(env!("CARGO_MANIFEST_DIR")).env("SYNOD_DATA", &world.data);
        swipl.args(["tests/node/tests_on_node.pl", SYNOD]);
        swipl.args([".pl", "_test.pl"].map(|it| format!("examples/{name}{it}")));
        swipl.args(&secrets).arg("--allow-http=127.0.0.1");
        let ran = RunOutput::from(swipl.output().unwrap());
        let mut outcomes = ran.stdout.lines().filter(|it| !it.starts_with("left_out ")).peekable();
        let has_any = outcomes.peek().is_some();
        assert!(ran.code == 0 && has_any && outcomes.all(|it| it.starts_with("ok ")), "{ran:?}");
    }
}
