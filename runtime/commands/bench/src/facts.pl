:- use_module(library(synod)).
:- replicated([item/3, reading/3+ordered(2), job/2]).

on(event(_, _, sold(Key))) :-
    retract(item(Key, Customer, Count0)),
    Count is Count0 + 1,
    assertz(item(Key, Customer, Count)).
on(event(_, _, clear)) :-
    retractall(job(_, _)).
on(event(_, _, nothing)).

window(From) :-
    findall(Device-Value, ascending(Time, reading(Device, Time, Value), [Time >= From, Time < From + 334]), Found),
    length(Found, 334).

top(_) :-
    findall(Device-Value, descending(Time, reading(Device, Time, Value), [limit(3)]), [_, _, _]).

take_first(_) :- retract(job(_, _)), !.
take_by_key(Key) :- retract(job(Key, _)), !.
