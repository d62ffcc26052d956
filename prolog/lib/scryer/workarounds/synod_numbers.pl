/** Numbers that the machine's index of clauses does not find, and those that it computes wrongly.

The machine keeps integers from 2^55 on, and rationals, in boxes. Its index compares the address of a box, so a call with
one misses its clauses. What is computed from a boxed integer is boxed, too, however small it is, and floor/1 unboxes it.
*/

:- module(synod_numbers, []).

:- use_module(library(iso_ext), [bb_b_put/2, bb_get/2]).

:- dynamic(keyed/3).            % Name, Arity, Kind: the first of its clauses with an atomic key has an integer, or other
:- dynamic(has_table/0).        % the index tells an integer from another key of the same predicate
:- dynamic(dialect_evaluates/2). % ?X, +Expression: a hook, by which library(swi) claims `X is Expression`

is_large(Term) :-
    (   integer(Term) -> abs(Term) >= 0x7fffffffffffff
    ;   number(Term), \+ float(Term)
    ).

%%%% Heads. A clause is indexed by its first argument that is no variable.

has_large_key(Head) :-
    compound(Head),
    key_of(1, Head, Key),
    is_large(Key).

% Clause unifies the key in its body. A dynamic clause stays as it is, and the store finds it.
without_large_key(Clause0, Clause) :-
    nonvar(Clause0),
    (   Clause0 = (Head0 :- Body0) -> Body = (Goal, Body0)
    ;   Head0 = Clause0, Body = Goal
    ),
    has_large_key(Head0),
    \+ bb_get(synod_large_hook, off),
    (   other_expansion(Clause0, Other) -> Clause = Other
    ;   synod_rules:is_dynamic(Head0, Name, Arity, Module) -> synod_rules:move_later(Name, Arity, Module), fail
    ;   key_in_body(Head0, Head, Goal),
        Clause = (Head :- Body)
    ).

% The program's hooks stand behind this one, and have to see the clause as it was written. What they make comes here again.
other_expansion(Clause0, Clause) :-
    bb_b_put(synod_large_hook, off),
    user:term_expansion(Clause0, Clause),
    bb_b_put(synod_large_hook, on).

key_in_body(Head0, Head, Goal) :-
    Head0 =.. [Name|Arguments0],
    key_goal(Arguments0, Arguments, Goal),
    Head =.. [Name|Arguments].

key_goal([A0|As0], [A|As], Goal) :-
    (   var(A0) -> A = A0, key_goal(As0, As, Goal)
    ;   As = As0, Goal = (A = A0)
    ).

%% note_key(+Head) is det.
%
% To be called for each clause of the program before it is loaded.
note_key(Head) :-
    (   \+ has_table, compound(Head), key_of(1, Head, Key), atomic(Key) ->
        functor(Head, Name, Arity),
        ( integer(Key) -> Kind = integer ; Kind = other ),
        (   keyed(Name, Arity, First) ->
            ( Kind-First == other-other -> true ; assertz(has_table) )
        ;   assertz(keyed(Name, Arity, Kind))
        )
    ;   true
    ).

key_of(N, Head, Key) :-
    arg(N, Head, Argument),
    (   var(Argument) -> N1 is N+1, key_of(N1, Head, Key)
    ;   Key = Argument
    ).

%%%% Expressions.

% A step by a small number leads from a large integer to none that an index has. +/1 marks what has been expanded.
may_be_boxed(E) :-
    (   var(E) -> true
    ;   ( E = V+N ; E = V-N ), var(V), number(N) -> is_large(N)
    ;   compound(E),
        \+ ( E = +(_) ; E = floor(_) ; narrows(E) )
    ).

% Libraries would only get slower. What library(swi) evaluates itself, it unboxes.
is_left_to_library(_, _) :-
    prolog_load_context(source, File),
    \+ synod_program:checked(File).
is_left_to_library(X, E) :-
    dialect_evaluates(X, E).

unbox(Value, X) :-
    integer(Value),
    !,
    X is floor(Value).
unbox(X, X).

% unboxed(+Expression0, +Room, -Expression, -IsChanged): walks down Room levels, since a goal that is called may be cyclic.
unboxed(E0, Room0, E, IsChanged) :-
    (   compound(E0), Room0 > 0, E0 \= floor(_), E0 \= [_|_] ->
        (   narrows(E0) -> E = floor(E0), IsChanged = true
        ;   Room is Room0-1,
            E0 =.. [Name|Es0],
            all_unboxed(Es0, Room, Es, IsChanged),
            E =.. [Name|Es]
        )
    ;   E = E0
    ).

all_unboxed([], _, [], _).
all_unboxed([E0|Es0], Room, [E|Es], IsChanged) :-
    unboxed(E0, Room, E, IsChanged),
    all_unboxed(Es0, Room, Es, IsChanged).

% These make small integers of large ones, and never a float.
narrows(_ mod _).
narrows(_ rem _).
narrows(_ // _).
narrows(_ div _).
narrows(_ >> _).
narrows(_ /\ _).
narrows(xor(_, _)).
narrows(gcd(_, _)).

%%%% Wrong results. The machine rounds the float 2^55 to -2^55, and shifts the sign out of a small integer.

is_faulty(_ >> Bits) :- \+ ( integer(Bits), Bits < 64 ).
is_faulty(floor(E)) :- \+ ( nonvar(E), narrows(E) ).
is_faulty(ceiling(_)).
is_faulty(round(_)).
is_faulty(truncate(_)).
is_faulty(float_integer_part(_)).
is_faulty(float_fractional_part(_)).

%% exact(+Function, -Value) is det.
%
% As is/2, for a function of numbers.
exact(A >> B, X) :-
    !,
    X0 is floor(A >> B),
    ( X0 =:= 0, A < 0 -> X = -1 ; X = X0 ).
exact(Function, X) :-
    arg(1, Function, A),
    float(A),
    abs(A) =:= 36028797018963968.0,
    of_whole(Function, X0),
    !,
    X is X0.
exact(Function, X) :-
    X is Function.

% For a float that is a whole and even number.
of_whole(floor(A), floor(A/2)*2).
of_whole(ceiling(A), floor(A/2)*2).
of_whole(round(A), floor(A/2)*2).
of_whole(truncate(A), floor(A/2)*2).
of_whole(float_integer_part(A), A).
of_whole(float_fractional_part(_), 0.0).

% without_fault(+Expression0, +Room, -Expression, -Goal): Goal computes the first such function, which Expression lacks.
without_fault(E0, Room0, E, Goal) :-
    compound(E0),
    Room0 > 0,
    E0 \= [_|_],
    E0 =.. [Name|Es0],
    (   is_faulty(E0) ->
        values(Es0, Values, synod_numbers:exact(Function, E), Goal),
        Function =.. [Name|Values]
    ;   Room is Room0-1,
        one_without_fault(Es0, Room, Es, Goal),
        E =.. [Name|Es]
    ).

one_without_fault([E0|Es0], Room, [E|Es], Goal) :-
    (   without_fault(E0, Room, E, Goal) -> Es = Es0
    ;   E = E0, one_without_fault(Es0, Room, Es, Goal)
    ).

values([], [], Last, Last).
values([E|Es], [Value|Values], Last, (Value is E, Goal)) :-
    values(Es, Values, Last, Goal).

%%%% This comes last: from here on it receives every term and goal that is loaded.

user:goal_expansion((X is E0), (Goal, X is E)) :-
    synod_numbers:without_fault(E0, 8, E, Goal),
    synod_terms:is_acyclic(E0),
    \+ synod_numbers:is_left_to_library(X, E0),
    \+ synod_rules:is_in_dynamic_rule.
user:goal_expansion((X is E), (Value is +(E), synod_numbers:unbox(Value, X))) :-
    synod_numbers:has_table,
    synod_numbers:may_be_boxed(E),
    \+ synod_numbers:is_left_to_library(X, E),
    \+ synod_rules:is_in_dynamic_rule.
user:goal_expansion((X is E0), (X is E)) :-
    synod_numbers:unboxed(E0, 8, E, IsChanged),
    IsChanged == true,
    \+ synod_rules:is_in_dynamic_rule.
user:term_expansion(Clause0, Clause) :-
    synod_numbers:without_large_key(Clause0, Clause).
