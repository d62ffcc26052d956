//! Tests of the command line and of the control socket, with the real program.

mod api_page;
mod audit;
mod builtins;
mod classics;
mod consent;
mod dev;
mod edges;
mod exploring;
mod http;
mod limits;
mod lines;
mod log;
mod modules;
mod pengines;
mod propose;
pub(crate) mod pty;
mod readme;
mod repl;
mod requests;
mod run;
mod spaces;
mod start;
mod status;
mod testing;
mod tools;
mod verbs;
mod watch;

/// A program with facts, a transaction and output.
const SHOP: &str = "
:- use_module(library(synod)).
:- use_module(library(lists)).
:- replicated(stock/2).

on(start) :- write(open), nl.
on(event(_, From, arrived(Item, N))) :-
    (   retract(stock(Item, N0)) -> true ; N0 = 0 ),
    N1 is N0 + N,
    assertz(stock(Item, N1)),
    write(arrived(From, Item, N1)), nl.

sell(Item, N) :-
    transaction((retract(stock(Item, N0)), N0 >= N, N1 is N0 - N, assertz(stock(Item, N1)))).

for_ever :- repeat, fail.

count(0).
count(N) :- count(N0), N is N0 + 1.
";
