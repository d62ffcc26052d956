% Loads the portable libraries in stock SWI-Prolog, and prints what is wrong. To be run in prolog/lib.

:- initialization(main, main).
:- absolute_file_name(swi, Folder), asserta(user:file_search_path(library, Folder)).

synod_foreign:host(_, _).

main :-
    expand_file_name('synod/*.pl', All),
    selectchk('synod/module.pl', All, Others),
    maplist([File, Text]>>read_file_to_string(File, Text, [encoding(utf8)]), ['synod/module.pl'|Others], Texts),
    atomic_list_concat(Texts, Whole),
    open_string(Whole, Stream),
    load_files(whole, [stream(Stream), imports([])]),
    load_files(cbor, [encoding(utf8), imports([])]),
    forall(member(Module, [synod, cbor]), prolog_walk_code([module(Module), source(false), trace_reference(_), on_trace(called)])).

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
    ;   functor(Goal, Name, Arity), interface(Exports), memberchk(Name/Arity, Exports)
    ).
