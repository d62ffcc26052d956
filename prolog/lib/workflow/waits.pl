%%%% How each kind of wait begins, ends and is withdrawn.

request_of(Wait, Request) :-
    ( Wait = activity(Work, Options, _) -> Request = activity(Work, Options) ; Request = Wait ).

% Whether a request or a wait does something that may need a compensation.
may_take_effect(Wait) :-
    functor(Wait, Kind, _),
    ( Kind == activity -> true ; Kind == join ).

% Whether a wait has its outcome at once.
is_over(signal(Pattern, _), Key, _) :-
    ( first(Key, signal, Pattern, _) -> true ; first(Key, kept, m(_, signal(Pattern, _)), _) ).
is_over(end(Other), Key, Id) :-
    known_end(Key, Id, Other, _).

outcome_of(signal(Pattern, _), Key, _, ok(Signal), Stamp) :- take_signal(Key, Pattern, Signal, Stamp).
outcome_of(end(Other), Key, Id, Outcome, none) :- known_end(Key, Id, Other, Outcome).

% begin_wait(+Request, +At, +IsNew, +Place, -Wait, -Then): unless IsNew, the agenda may still have an ended activity with the
% same key, which would keep this one from starting. The digest keeps a rebuild from taking a result for that of other work.
begin_wait(activity(Work, Options), at(Key, Id, N, _, _, _), IsNew, Place, activity(Work, Options, Group-Digest), rest) :-
    ( Place = place(Group/_, _, _) -> true ; Group = workflow ),
    host(workflow(digest(Work)), Digest),
    activity_key(Key, Id, N, Group-Digest, Activity),
    ( IsNew == false, is_current -> host_do(cancel_activity(Activity)) ; true ),
    host_do(start_activity(Activity, Work, Options)).
begin_wait(time(When), at(Key, Id, N, _, _, _), _, _, time(When), rest) :-
    schedule(Key, When, due(Id, N)).
begin_wait(signal(Pattern, Timeout), at(Key, Id, N, _, _, _), _, _, signal(Pattern, Timeout), rest) :-
    add(Key, listener, listener(Id, N, Pattern)),
    begin_timeout(Timeout, Key, Id, N).
begin_wait(until(Goal, Timeout), at(Key, Id, N, _, _, _), _, _, until(Goal, Timeout), rest) :-
    watch_condition(Key, Id, N, Goal),
    begin_timeout(Timeout, Key, Id, N).
begin_wait(end(Other), at(Key, Id, N, _, _, _), _, _, end(Other), rest) :-
    push(Other, link, waiter(Key, Id, N)).
begin_wait(join(Kind, Module, Goals), At, _, _, join(Kind, Module, Shown), forked(Key, Id, N, Count)) :-
    At = at(Key, Id, N, _, _, _),
    begin_join(Kind, Module, Goals, At, Shown, Count).

begin_timeout(Timeout, Key, Id, N) :-
    (   Timeout == none -> true
    ;   ( Timeout = at(_) -> When = Timeout ; When = after(Timeout) ),
        schedule(Key, When, timeout(Id, N))
    ).

activity_key(Key, Id, N, Group-Digest, Activity) :-
    What =.. [Group, Id, N, Digest],
    addressed(Key, What, Activity).

% The holder of the agent follows the goal as a live one, and ends this activity once the goal has an answer.
watch_condition(Key, Id, N, Goal) :-
    addressed(Key, '$until'(Id, N), Activity),
    host_do(start_activity(Activity, Goal, [])).

unwatch_condition(Key, Id, N) :-
    addressed(Key, '$until'(Id, N), Activity),
    host_do(cancel_activity(Activity)).

% The facts may have changed again since the holder has seen them.
check_condition(Key, Id, N) :-
    (   stored_wait(Key, Id, N, until(_, _), until(Goal, _)) ->
        ( holds(Goal) -> deliver(Key, Id, N, _, ok(true), none) ; unwatch_condition(Key, Id, N), watch_condition(Key, Id, N, Goal) )
    ;   true
    ).

% After an error, the step solves the goal again, and throws it where the program can catch it.
holds(Goal) :-
    host(nesting, Level),
    host_do(begin(false)),
    ( catch(synod_workflow:call_goal('$main', Goal), _, true) -> Holds = true ; Holds = false ),
    host_do(workflow(undo(Level))),
    fresh_tables,
    Holds == true.

stored_wait(Key, Id, N, Expected, Wait) :-
    host(workflow(whole(Key, branch(Id), branch(N, _, Expected, _, _))), found(branch(_, _, Wait, _, _))).

% Only in a rebuild can a result be for other work. Nothing starts that work, so the operator has to decide.
take_result(Key, Id, N, Digest, Result) :-
    ( stop_if_due(Key, Id) -> true ; true ),
    At = at(Key, Id, N, Phase, Trace, 0),
    (   take_branch(At, activity(_, _, _), Wait, Place, Next) ->
        (   Wait \= activity(_, _, _-Digest) ->
            Why = error('a rebuild: the logged result is for other work, and a resume would start the new work'),
            park(At, Wait, Place, Why, Next, Why)
        ;   Result == error('$not_begun') -> request_of(Wait, Request), record(Key, Place, Request, not_begun), branch_ended(At, failed)
        ;   go_on(At, Wait, Place, Result, Next)
        )
    ;   % Version 0.4.0 has given the next number to an activity that a resume has repeated.
        \+ is_current, Earlier is N-1, take_branch(at(Key, Id, Earlier, Phase, Trace, _), activity(_, _, _-Digest), Wait, Place, Next) ->
        withdraw(Wait, abandoned, Key, Id, Earlier),
        go_on(At, Wait, Place, Result, Next)
    ;   true
    ).

due(What, Key) :-
    What =.. [Kind, Id, N],
    (   \+ ( first(Key, branch(Id), branch(N, _, Wait, _, _)), Wait \= parked(_, _) ) -> true
    ;   has_unread_signal(Key) -> ( spend -> read_mail(Key), due(What, Key) ; defer(Key, task, deadline(What)) )
    ;   Kind == due -> deliver(Key, Id, N, time(_), ok(true), none)
    ;   stored_wait(Key, Id, N, until(_, _), until(Goal, _)) ->
        ( holds(Goal) -> Outcome = ok(true) ; Outcome = failed ),
        deliver(Key, Id, N, _, Outcome, none)
    ;   deliver(Key, Id, N, signal(_, _), failed, none)
    ).

% Removes what is left of a wait. Outcome is `abandoned` if the wait has none.
withdraw(ready, _, _, _, _).
withdraw(stop, _, _, _, _).
withdraw(losers, _, _, _, _).
withdraw(activity(_, _, Name), Outcome, Key, Id, N) :-
    (   Outcome == abandoned -> activity_key(Key, Id, N, Name, Activity), host_do(cancel_activity(Activity))
    ;   true
    ).
withdraw(time(When), Outcome, Key, Id, N) :-
    (   Outcome \== abandoned, ( When = after(_) ; When = at(_) ) -> true
    ;   unschedule(Key, due(Id, N))
    ).
withdraw(signal(_, Timeout), Outcome, Key, Id, N) :-
    ( Outcome = ok(_) -> true ; take(Key, listener, listener(Id, _, _), _) ),
    withdraw_timeout(Timeout, Outcome, Key, Id, N).
withdraw(until(_, Timeout), Outcome, Key, Id, N) :-
    unwatch_condition(Key, Id, N),
    withdraw_timeout(Timeout, Outcome, Key, Id, N).
withdraw(end(Other), _, Key, Id, N) :-
    ( take(Other, link, waiter(Key, Id, N), _) -> true ; true ).
withdraw(join(_, _, _), _, Key, Id, _) :-
    clear(Key, answer(Id)).
withdraw(parked(_, Wait), _, Key, Id, _) :-
    unpark(Key, Id, Outcome),
    give_back(Key, Wait, Outcome).

withdraw_timeout(Timeout, Outcome, Key, Id, N) :-
    ( ( Timeout == none ; Outcome == failed ) -> true ; unschedule(Key, timeout(Id, N)) ).
