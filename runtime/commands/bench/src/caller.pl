% The agent of `synod bench call` that calls another one. Each event is a number of calls.

:- use_module(library(synod)).
:- use_module(library(between)).
:- use_module(library(lists)).

on(event(_Position, _From, calls(Count))) :-
    (   between(1, Count, _),
        \+ shop::stock(apple, 3),
        throw(wrong)
    ;   true
    ).
% All answers of a goal, several times.
on(event(_Position, _From, answers(Count, Times))) :-
    (   between(1, Times, _),
        findall(X, shop::n(Count, X), Xs),
        \+ length(Xs, Count),
        throw(wrong)
    ;   true
    ).
% The first answers of goals that have many more.
on(event(_Position, _From, first(Count))) :-
    (   between(1, Count, _),
        \+ shop::n(1000000, 1),
        throw(wrong)
    ;   true
    ).
