//! A query that writes is one transaction, however many answers it has.

use crate::support::has_swi;
use crate::world::World;

const SHOP: &str = ":- use_module(library(synod)).
:- replicated(price/2).
raise(Item) :- retract(price(Item, Old)), New is Old + 10, assertz(price(Item, New)).
";

#[test]
fn an_error_after_many_answers_leaves_nothing_written() {
    let engines = ["scryer"].into_iter().chain(has_swi("query_writes").then_some("swi"));
    for engine in engines {
        let world = World::new();
        let node = world.up_with("shop", &format!("{SHOP}:- agent(engine({engine}))."));
        let fill = "forall(between(1, 40, I), assertz(price(I, 1))), assertz(price(last, unset))";
        world.run_ok(["transact", fill]);
        let raised = || node.query("shop", "price(I, 11)").len();
        let thrown = world.run(["query", "raise(I)"]);
        assert!(thrown.code == 2 && thrown.stdout.is_empty(), "{thrown:?}");
        assert_eq!(raised(), 0, "{engine}");

        assert_eq!(world.run_ok(["query", "--limit", "5", "raise(I)"]).matches("I = ").count(), 5);
        assert_eq!(raised(), 5, "{engine}: no answer beyond the limit is computed");
        world.run_ok(["transact", "retract(price(last, _))"]);
        assert_eq!(world.run_ok(["query", "raise(I)"]).matches("I = ").count(), 40);
        assert_eq!(raised(), 35, "{engine}");
        node.down();
    }
}
