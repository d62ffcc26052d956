% The work of `synod bench compute`. It is the same text for an agent and for swipl.

:- use_module(library(clpfd)).
:- dynamic(item/2).

seconds(Work, Seconds) :-
    garbage_collect,
    statistics(cputime, Begin),
    once(work(Work)),
    statistics(cputime, End),
    Seconds is End - Begin.

work(recursion) :- fib(28, 317811).
work(lists) :- numlist(1, 400, List), forall(between(1, 100, _), reversed(List, _)).
work(text) :-
    forall(between(1, 100000, N),
           ( format(string(Text), "item ~d of ~a", [N, all]), split_string(Text, " ", "", Words),
             atomic_list_concat(Words, -, _) )).
work(clpfd) :-
    forall(between(1, 15, _), ( length(Queens, 20), Queens ins 1..20, safe(Queens), labeling([ff], Queens) )).
work(tables) :- aggregate_all(count, path(_, _), 160000), abolish_all_tables.
work(assert) :-
    forall(between(1, 200000, N), assertz(item(N, N))),
    forall(between(1, 200000, N), retract(item(N, _))).

fib(N, N) :- N < 2, !.
fib(N, F) :- A is N - 1, B is N - 2, fib(A, FA), fib(B, FB), F is FA + FB.

reversed([], []).
reversed([X|Xs], Ys) :- reversed(Xs, Zs), append(Zs, [X], Ys).

safe([]).
safe([Queen|Others]) :- foldl(apart(Queen), Others, 1, _), safe(Others).

apart(Queen, Other, Rows, Next) :- Queen #\= Other, abs(Queen - Other) #\= Rows, Next is Rows + 1.

:- table path/2.
path(From, From) :- between(1, 400, From).
path(From, To) :- path(From, Via), To is Via mod 400 + 1.
