%%%% The steps of an order. explore/2 and in_order/1 take them in the same way.

sequences([], []).
sequences([Given|Others], Sequences) :-
    ( is_list(Given) -> inputs(Given, true, Inputs) ; inputs([Given], true, Inputs) ),
    ( Inputs == [] -> Sequences = Rest ; Sequences = [0-Inputs|Rest] ),
    sequences(Others, Rest).

% A caller holds for the rest of its sequence, between whose steps other callers have theirs.
inputs([], _, []).
inputs([Given|Others], Caller, Inputs) :-
    (   ( \+ callable(Given) ; Given = [_|_] ) -> throw(failed([bad_input(Given)]))
    ;   ( Given = called_by(_) ; Given = called_by(_, _) ) ->
        ( Others == [] -> throw(failed([bad_input(Given)])) ; inputs(Others, Given, Inputs) )
    ;   (   member(Given, [event(_), trigger(_), elapse(_)]) -> Input = Given
        ;   Caller \== true -> Input = (Caller, Given)
        ;   ( is_arrival(Given) ; Given = may_fail(_) ) -> Input = call(Given)
        ;   Input = Given
        ),
        copy_term(Input, AsGiven),
        Inputs = [Input-AsGiven|Rest],
        inputs(Others, Caller, Rest)
    ).

is_arrival(Step) :-
    \+ \+ member(Step, [result(_, _), result(_, _, _), due(_), timer(_), deadline(_), deliver(_), wake(_), until(_), late(_), nth(_, _)]).

% bare_step(+Step, ?Bare): Step, and Step without what says which one it is or who calls it.
bare_step(Step, Step).
bare_step(Step, Bare) :-
    member(Step, [late(Inner), nth(_, Inner), call(Inner), (called_by(_), Inner), (called_by(_, _), Inner)]),
    nonvar(Inner),
    bare_step(Inner, Bare).

% make_move(+Move, +Failures, +World0, -World, -Ending): Ending is `done`, `declined` or threw(Why).
make_move(move(Step, Action, Source, Cursor), Failures, World0, World, Ending) :-
    World0 = world(Sequences0, Items0, _, Last, Path),
    World = world(Sequences, Items, Cursor, Commit, [Written-Tag|Path]),
    Commit is Last+1,
    ( Failures == expected -> copy_term(may_fail(Step), Written) ; copy_term(Step, Written) ),
    (   Source = input(N) ->
        split_at(N, Sequences0, Before, From-[Input-AsGiven|Inputs], After),
        guarded(Input, Step, Failures, Ending),
        ( Ending == done -> count(done(AsGiven)) ; true ),
        ( Input = event(_) -> Next = From ; Next = Commit ),
        (   ( Inputs == [] ; Ending \== done, shares_variable(Input, Inputs) ) -> append(Before, After, Sequences)
        ;   append(Before, [Next-Inputs|After], Sequences)
        ),
        Tag = none, Recurred = none, Others = Items0
    ;   Source = item(Due-Number, Rule, _, Tag, _, _),
        Action = arrive(What),
        host(test_agenda(take(Number, Due)), Highest),
        ( Rule == once -> Recurred = none ; Recurred = Highest ),
        guarded('$arrive'(What), Step, Failures, Ending),
        ( append(Before, [item(_-Number, _, _, _, _, _)|After], Items0) -> append(Before, After, Others) ),
        Sequences = Sequences0
    ),
    current_items(Others, Cursor, Commit, Recurred, Items).

split_at(N, [First|Rest], Before, Nth, After) :-
    (   N =:= 1 -> Before = [], Nth = First, After = Rest
    ;   Fewer is N-1, Before = [First|More], split_at(Fewer, Rest, More, Nth, After)
    ).

shares_variable(A, B) :-
    variables(A, InA), variables(B, InB),
    member(X, InA), member(Y, InB),
    X == Y.

% A workflow that breaks an invariant compensates, so only the host knows of that.
guarded(Action, Step, Failures, Ending) :-
    host(test_violation, _),
    ( catch(synod_test:act(Action, Failures, Ending0), Ball, true) -> true ; Ending0 = declined ),
    host(test_violation, Violation),
    (   var(Ball), Violation == [] -> Ending = Ending0
    ;   Failures == expected -> Ending = declined
    ;   var(Ball) -> Ending = threw(failed([step_threw(Step, Violation)]))
    ;   Ball = failed([_|_]) -> Ending = threw(Ball)
    ;   Ending = threw(failed([step_threw(Step, Ball)]))
    ).

act(Action, Failures, Ending) :-
    (   Action = '$arrive'(What) -> ( arrival(What, Trigger) -> act(trigger(Trigger), Failures, Ending) ; Ending = done )
    ;   Action = event(Term) -> event_trigger(test, Term, Trigger), act(trigger(Trigger), Failures, Ending)
    ;   Action = trigger(Trigger) -> copy_term(Trigger, Copy), handle(Copy, Failures, Ending)
    ;   Action = elapse(Expression) -> Seconds is Expression, advance_clock(Seconds), Ending = done
    ;   test_goal(Action, Goal),
        ( catch(synod_test:client_transaction(Goal, Goal), Ball, true) -> Ending0 = done ; Ending0 = declined ),
        ( var(Ball) -> Ending = Ending0 ; Ball = refused(_) -> Ending = declined ; throw(Ball) )
    ).

% No entry has the number 0.
advance_clock(Seconds) :-
    host(test_agenda(after(Seconds)), Time),
    host(test_agenda(take(0, Time)), _).

follow_steps([], _).
follow_steps([Written|Steps], World0) :-
    ( nonvar(Written), Written = may_fail(Step) -> Failures = expected ; Step = Written, Failures = located ),
    ( callable(Step) -> true ; throw(failed([bad_input(Step)])) ),
    World0 = world(_, Items, Cursor, Commit, _),
    ( is_arrival(Step) -> Sequences = [] ; Sequences = [0-[Step-given]] ),
    max_deliveries(Most),
    follow_step(Step, Failures, Most, world(Sequences, Items, Cursor, Commit, []), World),
    follow_steps(Steps, World).

% A fix of the program may have added a broadcast, cancelled what a step delivers, or no longer have planned it.
follow_step(Step, Failures, Left, World0, World) :-
    moves(World0, any, Moves),
    (   member(Move, Moves), arg(1, Move, Step) -> follow_move(Move, Failures, World0, World)
    ;   member(Move, Moves), arg(1, Move, Other), ( Other = late(Step) ; Step = late(Other) ) ->
        follow_move(Move, Failures, World0, World)
    ;   Moves = [Move|_], Move = move(_, arrive(broadcast(Term)), _, _) ->
        ( Left > 0 -> Fewer is Left-1 ; Term = '$workflow'(_, Key, _) -> throw(failed([restless(Key)])) ; throw(failed([endless(Term)])) ),
        follow_move(Move, located, World0, World1),
        follow_step(Step, Failures, Fewer, World1, World)
    ;   say(["in_order: left out ", q(Step), ", which cannot happen at that point"]),
        World = World0
    ).

follow_move(Move, Failures, World0, World) :-
    (   Move = move(Step, arrive(activity(_, Result)), item(_, _, activity(_, Work), _, _, _), _), \+ bare_step(Step, until(_)) ->
        must_be_result(Work, Result, in_order/1)
    ;   true
    ),
    make_move(Move, Failures, World0, World, Ending),
    ( Ending = threw(Why) -> throw(Why) ; true ).
