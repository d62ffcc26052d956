/** Keeps the clauses of a predicate whole and in order, where only the loader sees how they are grouped.

The loader queues the clauses of one predicate, and compiles them when another term comes. They replace an earlier
group. The check of a program finds scattered clauses in its text, but not those that the program's own expansions make.
*/

:- module(synod_loader, []).

:- dynamic(declared/4).         % Name, Arity, Module, File

% To be called before the loader gets a term that has been expanded.
prepare(Term, Load) :-
    (   Term = (:- Directive) -> keep_order(Directive, Load)
    ;   synod_calls:expanded(term, _) -> keep_groups(Term, Load)
    ;   true
    ).

% The clauses that another file adds to a predicate would come before those in the queue.
keep_order(Directive, Load) :-
    (   nonvar(Directive),
        ( Directive = use_module(_) ; Directive = use_module(_, _) ),
        synod_imports:source_file(File),
        synod_check:directive(File, _, _, Other),
        nonvar(Other),
        Other = multifile(_) ->
        '$flush_term_queue'(Load)
    ;   true
    ).

% The loader forgets the clauses that precede a declaration, so each predicate gets one before its first clause.
keep_groups(Clause, Load) :-
    (   predicate_of(Clause, Module, Name, Arity),
        synod_imports:source_file(File),
        \+ declared(Name, Arity, Module, File),
        synod_check:checked(File) ->
        assertz(declared(Name, Arity, Module, File)),
        '$flush_term_queue'(Load),
        '$add_discontiguous_predicate'(Module, Name, Arity, Load)
    ;   true
    ).

predicate_of(Clause, Module, Name, Arity) :-
    (   Clause = (Qualified :- _) -> true
    ;   Qualified = Clause
    ),
    nonvar(Qualified),
    (   Qualified = Module:Head -> atom(Module)
    ;   Head = Qualified,
        prolog_load_context(module, Module)
    ),
    callable(Head),
    functor(Head, Name, Arity),
    \+ ( Arity == 2, ( Name == term_expansion ; Name == goal_expansion ) ),
    \+ '$built_in_property'(Name, Arity).

%%%% This comes last: from here on it receives every term that is loaded.

loader:compile_dispatch_or_clause(Original, Term, Load) :-
    (   var(Term) -> throw(error(instantiation_error, load/1))
    ;   synod_loader:prepare(Term, Load),
        (   loader:compile_dispatch(Term, Load) -> '$flush_term_queue'(Load)
        ;   loader:compile_clause(Original, Term, Load)
        )
    ).
