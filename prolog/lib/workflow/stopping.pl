%%%% Stops branches at their waits.

/* The cause of a stop is one of:

- `cancel`, or `sibling` after a failure within await_all/1. What an activity has done can be compensated only once its result
  is known, so the branch stays for that result, in the phase `stopping`.
- `beaten`, for the goals of await_first/1 that have not won. losers.pl takes them over, and stops them as `lost`.
- `lost`. Activities are abandoned, unless compensate/1 may follow them: then it is as `cancel`.
- `aborted`, `skipped`, `dropped` or `unheard`, by a command of the operator. Nothing stays.

A join always stays until its branches have ended. After the last two kinds it has the cause as its phase.
*/

is_given_up(Phase) :-
    member(Phase, [lost, aborted, skipped, dropped, unheard]).

stop(Key, Id, Cause) :-
    (   Id \== 0, is_loser(Key, Id) -> true
    ;   Cause == beaten -> lose(Key, Id)
    ;   interrupt(Key, Id, Cause)
    ).

interrupt(Key, Id, Given) :-
    (   take_branch(at(Key, Id, N, Phase0, Trace, _), _, Wait, Place, Next) ->
        (   Given == lost, ( Phase0 == forward ; Phase0 == stopping ), is_fifth,
            Next = k(_, _, Rest), host(workflow(may_compensate(Rest)), true) -> Cause = cancel
        ;   Cause = Given
        ),
        ( is_given_up(Cause) -> Phase = Cause ; is_given_up(Phase0) -> Phase = Phase0 ; Phase = stopping ),
        (   Wait = join(_, _, _) -> store(at(Key, Id, N, Phase, Trace, 0), Wait, Place, Next), stop_children(Key, Id, N, Cause)
        ;   Phase0 \== compensating, stays(Cause, Wait, N-Place) ->
            store(at(Key, Id, N, stopping, Trace, 0), Wait, Place, Next),
            ( Phase0 == forward, Wait = activity(_, _, Name) -> withdraw_unless_begun(Key, Id, N, Name) ; true )
        ;   withdraw(Wait, abandoned, Key, Id, N),
            branch_ended(at(Key, Id, N, Phase, Trace, 0), failed)
        )
    ;   true
    ).

% A branch that is parked after an activity has yet to reach its compensate/1, so it stays for the operator. So may one that
% was postponed between two steps.
stays(Cause, Wait, Where) :-
    member(Cause, [cancel, sibling, lost]),
    (   Wait = parked(_, Last) -> ( Cause == sibling -> true ; may_take_effect(Last) )
    ;   Wait == ready -> Where \== 0-none
    ;   Wait = activity(_, _, _), Cause \== lost
    ).

% Only the holder of the agent knows whether an attempt has begun. If none has, this activity has the holder end the other one
% with error('$not_begun').
withdraw_unless_begun(Key, Id, N, Name) :-
    (   host(workflow(has_holder), true) ->
        activity_key(Key, Id, N, Name, Activity),
        arg(3, Activity, What),
        addressed(Key, '$withdraw'(Id-N), Own),
        host_do(start_activity(Own, What, []))
    ;   true
    ).

% The goals that are still queued never begin. A join whose last branch has just ended has no record.
stop_children(Key, Id, N, Cause) :-
    (   take_join(Key, Id, join(Kind, Count, Left0, Setback0, Trace)) ->
        ( first(Key, queued(Id), goals(Next, _, _, _, _)) -> clear(Key, queued(Id)), Last is Next-1 ; Last = Count ),
        Left is Left0-(Count-Last),
        ( Last < Count, Setback0 == none -> Setback = failed ; Setback = Setback0 ),
        Join = join(Kind, Last, Left, Setback, Trace),
        ( Left =:= 0 -> end_join(Key, Id, N, Join) ; put_join(Key, Id, Join), sweep(Key, Id, N, 1, Last, Cause) )
    ;   true
    ).

sweep(Key, Id, N, Number, Last, Cause) :-
    (   Number > Last -> true
    ;   spend -> \+ \+ stop(Key, b(Id, N, Number), Cause), Next is Number+1, sweep(Key, Id, N, Next, Last, Cause)
    ;   defer(Key, sweep, sweep(Id, N, Number, Last, Cause))
    ).

% A branch that a sweep has yet to reach must not go on. Fails if there is no such sweep.
stop_if_due(Key, Id) :-
    Id \== 0,
    findall(Cause-Top, ( value(Key, sweep, all, sweep(Parent, N, From, _, Cause)), is_below(Key, Id, Parent, N, From, Top) ), Causes),
    Causes \== [],
    (   member(beaten-Top, Causes), first(Key, branch(Top), _) -> lose(Key, Top), ( stop_if_due(Key, Id) -> true ; true )
    ;   forall(member(Cause-_, Causes), stop(Key, Id, Cause))
    ).

% Top is the goal of that join which has the branch.
is_below(Key, Id, Parent, N, From, Top) :-
    Id = b(Above, Wait, Number),
    \+ is_loser(Key, Id),
    ( Above-Wait == Parent-N -> Number >= From, Top = Id ; is_below(Key, Above, Parent, N, From, Top) ).
