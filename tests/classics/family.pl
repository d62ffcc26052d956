% family tree

:- use_module(library(swi)).

parent(margaret, john).
parent(margaret, susan).
parent(henry, john).
parent(henry, susan).
parent(john, peter).
parent(john, lucy).
parent(mary, peter).
parent(mary, lucy).
parent(susan, tom).
parent(lucy, emma).

male(henry).
male(john).
male(peter).
male(tom).
female(margaret).
female(susan).
female(mary).
female(lucy).
female(emma).

born(henry, 1931).   born(margaret, 1934).
born(john, 1958).    born(susan, 1961).
born(mary, 1960).    born(peter, 1985).
born(lucy, 1988).    born(tom, 1990).
born(emma, 2015).

father(F, C) :- parent(F, C), male(F).
mother(M, C) :- parent(M, C), female(M).
grandparent(G, C) :- parent(G, P), parent(P, C).

sibling(X, Y) :-
    parent(P, X), female(P),
    parent(P, Y),
    X \= Y.

cousin(X, Y) :- parent(P, X), parent(Q, Y), sibling(P, Q).

ancestor(X, Y) :- parent(X, Y).
ancestor(X, Y) :- parent(X, Z), ancestor(Z, Y).

generation(X, 0) :- \+ parent(_, X), !.
generation(X, N) :-
    aggregate_all(max(M), (parent(P, X), generation(P, M)), Max),
    succ(Max, N).

main :-
    forall(father(F, C), format('~w is the father of ~w~n', [F, C])),
    forall(mother(M, emma), format("~w is the mother of emma~n", M)),
    setof(G, C^grandparent(G, C), Gs),
    format('Grandparents: ~w~n', [Gs]),
    ( setof(X-Y, (cousin(X, Y), X @< Y), Cs) -> true ; Cs = [] ),
    print(Cs), nl,
    findall(A, ancestor(A, emma), As0),
    sort(As0, As),
    atomic_list_concat(As, ', ', Text),
    format('Ancestors of emma: ~a~n', [Text]),
    aggregate_all(count, parent(_, _), Count),
    aggregate_all(max(Year, Who), born(Who, Year), max(Latest, Youngest)),
    format('~d facts, youngest: ~w (~d)~n', [Count, Youngest, Latest]),
    forall(member(P, [henry, peter, emma]),
           ( generation(P, Gen), format('~w~t~12|~w~n', [P, Gen]) )).

:- initialization(main).
