/** Predicates of a program that have the names of imported ones.

The machine lets the last import or definition win, and cannot make an imported predicate dynamic. So a module gets only those
exports that it has no predicate for: what it defines comes first, then what it imports from the program's files, and libraries
last. Synod's libraries also give way to what a program only asserts, since it may have had that name before they did.
*/

:- module(synod_own, [is_lent/3, make_room/1, note_qualified/1, note_used/4, plan_own/0, take_back/2]).

:- use_module(library(lists), [member/2]).
:- use_module(library(synod_host)).

:- dynamic(used/4).             % File, What, PIs (or all), Used: an import, and the file that it names, if any
:- dynamic(borrowed/3).         % Name, Arity, Module: imported from another module of the program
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
    (   definition(Module, Name/Arity), note_defined(Module, Name, Arity), fail
    ;   used(File, _, PIs, Used), lent_by(Used, PIs, Name/Arity), file_module(File, Module), assertz(borrowed(Name, Arity, Module)), fail
    ;   plan_yielding, fail
    ;   ( synod_program:defined(Name, Arity, user) ; synod_program:own(Name, Arity, user) ),
        '$predicate_defined'(user, Name, Arity),
        \+ '$built_in_property'(Name, Arity),
        \+ is_hook(Name/Arity),
        undefine(user, Name, Arity),
        fail
    ;   expanded(Name, Arity), is_own(_, Name, Arity) -> synod_host:fetch_library(synod_shadows)
    ;   true
    ).

file_module(File, Module) :-
    ( synod_calls:module_of(File, Own) -> Module = Own ; Module = user ).

definition(Module, PI) :-
    (   synod_program:seen(File, PI)
    ;   member(Directive, [dynamic(PIs), replicated(PIs)]), synod_program:directive(File, _, _, Directive), named(PIs, PI)
    ;   synod_program:stub(Name, Arity, _, _, File-_), PI = Name/Arity
    ),
    file_module(File, Module).
definition(Module, PI) :-
    qualified(Module, PI).

note_defined(Module, Name, Arity) :-
    (   atom(Name), integer(Arity), \+ synod_program:defined(Name, Arity, Module) -> assertz(synod_program:defined(Name, Arity, Module))
    ;   true
    ).

lent_by(Used, PIs, PI) :-
    nonvar(Used),
    synod_program:directive(Used, _, _, module(_, Exports)),
    named(Exports, PI),
    ( PIs == all -> true ; once(named(PIs, PI)) ).

is_hook(goal_expansion/2).
is_hook(term_expansion/2).

% A module may have clauses for these in several files.
is_shared(File, Other, PI) :-
    (   is_hook(PI)
    % Only those of the program's own file are handlers, which has its own warning.
    ;   PI == on/1
    % A test may stand in for a predicate of its program.
    ;   used(_, library(synod_test), _, _)
    ;   synod_program:directive(_, _, _, multifile(PIs)), named(PIs, PI)
    ;   atom_chars(File, One), atom_chars(Other, Two), '$path_canonical'(One, Path), '$path_canonical'(Two, Path)
    ).

%% replaces(+File, +PI, -Other) is semidet.
%
% The clauses of PI in File and those in Other are for one predicate, of which the machine would keep those that it loads last.
replaces(File, PI, Other) :-
    file_module(File, Module),
    synod_program:checked(Other),
    Other \== File,
    file_module(Other, Module),
    synod_program:seen(Other, PI),
    \+ is_shared(File, Other, PI),
    !.

%% is_own(?Module, +Name, +Arity) is nondet.
%
% The name means a predicate of the program in that module.
is_own(Module, Name, Arity) :-
    (   synod_program:defined(Name, Arity, Module)
    ;   borrowed(Name, Arity, Module)
    ;   synod_calls:makes(File, Name/Arity), file_module(File, Module)
    ).

% The goals that libraries expand in all modules, whoever has imported them.
expanded(Name, Arity) :-
    member(Name/Arity, [
        assert/1, format/2, format/3, format_/4, get_atts/2, in/2, listing/1, partition/4, partition/5, phrase/2, phrase/3, put_atts/2,
        (#=)/2, (#\=)/2, (#<)/2, (#=<)/2, (#>)/2, (#>=)/2, (#==>)/2, (#<==)/2, (#<==>)/2
    ]).

%% gives_way(+Module, +From, +PI) is semidet.
%
% Module does not get this export of library(Name), or of a file.
gives_way(Module, From, Export) :-
    named(Export, Name/Arity),
    (   synod_program:defined(Name, Arity, Module)
    ;   '$dynamic_property'(Module, Name, Arity)
    ;   From = library(Library),
        ( borrowed(Name, Arity, Module) ; yields(Library), synod_program:own(Name, Arity, Module) )
    ),
    !.

plan_yielding :-
    findall(PI, export(PI), Exports),
    (   synod_program:checked(File), file_module(File, Module), has(File, Name/Arity)
    ;   qualified(Module, Name/Arity)
    ),
    atom(Name),
    member(Name/Arity, Exports),
    \+ synod_program:own(Name, Arity, Module),
    assertz(synod_program:own(Name, Arity, Module)).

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
