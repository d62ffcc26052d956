/** The engine's main loop: loads the program, then handles triggers or solves goals.

Both loops are failure-driven. This frees the heap at each turn, since the machine has no garbage collector. So no turn
may need anything that an earlier one has left. What has to be kept is with the host.
*/

:- module(synod_engine, [main/0]).

:- use_module(library(iso_ext), [bb_get/2, call_residue_vars/2, call_with_inference_limit/3, copy_term/3]).
:- use_module(library(lists), [append/2, append/3, member/2]).
:- use_module(library(synod_changes)).
:- use_module(library(synod_check)).
:- use_module(library(synod_clauses)).
:- use_module(library(synod_control)).
:- use_module(library(synod_culprit)).
:- use_module(library(synod_directives)).
:- use_module(library(synod_host)).
:- use_module(library(synod_imports)).
:- use_module(library(synod_printing)).
:- use_module(library(synod_source)).
:- use_module(library(synod_tables)).
:- use_module(library(synod_trial)).
:- use_module(library(synod_warnings)).
:- use_module(library(synod_writes)).

:- dynamic(has_unreported_head/0).
:- dynamic(dispatch/1).         % +Event: calls the program's on/1
:- dynamic(has_permissions/0).  % the sandbox lets goals change files or use sockets
:- dynamic(changes_last/0).     % later goals find what a goal has changed in the machine

%% main is det.
%
% Runs until the host ends it.
main :-
    % Without this, the loader prints errors instead of throwing them.
    assertz('$toplevel':started),
    host(start, start(File, Role, Inferences, Seed)),
    '$set_seed'(Seed),
    (   load_program(File) ->
        serve(Role, Inferences)
    ;   true
    ).

load_program(File) :-
    check_program(File, Module),
    host(checked, true),
    % Before the program's operators and expansions, which must not apply to that library.
    ( synod_program:directive(_, _, _, workflow(_)) -> synod_host:fetch_library(synod_workflow) ; true ),
    declare_directives,
    assertz(synod_program:loading(File, Module)),
    catch(synod_engine:use_program(File), Ball, true),
    retractall(synod_program:loading(_, _)),
    forget_directives,
    after_loading(Ball, Module).

use_program(File) :-
    open_program(File, Stream, IsConverted),
    (   IsConverted == true -> use_stream(Stream, File)
    ;   close(Stream),
        use_module(File)
    ),
    !.
use_program(_) :-
    throw(cannot_be_loaded).

% As use_module/1, from a stream that is not the file's.
use_stream(Stream, File) :-
    '$push_load_state_payload'(Evacuable),
    loader:file_load(Stream, File, Loaded),
    '$use_module'(Evacuable, Loaded, []).

after_loading(Ball, _) :-
    nonvar(Ball),
    !,
    report_thrown(Ball),
    host_do(not_loaded),
    fail.
after_loading(_, Module) :-
    assertz(synod_program:program_module(Module)),
    end_operators,
    send_operators,
    dispatched(Module),
    report_datagrams(Module),
    report_events(Module),
    report_handlers(Module),
    findall(Name/Arity, synod_changes:changes(Name, Arity), Written),
    host_do(written(Written)),
    findall(Name/Arity, synod_calls:called(_, _, _, _, Name, Arity, _), Calls),
    sort(Calls, Called),
    host_do(called(Called)),
    report_surprises(Module),
    compile_workflows(Module),
    end_clauses,
    prepare_for_goals,
    host(loaded, true).

compile_workflows(Module) :-
    (   host(workflow(is_declared), true) ->
        synod_host:fetch_library(synod_workflow),
        '$module_call'(synod_workflow, send_program),
        ( synod_imports:imported(_, library(synod_test), _) -> IsTest = true ; IsTest = false ),
        host_do(workflow(compile(Module, IsTest)))
    ;   true
    ).

% Goals have engines of their own, and need what on(engine) sets up as much as handlers do. The agent's engine reports
% how it has ended.
prepare_for_goals :-
    (   synod_program:handler_head(engine), host(prepares, true) ->
        fresh_tables,
        \+ \+ ( catch(synod_engine:dispatch(engine), _, true) -> true ; true ),
        host_do(prepared)
    ;   true
    ).

dispatched(Module) :-
    (   synod_program:handler_head(_) -> assertz((dispatch(Event) :- Module:on(Event)))
    ;   true
    ).

% There may be very many datagrams that are events, so the node sends them only to programs that may have a clause for
% them.
report_datagrams(Module) :-
    findall(
        Name/Arity,
        (   member(Name/Arity, [datagram/2, datagram/3, datagram/4, udp/3, udp/4]),
            \+ \+ ( synod_program:handler_head(Trigger), nonvar(Trigger), functor(Trigger, Name, Arity) )
        ),
        Forms
    ),
    host_do(datagram_forms(Forms)),
    (   may_handle_datagrams(Module) -> host_do(datagrams(true))
    ;   true
    ).

may_handle_datagrams(_) :-
    (   synod_program:handler_head(datagram(_, _)) -> true
    ;   synod_calls:expanded(term, _)
    ).
may_handle_datagrams(Module) :-
    '$dynamic_property'(Module, on, 1).

% The node tells whoever broadcasts something else.
report_events(Module) :-
    (   '$dynamic_property'(Module, on, 1) -> true
    ;   synod_calls:expanded(term, _) -> true
    ;   synod_program:handler_head(Trigger), any_event(Trigger) -> true
    ;   findall(
            Name/Arity,
            ( synod_program:handler_head(event(_, _, Event)), functor(Event, Name, Arity) ),
            PIs
        ),
        host_do(events(PIs))
    ).

any_event(Trigger) :-
    (   var(Trigger) -> true
    ;   Trigger = event(_, _, Event),
        var(Event)
    ).

% The node compares these heads with those of the previous program, and passes over the events that match none.
report_handlers(Module) :-
    (   member(Trigger-Head, [
            start-start, event(_, From, Term)-event(From, Term),
            activity(Key, ok(Value))-activity(Key, ok(Value)), activity(Key, error(Why))-activity(Key, error(Why)),
            datagram(term(Term), _)-udp(Term), datagram(bytes(_), _)-datagram
        ]),
        synod_program:handler_head(Trigger),
        catch(synod_host:host_do(handler(Head)), _, assertz(synod_engine:has_unreported_head)),
        fail
    ;   may_have_other_handlers(Module) -> true
    ;   host_do(handler(fixed))
    ).

may_have_other_handlers(Module) :-
    (   has_unreported_head
    ;   '$dynamic_property'(Module, on, 1)
    ;   synod_calls:expanded(term, _)
    ;   synod_calls:added(_, _, _, on, 1, _)
    ;   synod_program:used_handler(_, _)
    ;   synod_own:qualified(_, on/1)
    ;   member(Name/Arity, [consult/1, ensure_loaded/1, load_files/2, use_module/1, use_module/2, '.'/2]),
        synod_calls:called(_, _, _, _, Name, Arity, _)
    ).

serve(agent, Inferences) :-
    repeat,
    host(next, Events),
    handle_all(Events, Inferences),
    !.
serve(toplevel, Inferences) :-
    assertz(changes_last),
    serve(side, Inferences).
serve(side, Inferences) :-
    synod_names:send_own_predicates,
    (   host(has_permissions, true) -> assertz(has_permissions)
    ;   true
    ),
    repeat,
    host(next_goal, Goal),
    solve(Goal, Inferences),
    !.

%%%% Triggers.

% Fails after a list, and succeeds at the end. The host may stop a list early.
handle_all(stop, _).
handle_all(explain, _) :-
    explain(overrun).
handle_all([Event|Events], Inferences) :-
    member(E, [Event|Events]),
    handle(E, Inferences, Word),
    Word == stop,
    !,
    fail.

handle(Event, Inferences, Word) :-
    fresh_tables,
    synod_counters:begin_run(handler),
    catch(synod_engine:run(Inferences, Event, Result), Ball, Result = threw(Ball)),
    handled(Result, Event, Word),
    (   Word == explain -> explain(Result)
    ;   true
    ).

run(0, Event, Result) :-
    (   Event = '$past_call'(Goal) -> past_call(Goal, Result)
    ;   synod:is_workflow_trigger(Event) -> ( synod:'$workflow'(Event) -> Result = ok ; Result = foreign )
    ;   synod_system:set_handled_trigger(Event), dispatch(Event) -> Result = ok
    ;   Result = no
    ).
run(Inferences, Event, Result) :-
    Inferences > 0,
    call_with_inference_limit(synod_engine:run(0, Event, Result0), Inferences, Limit),
    (   Limit == inference_limit_exceeded -> host_do(inferences)
    ;   Result = Result0
    ).

% As the call itself, it leaves nothing in the machine. The host knows how it has ended in a fork.
past_call(Goal, Result) :-
    synod_program:program_module(Module),
    (   \+ solved_here(Goal) -> Result = ok
    ;   call(Module:Goal) -> Result = ok
    ;   Result = no
    ).

handled(ok, _, Word) :-
    host_do(done, Word).
handled(foreign, _, Word) :-
    host_do(skipped, Word).
handled(no, Event, Word) :-
    (   synod_program:handler_head(Event) -> host_do(failed, Word)
    ;   host_do(skipped, Word)
    ).
handled(threw(Ball), _, Word) :-
    ball_chars(Ball, Chars),
    host_do(threw(Chars), Word).

%%%% Goals.

solve(stop, _).
solve(goal(IsOutside, Kind, File), Inferences) :-
    typed_goal(File, Goal, Names),
    synod:note_goal(Goal),
    (   Kind == terms, '$skip_max_list'(Count, 64, Names, _), Count < 64 ->
        equations(Names0, Values0, Names),
        % Not a list: the host would take one of single letters for text.
        AllNames =.. [n|Names0],
        host_do(named(AllNames)),
        Values =.. [v|Values0],
        solve_typed(IsOutside, Kind, asked, Goal, Values, Inferences)
    ;   solve_typed(IsOutside, Kind, Kind, Goal, Names, Inferences)
    ).
solve(typed(IsOutside, Kind, Goal, Values), Inferences) :-
    solve_typed(IsOutside, Kind, asked, Goal, Values, Inferences).
solve(call(Kind, Goal, Values, Most), Inferences0) :-
    solved_here(Goal),
    synod:least(Most, Inferences0, Inferences),
    solve(Kind, Kind, Goal, Values, Inferences).
solve(transaction(Goal, Values, Most), Inferences0) :-
    solved_here(Goal),
    synod:least(Most, Inferences0, Inferences),
    synod_program:program_module(Module),
    synod_counters:begin_run(goal),
    transact(asked, Goal, Module:Goal, Values, Inferences).
solve(attempt(Work), Inferences) :-
    synod_program:program_module(Module),
    import_for_goal(Work, Module),
    solved_here(Work),
    expanded(call, Work, Module, Goal),
    Attempt = synod:transaction(synod_engine:attempted(Work, Goal, Inferences), [fresh]),
    solve_expanded(call, Work, Attempt, [], 0).
solve(_, _) :-
    host_do(goal_end),
    fail.

% The answer of an activity's goal is told before the commit, so that its result is committed with its writes.
attempted(Work, Goal, Inferences) :-
    limited(Inferences, Goal),
    !,
    copy_term(Work, Answer, _),
    host_do(attempted(Answer)).

solve_typed(IsOutside, Kind, Told, Goal0, Names, Inferences0) :-
    (   IsOutside == true -> synod:permitted(Goal0, Goal1, Inferences0, Inferences)
    ;   Goal1 = Goal0,
        Inferences = Inferences0
    ),
    with_lists(Goal1, Goal2),
    standard_goal(Goal2, Goal),
    synod_program:program_module(Module),
    import_for_goal(Goal, Module),
    (   Kind == explain ->
        writes_known(Kind, Goal, Module),
        host_do(explain, explain),
        explain(goal(Goal, Inferences))
    ;   solved_here(Goal),
        writes_known(Kind, Goal, Module),
        solve(Kind, Told, Goal, Names, Inferences)
    ).

% At a toplevel, directives are operators as in a program.
typed_goal(File, Goal, Names) :-
    (   changes_last ->
        declare_directives,
        (   read_goal(File, Goal, Names) -> forget_directives
        ;   forget_directives,
            fail
        )
    ;   read_goal(File, Goal, Names)
    ).

% library(swi) tells lists of characters from text by how they are written.
with_lists(Goal0, Goal) :-
    (   bb_get(swi_lists, Known), Known \== none, host(goal_lists, Lists), Lists \== [],
        % Its name before a colon here would make the machine believe that the module is there.
        Module = swi,
        call(Module:known_lists(Lists)),
        call(Module:with_lists(Goal0, Goal1)) ->
        Goal = Goal1
    ;   Goal = Goal0
    ).

% use_module/1 of another system's library, and of ours, which the machine does not have yet.
standard_goal(Goal0, Goal) :-
    (   nonvar(Goal0), Goal0 = use_module(_), same_directive(Goal0, Goal1) -> true
    ;   Goal1 = Goal0
    ),
    (   nonvar(Goal1), Goal1 = use_module(Library), nonvar(Library), Library = library(Name), atom(Name) ->
        synod_imports:load_library(Name)
    ;   true
    ),
    (   nonvar(Goal1), Goal1 = dynamic(PIs) -> Goal = synod_names:declare_dynamic(PIs)
    ;   Goal = Goal1
    ).

% Succeeds in the process that solves the goal. If the goal may leave something in the machine, that is a forked child,
% and this fails in the parent when the child has solved it. At a toplevel it is to stay.
% It also fails if the goal may act outside by itself while it is one of several.
solved_here(Goal) :-
    (   has_permissions, may_act(Goal) -> host(acts, true)
    ;   true
    ),
    (   \+ changes_last, may_change(Goal) ->
        host(twin, Seed),
        integer(Seed),
        '$set_seed'(Seed)
    ;   true
    ).

% Told says how answers are told: as asked, by the values of variables whose names the host knows, or else as Kind says.
solve(Kind, Told, Goal0, Names, Inferences) :-
    synod_program:program_module(Module),
    synod_counters:begin_run(goal),
    expanded(Kind, Goal0, Module, Goal),
    (   Kind == transact -> transact(Told, Goal0, Goal, Names, Inferences)
    ;   solve_expanded(Told, Goal0, Goal, Names, Inferences)
    ).

% The host keeps the writes of a client's transaction when it gets the answer, and rolls them back if there is none.
transact(Told, Goal0, Goal, Names, Inferences) :-
    catch(synod_host:host_do(transact), Ball, true),
    (   var(Ball) -> solve_expanded(Told, Goal0, synod_engine:first_answer(Inferences, Goal), Names, 0)
    ;   threw(Ball),
        fail
    ).

first_answer(Inferences, Goal) :-
    limited(Inferences, Goal),
    !.

solve_expanded(Told, Goal0, Goal, Names, Inferences) :-
    fresh_tables,
    '$get_b_value'(B0),
    catch(call_residue_vars(synod_engine:limited(Inferences, Goal), Constrained), Ball, true),
    '$get_b_value'(B),
    openness(B0, B, Open),
    told(Ball, Told, Goal0, Names, Constrained, Open, Continue),
    Continue \== true,
    !,
    fail.

% Continue is true if the host wants another answer. The first clause is for the frequent case, and does no more than it
% must: the host takes the values of the goal's variables as the request.
told(Ball, Kind, _, Values, [], true, Continue) :-
    var(Ball),
    ( Kind == exported -> true ; Kind == asked -> true ; Kind == call ),
    Values \== [],
    !,
    host_text(Values, Reply),
    (   Reply = [k] -> Continue = true
    ;   told_more(Reply, Kind, Values, Continue)
    ).
told(Ball, Kind, Goal, Names, Constrained, Open, Continue) :-
    solved(Ball, Kind, Goal, Names, Constrained, Open, Continue).

told_more(Reply, Kind, Values, Continue) :-
    catch(synod_host:replied(Reply, Values, Word), Ball, true),
    (   Kind == asked, ( nonvar(Ball) -> is_cyclic(Ball) ; Word == text ) ->
        solved(_, told, [], Values, [], true, Continue)
    ;   nonvar(Ball) -> unsent(Ball, Continue)
    ;   continues(Word, Continue)
    ).

is_cyclic(error(representation_error(_), _)).

openness(B0, B, Open) :-
    (   B0 == B -> Open = false
    ;   Open = true
    ).

% Continue is true if the host wants another answer.
solved(Ball, _, _, _, _, _, false) :-
    nonvar(Ball),
    !,
    threw(Ball).
solved(_, Kind, Goal, Names, Constrained, Open, Continue) :-
    catch(
        synod_engine:answer(Kind, Goal, Names, Constrained, Open, Continue0),
        Ball,
        synod_engine:unsent(Ball, Continue0)
    ),
    Continue = Continue0.

% An answer that is too large to be sent ends its goal with an error.
unsent(Ball, false) :-
    threw(Ball).

threw(Ball) :-
    ball_chars(Ball, Chars),
    (   nonvar(Ball), Ball = error(Error, _), nonvar(Error), Error = existence_error(procedure, _) ->
        synod_names:send_names
    ;   true
    ),
    (   acyclic(Ball), catch(synod_host:host_do(goal_threw(Chars, Ball)), error(resource_error(_), _), fail) -> true
    ;   host_do(goal_threw(Chars))
    ).

limited(Inferences, Goal) :-
    (   Inferences =:= 0 -> call(Goal)
    ;   call_with_inference_limit(Goal, Inferences, Limit),
        (   Limit == inference_limit_exceeded -> host_do(inferences)
        ;   true
        )
    ).

expanded(Kind, Goal0, Module, Goal) :-
    % Nothing in a call of one of the program's own predicates needs to be expanded.
    (   ( Kind == exported ; Kind == asked ) -> Goal = Module:Goal0
    ;   synod_control:expanded_goal(Goal0, Module, Expanded),
        Goal = Module:Expanded
    ).

% The host knows the names of the variables whose values these are.
answer(asked, Goal, Values, Constrained, Open, Continue) :-
    !,
    (   Open == false, Constrained == [] ->
        catch(synod_host:host_do(last(Values), Word), error(representation_error(_), _), Word = text)
    ;   Word = text
    ),
    (   Word == text -> answer(told, Goal, Values, Constrained, Open, Continue)
    ;   continues(Word, Continue)
    ).
% The host cannot write them.
answer(told, Goal, Values, Constrained, Open, Continue) :-
    !,
    host(goal_names, names(Kind, Names0)),
    Values =.. [_|Values1],
    equations(Names0, Values1, Names),
    answer(Kind, Goal, Names, Constrained, Open, Continue).
answer(Kind, _, Values, [], Open, Continue) :-
    member(Kind, [call, exported]),
    Values \== [],
    !,
    (   Open == true -> host_do(Values, Word)
    ;   host_do(last(Values), Word)
    ),
    continues(Word, Continue).
answer(terms, _, Names, [], Open, Continue) :-
    !,
    host_do(answer_terms(Open, Names), Word),
    continues(Word, Continue).
answer(Kind, Goal, _, Constrained, Open, Continue) :-
    member(Kind, [call, exported]),
    !,
    without_attributes(Constrained, Goal, Goal1, Residuals),
    host_do(answer_term(Open, answer(Goal1, Residuals)), Word),
    continues(Word, Continue).
answer(_, _, Names, [], Open, Continue) :-
    catch(synod_host:host_do(plain_answer(Open, Names), Word), error(representation_error(_), _), Word = text),
    Word \== text,
    !,
    continues(Word, Continue).
answer(_, _, Names, Constrained, Open, Continue) :-
    '$toplevel':gather_query_vars(Names, Vars0),
    variables(Vars0, Vars1),
    catch('$project_atts':project_attributes(Vars1, Constrained), _, true),
    copy_term([Vars1, Constrained], [Vars1, Constrained], Residuals),
    '$toplevel':gather_equations(Names, Vars0, Equations),
    variables(Equations+Residuals, Vars),
    fabricate(Vars, 0, Names, AllNames),
    bindings(Equations, AllNames, Bindings, Texts0),
    residual_texts(Residuals, AllNames, Texts1),
    append(Texts0, Texts1, Texts),
    conjunction(Texts, Text),
    host_do(answer(Open, Text, Bindings, Texts1), Word),
    continues(Word, Continue).

equations([], [], []).
equations([Name|Names], [Value|Values], [Name=Value|Equations]) :-
    equations(Names, Values, Equations).

% copy_term/3 takes longer than anything else here.
without_attributes([], Goal, Goal, []) :- !.
without_attributes(Constrained, Goal0, Goal, Residuals) :-
    copy_term([Goal0|Constrained], [Goal|_], Residuals).

continues(Word, Continue) :-
    (   Word == k -> Continue = true
    ;   Continue = false
    ).

bindings([], _, [], []).
bindings([Name=Value|Equations], Names, [b(NameChars, ValueText, Term)|Bindings], [Text|Texts]) :-
    atom_chars(Name, NameChars),
    (   var(Value) -> others(Name, Names, Names1)
    ;   Names1 = Names
    ),
    term_chars(Value, Names1, ValueText0),
    (   '$toplevel':needs_bracketing(Value, =) -> append(["(", ValueText0, ")"], ValueText)
    ;   ValueText = ValueText0
    ),
    append([NameChars, " = ", ValueText], Text),
    (   acyclic(Value) -> Term = t(Value)
    ;   Term = cyclic
    ),
    bindings(Equations, Names, Bindings, Texts).

% A variable that is equal to another one is shown by that one's name.
others(Name, [N=V|Names], Others) :-
    (   N == Name -> Others = Names
    ;   Others = [N=V|Others1],
        others(Name, Names, Others1)
    ).
others(_, [], []).

residual_texts([], _, []).
residual_texts([Goal|Goals], Names, [Text|Texts]) :-
    term_chars(Goal, Names, Text),
    residual_texts(Goals, Names, Texts).

conjunction([], "true").
conjunction([Text|Texts], Chars) :-
    (   Texts == [] -> Chars = Text
    ;   conjunction(Texts, Chars1),
        append([Text, ", ", Chars1], Chars)
    ).
