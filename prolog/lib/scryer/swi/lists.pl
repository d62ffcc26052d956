%%%% Numbers and lists.

%% between(+Low, +High, ?Value) is nondet.
%
% High may be `inf` or `infinite`.
between(Low, High, Value) :-
    integer_(Low),
    (   ( High == inf ; High == infinite ) -> Top = inf
    ;   integer_(High),
        Top = High
    ),
    (   var(Value) ->
        (   Top == inf -> upwards(Low, Value)
        ;   Low =< Top,
            upwards(Low, Top, Value)
        )
    ;   integer_(Value),
        Value >= Low,
        ( Top == inf -> true ; Value =< Top )
    ).

upwards(Low, Low).
upwards(Low, Value) :-
    Low1 is Low+1,
    upwards(Low1, Value).

upwards(Low, High, Value) :-
    (   Low =:= High -> Value = Low
    ;   Value = Low
    ;   Low1 is Low+1,
        upwards(Low1, High, Value)
    ).

integer_(X) :-
    (   integer(X) -> true
    ;   var(X) -> throw(error(instantiation_error, _))
    ;   throw(error(type_error(integer, X), _))
    ).

natural(X) :-
    integer_(X),
    (   X >= 0 -> true
    ;   throw(error(domain_error(not_less_than_zero, X), _))
    ).

%% succ(?X, ?Y) is semidet.
succ(X, Y) :-
    (   var(X), var(Y) -> throw(error(instantiation_error, _))
    ;   true
    ),
    ( var(X) -> true ; natural(X) ),
    ( var(Y) -> true ; natural(Y) ),
    (   var(Y) -> Y is X+1
    ;   Y > 0,
        X is Y-1
    ).

%% plus(?X, ?Y, ?Z) is det.
plus(X, Y, Z) :-
    (   var(Z) -> N is X+Y, synod_numbers:unbox(N, Z)
    ;   var(Y) -> N is Z-X, synod_numbers:unbox(N, Y)
    ;   var(X) -> N is Z-Y, synod_numbers:unbox(N, X)
    ;   Z =:= X+Y
    ).

%% is_list(@X) is semidet.
%
% Text is no list if the host tells which lists are none: see known_lists/1.
is_list(X) :-
    complete(X),
    (   bb_get(swi_lists, none) -> true
    ;   \+ string(X)
    ).

complete(X) :-
    '$skip_max_list'(_, _, X, Tail),
    Tail == [].

% The errors of lists:length/2 differ, and its answers leave a choice point.
length(List, Length) :-
    '$skip_max_list'(N, _, List, Tail),
    (   Tail == [] -> length_(Length), Length = N
    ;   nonvar(Tail) -> throw(error(type_error(list, List), _))
    ;   Tail == Length -> fail
    ;   var(Length) ->
        upwards(N, Length),
        More is Length-N,
        fresh(More, Tail)
    ;   length_(Length),
        Length >= N,
        More is Length-N,
        fresh(More, Tail)
    ).

length_(Length) :-
    (   var(Length) -> true
    ;   natural(Length)
    ).

fresh(N, Vars) :-
    (   N =:= 0 -> Vars = []
    ;   Vars = [_|Vars1],
        N1 is N-1,
        fresh(N1, Vars1)
    ).

list(X) :-
    '$skip_max_list'(_, _, X, Tail),
    (   Tail == [] -> true
    ;   var(Tail) -> throw(error(instantiation_error, _))
    ;   throw(error(type_error(list, X), _))
    ).

%% last(?List, ?Last) is semidet.
last([X|Xs], Last) :-
    last(Xs, X, Last).

last([], Last, Last).
last([X|Xs], _, Last) :-
    last(Xs, X, Last).

%% proper_length(@List, -Length) is semidet.
proper_length(List, Length) :-
    '$skip_max_list'(N, _, List, Tail),
    Tail == [],
    Length = N.

sumlist(Xs, Sum) :- sum_list(Xs, Sum).

sum_list(Xs, Sum) :- list(Xs), sum_list(Xs, 0, Sum).

sum_list([], Boxed, Sum) :- synod_numbers:unbox(Boxed, Sum).
sum_list([X|Xs], Sum0, Sum) :-
    evaluated(X, Value),
    Sum1 is Sum0+Value,
    sum_list(Xs, Sum1, Sum).

max_list(List, Max) :- list(List), List = [X|Xs], max_list(Xs, X, Max).

max_list([], Max, Max).
max_list([X|Xs], Max0, Max) :-
    evaluated(Max0, A),
    evaluated(X, B),
    Max1 is max(A, B),
    max_list(Xs, Max1, Max).

min_list(List, Min) :- list(List), List = [X|Xs], min_list(Xs, X, Min).

min_list([], Min, Min).
min_list([X|Xs], Min0, Min) :-
    evaluated(Min0, A),
    evaluated(X, B),
    Min1 is min(A, B),
    min_list(Xs, Min1, Min).

%% max_member(-Max, +List) is semidet.
%
% In the standard order of terms.
max_member(Max, List) :- list(List), List = [X|Xs], extreme(Xs, X, (>), Max).
min_member(Min, List) :- list(List), List = [X|Xs], extreme(Xs, X, (<), Min).

extreme([], X, _, X).
extreme([Y|Ys], X, Order, Extreme) :-
    (   synod_terms:order(Order, Y, X, value) -> extreme(Ys, Y, Order, Extreme)
    ;   extreme(Ys, X, Order, Extreme)
    ).

%% numlist(+Low, +High, -List) is semidet.
numlist(Low, High, Numbers) :-
    integer_(Low),
    integer_(High),
    Low =< High,
    numlist_(Low, High, Numbers).

numlist_(N, High, [N|Ns]) :-
    (   N =:= High -> Ns = []
    ;   N1 is N+1,
        numlist_(N1, High, Ns)
    ).

%% nth0(?Index, ?List, ?Element) is nondet.
nth0(Index, List, Element) :- nth(Index, 0, List, Element).
nth1(Index, List, Element) :- nth(Index, 1, List, Element).

nth(Index, Base, List, Element) :-
    (   var(Index) ->
        List = [X|Xs],
        nth_any(Xs, X, Element, Base, Index)
    ;   integer_(Index),
        Skip is Index-Base,
        Skip >= 0,
        nth_known(Skip, List, Element)
    ).

nth_any([], X, X, Index, Index).
nth_any([_|_], X, X, Index, Index).
nth_any([Y|Ys], _, Element, Index0, Index) :-
    Index1 is Index0+1,
    nth_any(Ys, Y, Element, Index1, Index).

nth_known(N, [X|Xs], Element) :-
    (   N =:= 0 -> Element = X
    ;   N1 is N-1,
        nth_known(N1, Xs, Element)
    ).

%% nth0(?Index, ?List, ?Element, ?Rest) is nondet.
nth0(Index, List, Element, Rest) :- nth(Index, 0, List, Element, Rest).
nth1(Index, List, Element, Rest) :- nth(Index, 1, List, Element, Rest).

nth(Index, Base, List, Element, Rest) :-
    (   var(Index) ->
        List = [X|Xs],
        nth_any(Xs, X, Element, Rest, Base, Index)
    ;   integer_(Index),
        Skip is Index-Base,
        Skip >= 0,
        nth_known(Skip, List, Element, Rest)
    ).

nth_any(Xs, X, X, Xs, Index, Index).
nth_any([Y|Ys], X, Element, [X|Rest], Index0, Index) :-
    Index1 is Index0+1,
    nth_any(Ys, Y, Element, Rest, Index1, Index).

nth_known(N, [X|Xs], Element, Rest) :-
    (   N =:= 0 ->
        Element = X,
        Rest = Xs
    ;   Rest = [X|Rest1],
        N1 is N-1,
        nth_known(N1, Xs, Element, Rest1)
    ).

%% select(?X, ?Xs, ?Rest) is nondet.
select(X, [Y|Ys], Rest) :-
    select_(Ys, Y, X, Rest).

select_([], X, X, []).
select_([Y|Ys], X, X, [Y|Ys]).
select_([Y|Ys], Z, X, [Z|Rest]) :-
    select_(Ys, Y, X, Rest).

%% select(?X, ?Xs, ?Y, ?Ys) is nondet.
select(X, [Z|Xs], Y, Ys) :-
    select_(Xs, Z, X, Y, Ys).

select_([], X, X, Y, [Y]).
select_([Z|Xs], X, X, Y, [Y,Z|Xs]).
select_([Z1|Xs], Z, X, Y, [Z|Ys]) :-
    select_(Xs, Z1, X, Y, Ys).

selectchk(X, Xs, Rest) :-
    lists:select(X, Xs, Rest0),
    !,
    Rest = Rest0.

%% delete(+List, @Element, -Rest) is det.
%
% Removes all members that unify with Element.
delete([], _, []).
delete([X|Xs], Element, Rest) :-
    (   X \= Element ->
        Rest = [X|Rest1]
    ;   Rest = Rest1
    ),
    delete(Xs, Element, Rest1).

% The second may be a partial list, as for memberchk/2.
sets(Xs, Ys) :-
    list(Xs),
    builtins:can_be_list(Ys, _).

subtract(Xs, Ys, Zs) :- sets(Xs, Ys), subtract_(Xs, Ys, Zs).

subtract_([], _, []).
subtract_([X|Xs], Ys, Zs) :-
    (   memberchk(X, Ys) -> Zs = Zs1
    ;   Zs = [X|Zs1]
    ),
    subtract_(Xs, Ys, Zs1).

intersection(Xs, Ys, Zs) :- sets(Xs, Ys), intersection_(Xs, Ys, Zs).

intersection_([], _, []).
intersection_([X|Xs], Ys, Zs) :-
    (   memberchk(X, Ys) -> Zs = [X|Zs1]
    ;   Zs = Zs1
    ),
    intersection_(Xs, Ys, Zs1).

union(Xs, Ys, Zs) :- sets(Xs, Ys), union_(Xs, Ys, Zs).

union_([], Ys, Ys).
union_([X|Xs], Ys, Zs) :-
    (   memberchk(X, Ys) -> Zs = Zs1
    ;   Zs = [X|Zs1]
    ),
    union_(Xs, Ys, Zs1).

subset(Xs, Ys) :- sets(Xs, Ys), subset_(Xs, Ys).

subset_([], _).
subset_([X|Xs], Ys) :-
    memberchk(X, Ys),
    subset_(Xs, Ys).

%% list_to_set(+List, -Set) is det.
%
% Removes repeated members (==) and keeps the order of the first ones.
list_to_set(List, Set) :-
    list(List),
    numbered(List, 0, Numbered),
    keysort(Numbered, Sorted),
    first_of_each(Sorted, Firsts0),
    keysort(Firsts0, Firsts),
    pairs_values(Firsts, Set).

numbered([], _, []).
numbered([X|Xs], N, [X-N|Ps]) :-
    N1 is N+1,
    numbered(Xs, N1, Ps).

first_of_each([], []).
first_of_each([X-N|Ps], [N-X|Firsts]) :-
    skip_key(Ps, X, Ps1),
    first_of_each(Ps1, Firsts).

skip_key([Y-_|Ps], X, Rest) :-
    Y == X,
    !,
    skip_key(Ps, X, Rest).
skip_key(Ps, _, Ps).

%% flatten(+Nested, -Flat) is det.
%
% A string in Nested is a list, too, and becomes its characters.
flatten(Nested, Flat) :-
    flatten(Nested, Flat0, []),
    !,
    Flat = Flat0.

flatten(X, [X|Xs], Xs) :-
    var(X).
flatten([], Xs, Xs).
flatten([X|Xs], Ys0, Ys) :-
    flatten(X, Ys0, Ys1),
    flatten(Xs, Ys1, Ys).
flatten(X, [X|Xs], Xs).

%% permutation(?Xs, ?Ys) is nondet.
permutation(Xs, Ys) :-
    '$skip_max_list'(N, _, Xs, TailX),
    '$skip_max_list'(M, _, Ys, TailY),
    (   TailX == [] -> fresh(N, Ys1), Ys1 = Ys, permutation_(Xs, Ys)
    ;   TailY == [] -> fresh(M, Xs1), Xs1 = Xs, permutation_(Xs, Ys)
    ;   var(TailX), var(TailY) -> length(Xs, L), fresh(L, Ys1), Ys1 = Ys, permutation_(Xs, Ys)
    ;   nonvar(TailX) -> throw(error(type_error(list, Xs), _))
    ;   throw(error(type_error(list, Ys), _))
    ).

permutation_([], []).
permutation_(Xs, [Y|Ys]) :-
    select(Y, Xs, Xs1),
    permutation_(Xs1, Ys).

%% pairs_keys_values(?Pairs, ?Keys, ?Values) is det.
pairs_keys_values([], [], []).
pairs_keys_values([K-V|Ps], [K|Ks], [V|Vs]) :-
    pairs_keys_values(Ps, Ks, Vs).

pairs_keys([], []).
pairs_keys([K-_|Ps], [K|Ks]) :-
    pairs_keys(Ps, Ks).

pairs_values([], []).
pairs_values([_-V|Ps], [V|Vs]) :-
    pairs_values(Ps, Vs).

%% group_pairs_by_key(+Pairs, -Groups) is det.
group_pairs_by_key([], []).
group_pairs_by_key([K-V|Ps], [K-[V|Vs]|Groups]) :-
    same_key(Ps, K, Vs, Rest),
    group_pairs_by_key(Rest, Groups).

same_key([K1-V|Ps], K, [V|Vs], Rest) :-
    K1 == K,
    !,
    same_key(Ps, K, Vs, Rest).
same_key(Ps, _, [], Ps).

%% clumped(+Items, -Counts) is det.
%
% Counts has Item-N for each run of N equal items.
clumped([], []).
clumped([X|Xs], [X-N|Counts]) :-
    run(Xs, X, 1, N, Rest),
    clumped(Rest, Counts).

run([Y|Ys], X, N0, N, Rest) :-
    Y == X,
    !,
    N1 is N0+1,
    run(Ys, X, N1, N, Rest).
run(Ys, _, N, N, Ys).

transpose_pairs(Pairs, Transposed) :-
    swapped(Pairs, Swapped),
    sort_(up, Swapped, Transposed).

swapped([], []).
swapped([K-V|Ps], [V-K|Qs]) :-
    swapped(Ps, Qs).

%% msort(+List, -Sorted) is det.
%
% Sorts by the standard order of terms and keeps duplicates.
msort(List, Sorted) :-
    list(List),
    keyed(List, Pairs0),
    sort_(up, Pairs0, Pairs),
    pairs_keys(Pairs, Sorted).

keyed([], []).
keyed([X|Xs], [X-[]|Ps]) :-
    keyed(Xs, Ps).

%% sort(+Key, +Order, +List, -Sorted) is det.
%
% Key is 0 or the number of an argument; Order is one of `@<`, `@=<`, `@>` and `@>=`.
sort(Key, Order, List, Sorted) :-
    natural(Key),
    (   var(Order) -> throw(error(instantiation_error, _))
    ;   order(Order, Direction, Duplicates) -> true
    ;   throw(error(domain_error(order, Order), _))
    ),
    list(List),
    keyed(List, Key, Pairs0),
    sort_(Direction, Pairs0, Pairs1),
    (   Duplicates == drop -> first_keys(Pairs1, Pairs)
    ;   Pairs = Pairs1
    ),
    pairs_values(Pairs, Sorted).

order(@<, up, drop).
order(@=<, up, keep).
order(@>, down, drop).
order(@>=, down, keep).

sort_(up, Pairs0, Pairs) :-
    synod_terms:keysorted(Pairs0, Pairs, value).
% Twice reversed, members with equal keys keep their order.
sort_(down, Pairs0, Pairs) :-
    reverse(Pairs0, Pairs1),
    sort_(up, Pairs1, Pairs2),
    reverse(Pairs2, Pairs).

keyed([], _, []).
keyed([X|Xs], Key, [K-X|Ps]) :-
    (   Key =:= 0 -> K = X
    ;   compound(X) ->
        (   arg(Key, X, K) -> true
        ;   throw(error(existence_error(argument, Key, X), _))
        )
    ;   throw(error(type_error(compound, X), _))
    ),
    keyed(Xs, Key, Ps).

first_keys([], []).
first_keys([K-X|Ps], [K-X|Qs]) :-
    skip_key(Ps, K, Ps1),
    first_keys(Ps1, Qs).

%% predsort(:Compare, +List, -Sorted) is det.
%
% Compare is called as for compare/3; members that it finds equal are dropped.
predsort(Compare, List, Sorted) :-
    length(List, N),
    predsort(N, Compare, List, [], Sorted0),
    !,
    Sorted = Sorted0.

predsort(0, _, Xs, Xs, []) :- !.
predsort(1, _, [X|Xs], Xs, [X]) :- !.
predsort(N, Compare, Xs0, Xs, Sorted) :-
    N1 is N // 2,
    N2 is N-N1,
    predsort(N1, Compare, Xs0, Xs1, Sorted1),
    predsort(N2, Compare, Xs1, Xs, Sorted2),
    predmerge(Sorted1, Sorted2, Compare, Sorted).

predmerge([], Ys, _, Ys) :- !.
predmerge(Xs, [], _, Xs) :- !.
predmerge([X|Xs], [Y|Ys], Compare, Zs) :-
    call(Compare, Order, X, Y),
    !,
    predmerge(Order, X, Xs, Y, Ys, Compare, Zs).

predmerge(<, X, Xs, Y, Ys, Compare, [X|Zs]) :- predmerge(Xs, [Y|Ys], Compare, Zs).
predmerge(>, X, Xs, Y, Ys, Compare, [Y|Zs]) :- predmerge([X|Xs], Ys, Compare, Zs).
predmerge(=, X, Xs, _, Ys, Compare, Zs) :- predmerge([X|Xs], Ys, Compare, Zs).
