//! What a cancellation or a drop stops, and that nothing keeps it from doing so.

use super::{HEAD, deploy, engines, posting, shown, transact};
use crate::provider::Provider;
use crate::world::{World, wait_for};

#[test]
fn a_cancellation_sends_nothing_that_is_queued_and_undoes_what_was_under_way() {
    let program = ":- workflow(mailing/0).
        mailing :- findall(letter(N), between(1, 30, N), Letters), await_all(Letters).
        letter(N) :- post([send, N], [concurrency(2)]), compensate(post([recall, N], [])).";
    for engine in engines() {
        let (world, provider) = (World::new(), Provider::new(|_| "200 OK"));
        let node = world.up(&["--allow-http", &provider.place]);
        deploy(&world, engine, &posting(&provider, program));
        provider.hold(true);
        transact(&node, "start_workflow(k, mailing)");
        wait_for("two letters", || provider.calls("/send/").len() == 2);
        transact(&node, "cancel_workflow(k)");
        wait_for("only the join and those two to be left", || {
            shown(&world, "k")["branches"].as_array().unwrap().len() == 3
        });
        provider.hold(false);
        node.wait_query("a", "workflow_status(k, error(cancelled))");
        let mut paths: Vec<_> = provider.calls("/").into_iter().map(|it| it.path).collect();
        paths.sort();
        assert_eq!(paths, ["/recall/1", "/recall/2", "/send/1", "/send/2"], "{engine}");
    }
}

#[test]
fn commands_pass_a_dead_letter_and_signals_wait_behind_it() {
    let program = ":- workflow(w/1).
        w(K) :- compensate(assertz(done(K, undone))), await_signal(go, []), spin.
        spin :- spin.";
    let world = World::new();
    let node = world.up(&[]);
    let file = world.program("a.pl", &format!("{HEAD}{program}"));
    world.run_ok(["run", "--detach", &file, "--max-inferences", "100000"]);
    let ends = [
        ("cancel calm", "calm", "cancelled"),
        ("cancel hasty --now", "hasty", "cancelled"),
        ("drop lost", "lost", "dropped"),
    ];
    for (before, (command, key, why)) in ends.into_iter().enumerate() {
        transact(&node, &format!("start_workflow({key}, w({key})), signal_workflow({key}, go)"));
        wait_for("the letter", || node.letters("a").len() > before);
        let position = shown(&world, key)["dead_letters"][0]["position"].clone();
        let said = world.run_ok(["workflow", "show", key]);
        let position = position.as_str().unwrap_or_else(|| panic!("{said}"));
        assert!(said.contains(&format!("dead letter at {position}: ")), "{said}");
        assert!(world.run_ok(["agent", "letters", "a"]).contains(position), "{position}");
        transact(&node, &format!("signal_workflow({key}, more)"));
        world.run_ok(["workflow"].into_iter().chain(command.split(' ')));
        node.wait_query("a", &format!("workflow_status({key}, error({why}))"));
    }
    assert_eq!(node.query("a", "done(K, undone)"), ["K = calm", "K = hasty"]);
    node.wait_agent("a", |it| it["lag"] == 0);
    assert_eq!(node.letters("a").len(), ends.len(), "a bad step has run again");
}

#[test]
fn a_result_that_is_too_large_can_be_dropped() {
    let program = ":- workflow(w/1).
        w(f(Text, Text, Text)) :- findall(x, between(1, 400000, _), Letters), atom_chars(Text, Letters).";
    let world = World::new();
    let node = world.up(&[]);
    deploy(&world, "scryer", &format!("{HEAD}{program}"));
    transact(&node, "start_workflow(k, w(_))");
    node.wait_query("a", "workflow_status(k, parked)");
    world.run_ok(["workflow", "drop", "k"]);
    node.wait_query("a", "workflow_status(k, error(dropped))");
    assert_eq!(node.letters("a").len(), 0);
}
