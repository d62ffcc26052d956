/** Goals that may leave something in the machine.

The next goal has to find the program as it was loaded, so these are solved in a forked copy of the process. All count that
call a variable, or a library that is not known to keep nothing.
*/

:- module(synod_changes, [may_change/2]).

:- use_module(library(lists), [member/2]).
:- use_module(library(synod_calls)).
:- use_module(library(synod_facts), [is_fact/2]).
:- use_module(library(synod_program)).

:- dynamic(known/3).            % Head, Module, MayChange: for a predicate whose arguments do not matter
:- dynamic(entered/2).          % Head, Module

%% may_change(+Module, @Goal) is semidet.
may_change(Module, Goal) :-
    (   callable(Goal), known(Goal, Module, May) -> true
    ;   retractall(entered(_, _)),
        (   changes(Module, Goal) -> May = true
        ;   May = false,
            forall(entered(Head, Home), note(Head, Home, false))
        )
    ),
    May == true.

note(Head, Module, May) :-
    (   ( predicate_property(Module:Head, meta_predicate(_)) ; functor(Head, '.', 3) ) -> true
    ;   assertz(known(Head, Module, May))
    ).

changes(Module, Goal) :-
    calls(Goal, Module, Called),
    is_change(Called),
    !.

is_change(unknown).
is_change(Module:Goal) :-
    (   known(Goal, Module, May) -> May == true
    ;   written(Module:Goal, Where, Head) -> \+ is_fact(Where, Head)
    ;   home(Module, Goal, Home),
        functor(Goal, Name, Arity, _),
        functor(Head, Name, Arity),
        \+ entered(Head, Module),
        assertz(entered(Head, Module)),
        keeps(Home, Name, Head),
        note(Head, Module, true)
    ).

keeps(Home, Name, Head) :-
    (   is_pure(Home) -> memberchk(Name, [with_source, setrand])
    ;   ( Home == synod_builtins ; module_property(Home, class(system)) ) ->
        changer(Beginning),
        sub_atom(Name, 0, _, _, Beginning)
    ;   is_own_module(Home), \+ predicate_property(Home:Head, foreign) ->
        % A table with modes calls what joins its answers.
        ( Rule = Head ; predicate_property(Home:Head, tabled), Rule = '$table_update'(Head, _, _, _) ),
        rule_of(Home:Rule, Body, _),
        changes(Home, Body)
    ;   true
    ).

is_pure(Library) :-
    memberchk(Library, [
        synod_space, synod, aggregate, apply, assoc, base64, cbor, clpb, clpfd, date, dcg_basics, dcg_high_order, dicts, dif,
        error, heaps, json, lists, occurs, ordsets, pairs, random, rbtrees, solution_sequences, sort, strings, swi_option, terms, ugraphs,
        uri, utf8, varnumbers, when, yall
    ]).

% How the names of built-in predicates begin that change the machine or files, or call what their declaration does not show.
changer(Beginning) :-
    member(Beginning, [
        $, '[|]', @, abolish, add_import, append, apply, assert, at_halt, attach, autoload, char_conversion, close, compile,
        consult, copy_predicate, create_prolog_flag, debug, delete_, discontiguous, dynamic, engine, ensure_loaded, erase,
        export, flag, format_predicate, import, load, locale, make_directory, message_queue, meta_predicate, module, multifile, mutex, nb_delete,
        nb_link, nb_set, on_signal, op, print, prolog_listen, prompt, protocol, put_attr, qcompile, recorda, recordz, redefine, reexport,
        rename_, see, set_, setenv, setlocale, shell, sleep, style_check, table, tell, thread, tmp_file, told, trace, trie, unload, unsetenv, untable,
        use_, working_directory
    ]).
