//! A new version of an agent or a module that lacks what another agent uses is warned of, and loses no event.

use crate::support::has_swi;
use crate::world::World;

const TILL: &str = "
:- use_module(remote(tax), [rate/1]).
:- use_module(net(fees), [fee/1]).
:- replicated(sold/3).
on(event(_, _, sale(N))) :- rate(R), fee(F), assertz(sold(N, R, F)).";

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn an_event_that_needs_a_removed_predicate_is_kept() {
    for engine in ["scryer", "swi"].into_iter().filter(|it| *it != "swi" || has_swi("dependents")) {
        let world = World::new();
        let node = world.up(&[]);
        let said = |args: &[&str]| {
            let ran = world.run(args);
            assert_eq!(ran.code, 0, "{ran:?}");
            ran.stdout + &ran.stderr
        };
        let deploy = |name: &str, text: &str| {
            let text =
                format!(":- use_module(library(synod)).\n:- agent(engine({engine})).\n{text}");
            said(&["deploy", &world.program(name, &text)])
        };
        let publish =
            |text: &str| said(&["module", "publish", "fees", &world.program("fees.pl", text)]);
        let sell = |n: usize| {
            node.broadcast(&format!("sale({n})"));
            node.wait_agent("till", |it| it["letters"] == n);
        };
        let (tax, fees) = (
            ":- exported([rate/1, quote(-net:integer, -gross:integer)]).\nrate(7).\nquote(1, 2).",
            ":- module(fees, [fee/1, unused/0]).\nfee(100).\nunused.",
        );
        deploy("tax.pl", tax);
        publish(fees);
        deploy("till.pl", TILL);

        let plan = deploy(
            "tax.pl",
            ":- exported([rate/2, quote(-net:integer, -tax:integer)]).\nrate(tea, 7).\nquote(1, 2).",
        );
        assert!(plan.contains("rate/1 is no longer exported, but is used by till"), "{plan}");
        assert!(plan.contains("quote no longer has the output gross"), "{plan}");
        sell(1);
        deploy("tax.pl", tax);

        let warned = publish(":- module(fees, [fee/2]).\nfee(tea, 100).");
        assert!(
            warned.contains("fee/1 is no longer exported, but may be used by till"),
            "{warned}"
        );
        assert!(!warned.contains("unused"), "{warned}");
        crate::world::wait_for("the new module", || {
            world.run(["query", "--agent", "till", "fee(_)"]).code != 0
        });
        sell(2);
        publish(fees);
        crate::world::wait_for("the old module", || {
            world.run(["query", "--agent", "till", "fee(_)"]).code == 0
        });
        world.run_ok(["agent", "letters", "till", "--retry", "--all"]);
        node.wait_query("till", "sold(1, 7, 100), sold(2, 7, 100)");
    }
}
