/** Numbers that the machine's index of clauses does not find, and those that it computes wrongly.

The machine keeps integers from 2^55 on, and rationals, in boxes. Its index compares the address of a box, so a call with
one misses its clauses. What is computed from a boxed integer is boxed, too, however small it is, and floor/1 unboxes it.
*/

:- module(synod_numbers, []).

:- use_module(library(iso_ext), [bb_b_put/2, bb_get/2]).

:- dynamic(keyed/3).            % Name, Arity, Kind: the first of its clauses with an atomic key has an integer, or other
:- dynamic(unboxes/0).          % the index tells an integer from another key of the same predicate, or there are rationals
:- dynamic(dialect_evaluates/1). % +Goal: a hook, by which library(swi) claims an arithmetic goal

% Half of the limit, so that small steps lead from no boxed integer to one that an index has.
is_large(Term) :-
    (   integer(Term) -> abs(Term) >= 0x40000000000000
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
    (   \+ unboxes, compound(Head), key_of(1, Head, Key), atomic(Key) ->
        functor(Head, Name, Arity),
        ( integer(Key) -> Kind = integer ; Kind = other ),
        (   keyed(Name, Arity, First) ->
            ( Kind-First == other-other -> true ; assertz(unboxes) )
        ;   assertz(keyed(Name, Arity, Kind))
        )
    ;   true
    ).

key_of(N, Head, Key) :-
    arg(N, Head, Argument),
    (   var(Argument) -> N1 is N+1, key_of(N1, Head, Key)
    ;   Key = Argument
    ).

%%%% Values. The machine rounds the float 2^55 to -2^55, shifts the sign out of a small integer, and panics at the greatest
%%%% common divisor of two zeros if one is boxed.

unbox(Value, X) :-
    integer(Value),
    !,
    X is floor(Value).
unbox(X, X).

%% exact_value(+Expression, ?Value) is semidet.
%
% As is/2, for an expression that is known only at run time.
exact_value(E, X) :-
    (   number(E) -> Value = E
    ;   has_fault(E, 1000), synod_terms:is_acyclic(E) ->
        E =.. [Name|Es],
        exact_values(Es, Values),
        Function =.. [Name|Values],
        exact(Function, Value)
    ;   Value is E
    ),
    unbox(Value, X).

exact_values([], []).
exact_values([E|Es], [Value|Values]) :-
    exact_value(E, Value),
    exact_values(Es, Values).

% It also holds for what is deeper than Room, which may be cyclic.
has_fault(E, Room0) :-
    compound(E),
    (   is_faulty(E) -> true
    ;   Room0 == 0 -> true
    ;   E \= [_|_],
        Room is Room0-1,
        (   arg(1, E, A), has_fault(A, Room) -> true
        ;   arg(2, E, B), has_fault(B, Room)
        )
    ).

is_faulty(A >> Bits) :- \+ ( integer(A), A >= 0 ), \+ ( integer(Bits), Bits < 64 ).
is_faulty(A << Bits) :- \+ ( integer(A), A >= 0 ), \+ ( integer(Bits), Bits > -64 ).
is_faulty(gcd(_, _)).
is_faulty(floor(E)) :- may_be_float(E).
is_faulty(ceiling(E)) :- may_be_float(E).
is_faulty(round(E)) :- may_be_float(E).
is_faulty(truncate(E)) :- may_be_float(E).

may_be_float(E) :-
    (   var(E) -> true
    ;   number(E) -> float(E)
    ;   \+ narrows(E)
    ).

%% exact(+Function, -Value) is det.
%
% As is/2, for a function that may be faulty itself.
exact(A >> B, X) :- !, exact_value(A, N), exact_value(B, Bits), Shifted is N >> Bits, signed(N, Shifted, X).
exact(A << B, X) :- !, exact_value(A, N), exact_value(B, Bits), Shifted is N << Bits, signed(N, Shifted, X).
exact(gcd(A, B), X) :- !, exact_value(A, M), exact_value(B, N), X is floor(gcd(M, N)).
exact(floor(A), X) :- !, roundable(A, N), X is floor(N).
exact(ceiling(A), X) :- !, roundable(A, N), X is floor(ceiling(N)).
exact(round(A), X) :- !, roundable(A, N), X is round(N).
exact(truncate(A), X) :- !, roundable(A, N), X is floor(truncate(N)).
exact(Function, X) :- X is Function.

signed(N, Shifted, X) :-
    ( N < 0, Shifted =:= 0 -> X = -1 ; X is floor(Shifted) ).

roundable(E, N) :-
    (   \+ float(E) -> exact_value(E, A), ( float(A) -> roundable(A, N) ; N = A )
    ;   abs(E) =:= 36028797018963968.0 -> N is floor(E/2)*2
    ;   N = E
    ).

comparison(A < B, <, A, B).
comparison(A > B, >, A, B).
comparison(A =< B, =<, A, B).
comparison(A >= B, >=, A, B).
comparison(A =:= B, =:=, A, B).
comparison(A =\= B, =\=, A, B).

% For operands that are known only at run time.
compared(Name, A0, B0) :-
    exact_value(A0, A),
    exact_value(B0, B),
    in_order(Name, A, B).

in_order(<, A, B) :- A < B.
in_order(>, A, B) :- A > B.
in_order(=<, A, B) :- A =< B.
in_order(>=, A, B) :- A >= B.
in_order(=:=, A, B) :- A =:= B.
in_order(=\=, A, B) :- A =\= B.

%% note_rationals(@Term) is det.
%
% To be called for each clause and goal of the program before it is expanded. Term must be finite.
note_rationals(Term) :-
    ( \+ unboxes, has_rational(Term) -> '$assertz'(synod_numbers, unboxes, true) ; true ).

has_rational(Term) :-
    compound(Term),
    (   Term = [_|_] -> \+ ( '$is_partial_string'(Term), synod_terms:is_list(Term) ), any_has_rational(Term)
    ;   Term = rdiv(_, _) -> true
    ;   Term =.. [_|Arguments], any_has_rational(Arguments)
    ).

any_has_rational(Terms) :-
    (   nonvar(Terms), Terms = [Term|Rest] -> ( has_rational(Term) -> true ; any_has_rational(Rest) )
    ;   has_rational(Terms)
    ).

%%%% Goals. `+(+(_))` marks an expression that has been corrected.

%% corrected(+Goal0, -Goal) is semidet.
%
% Fails if the machine gets Goal0 right, or if it is no arithmetic. Any variable may turn out to be an expression from outside.
corrected(Goal0, Goal) :-
    (   Goal0 = (_ is E) -> Operands = E
    ;   comparison(Goal0, _, E, Other), Operands = E-Other
    ),
    \+ ( nonvar(E), E = +(Inner), nonvar(Inner), Inner = +(_) ),
    (   \+ synod_terms:is_ground(Operands) -> true
    ;   has_fault(Operands, 1000) -> true
    ;   Goal0 = (_ is _), ( unboxes, may_be_boxed(E) ; unboxed(E, 8, _, IsChanged), IsChanged == true ) -> true
    ),
    synod_terms:is_acyclic(Operands),
    \+ dialect_evaluates(Goal0),
    compiled(Goal0, Compiled),
    (   nonvar(Operands), synod_terms:variables(Operands, [Var|Vars]) ->
        are_numbers(Vars, Var, Test),
        interpreted(Goal0, Interpreted),
        Goal = ( Test -> Compiled ; Interpreted )
    ;   Goal = Compiled
    ).

are_numbers([], Var, number(Var)).
are_numbers([Next|Vars], Var, (number(Var), Test)) :-
    are_numbers(Vars, Next, Test).

interpreted(Goal0, synod_numbers:Goal) :-
    (   Goal0 = (X is E) -> Goal = exact_value(E, X)
    ;   comparison(Goal0, Name, A, B), Goal = compared(Name, A, B)
    ).

compiled(Goal0, Goal) :-
    (   comparison(Goal0, Name, A0, B0) ->
        all_without_faults([A0,B0], [A,B], Goal, Last),
        Last =.. [Name, +(+(A)), B]
    ;   Goal0 = (_ is E0), var(E0) -> interpreted(Goal0, Goal)
    ;   Goal0 = (X is E0),
        without_faults(E0, E1, Goal, Last),
        (   unboxes, nonvar(E1), may_be_boxed(E1) -> Last = (Value is +(+(E1)), synod_numbers:unbox(Value, X))
        ;   unboxed(E1, 8, E, _), Last = (X is +(+(E)))
        )
    ).

% without_faults(+Expression0, -Expression, -Goal, ?Last): before Last, Goal computes the functions that Expression lacks.
without_faults(E0, E, Goal, Last) :-
    (   ( \+ compound(E0) ; E0 = [_|_] ) -> E = E0, Goal = Last
    ;   E0 =.. [Name|Es0],
        (   is_faulty(E0) ->
            values(Es0, Values, Goal, (synod_numbers:exact(Function, E), Last)),
            Function =.. [Name|Values]
        ;   all_without_faults(Es0, Es, Goal, Last),
            E =.. [Name|Es]
        )
    ).

all_without_faults([], [], Last, Last).
all_without_faults([E0|Es0], [E|Es], Goal, Last) :-
    without_faults(E0, E, Goal, Next),
    all_without_faults(Es0, Es, Next, Last).

values([], [], Last, Last).
values([E0|Es], [Value|Values], Goal, Last) :-
    (   compound(E0) -> without_faults(E0, E, Goal, (Value is +(+(E)), Next))
    ;   Value = E0, Goal = Next
    ),
    values(Es, Values, Next, Last).

may_be_boxed(E) :-
    (   var(E) -> true
    ;   ( E = V+N ; E = V-N ), var(V), number(N) -> \+ float(N), \+ ( integer(N), abs(N) < 0x10000 )
    ;   compound(E),
        \+ ( E = floor(_) ; narrows(E) )
    ).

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

expansion(Goal0, Goal) :-
    (   prolog_load_context(source, File), \+ synod_program:checked(File) ->
        '$prolog_lc_module'(Module),
        Goal0 = (X is E),
        in_library(Module, X, E, Goal),
        \+ synod_rules:is_in_dynamic_rule
    ;   corrected(Goal0, Goal),
        synod_rules:may_replace
    ).

% Libraries would only get slower by all corrections. That of constraints computes nothing but integers.
in_library(Module, X, E0, Goal) :-
    (   \+ compound(E0) -> var(E0), Module == clpz, Goal = synod_numbers:integer_value(E0, X)
    ;   Module == clpz -> ( narrows(E0) -> true ; may_be_boxed(E0) ), Goal = (X is floor(E0))
    ;   ( Module == arithmetic ; Module == simplex ), E0 \= +(_), may_be_boxed(E0) ->
        Goal = (Value is +(E0), synod_numbers:unbox(Value, X))
    ;   unboxed(E0, 8, E, IsChanged),
        IsChanged == true,
        Goal = (X is E)
    ).

integer_value(E, X) :-
    ( nonvar(E), ( E = (_ >> _) ; E = (_ << _) ) -> exact(E, X) ; X is floor(E) ).

%%%% This comes last: from here on it receives every term and goal that is loaded. The loader needs a clause for each functor.

user:goal_expansion((X is E), Goal) :- synod_numbers:expansion((X is E), Goal).
user:goal_expansion((A < B), Goal) :- synod_numbers:expansion((A < B), Goal).
user:goal_expansion((A > B), Goal) :- synod_numbers:expansion((A > B), Goal).
user:goal_expansion((A =< B), Goal) :- synod_numbers:expansion((A =< B), Goal).
user:goal_expansion((A >= B), Goal) :- synod_numbers:expansion((A >= B), Goal).
user:goal_expansion((A =:= B), Goal) :- synod_numbers:expansion((A =:= B), Goal).
user:goal_expansion((A =\= B), Goal) :- synod_numbers:expansion((A =\= B), Goal).
user:term_expansion(Clause0, Clause) :-
    synod_numbers:without_large_key(Clause0, Clause).
