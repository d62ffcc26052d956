% What a check may call beside library(lists), or in its place where that leaves a case to the machine.
%
% Each predicate has the solutions that it has in the dialect, and throws where the engine does. dialect/1 is scryer, scryer_swi, swi
% or legacy. The last has the solutions of Synod 0.3, which must never change. `system:` names what is built in.

%%%% Errors.

expect(_, X) :- var(X), throw(error(instantiation_error, _)).
expect(Type, X) :- throw(error(type_error(Type, X), _)).

undecidable(What) :- throw(error(undecidable(What), _)).

% Synod 0.3 fails for some arguments that engines refuse.
refuse(Type, X) :- \+ dialect(legacy), expect(Type, X).

has_swi :- ( dialect(swi) -> true ; dialect(scryer_swi) ).

list(Xs) :- '$skip_max_list'(_, _, Xs, Tail), ( Tail == [] -> true ; var(Tail) -> expect(list, Tail) ; expect(list, Xs) ).

may_be_list(Xs) :- '$skip_max_list'(_, _, Xs, Tail), ( var(Tail) -> true ; Tail == [] -> true ; refuse(list, Xs) ).

may_be_count(N) :- ( var(N) -> true ; integer(N), N >= 0 -> true ; refuse(not_less_than_zero, N) ).

%%%% Terms.

dif(A, B) :- ( A \= B -> true ; A \== B, expect(nonvar, _) ).

compare(Order, A, B) :-
    ( var(Order) -> true ; memberchk(Order, [<, =, >]) -> true ; refuse(order, Order) ),
    system:compare(Found, A, B),
    Order = Found.

is_list(Xs) :-
    '$skip_max_list'(_, _, Xs, Tail),
    Tail == [],
    % library(swi) guesses from the program's text whether this is a string.
    ( dialect(scryer_swi), Xs = [_|_], \+ ( member(X, Xs), \+ is_char(X) ) -> undecidable(list_or_string) ; true ).

is_char(X) :- atom(X), X \== [], system:atom_length(X, 1).

string(X) :- '$string_chars'(X, _).

parts(Term, Parts) :-
    (   var(Term) -> expect(nonvar, Term)
    ;   atomic(Term) -> Parts = [Term]
    ;   Term = [X|Xs] -> ( dialect(swi) -> Parts = ['[|]', X, Xs] ; Parts = ['.', X, Xs] )
    ;   dialect(swi), memberchk(Term, ['$dict'(_, _), '$compound'(_), '$quote'(_)]) -> undecidable(arguments_of_dict)
    ;   system:(Term =.. Found), Parts = Found
    ).

Term =.. List :-
    may_be_list(List),
    (   var(List) -> true
    ;   dialect(swi), List \== [] -> true
    ;   List = [Name|Arguments], ( var(Name) ; atom(Name) ; atomic(Name), Arguments == [] ) -> true
    ;   refuse(compound, List)
    ),
    parts(Term, List).

functor(Term, Name, Arity) :-
    parts(Term, [Name|Arguments]),
    system:length(Arguments, Count),
    Arity = Count.

arg(N, Term, Argument) :-
    parts(Term, [_|Arguments]),
    ( Arguments == [] -> refuse(compound, Term) ; true ),
    ( var(N), \+ dialect(swi), \+ dialect(legacy) -> expect(integer, N) ; may_be_count(N) ),
    nth(Arguments, 1, N, Argument).

%%%% Text.

chars(Text, Chars) :-
    (   Text == [], has_swi -> undecidable(text_of_empty_list)
    ;   atom(Text) -> system:atom_chars(Text, Found)
    ;   '$string_chars'(Text, Found) -> true
    ;   expect(atom, Text)
    ),
    Chars = Found.

atom_chars(Text, Chars) :-
    chars(Text, Found),
    (   '$string_chars'(Chars, Given) -> Given = Found
    ;   may_be_list(Chars),
        may_be_chars(Chars),
        Chars = Found
    ).

may_be_chars(Chars) :-
    (   nonvar(Chars), Chars = [Char|Rest] ->
        ( var(Char) -> true ; is_char(Char) -> true ; refuse(character, Char) ),
        may_be_chars(Rest)
    ;   true
    ).

atom_length(Text, Length) :- chars(Text, Chars), length(Chars, Length).

string_length(Text, Length) :- atom_length(Text, Length).

%%%% Lists.

length(Xs, Length) :- list(Xs), may_be_count(Length), system:length(Xs, Count), Length = Count.

memberchk(X, Xs) :-
    (   member(X, Xs) -> true
    ;   dialect(swi), list(Xs), fail
    ).

select(X, Xs, Rest) :- ( dialect(scryer_swi) -> may_be_list(Xs) ; true ), lists:select(X, Xs, Rest).

last([X|Xs], Last) :- last(Xs, X, Last).

last([], Last, Last).
last([X|Xs], _, Last) :- last(Xs, X, Last).

nth0(N, Xs, X) :- may_be_index(N, Xs), nth(Xs, 0, N, X).
nth1(N, Xs, X) :- may_be_index(N, Xs), nth(Xs, 1, N, X).

may_be_index(N, Xs) :-
    (   dialect(scryer) -> may_be_count(N), ( var(N) -> true ; may_be_list(Xs) )
    ;   var(N) -> true
    ;   ( dialect(swi) -> is_word(N) ; integer(N) ) -> true
    ;   refuse(integer, N)
    ).

nth([X|_], N, N, X).
nth([_|Xs], I, N, X) :- I \== N, J is I+1, nth(Xs, J, N, X).

sort(Xs, Set) :-
    list(Xs),
    ( dialect(swi) -> true ; may_be_list(Set) ),
    '$check_sorted'(standard, Xs, Set).

msort(Xs, Sorted) :- list(Xs), '$check_sorted'(all, Xs, Sorted).

%%%% Numbers.

between(Low, High, X) :-
    (   dialect(legacy) -> true
    ;   \+ integer(Low) -> expect(integer, Low)
    ;   nonvar(X), \+ integer(X) -> expect(integer, X)
    ;   ( integer(High) ; is_endless(High) ) -> true
    ;   expect(integer, High)
    ),
    (   nonvar(X) -> X // 1 >= Low, is_within(X, High)
    ;   is_word(Low), is_word(High) -> system:between(Low, High, X)
    ;   upwards(Low, High, X)
    ).

is_endless(High) :- has_swi, ( High == inf -> true ; High == infinite ).

is_within(X, High) :- ( is_endless(High) -> true ; X =< High ).

is_word(N) :- integer(N), abs(N) =< 9223372036854775807.

upwards(Low, High, X) :- is_within(Low, High), ( X = Low ; Next is Low+1, upwards(Next, High, X) ).

sum_list(Xs, Sum) :- list(Xs), '$fold'(+, [0|Xs], Sum).
sumlist(Xs, Sum) :- sum_list(Xs, Sum).

list_max(Xs, Max) :- extreme(max, Xs, Max).
list_min(Xs, Min) :- extreme(min, Xs, Min).
max_list(Xs, Max) :- extreme(max, Xs, Max).
min_list(Xs, Min) :- extreme(min, Xs, Min).

% Engines do not evaluate an only item.
extreme(Function, Xs, Extreme) :-
    list(Xs),
    ( Xs = [X], \+ dialect(legacy) -> Extreme = X ; '$fold'(Function, Xs, Extreme) ).

aggregate_all(count, Goal, Count) :- findall(x, Goal, Xs), system:length(Xs, Found), Count = Found.
aggregate_all(sum(X), Goal, Sum) :- findall(X, Goal, Xs), '$fold'(+, [0|Xs], Sum).
aggregate_all(max(X), Goal, Max) :- findall(X, Goal, Xs), extreme_of(Xs, max, X, Max).
aggregate_all(min(X), Goal, Min) :- findall(X, Goal, Xs), extreme_of(Xs, min, X, Min).
aggregate_all(bag(X), Goal, Bag) :- findall(X, Goal, Xs), Bag = Xs.
aggregate_all(set(X), Goal, Set) :- findall(X, Goal, Xs), '$check_sorted'(set, Xs, Set).

% Without a solution, SWI-Prolog answers with the expression, unless that is a variable.
extreme_of([], _, X, X) :- dialect(swi), nonvar(X).
% It compares the first one with itself.
extreme_of([X|Xs], Function, _, Extreme) :-
    ( dialect(swi) -> All = [X, X|Xs] ; All = [X|Xs] ),
    '$fold'(Function, All, Extreme).

%%%% What the host of a check answers.

% It fails for values that the goal has had before.
'$is_new'(Values) :- host(is_new(Values), true).

count_facts(Fact, Count) :-
    host(count(Fact), Found),
    ( integer(Found) -> Count = Found ; aggregate_all(count, Fact, Count) ).

ascending(Key, Fact) :- in_order(ascending, Key, Fact, []).
ascending(Key, Fact, Options) :- in_order(ascending, Key, Fact, Options).
descending(Key, Fact) :- in_order(descending, Key, Fact, []).
descending(Key, Fact, Options) :- in_order(descending, Key, Fact, Options).

% The host counts the answers, so that a long range needs no more memory than a short one.
in_order(Direction, Key, Fact, Options) :-
    parts(Fact, [_|Arguments]),
    (   var(Key), nth(Arguments, 1, N, Argument), Argument == Key -> true
    ;   throw(error(domain_error(variable_argument, Key), _))
    ),
    list(Options),
    bounds(Options, Key, Bounds, -1, Limit),
    host(range(Fact, N, Direction, Bounds, Limit), Range),
    repeat,
    host(next(Range), Next),
    (   Next == [] -> !, fail
    ;   Next = [Fact], host(taken(Range), _)
    ).

repeat.
repeat :- repeat.

bounds([], _, [], Limit, Limit).
bounds([Option|Options], Key, Bounds0, Limit0, Limit) :-
    (   var(Option) -> expect(nonvar, Option)
    ;   Option = limit(Limit1), Limit0 < 0, integer(Limit1), Limit1 >= 0 -> Bounds0 = Bounds
    ;   parts(Option, [Written, A, B]),
        comparison(Written, Mirrored, Kind),
        ( A == Key -> Test = Written, X = B ; B == Key, Test = Mirrored, X = A ) ->
        ( Kind == number -> Value is X ; ground(X) -> Value = X ; expect(nonvar, _) ),
        Bounds0 = [Test-Value|Bounds],
        Limit1 = Limit0
    ;   throw(error(domain_error(range_option, Option), _))
    ),
    bounds(Options, Key, Bounds, Limit1, Limit).

comparison(<, >, number).
comparison(>, <, number).
comparison(=<, >=, number).
comparison(>=, =<, number).
comparison(@<, @>, term).
comparison(@>, @<, term).
comparison(@=<, @>=, term).
comparison(@>=, @=<, term).
