%%%% Scryer's part of library(synod_test).

add_fact(Fact) :-
    synod:add(z, user, Fact).

is_dynamic(Name, Arity) :-
    '$dynamic_property'(user, Name, Arity).

handler_module(Module) :-
    (   synod_program:seen(File, on/1), synod_calls:module_of(File, Module) -> true
    ;   Module = user
    ).

used_head(Trigger) :-
    synod_program:used_head(Trigger).

:- use_module(library(iso_ext), [bb_get/2, bb_put/2, call_with_inference_limit/3]).

begin_test :-
    host(store_changes, Changes),
    bb_put(synod_test_changes, Changes).

set_value(Name, Value) :- bb_put(Name, Value).
get_value(Name, Value) :- bb_get(Name, Value).

% Only a program with workflows has that module.
in_workflows(Goal) :-
    '$module_call'(synod_workflow, Goal).

% The loader has not seen a goal that stands in data.
test_goal(Goal, user:Expanded) :-
    synod_imports:import_for_goal(Goal, user),
    synod_control:expanded_goal(Goal, user, Expanded).

dynamic_version(Changes) :-
    host(store_changes, Changes).

dynamic_clauses(Name/Arity, Clauses) :-
    (   synod_dynamic:moved(Name, Arity, Module)
    ;   Module = user, synod_program:is_dynamic(Name, Arity), is_dynamic(Name, Arity), \+ synod_dynamic:moved(Name, Arity, user)
    ),
    functor(Head, Name, Arity),
    findall(Head-Body, synod_dynamic:look(Module, Head, Body), Clauses).

% Ends the engine if the last test has changed dynamic predicates, which no transaction rolls back.
clean_up :-
    (   bb_get(synod_test_changes, Before), host(store_changes, After), After \== Before -> halt
    ;   true
    ).

briefly(Goal) :-
    call_with_inference_limit(Goal, 200000, Result),
    Result \== inference_limit_exceeded.

explain(Given) :-
    synod_trial:explain(Given).

% Without the modules and expansions that the loader has added.
as_written(Expanded, Goal) :-
    ( synod_rules:source(user, Expanded, Goal) -> true ; Goal = Expanded ).

joined(Parts, Text) :-
    lists:append(Parts, Text).

atom_text(Atom, Text) :-
    atom_chars(Atom, Text).

source_text(Term, Names, Text) :-
    synod_printing:term_chars(Term, Names, Text).

add_case(Name, Body) :-
    loader:expand_goal(Body, user, Expanded),
    assertz(case(Name, Expanded, Body)).

% The declaration of an export may follow its clauses.
is_writer(PI) :-
    (   host(has_writer([PI]), true) -> true
    ;   synod_program:exports(File, From, PI),
        synod_program:directive(File, From, _, exported(_, Options)),
        member(writes, Options)
    ).

% Within the transaction the guard fails, so the second call reaches the program's clauses.
synod_loader:guard(Module, Name, Arity, (Head :- synod_test:is_client, !, synod_test:as_client(Module:Head))) :-
    synod_test:is_writer(Name/Arity),
    functor(Head, Name, Arity).

% A test with the options of plunit must not be left out without a word. A program may have a test/2 of its own.
has_options(Name, Options) :-
    atom(Name),
    callable(Options),
    prolog_load_context(source, File),
    (   sub_atom(File, _, _, 0, '_test.pl') -> true
    ;   synod_program:seen(File, test/1),
        \+ synod_calls:called(_, _, _, _, test, 2, _)
    ).

% Clauses of test/1 in two files would replace each other, so they are kept here.
user:term_expansion((test(Name) :- Goal), (:- initialization(synod_test:add_case(Name, Goal)))).
user:term_expansion((test(Name, Options) :- _), (test(Name) :- throw(failed([said(Why)])))) :-
    synod_test:has_options(Name, Options),
    Why = "there is no plunit: write test(Name) :- Goal, with expect/1 or catch/3".
