%%%% Scryer's part of the interpreter.

:- use_module(library(iso_ext), [call_with_inference_limit/3]).

:- dynamic(kept/5).             % Name, Arity, Module, File, the name of the facts with its clauses
:- dynamic(unclear/1).          % File or PI: the text does not show which clauses the machine has

prepare(Module) :-
    synod_program:program_module(Module),
    (   host(needs_clauses, true), synod_program:checked(File), \+ read_file(File), assertz(unclear(File)), fail ; true ).

keep(Clause, M, File, From) :-
    (   Clause = (Head :- Body) -> true ; Clause \= (:- _), Head = Clause, Body = true ),
    (   Head = _:Plain -> functor(Plain, Name, Arity), assertz(unclear(Name/Arity))
    ;   Head =.. [Written|Arguments],
        functor(Head, _, Arity),
        (   atom_concat(Name, ' tabled', Written) -> true ; Name = Written ),
        (   kept(Name, Arity, M, First, Key) -> ( First == File -> true ; assertz(unclear(Name/Arity)) )
        ;   atom_concat('$clause ', Name, Key), assertz(kept(Name, Arity, M, File, Key))
        ),
        append(Arguments, [Body, From], All),
        Fact =.. [Key|All],
        synod_dynamic:add(z, M, (Fact :- true))
    ).

definition(M, Goal, Home, Kind) :-
    functor(Goal, Name, Arity),
    home(M, Goal, Name, Arity, Home),
    (   '$dynamic_property'(Home, Name, Arity) -> Kind = (dynamic)
    ;   kept(Name, Arity, Home, File, _),
        (   ( unclear(File) ; unclear(Name/Arity) ; synod_calls:is_expanded(goal, Goal) ) -> Kind = opaque
        ;   synod_program:is_tabled(Name, Arity, Home) -> Kind = tabled
        ;   Kind = static
        )
    ),
    !.

home(M, _, _, _, M).
home(M, _, Name, Arity, Home) :-
    synod_own:used(File, _, Imports, Used),
    nonvar(Used),
    file_module(File, M),
    synod_program:directive(Used, _, _, module(Home, Exports)),
    is_among(Exports, Name, Arity),
    ( Imports == all ; is_among(Imports, Name, Arity) ).
home(M, Goal, _, _, user) :-
    M \== user,
    '$no_such_predicate'(M, Goal).

is_stub(M, Goal) :-
    functor(Goal, Name, Arity),
    synod_program:stub(Name, Arity, _, _, _),
    \+ definition(M, Goal, _, _).

is_among(PIs, Name, Arity) :-
    ( member(Name/Arity, PIs) ; Shorter is Arity-2, member(Name//Shorter, PIs) ).

source_clause(M, Head, Body, File, Line) :-
    functor(Head, Name, Arity),
    (   '$dynamic_property'(M, Name, Arity) ->
        synod_dynamic:look(M, Head, Body),
        without_constraints(Head-Body, Head1-Body1),
        (   written_clause(M, Head1, Body1, File, Line) -> true ; File = '', Line = 0 )
    ;   written_clause(M, Head, Body, File, Line)
    ).

written_clause(M, Head, Body, File, Line) :-
    Head =.. [Name|Arguments],
    functor(Head, _, Arity),
    (   kept(Name, Arity, M, Whole, Key) -> append(Arguments, [Body, From], All) ),
    Fact =.. [Key|All],
    '$module_call'(M, Fact),
    host(line(Whole, From), File-Line).

as_loaded(Written, Goal) :-
    synod_control:standard_control(Written, Goal, _).

shown_as(_, _) :- fail.
generated(_, _, _) :- fail.

meta_arguments(M, Goal, Kinds) :-
    functor(Goal, Name, Arity),
    '$meta_predicate_property'(M, Name, Arity, meta_predicate(Spec)),
    Spec =.. [_|Kinds].

table_call(Generation, M, Goal) :-
    synod_tables:tabled(synod_explain:derived(Generation, M, Goal), synod_explain:derive(M, Goal)).

grammar_goal(Body, S0, S, Goal) :-
    '$module_exists'(dcgs),
    '$module_call'(dcgs, dcg_body(Body, S0, S, Goal)).

run_query(M, Goal) :-
    synod_control:expanded_goal(Goal, M, Expanded),
    call(M:Expanded).

text(Term, Text) :-
    '$write_term_to_chars'(Text, Term, false, false, true, [], 100, true).

without_constraints(Term, Copy) :-
    '$copy_term_without_attr_vars'(Term, Copy).
