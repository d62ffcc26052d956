% The agent of `synod bench distant`. On Scryer, the checked form runs outside of the evaluator.

:- use_module(library(lists)).
:- use_module(library(synod)).

:- replicated(total/2).     % Key, Sum

on(event(_, _, plain(Key))) :- plain(Key).
on(event(_, _, checked(Key))) :- checked(Key).

plain(Key) :- add(Key, 1).

checked(Key) :-
    catch(N is round(1.2), error(_, _), N = 0),
    add(Key, N).

add(Key, N) :-
    (   retract(total(Key, Sum0)) -> true
    ;   Sum0 = 0
    ),
    Sum is Sum0 + N,
    assertz(total(Key, Sum)).

sum(Sum) :-
    findall(N, total(_, N), Ns),
    sum_list(Ns, Sum).
