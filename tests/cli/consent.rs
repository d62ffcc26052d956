//! What the command line asks at a terminal before it goes on.

use super::pty::Terminal;
use crate::world::World;

const PROGRAM: &str = "
:- use_module(library(synod)).
:- replicated(done/1).
on(event(_, _, order(N))) :- publish(orders, N), assertz(done(N)).
";

#[test]
fn nothing_is_sent_again_or_deployed_without_a_yes() {
    let world = World::on_loopback();
    let node = world.up(&[]);
    node.broadcast("order(1)");
    let answer = |args: &[&str], keys| {
        let mut terminal = Terminal::start(world.command(args));
        terminal.until("[y/N]");
        terminal.keys(keys);
        terminal.wait()
    };
    let run = ["run", "--detach", "--from=1", &world.program("shop.pl", PROGRAM)];
    let script = world.run(run);
    assert!(script.code == 2 && script.stderr.contains("add --yes"), "{script:?}");
    assert_eq!(answer(&run, "\n"), 2);
    assert!(node.agent_if_any("shop").is_null());
    assert_eq!(answer(&run, "y\n"), 0);
    node.wait_query("shop", "done(1)");
    let other = world.program("shop.pl", &PROGRAM.replace("done(N)", "done(-N)"));
    assert_eq!(answer(&["deploy", "--compare=1h", &other], "y\n"), 0);
}

#[test]
fn a_swap_that_loses_facts_needs_a_yes() {
    let world = World::on_loopback();
    let program = ":- use_module(library(synod)).\n:- replicated(done/1).
on(event(_, _, order(N))) :- assertz(done(N)).";
    let node = world.up_with("shop", program);
    node.broadcast("order(1)");
    node.wait_query("shop", "done(1)");
    let deaf = world.program("deaf.pl", &program.replace("order(N)", "other(N)"));
    world.run_ok(["rebuild", "shop", &deaf]);
    let why = "because the new program has no facts of done/1";
    let safe = world.run(["rebuild", "accept", "shop", "--safe"]);
    assert!(safe.code == 2 && safe.stderr.contains(why), "{safe:?}");
    let script = world.run(["rebuild", "accept", "shop"]);
    assert!(script.code == 2 && script.stderr.contains(why), "{script:?}");
    assert!(script.stderr.contains("add --yes"), "{script:?}");
    let answer = |keys| {
        let mut terminal = Terminal::start(world.command(["rebuild", "accept", "shop"]));
        terminal.until(why);
        terminal.until("[y/N]");
        terminal.keys(keys);
        terminal.wait()
    };
    assert_eq!(answer("\n"), 2);
    assert_eq!(node.query("shop", "done(N)"), ["N = 1"]);
    assert_eq!(answer("y\n"), 0);
    node.wait_query("shop", "\\+ done(_)");
}
