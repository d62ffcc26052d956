/** The engine's main loop: loads the program, then handles triggers or solves goals. */

:- module(synod_engine, []).

:- use_module(library(lists), [last/2, member/2]).
:- use_module(library(synod_answers), [threw/1]).
:- use_module(library(synod_chance)).
:- use_module(library(synod_goals)).
:- use_module(library(synod_host)).
:- use_module(library(synod_names), [send_own_predicates/0]).
:- use_module(library(synod_overrides)).
:- use_module(library(synod_printing)).
:- use_module(library(synod_problems)).
:- use_module(library(synod_program)).
:- use_module(library(synod_check)).
:- use_module(library(synod_loader)).

:- dynamic(dispatch/1).         % +Trigger: calls the program's on/1

main :-
    override_builtins,
    host(start, start(File, Role, Inferences, _)),
    % The machine does not notice that the host has entered this folder.
    file_directory_name(File, Folder),
    catch(working_directory(_, Folder), error(_, _), true),
    ( host(has_sandbox, true) -> refuse_shell ; true ),
    set_prolog_flag(argv, []),
    ( Role == toplevel -> set_stream(user_output, alias(user_error)) ; true ),
    ( load_program(File) -> serve(Role, Inferences) ; true ).

% If it cannot fork, shell/2 succeeds with status 0.
refuse_shell :-
    Error = error(permission_error(run, program, Command), context(shell/2, 'the sandbox refuses it (--no-sandbox)')),
    '$wrap_predicate'(system:shell(Command, _), synod, _, _, throw(Error)).

load_program(File) :-
    assertz(synod_program:loading(File)),
    with_problems(load_source(File, Module)),
    host_do(initializes),
    assertz(synod_program:program_module(Module)),
    % Goals are expanded there, and CHR shows the store of that module.
    '$set_source_module'(Module),
    '$set_typein_module'(Module),
    with_problems(check_program(Module)),
    compile_workflows(Module),
    host(checked, true),
    run_script,
    guard_tests,
    watch_libraries,
    retractall(synod_program:loading(_)),
    % Tests call the handlers themselves.
    (   current_predicate(Module:on/1), \+ module_property(synod_test, file(_)) ->
        assertz((dispatch(Trigger) :- Module:on(Trigger))),
        prepare_for_goals
    ;   true
    ),
    report_handlers(Module),
    host(loaded, true).

compile_workflows(Module) :-
    (   host(workflow(is_declared), true) ->
        synod_workflow:send_program,
        ( module_property(synod_test, file(_)) -> IsTest = true ; IsTest = false ),
        host_do(workflow(compile(Module, IsTest)))
    ;   true
    ).

% Their fixtures would otherwise replace the facts of the space.
guard_tests :-
    forall(
        (   synod_program:uses_synod, \+ module_property(synod_test, file(_)),
            current_predicate(plunit:run_tests/Arity), functor(Head, run_tests, Arity)
        ),
        wrap_predicate(plunit:Head, synod, Run, synod_overrides:undone(Run))
    ).

% initialization/2 leaves these to the toplevel.
run_script :-
    forall(system:'$init_goal'(when(program), Goal, _), run_or_halt(Goal)),
    findall(Goal, system:'$init_goal'(when(main), Goal, _), Goals),
    ( last(Goals, Main) -> run_or_halt(Main), halt(0) ; true ).

run_or_halt(Goal) :-
    (   catch(user:Goal, Ball, ( message_text(unhandled_exception(Ball), Text), format('~N~w~n', [Text]), halt(2) )) -> true
    ;   format('~N~q failed~n', [Goal]),
        halt(1)
    ).

% Goals have engines of their own, and need what on(engine) sets up as much as handlers do.
prepare_for_goals :-
    (   handler_head(engine), host(prepares, true) ->
        \+ \+ ignore(catch(dispatch(engine), _, true)),
        host_do(prepared)
    ;   true
    ).

serve(agent, Inferences) :-
    !,
    repeat,
    host(next, Events),
    ( Events == explain -> explain(overrun) ; true ),
    once(( member(Event, Events), handle(Event, Inferences, Word), Word == stop )),
    fail.
serve(Role, Inferences) :-
    send_own_predicates,
    repeat,
    host(next_goal, Request),
    \+ \+ ignore(catch(solve(Request, Role, Inferences), Ball, threw(Ball))),
    end_chance,
    host_do(goal_end),
    fail.

handle(Event, Inferences, Word) :-
    abolish_all_tables,
    synod_counters:begin_run(handler),
    catch(run(Inferences, Event, Result), Ball, Result = threw(Ball)),
    end_chance,
    handled(Result, Event, Word),
    !,
    ( Word == explain -> explain(Result) ; true ).

% As the call itself, it leaves nothing in the machine. The host knows how it has ended in a fork.
run(Inferences, '$past_call'(Goal), Result) :-
    !,
    program_module(Module),
    (   \+ in_own_process(Module, Goal) -> Result = ok
    ;   begin_chance,
        ( limited(Inferences, Module:Goal) -> Result = ok ; Result = no )
    ).
run(Inferences, Event, Result) :-
    begin_chance,
    (   synod:is_workflow_trigger(Event) -> ( limited(Inferences, synod:'$workflow'(Event)) -> Result = ok ; Result = foreign )
    ;   synod_system:set_handled_trigger(Event), limited(Inferences, dispatch(Event)) -> Result = ok
    ;   Result = no
    ).

handled(ok, _, Word) :-
    host(done, Word).
handled(foreign, _, Word) :-
    host(skipped, Word).
handled(no, Event, Word) :-
    ( clause(dispatch(_), _), handler_head(Event) -> host(failed, Word) ; host(skipped, Word) ).
% Rules with => throw where others fail.
handled(threw(error(existence_error(matching_rule, Goal), _)), Event, Word) :-
    strip_module(Goal, _, Unmatched),
    Unmatched =@= on(Event),
    handled(no, Event, Word).
handled(threw(Ball), _, Word) :-
    ball_chars(Ball, Text),
    host(threw(Text), Word).
