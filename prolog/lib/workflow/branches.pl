%%%% The steps of a branch.

/* A branch that runs is at(Key, Id, N, Phase, Trace, Count).

- N counts its waits, and Count its calls of compensate/1 since the last of them.
- Phase is forward, stopping, compensating or ending. stopping.pl has further ones, in which a branch takes no step.
- Trace sums up the stamps of the signals that have led here. It is part of the idempotency keys, so that work which other
  signals bring about after a restore gets other keys. It stays 0 in a workflow that version 0.4.0 may have started.

One that waits is branch(N, Phase, Wait, Place, k(Answer, Outcome, Rest, Trace)) in the slot branch(Id), without a Trace of 0.
*/

beginning(Module, Goal, k(Goal, _, '$in'(env(Module, none, none, none), call(Goal)))).

% Fails unless the branch has the number in At, and a wait that unifies with Expected.
take_branch(at(Key, Id, N, Phase, Trace, _), Expected, Wait, Place, k(Answer, Outcome, Rest)) :-
    take(Key, branch(Id), branch(N, _, Expected, _, _), branch(N, Phase, Wait, Place, Next)),
    ( Next = k(Answer, Outcome, Rest) -> Trace = 0 ; Next = k(Answer, Outcome, Rest, Trace) ).

% Bindings are only shown, and used for a resume. One that the rest does not need may be a stream, or too large.
store(At, Wait, Place, k(Answer, Outcome, Rest)) :-
    (   \+ has_constraints(Answer-Rest), catch(synod_workflow:put_branch(At, Wait, Place, Answer, Outcome, Rest), error(_, _), fail) -> true
    ;   without_bindings(Rest, Bare),
        must_be_storable(Answer-Bare),
        put_branch(At, Wait, Place, Answer, Outcome, Bare)
    ).

put_branch(at(Key, Id, N, Phase, Trace, _), Wait, Place, Answer, Outcome, Rest) :-
    ( Trace == 0 -> Next = k(Answer, Outcome, Rest) ; Next = k(Answer, Outcome, Rest, Trace) ),
    add(Key, branch(Id), branch(N, Phase, Wait, Place, Next)).

% Ends a wait, unless the branch has gone on meanwhile. Stamp is `none`, or what the outcome adds to the trace.
deliver(Key, Id, N, Expected, Outcome, Stamp) :-
    ( stop_if_due(Key, Id) -> true ; true ),
    (   take_branch(at(Key, Id, N, Phase, Trace0, _), Expected, Wait0, Place, Next) ->
        as_ended(Wait0, Key, Id, Phase, Outcome, Wait),
        withdraw(Wait, Outcome, Key, Id, N),
        % A resume may repeat what a compensation has failed at, and that work keeps its keys.
        ( Phase == compensating, Outcome \= ok(_) -> Trace = Trace0 ; traced(Trace0, Stamp, Trace) ),
        go_on(at(Key, Id, N, Phase, Trace, 0), Wait, Place, Outcome, Next)
    ;   true
    ).

traced(Trace0, Stamp, Trace) :-
    ( ( Trace0 == 0 ; Stamp == none ) -> Trace = Trace0 ; Trace is max(1, (Trace0+Stamp) mod 281474976710656) ).

go_on(At, Wait, Place, Outcome, Next) :-
    At = at(Key, _, _, Phase, _, _),
    (   is_given_up(Phase) -> branch_ended(At, failed)
    ;   ( Wait == ready -> true ; request_of(Wait, Request), record(Key, Place, Request, Outcome) ),
        take_step(At, Wait, Place, Outcome, Next)
    ).

% Takes a step that waits for nothing: now, or as a task.
step_in_turn(At, Place, Next) :-
    ( postponed(At, Place, Next) -> true ; take_step(At, ready, Place, ok(true), Next) ).

postponed(At, Place, Next) :-
    \+ spend,
    catch(synod_workflow:store(At, ready, Place, Next), error(_, _), fail),
    At = at(Key, Id, N, _, _, _),
    defer(Key, task, go(Id, N)).

go(Key, Id, N) :-
    ( stop_if_due(Key, Id) -> true ; true ),
    At = at(Key, Id, N, _, _, Count),
    (   take_branch(At, ready, _, Place, Next) -> compensations_since(Key, Id, N, Count), take_step(At, ready, Place, ok(true), Next)
    ;   true
    ).

take_step(At, Wait, Place, Outcome, Next) :-
    At = at(Key, _, _, _, Trace, _),
    host(workflow(step(Key, Trace)), Level),
    (   catch(synod_workflow:kept_step(Level, At, Outcome, Next, Then), Ball, true) -> Ending0 = error(Ball)
    ;   Ending0 = failed
    ),
    (   nonvar(Then) -> proceed(Then)
    ;   host_do(workflow(undo(Level))),
        fresh_tables,
        storable_ending(Ending0, Ending),
        locate_fault(At, Outcome, Next, Ending),
        (   must_park(At, Ending) -> park(At, Wait, Place, Outcome, Next, Ending)
        ;   give_back(Key, Wait, Outcome), branch_ended(At, Ending)
        )
    ).

kept_step(Level, At, Outcome, k(Answer, Outcome, Rest), Then) :-
    (   At = at(Key, _, N, ending, _, _) -> finish(Key, N, Answer), Then = rest
    ;   solve_step(Answer, Rest, Out), settle(Out, At, Then)
    ),
    host_do(workflow(keep(Level))).

% A step of a branch that is being stopped counts only if it may lead to a compensation.
settle(done(Answer), At, ended(At, Answer)) :-
    At = at(Key, Id, _, Phase, _, _),
    (   Id = b(Parent, _, Number), \+ is_loser(Key, Id) -> add(Key, answer(Parent), Number-Answer)
    ;   Phase \== stopping
    ).
settle(wait(Asked, Place, Next), At0, Then) :-
    At0 = at(Key, Id, N0, Phase, Trace, Count0),
    (   Asked = compensate(Module, Goal) ->
        ( Phase == compensating -> true ; add_compensation(At0, Module, Goal, Place) ),
        Count is Count0+1,
        Then = next(at(Key, Id, N0, Phase, Trace, Count), Place, Next)
    ;   Phase == stopping -> fail
    ;   % Work that is repeated keeps its number, and so its idempotency key.
        (   Asked = repeat(Request) -> ( may_take_effect(Request) -> N = N0 ; N is N0+1 )
        ;   Request = Asked, N is N0+1
        ),
        At = at(Key, Id, N, Phase, Trace, 0),
        (   is_over(Request, Key, Id) -> Then = over(At0, At, Request, Place, Next)
        ;   Phase == forward, Request = activity(_, _), has_unread_stop(Key) -> store(At, stop, Place, Next), Then = rest
        ;   ( Phase \== compensating, Asked \= repeat(_) -> IsNew = true ; IsNew = false ),
            begin_wait(Request, At, IsNew, Place, Wait, Then),
            store(At, Wait, Place, Next)
        )
    ).

proceed(rest).
proceed(next(At, Place, Next)) :- step_in_turn(At, Place, Next).
proceed(ended(At, Answer)) :- branch_ended(At, ok(Answer)).
proceed(forked(Key, Id, N, Count)) :- begin_children(Key, Id, N, 1, Count).
% The keys of later activities must not depend on whether a signal was early. A branch that is postponed leaves the signal
% where it is, and asks for it again.
proceed(over(Before, at(Key, Id, N, Phase, Trace0, _), Request, Place, Next)) :-
    (   Next = k(Answer, Hole, Rest), \+ \+ ( Hole = repeat(Request), postponed(Before, Place, k(Answer, _, Rest)) ) -> true
    ;   outcome_of(Request, Key, Id, Outcome, Stamp),
        traced(Trace0, Stamp, Trace),
        go_on(at(Key, Id, N, Phase, Trace, 0), Request, Place, Outcome, Next)
    ).

branch_ended(at(Key, Id, N, Phase, Trace, _), Ending) :-
    (   Id == 0 -> root_ended(Phase, Key, N, Ending)
    ;   is_loser(Key, Id) -> undo_loser(Key, Id, Phase)
    ;   ( has_lost(Key, Id, Phase, Ending) -> add(Key, loser, Id), undo_loser(Key, Id, Phase) ; true ),
        Id = b(Parent, Wait, _),
        child_ended(Key, Parent, Wait, Phase, Trace, Ending)
    ).
