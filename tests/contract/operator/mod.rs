//! Test of routine operations: an operator works on a cluster whose shop is under load, with the command line and HTTP
//! only. After each operation, the oracle checks that nothing is lost. At the end, unchanged programs must replay and
//! rebuild to the same facts.
//!
//! | variable | meaning |
//! |---|---|
//! | `OPERATOR_SEED` | decides the order of the operations, and their choices (184) |
//! | `OPERATOR_STEPS` | the operations to run, such as `deploy,rollback`; by default, ten different ones |
//! | `OPERATOR_ROUNDS` | `all`, or numbers such as `3,4`: rounds of a walk that has every ordered pair of operations |
//! | `OPERATOR_JOBS` | how many rounds run at a time (2) |
//! | `OPERATOR_ENGINE` | that of the shop: `scryer` or `swi` |
//! | `OPERATOR_PATIENCE` | for how many seconds a rule may be violated while the cluster settles (60) |
//! | `OPERATOR_VERBOSE` | `true` shows all commands, also those of a round that passes |
//! | `OPERATOR_BIN` | another `synod` to test, such as the last release |

mod backups;
mod books;
mod clients;
mod derived;
mod history;
mod imports;
mod meters;
mod operations;
mod oracle;
mod rebuilds;
mod replicas;
mod round;
mod shop;
mod tills;
mod trips;
mod upkeep;
mod versions;
mod violation;
mod walk;

use crate::support::{self, setting};
use operations::Operation;
use round::{Outcome, Plan};
use std::sync::Mutex;

const TEST: &str = "contract::operator::routine_operations_lose_nothing";
/// Its short walk has the riskiest operations: restores, rebuilds, a rollback and a lost volume.
const USUAL_SEED: u64 = 184;
/// Adds a route for multicast, and a mount namespace, so that the replicas' volumes end with the test.
const WITH_OWN_MOUNTS: &str = r#"ip route add 224.0.0.0/4 dev lo; exec unshare --mount "$0" "$@""#;

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn routine_operations_lose_nothing() {
    if setting("OPERATOR_ENGINE", String::new()) == "swi" && !support::has_swi(TEST) {
        return;
    }
    support::in_namespace(TEST, WITH_OWN_MOUNTS, || {
        let seed: u64 = setting("OPERATOR_SEED", USUAL_SEED);
        let rounds: String = setting("OPERATOR_ROUNDS", String::new());
        let steps: String = setting("OPERATOR_STEPS", String::new());
        let (outcomes, mut failures) = run(plans(seed, &rounds, &steps));
        for operation in Operation::ALL {
            let count =
                |outcome| outcomes.iter().filter(|it| **it == (*operation, outcome)).count();
            let (done, refused) = (count(Outcome::Done), count(Outcome::Refused));
            if done + refused > 0 {
                eprintln!("{operation}: {done} carried out, {refused} refused");
            }
            // A few attempts may all be refused for good reasons, but not those of the whole walk.
            if rounds == "all" && done == 0 && refused > 0 {
                failures.push(format!("OPERATOR_SEED={seed}: {operation} was never carried out"));
            }
        }
        assert!(failures.is_empty(), "{}", failures.join("\n\n"));
    });
}

/// Returns the rounds that the variables ask for.
fn plans(seed: u64, rounds: &str, steps: &str) -> Vec<Plan> {
    if !steps.is_empty() {
        return vec![Plan {
            number: 0,
            seed,
            steps: steps.split(',').map(Operation::named).collect(),
        }];
    }
    if rounds.is_empty() {
        return vec![Plan { number: 0, seed, steps: walk::short(seed) }];
    }
    let plan = |(number, steps)| Plan { number, seed: seed + u64::from(number), steps };
    let all: Vec<Plan> = (1..).zip(walk::every_pair(seed)).map(plan).collect();
    if rounds == "all" {
        return all;
    }
    let numbered = |number: &str| {
        let plan = all.iter().find(|plan| plan.number.to_string() == number);
        plan.unwrap_or_else(|| panic!("the rounds are 1 to {}, not {number}", all.len())).clone()
    };
    rounds.split(',').map(numbered).collect()
}

/// Runs all rounds, also after a failed one. Returns what became of each operation, and the reports of failures.
fn run(plans: Vec<Plan>) -> (Vec<(Operation, Outcome)>, Vec<String>) {
    let waiting = Mutex::new(plans.into_iter());
    let next = || waiting.lock().unwrap().next();
    let work = || std::iter::from_fn(next).map(|plan| round::run(&plan)).collect::<Vec<_>>();
    let (mut outcomes, mut failures) = (Vec::new(), Vec::new());
    std::thread::scope(|scope| {
        let jobs: Vec<_> = (0..setting("OPERATOR_JOBS", 2)).map(|_| scope.spawn(work)).collect();
        for report in jobs.into_iter().flat_map(|job| job.join().unwrap()) {
            outcomes.extend(report.outcomes);
            failures.extend(report.failure);
        }
    });
    (outcomes, failures)
}
