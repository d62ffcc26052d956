% What an invariant may call beside the built-in predicates. A program may have predicates of these names, so each calls only
% itself, ISO Prolog, and names with a `$`. Those that call an argument are known to `analysis.rs`.

once(G) :- call(G), !.
forall(C, A) :- \+ (C, \+ A).

aggregate_all(count, G, N) :- findall(x, G, Xs), '$length'(Xs, N).
aggregate_all(sum(X), G, N) :- findall(X, G, Xs), '$sum_list'(Xs, N).
aggregate_all(max(X), G, N) :- findall(X, G, Xs), '$list_max'(Xs, N).
aggregate_all(min(X), G, N) :- findall(X, G, Xs), '$list_min'(Xs, N).
aggregate_all(bag(X), G, Xs) :- findall(X, G, Xs).
aggregate_all(set(X), G, Set) :- findall(X, G, Xs), '$sort'(Xs, Set).

maplist(_, []).
maplist(G, [A|As]) :- call(G, A), maplist(G, As).
maplist(_, [], []).
maplist(G, [A|As], [B|Bs]) :- call(G, A, B), maplist(G, As, Bs).
foldl(_, [], S, S).
foldl(G, [A|As], S0, S) :- call(G, A, S0, S1), foldl(G, As, S1, S).

member(X, [Y|Ys]) :- ( X = Y ; member(X, Ys) ).
memberchk(X, [Y|Ys]) :- ( X = Y -> true ; memberchk(X, Ys) ).
append([], Ys, Ys).
append([X|Xs], Ys, [X|Zs]) :- append(Xs, Ys, Zs).
select(X, [X|Xs], Xs).
select(X, [Y|Xs], [Y|Ys]) :- select(X, Xs, Ys).
last([X], X).
last([_|Xs], X) :- last(Xs, X).
reverse(Xs, Ys) :- '$reverse'(Xs, [], Ys).
'$reverse'([], Ys, Ys).
'$reverse'([X|Xs], Ys, Zs) :- '$reverse'(Xs, [X|Ys], Zs).
nth0(N, Xs, X) :- '$nth'(Xs, 0, N, X).
nth1(N, Xs, X) :- '$nth'(Xs, 1, N, X).
'$nth'([X|_], N, N, X).
'$nth'([_|Xs], I, N, X) :- I \== N, J is I+1, '$nth'(Xs, J, N, X).

between(L, H, X) :- nonvar(X), !, X // 1 >= L, X =< H.
between(L, H, X) :- L =< H, ( X = L ; M is L+1, between(M, H, X) ).

compare(O, A, B) :- ( A @< B -> O = (<) ; A == B -> O = (=) ; O = (>) ).
functor(T, Name, N) :- T =.. [Name|As], '$length'(As, N).
arg(N, T, A) :- T =.. [_|As], '$nth'(As, 1, N, A).
atom_length(A, N) :- atom_chars(A, Cs), '$length'(Cs, N).
