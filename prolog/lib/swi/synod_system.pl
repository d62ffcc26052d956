/** What the portable libraries need beyond ISO Prolog. Scryer's module of this name says what each predicate is for. */

:- module(synod_system, [
    host/2, host_do/1, fact/1, is_replicated/2, is_built_in/1, fresh_tables/0, variables/2, post_residual/1, formatted/3,
    must_be/2, domain_error/3, instantiation_error/1, type_error/3, append/3, maplist/2, member/2,
    take_once/1, take_range/2, is_matched_by_host/1, begin_chance/0, end_chance/0, workflows/1,
    set_handled_trigger/1, is_handled_trigger/1
]).

:- use_module(library(apply), [maplist/2]).
:- use_module(library(lists), [append/3, member/2]).
:- use_module(library(synod_chance), [begin_chance/0, end_chance/0]).
:- use_module(library(synod_facts), [fact/1, is_matched_by_host/1, is_replicated/2, take/1, take_range/2]).
:- use_module(library(synod_host)).
:- use_module(library(error), []).

set_handled_trigger(Trigger) :-
    b_setval('$synod_trigger', handled(Trigger)).

is_handled_trigger(Trigger) :-
    nb_current('$synod_trigger', Known),
    \+ Known \= handled(Trigger).

take_once(Head) :-
    ignore(take(Head)).

% A program may have predicates with the names of the others, such as shift/1 and rule/2.
is_built_in(Head) :-
    current_predicate(_, system:Head),
    predicate_property(system:Head, iso).

fresh_tables :-
    abolish_all_tables.

variables(Term, Variables) :-
    term_variables(Term, Variables).

% The caller need not have loaded the library of a constraint.
post_residual(Residual) :-
    (   Residual = clpz:Goal -> post_residual(clpfd:Goal)
    ;   Residual = Library:_, memberchk(Library, [clpb, clpfd, dif, when]) ->
        ( module_property(Library, file(_)) -> true ; use_module(library(Library), []) ),
        call(Residual)
    ;   synod_program:program_module(Module),
        call(Module:Residual)
    ).

formatted(Format, Arguments, Text) :-
    format(string(Text), Format, Arguments).

workflows(Request) :-
    host_do(workflow(is_loaded)),
    synod_program:runs_workflows(Library),
    call(Library:request(Request)).

must_be(Type, Term) :-
    (   Type == chars, string(Term) -> true
    ;   error:must_be(Type, Term)
    ).

domain_error(Domain, Term, Context) :- throw(error(domain_error(Domain, Term), Context)).
instantiation_error(Context) :- throw(error(instantiation_error, Context)).
type_error(Type, Term, Context) :- throw(error(type_error(Type, Term), Context)).
