/** The clauses of dynamic predicates that change.

The machine runs a dynamic predicate rightly only as long as its clauses stay as they are. After a change, calls can repeat
or miss answers, or never end, and modules that import it keep the old clauses. So a predicate moves into a store at its first
change. The machine is left with one clause, which leads to a *switch*: a predicate whose one clause either asks the host
(`dynamic.rs`), or calls a copy of all clauses that is never changed.

The host gets the outline of each head. That is all of a small fact. Any other clause is also kept here, as a numbered row.
*/

:- module(synod_dynamic, []).

:- use_module(library(iso_ext), [bb_get/2, bb_put/2]).
:- use_module(library(lists), [member/2]).
:- use_module(library(synod_host)).

:- dynamic(row/3).              % Number, Head, Body
:- dynamic(switch/2).           % Name, the name of its switch
:- dynamic(moved/3).            % Name, Arity, Module
:- dynamic(is_extended/3).      % Name, Arity, Module: clauses that are loaded go behind the others, not in their place
:- dynamic(exports/2).          % Module, its export list
:- dynamic(owner/3).            % Name, Arity, Module: which exports it as a dynamic predicate
:- dynamic(dialect_goal/3).     % +Module, +Goal0, -Goal: a hook, by which library(swi) has its own goals run

% A call of the first clause of a predicate looks at all others.
row(0, none, none).

%%%% What the machine's predicates do.

% add(+End, +Module, +Clause): asserta/1 (a) and assertz/1 (z).
add(End, Module0, Clause) :-
    must_be_module(Module0),
    (   nonvar(Clause), Clause = (Head0 :- Body) -> true
    ;   Head0 = Clause, Body = true
    ),
    ( atomic(Head0), \+ atom(Head0) -> refuse(End, type_error(callable, Head0)) ; true ),
    (   is_managed(Module0, Head0) ->
        resolved(Module0, Head0, Module, Head),
        (   callable(Head) -> \+ \+ ( move(End, Module, Head), store(End, Module, Head, Body) )
        ;   var(Head) -> refuse(End, instantiation_error)
        ;   refuse(End, type_error(callable, Head))
        )
    ;   is_only_run(Module0, Head0, Body) -> must_be_finite(End, Body), compiled(End, Module0, Head0, Body)
    ;   native(End, Module0, Head0, Body)
    ).

% Of the clauses that stay with the machine: copies of facts, and the rules of expansions.
is_only_run(Module, Head, Body) :-
    (   Module == synod_copy -> true
    ;   Body \== true, callable(Head), is_loaders(Head)
    ).

native(a, Module, Head, Body) :- '$asserta'(Module, Head, Body).
native(z, Module, Head, Body) :- '$assertz'(Module, Head, Body).

% For a clause that is to be run, and not to be read again.
compiled(End, Module, Head0, Body0) :-
    synod_normal:normal(Head0, Body0, Head, Body),
    native(End, Module, Head, Body).

% take(+Module, +Head, ?Body): retract/1. A clause that was retracted since the call still is an answer.
take(Module0, Head0, Body) :-
    resolved(Module0, Head0, Module, Head),
    has_clauses(Module, Head, modify, static_procedure, retract/1),
    (   is_managed(Module, Head) ->
        move(z, Module, Head),
        stored(Module, Head, Stored, Place),
        synod_rules:source(Module, Stored, Body),
        outline(Head, 0, Outline, _),
        change(Module, Head, remove(Module, Outline, Place))
    ;   functor(Head, Name, Arity),
        builtins:call_retract(Head, Body, Name, Arity, Module)
    ).

% look(+Module, +Head, ?Body): clause/2. Goals as arguments keep the name of another module, so that Module can call them.
look(Module0, Head0, Body) :-
    resolved(Module0, Head0, Module, Head),
    has_clauses(Module, Head, access, private_procedure, clause/2),
    builtins:'$clause_body_is_valid'(Body),
    (   has_moved(Module, Head) -> stored(Module, Head, Stored, _)
    ;   native_clauses(Module, Head, _, Clauses),
        member(Head-Stored, Clauses)
    ),
    synod_rules:source(Module0, Stored, Body).

% look_from(+Module, +Head, ?Body): clause/2 in a module, which sees the predicates of `user` behind its own.
look_from(Module, Head, Body) :-
    (   callable(Head), '$no_such_predicate'(Module, Head) -> look(Module, user:Head, Body)
    ;   look(Module, Head, Body)
    ).

has_clauses(Module, Head, Action, Type, Context) :-
    (   var(Head) -> throw(error(instantiation_error, Context))
    ;   \+ callable(Head) -> throw(error(type_error(callable, Head), Context))
    ;   '$no_such_predicate'(Module, Head) -> fail
    ;   '$head_is_dynamic'(Module, Head) -> true
    ;   functor(Head, Name, Arity),
        \+ ( Action == modify, synod_own:is_lent(Module, Name, Arity) ),
        throw(error(permission_error(Action, Type, Name/Arity), Context))
    ).

% Module has the clauses of Head, which Module0 may have imported.
resolved(Module0, Head0, Module, Head) :-
    must_be_module(Module0),
    (   nonvar(Head0), Head0 = Module1:Head1 -> resolved(Module1, Head1, Module, Head)
    ;   Head = Head0,
        (   callable(Head),
            \+ '$head_is_dynamic'(Module0, Head),
            functor(Head, Name, Arity),
            owner(Name, Arity, Owner),
            \+ '$no_such_predicate'(Module0, Head) ->
            Module = Owner
        ;   Module = Module0
        )
    ).

% The machine would take any other term for an atom.
must_be_module(Module) :-
    ( atom(Module) -> true ; error:must_be(atom, Module) ).

% The loader's predicates and Synod's own stay with the machine.
is_managed(Module, Head) :-
    callable(Head),
    \+ is_loaders(Head),
    (   Module == user -> true
    ;   atom(Module), \+ is_own_module(Module)
    ).

is_loaders('$initialization_goals'(_)).
is_loaders(goal_expansion(_, _)).
is_loaders(term_expansion(_, _)).

is_own_module(Module) :-
    '$atom_chars'(Module, Chars),
    (   Chars = [s,y,n,o,d|Rest] -> ( Rest == [] -> true ; Rest = ['_'|_] )
    ;   Chars = ['$'|_]
    ).

%%%% Moving into the store.

% All at once, for the machine loses its place among them if one is removed.
native_clauses(Module, Head, Body, Clauses) :-
    findall(Head-Body, synod_dynamic:native_clause(Module, Head, Body), Clauses).

native_clause(Module, Head, Body) :-
    \+ '$no_such_predicate'(Module, Head),
    (   Module == user -> builtins:'$clause'(Head, Body)
    ;   '$module_call'(Module, '$clause'(Head, Body))
    ).

has_moved(Module, Head) :-
    '$head_is_dynamic'(Module, Head),
    general(Head, General),
    ( native_clause(Module, General, Body) -> leads_to_switch(General, Body) ).

leads_to_switch(Head, Body) :-
    functor(Head, Name, _),
    switch(Name, Switch),
    nonvar(Body),
    functor(Body, Switch, _).

general(Head, General) :-
    functor(Head, Name, Arity),
    functor(General, Name, Arity).

renamed(Head, Name, Renamed) :-
    Head =.. [_|Arguments],
    Renamed =.. [Name|Arguments].

% move(+End, +Module, +Head): End only says which predicate an error names.
move(End, Module, Head) :-
    (   has_moved(Module, Head) -> true
    ;   general(Head, General),
        (   '$head_is_dynamic'(Module, General) -> native_clauses(Module, General, _, Clauses)
        ;   Clauses = [], synod_own:take_back(Module, General)
        ),
        note_moved(Module, General),
        take_over(End, Module, General, anew, Clauses)
    ).

note_moved(Module, Head) :-
    functor(Head, Name, Arity),
    note(moved(Name, Arity, Module)),
    (   (   '$multifile_property'(Module, Name, Arity)
        ;   '$discontiguous_property'(Module, Name, Arity), bb_get(synod_reads, true)
        ) ->
        note(is_extended(Name, Arity, Module))
    ;   true
    ).

abolished(Module, Name, Arity) :-
    (   is_extended(Name, Arity, Module) -> retractall(is_extended(Name, Arity, Module))
    ;   true
    ).

note(Fact) :-
    (   '$module_call'(synod_dynamic, Fact) -> true
    ;   native(z, synod_dynamic, Fact, true)
    ).

take_over(End, Module, Head, How, Clauses) :-
    switch_goal(Head, Switch),
    replace(End, Module, Head, Switch),
    (   How == anew -> host_do(store(clear(Module, Head))), ask_host(Module, Head)
    ;   true
    ),
    (   member(Head1-Body, Clauses), store(z, Module, Head1, Body), fail
    ;   true
    ).

% Makes this the only clause. Unlike a retraction, that leaves the code of calls that are under way as it is.
replace(End, Module, Head, Body) :-
    functor(Head, Name, Arity),
    (   '$head_is_dynamic'(Module, Head) -> '$abolish_clause'(Module, Name, Arity)
    ;   true
    ),
    % The index of the module's clauses panics if the first compound head is put before an atom.
    catch(synod_dynamic:native(z, Module, Head, Body), error(Formal, _), synod_dynamic:refuse(End, Formal)).

switch_goal(Head, Goal) :-
    functor(Head, Name, _),
    (   switch(Name, Switch) -> true
    ;   atom_concat('$store ', Name, Switch),
        native(z, synod_dynamic, switch(Name, Switch), true)
    ),
    renamed(Head, Switch, Goal).

% The dynamic predicates of a module, without those that the store has made.
dynamic_in(Module, Name, Arity) :-
    synod_program:defined_in(Module, Name/Arity),
    '$dynamic_property'(Module, Name, Arity),
    \+ sub_atom(Name, 0, _, _, '$store').

ask_host(Module, Head0) :-
    general(Head0, Head),
    switch_goal(Head, Switch),
    replace(z, Module, Switch, synod_dynamic:solve(Module, Head)).

%%%% Loading.

% Moves what the importers of a module must not find changed, and takes in what was loaded for predicates that have moved.
loaded(Module) :-
    bb_put(synod_reads, false),
    (   moved(Name, Arity, Where), functor(Head, Name, Arity), take_loaded(Where, Head), fail
    ;   synod_rules:due(Name, Arity, Where), move_loaded(Where, Name, Arity), fail
    ;   exports(Module, PIs),
        member(Name/Arity, PIs),
        functor(Head, Name, Arity),
        is_managed(Module, Head),
        '$head_is_dynamic'(Module, Head),
        note(owner(Name, Arity, Module)),
        move(z, Module, Head),
        fail
    ;   true
    ).

move_loaded(Module, Name, Arity) :-
    functor(Head, Name, Arity),
    '$head_is_dynamic'(Module, Head),
    is_managed(Module, Head),
    ( take_loaded(Module, Head) -> true ; move(z, Module, Head) ).

take_loaded(Module, Head) :-
    functor(Head, Name, Arity),
    (   has_moved(Module, Head) -> native_clauses(Module, Head, _, [_,Clause|Clauses])
    % The machine has forgotten at the move that the predicate is discontiguous, and has put them in the place of the switch.
    ;   is_extended(Name, Arity, Module), '$head_is_dynamic'(Module, Head), native_clauses(Module, Head, _, [Clause|Clauses])
    ),
    (   is_extended(Name, Arity, Module) -> How = further
    ;   How = anew
    ),
    take_over(z, Module, Head, How, [Clause|Clauses]).

note_term(Term) :-
    bb_put(synod_reads, true),
    nonvar(Term),
    Term = (:- Directive),
    nonvar(Directive),
    Directive = module(Module, PIs),
    is_managed(Module, any),
    ground(PIs),
    note(exports(Module, PIs)).

%%%% The store.

store(End, Module, Head, Body) :-
    outline(Head, 64, Outline, Loss),
    (   Body == true, var(Loss) -> Row = none
    ;   must_be_finite(End, Head-Body),
        ( has_stream(Head-Body) -> refuse(End, representation_error(stream)) ; true ),
        next_number(Row),
        (   Body == true -> true
        ;   add_rule(End, Module, Row, Head, Body)
        ),
        native(z, synod_dynamic, row(Row, Head, Body), true)
    ),
    change(Module, Head, add(Module, Outline, End, Row)).

% The compiler panics at one. Term must be finite.
has_stream(Term) :-
    (   \+ compound(Term) -> atomic(Term), \+ atom(Term), \+ number(Term)
    ;   Term = [Item|Items] -> ( has_stream(Item) -> true ; has_stream(Items) )
    ;   Term =.. [_|Arguments], has_stream(Arguments)
    ).

must_be_finite(End, Clause) :-
    (   synod_terms:is_acyclic(Clause) -> true
    ;   refuse(End, representation_error(cyclic_term))
    ).

refuse(a, Formal) :- throw(error(Formal, asserta/1)).
refuse(z, Formal) :- throw(error(Formal, assertz/1)).

next_number(N) :-
    ( bb_get(synod_rows, N0) -> N is N0+1 ; N = 1 ),
    bb_put(synod_rows, N).

add_rule(End, Module, Row, Head, Body) :-
    (   '$head_is_dynamic'(Module, '$store'(_, _, _)) -> true
    ;   native(z, Module, '$store'(0, none, none), true)
    ),
    synod_numbers:note_rationals(Head-Body),
    runnable(Body, Module, '$set_cp'(Cut), Goal),
    catch(synod_dynamic:compiled(z, Module, '$store'(Row, Head, Cut), Goal), error(Error, _), true),
    (   var(Error) -> true
    ;   ( Error = type_error(callable, _) -> Formal = type_error(callable, Body) ; Formal = Error ),
        refuse(End, Formal)
    ).

% Goal is Body with Cut in the place of its cuts. A dynamic rule has not been through all goal expansions, since clause/2
% returns it as it was written.
runnable(Body, M, Cut, Goal) :-
    (   var(Body) -> Goal = Body
    ;   Body == ! -> Goal = Cut
    ;   Body = (A0, B0) -> Goal = (A, B), runnable(A0, M, Cut, A), runnable(B0, M, Cut, B)
    ;   Body = (A0 ; B0) -> Goal = (A ; B), runnable(A0, M, Cut, A), runnable(B0, M, Cut, B)
    ;   Body = (A0 -> B0) -> Goal = (A -> B), runnable(A0, M, !, A), runnable(B0, M, Cut, B)
    ;   Body = (\+ A0) -> Goal = (\+ A), runnable(A0, M, !, A)
    ;   Body = M1:A0, atom(M1), synod_normal:has_cut(A0) -> Goal = M1:A, runnable(A0, M1, Cut, A)
    ;   Body = clause(Head, B) -> Goal = synod_dynamic:look(user, Head, B)
    ;   corrected(M, Body, Corrected) -> Goal = Corrected
    ;   Goal = Body
    ).

corrected(Module, Goal0, Goal) :-
    synod_terms:expansion(Goal0, Goal1),
    runnable(Goal1, Module, !, Goal).
corrected(Module, Goal0, Goal) :-
    dialect_goal(Module, Goal0, Goal).
corrected(_, Goal, synod_guards:Guard) :-
    synod_guards:guard(Goal, Guard).
corrected(_, Goal0, Goal) :-
    synod_numbers:corrected(Goal0, Goal).
% call/1 expands a conjunction, but not a single goal that the loader has looked up.
corrected(Module, Goal0, Goal) :-
    compound(Goal0),
    functor(Goal0, Name, Arity),
    '$meta_predicate_property'(Module, Name, Arity, meta_predicate(Spec)),
    Spec =.. [_|Kinds],
    Goal0 =.. [_|Arguments0],
    corrected_arguments(Kinds, Module, Arguments0, Arguments, IsChanged),
    IsChanged == true,
    Goal =.. [Name|Arguments].

corrected_arguments([], _, [], [], _).
corrected_arguments([Kind|Kinds], Module, [A0|As0], [A|As], IsChanged) :-
    (   Kind == 0, synod_rules:closure(Module, A0, A1), callable(A1), corrected(Module, A1, A2) ->
        IsChanged = true,
        ( A2 = _:_ -> A = A2 ; A = Module:A2 )
    % Such a closure is expanded when it is called.
    ;   integer(Kind), Kind > 0, synod_rules:closure(Module, A0, A1), callable(A1), A1 \= _:_,
        \+ \+ ( loader:complete_partial_goal(Kind, A1, _, _, Whole), corrected(Module, Whole, _) ) ->
        IsChanged = true,
        A = call(Module:A1)
    ;   A = A0
    ),
    corrected_arguments(Kinds, Module, As0, As, IsChanged).

change(Module, Head, Request) :-
    host_do(store(Request), Word),
    (   Word == copied -> ask_host(Module, Head)
    ;   true
    ).

% outline(+Head, +Room, -Outline, -Loss): each argument keeps Room of its parts. Others, and what has no text that is
% read as the same term, become variables, and then Loss is bound.
outline(Head, Room, Outline, Loss) :-
    Head =.. [Name|Arguments],
    outlines(Arguments, Room, Outlines, Loss),
    Outline =.. [Name|Outlines].

outlines([], _, [], _).
outlines([Argument|Arguments], Room, [Outline|Outlines], Loss) :-
    part(Argument, Room, _, Outline, Loss),
    outlines(Arguments, Room, Outlines, Loss).

part(Term, Room0, Room, Outline, Loss) :-
    (   var(Term) -> Outline = Term, Room = Room0
    ;   Room0 =:= 0 -> Loss = lost, Room = 0
    ;   Room1 is Room0-1,
        (   compound(Term) ->
            Term =.. [Name|Arguments],
            parts(Arguments, Room1, Room, Outlines, Loss),
            Outline =.. [Name|Outlines]
        ;   Room = Room1,
            ( is_short(Term) -> Outline = Term ; Loss = lost )
        )
    ).

parts([], Room, Room, [], _).
parts([Term|Terms], Room0, Room, [Outline|Outlines], Loss) :-
    part(Term, Room0, Room1, Outline, Loss),
    parts(Terms, Room1, Room, Outlines, Loss).

is_short(Term) :-
    (   integer(Term) -> abs(Term) < 0x10000000000000000000000000000000000000000000000000000000000000000
    ;   atom(Term) -> '$atom_length'(Term, Length), Length =< 256
    ;   float(Term)
    ).

%%%% Calls.

solve(Module, Head) :-
    outline(Head, 64, Outline, _),
    host(store(call(Module, Outline)), Page),
    (   Page == copy -> copy(Module, Head, Copy), '$module_call'(Module, Copy)
    ;   '$get_b_value'(Cut),
        candidate(Page, Module, Outline, _-Clause),
        (   integer(Clause) ->
            row(Clause, Head1, Body),
            (   Body == true -> Head = Head1
            ;   '$module_call'(Module, '$store'(Clause, Head, Cut))
            )
        ;   Head = Clause
        )
    ).

% stored(+Module, ?Head, ?Body, -Place): the clauses that are there at the call.
stored(Module, Head, Body, Place) :-
    outline(Head, 64, Outline, _),
    host(store(find(Module, Outline)), Page),
    candidate(Page, Module, Outline, Place-Clause),
    (   integer(Clause) -> row(Clause, Head1, Body1), Head-Body = Head1-Body1
    ;   Head = Clause, Body = true
    ).

% A page is a list. Its tail is [] behind the last candidate, and otherwise says where to go on.
candidate([First|Rest], Module, Outline, Candidate) :-
    (   Rest == [] -> Candidate = First
    ;   Candidate = First
    ;   Rest = [_|_] -> candidate(Rest, Module, Outline, Candidate)
    ;   host(store(more(Module, Outline, Rest)), Page),
        candidate(Page, Module, Outline, Candidate)
    ).

% copy(+Module, +Head, -Goal): makes a copy, and has the switch lead to it. Goal is Head as a call of the copy.
copy(Module, Head, Goal) :-
    next_number(N),
    number_chars(N, Digits),
    atom_chars(Name, ['$',s,t,o,r,e|Digits]),
    general(Head, General),
    renamed(General, Name, Copy),
    (   stored(Module, General, Body, _), copy_clause(Module, Copy, Body), fail
    ;   '$head_is_dynamic'(Module, Copy) -> true
    ;   native(z, Module, Copy, fail)
    ),
    switch_goal(General, Switch),
    findall(N1, ( synod_dynamic:native_clause(Module, Copy, _), synod_dynamic:integer_key(1, Copy, N1) ), Places0),
    sort(Places0, Places),
    General =.. [_|Arguments0],
    unboxing(Arguments0, 1, Places, Arguments, Call, Unboxed),
    Unboxed =.. [Name|Arguments],
    replace(z, Module, Switch, Call),
    Head = General,
    Goal = Switch.

integer_key(N0, Head, N) :-
    arg(N0, Head, Argument),
    (   var(Argument) -> N1 is N0+1, integer_key(N1, Head, N)
    ;   integer(Argument), N = N0
    ).

% The index of a copy would not find a boxed integer, and the program was loaded before it had these clauses.
unboxing([], _, _, [], Last, Last).
unboxing([A0|As0], N0, Places, [A|As], Goal, Last) :-
    (   member(N0, Places) -> Goal = (synod_numbers:unbox(A0, A), Next)
    ;   A = A0, Goal = Next
    ),
    N is N0+1,
    unboxing(As0, N, Places, As, Next, Last).

copy_clause(Module, Head0, Body0) :-
    runnable(Body0, Module, !, Body),
    (   synod_numbers:has_large_key(Head0) ->
        synod_numbers:key_in_body(Head0, Head, Goal),
        compiled(z, Module, Head, (Goal, Body))
    ;   compiled(z, Module, Head0, Body)
    ).

%%%% This comes last. The machine's own predicates cannot be redefined, but those that they call can, and so goals that are
%%%% built at run time arrive here, too. Only clause/2 without a module calls none: `synod/hooks.pl` expands it.

user:term_expansion(Term, _) :-
    synod_dynamic:note_term(Term),
    fail.

builtins:'$module_clause'(Head, Body, Module) :- synod_dynamic:look(Module, Head, Body).
builtins:retract_clause(Head, Body) :- synod_dynamic:take(user, Head, Body).
builtins:retract_module_clause(Head, Body, Module) :- synod_dynamic:take(Module, Head, Body).
builtins:asserta_(Module, Clause) :- synod_dynamic:add(a, Module, Clause).
builtins:assertz_(Module, Clause) :- synod_dynamic:add(z, Module, Clause).

loader:run_initialization_goals :-
    loader:prolog_load_context(module, Module),
    synod_dynamic:loaded(Module),
    loader:run_initialization_goals(user),
    (   Module == user -> true
    ;   loader:run_initialization_goals(Module)
    ).
