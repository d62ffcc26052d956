% The agent of `synod bench web` whose facts clients follow.

:- use_module(library(synod)).

:- replicated(account/2).   % Key, N

on(event(_Position, _From, set(Key, N))) :-
    set(Key, N).

set(Key, N) :-
    (   retract(account(Key, _)) -> true
    ;   true
    ),
    assertz(account(Key, N)).
