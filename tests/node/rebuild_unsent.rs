//! Tests of exchanges with agents that have letters or have paused: what they have yet to send is not lost unasked.

use crate::world::{Node, World, wait_for};

/// Counts orders, and fails at those that cost more than `most`. `then` is what it does besides.
fn program(most: u64, then: &str) -> String {
    format!(
        ":- use_module(library(synod)).\n:- replicated(sent/1).\n:- agent(letters(errors)).\n\
         on(event(_, _, order(N, Sum))) :- Sum =< {most}, assertz(sent(N)), {then}.\n"
    )
}

/// Broadcasts orders of this sum.
fn order(node: &Node, numbers: std::ops::Range<u64>, sum: u64) {
    for n in numbers {
        node.broadcast(&format!("order({n}, {sum})"));
    }
}

fn count(world: &World, args: &[&str], part: &str) -> usize {
    world.run(args).stdout.matches(part).count()
}

#[test]
fn terms_that_letters_would_send_keep_an_agent_from_being_exchanged() {
    let world = World::new();
    let lax = program(100, "broadcast(ship(N))");
    let node = world.up_with("orders", &lax);
    order(&node, 0..2, 1);
    node.wait_query("orders", "sent(1)");
    let strict = world.program("strict.pl", &program(10, "broadcast(ship(N))"));
    world.run_ok(["rebuild", "orders", &strict, "--swap"]);
    order(&node, 2..5, 50);
    node.wait_agent("orders", |agent| agent["letters"] == 3);
    // The second finds the rebuild running.
    for _ in 0..2 {
        let back = world.run(["rebuild", "back", "orders"]);
        assert!(back.code == 2 && back.stderr.contains("order(4,50) at"), "{back:?}");
    }
    world.run_ok(["rebuild", "drop", "orders"]);
    let lax = world.program("lax.pl", &lax);
    let swap = world.run(["rebuild", "orders", &lax, "--swap"]);
    assert!(swap.code == 2 && swap.stderr.contains("would never be sent"), "{swap:?}");
    world.run_ok(["rebuild", "drop", "orders"]);
    // As the refusal advises.
    world.run_ok(["agent", "stop", "orders"]);
    world.run_ok(["run", "--detach", "--agent", "orders", &lax]);
    wait_for("all to be sent", || {
        count(&world, &["log", "show", "--functor", "ship/1"], "ship(") == 5
    });
    assert_eq!(node.query("orders", "sent(N)").len(), 5);
    node.down();
}

#[test]
fn a_paused_agent_is_rebuilt_and_taken_back() {
    for (then, is_refused) in [("true", false), ("publish(news, N)", true)] {
        let world = World::new();
        let node = world.up(&[]);
        let lax = world.program("orders.pl", &program(100, then));
        world.run_ok(["run", "--detach", "--pause-after", "2", &lax]);
        order(&node, 0..2, 1);
        let strict = world.program("strict.pl", &program(10, then));
        world.run_ok(["rebuild", "orders", &strict, "--swap"]);
        order(&node, 2..4, 50);
        node.wait_agent("orders", |agent| agent["state"] == "paused");
        order(&node, 4..9, 1);
        let back = world.run(["rebuild", "back", "orders"]);
        if is_refused {
            assert!(back.code == 2 && back.stderr.contains("order(3,50) at"), "{back:?}");
            let accepted = world.run(["rebuild", "accept", "orders", "--yes"]);
            assert!(
                accepted.code == 0 && accepted.stderr.contains("order(3,50) at"),
                "{accepted:?}"
            );
        } else {
            assert_eq!(back.code, 0, "{back:?}");
        }
        order(&node, 9..10, 50);
        node.wait_query("orders", "sent(9)");
        assert_eq!(node.query("orders", "sent(N)").len(), 10, "each order once");
        assert!(world.run_ok(["rebuild", "diff", "orders"]).contains("PUT ASIDE"));
        node.down();
    }
}

#[test]
fn the_same_facts_in_another_order_are_named() {
    let world = World::new();
    let text = program(100, "true");
    let node = world.up_with("orders", &text);
    order(&node, 0..2, 1);
    node.wait_query("orders", "sent(1)");
    for (text, is_named) in [(text.clone(), false), (text.replace("assertz", "asserta"), true)] {
        world.run_ok(["rebuild", "orders", &world.program("new.pl", &text)]);
        let diff = world.run(["rebuild", "diff", "orders"]);
        assert_eq!(diff.stderr.contains("sent/1, in another order"), is_named, "{diff:?}");
        world.run_ok(["rebuild", "drop", "orders"]);
    }
    node.down();
}

#[test]
fn a_second_agent_with_the_same_program_is_a_warning() {
    let world = World::new();
    let text = program(100, "true");
    let node = world.up_with("orders", &text);
    for (name, text, is_named) in [("copy", text, true), ("other", program(10, "true"), false)] {
        let ran = world.run(["run", "--detach", &world.program(&format!("{name}.pl"), &text)]);
        assert_eq!(
            (ran.code, ran.stderr.contains("orders has the same program")),
            (0, is_named),
            "{ran:?}"
        );
    }
    node.down();
}
