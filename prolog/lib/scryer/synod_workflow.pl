%%%% Scryer's part of library(synod_workflow).

:- use_module(library(iso_ext), [bb_get/2, bb_put/2]).

:- dynamic(main_module/1).

% The stored rest of a clause may call a library that today's program does not import.
call_goal(Stored, Goal) :-
    ( Stored == '$main' -> main_module(Module) ; Module = Stored ),
    (   callable(Goal),
        functor(Goal, Name, Arity),
        ( synod_program:seen(_, Name/Arity) ; synod_program:replicated_pi(Name, Arity) ),
        \+ synod_calls:spec(Name, Arity, _) ->
        Expanded = Goal
    ;   synod_imports:import_for_goal(Goal, Module),
        synod_control:expanded_goal(Goal, Module, Expanded)
    ),
    Qualified = Module:Expanded,
    call(Qualified).

locate_step(Key, Ending, Result, Trigger) :-
    main_module(Module),
    host(locate_step(Key, Ending), Word),
    ( Word == explain -> synod_trial:explain(tested(Result, Module:on(Trigger))) ; true ).

has_constraints(Term) :-
    \+ is_matched_by_host(Term).

search(State) :- bb_get(synod_workflow_search, Now), State = Now.
set_search(State) :- bb_put(synod_workflow_search, State).

% call_with_inference_limit/3 cannot begin to count when it is backtracked into, so these use its parts. At the limit, the
% machine goes back to the catch/3 of the scope, which fails.
scope_handle(Block) :- '$get_current_block'(Block).

limit_search(Block) :-
    max_search_inferences(Most),
    bb_put(synod_workflow_limit, Block),
    '$install_inference_counter'(Block, Most, _).

end_limit :-
    bb_get(synod_workflow_limit, Block),
    '$remove_inference_counter'(Block, _),
    ( '$inference_limit_exceeded' -> IsPassed = true ; IsPassed = false ),
    '$get_b_value'(Choice),
    '$remove_call_policy_check'(Choice),
    ( IsPassed == true -> synod_tables:abandon_from(0), fail ; true ).

flush_search(true) :- flush_output.

call_noting_last(Module, Goal, IsLast) :-
    setup_call_cleanup(true, synod_workflow:call_goal(Module, Goal), IsLast = true).

send_program :-
    assertz(synod_program:runs_workflows(synod_workflow)),
    host(workflow(module), Module),
    assertz(main_module(Module)),
    (   synod_program:checked(File),
        file_module(File, M),
        ( read_file(File) -> true ; forall(synod_program:seen(File, PI), host_do(workflow(opaque(M, PI)))) ),
        synod_program:directive(File, _, _, Directive),
        nonvar(Directive),
        described(Directive, M, Request),
        host_do(workflow(Request)),
        fail
    ;   synod_program:own(Name, Arity, M), host_do(workflow(defined(M, Name/Arity))), fail
    ;   synod_calls:spec(_, _, Modes), host_do(workflow(meta(Modes))), fail
    ;   true
    ).

described(module(M, PIs), M, exports(M, PIs)).
described(Directive, M, opaque(M, PI)) :-
    member(Directive, [dynamic(PIs), multifile(PIs), table(PIs)]),
    synod_program:pi_of(PIs, PI).

keep(Clause, M, Whole, From) :-
    (   Clause = (Head :- Body) -> true ; Clause \= (:- _), Head = Clause, Body = true ),
    host(line(Whole, From), File-Line),
    (   catch(synod_host:host_do(workflow(rule(M, Head, Body, File, Line))), _, fail) -> true
    ;   functor(Head, Name, Arity), host_do(workflow(opaque(M, Name/Arity)))
    ).

origin(Stored, Name, Arity, Origin) :-
    ( Stored == '$main' -> main_module(Module) ; Module = Stored ),
    (   synod_program:replicated_pi(Name, Arity) -> Origin = own
    ;   ( synod_program:defines(Module, Name, Arity) ; synod_program:defines(user, Name, Arity) ) ->
        ( synod_program:seen(_, Name/Arity) -> Origin = own ; Origin = library )
    ;   ( '$built_in_property'(Name, Arity) ; synod_calls:known(Name, Arity) ; host(imports([Name/Arity], []), [_|_]) ) -> Origin = library
    ;   Origin = missing
    ).
