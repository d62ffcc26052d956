%%%% The branches of await_all/1 and await_first/1. Each is a fact, so a step costs the same however many there are.

fork([], _, _, Count, Count).
fork([Goal|Goals], Module, At, Before, Count) :-
    At = at(Key, Id, N, Phase),
    Number is Before+1,
    beginning(Module, Goal, Next),
    add(Key, branch(b(Id, N, Number)), branch(0, Phase, ready, none, Next)),
    fork(Goals, Module, At, Number, Count).

child(Parent, N, Count, b(Parent, N, Number)) :-
    number_in(1, Count, Number).

number_in(First, Last, Number) :-
    First =< Last,
    ( Number = First ; Next is First+1, number_in(Next, Last, Number) ).

stop_children(Key, Id, N, Cause) :-
    first(Key, join(Id), join(_, Count, _, _)),
    forall(child(Id, N, Count, Child), stop(Key, Child, Cause)).

% The join has how many children are left, and how the first one has ended that did not succeed.
child_ended(Key, Parent, N, Phase, Ending) :-
    take(Key, join(Parent), join(Kind, Count, Left0, Setback0)),
    Left is Left0-1,
    ( Setback0 == none, Ending \= ok(_) -> Setback = Ending ; Setback = Setback0 ),
    ( Left > 0 -> add(Key, join(Parent), join(Kind, Count, Left, Setback)) ; true ),
    (   % Whoever wins a race that is being stopped, the activities of the others have to finish.
        Phase == stopping, Left > 0 -> true
    ;   Kind == first, take(Key, answer(Parent), Pair) -> in_places([Pair], 1, Answers), deliver(Key, Parent, N, _, ok(Answers))
    ;   Kind == first, Ending = error(_) -> deliver(Key, Parent, N, _, Ending)
    ;   Left =:= 0, Setback == none ->
        taken_answers(Key, Parent, Pairs),
        keysort(Pairs, Sorted),
        in_places(Sorted, 1, Answers),
        deliver(Key, Parent, N, _, ok(Answers))
    ;   Left =:= 0 -> deliver(Key, Parent, N, _, Setback)
    ;   % Each compensation is to get as far as it can.
        Kind == all, Setback0 == none, Setback \== none, Phase == forward -> stop_children(Key, Parent, N, sibling)
    ;   true
    ).

taken_answers(Key, Parent, Pairs) :-
    (   take(Key, answer(Parent), Pair) -> Pairs = [Pair|Others], taken_answers(Key, Parent, Others)
    ;   Pairs = []
    ).

% The list stays open where a goal has no answer.
in_places([], _, _).
in_places([Number-Answer|Pairs], Place, [First|Answers]) :-
    Next is Place+1,
    (   Number =:= Place -> First = Answer, in_places(Pairs, Next, Answers)
    ;   in_places([Number-Answer|Pairs], Next, Answers)
    ).
