%%%% SWI-Prolog's part of library(synod_workflow).

:- dynamic(main_module/1).

call_goal(Stored, Goal) :-
    ( Stored == '$main' -> main_module(Module) ; Module = Stored ),
    call(Module:Goal).

locate_step(Key, Ending, Result, Trigger) :-
    main_module(Module),
    host(locate_step(Key, Ending), Word),
    ( Word == explain -> synod_goals:explain(tested(Result, Module:on(Trigger))) ; true ).

has_constraints(Term) :-
    \+ term_attvars(Term, []).

search(State) :- nb_getval(synod_workflow_search, Now), State = Now.
set_search(State) :- nb_setval(synod_workflow_search, State).

% call_with_inference_limit/3 cannot begin to count when it is backtracked into, so these use its parts. The limit is an
% exception, which the scope catches, unless the program does.
scope_handle(none).

limit_search(_) :-
    max_search_inferences(Most),
    statistics(inferences, Now),
    Last is Now+Most,
    '$inference_limit'(Most, Outer),
    nb_setval(synod_workflow_limit, Outer-Last).

end_limit :-
    nb_getval(synod_workflow_limit, Outer-Last),
    \+ '$inference_limit_false'(Outer),
    statistics(inferences, Now),
    Now < Last.

flush_search(true) :- flush_output.

call_noting_last(Module, Goal, IsLast) :-
    setup_call_cleanup(true, call_goal(Module, Goal), IsLast = true).

send_program :-
    assertz(synod_program:runs_workflows(synod_workflow)),
    host(workflow(module), Main),
    assertz(main_module(Main)),
    forall(( synod_program:is_own_module(M), module_property(M, exports(PIs)) ), host_do(workflow(exports(M, PIs)))),
    forall(synod_program:own_predicate(M:Head), send_predicate(M, Head)).

send_predicate(M, Head) :-
    functor(Head, Name, Arity),
    host_do(workflow(defined(M, Name/Arity))),
    forall(predicate_property(M:Head, meta_predicate(Modes)), host_do(workflow(meta(Modes)))),
    (   catch(send_clauses(M, Head), error(_, _), fail),
        \+ ( member(Property, [dynamic, foreign, multifile, ssu, tabled]), predicate_property(M:Head, Property) ) -> true
    ;   host_do(workflow(opaque(M, Name/Arity)))
    ).

% A predicate without rules cannot wait, and may have very many clauses.
send_clauses(M, Head) :-
    forall(
        ( ( Head = on(_) -> true ; \+ predicate_property(M:Head, number_of_rules(0)) ), clause(M:Head, Body, Clause) ),
        (   ( clause_property(Clause, file(File)), clause_property(Clause, line_count(Line)) -> true ; File = '', Line = 0 ),
            host_do(workflow(rule(M, Head, Body, File, Line)))
        )
    ).

origin(Stored, Name, Arity, Origin) :-
    ( Stored == '$main' -> main_module(Module) ; Module = Stored ),
    functor(Head, Name, Arity),
    (   \+ predicate_property(Module:Head, visible) -> Origin = missing
    ;   predicate_property(Module:Head, meta_predicate(_)) -> Origin = library
    ;   predicate_property(Module:Head, implementation_module(From)), synod_program:is_own_module(From) -> Origin = own
    ;   Origin = library
    ).
