/** What is known about the program. */

:- module(synod_program, [handler_head/1, is_own_file/1, is_own_module/1, own_predicate/1, program_module/1]).

:- dynamic(program_module/1).
:- dynamic(runs_workflows/1).   % Library: it is loaded only for a program with workflows
:- dynamic(loading/1).          % File: the program, until it has been loaded
:- dynamic(uses_synod/0).
:- dynamic(writes/1).           % PI: its text asserts or retracts such clauses
:- dynamic(counter/2).          % Kind, Key: it may give ids; see synod_counters
:- dynamic(pack/1).             % Folder
:- dynamic(is_incremental/0).   % it has tables that follow changes

is_own_file(File) :-
    \+ sub_atom(File, 0, _, _, 'synod://'),
    \+ (   ( current_prolog_flag(home, Folder) ; pack(Folder) ),
           atom_concat(Folder, /, Prefix),
           sub_atom(File, 0, _, _, Prefix)
       ).

is_own_module(Module) :-
    module_property(Module, class(user)),
    (   module_property(Module, file(File)) -> is_own_file(File)
    ;   \+ sub_atom(Module, 0, _, _, synod_)
    ).

% SWI-Prolog has hooks in `user`, and libraries generate predicates with a `$`.
own_predicate(Module:Head) :-
    is_own_module(Module),
    current_predicate(Name, Module:Head),
    \+ sub_atom(Name, 0, _, _, $),
    \+ predicate_property(Module:Head, imported_from(_)),
    \+ ( Module == user, is_hook(Head) ).

:- dynamic(is_hook/1).
:- forall(( current_predicate(_, user:Head), \+ predicate_property(user:Head, imported_from(_)) ), assertz(is_hook(Head))).

%% handler_head(?Trigger) is nondet.
%
% on(Trigger) is the head of a clause.
handler_head(Trigger) :-
    program_module(Module),
    current_predicate(Module:on/1),
    clause(Module:on(Trigger), _).
