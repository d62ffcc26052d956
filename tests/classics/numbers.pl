% Sieve, tabling, and some number loops

:- use_module(library(swi)).
:- table fib/2.
:- table path/2.

fib(0, 0).
fib(1, 1).
fib(N, F) :-
	N > 1,
	N1 is N-1, N2 is N-2,
	fib(N1, F1), fib(N2, F2),
	F is F1+F2.

% left recursion needs the table
path(X, Y) :- path(X, Z), arc(Z, Y).
path(X, Y) :- arc(X, Y).

arc(1, 2).  arc(2, 3).  arc(3, 1).  arc(3, 4).

primes(N, Ps) :- numlist(2, N, L), sieve(L, Ps).

sieve([], []).
sieve([P|Xs], [P|Ps]) :-
	exclude([X]>>(0 is X mod P), Xs, Ys),
	sieve(Ys, Ps).

perfect(N) :-
	M is N // 2,
	aggregate_all(sum(D), (between(1, M, D), N mod D =:= 0), N).

collatz(1, 0) :- !.
collatz(N, S) :-
	( N mod 2 =:= 0 -> M is N // 2 ; M is 3*N+1 ),
	collatz(M, S0),
	succ(S0, S).

gcd_all(L, G) :- foldl([X,Y,Z]>>(Z is gcd(X, Y)), L, 0, G).

main :-
	primes(60, Ps), writeln(Ps),
	forall(member(N, [10, 50, 100]), (fib(N, F), format('fib(~w) = ~D~n', [N, F]))),
	findall(Y, path(1, Y), Ys0), sort(Ys0, Ys), print(Ys), nl,
	findall(P, (between(1, 500, P), perfect(P)), Perfect), writeln(perfect=Perfect),
	aggregate_all(max(S-N), (between(1, 30, N), collatz(N, S)), Max),
	writeln(Max),
	gcd_all([84, 126, 210], G), plus(G, 1, G1), writeln(G/G1),
	X is 2**100, Y0 is 7 rdiv 21, Z is max(3, 2.5) + truncate(2.7), writeln([X, Y0, Z]),
	A is 2 ** -1, B is 7 / 2, C is sign(-3) + random(1), writeln([A, B, C]),
	forall(between(1, 3, I), (tab(I), write(I), nl)),
	catch(succ(_, 0), _, true) -> true ; writeln('no predecessor of 0').

:- initialization(main).
