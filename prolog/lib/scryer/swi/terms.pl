%%%% Terms, global variables, errors, time and chance.

%% =@=(@A, @B) is semidet.
%
% True if A and B, with their constraints, differ in the names of their variables only.
A =@= B :-
    \+ \+ (
        with_constraints(A, A1),
        with_constraints(B, B1),
        term_variables(A1, Vars),
        term_variables(B1, Others),
        Vars = Others,
        A1 == B1
    ).

with_constraints(Term, Copy-Goals) :-
    (   '$term_attributed_variables'(t(Term), []) -> copy_term_nat(Term, Copy), Goals = []
    ;   copy_term(Term, Copy, Goals)
    ).

A \=@= B :- \+ A =@= B.

numbervars(Term, Start, End) :-
    integer_(Start),
    term_variables(Term, Vars),
    numbered_vars(Vars, Start, End).

numbered_vars([], N, N).
numbered_vars(['$VAR'(N0)|Vars], N0, N) :-
    N1 is N0+1,
    numbered_vars(Vars, N1, N).

%% assert(+Clause) is det.
%
% Calls are expanded to assertz/1.
assert(Clause) :- assertz(user:Clause).

compound_name_arguments(Term, Name, Arguments) :-
    (   nonvar(Term) ->
        (   compound(Term) -> Term =.. [Name|Arguments]
        ;   throw(error(type_error(compound, Term), _))
        )
    ;   list(Arguments),
        Term =.. [Name|Arguments]
    ).

compound_name_arity(Term, Name, Arity) :-
    (   ( var(Term) ; compound(Term) ) -> functor(Term, Name, Arity)
    ;   throw(error(type_error(compound, Term), _))
    ).

%% mapargs(:Goal, ?Term1, ?Term2) is semidet.
mapargs(Goal, Term1, Term2) :-
    (   nonvar(Term1) -> functor(Term1, Name, Arity), functor(Term2, Name, Arity)
    ;   functor(Term2, Name, Arity), functor(Term1, Name, Arity)
    ),
    Term1 =.. [_|Xs],
    Term2 =.. [_|Ys],
    maplist(Goal, Xs, Ys).

duplicate_term(Term, Copy) :- copy_term(Term, Copy).

%% setarg(+N, +Term, +Value) is det.
%
% The engine cannot change a term. It works for a variable that a goal before it has set to a new
% term, as in `duplicate_term(T, New), setarg(1, New, x)`: see updated/2.
setarg(N, Term, _) :-
    must_be(integer, N),
    must_be(compound, Term),
    throw(error(permission_error(modify, term, Term), setarg/3)).

% setarg(+N, +Term, +Value, -New): New is Term with another argument.
setarg(N, Term, Value, New) :-
    must_be(positive_integer, N),
    must_be(compound, Term),
    functor(Term, Name, Arity),
    N =< Arity,
    functor(New, Name, Arity),
    Term =.. [_|Xs],
    New =.. [_|Ys],
    nth1(N, Xs, _, Rest),
    nth1(N, Ys, Value, Rest).

%% updated(+Body0, -Body) is semidet.
%
% Where a goal sets a variable to a new term, and the next goal that has the variable is a setarg/3:
% that gets the term, and the variable the changed one.
updated(Body0, Body) :-
    nonvar(Body0),
    (   Body0 = (Goal, Goals) ->
        (   nonvar(Goal), creates(Goal, Term, Goal1, Term1), var(Term),
            updates(Goals, Term, Term1, Goals1) ->
            Body = (Goal1, Goals1)
        ;   updated(Goals, Goals1) -> Body = (Goal, Goals1)
        ;   updated(Goal, Goal1),
            Body = (Goal1, Goals)
        )
    ;   Body0 = (A ; B) -> ( updated(A, A1) -> Body = (A1 ; B) ; updated(B, B1), Body = (A ; B1) )
    ;   Body0 = (A -> B),
        ( updated(A, A1) -> Body = (A1 -> B) ; updated(B, B1), Body = (A -> B1) )
    ).

creates(duplicate_term(X, T), T, duplicate_term(X, T1), T1).
creates(copy_term(X, T), T, copy_term(X, T1), T1).
creates(functor(T, N, A), T, functor(T1, N, A), T1).
creates((T =.. L), T, (T1 =.. L), T1).
creates(swi:setarg(N, X, V, T), T, swi:setarg(N, X, V, T1), T1).

updates(Goals, Term, Term1, Goals1) :-
    nonvar(Goals),
    (   Goals = (Goal, Rest) ->
        (   updates(Goal, Term, Term1, Goal1) -> Goals1 = (Goal1, Rest)
        ;   occurrences(Goal, Term, 0, 0),
            updates(Rest, Term, Term1, Rest1),
            Goals1 = (Goal, Rest1)
        )
    ;   Goals = setarg(N, T, V),
        T == Term,
        Goals1 = swi:setarg(N, Term1, V, Term)
    ).

%% name(?AtomicTerm, ?Codes) is det.
name(X, Codes) :-
    (   nonvar(X) ->
        text(X, atomic, Chars),
        spelled(codes, Chars, Codes)
    ;   listed(Codes, Chars),
        (   parsed_number(Chars, X) -> true
        ;   atom_chars(X, Chars)
        )
    ).

%% flag(+Key, -Old, +New) is det.
%
% New is an expression. A flag is 0 at first.
flag(Key, Old, New) :-
    must_be(atom, Key),
    bb_get(swi_flags, Flags0),
    ( number(New) -> From = none ; From = Old ),
    (   select(Key-Old0, Flags0, Flags) -> Old = Old0
    ;   Flags = Flags0,
        Old = 0
    ),
    evaluated(New, Value),
    ( Value == Old, From \== none -> true ; synod_counters:note_count(flag, Key, From, Value) ),
    bb_put(swi_flags, [Key-Value|Flags]).

%% nb_setval(+Name, +Value) is det.
nb_setval(Name, Value) :- variable(Name), bb_put(Name, Value).
b_setval(Name, Value) :- variable(Name), bb_b_put(Name, Value).
b_getval(Name, Value) :- nb_getval(Name, Value).

nb_getval(Name, Value) :-
    variable(Name),
    (   bb_get(Name, Value0) -> Value = Value0
    ;   throw(error(existence_error(variable, Name), _))
    ).

%% nb_current(+Name, -Value) is semidet.
nb_current(Name, Value) :-
    atom(Name),
    bb_get(Name, Value).

variable(Name) :- must_be(atom, Name).

%% gensym(+Base, -Atom) is det.
gensym(Base, Atom) :-
    text(Base, atomic, Chars),
    atom_chars(Base1, Chars),
    bb_get(swi_gensyms, Counts0),
    (   select(Base1-N0, Counts0, Counts) -> N is N0+1
    ;   Counts = Counts0,
        N = 1
    ),
    bb_put(swi_gensyms, [Base1-N|Counts]),
    Last is N-1,
    synod_counters:note_count(gensym, Base1, Last, N),
    atomic_list_concat([Base1,N], Atom).

reset_gensym :- bb_put(swi_gensyms, []).

reset_gensym(Base) :-
    synod_counters:note_count(gensym, Base, none, 0),
    bb_get(swi_gensyms, Counts0),
    (   select(Base-_, Counts0, Counts) -> bb_put(swi_gensyms, Counts)
    ;   true
    ).

%% must_be(+Type, @X) is det.
must_be(Type, X) :-
    (   atom(Type), has_type(Type, X) -> true
    ;   var(Type) -> throw(error(instantiation_error, _))
    ;   Type = list(Type1) -> list(X), maplist(must_be(Type1), X)
    ;   \+ ( copy_term_nat(Type, Type1), clause_of_type(Type1) ) ->
        throw(error(existence_error(type, Type), _))
    ;   is_of_type(Type, X) -> true
    ;   Type == var -> throw(error(uninstantiation_error(X), _))
    ;   ( var(X) ; partial(Type, X) ) -> throw(error(instantiation_error, _))
    ;   Type == cyclic -> throw(error(domain_error(cyclic_term, X), _))
    ;   throw(error(type_error(Type, X), _))
    ).

partial(ground, _).
partial(list, X) :- '$skip_max_list'(_, _, X, Tail), var(Tail).
partial(proper_list, X) :- partial(list, X).

clause_of_type(Type) :-
    memberchk(Type, [
        any, atom, atomic, between(_, _), boolean, callable, char, chars, code, codes, compound,
        constant, acyclic, cyclic, float, ground, integer, list, nonneg, nonvar, number, oneof(_),
        pair, positive_integer, proper_list, rational, string, symbol, text, var
    ]).

%% is_of_type(+Type, @X) is semidet.
is_of_type(Type, X) :-
    (   var(Type) -> throw(error(instantiation_error, _))
    ;   has_type(Type, X)
    ).

has_type(any, _).
has_type(atom, X) :- atom(X).
has_type(atomic, X) :- atomic(X).
has_type(between(Low, High), X) :-
    (   integer(Low), integer(High) -> integer(X)
    ;   number(X)
    ),
    X >= Low,
    X =< High.
has_type(boolean, X) :- ( X == true ; X == false ), !.
has_type(callable, X) :- callable(X).
has_type(char, X) :- atom(X), atom_length(X, 1).
has_type(chars, X) :- complete(X), '$is_partial_string'(X).
has_type(code, X) :- integer(X), X >= 0, X =< 0x10ffff.
has_type(codes, X) :- is_of_type(list(code), X).
has_type(compound, X) :- compound(X).
has_type(constant, X) :- atomic(X).
has_type(acyclic, X) :- acyclic_term(X).
has_type(cyclic, X) :- \+ acyclic_term(X).
has_type(float, X) :- float(X).
has_type(ground, X) :- ground(X).
has_type(integer, X) :- integer(X).
has_type(list, X) :- complete(X).
has_type(proper_list, X) :- complete(X).
has_type(list(Type), X) :- complete(X), maplist(is_of_type(Type), X).
has_type(nonneg, X) :- integer(X), X >= 0.
has_type(positive_integer, X) :- integer(X), X > 0.
has_type(nonvar, X) :- nonvar(X).
has_type(number, X) :- number(X).
has_type(oneof(Xs), X) :- nonvar(X), memberchk(X, Xs).
has_type(pair, X) :- nonvar(X), X = _-_.
has_type(rational, X) :- number(X), \+ float(X).
has_type(string, X) :- ( X == [] -> true ; string(X) ).
has_type(symbol, X) :- atom(X).
has_type(text, X) :- nonvar(X), \+ number(X), text_(X, _).
has_type(var, X) :- var(X).

type_error(Type, X) :- throw(error(type_error(Type, X), _)).
domain_error(Domain, X) :- throw(error(domain_error(Domain, X), _)).
existence_error(Kind, X) :- throw(error(existence_error(Kind, X), _)).
permission_error(Action, Kind, X) :- throw(error(permission_error(Action, Kind, X), _)).
instantiation_error(_) :- throw(error(instantiation_error, _)).

assertion(Goal) :-
    (   \+ \+ call(Goal) -> true
    ;   print_message(error, format("Assertion failed: ~q", [Goal])),
        throw(error(assertion_error(fail, Goal), _))
    ).

%% get_time(-Seconds) is det.
%
% Seconds since 1970 as a float.
get_time(Seconds) :-
    synod_host:host(time, Micros),
    Seconds is Micros/1.0e6.

sleep(Seconds) :-
    (   number(Seconds) -> true
    ;   must_be(float, Seconds)
    ),
    (   Seconds > 0 -> '$sleep'(Seconds)
    ;   true
    ).

%% statistics(+Key, -Value) is det.
%
% Key is `runtime`, `cputime`, `process_cputime`, `inferences`, `walltime` or `real_time`.
statistics(Key, Value) :-
    must_be(atom, Key),
    statistic(Key, Found),
    Value = Found.

statistic(Key, Value) :-
    (   memberchk(Key, [cputime,process_cputime]) -> synod_guards:processor_time(Value)
    ;   Key == inferences -> synod_guards:inference_count(Value)
    ;   memberchk(Key, [runtime,process_runtime]) ->
        synod_guards:processor_time(T),
        Now is truncate(T*1000),
        since(swi_runtime, Now, Value)
    ;   Key == walltime ->
        get_time(T),
        Now is truncate(T*1000),
        since(swi_walltime, Now, Value)
    ;   Key == real_time ->
        get_time(T),
        Now is truncate(T),
        since(swi_real_time, Now, Value)
    ;   throw(error(domain_error(statistics_key, Key), _))
    ).

since(Name, Now, [Now,Since]) :-
    (   bb_get(Name, Last) -> Passed is Now-Last
    ;   Passed = 0
    ),
    synod_host:host(observed(statistics(Name), Passed), Since),
    bb_put(Name, Now).

%% time(:Goal) is nondet.
time(Goal) :-
    '$cpu_now'(T0),
    '$inference_count'(I0),
    (   catch(Goal, Ball, true) -> Done = true
    ;   Done = false
    ),
    '$cpu_now'(T1),
    '$inference_count'(I1),
    T is T1-T0,
    I is I1-I0,
    format_(user_error, "% ~D inferences, ~3f seconds CPU~n", [I,T]),
    (   nonvar(Ball) -> throw(Ball)
    ;   Done == true
    ).

random(X) :-
    synod_guards:drawn(0, 0x20000000000000, N),
    X is N/0x20000000000000.

random_between(Low, High, X) :-
    must_be(integer, Low),
    must_be(integer, High),
    High >= Low,
    Top is High+1,
    synod_guards:drawn(Low, Top, X0),
    X = X0.

random_member(X, Xs) :-
    list(Xs),
    length(Xs, N),
    N > 0,
    synod_guards:drawn(0, N, I),
    nth0(I, Xs, X).

random_permutation(Xs, Ys) :-
    list(Xs),
    with_random_keys(Xs, Pairs0),
    keysort(Pairs0, Pairs),
    pairs_values(Pairs, Ys).

with_random_keys([], []).
with_random_keys([X|Xs], [K-X|Ps]) :-
    synod_guards:drawn(0, 0x20000000000000, K),
    with_random_keys(Xs, Ps).

set_random(Option) :-
    must_be(compound, Option),
    (   Option = seed(Seed), integer(Seed) -> synod_guards:seeded(Seed)
    ;   true
    ).

%%%% Libraries that are loaded when they are first needed.

from(Library, Goal) :-
    (   current_module(Library) -> true
    ;   synod_host:fetch_library(Library),
        % Imports nothing: there is no such predicate.
        use_module(library(Library), [none/0])
    ),
    call(Library:Goal).

dif(X, Y) :- from(dif, dif(X, Y)).
when(Condition, Goal) :- from(when, when(Condition, Goal)).
assoc_to_keys(Assoc, Keys) :- from(assoc, assoc_to_keys(Assoc, Keys)).
assoc_to_list(Assoc, Pairs) :- from(assoc, assoc_to_list(Assoc, Pairs)).
assoc_to_values(Assoc, Values) :- from(assoc, assoc_to_values(Assoc, Values)).
empty_assoc(Assoc) :- from(assoc, empty_assoc(Assoc)).
get_assoc(Key, Assoc, Value) :- from(assoc, get_assoc(Key, Assoc, Value)).
list_to_assoc(Pairs, Assoc) :- from(assoc, list_to_assoc(Pairs, Assoc)).
put_assoc(Key, Assoc0, Value, Assoc) :- from(assoc, put_assoc(Key, Assoc0, Value, Assoc)).
list_to_ord_set(List, Set) :- list(List), synod_terms:sorted(List, Set).
ord_memberchk(X, Set) :- from(ordsets, ord_memberchk(X, Set)).
ord_subtract(As, Bs, Cs) :- from(ordsets, ord_subtract(As, Bs, Cs)).
ord_union(Sets, Union) :- append(Sets, Members), synod_terms:sorted(Members, Union).
ord_union(As, Bs, Cs) :- from(ordsets, ord_union(As, Bs, Cs)).
