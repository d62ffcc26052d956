//! What somebody goes through who lives with a history: a faulty program, its letters, the mend, a rebuild that takes over
//! while events come, and a backup. The facts have to be those that a program in Python computes from the same events.

use crate::support::{installed, skip};
use crate::world::{Node, TIMEOUT, World};
use std::path::Path;
use std::process::Command;
use std::time::Instant;

/// The events' functor has the columns of the files as arguments.
const EVENT: &str = "moved(Who, Amount)";

fn bank(handler: &str) -> String {
    format!(
        ":- use_module(library(synod)).
:- agent(letters(errors)).
:- replicated([account/2, trail/2]).
on(event(_, _, moved(Who, Amount))) :- {handler}.
add(Who, Amount) :-
    (   retract(account(Who, Sum0)) -> true ; Sum0 = 0 ),
    Sum is Sum0 + Amount,
    assertz(account(Who, Sum)).
trace(Who, Amount) :-
    (   retract(trail(Who, N0)) -> true ; N0 = 0 ),
    N is (N0 * 31 + Amount) mod 1000003,
    assertz(trail(Who, N))."
    )
}

/// Returns the sorted facts of a space.
fn facts(world: &World) -> Vec<String> {
    let accounts = world.run_ok(["facts", "account(_, _)", "--limit", "1000000"]);
    // There are none at first, which is exit status 1.
    let trails = world.run(["facts", "trail(_, _)", "--limit", "1000000"]).stdout;
    let all = accounts + &trails;
    let mut facts: Vec<String> = all.lines().map(|line| line.replace(' ', "")).collect();
    facts.sort();
    facts
}

fn expected(folder: &Path, name: &str) -> Vec<String> {
    let text = std::fs::read_to_string(folder.join(name)).unwrap();
    text.lines().map(str::to_owned).collect()
}

fn broadcast(world: &World, folder: &Path, name: &str) {
    let file = folder.join(name).to_string_lossy().into_owned();
    world.run_ok(["broadcast", "--lines", &file, "--term", EVENT]);
}

/// Waits until an agent has handled everything, for as long as it makes progress.
fn wait_idle(node: &Node) {
    let (mut handled, mut since) = (0, Instant::now());
    loop {
        let agent = node.agent("bank");
        if agent["lag"] == 0 {
            return;
        }
        let now = agent["handled"].as_u64().unwrap_or_default();
        if now != handled {
            (handled, since) = (now, Instant::now());
        }
        assert!(since.elapsed() < TIMEOUT, "{agent}");
        std::thread::sleep(crate::world::POLL_INTERVAL * 10);
    }
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn fifty_thousand_events_survive_a_fault_a_rebuild_and_a_move() {
    if !installed("python3") {
        return skip("fifty_thousand_events", "python3 is not installed");
    }
    let world = World::on_loopback();
    let folder = world.path().join("story");
    std::fs::create_dir(&folder).unwrap();
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/node/story/accounts.py");
    let written = Command::new("python3").arg(script).arg(&folder).output().unwrap();
    assert!(written.status.success(), "{written:?}");
    let withdrawals = String::from_utf8(written.stdout).unwrap().trim().parse::<u64>().unwrap();

    // The program knows no withdrawals: they become letters, and the others are handled.
    let faulty = "( Amount < 0 -> throw(withdrawal) ; add(Who, Amount) )";
    let node = world.up_with("bank", &bank(faulty));
    broadcast(&world, &folder, "first.csv");
    wait_idle(&node);
    assert_eq!(node.agent("bank")["letters"], withdrawals);
    world.program("bank.pl", &bank("add(Who, Amount)"));
    world.run_ok(["agent", "reload", "bank"]);
    node.wait_agent("bank", |agent| agent["letters"] == 0);
    assert_eq!(facts(&world), expected(&folder, "mended"));

    // Withdrawals should have had a fee from the beginning.
    let with_fee =
        "( Amount < 0 -> Sum is Amount - 1 ; Sum = Amount ), add(Who, Sum), trace(Who, Amount)";
    let new = world.program("new_bank.pl", &bank(with_fee));
    std::thread::scope(|scope| {
        scope.spawn(|| broadcast(&world, &folder, "second.csv"));
        world.run_ok(["rebuild", "bank", &new, "--swap"]);
    });
    wait_idle(&node);
    assert_eq!(facts(&world), expected(&folder, "rebuilt"));

    // And on a new machine.
    let backup = world.path().join("bank.synod");
    world.run_ok(["backup", &backup.to_string_lossy()]);
    let restored = World::on_loopback();
    restored.run_ok(["restore", &backup.to_string_lossy()]);
    let moved = restored.up(&[]);
    assert_eq!(facts(&restored), expected(&folder, "rebuilt"));
    moved.down();
    node.down();
}
