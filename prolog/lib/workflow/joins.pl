%%%% The branches of await_all/1 and await_first/1. Each is a fact, so a step costs the same however many there are.

/* The record of a join is join(Kind, Count, Left, Setback, Trace), without a Trace of 0. Left counts the goals that have not
ended. Setback is `none`, how the first of them has ended that did not succeed, or `won` in a race.
*/

% So many goals become branches at a time. The others wait in the slot queued(Id).
goals_at_once(100).
% Their answers are removed in one transaction.
max_goals(500000).

take_join(Key, Id, Join) :-
    take(Key, join(Id), Stored),
    ( Stored = join(Kind, Count, Left, Setback) -> Join = join(Kind, Count, Left, Setback, 0) ; Join = Stored ).

put_join(Key, Id, Join) :-
    ( Join = join(Kind, Count, Left, Setback, 0) -> add(Key, join(Id), join(Kind, Count, Left, Setback)) ; add(Key, join(Id), Join) ).

% The wait needs all of its goals only in a compensation, where a resume may repeat it.
begin_join(Kind, Module, Goals, at(Key, Id, N, Phase, Trace, _), Shown, Count) :-
    count_goals(Goals, 0, Count),
    max_goals(Most),
    ( Count > Most -> throw(error(resource_error(workflow_branches), 'split the goals over several waits')) ; true ),
    goals_at_once(Size),
    (   Count > Size, is_current ->
        host_do(workflow(queue(Key, queued(Id), goals(1, Phase, Trace, Module, Goals), Size))),
        ( Phase == compensating -> Shown = Goals ; Goals = [A, B, C|_], Shown = [A, B, C, '…'] )
    ;   fork(Key, Id, N, goals(1, Phase, Trace, Module, Goals)), Shown = Goals
    ),
    put_join(Key, Id, join(Kind, Count, Count, none, 0)).

count_goals([], Count, Count).
count_goals([_|Goals], Before, Count) :- More is Before+1, count_goals(Goals, More, Count).

fork(Key, Id, N, goals(Number, Phase, Trace, Module, Goals)) :-
    (   Goals = [Goal|Others] ->
        (   nonvar(Goal), Goal = '$done'(Answer) -> Rest = true
        ;   beginning(Module, Goal, k(Answer, _, Rest))
        ),
        put_branch(at(Key, b(Id, N, Number), 0, Phase, Trace, 0), ready, none, Answer, _, Rest),
        Next is Number+1,
        fork(Key, Id, N, goals(Next, Phase, Trace, Module, Others))
    ;   true
    ).

% Only a stop removes a branch that has not begun.
begin_children(Key, Id, N, Number, Count) :-
    Child = b(Id, N, Number),
    (   Number > Count -> true
    ;   \+ spend -> defer(Key, task, begin(Id, N, Number, Count))
    ;   \+ \+ ( first(Key, branch(Child), _) ; fork_queued(Key, Id, N, Number) ) ->
        \+ \+ deliver(Key, Child, 0, ready, ok(true), none),
        Next is Number+1,
        begin_children(Key, Id, N, Next, Count)
    ;   true
    ).

fork_queued(Key, Id, N, Number) :-
    first(Key, branch(Id), branch(N, _, _, _, _), _),
    first(Key, queued(Id), goals(Number, _, _, _, _)),
    take(Key, queued(Id), Goals),
    fork(Key, Id, N, Goals).

child_ended(Key, Parent, N, Phase, Own, Ending) :-
    take_join(Key, Parent, join(Kind, Count, Left0, Setback0, Trace0)),
    Left is Left0-1,
    setback(Kind, Setback0, Ending, Setback),
    % The trace must not depend on which of the other branches have ended by now.
    ( Setback \== Setback0 -> Trace = Own ; Setback == none -> Trace is (Trace0+Own) mod 281474976710656 ; Trace = Trace0 ),
    Join = join(Kind, Count, Left, Setback, Trace),
    (   Left =:= 0 -> end_join(Key, Parent, N, Join)
    ;   put_join(Key, Parent, Join),
        (   % Whoever wins a race that is being stopped, the activities of the others have to finish.
            Kind == first, Setback \== Setback0, Setback \== failed, ( Phase == forward ; Phase == compensating ) ->
            ( Phase == forward, is_fifth -> stop_children(Key, Parent, N, beaten) ; stop_children(Key, Parent, N, lost) )
        ;   % Each compensation is to get as far as it can.
            Kind == all, Setback \== Setback0, Phase == forward -> stop_children(Key, Parent, N, sibling)
        ;   Kind == first, Setback == failed, Phase == forward -> break_cycle(Key)
        ;   true
        )
    ).

setback(all, Before, Ending, Setback) :-
    ( Before == none, Ending \= ok(_) -> Setback = Ending ; Setback = Before ).
setback(first, Before, Ending, Setback) :-
    ( Before \== none, Before \== failed -> Setback = Before ; Ending = ok(_) -> Setback = won ; Setback = Ending ).

end_join(Key, Id, N, join(Kind, _, _, Setback, Trace)) :-
    (   ( Kind == all, Setback == none -> Max = all ; Kind == first, Setback \= error(_), Max = 1 ),
        answers(Key, Id, Max, Answers), nonvar(Answers) -> Outcome = ok(Answers)
    ;   Outcome = Setback
    ),
    ( Setback == failed -> Stamp = none ; Stamp = Trace ),
    deliver(Key, Id, N, _, Outcome, Stamp).

answers(Key, Id, Max, Answers) :-
    host(workflow(values(Key, answer(Id), Max)), Pairs),
    keysort(Pairs, Sorted),
    in_places(Sorted, 1, Answers).

% The list stays open where a goal has no answer.
in_places([], _, _).
in_places([Number-Answer|Pairs], Place, [First|Answers]) :-
    Next is Place+1,
    (   Number =:= Place -> First = Answer, in_places(Pairs, Next, Answers)
    ;   in_places([Number-Answer|Pairs], Next, Answers)
    ).

% If a resume repeats the join of a compensation, the goals that have succeeded do not run again.
as_ended(Wait0, Key, Id, Phase, Outcome, Wait) :-
    (   Phase == compensating, Outcome \= ok(_), Wait0 = join(all, Module, Goals0) ->
        answers(Key, Id, all, Answers),
        marked_done(Goals0, Answers, Goals),
        Wait = join(all, Module, Goals)
    ;   Wait = Wait0
    ).

marked_done([], _, []).
marked_done([Goal|Goals], [Answer|Answers], [Marked|Others]) :-
    ( var(Answer) -> Marked = Goal ; Marked = '$done'(Answer) ),
    marked_done(Goals, Answers, Others).
