% Predicates of Scryer's library(lists), with the same solutions in the same order. What they do in other cases, such as
% errors, is left to the machine by '$beyond', which is not defined. At the end is the interpreter of goals that are built at run time.

append([], Ys, Ys).
append([X|Xs], Ys, [X|Zs]) :- append(Xs, Ys, Zs).

append([], []).
append([Xs|Xss], Ys) :- append(Xs, Rest, Ys), append(Xss, Rest).

member(X, [Y|Ys]) :- '$member'(Ys, Y, X).

'$member'(_, X, X).
'$member'([Y|Ys], _, X) :- '$member'(Ys, Y, X).

memberchk(X, Xs) :- member(X, Xs), !.

select(X, [X|Xs], Xs).
select(X, [Y|Xs], [Y|Ys]) :- select(X, Xs, Ys).

reverse(Xs, Ys) :-
    (   nonvar(Xs) -> '$reverse'(Xs, Ys, [], Xs)
    ;   '$reverse'(Ys, Xs, [], Ys)
    ).

'$reverse'([], [], Ys, Ys).
'$reverse'([_|Xs], [Y|Ys], Zs, Ws) :- '$reverse'(Xs, Ys, [Y|Zs], Ws).

same_length([], []).
same_length([_|Xs], [_|Ys]) :- same_length(Xs, Ys).

nth0(N, Xs, X) :- '$nth_from'(0, N, Xs, X).
nth1(N, Xs, X) :- '$nth_from'(1, N, Xs, X).

'$nth_from'(First, N, Xs, X) :-
    (   integer(N), N >= First -> Skipped is N-First, '$nth'(Xs, Skipped, X)
    ;   var(N), '$skip_max_list'(_, _, Xs, Tail), Tail == [] -> Xs = [Y|Ys], '$nth_any'(Ys, Y, X, First, N)
    ;   '$beyond'
    ).

'$nth_any'(_, X, X, N, N).
'$nth_any'([Y|Ys], _, X, N0, N) :- N1 is N0+1, '$nth_any'(Ys, Y, X, N1, N).

'$nth'(Xs, N, X) :-
    (   var(Xs) -> '$beyond'
    ;   N =:= 0 -> Xs = [X|_]
    ;   Xs = [_|Ys],
        N1 is N-1,
        '$nth'(Ys, N1, X)
    ).

sum_list(Xs, Sum) :- '$sum'(Xs, 0, Sum).

'$sum'([], Sum, Sum).
'$sum'([X|Xs], Sum0, Sum) :- Sum1 is Sum0+X, '$sum'(Xs, Sum1, Sum).

list_max([X|Xs], Max) :- '$max'(Xs, X, Max).

'$max'([], Max, Max).
'$max'([X|Xs], Max0, Max) :- Max1 is max(X, Max0), '$max'(Xs, Max1, Max).

list_min([X|Xs], Min) :- '$min'(Xs, X, Min).

'$min'([], Min, Min).
'$min'([X|Xs], Min0, Min) :- Min1 is min(X, Min0), '$min'(Xs, Min1, Min).

maplist(_, []).
maplist(G, [A|As]) :- call(G, A), maplist(G, As).

maplist(_, [], []).
maplist(G, [A|As], [B|Bs]) :- call(G, A, B), maplist(G, As, Bs).

maplist(_, [], [], []).
maplist(G, [A|As], [B|Bs], [C|Cs]) :- call(G, A, B, C), maplist(G, As, Bs, Cs).

foldl(_, [], S, S).
foldl(G, [A|As], S0, S) :- call(G, A, S0, S1), foldl(G, As, S1, S).

% The clause for a goal is found by its name and arity: there must be none for any goal.
'$called'(true).
'$called'(fail) :- fail.
'$called'(false) :- fail.
'$called'((A, B)) :- '$body'((A, B)), call(A), call(B).
'$called'((A ; B)) :-
    '$body'((A ; B)),
    (   A = (If -> Then) -> ( call(If) -> call(Then) ; call(B) )
    ;   ( call(A) ; call(B) )
    ).
'$called'((If -> Then)) :- '$body'((If -> Then)), ( call(If) -> call(Then) ).
'$called'(\+ Goal) :- \+ Goal.
'$called'(once(Goal)) :- once(Goal).
'$called'(call(Goal)) :- call(Goal).
'$called'(call(Goal, A)) :- call(Goal, A).
'$called'(call(Goal, A, B)) :- call(Goal, A, B).
'$called'(call(Goal, A, B, C)) :- call(Goal, A, B, C).
'$called'(forall(Condition, Action)) :- '$body'((Condition, Action)), forall(Condition, Action).
'$called'(findall(Template, Goal, All)) :- findall(Template, Goal, All).
'$called'(catch(Goal, Catcher, Recovery)) :- catch(Goal, Catcher, Recovery).
'$called'(between(First, Last, N)) :- between(First, Last, N).
'$called'(assertz(Fact)) :- assertz(Fact).
'$called'(asserta(Fact)) :- asserta(Fact).
'$called'(retract(Fact)) :- retract(Fact).
'$called'(retractall(Fact)) :- retractall(Fact).
'$called'(A = B) :- '$no_terminal'(B), A = B.
'$called'(X is E) :- '$expression'(E), X is E.
'$called'(A =:= B) :- '$expression'(A), '$expression'(B), A =:= B.
'$called'(A =\= B) :- '$expression'(A), '$expression'(B), A =\= B.
'$called'(A < B) :- '$expression'(A), '$expression'(B), A < B.
'$called'(A =< B) :- '$expression'(A), '$expression'(B), A =< B.
'$called'(A > B) :- '$expression'(A), '$expression'(B), A > B.
'$called'(A >= B) :- '$expression'(A), '$expression'(B), A >= B.
