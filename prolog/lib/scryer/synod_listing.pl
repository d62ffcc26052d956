/** listing/1 for the predicates of a program: also for those that are not dynamic, whose clauses are in its text. */

:- module(synod_listing, [listing/0, listing/1]).

:- use_module(library(format), [format/2, portray_clause/1]).
:- use_module(library(lists), [member/2]).

%% listing is det.
%
% Writes the clauses of the whole program.
listing :-
    synod_program:program_module(Module),
    findall(PI, ( defined(Module, Name, Arity), PI = Name/Arity, Name \== on ), PIs0),
    sort(PIs0, PIs),
    (   ( member(PI, PIs) ; synod_program:seen(_, on/1), PI = on/1 ), list(PI, Module), nl, fail
    ;   true
    ).

%% listing(+What) is det.
%
% Writes the clauses of Name/Arity, or of all predicates of this name.
listing(What) :-
    (   nonvar(What), What = Name/Arity -> true
    ;   What = Name
    ),
    (   var(Name) -> throw(error(instantiation_error, listing/1))
    ;   \+ atom(Name) -> throw(error(type_error(predicate_indicator, What), listing/1))
    ;   true
    ),
    synod_program:program_module(Module),
    findall(Name/Arity, defined(Module, Name, Arity), PIs0),
    sort(PIs0, PIs),
    (   PIs == [] -> throw(error(existence_error(procedure, What), listing/1))
    ;   true
    ),
    (   member(PI, PIs), list(PI, Module), nl, fail
    ;   true
    ).

defined(_, Name, Arity) :-
    synod_program:seen(_, Name/Arity).
defined(_, Name, Arity) :-
    synod_program:replicated_pi(Name, Arity).
defined(Module, Name, Arity) :-
    synod_dynamic:dynamic_in(Module, Name, Arity).

list(Name/Arity, Module) :-
    functor(Head, Name, Arity),
    (   synod_program:replicated_pi(Name, Arity) ->
        format(":- replicated(~q).~n", [Name/Arity]),
        call(Module:Head),
        portray_clause(Head),
        fail
    ;   '$dynamic_property'(Module, Name, Arity) ->
        format(":- dynamic(~q).~n", [Name/Arity]),
        synod_dynamic:look(Module, Head, Body),
        (   Body == true -> portray_clause(Head)
        ;   portray_clause((Head :- Body))
        ),
        fail
    ;   synod_program:checked(File),
        synod_source:clause_in(File, Clause, _),
        synod_program:clause_pi(Clause, _, Name/Arity),
        original(Clause, Original),
        portray_clause(Original),
        fail
    ).
list(_, _).

% In grammar rules the host has written `-` for `\+`.
original(Clause, Original) :-
    (   Clause = (Head --> Body0) -> original_body(Body0, Body), Original = (Head --> Body)
    ;   Original = Clause
    ).

original_body(Body0, Body) :-
    (   var(Body0) -> Body = Body0
    ;   Body0 = -Negated0 -> original_body(Negated0, Negated), Body = (\+ Negated)
    ;   Body0 =.. [Name, A0, B0], member(Name, [',', ;, ->, '|']) ->
        original_body(A0, A),
        original_body(B0, B),
        Body =.. [Name, A, B]
    ;   Body = Body0
    ).
