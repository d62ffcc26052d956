/** Directives as other Prolog systems write them, and what the machine takes in their place.
*/

:- module(synod_directives, [
    declaration/2,          % ?Name, ?Arity
    declare_directives/0,
    declare_soft_cut/0,
    declares_first/3,       % +Directive, -Declaration, -Rest
    forget_directives/0,
    same_directive/2,       % +Directive, -Standard
    standard_terms/2        % +Directive, -Terms
]).

:- use_module(library(lists), [member/2]).

:- dynamic(declared/2).         % Type, Name: an operator of declare_directives/0

%% declare_directives is det.
%
% Declares directives as operators, as in `:- dynamic foo/1.`, and the soft cut, while a program is read.
declare_directives :-
    (   member(Name, [dynamic, discontiguous, exported, initialization, meta_predicate, multifile, replicated, table]),
        declare(1150, fx, Name),
        fail
    ;   declare_soft_cut
    ).

declare_soft_cut :-
    declare(1050, xfy, *->).

declare(Priority, Type, Name) :-
    (   current_op(_, Type, Name) -> true
    ;   op(Priority, Type, Name),
        assertz(declared(Type, Name))
    ).

%% forget_directives is det.
%
% Removes these operators, since they change how terms are written.
forget_directives :-
    (   retract(declared(Type, Name)), op(0, Type, Name), fail
    ;   true
    ).

%% same_directive(+Directive, -Standard) is semidet.
%
% Standard does here what Directive does in other systems.
same_directive(ensure_loaded(What), use_module(What)).
same_directive(consult(What), use_module(What)) :-
    nonvar(What),
    What = remote(_).
same_directive(include(What), use_module(What)).
same_directive(load_files(What, _), use_module(What)).
same_directive(use_module(library(Name)), use_module(library(Other))) :-
    nonvar(Name),
    other_library(Name, Other).
same_directive(use_module(library(Name), PIs), use_module(library(Other), PIs)) :-
    nonvar(Name),
    other_library(Name, Other).
same_directive(initialization(Goal, When), initialization(Whole)) :-
    (   When == main -> Whole = ( Goal -> halt ; writeq(Goal), write(' failed'), halt(1) )
    ;   Whole = Goal
    ).
same_directive(encoding(_), initialization(true)).
same_directive(style_check(_), initialization(true)).
same_directive(license(_), initialization(true)).
same_directive(module_transparent(_), initialization(true)).
same_directive(noprofile(_), initialization(true)).
same_directive(public(_), initialization(true)).

% Libraries of SWI-Prolog, and where their predicates are here.
other_library(clpfd, clpz).
other_library(tabling, synod_tabling).
other_library(dcg/basics, dcg_basics).
other_library(http/http_open, synod_http_open).
other_library(http/http_ssl_plugin, synod_http_open).
other_library(Name, swi) :-
    member(Name, [
        aggregate, apply, apply_macros, backcomp, main, occurs, option, prolog_stack, readutil, solution_sequences,
        strings, system, thread, yall
    ]).

%% declares_first(+Directive, -Declaration, -Rest) is semidet.
%
% A directive such as `:- op(700, xfx, likes), op(700, xfx, hates).` is two: the machine cannot run declarations as goals.
declares_first(Directive, Declaration, Rest) :-
    nonvar(Directive),
    Directive = (Declaration, Rest),
    callable(Declaration),
    functor(Declaration, Name, Arity),
    declaration(Name, Arity),
    !.

declaration(agent, 1).
declaration(attribute, 1).
declaration(discontiguous, 1).
declaration(exported, 1).
declaration(exported, 2).
declaration(dynamic, 1).
declaration(initialization, 1).
declaration(invariant, 2) :- synod_program:is_declaration(invariant/2).
declaration(meta_predicate, 1).
declaration(migration, 3) :- synod_program:is_declaration(migration/3).
declaration(module, 2).
declaration(multifile, 1).
declaration(non_counted_backtracking, 1).
declaration(op, 3).
declaration(replicated, 1).
declaration(schedule, 2) :- synod_program:is_declaration(schedule/2).
declaration(set_prolog_flag, 2).
declaration(table, 1).
declaration(use_module, 1).
declaration(use_module, 2).
declaration(workflow, 1) :- synod_program:is_declaration(workflow/1).

%% standard_terms(+Directive, -Terms) is semidet.
%
% What the loader is to get for a directive. Fails if it takes the directive as it is.
standard_terms(Directive, Terms) :-
    (   Directive = [_|_] -> files(Directive, Terms)
    ;   declares_first(Directive, First, Rest) -> Terms = [(:- First), (:- Rest)]
    ;   same_directive(Directive, Standard) -> Terms = (:- Standard)
    ;   Directive = meta_predicate(Specs),
        standard_specs(Specs, Terms)
    ).

% The directive [File1, File2].
files([], []).
files([File|Files], [(:- use_module(File))|Terms]) :-
    files(Files, Terms).

% The machine takes one meta-predicate in a directive, and not all kinds of arguments. Fails if it takes Specs.
standard_specs(Specs, Terms) :-
    compound(Specs),
    (   Specs = (A, B) -> Terms = [(:- meta_predicate(A)), (:- meta_predicate(B))]
    ;   Specs =.. [Name|Kinds0],
        member(Kind, Kinds0), other_kind(Kind, _) ->
        findall(K, ( member(K0, Kinds0), ( other_kind(K0, K) -> true ; K = K0 ) ), Kinds),
        Spec =.. [Name|Kinds],
        Terms = (:- meta_predicate(Spec))
    ).

other_kind(Kind, Standard) :-
    atom(Kind),
    member(Kind-Standard, [(^)-0, (//)-2, (*)-(?)]).
