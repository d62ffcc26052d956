% Loads the portable libraries in stock SWI-Prolog, and prints what is wrong. To be run in prolog/lib.

:- initialization(main, main).
:- prolog_load_context(directory, Folder), asserta(user:file_search_path(library, Folder)).

main :-
    expand_file_name('synod/*.pl', All),
    selectchk('synod/module.pl', All, Others),
    maplist([File, Text]>>read_file_to_string(File, Text, [encoding(utf8)]), ['synod/module.pl'|Others], Texts),
    atomic_list_concat(Texts, Whole),
    open_string(Whole, Stream),
    load_files(whole, [stream(Stream), imports([])]),
    load_files(cbor, [encoding(utf8), imports([])]),
    forall(member(Module, [synod, cbor]), prolog_walk_code([module(Module), source(false), trace_reference(_), on_trace(called)])),
    forall(problem(Problem), writeln(Problem)).

interface(Exports) :-
    setup_call_cleanup(open('scryer/synod_system.pl', read, Stream), read(Stream, (:- module(_, Exports))), close(Stream)).

called(Goal, Module:_, _) :-
    \+ is_portable(Goal, Module),
    !,
    writeln(not_portable(Goal)).
called(_, _, _).

is_portable(Module:Goal, Module) :-
    (   predicate_property(Module:Goal, iso)
    ;   predicate_property(Module:Goal, number_of_clauses(_)), predicate_property(Module:Goal, implementation_module(Module))
    ;   functor(Goal, Name, Arity), module_property(synod_system, exports(Exports)), memberchk(Name/Arity, Exports)
    ).

problem(only_in_one_interface(Differing)) :-
    interface(Scryers),
    module_property(synod_system, exports(Own)),
    ( subtract(Scryers, Own, Differing) ; subtract(Own, Scryers, Differing) ),
    Differing \== [].
problem(failed(Goal)) :-
    dialogue(Goal, Exchanges),
    forall(member(Request-Answer, Exchanges), assertz(synod_system:expected(Request, Answer))),
    \+ ( synod:Goal, \+ synod_system:expected(_, _) ).

% dialogue(?Goal, ?Exchanges): Goal succeeds after these requests and answers.
dialogue(transaction(broadcast(a)), [begin(false)-top, emit(a)-k, commit-false, emit(a)-k, commit-true]).
dialogue(\+ transaction(fail, [fresh]), [begin(true)-savepoint(1), rollback(1)-k]).
dialogue(findall(N, remote(bert, n(N), []), [1,2]), [call(bert, n(_), 0, 0)-call(7, [v(1),v(2)], false)]).
dialogue(once_outside(key, _ = 1), [outside(key)-new, outside(key, 1 = 1)-k]).
dialogue(after(0.5, tick), [after(500000, tick)-k]).
dialogue(watch(account/2, [others]), [watch(account, 2, true)-k]).
dialogue(agent_log(info, "~w", [a]), [log(info, "a")-k]).
dialogue(declare_replicated([job/3+key(2)], _), [declare(job, 3, [2])-k]).
dialogue(declare_exported((p/1, q//0), []), [export(p, 1, [members], [])-k, export(q, 2, [members], [])-k]).
dialogue(declare_agent([each]), [mode(each)-k]).
dialogue(cbor:cbor_term(_, 1), [encode(1)-"\x1\"]).
