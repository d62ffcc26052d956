% The agent of `synod bench call` that others call.

:- use_module(library(synod)).
:- use_module(library(between)).

:- exported([stock/2, n/2]).

stock(_Item, 3).

% X is each number up to Max.
n(Max, X) :-
    between(1, Max, X).
