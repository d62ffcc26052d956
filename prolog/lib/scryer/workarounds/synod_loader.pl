/** What the loader gets of a program: the converted text of each file, the clauses of each predicate whole and in order,
and imports that replace none of the program's predicates.

The loader queues the clauses of one predicate, and compiles them when another term comes. They replace an earlier
group. The check of a program finds scattered clauses in its text, but not those that the program's own expansions make.
*/

:- module(synod_loader, []).

:- use_module(library(iso_ext), [bb_get/2, bb_put/2]).
:- use_module(library(lists), [member/2]).

:- dynamic(exported/3).         % File, Module, [] and each [Export]: as it was loaded last
:- dynamic(declared/4).         % Name, Arity, Module, File
:- dynamic(unmoved/3).          % Name, Arity, Module: its clauses that are being loaded have to run in the store
:- dynamic(guard/4).            % +Module, +Name, +Arity, -Clause: a hook, by which library(synod_test) intercepts calls

% To be called before the loader gets a term that has been expanded.
prepare(Term, Load) :-
    synod_own:make_room(Term),
    note_later_clause(Term),
    note_later_file(Term),
    (   Term = (:- Directive) ->
        ( nonvar(Directive), Directive = meta_predicate(Spec) -> synod_repairs:note_meta_predicate(Spec) ; true ),
        note_directive(Directive),
        keep_order(Directive, Load),
        move_before_use(Directive, Load)
    ;   synod_calls:expanded(term, _) -> keep_groups(Term, Load)
    ;   true
    ).

note_directive(Directive) :-
    (   var(Directive) -> true
    ;   \+ synod_program:checked(_) -> true
    ;   Directive = module(Module, Exports), prolog_load_context(source, File), is_program_module(File, Module) ->
        retractall(exported(File, _, _)),
        assertz(exported(File, Module, [])),
        ( member(Export, Exports), assertz(exported(File, Module, [Export])), fail ; true )
    ;   ( Directive = use_module(_) ; Directive = use_module(_, [_|_]) ) -> loader:load_context(Module), bb_put(synod_importer, Module)
    ;   true
    ).

%% import(+What, +Named, +Load) is det.
%
% Every import of the machine: that of a directive, and that of a goal, which is for `user`. Named is [] for all exports.
import(What, Named, Load) :-
    ( bb_get(synod_importer, Module) -> true ; Module = user ),
    bb_put(synod_importer, user),
    (   What = library(Library) ->
        loader:path_atom(Library, Name),
        wanted(Module, library(Name), Named, Wanted),
        (   '$load_compiled_library'(Name, Wanted, Load) -> true
        ;   '$load_library_as_stream'(Name, Stream, File),
            loader:file_load(Stream, File, Loaded),
            '$use_module'(Load, Loaded, Wanted)
        )
    ;   loader:path_atom(What, Relative),
        loader:load_context_path(Relative, Path),
        loader:open_file(Path, Stream),
        stream_property(Stream, file_name(File)),
        loader:file_load(Stream, File, Loaded),
        ( exported(File, Other, []) -> wanted(Module, module(Other, File), Named, Wanted) ; Wanted = Named ),
        '$use_module'(Load, Loaded, Wanted)
    ).

% Leaves out what the module has of its own, and tells the host what it gets, so that the evaluator has the same.
wanted(Module, From, Named, Wanted) :-
    (   is_of_program(Module), '$skip_max_list'(_, _, Named, Tail), Tail == [] ->
        exports(From, Exports),
        ( Named == [] -> Asked = Exports ; Asked = Named ),
        findall(Export, ( member(Export, Asked), \+ synod_own:gives_way(Module, From, Export) ), Left),
        % The machine passes over what is no export, and would take an empty list for all.
        ( Left == Asked -> Wanted = Named ; Wanted = ['$none'/0|Left] ),
        synod_clauses:send_import(Module, From, Exports, Left)
    ;   Wanted = Named
    ).

is_of_program(Module) :-
    (   Module == user -> once(synod_program:checked(_))
    ;   once(synod_calls:module_of(_, Module))
    ).

exports(module(_, File), Exports) :-
    findall(Export, exported(File, _, [Export]), Exports).
exports(library(Name), Exports) :-
    synod_host:host(exports(Name), Known),
    (   Known \== [] -> Exports = Known
    ;   '$load_library_as_stream'(Name, Stream, _),
        (   catch(synod_loader:declared_exports(Stream, Exports), error(syntax_error(_), _), fail) -> true
        % With the program's operators it cannot be read. Of all its names, the machine imports the exported ones.
        ;   '$get_db_refs'(Name, _, _, Exports) -> true
        ;   Exports = []
        ),
        close(Stream)
    ).

declared_exports(Stream, Exports) :-
    '$read_term'(Stream, Term, _, _, _),
    Term = (:- Directive),
    ( Directive = module(_, Declared) -> Exports = Declared ; declared_exports(Stream, Exports) ).

% With an empty list, the machine takes all exports of a module away, also those for which the importer has its own predicates.
imports_nothing(Term) :-
    Term = (:- Directive),
    nonvar(Directive),
    Directive = use_module(_, Named),
    Named == [],
    loader:load_context(Module),
    is_of_program(Module).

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
        synod_own:note_defined(Module, Name, Arity),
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
        (   \+ synod_normal:companion(Term, _), \+ \+ ( synod_normal:normal_clause(Term, Clause), Clause == Term ) -> true
        ;   synod_rules:move_later(Name, Arity, Module)
        ),
        (   ( synod_calls:expanded(_, _), synod_rules:due(Name, Arity, Module) ; synod_dynamic:moved(Name, Arity, Module) ),
            \+ unmoved(Name, Arity, Module) ->
            assertz(unmoved(Name, Arity, Module))
        ;   true
        ),
        synod_normal:compile_as_it_is(Original, Term, Load)
    ;   prolog_load_context(module, swi) -> synod_normal:compile_own(Term, Load)
    ;   synod_normal:compile(Original, Term, Load)
    ).

% The program's expansions may call a dynamic predicate while its file is loading, so it moves as soon as its clauses end.
% Fails if Term does not end such clauses.
move_before(Term, Load) :-
    unmoved(Name, Arity, Module),
    \+ predicate_of(Term, Module, Name, Arity),
    !,
    retractall(unmoved(_, _, _)),
    '$flush_term_queue'(Load),
    ( synod_dynamic:move_loaded(Module, Name, Arity) -> true ; true ).

% They would move at the end of the used file, as if no more of their clauses could follow.
move_before_use(Directive, Load) :-
    (   nonvar(Directive),
        ( Directive = use_module(_) ; Directive = use_module(_, _) ),
        synod_rules:due(Name, Arity, Module),
        \+ synod_dynamic:moved(Name, Arity, Module),
        '$flush_term_queue'(Load),
        synod_dynamic:move_loaded(Module, Name, Arity),
        fail
    ;   true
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
    retractall(unmoved(_, _, _)),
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

loader:use_module(What, Named, Load) :-
    synod_loader:import(What, Named, Load).

loader:compile_dispatch_or_clause(Original, Term, Load) :-
    (   var(Term) -> throw(error(instantiation_error, load/1))
    ;   synod_loader:move_before(Term, Load), Original = term(Source), Term \= (:- _) -> loader:compile_term(Source, Load)
    ;   synod_loader:imports_nothing(Term) -> '$flush_term_queue'(Load)
    ;   synod_loader:prepare(Term, Load),
        synod_loader:note_for_tables(Original, Term, Load),
        synod_loader:compile_guard(Original, Term, Load),
        synod_loader:compile(Original, Term, Load)
    ).
