//! A live goal that is solved again in part must have the answers of a query. `SEED` chooses the writes.

use crate::support::setting;
use crate::world::{Node, Process, World};
use serde_json::Value;
use synod_sim::rng::Rng;

const RULES: &str = "
:- use_module(library(synod)).
:- use_module(library(lists)).
:- replicated([shared/2+key(2), row/2+ordered(2), hidden/1, owner/2+subject(1), user/1]).
:- table shown/1.
shown(Row) :- row(Row, _), \\+ hidden(Row).
sees(User, Row, Value) :- shared(User, Row), \\+ hidden(Row), row(Row, Stored), scale(Factor), Value is Stored*Factor.
";

const GOALS: [&str; 10] = [
    "sees(0, Row, Value)",
    "sees(User, Row, Value)",
    "user(U), sees(U, Row, Value)",
    "shared(0, _Row), row(_Row, Value)",
    "row(Row, _), findall(U, shared(U, Row), Users)",
    "row(Row, _), count_facts(shared(_, Row), N)",
    "shared(U, Row), ( owner(Row, Name) -> true ; Name = nobody )",
    "shared(U, Row), shown(Row)",
    "row(Row, Value), ( Value =:= 3 -> ! ; true )",
    "row(Row, Value), ( Value =:= 4 -> setof(U, member(U, [b, a]), Us) ; Us = [] )",
];

struct Follower {
    goal: &'static str,
    process: Process,
    answers: Vec<String>,
}

impl Follower {
    fn start(world: &World, goal: &'static str) -> Self {
        let command = world.command(["query", "--agent", "rows", "--live", goal, "--json"]);
        let mut follower =
            Self { goal, process: Process::start(command, true), answers: Vec::new() };
        follower.take_change();
        follower
    }

    fn take_change(&mut self) {
        let change: Value = serde_json::from_str(&self.process.line()).unwrap();
        let texts = |field: &str| change[field].as_array().cloned().into_iter().flatten();
        for gone in texts("removed") {
            self.answers.remove(self.answers.iter().position(|it| *it == gone["text"]).unwrap());
        }
        self.answers.extend(texts("added").map(|it| it["text"].as_str().unwrap().to_owned()));
        self.answers.sort();
    }

    /// Takes changes until it has the answers of a query.
    fn catch_up(&mut self, node: &Node) {
        let mut right = node.query("rows", self.goal);
        right.sort();
        while self.answers != right {
            eprintln!("{}: from {:?} to {right:?}", self.goal, self.answers);
            self.take_change();
        }
    }
}

fn random_write(random: &mut Rng) -> String {
    let [user, row, value] = [2, 8, 6].map(|n| random.below(n));
    match random.below(12) {
        0 | 1 => format!("assertz(shared({user}, {row}))"),
        2 => format!("asserta(shared({user}, {row}))"),
        3 => format!("retractall(shared({user}, {row}))"),
        4 => format!("( retract(hidden({row})) -> true ; assertz(hidden({row})) )"),
        5 => format!("retractall(user(_)), assertz(user({user}))"),
        6 => format!("asserta(row({row}, {value}))"),
        _ => format!("retractall(row({row}, _)), assertz(row({row}, {value}))"),
    }
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn answers_are_those_of_a_query_through_writes_deployments_imports_and_erasure() {
    let (world, mut random) = (World::new(), Rng::new(setting("SEED", 1)));
    let node = world.up(&[]);
    let deploy = |factor: u64| {
        world.run_ok(["deploy", &world.program("rows.pl", &format!("{RULES}scale({factor}).\n"))]);
        node.wait_query("rows", &format!("scale({factor})"));
    };
    let transact = |goal: &str| world.run_ok(["transact", "--agent", "rows", goal]);
    let replace = |shift: u64| {
        let facts = (0..8).map(|n| format!("shared(0, {}). row({n}, {n}).\n", (n + shift) % 8));
        world.run_ok(["import", "--replace", &world.program("all.pl", &String::from_iter(facts))]);
    };
    deploy(1);
    replace(0);
    transact("assertz(user(0)), assertz(owner(1, ada)), assertz(owner(2, bob))");
    let mut followers = GOALS.map(|goal| Follower::start(&world, goal));
    for step in 0..60 {
        match step {
            10 => deploy(2),
            20 => replace(3),
            30 => drop(world.run_ok(["forget", "owner(1)"])),
            40 => {
                world.run_ok(["deploy", "rollback", "rows"]);
                node.wait_query("rows", "scale(1)");
            }
            // Some writes come while the goals are solved for others.
            _ => std::thread::scope(|scope| {
                for _ in 0..=random.below(3) {
                    let write = random_write(&mut random);
                    scope.spawn(move || transact(&write));
                }
            }),
        }
        followers.iter_mut().for_each(|it| it.catch_up(&node));
    }
}
