% The agent of `synod bench lookup`: it looks up facts by key, or enumerates all.

:- use_module(library(between)).
:- use_module(library(lists)).
:- use_module(library(synod)).

:- replicated(item/2).      % Key, N
:- replicated(sample/1).    % Key that is looked up

on(event(_Position, _From, nothing)).
on(event(_Position, _From, loop(Rounds))) :-
    findall(Key, sample(Key), Keys),
    loop(Rounds, Keys).
on(event(_Position, _From, lookup(Rounds))) :-
    findall(Key, sample(Key), Keys),
    lookup(Rounds, Keys).
on(event(_Position, _From, enumerate)) :-
    enumerate.

% As lookup/2 without the lookups, to measure the overhead of the loop.
loop(Rounds, Keys) :-
    between(1, Rounds, _),
    member(_, Keys),
    fail.
loop(_, _).

lookup(Rounds, Keys) :-
    between(1, Rounds, _),
    member(Key, Keys),
    item(Key, _),
    fail.
lookup(_, _).

enumerate :-
    item(_, _),
    fail.
enumerate.

count(Count) :-
    findall(x, item(_, _), Items),
    length(Items, Count).
