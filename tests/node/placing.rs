//! Test of agents that members of a space start on each other's nodes.

use crate::group::{Group, SPACE};
use crate::world::wait_for;

const BANK: &str = "
:- use_module(library(synod)).
:- use_module(rates).
:- replicated(total/1).
on(event(_, _, add(N))) :-
    ( retract(total(T0)) -> true ; T0 = 0 ),
    rate(R),
    T is T0+N*R,
    assertz(total(T)).
";

#[test]
fn an_agent_moves_between_nodes_and_loses_no_event() {
    let group = Group::of_three();
    let [alpha, beta, gamma] = [0, 1, 2].map(|n| &group.places[n]);
    let file = alpha.world.program("bank.pl", BANK);
    alpha.world.program("rates.pl", ":- module(rates, [rate/1]).\nrate(2).\n");
    let placed =
        alpha.world.run_ok(["run", &file, "--space", SPACE, "--on", "beta", "--standby", "2"]);
    assert_eq!(placed, "agent bank runs in space shared, on beta, and stands by on gamma, alpha\n");
    let holder = || {
        let agents = beta.node().get("/v1/agents");
        agents[0]["holder"].as_str().map(str::to_owned)
    };
    assert_eq!(holder().as_deref(), Some("beta"));
    let mut sent = 0;
    let mut send = |count: u32| {
        for _ in 0..count {
            alpha.node().broadcast("add(1)");
            sent += 1;
        }
        sent
    };
    send(20);
    // Events go on while it is handed over.
    let moved = std::thread::scope(|scope| {
        let moved = scope.spawn(|| beta.world.run(["agent", "move", "bank", "gamma"]));
        send(100);
        moved.join().unwrap()
    });
    assert_eq!(moved.stdout, "agent bank runs on gamma\n", "{moved:?}");
    wait_for("beta to stand by", || beta.node().get("/v1/agents")[0]["state"] == "standby");
    let total = format!("total({})", 2 * send(20));
    wait_for("all events", || {
        alpha.world.run(["facts", "total(T)"]).stdout == format!("{total}.\n")
    });
    let agents = gamma.node().get("/v1/agents");
    assert_eq!((&agents[0]["state"], &agents[0]["failed"]), (&"running".into(), &0.into()));

    // The same program may be placed again; another one does not seem to be.
    let again = ["run", &file, "--space", SPACE, "--on", "gamma"];
    alpha.world.run_ok(again);
    alpha.world.program("rates.pl", ":- module(rates, [rate/1]).\nrate(3).\n");
    let refused = alpha.world.run(again);
    assert!(refused.code != 0 && refused.stderr.contains("with another program"), "{refused:?}");

    // Who accepts programs is for each node's owner to say, and so is what they may do there.
    let refused =
        gamma.world.run(["run", &file, "--agent", "other", "--space", SPACE, "--on", "alpha"]);
    assert!(refused.stderr.contains("alpha accepts no programs"), "{refused:?}");
    let refused = alpha.world.run(["run", &file, "--space", SPACE, "--on", "beta", "--allow-net"]);
    assert!(refused.stderr.contains("only the owner of a node can grant"), "{refused:?}");
    let refused = alpha.world.run(["run", &file, "--space", SPACE, "--on", "delta"]);
    assert!(refused.stderr.contains("the others are beta, gamma"), "{refused:?}");
}
