/** What the loader gets of a program: the converted text of each file, and the clauses of each predicate whole and in order.

The loader queues the clauses of one predicate, and compiles them when another term comes. They replace an earlier
group. The check of a program finds scattered clauses in its text, but not those that the program's own expansions make.
*/

:- module(synod_loader, []).

:- dynamic(declared/4).         % Name, Arity, Module, File
:- dynamic(guard/4).            % +Module, +Name, +Arity, -Clause: a hook, by which library(synod_test) intercepts calls

% To be called before the loader gets a term that has been expanded.
prepare(Term, Load) :-
    synod_own:make_room(Term),
    note_later_clause(Term),
    note_later_file(Term),
    (   Term = (:- Directive) -> keep_order(Directive, Load)
    ;   synod_calls:expanded(term, _) -> keep_groups(Term, Load)
    ;   true
    ).

% A file that is loaded while the program runs may replace a predicate from which tables were kept.
note_later_clause(Term) :-
    (   synod_program:keeps_tables,
        Term \= (:- _),
        predicate_of(Term, Module, Name, Arity),
        Module \== swi,
        \+ sub_atom(Module, 0, _, _, synod_) ->
        synod_host:host_do(table(defines(Name, Arity)))
    ;   true
    ).

% A file that is loaded later may replace a predicate that the evaluator has, by a clause or by an export.
note_later_file(Term) :-
    (   prolog_load_context(source, File),
        ( synod_program:program_module(_) -> true ; synod_program:loading(_, _), \+ synod_program:checked(File) ),
        (   Term = (:- module(Name, Exports)) -> is_program_module(File, Name), Module = user, synod_own:named(Exports, Defined/Arity)
        ;   Term \= (:- _), predicate_of(Term, Module, Defined, Arity)
        ),
        synod_clauses:note_later(Module, Defined, Arity),
        fail
    ;   true
    ).

% Scryer says that its libraries are in /lib, and the host knows the exports of Synod's.
is_program_module(File, Module) :-
    \+ atom_concat('/lib/', _, File),
    synod_host:host(exports(Module), []).

% The clauses that another file adds to a predicate would come before those in the queue.
keep_order(Directive, Load) :-
    (   nonvar(Directive),
        ( Directive = use_module(_) ; Directive = use_module(_, _) ),
        prolog_load_context(source, File),
        synod_program:directive(File, _, _, Other),
        nonvar(Other),
        Other = multifile(_) ->
        '$flush_term_queue'(Load)
    ;   true
    ).

% The loader forgets the clauses that precede a declaration, so each predicate gets one before its first clause.
keep_groups(Clause, Load) :-
    (   predicate_of(Clause, Module, Name, Arity),
        prolog_load_context(source, File),
        \+ declared(Name, Arity, Module, File),
        synod_program:checked(File) ->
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

% clause/2 has to find a dynamic clause as it was written. If that is not its normal form, the store runs it.
compile(Original, Term, Load) :-
    (   predicate_of(Term, Module, Name, Arity),
        '$dynamic_property'(Module, Name, Arity) ->
        (   \+ \+ ( synod_normal:normal_clause(Term, Clause), Clause == Term ) -> true
        ;   synod_rules:move_later(Name, Arity, Module)
        ),
        synod_normal:compile_as_it_is(Original, Term, Load)
    ;   prolog_load_context(module, swi) -> synod_normal:compile_own(Term, Load)
    ;   synod_normal:compile(Original, Term, Load)
    ).

note_for_tables(Original, Term, Load) :-
    (   synod_resumable:is_noting,
        Term \= (:- _),
        predicate_of(Term, Module, Name, Arity),
        \+ synod_normal:is_expanded_again(Original, Term, Load) ->
        synod_resumable:note(Term, Module, Name, Arity)
    ;   true
    ).

% Each clause gets the guard, since the loader does not say which clause is the first of its predicate.
compile_guard(Original, Term, Load) :-
    (   '$module_exists'(synod_test),
        Term \= (:- _),
        prolog_load_context(source, File),
        synod_program:checked(File),
        predicate_of(Term, Module, Name, Arity),
        prolog_load_context(module, Module),
        guard(Module, Name, Arity, Guard),
        \+ synod_normal:is_expanded_again(Original, Term, Load) ->
        compile(list([]), Guard, Load)
    ;   true
    ).

load_file(Stream, Load) :-
    synod_resumable:read_file(Stream, Load),
    loader:run_initialization_goals.

% A library, or a text that has been converted, does not come from the file whose name it has.
converted_stream(Stream0, File, Stream) :-
    (   stream_property(Stream0, file_name(Name)), Name == File, synod_imports:may_be_converted(File) ->
        close(Stream0),
        synod_source:open_program(File, Stream, _)
    ;   Stream = Stream0
    ).

%%%% This comes last: from here on it receives every file and term that is loaded.

loader:file_load(Stream0, File, Load) :-
    synod_loader:converted_stream(Stream0, File, Stream),
    loader:create_file_load_context(Stream, File, Load),
    '$add_in_situ_filename_module'(Load),
    catch(synod_loader:load_file(Stream, Load), Ball, loader:file_load_cleanup(Load, Ball)),
    '$pop_load_context'.

loader:compile_dispatch_or_clause(Original, Term, Load) :-
    (   var(Term) -> throw(error(instantiation_error, load/1))
    ;   synod_loader:prepare(Term, Load),
        synod_loader:note_for_tables(Original, Term, Load),
        synod_loader:compile_guard(Original, Term, Load),
        synod_loader:compile(Original, Term, Load)
    ).
