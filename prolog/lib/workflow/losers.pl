%%%% The goals of await_first/1 that have not won.

/* The slot `loser` has the id of each that is not undone yet. To its race it has ended, so the winner does not wait for it, and no
stop of that race or of a branch above reaches it. It finishes the activities after which it may call compensate/1, and then runs
the compensations that it and the branches below it have registered. The workflow's own goal waits for that before it ends.
*/

is_loser(Key, Id) :-
    first(Key, loser, Id, _).

% Another goal has decided the race.
lose(Key, Id) :-
    (   first(Key, branch(Id), _) ->
        add(Key, loser, Id),
        interrupt(Key, Id, lost),
        Id = b(Parent, N, _),
        child_ended(Key, Parent, N, lost, 0, failed)
    ;   true
    ).

% Whether a branch that has ended by itself has lost a race, and has something to undo.
has_lost(Key, Id, Phase, Ending) :-
    Ending \= ok(_),
    Id = b(Parent, _, _),
    first(Key, join(Parent), Join),
    arg(1, Join, first),
    % In a workflow that is being cancelled, all compensations run in their order anyway.
    ( Phase == forward -> true ; Phase == stopping, first(Key, run, _-run(_, _, _, running)) ),
    is_fifth,
    host(workflow(owed_by(Key, Id)), found(_)).

% Follows the end of a loser, and that of each of its compensations.
undo_loser(Key, Id, Phase) :-
    (   Phase \== dropped, Phase \== unheard, host(workflow(owed_by(Key, Id)), found(Name)) ->
        take(Key, compensation, compensation(_, _, _, Name), Compensation),
        run_compensation(Key, Id, Compensation)
    ;   take(Key, loser, Id, _),
        (   \+ first(Key, loser, _), take_branch(at(Key, 0, N, Own, _, _), losers, _, _, k(Ending, _, _)) -> root_ended(Own, Key, N, Ending)
        ;   true
        )
    ).

await_losers(Phase, Key, N, Ending0) :-
    storable_ending(Ending0, Ending),
    store(at(Key, 0, N, Phase, 0, 0), losers, none, k(Ending, _, true)).

% Cause is a command of the operator. As in the workflow's own goal, an abort interrupts no compensation.
stop_losers(Key, Cause) :-
    forall(( value(Key, loser, all, Id), \+ ( Cause == aborted, is_undoing(Key, Id) ) ), interrupt(Key, Id, Cause)).

is_undoing(Key, Id) :-
    first(Key, branch(Id), branch(_, Phase, _, _, _)),
    ( Phase == compensating -> true ; Phase == skipped ).

% Passes over the compensations of losers that are parked.
skip_losers(Key) :-
    findall(Id, ( value(Key, loser, all, Id), is_undoing(Key, Id), \+ \+ ( value(Key, parked, all, Parked-_), loser_above(Key, Parked, Id) ) ), Ids),
    forall(member(Id, Ids), ( record(Key, none, skip, ok(true)), interrupt(Key, Id, skipped) )).

% Loser is the branch itself, or the nearest one above it.
loser_above(Key, Id, Loser) :-
    ( is_loser(Key, Id) -> Loser = Id ; Id = b(Parent, _, _), loser_above(Key, Parent, Loser) ).
