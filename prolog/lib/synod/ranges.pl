%%%% Ranges and counts.

%% ascending(-Key, ?Fact) is nondet.
%
% As `ascending/3` without options.
ascending(Key, Fact) :- in_order(ascending, Key, Fact, []).

%% ascending(-Key, ?Fact, +Options) is nondet.
%
% Enumerates facts in ascending order of Key, a variable in an argument declared `ordered`:
% `ascending(T, reading(pump, T, V), [T >= 100])`. A ground first argument restricts the scan to that key. Numbers sort
% by value, and ties by clause order. Facts are read lazily, so only the part read can cause a conflict or update a live
% goal. See [facts](../guides/facts.md).
%
% | option | selects |
% |---|---|
% | `Key > X`, `Key >= X`, `Key < X`, `Key =< X` | a range of numbers; X is evaluated, and may be on either side |
% | `Key @> X`, `Key @>= X`, `Key @< X`, `Key @=< X` | a range of terms; X is ground |
% | `limit(N)` | at most N answers |
%
% Errors: `domain_error(range_option, Option)`, `domain_error(variable_argument, Key)`, and without the declaration:
%
% ```
% ?- ascending(Name, account(Name, _), [limit(3)]).
%    error(existence_error(declaration,replicated(account/2+ordered(1))),ascending/3).
% ```
ascending(Key, Fact, Options) :- in_order(ascending, Key, Fact, Options).

%% descending(-Key, ?Fact) is nondet.
%
% As `descending/3` without options.
descending(Key, Fact) :- in_order(descending, Key, Fact, []).

%% descending(-Key, ?Fact, +Options) is nondet.
%
% As `ascending/3`, in reverse. `descending(T, reading(pump, T, V), [limit(10)])` gives the pump's last ten readings.
descending(Key, Fact, Options) :- in_order(descending, Key, Fact, Options).

%% retract_range(-Key, +Fact, +Options) is det.
%
% Retracts the facts that `ascending/3` finds, in one transaction.
% `retract_range(T, reading(_, T, _), [T < Now - 3600])` does not conflict with writes of newer readings.
retract_range(Key, Fact, Options) :-
    range_request(retract_range, Key, Fact, Options, N, Bounds, Limit),
    (   take_range(Fact, take_range(Fact, N, retract_range, Bounds, Limit)) -> true
    ;   transaction(synod:retract_each(Key, Fact, Options))
    ).

retract_each(Key, Fact, Options) :-
    forall(in_order(ascending, Key, Fact, Options), take_once(Fact)).

%% count_facts(+Fact, -Count) is det.
%
% Counts matching facts. No scan is needed if all arguments are distinct variables, apart from one ground key. On
% SWI-Prolog, a key that contains a string or list is scanned.
%
% ```
% ?- count_facts(account(alice, _), N).
%    N = 1.
% ```
count_facts(Fact, Count) :-
    must_be_fact(Fact, count_facts/2),
    (   is_matched_by_host(Fact) -> host(count(Fact), Count0)
    ;   findall(x, fact(Fact), Xs), count_items(Xs, 0, Count0)
    ),
    Count = Count0.

count_items([], N, N).
count_items([_|Xs], N0, N) :-
    N1 is N0+1,
    count_items(Xs, N1, N).

must_be_fact(Fact, Context) :-
    must_be_bound(Fact, Context),
    functor(Fact, Name, Arity),
    (   is_replicated(Name, Arity) -> true
    ;   throw(error(existence_error(declaration, replicated(Name/Arity)), Context))
    ).

in_order(Direction, Key, Fact, Options) :-
    range_request(Direction, Key, Fact, Options, N, Bounds, Limit),
    Limit =\= 0,
    host(range(Fact, N, Direction, Bounds, Limit), Facts),
    ordered_fact(Facts, Limit, Fact).

range_request(Verb, Key, Fact, Options, N, Bounds, Limit) :-
    must_be_fact(Fact, Verb/3),
    Fact =.. [_|Arguments],
    (   var(Key), argument_number(Arguments, Key, 1, N) -> true
    ;   domain_error(variable_argument, Key, Verb/3)
    ),
    must_be(list, Options),
    range_options(Options, Key, Verb/3, Bounds, -1, Limit).

argument_number([Argument|Arguments], Key, N0, N) :-
    (   Argument == Key -> N = N0
    ;   N1 is N0+1, argument_number(Arguments, Key, N1, N)
    ).

range_options([], _, _, [], Limit, Limit).
range_options([Option|Options], Key, Context, Bounds0, Limit0, Limit) :-
    must_be_bound(Option, Context),
    (   Option = limit(Limit1), Limit0 < 0, integer(Limit1), Limit1 >= 0 -> Bounds0 = Bounds
    ;   Option =.. [Test0, A, B],
        comparison(Test0, Mirrored, Kind),
        ( A == Key -> Test = Test0, X = B ; B == Key, Test = Mirrored, X = A ) ->
        (   Kind == number -> Value is X
        ;   ground(X) -> Value = X
        ;   instantiation_error(Context)
        ),
        Bound =.. [Test, Value],
        Bounds0 = [Bound|Bounds],
        Limit1 = Limit0
    ;   domain_error(range_option, Option, Context)
    ),
    range_options(Options, Key, Context, Bounds, Limit1, Limit).

comparison(<, >, number).
comparison(>, <, number).
comparison(=<, >=, number).
comparison(>=, =<, number).
comparison(@<, @>, term).
comparison(@>, @<, term).
comparison(@=<, @>=, term).
comparison(@>=, @=<, term).

% A page ends in [], or in the number by which to ask for the next. A negative Limit is none.
ordered_fact(Page, Limit, Fact) :-
    (   Page = [First|Rest] ->
        (   Rest == [] -> Fact = First
        ;   Limit > 0, \+ Fact = First -> ordered_fact(Rest, Limit, Fact)
        ;   Limit =:= 1 -> Fact = First
        ;   Fact = First
        ;   Left is Limit-1, ordered_fact(Rest, Left, Fact)
        )
    ;   integer(Page),
        host(more(Page), Next),
        ordered_fact(Next, Limit, Fact)
    ).
