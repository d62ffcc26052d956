%%%% The signals that the agent has read. The slot `kept` has those that no wait has taken, and `signal` those of version 0.4.0.

receive(Key, Stamp, signal(Signal, late)) :-
    !,
    % The letter gets an event of its own, since one for this mail would hold up the next run.
    emit(Key, late),
    receive(Key, Stamp, signal(Signal, none)).
receive(Key, Stamp, Item) :-
    arg(1, Item, Signal),
    (   first(Key, listener, listener(_, _, Signal), listener(Id, N, _)) ->
        (   stop_if_due(Key, Id) -> receive(Key, Stamp, Item)
        ;   take(Key, listener, listener(Id, _, _), _), deliver(Key, Id, N, _, ok(Signal), Stamp)
        )
    ;   ( Stamp == none -> add(Key, signal, Signal) ; add(Key, kept, m(Stamp, Item)) ),
        ( first(Key, run, Status-run(_, _, N, _)) -> true ; Status = unused, N = 0 ),
        (   Status \== unused, Status \== ended -> true
        ;   Item = signal(_, start(Goal, Keep)) -> create(Key, Goal, Keep, Status, N)
        ;   Status == ended -> record(Key, none, untaken(Signal), ok(true))
        ;   default_keep(Seconds), schedule(Key, after(Seconds), expire)
        )
    ).

% Neither a wait nor the handler of the end has seen such a signal, and its sender was told of a success.
report_late_signal(Key) :-
    findall(Signal, untaken(Key, kept, 100, Signal), Signals),
    throw(error(late_signal(Key, Signals), 'a signal came after the end of this workflow: deal with it, and drop this letter')).

take_signal(Key, Pattern, Signal, Stamp) :-
    (   take(Key, signal, Pattern, Signal) -> Stamp = none
    ;   take(Key, kept, m(_, signal(Pattern, _)), m(Stamp, signal(Signal, _)))
    ).

% The signal of a step that is undone counts as untaken. No wait gets it again, or a loop might try it for ever.
give_back(Key, Wait, Outcome) :-
    (   Wait = signal(_, _), Outcome = ok(Signal), is_current, has_stored_form(Signal) -> add(Key, kept, m(none, signal(Signal)))
    ;   true
    ).

untaken(Key, Slot, Max, Signal) :-
    value(Key, Slot, Max, Value),
    ( Slot == signal -> Signal = Value ; opened(Value, _, Item), functor(Item, signal, _), arg(1, Item, Signal) ).

% The sender of an unread signal has been told of its commit, so the agent reads that signal before a deadline.
has_unread_signal(Key) :-
    first(Key, listener, _),
    member(Mail, [m(_, signal(_, _)), signal(_)]),
    first(Key, mail, Mail, _).

record_untaken(Key, Slots) :-
    forall(( member(Slot, Slots), untaken(Key, Slot, 10, Signal) ), record(Key, none, untaken(Signal), ok(true))).

% The untaken signals stay with the result. The unread ones join them when their events come.
leave_signals(Key) :-
    (   is_current -> record_untaken(Key, [signal, kept])
    ;   record_untaken(Key, [signal, mail]), clear(Key, signal), clear(Key, mail)
    ).

% A start that has come after the cancellation goes first. After a drop, no signal starts a run.
start_next_run(Key, Result) :-
    (   first(Key, run, ended-run(_, _, N, _)),
        (   take(Key, next, start(Goal, Keep))
        ;   Result \== error(dropped), first(Key, kept, m(_, signal(_, start(_, _))), m(_, signal(_, start(Goal, Keep))))
        ) ->
        create(Key, Goal, Keep, ended, N)
    ;   true
    ).

% A new run gets only those signals of the earlier one that have come with a start. Fails if others are left.
drop_earlier_signals(Key) :-
    forall(
        ( untaken(Key, signal, 10, Signal) ; value(Key, kept, 10, m(_, Item)), member(Item, [signal(Signal, none), signal(Signal)]) ),
        record(Key, none, untaken_before(Signal), ok(true))
    ),
    purge(Key, signal, _),
    purge(Key, kept, m(_, signal(_))),
    purge(Key, kept, m(_, signal(_, none))).

% The signals that were sent for this run are ordinary ones from now on. They keep their order among the others.
claim_signals(Key) :-
    (   first(Key, kept, m(_, signal(_, next)), _) ->
        host(workflow(values(Key, kept, all)), All),
        clear(Key, kept),
        forall(member(Kept, All), ( Kept = m(Stamp, signal(Term, next)) -> add(Key, kept, m(Stamp, signal(Term, none))) ; add(Key, kept, Kept) ))
    ;   true
    ).

% Each signal starts at most one run, even if no wait ever takes it.
use_up_start(Key) :-
    (   take(Key, kept, m(_, signal(_, start(_, _))), m(Stamp, signal(Signal, _))) -> push(Key, kept, m(Stamp, signal(Signal, none)))
    ;   true
    ).
