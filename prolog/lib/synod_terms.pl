/** The order of terms and their variables, for built-in predicates that get them wrong.

The machine stores the characters with which a list begins as one string, also in `[a, X]`. Its term_variables/2 and ground/1
do not look behind such a string, its compare/3 swaps the terms when it meets one, its sort/2 refuses `[a, f(x)]`, and its
acyclic_term/1 damages the term. The loader does not let anybody redefine them, so goal expansion puts these in their place:
in programs, and in the libraries that are loaded later, such as dif and assoc.
*/

:- module(synod_terms, []).

%%%% Variables.

variables(Term, Vars) :-
    (   compound(Term) ->
        builtins:can_be_list(Vars, term_variables/2),
        % It walks the term in another way. No term is so deep.
        '$term_variables_under_max_depth'(Term, 0x7fffffffffff, Vars)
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
    (   compound(Term) -> \+ \+ ( '$copy_term_without_attr_vars'(Term, Copy), acyclic_term(Copy) )
    ;   true
    ).

%%%% The standard order.

order(Order, A, B) :-
    (   compound(A), compound(B), ( var(Order) ; is_order(Order) ) ->
        term_order(A, B, Order0),
        Order = Order0
    ;   compare(Order, A, B)
    ).

is_order(<).
is_order(=).
is_order(>).

before(A, B) :-
    order(<, A, B).

not_before(A, B) :-
    \+ order(<, A, B).

% The terms differ, so this ends even if their lists are cyclic.
compound_order(A, B, Order) :-
    (   A = [X|Xs], B = [Y|Ys] ->
        term_order(X, Y, Order0),
        (   Order0 \== (=) -> Order = Order0
        ;   compound(Xs), compound(Ys) -> compound_order(Xs, Ys, Order)
        ;   compare(Order, Xs, Ys)
        )
    ;   functor(A, Name, Arity), functor(B, Name, Arity) -> argument_order(1, A, B, Order)
    ;   compare(Order, A, B)
    ).

argument_order(N, A, B, Order) :-
    (   arg(N, A, X), arg(N, B, Y) ->
        term_order(X, Y, Order0),
        (   Order0 == (=) -> N1 is N+1, argument_order(N1, A, B, Order)
        ;   Order = Order0
        )
    ;   Order = (=)
    ).

term_order(A, B, Order) :-
    (   compound(A), compound(B), A \== B -> compound_order(A, B, Order)
    ;   compare(Order, A, B)
    ).

%%%% Sorting. The machine sorts copies that have no strings.

sorted(List, Sorted) :-
    (   is_finite_list(List), \+ lacks_strings(List) ->
        builtins:can_be_list(Sorted, sort/2),
        keyed(List, Pairs0),
        keysort(Pairs0, Pairs),
        distinct_values(Pairs, Sorted0),
        Sorted = Sorted0
    ;   sort(List, Sorted)
    ).

keysorted(List, Sorted) :-
    (   is_finite_list(List), \+ keys_lack_strings(List), keyed_pairs(List, Pairs0) ->
        builtins:can_be_list(Sorted, keysort/2),
        keysort(Pairs0, Pairs),
        values(Pairs, Sorted0),
        Sorted = Sorted0
    ;   keysort(List, Sorted)
    ).

is_finite_list(List) :-
    '$skip_max_list'(_, _, List, Tail),
    Tail == [],
    is_acyclic(List).

lacks_strings(Term) :-
    (   compound(Term) ->
        (   Term = [X|Xs] ->
            (   atom(X) -> \+ atom_length(X, 1)
            ;   lacks_strings(X)
            ),
            lacks_strings(Xs)
        ;   functor(Term, _, Arity),
            arguments_lack_strings(Arity, Term)
        )
    ;   true
    ).

arguments_lack_strings(N, Term) :-
    (   N == 0 -> true
    ;   arg(N, Term, Argument),
        lacks_strings(Argument),
        N1 is N-1,
        arguments_lack_strings(N1, Term)
    ).

keys_lack_strings([]).
keys_lack_strings([Pair|Pairs]) :-
    nonvar(Pair),
    Pair = Key-_,
    lacks_strings(Key),
    keys_lack_strings(Pairs).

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
        keysort(Keyed0, Keyed),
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

%%%% This comes last: from here on it receives every goal that is loaded.

user:goal_expansion(term_variables(Term, Vars), synod_terms:variables(Term, Vars)).
user:goal_expansion(ground(Term), synod_terms:is_ground(Term)).
user:goal_expansion(acyclic_term(Term), synod_terms:is_acyclic(Term)).
user:goal_expansion(subsumes_term(General, Specific), synod_terms:subsumes(General, Specific)).
user:goal_expansion(compare(Order, A, B), synod_terms:order(Order, A, B)).
user:goal_expansion(A @< B, synod_terms:before(A, B)).
user:goal_expansion(A @> B, synod_terms:before(B, A)).
user:goal_expansion(A @>= B, synod_terms:not_before(A, B)).
user:goal_expansion(A @=< B, synod_terms:not_before(B, A)).
user:goal_expansion(sort(List, Sorted), synod_terms:sorted(List, Sorted)).
user:goal_expansion(keysort(List, Sorted), synod_terms:keysorted(List, Sorted)).
user:goal_expansion(bagof(Template, Goal, Bag), Expanded) :-
    synod_terms:solutions_expansion(bag, Template, Goal, Bag, Expanded).
user:goal_expansion(setof(Template, Goal, Set), Expanded) :-
    synod_terms:solutions_expansion(set, Template, Goal, Set, Expanded).
