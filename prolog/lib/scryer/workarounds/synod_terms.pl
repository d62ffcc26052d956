/** The order of terms and their variables, for built-in predicates that get them wrong.

The machine stores the characters with which a list begins as one string, also in `[a, X]`. Its term_variables/2 and ground/1
do not look behind such a string, its compare/3 swaps the terms when it meets one, its sort/2 refuses `[a, f(x)]`, and its
acyclic_term/1 damages the heap. The loader does not let anybody redefine them, so goal expansion puts these in their place:
in programs, and in the libraries that are loaded later, such as dif and assoc. Dynamic rules keep their goals, since
programs read them with clause/2; synod_dynamic runs a corrected copy.

The standard puts all floats before all integers. In a program with library(swi), and for the predicates of that library,
numbers are ordered by value, as they are there.
*/

:- module(synod_terms, [is_list/1]).

:- use_module(library(iso_ext), [bb_get/2, bb_put/2]).

:- dynamic(has_swi/0).          % the program has library(swi)

%%%% Variables.

variables(Term, Vars) :-
    (   compound(Term) ->
        builtins:can_be_list(Vars, term_variables/2),
        % This instruction looks behind strings; no term is so deep. But it also lists variables that have been bound, or
        % given an attribute, if it meets them twice. The other one follows these to what they are now.
        '$term_variables_under_max_depth'(Term, 0x7fffffffffff, Cells),
        '$term_variables'(Cells, Vars)
    ;   term_variables(Term, Vars)
    ).

is_ground(Term) :-
    ground(Term),
    variables(Term, []).

subsumes(General, Specific) :-
    \+ \+ (
        variables(Specific, Vars0),
        unify_with_occurs_check(General, Specific),
        variables(Vars0, Vars),
        Vars0 == Vars
    ).

is_acyclic(Term) :-
    is_acyclic(Term, 10000, asked).

% is_acyclic(@Term, +Room, +Deeper): walks down Room levels. About a part below them the machine is `asked`, or it is `refused`.
is_acyclic(Term, Room0, Deeper) :-
    (   \+ compound(Term) -> true
    ;   Room0 == 0 -> Deeper == asked, acyclic_term(Term)
    ;   Room is Room0-1,
        (   Term = [_|_] ->
            '$skip_max_list'(_, _, Term, Tail),
            \+ ( nonvar(Tail), Tail = [_|_] ),
            acyclic_items(Term, Room, Deeper)
        ;   functor(Term, _, Arity),
            acyclic_arguments(Arity, Term, Room, Deeper)
        )
    ).

acyclic_items(List, Room, Deeper) :-
    (   nonvar(List), List = [Item|Items] ->
        (   compound(Item) -> is_acyclic(Item, Room, Deeper)
        ;   true
        ),
        acyclic_items(Items, Room, Deeper)
    ;   is_acyclic(List, Room, Deeper)
    ).

acyclic_arguments(N, Term, Room, Deeper) :-
    (   N == 0 -> true
    ;   arg(N, Term, Argument),
        is_acyclic(Argument, Room, Deeper),
        N1 is N-1,
        acyclic_arguments(N1, Term, Room, Deeper)
    ).

%%%% The standard order. Numbers is `value` for the predicates of library(swi), and `program` for all others.

by_value(Numbers) :-
    (   Numbers == value -> true
    ;   has_swi
    ).

order(Order, A, B) :-
    order(Order, A, B, program).

order(Order, A, B, Numbers) :-
    (   compound(A), compound(B), ( var(Order) ; is_order(Order) ) ->
        term_order(A, B, 1, Order0, Numbers),
        Order = Order0
    ;   plain_order(Order, A, B, Numbers)
    ).

% Of a float and an integer that have the same value, the float is first in any case.
plain_order(Order, A, B, Numbers) :-
    (   ( float(A) -> is_later(A, B), Swapped = (>) ; float(B), is_later(B, A), Swapped = (<) ) ->
        (   by_value(Numbers) -> Order = Swapped
        ;   ( float(A) -> warn_of_order(A, B) ; warn_of_order(B, A) ),
            compare(Order, A, B)
        )
    ;   compare(Order, A, B)
    ).

% Whether a float is before a number in the standard order, and greater.
is_later(Float, Other) :-
    number(Other),
    \+ float(Other),
    Float > Other.

% The order stays, since programs and their replays rely on it. But few mean it. Once for an engine.
warn_of_order(Float, Other) :-
    (   bb_get(synod_order, told) -> true
    ;   bb_put(synod_order, told),
        write(user_error, 'warning: '),
        write(user_error, Float),
        write(user_error, ' is ordered before '),
        write(user_error, Other),
        write(user_error, ', as all floats are before all integers; with `:- use_module(library(swi)).` numbers are ordered by value\n'),
        flush_output(user_error)
    ).

is_order(<).
is_order(=).
is_order(>).

before(A, B) :-
    order(<, A, B, program).

not_before(A, B) :-
    \+ order(<, A, B, program).

% Equal terms may be cyclic. They are looked for at each depth that is a power of two: at all it would take quadratic time.
term_order(A, B, Depth, Order, Numbers) :-
    (   compound(A), compound(B), ( Depth /\ (Depth-1) > 0 -> true ; A \== B ) ->
        Deeper is Depth+1,
        (   A = [_|_], B = [_|_] -> list_order(A, B, Deeper, Order, Numbers)
        ;   functor(A, Name, Arity), functor(B, Name, Arity) -> argument_order(1, A, B, Deeper, Order, Numbers)
        ;   compare(Order, A, B)
        )
    ;   plain_order(Order, A, B, Numbers)
    ).

list_order(A, B, Depth, Order, Numbers) :-
    A = [X|Xs],
    B = [Y|Ys],
    (   atomic(X) -> plain_order(Order0, X, Y, Numbers)
    ;   term_order(X, Y, Depth, Order0, Numbers)
    ),
    (   Order0 == (=) -> term_order(Xs, Ys, Depth, Order, Numbers)
    ;   Order = Order0
    ).

argument_order(N, A, B, Depth, Order, Numbers) :-
    (   arg(N, A, X), arg(N, B, Y) ->
        term_order(X, Y, Depth, Order0, Numbers),
        (   Order0 == (=) -> N1 is N+1, argument_order(N1, A, B, Depth, Order, Numbers)
        ;   Order = Order0
        )
    ;   Order = (=)
    ).

%%%% Sorting. The machine sorts copies that have no strings.

sorted(List, Sorted) :-
    sorted(List, Sorted, program).

sorted(List, Sorted, Numbers) :-
    (   is_list(List), \+ plain_items(List, _), is_acyclic(List) ->
        builtins:can_be_list(Sorted, sort/2),
        keyed(List, Pairs0),
        sort_keys(Pairs0, Pairs, Numbers),
        distinct_values(Pairs, Sorted0),
        Sorted = Sorted0
    ;   sort(List, Sorted)
    ).

keysorted(List, Sorted) :-
    keysorted(List, Sorted, program).

keysorted(List, Sorted, Numbers) :-
    (   is_list(List), \+ plain_keys(List, _), keyed_pairs(List, Pairs0) ->
        builtins:can_be_list(Sorted, keysort/2),
        sort_keys(Pairs0, Pairs, Numbers),
        values(Pairs, Sorted0),
        Sorted = Sorted0
    ;   keysort(List, Sorted)
    ).

is_list(List) :-
    '$skip_max_list'(_, _, List, Tail),
    Tail == [].

% Kind is that of all numbers among them.
plain_items([], _).
plain_items([Item|Items], Kind) :-
    (   atom(Item) -> \+ atom_length(Item, 1)
    ;   float(Item) -> Kind = float
    ;   number(Item) -> Kind = other
    ;   \+ compound(Item)
    ),
    plain_items(Items, Kind).

plain_keys([], _).
plain_keys([Pair|Pairs], Kind) :-
    nonvar(Pair),
    Pair = Key-_,
    (   float(Key) -> Kind = float
    ;   number(Key) -> Kind = other
    ;   \+ compound(Key)
    ),
    plain_keys(Pairs, Kind).

% As keysort/2, for keys without strings.
sort_keys(Pairs0, Pairs, Numbers) :-
    (   \+ ( key_kinds(Pairs0, Float, Other), Float == true, Other == true ) -> keysort(Pairs0, Pairs)
    ;   by_value(Numbers) ->
        '$skip_max_list'(Length, _, Pairs0, _),
        merge_sort(Length, Pairs0, _, Pairs)
    ;   keysort(Pairs0, Pairs),
        compare_neighbours(Pairs)
    ).

% For the warning that a comparison may give.
compare_neighbours(Pairs) :-
    (   Pairs = [A-_|Rest], Rest = [B-_|_], \+ bb_get(synod_order, told) ->
        order(_, A, B, program),
        compare_neighbours(Rest)
    ;   true
    ).

% Float and Other become true if a key has a number of that kind.
key_kinds([], _, _).
key_kinds([Key-_|Pairs], Float, Other) :-
    number_kinds(Key, Float, Other),
    key_kinds(Pairs, Float, Other).

number_kinds(Term, Float, Other) :-
    (   float(Term) -> Float = true
    ;   number(Term) -> Other = true
    ;   \+ compound(Term) -> true
    ;   Term = [X|Xs] -> number_kinds(X, Float, Other), number_kinds(Xs, Float, Other)
    ;   Term =.. [_|Arguments], number_kinds(Arguments, Float, Other)
    ).

% Sorts the first Length pairs, which are at least one.
merge_sort(Length, Pairs0, Pairs, Sorted) :-
    (   Length =:= 1 -> Pairs0 = [Pair|Pairs], Sorted = [Pair]
    ;   Half is Length // 2,
        Rest is Length-Half,
        merge_sort(Half, Pairs0, Pairs1, Left),
        merge_sort(Rest, Pairs1, Pairs, Right),
        merged(Left, Right, Sorted)
    ).

merged(Left, Right, Merged) :-
    (   Left = [A|As], Right = [B|Bs] ->
        A = KeyA-_,
        B = KeyB-_,
        (   order(<, KeyB, KeyA, value) -> Merged = [B|Rest], merged(Left, Bs, Rest)
        ;   Merged = [A|Rest], merged(As, Right, Rest)
        )
    ;   Left == [] -> Merged = Right
    ;   Merged = Left
    ).

% The copy shares the variables. Its lists are made cell by cell.
without_strings(Term, Copy) :-
    (   compound(Term) ->
        (   Term = [X|Xs] ->
            Copy = [Y|Ys],
            without_strings(X, Y),
            without_strings(Xs, Ys)
        ;   functor(Term, Name, Arity),
            functor(Copy, Name, Arity),
            arguments_without_strings(Arity, Term, Copy)
        )
    ;   Copy = Term
    ).

arguments_without_strings(N, Term, Copy) :-
    (   N == 0 -> true
    ;   arg(N, Term, X),
        arg(N, Copy, Y),
        without_strings(X, Y),
        N1 is N-1,
        arguments_without_strings(N1, Term, Copy)
    ).

keyed([], []).
keyed([Term|Terms], [Key-Term|Pairs]) :-
    without_strings(Term, Key),
    keyed(Terms, Pairs).

keyed_pairs([], []).
keyed_pairs([Pair|Pairs0], [Key-Pair|Pairs]) :-
    nonvar(Pair),
    Pair = Key0-_,
    is_acyclic(Key0),
    without_strings(Key0, Key),
    keyed_pairs(Pairs0, Pairs).

values([], []).
values([_-Value|Pairs], [Value|Values]) :-
    values(Pairs, Values).

distinct_values([], []).
distinct_values([Key-Value|Pairs0], [Value|Values]) :-
    same_key(Pairs0, Key, _, Pairs),
    distinct_values(Pairs, Values).

% Values are those of the first pairs, which have this key.
same_key(Pairs0, Key, Values, Pairs) :-
    (   Pairs0 = [Key0-Value|Pairs1], Key0 == Key ->
        Values = [Value|Values1],
        same_key(Pairs1, Key, Values1, Pairs)
    ;   Values = [],
        Pairs = Pairs0
    ).

%%%% All solutions. The goal stays in its module, as an argument of findall/3.

solutions_expansion(Kind, Template, Goal, Solutions, Expanded) :-
    quantified(Goal, _, Known),
    (   ( var(Known) ; Known = _:Var, var(Var) ) -> Called = Inner
    ;   Called = Known
    ),
    Expanded = (
        synod_terms:witness(Template, Goal, Solutions, Witness, Inner),
        findall(Witness-Template, Called, Pairs),
        synod_terms:solutions(Kind, Pairs, Witness, Solutions)
    ).

% Inner is Goal without the terms that stand before `^`.
quantified(Goal, Bound, Inner) :-
    (   var(Goal) -> Bound = [], Inner = Goal
    ;   Goal = Term^Goal1 -> Bound = [Term|Bound1], quantified(Goal1, Bound1, Inner)
    ;   Goal = Module:Goal1 -> Inner = Module:Inner1, quantified(Goal1, Bound, Inner1)
    ;   Bound = [], Inner = Goal
    ).

% Witness has the free variables.
witness(Template, Goal, Solutions, Witness, Inner) :-
    error:can_be(list, Solutions),
    quantified(Goal, Bound, Inner),
    variables(Template-Bound, BoundVars),
    variables(BoundVars-Inner, Vars),
    lists:append(BoundVars, Witness, Vars).

solutions(Kind, [Pair|Pairs0], Witness, Solutions) :-
    (   Witness == [] -> values([Pair|Pairs0], Bag)
    ;   by_variant([Pair|Pairs0], Keyed0),
        sort_keys(Keyed0, Keyed, program),
        group(Keyed, Pairs),
        witnessed(Pairs, Witness, Bag)
    ),
    (   Kind == set -> sorted(Bag, Solutions)
    ;   Solutions = Bag
    ).

% Witnesses that differ only in their variables get the same key.
by_variant([], []).
by_variant([Witness-Template|Pairs], [Key-(Witness-Template)|Keyed]) :-
    (   is_ground(Witness) -> Numbered = Witness
    ;   '$copy_term_without_attr_vars'(Witness, Numbered),
        variables(Numbered, Vars),
        numbered(Vars, 0)
    ),
    (   is_acyclic(Numbered) -> without_strings(Numbered, Key)
    ;   Key = Numbered
    ),
    by_variant(Pairs, Keyed).

numbered([], _).
numbered(['$witness'(N)|Vars], N) :-
    N1 is N+1,
    numbered(Vars, N1).

% On backtracking: the values of each key.
group([Key-Value|Keyed0], Group) :-
    same_key(Keyed0, Key, Values, Keyed),
    (   Keyed == [] -> Group = [Value|Values]
    ;   ( Group = [Value|Values] ; group(Keyed, Group) )
    ).

witnessed([], _, []).
witnessed([Witness-Template|Pairs], Witness, [Template|Templates]) :-
    witnessed(Pairs, Witness, Templates).

%%%% Expansions.

expansion(term_variables(Term, Vars), synod_terms:variables(Term, Vars)).
expansion(ground(Term), synod_terms:is_ground(Term)).
expansion(acyclic_term(Term), synod_terms:is_acyclic(Term)).
expansion(subsumes_term(General, Specific), synod_terms:subsumes(General, Specific)).
expansion(compare(Order, A, B), synod_terms:order(Order, A, B)).
expansion(A @< B, synod_terms:before(A, B)).
expansion(A @> B, synod_terms:before(B, A)).
expansion(A @>= B, synod_terms:not_before(A, B)).
expansion(A @=< B, synod_terms:not_before(B, A)).
expansion(sort(List, Sorted), synod_terms:sorted(List, Sorted)).
expansion(keysort(List, Sorted), synod_terms:keysorted(List, Sorted)).
expansion(bagof(Template, Goal, Bag), Expanded) :- solutions_expansion(bag, Template, Goal, Bag, Expanded).
expansion(setof(Template, Goal, Set), Expanded) :- solutions_expansion(set, Template, Goal, Set, Expanded).

replaced(Goal, Expanded) :-
    synod_rules:may_replace,
    expansion(Goal, Expanded).

%%%% This comes last: from here on it receives every goal that is loaded. The loader needs a clause for each functor.

user:goal_expansion(term_variables(A, B), G) :- synod_terms:replaced(term_variables(A, B), G).
user:goal_expansion(ground(A), G) :- synod_terms:replaced(ground(A), G).
user:goal_expansion(acyclic_term(A), G) :- synod_terms:replaced(acyclic_term(A), G).
user:goal_expansion(subsumes_term(A, B), G) :- synod_terms:replaced(subsumes_term(A, B), G).
user:goal_expansion(compare(A, B, C), G) :- synod_terms:replaced(compare(A, B, C), G).
user:goal_expansion(A @< B, G) :- synod_terms:replaced(A @< B, G).
user:goal_expansion(A @> B, G) :- synod_terms:replaced(A @> B, G).
user:goal_expansion(A @>= B, G) :- synod_terms:replaced(A @>= B, G).
user:goal_expansion(A @=< B, G) :- synod_terms:replaced(A @=< B, G).
user:goal_expansion(sort(A, B), G) :- synod_terms:replaced(sort(A, B), G).
user:goal_expansion(keysort(A, B), G) :- synod_terms:replaced(keysort(A, B), G).
user:goal_expansion(bagof(A, B, C), G) :- synod_terms:replaced(bagof(A, B, C), G).
user:goal_expansion(setof(A, B, C), G) :- synod_terms:replaced(setof(A, B, C), G).
