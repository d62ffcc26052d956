/** Second versions of the predicates through which tables recur, which say at each call what remains to be done.

    odd(Y) :- even(X), Y is X+1.

gets, under other names, the clauses

    odd(Y, Rest) :- even(X, [after(user, next, [Y,X])|Rest]), Y is X+1.
    next([Y,X], Rest) :- Y is X+1.

So an answer that even/1 finds later can be given to next/2 alone. Calls in a condition, in an argument of another goal or
before a cut stay as they are. (The machine's own continuations do not show these cases, and keep dead variables.)

They are made from expanded clauses, when a file that declares tables has been read. Each such load has a number.
*/

:- module(synod_resumable, []).

:- use_module(library(iso_ext), [bb_get/2, bb_put/2]).
:- use_module(library(lists), [append/3, member/2, memberchk/2]).

:- dynamic(noted/5).            % Name, Arity, Number, Head, Body
:- dynamic(root/3).             % Number, Module, PI: it has the clauses of a tabled predicate
:- dynamic(version/5).          % Name, Arity, Module, Number, the name of its second version
:- dynamic(stale/1).            % Number: one of its predicates has been loaded again

%% resumable(+Module, +Goal, +Rest, -Second) is semidet.
resumable(Module, Goal, Rest, Second) :-
    second(Goal, in(Module, Number), Rest, Second),
    \+ stale(Number),
    !.

second(Goal, in(Module, Number), Rest, Second) :-
    functor(Goal, Name, Arity),
    version(Name, Arity, Module, Number, Other),
    Goal =.. [_|Arguments0],
    append(Arguments0, [Rest], Arguments),
    Second =.. [Other|Arguments].

%%%% Loading.

read_file(Stream, Load) :-
    (   loader:prolog_load_context(source, File), synod_program:has(File, synod_tabling) ->
        next_number(Number),
        ( bb_get(synod_resumable, Outer) -> true ; Outer = [] ),
        bb_put(synod_resumable, [File-Number|Outer]),
        compile_terms(Stream, clause, Load),
        \+ \+ compile_versions(File, Number, Load),
        close(Stream),
        '$conclude_load'(Load)
    ;   loader:load_loop(Stream, Load)
    ).

% The loader's own loop has no hook for the end of a file. Like that, this skips queries with their answers.
compile_terms(Stream, Before, Load) :-
    loader:stream_next_term(Stream, Term, _, _),
    (   Term == end_of_file -> true
    ;   nonvar(Term), ( Term = (?- _) ; Before == query, loader:answer_description(Term) ) -> compile_terms(Stream, query, Load)
    ;   loader:compile_term(Term, Load), compile_terms(Stream, clause, Load)
    ).

next_number(Number) :-
    ( bb_get(synod_resumables, Last) -> Number is Last+1 ; Number = 1 ),
    bb_put(synod_resumables, Number).

is_noting :-
    bb_get(synod_resumable, _).

note(Clause, Module, Name, Arity) :-
    (   version(Name, Arity, Module, Old, _), \+ stale(Old) -> assertz(stale(Old))
    ;   true
    ),
    (   bb_get(synod_resumable, Loads), loader:prolog_load_context(source, File), memberchk(File-Number, Loads) ->
        ( Clause = (Head :- Body) -> true ; Head = Clause, Body = true ),
        assertz(noted(Name, Arity, Number, Head, Body)),
        (   is_table_call(Body, _, Module:Clauses) -> functor(Clauses, Root, N), assertz(root(Number, Module, Root/N))
        ;   true
        )
    ;   true
    ).

is_table_call(Body, Goal, Clauses) :-
    nonvar(Body),
    Body = Module:Call,
    Module == synod_tables,
    nonvar(Call),
    Call = tabled(Goal, Clauses).

compile_versions(File, Number, Load) :-
    once(root(Number, Module, _)),
    !,
    In = in(Module, Number),
    findall(PI, root(Number, Module, PI), Roots),
    calls_from(Roots, File, In, [], Calls),
    callers([tables], Calls, [], PIs),
    (   member(Name/Arity, PIs), new_name(Other), assertz(version(Name, Arity, Module, Number, Other)), fail
    ;   true
    ),
    (   member(PI, PIs),
        findall(Second-Afters, second_clause(PI, In, Second, Afters), Made),
        ( member(Clause-_, Made) ; member(_-Clauses, Made), member(Clause, Clauses) ),
        once(synod_normal:compile_own(Clause, Load)),
        fail
    ;   true
    ).
compile_versions(_, _, _).

new_name(Name) :-
    next_number(Number),
    number_chars(Number, Digits),
    atom_chars(Name, ['$', r|Digits]).

%%%% Which predicates: those on a way from the clauses of one table to the call of one.

% Calls are PI-Called for all that some predicates lead to.
calls_from([], _, _, Calls, Calls).
calls_from([PI|PIs0], File, In, Calls0, Calls) :-
    (   memberchk(PI-_, Calls0) -> calls_from(PIs0, File, In, Calls0, Calls)
    ;   findall(Other, ( is_whole(PI, File, In), called(PI, In, Other) ), Others),
        sort(Others, Called),
        append(Called, PIs0, PIs),
        calls_from(PIs, File, In, [PI-Called|Calls0], Calls)
    ).

% The noted clauses are all that it will have.
is_whole(Name/Arity, File, in(Module, Number)) :-
    \+ '$dynamic_property'(Module, Name, Arity),
    \+ '$multifile_property'(Module, Name, Arity),
    \+ noted(Name, Arity, Number, _:_, _),
    \+ ( synod_program:seen(Other, Name/Arity), Other \== File ).

called(Name/Arity, in(Module, Number), Called) :-
    noted(Name, Arity, Number, _, Body),
    Body \== true,
    places(Body, Module, true, _, Places, []),
    member(place(Goal, _, _), Places),
    (   is_table_call(Goal, _, _) -> Called = tables
    ;   functor(Goal, Other, N), Called = Other/N
    ).

callers([], _, PIs, PIs).
callers([PI|Open0], Calls, PIs0, PIs) :-
    findall(Caller, ( member(Caller-Called, Calls), memberchk(PI, Called), \+ memberchk(Caller, PIs0) ), New),
    append(New, PIs0, PIs1),
    append(New, Open0, Open),
    callers(Open, Calls, PIs1, PIs).

%%%% Their clauses.

second_clause(Name/Arity, In, (Head :- Body), Afters) :-
    In = in(Module, Number),
    noted(Name, Arity, Number, Head0, Body0),
    second(Head0, In, Rest, Head),
    places(Body0, Module, true, Body, Places, []),
    fill_places(Places, In, Rest, Afters).

% places(+Body0, +Module, +After, -Body, -Places, ?Tail): Body has a Hole for each goal that could be resumed. Places are
% place(Goal, After, Hole), the last goal first.
places(Body0, Module, After, Body, Places0, Places) :-
    (   \+ callable(Body0) -> Body = Body0, Places0 = Places
    ;   Body0 = (A0, B0) ->
        Body = (A, B),
        places(B0, Module, After, B, Places0, Places1),
        (   cuts(B0) -> A = A0, Places1 = Places
        ;   After == true -> places(A0, Module, B, A, Places1, Places)
        ;   places(A0, Module, (B, After), A, Places1, Places)
        )
    ;   Body0 = (A0 ; B0) ->
        Body = (A ; B),
        places(B0, Module, After, B, Places0, Places1),
        places(A0, Module, After, A, Places1, Places)
    ;   Body0 = (If -> B0) -> Body = (If -> B), places(B0, Module, After, B, Places0, Places)
    ;   Body0 = Own:Goal, Own == Module, callable(Goal), Goal \= (_ -> _) -> places(Goal, Module, After, Body, Places0, Places)
    ;   Places0 = [place(Body0, After, Body)|Places]
    ).

cuts(Goal) :-
    nonvar(Goal),
    (   Goal == ! -> true
    % The end of a soft cut's condition.
    ;   Goal = Module:Inner -> ( Module == synod_control, \+ Inner \= exit(_, _, _) -> true ; cuts(Inner) )
    ;   ( Goal = (A, B) ; Goal = (A ; B) ; Goal = (A -> B) ) -> ( cuts(A) -> true ; cuts(B) )
    ).

fill_places([], _, _, []).
fill_places([place(Goal, After, Hole)|Places], In, Rest, Afters0) :-
    (   is_table_call(Goal, Tabled, Clauses), After == true ->
        Goal = Tables:_,
        Hole = Tables:tabled(Tabled, Clauses, Rest),
        Afters0 = Afters
    ;   second(Goal, In, Longer, Hole) -> remainder(After, In, Rest, Longer, Afters0, Afters)
    ;   Hole = Goal, Afters0 = Afters
    ),
    fill_places(Places, In, Rest, Afters).

remainder(After, in(Module, _), Rest, Longer, Afters0, Afters) :-
    (   After == true -> Longer = Rest, Afters0 = Afters
    ;   term_variables(Rest-After, [_|Variables]),
        new_name(Name),
        Head =.. [Name, Variables, Rest],
        Longer = [after(Module, Name, Variables)|Rest],
        Afters0 = [(Head :- After)|Afters]
    ).
