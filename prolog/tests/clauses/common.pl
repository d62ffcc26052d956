% What generated clauses call, and how they are called. SWI-Prolog and the engine both load this.

% No integer selects a clause here: in a program where one does, is/2 is compiled in another way.
n(X) :- ( X = 1 ; X = 2 ).
any(_).
any(_, _).
same(X, X).
pack(A, p(A)).
pack(A, B, p(A, B)).
pack(A, B, C, p(A, B, C)).
unpack(p(A, B, C, D), A, B, C, D).
% Its frame takes the place of its caller's before it looks at its arguments.
late(A, B, C) :- scrub, C = p(A, B).

% Writes over frames that have ended.
scrub :- scrub(3, junk, junk, junk, junk, junk, junk).
scrub(N, A, B, C, D, E, F) :- ( N > 0 -> M is N-1, scrub(M, A, B, C, D, E, F), any(A, B), any(C, D), any(E, F) ; true ).

% The ways to call a predicate. Unbound arguments are on the stack, and some are one variable.
called(free, P, R) :- call(P, A, B, C, D), R = r(A, B, C, D).
called(bound, P, R) :- call(P, 1, 2, 3, D), R = r(D).
called(mixed, P, R) :- call(P, 2, h(A, B), 1, D), R = r(A, B, D).
called(shared, P, R) :- call(P, f(A), 0, C, C), R = r(A, C).

answer(Way, P, R) :- called(Way, P, R), scrub.

% Binds the variables of terms to v(0), v(1), ...
numbered([], N, N).
numbered([T|Ts], N0, N) :-
    (   var(T) -> T = v(N0), N1 is N0+1
    ;   atomic(T) -> N1 = N0
    ;   T = [A|B] -> numbered([A, B], N0, N1)
    ;   T =.. Parts, numbered(Parts, N0, N1)
    ),
    numbered(Ts, N1, N).

% For the evaluator, which leaves some errors to the machine.
holds([], _).
holds([Way-Wanted|Ways], P) :-
    (   Wanted == error -> true
    ;   findall(R, answer(Way, P, R), Found), numbered(Found, 0, _), Found == Wanted
    ),
    holds(Ways, P).
