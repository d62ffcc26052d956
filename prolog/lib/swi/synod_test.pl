%%%% SWI-Prolog's part of library(synod_test). Each test runs in a fork.

add_fact(Fact) :-
    fact_module(Fact, Module),
    synod_builtins:assertz(Module:Fact).

fact_module(Fact, Module) :-
    ( synod_facts:declared(Fact, Module) -> true ; Module = user ).

is_dynamic(Name, Arity) :-
    functor(Head, Name, Arity),
    predicate_property(user:Head, dynamic).

handler_module(Module) :-
    ( synod_program:own_predicate(Module:on(_)) -> true ; Module = user ).

used_head(Trigger) :-
    handler_module(Module),
    clause(Module:on(Trigger), _).

begin_test :-
    forall(writer(Head), '$wrap_predicate'(Head, synod_test, _, Clauses, synod_test:call_writer(Head, Clauses))).

writer(Module:Head) :-
    synod_program:own_predicate(Module:Head),
    functor(Head, Name, Arity),
    host(has_writer([Name/Arity]), true).

call_writer(Head, Clauses) :-
    ( is_client -> as_client(Head, Clauses) ; call(Clauses) ).

set_value(Name, Value) :- nb_setval(Name, Value).
get_value(Name, Value) :- nb_getval(Name, Value).

in_workflows(Goal) :-
    call(synod_workflow:Goal).

test_goal(Goal, Module:Expanded) :-
    running_case(Name, Home:_, _),
    ( Home == synod_test -> Name = Unit:_, atom_concat(plunit_, Unit, Module) ; Module = Home ),
    expand_goal(Goal, Expanded).

dynamic_version(Generations) :-
    (   nb_current(synod_test_modules, Modules) -> true
    ;   findall(Module, synod_program:is_own_module(Module), Modules), nb_setval(synod_test_modules, Modules)
    ),
    findall(Last, ( member(Own, Modules), module_property(Own, last_modified_generation(Last)) ), Generations).

dynamic_clauses(Name/Arity, Clauses) :-
    synod_program:own_predicate(Module:Head),
    predicate_property(Module:Head, dynamic),
    functor(Head, Name, Arity),
    \+ is_replicated(Name, Arity),
    findall(Head-Body, clause(Module:Head, Body), Clauses).

clean_up.

briefly(Goal) :-
    call_with_inference_limit(Goal, 200000, Result),
    Result \== inference_limit_exceeded.

explain(Given) :-
    synod_goals:explain(Given).

as_written(Goal, Goal).

joined(Parts, Text) :-
    atomics_to_string(Parts, Text).

atom_text(Atom, Text) :-
    atom_string(Atom, Text).

source_text(Term, Names, Text) :-
    synod_printing:term_text(Term, 1200, Names, Text).

% Programs are likely to have predicates with these names. SWI-Prolog lets neither another import nor an assertion replace an
% import, so `user` only inherits them.
lent([deliver/0, deliver/1, explore/2, in_order/1, result/3, start/0]).

lend :-
    (   default_module(user, synod_test_lent) -> true
    ;   lent(PIs),
        set_module(synod_test_lent:base(system)),
        forall(member(PI, PIs), ( synod_test_lent:import(synod_test:PI), drop_import(PI) )),
        add_import_module(user, synod_test_lent, end)
    ).

drop_import(Name/Arity) :-
    functor(Head, Name, Arity),
    ( predicate_property(user:Head, imported_from(synod_test)) -> abolish(user:Name/Arity) ; true ).

% A test of plunit is one of ours, too. That library says what is wrong with it.
run_unit_test(Test) :-
    stream_property(Log, alias(user_error)),
    with_output_to(string(Said), setup_call_cleanup(
        ( current_output(Output), set_stream(Output, alias(user_error)) ),
        ( statistics(errors, Errors), plunit:run_tests(Test), statistics(errors, Errors) -> Has = passed ; Has = failed ),
        set_stream(Log, alias(user_error))
    )),
    (   Has == failed -> normalize_space(string(Why), Said), throw(failed([said(Why)]))
    ;   get_flag(synod_test_ran, 0) -> throw(failed([said("skipped")]))
    ;   true
    ).

note_case(Clause, Clauses) :-
    nonvar(Clause),
    Clause = (Head :- Body),
    nonvar(Head),
    ( Head = test(Name), Options = [] ; Head = test(Name, Options) ),
    prolog_load_context(file, File),
    synod_program:is_own_file(File),
    prolog_load_context(module, Module),
    (   atom_concat(plunit_, Unit, Module) ->
        ( case(Unit:Name, _, _) -> true ; assertz(case(Unit:Name, synod_test:run_unit_test(Unit:Name), Body)) ),
        % run_tests/1 also succeeds for a test that is blocked, that has a false condition, or that is known to fail.
        \+ ( flatten(Options, All), memberchk(fixme(_), All) ),
        Clauses = [(Head :- system:set_flag(synod_test_ran, 1), Body)]
    ;   (   Head = test(_) -> expand_goal(Body, Expanded), Goal = Module:Expanded
        ;   sub_atom(File, _, _, 0, '_test.pl'),
            Goal = throw(failed([said("a test with options must be between begin_tests/1 and end_tests/1")]))
        ),
        assertz(case(Name, Goal, Body)),
        Clauses = []
    ).

% Clauses of test/1 in two files would replace each other, so they are kept here.
user:term_expansion(Clause, Clauses) :-
    note_case(Clause, Clauses).
user:term_expansion((:- use_module(Library)), (:- use_module(Library, except(PIs)))) :-
    Library == library(synod_test),
    default_module(user, synod_test_lent),
    lent(PIs).
% What `synod test` has written to load the program stands in another folder. plunit's tests may be in NAME.plt.
user:term_expansion((:- ensure_loaded(Program)), [(:- ensure_loaded(Program)), (:- ensure_loaded(Tests))]) :-
    prolog_load_context(file, File),
    synod_program:loading(File),
    is_absolute_file_name(Program),
    file_directory_name(Program, Folder),
    working_directory(_, Folder),
    lend,
    atom_concat(Program, t, Tests),
    exists_file(Tests).
