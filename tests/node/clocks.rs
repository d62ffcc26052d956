//! What a clock that was wrong leaves in a log.

use crate::nodes::clock::Clocks;
use crate::support::skip;
use crate::world::{Node, World};

#[test]
fn a_log_whose_time_is_ahead_is_warned_of_where_times_are_asked_for() {
    let Some(clocks) = Clocks::new() else { return skip("clocks", "libfaketime is not installed") };
    let world = World::new();
    clocks.set(world.path(), 365 * 86_400);
    let mut command = world.command(["up"]);
    clocks.give(&mut command, world.path());
    let node = Node::start(command, &world.data);
    node.broadcast("early");
    node.down();
    let node = world.up_with("a", "p.");
    for words in [
        &["status"][..],
        &["query", "p", "--as-of", "1s ago"],
        &["log", "show", "--since", "5s ago"],
    ] {
        let ran = world.run(words);
        let said = format!("{}{}", ran.stdout, ran.stderr);
        assert!(said.contains("s ahead of this clock"), "{words:?}: {ran:?}");
    }
    assert!(!world.run(["log", "show"]).stderr.contains("ahead"));
    node.down();
}
