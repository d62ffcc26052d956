/** Predicates of a program that have the names of Synod's.

A program may have had such a predicate before the library did, and keeps it. The machine lets the last import or definition
win, and cannot make an imported predicate dynamic. So a module gets only those exports that it has no predicate for.
*/

:- module(synod_own, [is_lent/3, make_room/1, note_qualified/1, note_used/4, plan_own/0, take_back/2]).

:- use_module(library(lists), [member/2]).
:- use_module(library(synod_host)).

:- dynamic(used/4).             % File, What, PIs (or all), Used: an import, and the file that it names, if any
:- dynamic(qualified/2).        % Module, PI: a clause names the module that it is for

%% note_qualified(+Clause) is det.
note_qualified(Clause) :-
    (   ( Clause = (Module:Head :- _) ; Clause = Module:Head ),
        atom(Module),
        synod_program:clause_pi(Head, _, PI),
        \+ qualified(Module, PI) ->
        assertz(qualified(Module, PI))
    ;   true
    ).

%% note_used(+File, +What, +PIs, ?Used) is det.
note_used(File, What, PIs, Used) :-
    assertz(used(File, What, PIs, Used)).

%% plan_own is det.
%
% To be called when all files have been checked. That has imported the libraries into user.
plan_own :-
    findall(PI, export(PI), Exports),
    (   (   synod_program:checked(File),
            ( synod_calls:module_of(File, Module) -> true ; Module = user ),
            has(File, Name/Arity)
        ;   qualified(Module, Name/Arity)
        ),
        atom(Name),
        member(Name/Arity, Exports),
        \+ synod_program:own(Name, Arity, Module),
        assertz(synod_program:own(Name, Arity, Module)),
        Module == user,
        undefine(user, Name, Arity),
        fail
    ;   true
    ).

yields(synod).
yields(synod_test).

export(PI) :-
    yields(Library),
    once(used(_, library(Library), _, _)),
    host(exports(Library), PIs),
    member(PI, PIs).

% What a file defines, declares, writes, or imports from elsewhere.
has(File, PI) :-
    synod_program:seen(File, PI).
has(File, PI) :-
    synod_calls:makes(File, PI).
has(File, PI) :-
    synod_program:directive(File, _, _, Directive),
    declared(Directive, PI).
has(File, PI) :-
    used(File, What, PIs, _),
    \+ ( What = library(Library), yields(Library) ),
    named(PIs, PI).
has(File, PI) :-
    used(File, _, all, Used),
    nonvar(Used),
    synod_program:directive(Used, _, _, module(_, PIs)),
    named(PIs, PI).

declared(Directive, PI) :-
    member(Directive, [dynamic(PIs), discontiguous(PIs), multifile(PIs), replicated(PIs)]),
    named(PIs, PI).

named(PIs, PI) :-
    nonvar(PIs),
    (   ( PIs = [A|B] ; PIs = (A, B) ) -> ( named(A, PI) ; named(B, PI) )
    ;   PIs = Name//Fewer -> integer(Fewer), Arity is Fewer+2, PI = Name/Arity
    ;   synod_program:pi_of(PIs, PI)
    ).

% Only a dynamic predicate can be abolished. The library keeps its code.
undefine(Module, Name, Arity) :-
    '$push_load_state_payload'(Load),
    '$add_dynamic_predicate'(Module, Name, Arity, Load),
    '$conclude_load'(Load),
    '$abolish_clause'(Module, Name, Arity).

%% is_lent(+Module, +Name, +Arity) is semidet.
%
% Whether a module has a predicate from one of the libraries, and may yet assert its own. It may not if the program calls the
% library's and asserts no such thing: a goal must not change what its rules mean.
is_lent(Module, Name, Arity) :-
    '$predicate_defined'(Module, Name, Arity),
    \+ '$dynamic_property'(Module, Name, Arity),
    \+ synod_program:own(Name, Arity, Module),
    once(export(Name/Arity)),
    (   \+ synod_calls:called(_, _, _, [], Name, Arity, _) -> true
    ;   synod_changes:noted(changes) -> true
    ;   synod_changes:changes(Name, Arity)
    ).

%% take_back(+Module, +Head) is det.
%
% To be called before the first clause of a predicate is asserted, which the program's text need not show.
take_back(Module, Head) :-
    functor(Head, Name, Arity),
    (   is_lent(Module, Name, Arity) ->
        assertz(synod_program:own(Name, Arity, Module)),
        undefine(Module, Name, Arity),
        host_do(clauses_outdated('a redefined library predicate'))
    ;   true
    ).

%% make_room(+Term) is det.
%
% The same before a term is loaded from a file that was not checked, as by consult/1.
make_room(Term) :-
    (   loader:load_context(Module),
        synod_program:prepared(Module),
        \+ yields(Module),
        \+ ( prolog_load_context(source, File), synod_program:checked(File) ),
        ( Term = (:- Directive) -> declared(Directive, Name/Arity) ; synod_program:clause_pi(Term, _, Name/Arity) ),
        atom(Name),
        integer(Arity),
        functor(Head, Name, Arity),
        take_back(Module, Head),
        fail
    ;   true
    ).

% Fails if the module can have all exports.
wanted(Library, PIs) :-
    atom(Library),
    yields(Library),
    loader:load_context(Module),
    once(synod_program:own(_, _, Module)),
    host(exports(Library), All),
    findall(PI, ( member(PI, All), \+ ( PI = Name/Arity, synod_program:own(Name, Arity, Module) ) ), PIs).

user:term_expansion((:- use_module(library(Library))), [(:- use_module(library(Library), PIs))]) :-
    synod_own:wanted(Library, PIs).
