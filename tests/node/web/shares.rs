//! Tests that callers get shares of the engines and of the queue, within the budget of the node.

use super::Door;
use super::ending::{begin, expect_status};
use super::rpc::answers;
use crate::support::has_swi;
use crate::world::{World, wait_for};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;

const PROGRAM: &str = "
:- use_module(library(synod)).
:- replicated([note/2, spun/1]).
:- exported([add(+n:integer), spin/0], [to(users), writes]).
:- exported([noted(+n:integer, -same:integer), report/0], [to(users)]).
add(N) :- caller(user(U)), assertz(note(U, N)).
noted(N, N) :- caller(user(U)), note(U, N).
spin :- repeat, spun(_), assertz(spun(1)).
report :- sleep(600).
grow(L) :- length(More, 100000), grow([More|L]).
";

/// Returns a node with a budget, and the JWTs of two users.
fn open() -> (Door, [String; 2]) {
    let world = World::on_loopback();
    let secret = format!("--jwt-secret={}", world.program("key", &"k".repeat(40)));
    let web = ["--web=127.0.0.1:0", "--jwt-issuer=me", "--jwt-audience=app", &secret];
    let node = world.up(&[&web[..], &["--goal-memory=300MiB"]].concat());
    let at = world.run_ok(["web", "url"]).trim().replace("http://", "");
    let users = ["ada", "bob"].map(|name| world.run_ok(["web", "jwt", name]).trim().to_owned());
    (Door { world, node, at }, users)
}

impl Door {
    fn goals(&self) -> Value {
        self.node.get("/v1/status")["goals"].take()
    }

    fn wait_goals(&self, count: u64) {
        wait_for("the goals", || {
            let goals = self.goals();
            ["running", "waiting"].iter().flat_map(|it| goals[it].as_u64()).sum::<u64>() == count
        });
    }

    /// Begins a call, whose answer nobody reads.
    fn begin_call(&self, token: &str, route: &str) -> BufReader<TcpStream> {
        begin(self, token, &format!("POST /v1/rpc/{route}"), "Content-Length: 0")
    }
}

#[test]
fn the_slow_goals_of_one_user_hold_up_no_other() {
    let (door, [ada, bob]) = open();
    let program = door.world.program("app.pl", PROGRAM);
    for engine in ["scryer", "swi"].into_iter().filter(|it| *it != "swi" || has_swi("shares")) {
        // Without an end to the slow goals, any answer shows that Bob has not waited for them.
        door.node.run_agent(&program, engine, json!({"engine": engine, "max_time_ms": 600_000}));
        let is_served = |n: u32| {
            let body = json!({ "n": n }).to_string();
            assert_eq!(door.rpc(&bob, &format!("{engine}/add"), "", &body), answers("{}"));
            let noted = door.rpc(&bob, &format!("{engine}/noted"), "", &body);
            assert_eq!(noted, answers(&json!({ "same": n }).to_string()));
        };
        let first = if engine == "swi" { 10 } else { 0 };
        let write = door.begin_call(&ada, &format!("{engine}/spin"));
        door.wait_goals(1);
        is_served(first);
        drop(write);
        door.wait_goals(0);

        let reads: Vec<_> =
            (0..200).map(|_| door.begin_call(&ada, &format!("{engine}/report"))).collect();
        door.wait_goals(200);
        (first + 1..first + 4).for_each(is_served);
        drop(reads);
        door.wait_goals(0);
    }
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_burst_of_subscriptions_is_served() {
    let (door, [ada, _]) = open();
    door.node.run_agent(&door.world.program("app.pl", PROGRAM), "app", json!({}));
    door.node
        .query("app", "transaction((between(100, 699, N), assertz(note(ada, N)), fail ; true))");
    // All are under way at once, since their bodies come last.
    let ask = |_| begin(&door, &ada, "POST /v1/rpc/app/noted/live", "Content-Length: 9");
    let mut pages: Vec<_> = (100..700).map(ask).collect();
    for (n, page) in (100..).zip(&mut pages) {
        write!(page.get_mut(), "{{\"n\":{n}}}").unwrap();
    }
    for (n, page) in (100..).zip(&mut pages) {
        expect_status(page, 200);
        let first = page.lines().map(Result::unwrap).find(|line| line.contains("added")).unwrap();
        assert!(first.contains(&format!("{{\"same\":{n}}}")), "{first}");
    }
}

#[test]
fn an_engine_that_outgrows_the_budget_is_ended() {
    let (door, _) = open();
    let program = door.world.program("app.pl", PROGRAM);
    door.node.run_agent(
        &program,
        "app",
        json!({"max_time_ms": 600_000, "max_memory": 4_u64 << 30}),
    );
    let ran = door.world.run(["query", "grow([])"]);
    assert!(ran.stderr.contains("may use only 300 MiB (--goal-memory of the node)"), "{ran:?}");
    assert_eq!(door.node.query("app", "true"), ["true"]);
    assert!(door.goals()["evicted"].as_u64() >= Some(1));
    assert!(door.world.run_ok(["status"]).contains(" of 300"));
    assert!(door.world.metrics().contains("synod_goals_memory_limit_bytes 314572800\n"));
    let ran = door.world.run(["up", "--goal-memory=300"]);
    assert!(ran.stderr.contains("give at least 64MiB"), "{ran:?}");
}
