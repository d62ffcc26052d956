:- use_module(library(swi)).

/* Symbolic differentiation
   d(Expression, Variable, Derivative) */

d(X, X, 1) :- atom(X), !.
d(C, _, 0) :- atomic(C), !.
d(-U, X, -DU) :- d(U, X, DU).
d(U+V, X, DU+DV) :- d(U, X, DU), d(V, X, DV).
d(U-V, X, DU-DV) :- d(U, X, DU), d(V, X, DV).
d(U*V, X, U*DV+V*DU) :- d(U, X, DU), d(V, X, DV).
d(U/V, X, (V*DU-U*DV)/V^2) :- d(U, X, DU), d(V, X, DV).
d(U^N, X, N*U^M*DU) :- number(N), M is N-1, d(U, X, DU).
d(sin(U), X, cos(U)*DU) :- d(U, X, DU).
d(cos(U), X, -sin(U)*DU) :- d(U, X, DU).
d(exp(U), X, exp(U)*DU) :- d(U, X, DU).
d(log(U), X, DU/U) :- d(U, X, DU).

simplify(E, S) :-
	compound(E), !,
	E =.. [F|Args],
	maplist(simplify, Args, Args1),
	E1 =.. [F|Args1],
	( rule(E1, E2) -> simplify(E2, S) ; S = E1 ).
simplify(E, E).

rule(0+X, X).
rule(X+0, X).
rule(X-0, X).
rule(0*_, 0).
rule(_*0, 0).
rule(1*X, X).
rule(X*1, X).
rule(X^1, X).
rule(_^0, 1).
rule(0/_, 0).
rule(-(0), 0).
rule(X*N, N*X) :- number(N), \+ number(X).
rule(N*(M*X), K*X) :- number(N), number(M), K is N*M.
rule(E, V) :- E =.. [Op,A,B], memberchk(Op, [+,-,*]), number(A), number(B), V is E.

eval_at(X, Value, E, V) :-
	subst(X, Value, E, G),
	V is G.

subst(X, V, X, V) :- !.
subst(_, _, E, E) :- atomic(E), !.
subst(X, V, E, G) :- mapargs(subst(X, V), E, G).

show(E) :-
	d(E, x, D0),
	simplify(D0, D),
	writeq(E), write(' --> '), writeq(D),
	catch((eval_at(x, 2, D, V), format('   at 2: ~4f', [V])), error(Err, _), (write('   '), print(Err))),
	nl.

:- initialization(main).
main :-
	maplist(show, [3*x^2+2*x+1, x*x*x, sin(x^2), exp(-x), (x+1)/(x-1), log(x)*a, cos(3*x), 5]).