%%%% Steps of a branch, and its waits.

/* A branch that runs is at(Key, Id, N, Phase). N counts its waits, and Phase is forward, stopping, compensating or ending.
One that waits is branch(N, Phase, Wait, Place, k(Answer, Outcome, Rest)) in the slot branch(Id).
*/

beginning(Module, Goal, k(Goal, _, '$in'(env(Module, none, none, none), call(Goal)))).

% Ends a wait, unless the branch has gone on meanwhile.
deliver(Key, Id, N, Expected, Outcome) :-
    (   take(Key, branch(Id), branch(N, _, Expected, _, _), branch(_, Phase, Wait, Place, Next)) ->
        withdraw(Wait, Outcome, Key, Id, N),
        go_on(at(Key, Id, N, Phase), Wait, Place, Outcome, Next)
    ;   true
    ).

go_on(At, Wait, Place, Outcome, Next) :-
    (   Wait == ready -> true
    ;   At = at(Key, _, _, _), request_of(Wait, Request), record(Key, Place, Request, Outcome)
    ),
    take_step(At, Wait, Place, Outcome, Next).

request_of(Wait, Request) :-
    ( Wait = activity(Work, Options, _) -> Request = activity(Work, Options) ; Request = Wait ).

take_step(At, Wait, Place, Outcome, Next) :-
    host(nesting, Level),
    host_do(begin(false)),
    (   catch(synod_workflow:kept_step(Level, At, Outcome, Next, Then), Ball, true) -> Ending0 = error(Ball)
    ;   Ending0 = failed
    ),
    (   nonvar(Then) -> proceed(Then, At)
    ;   host_do(workflow(undo(Level))),
        fresh_tables,
        storable_ending(Ending0, Ending),
        (   must_park(At, Ending) -> park(At, Wait, Place, Outcome, Next, Ending)
        ;   branch_ended(At, Ending)
        )
    ).

kept_step(Level, At, Outcome, k(Answer, Outcome, Rest), Then) :-
    (   At = at(Key, _, N, ending) -> finish(Key, N, Answer), Then = rest
    ;   body(Rest, _, Out) -> settle(Out, At, Answer, Then)
    ),
    host_do(workflow(keep(Level))).

% A step of a branch that is being stopped counts only if it may lead to a compensation.
settle(done, at(Key, Id, _, Phase), Answer, ended(Answer)) :-
    must_be_storable(Answer),
    (   Id = b(Parent, _, Number) -> add(Key, answer(Parent), Number-Answer)
    ;   Phase \== stopping
    ).
settle(wait(w(Request, Outcome, Place), Rest), at(Key, Id, N0, Phase), Answer, Then) :-
    ( var(Place) -> Place = none ; true ),
    Next = k(Answer, Outcome, Rest),
    must_be_storable(Request),
    (   Request = compensate(Module, Goal) ->
        ( Phase == compensating -> true ; add_compensation(Key, Id-N0, Module, Goal, Place) ),
        Then = again(N0, ready, Place, ok(true), Next)
    ;   Phase == stopping -> fail
    ;   % The keys of later activities must not depend on whether the signal was early.
        Request = signal(Pattern, _), take(Key, signal, Pattern, Signal) -> N is N0+1, Then = again(N, Request, Place, ok(Signal), Next)
    ;   N is N0+1,
        begin_wait(Request, at(Key, Id, N, Phase), Place, Wait, Then),
        store(Key, Id, branch(N, Phase, Wait, Place, Next))
    ).

% A compensation is named by the wait that it follows, and by its number among those after that wait.
add_compensation(Key, Wait, Module, Goal, Place) :-
    ( first(Key, compensation, compensation(_, _, _, Wait-Before)) -> Number is Before+1 ; Number = 1 ),
    push(Key, compensation, compensation(Module, Goal, Place, Wait-Number)).

proceed(rest, _).
proceed(again(N, Wait, Place, Outcome, Next), at(Key, Id, _, Phase)) :- go_on(at(Key, Id, N, Phase), Wait, Place, Outcome, Next).
proceed(ended(Answer), At) :- branch_ended(At, ok(Answer)).
proceed(forked(N, Count), at(Key, Id, _, _)) :-
    forall(child(Id, N, Count, Child), deliver(Key, Child, 0, ready, ok(true))).

% The digest keeps a rebuild from taking a result for that of other work.
begin_wait(activity(Work, Options), at(Key, Id, N, _), Place, activity(Work, Options, Group-Digest), rest) :-
    ( Place = place(Group/_, _, _) -> true ; Group = workflow ),
    host(workflow(digest(Work)), Digest),
    activity_key(Key, Id, N, Group-Digest, Activity),
    host_do(start_activity(Activity, Work, Options)).
begin_wait(time(When), at(Key, Id, N, _), _, time(When), rest) :-
    schedule(Key, When, due(Id, N)).
begin_wait(signal(Pattern, Timeout), at(Key, Id, N, _), _, signal(Pattern, Timeout), rest) :-
    add(Key, listener, listener(Id, N, Pattern)),
    (   Timeout == none -> true
    ;   ( Timeout = at(_) -> When = Timeout ; When = after(Timeout) ),
        schedule(Key, When, timeout(Id, N))
    ).
begin_wait(join(Kind, Module, Goals), At, _, join(Kind, Module, Goals), forked(N, Count)) :-
    At = at(Key, Id, N, _),
    fork(Goals, Module, At, 0, Count),
    add(Key, join(Id), join(Kind, Count, Count, none)).

activity_key(Key, Id, N, Group-Digest, Activity) :-
    What =.. [Group, Id, N, Digest],
    addressed(Key, What, Activity).

% Removes what is left of a wait. Outcome is `abandoned` if the wait has none.
withdraw(ready, _, _, _, _).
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
    ( ( Timeout == none ; Outcome == failed ) -> true ; unschedule(Key, timeout(Id, N)) ).
withdraw(join(_, _, _), _, Key, Id, N) :-
    (   take(Key, join(Id), join(_, Count, _, _)) -> forall(child(Id, N, Count, Child), abandon(Key, Child))
    ;   true
    ),
    clear(Key, answer(Id)).
withdraw(parked(_, _), _, Key, Id, _) :-
    unpark(Key, Id, _).

abandon(Key, Id) :-
    (   take(Key, branch(Id), branch(N, _, Wait, _, _)) -> withdraw(Wait, abandoned, Key, Id, N)
    ;   true
    ).

% Bindings are only shown, and used for a resume. One that the rest does not need may be a stream, or too large.
store(Key, Id, Branch) :-
    (   \+ has_constraints(Branch), catch(synod_workflow:add(Key, branch(Id), Branch), error(_, _), fail) -> true
    ;   Branch = branch(N, Phase, Wait, Place, k(Answer, Outcome, Rest)),
        without_bindings(Rest, Bare),
        must_be_storable(Answer-Bare),
        add(Key, branch(Id), branch(N, Phase, Wait, Place, k(Answer, Outcome, Bare)))
    ).

branch_ended(at(Key, Id, N, Phase), Ending) :-
    (   Id = b(Parent, Wait, _) -> child_ended(Key, Parent, Wait, Phase, Ending)
    ;   root_ended(Phase, Key, N, Ending)
    ).

% Stops a branch at its wait. What an activity has done can be compensated only once its result is known. A parked branch
% may have such a result, so it stays for the operator.
stop(Key, Id, Cause) :-
    (   take(Key, branch(Id), branch(N, _, Wait, Place, Next)) ->
        (   ( Wait = parked(_, Last) -> ( Cause \== cancel ; may_take_effect(Last) ) ; may_take_effect(Wait) ) ->
            add(Key, branch(Id), branch(N, stopping, Wait, Place, Next)),
            ( Wait = join(_, _, _) -> stop_children(Key, Id, N, Cause) ; true )
        ;   withdraw(Wait, abandoned, Key, Id, N),
            branch_ended(at(Key, Id, N, stopping), failed)
        )
    ;   true
    ).

may_take_effect(activity(_, _, _)).
may_take_effect(join(_, _, _)).
