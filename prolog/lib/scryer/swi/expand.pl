%%%% What stands in for built-in predicates, and the goal expansions that put it there.

atom_length_(Text, Length) :-
    (   atom(Text), Text \== [] -> atom_length(Text, Length)
    ;   string_length(Text, Length)
    ).

atom_chars_(Atom, Chars) :-
    (   nonvar(Atom) ->
        text(Atom, atomic, Chars0),
        spelled(chars, Chars0, Chars)
    ;   listed(Chars, Chars0),
        atom_chars(Atom, Chars0)
    ).

atom_codes_(Atom, Codes) :-
    (   nonvar(Atom) ->
        text(Atom, atomic, Chars),
        spelled(codes, Chars, Codes)
    ;   listed(Codes, Chars),
        atom_chars(Atom, Chars)
    ).

number_codes_(Number, Codes) :-
    (   nonvar(Number) ->
        (   number(Number), \+ ground(Codes) -> number_text(Number, Chars), spelled(codes, Chars, Codes)
        ;   synod_guards:numeral_codes(Number, Codes)
        )
    ;   listed(Codes, Chars),
        ( parsed_number(Chars, Parsed) -> Number = Parsed ; synod_guards:numeral_chars(Number, Chars) )
    ).

atom_concat_(A, B, AB) :- concat(A, B, AB, atom).

sub_atom_(Atom, B, L, A, Sub) :- sub_text(atom, Atom, B, L, A, Sub).

%% evaluated(+Expression, -Value) is det.
%
% What the engine does not evaluate, or not as SWI-Prolog does, are the functions of function/2.
evaluated(Expression, Value) :-
    (   number(Expression) -> Value = Expression
    ;   with_function(Expression) -> eval(Expression, Value)
    ;   synod_numbers:exact_value(Expression, Value)
    ).

with_function(E) :-
    nonvar(E),
    (   is_function(E) -> true
    ;   compound(E),
        E =.. [_|Es],
        member(E1, Es),
        with_function(E1) ->
        true
    ).

is_function(_/_).
is_function(_**_).
is_function([_|Tail]) :- Tail == [].
is_function(integer(_)).
is_function(random(_)).
is_function(random_float).
is_function(cputime).
is_function(realtime).
is_function(max_integer).
is_function(min_integer).
is_function(max_tagged_integer).
is_function(succ(_)).
is_function(plus(_, _)).
is_function(cot(_)).
is_function(atan(_, _)).
is_function(log2(_)).
is_function(log10(_)).
is_function(log(_, _)).
is_function(copysign(_, _)).
is_function(msb(_)).

eval(E, X) :-
    (   number(E) -> X = E
    ;   ( var(E) ; atom(E), \+ is_function(E) ) -> X is E
    ;   E = [E1|Tail], Tail == [] ->
        ( text_(E, [Char]) -> char_code(Char, X) ; must_be(nonvar, E1), type_error(character, E1) )
    ;   E =.. [Name|Es],
        all_eval(Es, Xs),
        E1 =.. [Name|Xs],
        (   is_function(E1) -> function(E1, X)
        ;   synod_numbers:exact(E1, X)
        )
    ).

all_eval([], []).
all_eval([E|Es], [X|Xs]) :-
    eval(E, X),
    all_eval(Es, Xs).

function(A/B, X) :- quotient(A, B, X).
function(A**B, X) :-
    (   integer(A), integer(B), B >= 0 -> X is A^B
    ;   X is A**B
    ).
function(integer(A), X) :- synod_numbers:exact(round(A), X).
function(random(A), X) :- must_be(positive_integer, A), synod_guards:drawn(0, A, X).
function(random_float, X) :- random(X).
function(cputime, X) :- synod_guards:processor_time(X).
function(realtime, X) :- get_time(T), X is truncate(T).
function(max_integer, 9223372036854775807).
function(min_integer, -9223372036854775808).
function(max_tagged_integer, 1152921504606846975).
function(succ(A), X) :- X is A+1.
function(plus(A, B), X) :- X is A+B.
function(cot(A), X) :- X is 1/tan(A).
function(atan(A, B), X) :- X is atan2(A, B).
function(log2(A), X) :- logarithm(2, A, X).
function(log10(A), X) :- logarithm(10, A, X).
function(log(A, B), X) :- X is log(B)/log(A).
function(copysign(A, B), X) :- ( B < 0 -> X is -abs(A) ; X is abs(A) ).
function(msb(A), X) :- must_be(positive_integer, A), msb(A, 0, X).

% The quotient of the logarithms is a little less than 3 for 1000.
logarithm(Base, A, X) :-
    X0 is log(A)/log(Base),
    N is round(X0),
    (   ( N >= 0 -> A =:= Base^N ; A =:= rdiv(1, Base^(-N)) ) -> X is float(N)
    ;   X = X0
    ).

% The quotient of two integers is one if nothing remains.
quotient(A, B, X) :-
    synod_numbers:exact_value(A, Y),
    synod_numbers:exact_value(B, Z),
    (   integer(Y), integer(Z), Z =\= 0, Y mod Z =:= 0 -> X is floor(Y // Z)
    ;   X is Y/Z
    ).

msb(N, X0, X) :-
    (   N =:= 1 -> X = X0
    ;   N1 is N >> 1,
        X1 is X0+1,
        msb(N1, X1, X)
    ).

is_(X, E) :-
    eval(E, X0),
    % Unboxed, as in synod_numbers.
    ( integer(X0) -> X is floor(X0) ; X = X0 ).

compared(Order, A, B) :-
    eval(A, X),
    eval(B, Y),
    compared_(Order, X, Y).

compared_(=:=, X, Y) :- X =:= Y.
compared_(=\=, X, Y) :- X =\= Y.
compared_(<, X, Y) :- X < Y.
compared_(>, X, Y) :- X > Y.
compared_(=<, X, Y) :- X =< Y.
compared_(>=, X, Y) :- X >= Y.

is_expansion(X, E, Goal) :-
    ( var(E) -> true ; with_function(E) ),
    active(_),
    (   nonvar(E), E = A/B, \+ with_function(A), \+ with_function(B) ->
        Goal = swi:quotient(A, B, X)
    ;   Goal = swi:is_(X, E)
    ).

compared_expansion(Order, A, B, swi:compared(Order, A, B)) :-
    ( with_function(A) -> true ; with_function(B) ),
    active(_).

%% active(-Module) is semidet.
%
% True if the module that is being loaded, or else `user`, imports this library. Hooks of `user` see
% the goals of all.
active(Module) :-
    loader:load_context(Module),
    Module \== swi,
    '$predicate_defined'(Module, '$swi', 0).

% In `user`, and without library(synod), which has its own assertz/1 and clause/2.
active_alone :-
    active(Module),
    Module == user,
    \+ synod_program:uses_synod.

% Whether the module that is being loaded has a predicate of this library, also without its dialect.
is_imported(Module, Name, Arity) :-
    Module \== swi,
    '$predicate_defined'(Module, Name, Arity),
    \+ synod_own:is_own(Module, Name, Arity).

partition_expansion(Arity, Goal0, Goal) :-
    nonvar(Goal0),
    callable(Goal0),
    Goal0 \= _:_,
    Goal0 \= [_|_],
    Goal0 \== [],
    loader:load_context(Module),
    Module \== user,
    is_imported(Module, partition, Arity),
    Goal = Module:Goal0.

%% terminal(?Items, ?List) is semidet.
%
% List is Items, which are characters and a tail. In SWI-Prolog, text in a grammar rule stands for
% codes; here it does if List begins with a code.
terminal(Items, List) :-
    (   nonvar(Items), nonvar(List), List = [X|List1], integer(X) ->
        Items = [C|Items1],
        char_code(C, X),
        terminal(Items1, List1)
    ;   List = Items
    ).

is_terminal(Items) :-
    nonvar(Items),
    Items = [C|Items1],
    atom(C),
    atom_length(C, 1),
    ( var(Items1) -> true ; is_terminal(Items1) ).

% stand_in(?Goal, ?Other): Other, of this library, stands in for Goal. See following/3.
stand_in(write(X), write_(X)).
stand_in(write(S, X), write_(S, X)).
stand_in(writeq(X), writeq_(X)).
stand_in(writeq(S, X), writeq_(S, X)).
stand_in(write_canonical(X), write_canonical_(X)).
stand_in(write_canonical(S, X), write_canonical_(S, X)).
stand_in(write_term(X, Os), write_term_(X, Os)).
stand_in(write_term(S, X, Os), write_term_(S, X, Os)).
stand_in(nl, nl_).
stand_in(nl(S), nl_(S)).
stand_in(put_char(C), put_char_(C)).
stand_in(put_char(S, C), put_char_(S, C)).
stand_in(atom_length(X, L), atom_length_(X, L)).
stand_in(atom_chars(X, Cs), atom_chars_(X, Cs)).
stand_in(atom_codes(X, Cs), atom_codes_(X, Cs)).
stand_in(number_codes(X, Cs), number_codes_(X, Cs)).
stand_in(atom_concat(A, B, C), atom_concat_(A, B, C)).
stand_in(sub_atom(X, B, L, A, S), sub_atom_(X, B, L, A, S)).

% asserted_goal(+Goal0, -Goal): what the store of dynamic rules runs in the place of Goal0.
asserted_goal(X is E, is_(X, E)) :-
    ( ( number(X) ; var(E) ) -> true ; with_function(E) ).
asserted_goal(Goal, compared(Order, A, B)) :-
    Goal =.. [Order,A,B],
    memberchk(Order, [=:=, =\=, <, >, =<, >=]),
    ( with_function(A) -> true ; with_function(B) ).
asserted_goal(Goal0, Goal) :-
    stand_in(Goal0, Goal).

assertz_(Clause) :-
    note_asserted(Clause),
    in_user(Clause, Clause1),
    assertz(Clause1).

asserta_(Clause) :-
    note_asserted(Clause),
    in_user(Clause, Clause1),
    asserta(Clause1).

%% clause_(?Head, ?Body) is nondet.
%
% As clause/2 in `user`, with the goals that the program has, and not those that stand in for them.
clause_(Head, Body) :-
    synod_dynamic:look(user, Head, Body0),
    (   Body0 == true -> Body = true
    ;   original(Body0, Body1),
        (   has_difference(Body1) ->
            term_variables(Head, Vars),
            with_sums(Body1, Vars, Head-Body1, Body)
        ;   Body = Body1
        )
    ).

retract_(Head, Body) :-
    synod_dynamic:look(user, Head, Stored),
    original(Stored, Body),
    once(user:retract((Head :- Stored))).

has_difference(Goal) :-
    nonvar(Goal),
    (   Goal = (_ is E) -> nonvar(E), E = _-_
    ;   ( Goal = (A, B) ; Goal = (A ; B) ; Goal = (A -> B) ) ->
        ( has_difference(A) -> true ; has_difference(B) )
    ;   Goal = (\+ A),
        has_difference(A)
    ).

original(Goal0, Goal) :-
    (   var(Goal0) -> Goal = Goal0
    ;   original_(Goal0, Goal) -> true
    ;   Goal = Goal0
    ).

original_((X is E, N = Y), N is E) :- number(N), X == Y.
original_((swi:cells(Xs, Ys), A0), A) :- cells(Xs, Ys), original(A0, A).
original_((A0, B0), (A, B)) :- original(A0, A), original(B0, B).
original_((A0 ; B0), (A ; B)) :- original(A0, A), original(B0, B).
original_((A0 -> B0), (A -> B)) :- original(A0, A), original(B0, B).
original_(\+ A0, \+ A) :- original(A0, A).
original_(user:A0, A) :- original(A0, A).
original_(swi:A0, A) :- original_of(A0, A).
original_(Goal0, Goal) :-
    functor(Goal0, Name, _),
    has_expansion(Name),
    Name \== (:),
    Goal0 =.. [_|As0],
    originals(As0, As),
    Goal =.. [Name|As].

originals([], []).
originals([A0|As0], [A|As]) :-
    original(A0, A),
    originals(As0, As).

original_of(is_(X, E), X is E).
original_of(quotient(A, B, X), X is A/B).
original_of(compared(Order, A, B), Goal) :- Goal =.. [Order,A,B].
original_of(format_(F, As), format(F, As)).
original_of(format_(S, F, As), format(S, F, As)).
original_of(terminal(Xs, Ys), Ys = Xs).
original_of(listing(_, PI), listing(PI)).
original_of(clause_(H, B), clause(H, B)).
original_of(retract_(H, B), retract((H :- B))).
original_of(assertz_(C), assertz(C)).
original_of(asserta_(C), asserta(C)).
original_of(A0, A) :- stand_in(A, A0).

% with_sums(+Body0, +Vars, +Clause, -Body): as SWI-Prolog stores it, `X is Y-1` is `X is Y+ -1` if X
% is new there, and needed.
with_sums(Body0, Vars, Clause, Body) :-
    (   var(Body0) -> Body = Body0
    ;   Body0 = (A0, B0) ->
        Body = (A, B),
        with_sums(A0, Vars, Clause, A),
        term_variables(Vars-A0, Vars1),
        with_sums(B0, Vars1, Clause, B)
    ;   Body0 = (A0 ; B0) ->
        Body = (A ; B),
        with_sums(A0, Vars, Clause, A),
        with_sums(B0, Vars, Clause, B)
    ;   Body0 = (A0 -> B0) ->
        Body = (A -> B),
        with_sums((A0, B0), Vars, Clause, (A, B))
    ;   Body0 = (\+ A0) ->
        Body = (\+ A),
        with_sums(A0, Vars, Clause, A)
    ;   Body0 = (X is Y-N), integer(N), abs(N) =< 1000000, var(X),
        ( var(Y) -> has(Vars, Y) ; number(Y) ),
        \+ has(Vars, X),
        \+ occurs_once(X, Clause) ->
        M is -N,
        Body = (X is Y+M)
    ;   Body = Body0
    ).

has(Vars, Var) :-
    member(Var1, Vars),
    Var1 == Var,
    !.

% For a module without the dialect.
taken_goal(Goal, Other) :-
    synod_dialect:only_swi(Goal, Other),
    \+ active(_),
    functor(Goal, Name, Arity),
    synod_imports:may_go_to_swi(Name/Arity).

% The engine works without this library, and asks it through these hooks.
synod_dynamic:dialect_goal(Module, Goal0, swi:Goal) :-
    '$predicate_defined'(Module, '$swi', 0),
    swi:asserted_goal(Goal0, Goal).
synod_control:dialect_solves(Goal, swi:Other) :- swi:taken_goal(Goal, Other).
synod_numbers:dialect_evaluates(Goal) :-
    (   Goal = (X is E) -> swi:is_expansion(X, E, _)
    ;   Goal =.. [Order,A,B], swi:compared_expansion(Order, A, B, _)
    ).
synod_guards:dialect_replaces(Goal) :- swi:stand_in(Goal, _), swi:active(_).
synod_rules:dialect_source(Stored, Body) :-
    '$predicate_defined'(user, '$swi', 0),
    swi:original(Stored, Body).

:- initialization(set_output_state(state(0, 0, [], []))).
% For good, even if loading ends with a failure, as it does to free the heap.
:- initialization(bb_put(swi_depth, 0)).
:- initialization(bb_put(swi_gensyms, [])).
:- initialization(bb_put(swi_lists, none)).
:- initialization(bb_put(swi_stored, [])).
:- initialization(bb_put(swi_flags, [])).

% library(format) expands format/2 and format/3 to these conjunctions before another library can
% expand them.
user:goal_expansion((current_output(S), format(S1, F, As)), swi:format_(F, As)) :-
    S == S1,
    swi:active(_).
user:goal_expansion((pio:phrase_to_stream(format:format_(F, As), S), flush_output(S1)), Goal) :-
    S == S1,
    swi:active(_),
    Goal = swi:format_(S, F, As).
user:term_expansion((Head :- Body0), (Head :- Body)) :-
    (   loader:load_context(M), swi:is_imported(M, setarg, 3), swi:updated(Body0, Body) -> true
    ;   swi:active(_), swi:with_lists(Body0, Body)
    ).
user:term_expansion(Clause, _) :-
    swi:active(_),
    swi:note_stored(Clause),
    fail.
user:term_expansion((:- swi_lists(Strings, File, Pairs)), (:- initialization(true))) :-
    swi:known_lists(Strings),
    swi:clause_lists(File, Pairs).
user:goal_expansion((X = Y), swi:terminal(Y, X)) :- var(X), swi:is_terminal(Y), swi:active(_).
user:goal_expansion(assert(C), G) :-
    loader:load_context(M),
    swi:is_imported(M, assert, 1),
    (   M == user -> G = assertz(C)
    % The module's own expansions have had their turn.
    ;   synod_program:prepared(M) -> loader:goal_expansion(assertz(C), M, G)
    ;   G = assertz(M:C)
    ).
user:goal_expansion(assertz(C), swi:assertz_(C)) :- swi:active_alone.
user:goal_expansion(asserta(C), swi:asserta_(C)) :- swi:active_alone.
user:goal_expansion(clause(H, B), swi:clause_(H, B)) :- swi:active_alone.
user:goal_expansion(retract(C), swi:retract_(H, B)) :-
    nonvar(C),
    C = (H :- B),
    swi:active_alone.
user:goal_expansion(listing(PI), swi:listing(File, PI)) :-
    swi:active(_),
    prolog_load_context(source, File).
user:goal_expansion(partition(G, Xs, Is, Es), partition(G1, Xs, Is, Es)) :-
    swi:partition_expansion(4, G, G1).
user:goal_expansion(partition(G, Xs, Ls, Es, Gs), partition(G1, Xs, Ls, Es, Gs)) :-
    swi:partition_expansion(5, G, G1).
user:goal_expansion((X is E), G) :- swi:is_expansion(X, E, G).
user:goal_expansion((A =:= B), G) :- swi:compared_expansion(=:=, A, B, G).
user:goal_expansion((A =\= B), G) :- swi:compared_expansion(=\=, A, B, G).
user:goal_expansion((A < B), G) :- swi:compared_expansion(<, A, B, G).
user:goal_expansion((A > B), G) :- swi:compared_expansion(>, A, B, G).
user:goal_expansion((A =< B), G) :- swi:compared_expansion(=<, A, B, G).
user:goal_expansion((A >= B), G) :- swi:compared_expansion(>=, A, B, G).
