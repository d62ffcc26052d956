//! One piece of work has one idempotency key, and other work has another.

use super::{deploy, engines, posting, transact, up_again};
use crate::provider::Provider;
use crate::world::{Node, World, wait_for};
use std::collections::BTreeSet;

#[test]
fn a_resumed_compensation_keeps_its_key() {
    let program = ":- workflow(order/1).
        order(How) :- post([charge, How], []), compensate(refund(How)), throw(sold_out).
        refund(alone) :- post([refund, alone], [retries(0)]).
        refund(joined) :- await_all([post([refund, joined], [retries(0)]), post([notice], [])]).";
    for engine in engines() {
        let provider = Provider::new(|calls| {
            let path = &calls.last().unwrap().path;
            let is_early = calls.iter().filter(|it| it.path == *path).count() <= 2;
            if path.starts_with("/refund/") && is_early { "garbled" } else { "200 OK" }
        });
        let world = World::new();
        let node = world.up(&["--allow-http", &provider.place]);
        deploy(&world, engine, &posting(&provider, program));
        let both = |goal: &str| format!("forall(member(K, [alone, joined]), {goal})");
        transact(&node, &both("start_workflow(K, order(K))"));
        for attempts in [2, 4] {
            wait_for("the refunds", || provider.calls("/refund/").len() == attempts);
            node.wait_query("a", &both("workflow_status(K, parked)"));
            transact(&node, &both("synod:command_workflow(K, resume)"));
        }
        node.wait_query("a", &both("workflow_status(K, error(sold_out))"));
        let seen = ["/refund/alone", "/refund/joined", "/notice"]
            .map(|it| (provider.calls(it).len(), provider.keys(it)));
        assert_eq!(seen, [(3, 1), (3, 1), (1, 1)], "{engine}");
        assert_eq!(provider.keys("/"), 5, "{engine}");
    }
}

#[test]
fn after_a_restore_only_the_same_work_has_the_same_key_and_no_id_comes_again() {
    // Ids come in blocks, and a restore shifts those by a few. So many are drawn, and a sample is kept.
    let program = ":- workflow([begun/0, till/0]).
        begun :- post([begun], []).
        till :- await_signal(pay(_), []), post([pay], []), forall(between(1, 30000, _), draw).
        draw :- new_id(Id), ( Id mod 100 =:= 0 -> assertz(done(id, Id)) ; true ).";
    let (world, provider) = (World::new(), Provider::new(|_| "200 OK"));
    let flags = ["--allow-http", &provider.place];
    let node = world.up(&flags);
    deploy(&world, "scryer", &posting(&provider, program));
    provider.hold(true);
    transact(&node, "start_workflow(till, till), start_workflow(begun, begun)");
    wait_for("the request", || provider.keys("/begun") == 1);
    let backup = world.path().join("a.synod");
    world.run_ok(["backup".as_ref(), backup.as_os_str()]);
    provider.hold(false);
    let pay = |node: &Node, who: &str| {
        transact(node, &format!("signal_workflow(till, pay({who}))"));
        node.wait_query("a", "workflow_status(till, ok(_)), workflow_status(begun, ok(_))");
    };
    let ids = |world: &World| -> BTreeSet<_> {
        world.run_ok(["facts", "done(id, _)"]).lines().map(str::to_owned).collect()
    };
    pay(&node, "ann");
    let lost = ids(&world);
    node.down();

    let restored = World::new();
    restored.run_ok(["restore".as_ref(), backup.as_os_str()]);
    let node = up_again(&restored, &flags);
    pay(&node, "bob");
    let seen = ["/begun", "/pay"].map(|it| (provider.calls(it).len(), provider.keys(it)));
    let repeated = ids(&restored).intersection(&lost).count();
    assert_eq!((seen, repeated), ([(2, 1), (2, 2)], 0));
}
