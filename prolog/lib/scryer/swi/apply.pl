%%%% Goals as arguments: maplist/3's relatives, aggregates and lambda expressions.

% As lists:maplist/3, without a choice point where only the second list is known.
maplist(Goal, Xs, Ys) :-
    (   complete(Xs) -> maplist_(Xs, Ys, Goal)
    ;   maplist_second(Ys, Xs, Goal)
    ).

maplist_([], [], _).
maplist_([X|Xs], [Y|Ys], Goal) :-
    call(Goal, X, Y),
    maplist_(Xs, Ys, Goal).

maplist_second([], [], _).
maplist_second([Y|Ys], [X|Xs], Goal) :-
    call(Goal, X, Y),
    maplist_second(Ys, Xs, Goal).

include(_, [], []).
include(Goal, [X|Xs], Ys) :-
    (   call(Goal, X) -> Ys = [X|Ys1]
    ;   Ys = Ys1
    ),
    include(Goal, Xs, Ys1).

exclude(_, [], []).
exclude(Goal, [X|Xs], Ys) :-
    (   call(Goal, X) -> Ys = Ys1
    ;   Ys = [X|Ys1]
    ),
    exclude(Goal, Xs, Ys1).

convlist(_, [], []).
convlist(Goal, [X|Xs], Ys) :-
    (   call(Goal, X, Y) -> Ys = [Y|Ys1]
    ;   Ys = Ys1
    ),
    convlist(Goal, Xs, Ys1).

%% partition(:Goal, +List, -Included, -Excluded) is det.
%
% Not declared as a meta-predicate: the declaration would stay when a program defines a partition/4
% of its own, as many versions of quicksort do, and the loader would then qualify its first
% argument. Goal is called in `user`, or in the module where the call was compiled.
partition(Goal, Xs, Ys, Zs) :-
    in_user(Goal, Goal1),
    partition_(Xs, Goal1, Ys, Zs).

partition_([], _, [], []).
partition_([X|Xs], Goal, Ys, Zs) :-
    (   call(Goal, X) ->
        Ys = [X|Ys1],
        Zs = Zs1
    ;   Ys = Ys1,
        Zs = [X|Zs1]
    ),
    partition_(Xs, Goal, Ys1, Zs1).

%% partition(:Compare, +List, -Less, -Equal, -Greater) is semidet.
partition(Compare, Xs, Ls, Es, Gs) :-
    in_user(Compare, Compare1),
    partition_(Xs, Compare1, Ls, Es, Gs).

partition_([], _, [], [], []).
partition_([X|Xs], Compare, Ls, Es, Gs) :-
    call(Compare, X, Order),
    partition_(Order, X, Xs, Compare, Ls, Es, Gs).

partition_(<, X, Xs, Compare, [X|Ls], Es, Gs) :- partition_(Xs, Compare, Ls, Es, Gs).
partition_(=, X, Xs, Compare, Ls, [X|Es], Gs) :- partition_(Xs, Compare, Ls, Es, Gs).
partition_(>, X, Xs, Compare, Ls, Es, [X|Gs]) :- partition_(Xs, Compare, Ls, Es, Gs).

in_user(Goal0, Goal) :-
    (   nonvar(Goal0), Goal0 = _:_ -> Goal = Goal0
    ;   Goal = user:Goal0
    ).

foldl(Goal, Xs, Ys, Zs, V0, V) :-
    foldl_(Xs, Ys, Zs, Goal, V0, V).

foldl_([], [], [], _, V, V).
foldl_([X|Xs], [Y|Ys], [Z|Zs], Goal, V0, V) :-
    call(Goal, X, Y, Z, V0, V1),
    foldl_(Xs, Ys, Zs, Goal, V1, V).

not(Goal) :-
    \+ Goal.

ignore(Goal) :-
    (   call(Goal) -> true
    ;   true
    ).

apply(Goal, Arguments) :-
    list(Arguments),
    call_with(Arguments, Goal).

% The cuts are there because lists of all lengths have the same functor.
call_with([], G) :- call(G).
call_with([A], G) :- !, call(G, A).
call_with([A,B], G) :- !, call(G, A, B).
call_with([A,B,C], G) :- !, call(G, A, B, C).
call_with([A,B,C,D], G) :- !, call(G, A, B, C, D).
call_with([A,B,C,D,E], G) :- !, call(G, A, B, C, D, E).
call_with([A,B,C,D,E,F], G) :- !, call(G, A, B, C, D, E, F).
call_with([A,B,C,D,E,F,H], G) :- !, call(G, A, B, C, D, E, F, H).

%% \\(:Body)// is semidet.
%
% What `\+ Body` is in a grammar rule. The engine refuses that, and the host replaces it by this.
\\(Body, Xs0, Xs) :-
    \+ phrase(Body, Xs0, _),
    Xs = Xs0.

%%%% Lambda expressions, `{X}/[Y]>>Goal`. Each call renames the variables that are not in braces.

>>(Ps, L) :- lambda(Ps, L, []).
>>(Ps, L, A) :- lambda(Ps, L, [A]).
>>(Ps, L, A, B) :- lambda(Ps, L, [A,B]).
>>(Ps, L, A, B, C) :- lambda(Ps, L, [A,B,C]).
>>(Ps, L, A, B, C, D) :- lambda(Ps, L, [A,B,C,D]).
>>(Ps, L, A, B, C, D, E) :- lambda(Ps, L, [A,B,C,D,E]).
>>(Ps, L, A, B, C, D, E, F) :- lambda(Ps, L, [A,B,C,D,E,F]).
>>(Ps, L, A, B, C, D, E, F, G) :- lambda(Ps, L, [A,B,C,D,E,F,G]).

lambda(Parameters0, Goal0, Arguments) :-
    copy_term_nat(Parameters0-Goal0, Parameters1-Goal),
    shared(Parameters0, Free, _),
    shared(Parameters1, Free, Parameters),
    bind(Parameters, Arguments, Rest, Parameters0>>Goal0),
    call_with(Rest, Goal).

shared(Parameters0, Free, Parameters) :-
    (   nonvar(Parameters0), Parameters0 = Free0/Parameters ->
        free(Free0),
        Free = Free0
    ;   Free = {},
        Parameters = Parameters0
    ).

free(Free) :-
    (   nonvar(Free), ( Free = {_} ; Free == {} ) -> true
    ;   throw(error(type_error(lambda_free, Free), _))
    ).

bind(Parameters, Arguments, Rest, Lambda) :-
    (   var(Parameters) -> throw(error(instantiation_error, _))
    ;   Parameters == [] -> Rest = Arguments
    ;   Parameters = [P|Ps] ->
        (   Arguments = [A|As] ->
            P = A,
            bind(Ps, As, Rest, Lambda)
        ;   throw(error(domain_error(lambda_parameters, Lambda), _))
        )
    ;   throw(error(type_error(list, Parameters), _))
    ).

% Free/Goal without parameters.
/(Free, L, A) :- lambda(Free/[], L, [A]).
/(Free, L, A, B) :- lambda(Free/[], L, [A,B]).
/(Free, L, A, B, C) :- lambda(Free/[], L, [A,B,C]).
/(Free, L, A, B, C, D) :- lambda(Free/[], L, [A,B,C,D]).

%% aggregate_all(+Template, :Goal, -Result) is semidet.
%
% Template is `count`, `count(_)`, `sum(E)`, `max(E)`, `min(E)`, `max(E, Witness)`, `min(E,
% Witness)`, `bag(X)`, `set(X)`, or a compound of those.
aggregate_all(Template, Goal, Result) :-
    aggregation(Template, Kind, Items),
    findall(Items, Goal, Solutions),
    aggregated(Kind, Solutions, Result0),
    Result = Result0.

%% aggregate(+Template, :Goal, -Result) is nondet.
%
% As aggregate_all/3, for each binding of the free variables of Goal, as in bagof/3.
aggregate(Template, Goal, Result) :-
    aggregation(Template, Kind, Items),
    bagof(Items, Goal, Solutions),
    aggregated(Kind, Solutions, Result0),
    Result = Result0.

aggregation(Template, Kind, Items) :-
    (   var(Template) -> throw(error(instantiation_error, _))
    ;   template(Template, Kind, Items) -> true
    ;   Template =.. [Name|Templates],
        Templates = [_|_],
        templates(Templates, Kinds, Items) ->
        Kind = compound(Name, Kinds)
    ;   throw(error(domain_error(aggregate_template, Template), _))
    ).

template(count, count, x).
template(count(_), count, x).
template(sum(E), sum, E).
template(max(E), max, E).
template(min(E), min, E).
template(max(E, W), max_witness, E-W).
template(min(E, W), min_witness, E-W).
template(bag(X), bag, X).
template(set(X), set, X).

templates([], [], []).
templates([T|Ts], [K|Ks], [I|Is]) :-
    nonvar(T),
    template(T, K, I),
    templates(Ts, Ks, Is).

aggregates([], _, []).
aggregates([K|Ks], Solutions, [R|Rs]) :-
    heads(Solutions, Heads, Tails),
    aggregated(K, Heads, R),
    aggregates(Ks, Tails, Rs).

heads([], [], []).
heads([[H|T]|Ls], [H|Hs], [T|Ts]) :-
    heads(Ls, Hs, Ts).

aggregated(count, Xs, N) :- length(Xs, N).
aggregated(sum, Xs, Sum) :- sum_list(Xs, Sum).
aggregated(max, [X|Xs], Max) :- evaluated(X, Max0), max_list(Xs, Max0, Max).
aggregated(min, [X|Xs], Min) :- evaluated(X, Min0), min_list(Xs, Min0, Min).
aggregated(max_witness, [E-W|Ps], max(Max, Witness)) :- best(Ps, E, W, >, Max, Witness).
aggregated(min_witness, [E-W|Ps], min(Min, Witness)) :- best(Ps, E, W, <, Min, Witness).
aggregated(bag, Xs, Xs).
aggregated(set, Xs, Set) :- synod_terms:sorted(Xs, Set, value).
aggregated(compound(Name, Kinds), Xs, Result) :- aggregates(Kinds, Xs, Rs), Result =.. [Name|Rs].

best([], E, W, _, X, W) :-
    evaluated(E, X).
best([E1-W1|Ps], E, W, Order, Best, Witness) :-
    evaluated(E1, X1),
    evaluated(E, X),
    (   compared_(Order, X1, X) -> best(Ps, X1, W1, Order, Best, Witness)
    ;   best(Ps, X, W, Order, Best, Witness)
    ).

%%%% Solutions and options.

%% limit(+Count, :Goal) is nondet.
limit(Count, Goal) :-
    (   ( Count == inf ; Count == infinite ) -> call(Goal)
    ;   Count > 0,
        call_nth(Goal, N),
        (   N =:= Count -> !
        ;   true
        )
    ).

%% distinct(?Witness, :Goal) is nondet.
%
% Finds all solutions of Goal before it gives the first.
distinct(Witness, Goal) :-
    findall(solution(Key, _, Witness-Goal), ( Goal, copy_term_nat(Witness, Key) ), Solutions),
    numbered_variants(Solutions, 0),
    sort(1, @<, Solutions, Firsts),
    sort(2, @<, Firsts, InOrder),
    member(solution(_, _, Witness-Goal), InOrder).

numbered_variants([], _).
numbered_variants([solution(Key, N, _)|Solutions], N) :-
    numbervars(Key, 0, _),
    N1 is N+1,
    numbered_variants(Solutions, N1).

%% order_by(+Specs, :Goal) is nondet.
%
% Specs are `asc(Term)` and `desc(Term)`, the most important first.
order_by(Specs, Goal) :-
    findall(Specs-Goal, Goal, Answers0),
    reverse(Specs, Specs1),
    length(Specs, N),
    ordered(Specs1, N, Answers0, Answers),
    member(Specs-Goal, Answers).

ordered([], _, Answers, Answers).
ordered([Spec|Specs], N, Answers0, Answers) :-
    (   Spec = asc(_) -> Direction = up
    ;   Spec = desc(_) -> Direction = down
    ;   throw(error(domain_error(order_specifier, Spec), _))
    ),
    by_spec(Answers0, N, Pairs0),
    sort_(Direction, Pairs0, Pairs),
    pairs_values(Pairs, Answers1),
    N1 is N-1,
    ordered(Specs, N1, Answers1, Answers).

by_spec([], _, []).
by_spec([Specs-Goal|Answers], N, [Key-(Specs-Goal)|Pairs]) :-
    nth1(N, Specs, Spec),
    arg(1, Spec, Key),
    by_spec(Answers, N, Pairs).

%% option(?Option, +Options) is semidet.
%
% An option is `Name(Value)` or `Name = Value`.
option(Option, Options) :-
    selected(Options, Option, _).

option(Option, Options, Default) :-
    (   selected(Options, Option, _) -> true
    ;   synod_guards:argument(1, Option, Default)
    ).

select_option(Option, Options, Rest) :-
    selected(Options, Option, Rest).

select_option(Option, Options, Rest, Default) :-
    (   selected(Options, Option, Rest0) -> Rest = Rest0
    ;   Rest = Options,
        synod_guards:argument(1, Option, Default)
    ).

selected([O|Os], Option, Rest) :-
    functor(Option, Name, 1),
    arg(1, Option, Value),
    (   ( functor(O, Name, 1), arg(1, O, Value0) ; O = (Name = Value0) ) ->
        Rest = Os,
        Value = Value0
    ;   Rest = [O|Rest1],
        selected(Os, Option, Rest1)
    ).
