% Three meta-interpreters

:- use_module(library(swi)).
:- dynamic app/3, nrev/2, likes/2, friend/2, even/1, loop/1.

app([], L, L).
app([H|T], L, [H|R]) :- app(T, L, R).

nrev([], []).
nrev([H|T], R) :- nrev(T, RT), app(RT, [H], R).

likes(ann, X) :- friend(X, ann), \+ X = carl.
friend(bob, ann).
friend(carl, ann).
friend(dora, ann).

even(0).
even(N) :- N > 0, M is N-2, even(M).

loop(X) :- loop(X).

% 1. vanilla
solve(true) :- !.
solve((A, B)) :- !, solve(A), solve(B).
solve((A ; B)) :- !, ( solve(A) ; solve(B) ).
solve(\+ A) :- !, \+ solve(A).
solve(H) :- predicate_property(H, built_in), !, call(H).
solve(H) :- clause(H, B), solve(B).

% 2. with a limit of the depth
solve(true, _) :- !.
solve(_, 0) :- !, throw(depth_exceeded).
solve((A, B), D) :- !, solve(A, D), solve(B, D).
solve(H, _) :- predicate_property(H, built_in), !, call(H).
solve(H, D) :- D1 is D-1, clause(H, B), solve(B, D1).

% 3. with a proof
:- op(800, xfx, because).

prove(true, true) :- !.
prove((A, B), (P, Q)) :- !, prove(A, P), prove(B, Q).
prove(H, H because system) :- predicate_property(H, built_in), !, call(H).
prove(H, H because P) :- clause(H, B), prove(B, P).

explain(P) :- explain(P, 0).

explain(true, _) :- !.
explain((P, Q), I) :- !, explain(P, I), explain(Q, I).
explain(H because P, I) :-
    tab(I), print(H),
    ( P == true -> write('  (fact)') ; P == system -> write('  (built in)') ; true ),
    nl,
    J is I+3,
    ( atom(P) -> true ; explain(P, J) ).

main :-
    solve(nrev([1,2,3,4], R)), writeln(R),
    forall(solve(likes(ann, X)), writeln(X)),
    findall(A+B, solve(app(A, B, [x,y])), L), print(L), nl,
    solve(even(4), 10), writeln(even),
    catch(solve(loop(1), 50), E, writeln(caught(E))),
    prove(likes(ann, Y), Proof), format("~w~n", [Y]), explain(Proof),
    prove(even(2), Proof2), explain(Proof2),
    listing(likes/2),
    listing(even/1).

:- initialization(main).
