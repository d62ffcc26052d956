//! Tests of built-in predicates: each gives the right answer or an error. Their programs are in `tests/builtins`.

use crate::support::{in_namespace, installed, skip};
use crate::world::{Node, SYNOD, World, wait_for};
use serde_json::json;
use std::net::TcpListener;
use std::process::Command;

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/builtins");

fn file(name: &str) -> String {
    std::fs::read_to_string(format!("{FOLDER}/{name}")).unwrap()
}

fn run(world: &World, node: &Node, name: &str, program: &str) {
    let path = world.program(&format!("{name}.pl"), program);
    node.run_agent(&path, name, json!({"max_time_ms": 60_000}));
}

/// Returns `true`, `false`, or the message of a goal's error.
pub(crate) fn outcome(node: &Node, agent: &str, goal: &str) -> String {
    let goal = json!({"goal": format!(r"\+ \+ ( {goal} )"), "agent": agent});
    let (_, answer) = node.ask("POST", "/v1/query", &goal).unwrap();
    answer["message"].as_str().map_or_else(|| answer["succeeded"].to_string(), str::to_owned)
}

#[test]
fn numbers_are_formatted_as_in_swi_prolog() {
    if !installed("swipl") {
        return skip("numbers_are_formatted_as_in_swi_prolog", "`swipl` is not installed");
    }
    let mut swipl = Command::new("swipl");
    swipl.args(["-q", "-g", "printed", "-t", "halt", "numerals.pl"]).current_dir(FOLDER);
    let wanted = String::from_utf8(swipl.output().unwrap().stdout).unwrap();
    let wanted: Vec<&str> = wanted.lines().collect();
    assert!(wanted.len() > 1000 && wanted.contains(&"~2d -0.05"), "{wanted:?}");
    let world = World::new();
    let node = world.up(&[]);
    for library in ["format", "swi"] {
        let program = format!(
            ":- use_module(library(synod)).\n:- use_module(library({library})).\n{}
on(start) :- forall(numeral(F, As), agent_log(info, [~, s, ' '|F], [F|As])), agent_log(info, \"over\", []).",
            file("numerals.pl")
        );
        let agent = format!("with_{library}");
        run(&world, &node, &agent, &program);
        let answer = node.post("/v1/query", &json!({"goal": "printed", "agent": agent}));
        let printed: Vec<&str> = answer["output"].as_str().unwrap().lines().collect();
        let wrong: Vec<_> = printed.iter().zip(&wanted).filter(|(a, b)| a != b).collect();
        assert_eq!((wrong, printed.len()), (vec![], wanted.len()), "library({library})");

        wait_for("the log", || node.log(&agent).iter().any(|line| line == "info over"));
        let log = node.get(&format!("/v1/agents/{agent}/logs?tail=5000"));
        let texts = log.as_array().unwrap().iter().map(|line| line["text"].as_str().unwrap());
        let is_case = |line: &&str| line.starts_with('~');
        let logged: Vec<&str> = texts.filter(is_case).collect();
        assert_eq!(logged, wanted.iter().copied().filter(is_case).collect::<Vec<_>>());
    }
}

/// Solves the goals of a file as queries, in clauses, as terms that are called, and in asserted rules.
fn check_outcomes(name: &str) {
    let world = World::new();
    let node = world.up(&[]);
    let mut wrong = Vec::new();
    for (n, section) in file(name).split("\n\n").skip(1).enumerate() {
        let (head, cases) = section.split_once('\n').unwrap();
        let cases: Vec<_> = cases.lines().map(|line| line.split_once("  % ").unwrap()).collect();
        let mut program = format!("{head}\n:- dynamic(rule/0).\n");
        for (n, (goal, _)) in cases.iter().enumerate() {
            program += &format!("clause{n} :- {goal}.\nterm{n}(({goal})).\n");
        }
        let agent = format!("section{n}");
        run(&world, &node, &agent, &program);
        for (n, (goal, wanted)) in cases.iter().enumerate() {
            let asserted = format!("term{n}(G), assertz((rule :- G)), rule");
            for way in [*goal, &format!("clause{n}"), &format!("term{n}(G), G"), &asserted] {
                let found = outcome(&node, &agent, way);
                if found != *wanted && !found.contains(&format!("error({wanted}")) {
                    wrong.push(format!("{goal} as {way}: {found}"));
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn what_the_engine_is_built_without_throws() {
    check_outcomes("missing.txt");
}

#[test]
fn odd_arguments_give_an_error_or_the_right_answer() {
    check_outcomes("arguments.txt");
}

/// `tests/long/builtins` has all cases, and the other libraries. The comparison needs `swipl`.
#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn no_argument_ends_an_engine_or_gives_another_outcome_than_in_swi_prolog() {
    const TEST: &str =
        "cli::builtins::no_argument_ends_an_engine_or_gives_another_outcome_than_in_swi_prolog";
    if !installed("python3") {
        return skip(TEST, "`python3` is not installed");
    }
    in_namespace(TEST, "", || {
        let mut sweep = Command::new("python3");
        sweep.args(["sweep.py", SYNOD, "--quick"]).current_dir(FOLDER);
        assert!(sweep.status().unwrap().success());
    });
}

#[test]
fn goals_connect_however_many_have_done_so_before() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    // The thread ends with the test's process.
    std::thread::spawn(move || listener.incoming().for_each(drop));
    let program = format!(
        ":- use_module(library(sockets)).
connect(N) :- forall(between(1, N, _), ( socket_client_open('127.0.0.1':{port}, S, []), close(S) ))."
    );
    let world = World::new();
    let node = world.up(&[]);
    let options = json!({"max_time_ms": 60_000, "allow_net": true});
    node.run_agent(&world.program("caller.pl", &program), "caller", options);
    for n in 0..100 {
        assert_eq!(outcome(&node, "caller", "connect(3)"), "true", "goal {n}");
    }
    let error = outcome(&node, "caller", "connect(300)");
    assert!(error.contains("resource_error(open_files)"), "{error}");
    // This goal is stopped while it may have more answers.
    let stopped = json!({"goal": "repeat, connect(200)", "agent": "caller", "limit": 1});
    assert_eq!(node.post("/v1/query", &stopped)["succeeded"], true);
    assert_eq!(outcome(&node, "caller", "connect(200)"), "true");
}

#[test]
fn a_file_that_is_no_text_gives_no_term() {
    let world = World::new();
    let node = world.up_with("a", ":- use_module(library(synod)).\n");
    std::fs::write(world.path().join("prices"), b"\xff\xfep\0").unwrap();
    let said = outcome(&node, "a", "open(prices, read, S), read(S, price(tea, 999))");
    assert!(said.contains("syntax_error(invalid_data)"), "{said}");
    std::fs::write(world.path().join("prices"), "_.").unwrap();
    assert_eq!(
        outcome(&node, "a", "open(prices, read, _, [alias(p)]), read(p, X), var(X)"),
        "true"
    );
}
