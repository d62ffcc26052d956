%%%% Workflows in a test.

% The requests of library(synod) pass through request/1, so that a call in the body of a test is a client's transaction.
follow_workflows :-
    (   retract(synod_program:runs_workflows(synod_workflow)) -> assertz(synod_program:runs_workflows(synod_test))
    ;   true
    ).

request(Request) :-
    ( is_client -> as_client(synod_test:in_workflows(request(Request))) ; in_workflows(request(Request)) ).

has_workflows :-
    \+ \+ synod_program:runs_workflows(_).

is_of_workflow(Term) :-
    nonvar(Term),
    Term = '$workflow'(_, _, _).

% Has all workflows read their mail, unless a transaction is open.
run_workflows :-
    ( has_workflows, is_client -> max_wakes(Most), wake_up_to(Most) ; true ).

max_wakes(2000).

wake_up_to(Left) :-
    (   next_wake(Event, Trigger) ->
        ( Left > 0 -> \+ \+ handle(Trigger, located, _) ; arg(2, Event, Key), throw(failed([restless(Key)])) ),
        Fewer is Left-1,
        wake_up_to(Fewer)
    ;   true
    ).

next_wake(Event, Trigger) :-
    (   host(test_agenda(wake), broadcast(Event)) -> Trigger = event(0-0, test, Event)
    ;   host(test_agenda(conditions), Entries),
        member(Entry, Entries),
        copy_term(Entry, entry(Number, _, _, activity(Event, Goal))),
        in_workflows(holds(Goal)) ->
        host(test_agenda(take(Number, 0)), _),
        Trigger = activity(Event, ok(true))
    ).

% The activity by which a workflow waits in await_until/2.
is_condition(activity('$workflow'(_, _, '$until'(_, _)), _)).

% A test keeps results, however much time it lets pass. Signals for a workflow that never starts do make their error after a day.
drops_result('$workflow'(_, Key, expire)) :-
    in_workflows(first(Key, run, _)).

% As on a node, a workflow that parks stays parked.
step_workflow(Trigger, Failures) :-
    ( Trigger = event(_, _, '$workflow'(_, Key, _)) -> true ; Trigger = activity('$workflow'(_, Key, _), _) ),
    host(workflow(values(Key, parked, all)), Before),
    synod:transaction(synod:'$workflow'(Trigger)),
    fresh_tables,
    host(workflow(values(Key, parked, all)), After),
    (   member(Id-Outcome, After), \+ member(Id-_, Before) -> throw_parked(Key, Id, Outcome, Failures)
    ;   true
    ).

throw_parked(Key, Id, Outcome, Failures) :-
    host(workflow(whole(Key, branch(Id), _)), found(branch(_, Phase, parked(Ending, Wait), Where, k(Answer, Hole, Rest)))),
    ( Ending = error(Why) -> Result = threw(Why) ; Why = failed, Result = no ),
    (   Phase == ending -> Place = end, Trigger = workflow(Key, Answer)
    ;   parked_place(Phase, Wait, Where, Place),
        ( Outcome == bound -> true ; Hole = Outcome ),
        Trigger = '$step'(Rest)
    ),
    handler_goal(Trigger, Goal),
    ( Outcome == repeat -> host(place, _) ; locate(Failures, Result, Goal) ),
    throw(failed([parked(Key, Why, Place)])).

parked_place(Phase, Wait, Where, Place) :-
    (   Where = place(_, File, Line) ->
        ( Phase-Wait == compensating-ready -> Place = compensation(File:Line) ; Place = after(File:Line) )
    ;   Place = start
    ).

% shown(+What, +Due, ?Shown): an entry of the agenda as pending/1 has it.
shown(What, Due, Shown) :-
    (   What = activity('$workflow'(_, Key, _), Work) -> ( is_condition(What) -> Shown = until(Key, Work) ; Shown = activity(Key, Work) )
    ;   What = event('$workflow'(_, Key, Wait)) -> Wait \== expire, seconds_until(Due, Seconds), Shown = time(Key, Seconds)
    ;   Shown = What
    ).

seconds_until(Due, Seconds) :-
    host(test_agenda(after(0)), Now),
    Micros is max(0, Due-Now),
    ( Micros mod 1000000 =:= 0 -> Seconds is Micros // 1000000 ; Seconds is Micros / 1.0e6 ).

awaits_signal(Key, Pattern) :-
    has_workflows,
    host(self, Agent),
    atom_concat('workflow:', Agent, Name),
    Fact =.. [Name, Key-listener, _, listener(_, _, Pattern)],
    fact(Fact).

workflow_words(restless(Key), ["workflows still start or signal each other after ", q(Most), " steps, next ", q(Key)]) :-
    max_wakes(Most).
workflow_words(parked(Key, Why, Place), ["the workflow ", q(Key), " is parked: "|Words]) :-
    ( Why == failed -> How = [" failed"] ; How = [" threw ", q(Why)] ),
    place_words(Place, How, Words).

place_words(start, How, ["a first step"|How]).
place_words(end, How, ["the handler of its end"|How]).
place_words(after(File:Line), How, ["the step after ", a(File), ":", q(Line)|How]).
place_words(compensation(File:Line), How, ["the compensation of ", a(File), ":", q(Line)|How]).
