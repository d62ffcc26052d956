%%%% A workflow as a whole: its triggers, its compensations and its end.

handle(Cause, What, Key) :-
    (   What == wake -> ( take(Key, mail, Mail) -> read_mail(Mail, Key) ; true )
    ;   Cause == from(schedule) -> due(What, Key)
    ;   Cause \= from(_), What =.. [_, Id, N, Digest] -> take_result(Key, Id, N, Digest, Cause)
    ;   true
    ).

% Only in a rebuild can a result be for other work. Nothing starts that work, so the operator has to decide.
take_result(Key, Id, N, Digest, Result) :-
    (   take(Key, branch(Id), branch(N, _, activity(_, _, _), _, _), branch(_, Phase, Wait, Place, Next)) ->
        (   Wait = activity(_, _, _-Digest) -> go_on(at(Key, Id, N, Phase), Wait, Place, Result, Next)
        ;   Why = error('a rebuild: the logged result is for other work, and a resume would start the new work'),
            park(at(Key, Id, N, Phase), Wait, Place, Why, Next, Why)
        )
    ;   true
    ).

due(due(Id, N), Key) :- deliver(Key, Id, N, time(_), ok(true)).
% The sender of an unread signal has been told of its commit, so that signal wins.
due(timeout(Id, N), Key) :-
    (   first(Key, branch(Id), branch(N, _, signal(Pattern, _), _, _)), take(Key, mail, signal(Pattern), signal(Signal)) ->
        take(Key, listener, listener(Id, _, _), _),
        Outcome = ok(Signal)
    ;   Outcome = failed
    ),
    deliver(Key, Id, N, signal(_, _), Outcome).
due(expire, Key) :-
    host(event_time, Now),
    (   % The event may be that of an earlier run.
        first(Key, run, _-run(_, Keep, _, State)), \+ ( State = ended(Time, _), Time+Keep < Now+1 ) -> true
    ;   clear(Key, run), clear(Key, timeline), clear(Key, signal)
    ).

read_mail(start, Key) :-
    first(Key, run, _-run(Goal, _, N, _)),
    ( N > 0 -> clear(Key, timeline) ; true ),
    host_do(workflow(keep_cause(Key))),
    record(Key, none, start, ok(Goal)),
    beginning('$main', Goal, Next),
    take_step(at(Key, 0, N, forward), ready, none, ok(true), Next).
read_mail(signal(Signal), Key) :-
    (   take(Key, listener, listener(_, _, Signal), listener(Id, N, _)) -> deliver(Key, Id, N, _, ok(Signal))
    ;   add(Key, signal, Signal),
        ( first(Key, run, _) -> true ; default_keep(Seconds), schedule(Key, after(Seconds), expire) )
    ).
read_mail(cancel, Key) :-
    (   is_going_forward(Key) -> record(Key, none, cancel, ok(true)), update(Key, _, cancelling), stop(Key, 0, cancel)
    ;   true
    ).
read_mail(abort, Key) :-
    (   is_going_forward(Key) -> give_up(Key, abort, N), root_ended(stopping, Key, N, failed)
    ;   true
    ).
read_mail(resume, Key) :-
    all(Key, parked, Parked),
    ( Parked == [] -> true ; record(Key, none, resume, ok(true)) ),
    forall(member(found(Id-_), Parked), resume(Key, Id)).
read_mail(skip, Key) :-
    (   first(Key, run, parked-run(_, _, _, compensating(_))) -> give_up(Key, skip, N), compensate_next(Key, N)
    ;   first(Key, branch(0), branch(_, ending, _, _, k(Result, _, _))) -> give_up(Key, skip, N), close_run(Key, N, Result)
    ;   true
    ).
read_mail(drop, Key) :-
    (   first(Key, branch(0), branch(_, ending, _, _, _)) -> read_mail(skip, Key)
    ;   give_up(Key, drop, N), end(Key, N, error(dropped))
    ).

is_going_forward(Key) :-
    first(Key, branch(0), branch(_, Phase, _, _, _)),
    ( Phase == forward -> true ; Phase == stopping ).

give_up(Key, Command, N) :-
    record(Key, none, Command, ok(true)),
    ( first(Key, branch(0), branch(N, _, _, _, _)) -> abandon(Key, 0) ; first(Key, run, _-run(_, _, N, _)) ).

root_ended(Phase, Key, N, Ending) :-
    (   Phase == compensating -> compensate_next(Key, N)
    ;   Ending = ok(_) -> end(Key, N, Ending)
    ;   ( Phase == stopping -> Why = cancelled ; Ending = error(Why) -> true ; Why = failed ),
        record(Key, none, compensate, error(Why)),
        update(Key, _, compensating(Why)),
        compensate_next(Key, N)
    ).

% The waits of a compensation are numbered from a digest of its name. So its activities keep their idempotency keys if a
% restored workflow is cancelled at another point, or has its compensations in another order.
compensate_next(Key, N) :-
    (   take(Key, compensation, compensation(Module, Goal, Place, Name)) ->
        host(workflow(long_digest(Name)), First),
        record(Key, Place, compensation(Goal), ok(true)),
        beginning(Module, Goal, Next),
        take_step(at(Key, 0, First, compensating), ready, Place, ok(true), Next)
    ;   first(Key, run, _-run(_, _, _, compensating(Why))),
        end(Key, N, error(Why))
    ).

% The program's handler is a last step, so it commits with the end, or parks the workflow.
end(Key, N, Result) :-
    take_step(at(Key, 0, N, ending), ready, none, ok(true), k(Result, _, true)).

finish(Key, N, Result) :-
    close_run(Key, N, Result),
    host(workflow(handlers), Triggers),
    (   \+ \+ member(workflow(Key, Result), Triggers) -> call_goal('$main', on(workflow(Key, Result)))
    ;   Result = error(Why), Why \== cancelled -> host_do(workflow(warn(ended, Key, Result)))
    ;   true
    ),
    !.

close_run(Key, N0, Result) :-
    N is N0+1,
    host(event_time, Now),
    take(Key, run, _-run(Goal, Keep, _, _)),
    add(Key, run, ended-run(Goal, Keep, N, ended(Now, Result))),
    clear(Key, cause),
    clear(Key, compensation),
    clear(Key, signal),
    clear(Key, mail),
    schedule(Key, after(Keep), expire).

update(Key, State0, State) :-
    take(Key, run, _-run(Goal, Keep, N, State0)),
    ( first(Key, parked, _) -> Status = parked ; functor(State, Status, _) ),
    add(Key, run, Status-run(Goal, Keep, N, State)).
