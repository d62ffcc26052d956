/** Negation as other systems have it. library(dcgs) refuses `\+`, so that the host writes `-` for it when it reads a program. */

:- module(synod_negation, [(-)/3, (not)/1]).

:- use_module(library(dcgs), [phrase/3]).

:- meta_predicate(-(2, ?, ?)).
:- meta_predicate(not(0)).

%% -(:Body)// is semidet.
%
% Describes nothing, where Body does not describe what follows.
-(Body, S0, S) :-
    \+ phrase(Body, S0, _),
    S0 = S.

%% not(:Goal) is semidet.
not(Goal) :-
    \+ Goal.
