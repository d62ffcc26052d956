%%%% A workflow as a whole: its triggers, the operator's commands, its compensations and its end.

handle(Cause, What, Key) :-
    (   What == wake -> wake(Key)
    ;   What = wake(Stamp) -> wake(Key, Stamp)
    ;   What == work -> work(Key)
    ;   What == late -> report_late_signal(Key)
    ;   Cause == from(schedule) -> ( What == expire -> expire(Key) ; due(What, Key) )
    ;   Cause = from(_) -> true
    ;   What = '$until'(Id, N) -> check_condition(Key, Id, N)
    ;   What =.. [_, Id, N, Digest] -> take_result(Key, Id, N, Digest, Cause)
    ;   true
    ).

expire(Key) :-
    host(workflow(time), Now),
    (   % The event may be that of an earlier run.
        first(Key, run, _-run(_, Keep, _, State)), \+ ( State = ended(Time, _), Time+Keep < Now+1 ) -> true
    ;   % The senders were told of a success, so the signals stay, and this event becomes a dead letter.
        \+ first(Key, run, _), member(Slot, [signal, kept]), untaken(Key, Slot, 1, _), is_fifth ->
        throw(error(existence_error(workflow, Key),
                    'signals have waited a day for this workflow: start it, or discard them with `synod workflow drop`'))
    ;   (   forall(member(Slot, [signal, kept, compensation]), purge(Key, Slot, _)) -> clear(Key, run), clear(Key, timeline)
        ;   schedule(Key, after(0), expire)
        )
    ).

begin_run(Key) :-
    first(Key, run, _-run(Goal, _, N, _)),
    (   N > 0, \+ ( clear(Key, timeline), drop_earlier_signals(Key), purge(Key, compensation, _) ) -> push(Key, mail, start), emit(Key, wake)
    ;   use_up_start(Key),
        ( N > 0 -> claim_signals(Key) ; true ),
        host(workflow(keep_cause(Key)), Trace),
        record(Key, none, start, ok(Goal)),
        beginning('$main', Goal, Next),
        take_step(at(Key, 0, N, forward, Trace, 0), ready, none, ok(true), Next)
    ).

% A command may be for a run that has ended meanwhile.
obey(Command, Key) :-
    (   first(Key, branch(0), branch(_, Phase, Wait, _, _)) ->
        % The event of a task may have become a dead letter.
        ensure_work(Key),
        obey(Command, Phase, Wait, Key)
    ;   true
    ).

obey(Command, Phase, Wait, Key) :-
    (   Command == resume -> resume(Key)
    ;   Phase == ending -> ( ( Command == skip ; Command == drop ) -> skip_end(Key) ; true )
    ;   Command == drop -> drop(Key, dropped)
    ;   Command == skip ->
        (   Phase == compensating, first(Key, parked, _) -> record(Key, none, skip, ok(true)), stop(Key, 0, skipped)
        ;   skip_losers(Key)
        )
    ;   Phase \== forward, Phase \== stopping -> true
    ;   record(Key, none, Command, ok(true)),
        cancel_children(Key),
        ( Command == abort, Wait \= join(_, _, _), \+ first(Key, loser, _) -> true ; update(Key, _, cancelling) ),
        ( Command == abort -> stop(Key, 0, aborted), stop_losers(Key, aborted) ; stop(Key, 0, cancel) )
    ).

% How is `dropped`, or `unheard` to leave out the handler of the end.
drop(Key, How) :-
    record(Key, none, drop, ok(true)),
    cancel_children(Key),
    stop(Key, 0, How),
    stop_losers(Key, How).

skip_end(Key) :-
    record(Key, none, skip, ok(true)),
    take_branch(at(Key, 0, N, _, _, _), _, Wait, _, k(Result, _, _)),
    withdraw(Wait, abandoned, Key, 0, N),
    first(Key, run, _-run(Goal, _, _, _)),
    (   ended_run(Goal, 0, N, Result, Run), has_stored_form(Run) -> close_run(Key, N, Result)
    ;   close_run(Key, N, error(dropped))
    ),
    start_next_run(Key, skipped).

% For a workflow that has not taken its first step.
end_unbegun(Key, Command) :-
    first(Key, run, _-run(_, _, N, _)),
    ( N > 0 -> clear(Key, timeline), ( purge(Key, compensation, _) -> true ; true ) ; true ),
    use_up_start(Key),
    record(Key, none, Command, ok(true)),
    ( Command == drop -> end(Key, N, error(dropped)) ; end(Key, N, error(cancelled)) ).

root_ended(Phase, Key, N, Ending) :-
    (   first(Key, loser, _) -> await_losers(Phase, Key, N, Ending)
    ;   ( Phase == compensating ; Phase == skipped ) -> compensate_next(Key, N)
    ;   Phase == dropped -> end(Key, N, error(dropped))
    ;   Phase == unheard -> close_run(Key, N, error(dropped)), start_next_run(Key, error(dropped))
    ;   Ending = ok(_) -> end(Key, N, Ending)
    ;   ( Phase \== forward -> Why = cancelled ; Ending = error(Why) -> true ; Why = failed ),
        record(Key, none, compensate, error(Why)),
        update(Key, _, compensating(Why)),
        cancel_children(Key),
        compensate_next(Key, N)
    ).

% A compensation is named by the wait that it follows, and by its number among those after that wait.
add_compensation(at(Key, Id, N, _, Trace, Before), Module, Goal, Place) :-
    Number is Before+1,
    ( Trace == 0 -> From = Place ; From = traced(Place, Trace) ),
    push(Key, compensation, compensation(Module, Goal, From, Id-N-Number)).

compensations_since(Key, Id, N, Count) :-
    ( first(Key, compensation, compensation(_, _, _, Id-N-_), compensation(_, _, _, _-Count)) -> true ; Count = 0 ).

% The waits of a compensation are numbered from a digest of its name. So its activities keep their idempotency keys if a
% restored workflow is cancelled at another point, or has its compensations in another order.
run_compensation(Key, Id, compensation(Module, Goal, From, Name)) :-
    ( From = traced(Place, Trace) -> true ; Place = From, Trace = 0 ),
    host(workflow(long_digest(Name)), First),
    record(Key, Place, compensation(Goal), ok(true)),
    beginning(Module, Goal, Next),
    step_in_turn(at(Key, Id, First, compensating, Trace, 0), Place, Next).

compensate_next(Key, N) :-
    (   take(Key, compensation, Compensation) -> run_compensation(Key, 0, Compensation)
    ;   first(Key, run, _-run(_, _, _, compensating(Why))),
        end(Key, N, error(Why))
    ).

% The program's handler is a last step, so it commits with the end, or parks the workflow.
end(Key, N, Result) :-
    take_step(at(Key, 0, N, ending, 0, 0), ready, none, ok(true), k(Result, _, true)).

finish(Key, N, Result) :-
    close_run(Key, N, Result),
    host(workflow(handlers), Triggers),
    (   \+ \+ member(workflow(Key, Result), Triggers) -> call_goal('$main', on(workflow(Key, Result)))
    ;   Result = error(Why), Why \== cancelled -> host_do(workflow(warn(ended, Key, Result)))
    ;   true
    ),
    !,
    start_next_run(Key, Result).

% What is left of very many compensations goes at the expiry, or at the next start.
close_run(Key, N, Result) :-
    take(Key, run, _-run(Goal, Keep, _, _)),
    ended_run(Goal, Keep, N, Result, Run),
    add(Key, run, ended-Run),
    clear(Key, cause),
    clear(Key, stop),
    ( purge(Key, compensation, _) -> true ; true ),
    leave_signals(Key),
    end_links(Key, Result),
    schedule(Key, after(Keep), expire).

% The goal is only shown from now on, and the result may be as large again.
ended_run(Goal, Keep, Last, Result, run(Shown, Keep, N, ended(Now, Result))) :-
    N is Last+1,
    host(workflow(time), Now),
    ( is_current -> host(workflow(shown(Goal)), Shown) ; Shown = Goal ).

update(Key, State0, State) :-
    take(Key, run, _-run(Goal, Keep, N, State0)),
    ( first(Key, parked, _) -> Status = parked ; functor(State, Status, _) ),
    add(Key, run, Status-run(Goal, Keep, N, State)).
