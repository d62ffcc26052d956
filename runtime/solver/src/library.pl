% Predicates of Scryer's library(lists), with the same solutions in the same order. What they do in other cases, such as
% errors, is left to the machine by '$beyond'. At the end are those of library(synod) that only call the host.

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

nth0(N, Xs, X) :-
    (   integer(N), N >= 0 -> '$nth'(Xs, N, X)
    ;   '$beyond'
    ).

nth1(N, Xs, X) :-
    (   integer(N), N >= 1 -> N0 is N-1, '$nth'(Xs, N0, X)
    ;   '$beyond'
    ).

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

event_time(Time) :- host(event_time, Time).
schedule_event(When, Term) :- host_do(schedule_event(When, Term)).
cancel_event(Term) :- host_do(cancel_event(Term)).
start_activity(Key, Work, Options) :- host_do(start_activity(Key, Work, Options)).
cancel_activity(Key) :- host_do(cancel_activity(Key)).
reply(T) :- host_do(reply(T)).
json_text(Json, Text) :-
    host(json_text(Json, Text), Json-Text).
json_get(Json, Path, Value) :-
    host(json_get(Json, Path), found(Value)).
date_parse(Text, Format, Zone, Time) :-
    host(date_parse(Text, Format, Zone), Time).
date_format(Time, Format, Zone, Text) :-
    host(date_format(Time, Format, Zone), Text).
date_add(Time, Amount, Zone, Sum) :-
    host(date_add(Time, Amount, Zone), Sum).
date_parts(Time, Zone, Parts) :-
    host(date_parts(Time, Zone, Parts), Time-Parts).
caller(Who) :- host(caller, found(Who)).
caller_claim(Path, Value) :-
    host(caller_claims, found(Claims)),
    json_get(Claims, Path, Value).
