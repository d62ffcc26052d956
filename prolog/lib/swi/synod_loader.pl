/** Hooks into SWI-Prolog's loader: where files come from, and Synod's declarations. */

:- module(synod_loader, [load_source/2]).

:- use_module(library(lists), [member/2, selectchk/3]).
:- use_module(library(synod), []).
:- use_module(library(synod_facts)).
:- use_module(library(synod_host)).
:- use_module(library(synod_problems)).
:- use_module(library(synod_program)).
:- use_module(library(synod_remote)).

:- dynamic(declared/3).         % Module, Declaration, Place: to be looked at when all is loaded
:- dynamic(is_check/0).         % a module is to be published
:- dynamic(lent/3).             % Priority, Type, Name: an operator for declarations

%% load_source(+File, -Module) is det.
load_source(File, Module) :-
    ( host(is_check, true) -> assertz(is_check) ; true ),
    host(packs, Packs),
    forall(member(Pack, Packs), ( assertz(synod_program:pack(Pack)), pack_attach(Pack, [duplicate(replace)]) )),
    setup_call_cleanup(open_source(File, Stream), load_files(user:File, [stream(Stream)]), close(Stream)),
    % They would change how terms are written.
    forall(( retract(lent(Priority, Type, Name)), current_op(Priority, Type, user:Name) ), op(0, Type, user:Name)),
    % A file can also have the modules of its tests.
    ( declared(Module, module, at(File, _, _)) -> true ; Module = user ).

% All engines of an agent read the same bytes, even if the file changes.
open_source(File, Stream) :-
    host(source(File), Text),
    % Only a wide character makes the stream UTF-8, which included files inherit.
    format(string(Wide), '~s~n% \u220E~n', [Text]),
    open_string(Wide, Stream),
    set_stream(Stream, file_name(File)).

load(net(Name0), Module, Options) :-
    ( Name0 = @(Plain, Version), ground(Name0) -> atomic_list_concat([Plain, @, Version], Name) ; Name = Name0 ),
    must_be(atom, Name),
    host(module(Name), File),
    load_files(Module:File, Options).
load(remote(Agent), Module, Options) :-
    \+ ( memberchk(imports(List), Options), List \== all ),
    import_now(Agent, Module).
load(library(synod), Module, _) :-
    is_own_module(Module),
    \+ synod_program:uses_synod,
    assertz(synod_program:uses_synod),
    forall(
        ( member(op(Priority, Type, Name), [op(1150, fx, exported), op(1150, fx, replicated), op(200, xfx, @)]), \+ current_op(_, _, user:Name) ),
        ( op(Priority, Type, user:Name), assertz(lent(Priority, Type, Name)) )
    ),
    fail.
load(library(synod), Module, Options) :-
    is_own_module(Module),
    \+ ( memberchk(imports(List), Options), List \== all ),
    lend(PIs),
    load_files(Module:library(synod), [imports(except(PIs))|Options]).
% A program for Scryer can be tried as it is. What these libraries have in common with SWI-Prolog needs no import here.
load(library(Name), Module, Options) :-
    memberchk(Name, [between, clpz, dcgs, files, format, iso_ext, swi]),
    \+ exists_source(library(Name)),
    ( Name == clpz -> load_files(Module:library(clpfd), Options) ; true ).
load(File, Module, Options0) :-
    atomic(File),
    is_own_module(Module),
    once(( member(Option, [must_be_module(true), encoding(_)]), selectchk(Option, Options0, Options) )),
    load_files(Module:File, Options).

% Programs for 0.3.0 may have predicates with the names that library(synod) has got since. SWI-Prolog lets neither another import
% nor an assertion replace an import, so programs only inherit these.
lend(PIs) :-
    PIs = [
        await_activity/3, await_all/1, await_first/1, await_signal/2, await_time/1, await_until/2, await_workflow/2,
        cancel_workflow/1, compensate/1, datagram_send/2, new_id/1, signal_workflow/2, start_workflow/2, start_workflow/3,
        workflow_signals/2, workflow_status/2
    ],
    set_module(synod_lent:base(system)),
    forall(member(PI, PIs), @(import(synod:PI), synod_lent)),
    add_import_module(user, synod_lent, end).

directive(agent(Options), Module, []) :-
    \+ current_predicate(Module:agent/1),
    synod:declare_agent(Options),
    ( synod:has_partitions(Options) -> note(Module, partitions) ; true ).
directive(Declaration, _, _) :-
    functor(Declaration, module, Arity, _),
    Arity >= 2,
    arg(1, Declaration, Name),
    ( var(Name) -> prolog_load_context(file, File), file_base_name(File, Base), file_name_extension(Module, _, Base) ; Module = Name ),
    note(Module, module),
    fail.
directive(Import, Module, []) :-
    ground(Import),
    memberchk(Import, [use_module(remote(Agent)), consult(remote(Agent)), ensure_loaded(remote(Agent)), [remote(Agent)]]),
    import_later(Agent, Module).
% The host has decoded the file.
directive(encoding(_), _, []).
directive(set_prolog_flag(double_quotes, Value), Module, _) :-
    Value == chars,
    note(Module, chars),
    fail.
directive(Declaration, Module, Clauses) :-
    synod_program:uses_synod,
    declaration(Declaration, Module, Clauses).
directive(Goal, Module, []) :-
    is_check,
    (   sub_term(Halt, Goal), callable(Halt), functor(Halt, halt, _, _) ->
        refuse('a published module must not call halt, which would stop every agent that loads it')
    ;   functor(Goal, initialization, _) -> true
    ;   own_predicate(Module:Goal)
    ).

declaration(replicated(PIs), Module, []) :-
    synod:declare_replicated(PIs, Declared),
    forall(member(d(Name, Arity, _), Declared), replicate(Module, Name, Arity)).
declaration(exported(PIs), Module, Clauses) :-
    declaration(exported(PIs, []), Module, Clauses).
declaration(exported(PIs, Options), Module, []) :-
    synod:declare_exported(PIs, Options),
    forall(synod:item(PIs, exported/1, PI), note(Module, exported(PI))).
declaration(invariant(Name, Goal), Module, []) :-
    \+ current_predicate(Module:invariant/2),
    note(Module, invariant(Name, Goal)).
declaration(migration(Name, From, To), Module, []) :-
    \+ current_predicate(Module:migration/3),
    synod:declare_migration(Module, Name, From, To).
declaration(schedule(When, Event), Module, []) :-
    \+ current_predicate(Module:schedule/2),
    synod:declare_schedule(When, Event).
declaration(workflow(PIs), Module, [(:- use_module(library(synod_workflow), []))]) :-
    \+ current_predicate(Module:workflow/1),
    synod:declare_workflows(Module, PIs).
declaration(use_module(What, PIs), Module, Clauses) :-
    nonvar(What),
    What = remote(Agent),
    host(remote_imports(Agent, PIs), Stubs),
    note(Module, remote(Agent, Stubs)),
    synod:stub_clauses(Agent, Stubs, Clauses).
declaration((First, Rest), Module, [(:- synod_loader:run(First)), (:- synod_loader:run(Rest))]) :-
    once((
        synod:item((First, Rest), (:-)/1, Goal),
        (   memberchk(Goal, [replicated(_), exported(_), exported(_, _), agent(_)])
        ;   Goal = schedule(_, _), \+ current_predicate(Module:schedule/2)
        )
    )).

run(Directive) :-
    prolog_load_context(module, Module),
    (   directive(Directive, Module, Goals) -> forall(member((:- Goal), Goals), Goal)
    ;   Module:Directive
    ).

note(Module, Declaration) :-
    place(Place),
    assertz(declared(Module, Declaration, Place)).

refuse(What) :-
    place(Place),
    problem(error, Place, What).

refuse_foreign(Clause) :-
    % First, since the clauses of libraries come by too, also of the one that is being loaded for pi_head/2.
    in_program(Module),
    prolog_load_context(term, Read),
    Read =@= Clause,
    (   Clause = (:- Declaration) ->
        memberchk(Declaration, [multifile(PIs), dynamic(PIs)]),
        synod:item(PIs, (:-)/1, PI),
        ground(PI),
        PI = _:_/_,
        pi_head(PI, Head)
    ;   Clause = (Head :- _) -> true
    ;   Head = Clause
    ),
    nonvar(Head),
    Head = Other:Plain,
    Other \== Module,
    functor(Plain, Name, Arity),
    refuse('~q belongs to the module ~q: a published module can define only its own predicates'-[Name/Arity, Other]).

in_program(Module) :-
    source_location(File, _),
    is_own_file(File),
    prolog_load_context(module, Module).

% The hooks stand last, since they apply from here on.
:- multifile(prolog:open_source_hook/3).

prolog:open_source_hook(File, Stream, Options) :-
    is_own_file(File),
    thread_self(main),
    \+ ( memberchk(encoding(Encoding), Options), Encoding \== utf8 ),
    open_source(File, Stream).

user:prolog_load_file(Module:What, Options) :-
    load(What, Module, Options).

system:term_expansion((:- Directive), Clauses) :-
    nonvar(Directive),
    in_program(Module),
    directive(Directive, Module, Clauses).
system:term_expansion(end_of_file, Clauses) :-
    imported_clauses(Clauses).
system:term_expansion(Clause, [Undoing, Clause]) :-
    ( Clause = (on(Trigger) :- _) ; Clause = on(Trigger) ),
    synod_program:uses_synod,
    in_program(Module),
    current_predicate(Module:on/1),
    \+ \+ ( clause(Module:on(Trigger), Earlier), Earlier \== true ),
    synod:undoing_clause(Trigger, Undoing).
system:term_expansion(Clause, []) :-
    is_check,
    refuse_foreign(Clause).
