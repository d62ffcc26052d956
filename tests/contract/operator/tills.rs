//! Two agents beside the shop, one on each engine, whose programs never change. All that they write depends on what their
//! runs take from outside: inputs, imports, the shop's answers, the clock, chance and ids.

use super::clients::Clients;
use super::replicas::Replicas;
use super::round::Round;
use super::shop::SHOP;
use super::violation::{Checked, Rule, eventually};
use crate::support::has_swi;
use serde_json::json;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// The time between two sales of the load.
const PACE: Duration = Duration::from_millis(700);

/// `TILL` stands for the agent's name, so that no two agents share a predicate.
const PROGRAM: &str = r#":- use_module(library(synod)).
:- agent(record(all)).
:- replicated(TILL_stock(item:atom, left:integer) + unique(item)).
:- replicated(TILL_sale(id:integer, item:atom, seen:term) + unique(id)).
:- replicated(TILL_receipt(sale:integer, sales:integer, seen:term) + references(sale, TILL_sale(id))).
:- exported(sell(+id:integer), [writes]).
:- table offered/1.
:- dynamic(withdrawn/1).

offered(Item) :- TILL_stock(Item, Left), Left > 0, \+ withdrawn(Item).

outside(seen(Id, Now, Luck, Edition)) :-
    new_id(Id),
    get_time(Now),
    random_between(1, 1000000, Luck),
    catch(remote(shop, edition(Edition), [timeout(2)]), error(_, _), Edition = unknown).

sell(Sale) :-
    (   offered(Item) ->
        retract(TILL_stock(Item, Before)), Left is Before-1, assertz(TILL_stock(Item, Left))
    ;   Item = nothing
    ),
    outside(Seen),
    assertz(TILL_sale(Sale, Item, Seen)),
    broadcast(TILL_sold(Sale)).

% The count shows whether calls and handlers are repeated in the order of their commits.
on(event(_, _, TILL_sold(Sale))) :-
    count_facts(TILL_sale(_, _, _), Sales),
    outside(Seen),
    assertz(TILL_receipt(Sale, Sales, Seen)).
"#;

#[derive(Clone)]
pub(super) struct Till {
    pub(super) name: String,
    pub(super) path: String,
}

/// Deploys a till for each engine, under names that begin alike.
pub(super) fn open(round: &mut Round<'_>, prefix: &str) -> Checked {
    round.tills.clear();
    for engine in ["scryer", "swi"].into_iter().filter(|it| *it != "swi" || has_swi(super::TEST)) {
        let name = format!("{prefix}_{engine}");
        let library = if engine == "swi" { "random" } else { "swi" };
        let text =
            format!(":- use_module(library({library})).\n{}", PROGRAM.replace("TILL", &name));
        let path = round.replicas.files.program(&format!("{name}.pl"), &text);
        round.must(0, &["deploy", &path, "--engine", engine])?;
        round.tills.push(Till { name, path });
    }
    Ok(())
}

/// Imports two more items for each till.
pub(super) fn restock(round: &mut Round<'_>) -> Checked {
    let lot = round.clients.next_serial();
    let stock = |Till { name, .. }: &Till| {
        format!("{name}_stock(tea{lot}, 2).\n{name}_stock(jam{lot}, 1).\n")
    };
    let facts: String = round.tills.iter().map(stock).collect();
    let path = round.replicas.files.program("stock.pl", &facts);
    if facts.is_empty() {
        return Ok(());
    }
    let args = ["import", &path, "--space", SHOP, "--only-new"];
    // After an attempt whose answer was lost, the tills may have sold some of the items.
    round.must(0, &args[..4]).or_else(|_| eventually(|| round.must(0, &args))).map(drop)
}

impl Till {
    /// Makes a sale on a replica.
    pub(super) fn sell(&self, clients: &Clients<'_>, n: usize) -> Checked {
        let inputs = json!({ "id": clients.next_serial() });
        let (status, body) = clients.call_agent(n, &self.name, "sell", &inputs);
        Rule::ReadyServes
            .demand(status == 200, || format!("{} on r{n} answers {status} {body}", self.name))
    }
}

/// Makes sales on all replicas until `is_over` is set. Whatever becomes of one, the log has to tell it.
pub(super) fn keep_busy(
    tills: &[Till],
    replicas: &Replicas,
    clients: &Clients<'_>,
    is_over: &AtomicBool,
) {
    for (turn, till) in
        tills.iter().cycle().enumerate().take_while(|_| !is_over.load(Ordering::Relaxed))
    {
        let n = replicas.started().into_iter().cycle().nth(turn);
        drop(till.sell(clients, n.unwrap_or_default()));
        std::thread::sleep(PACE);
    }
}
