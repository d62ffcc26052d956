%%%% The choices that a wait discards.

/* A wait keeps no choice points. So before a step commits, a *search* backtracks into them. Where one has another solution, the
stored rest gets an alternative that throws. A cut removes it as it would remove the choice, so the error comes exactly where
Prolog would have gone on with that solution.

A *scope* is what a cut or a commit applies to: the step, a clause, a condition, or the goal of catch/3. It is Depth-Handle. The
search asks each scope around the wait for another solution, the innermost first. The host undoes what the search writes, and
refuses its calls to the outside. A scope that writes, throws or takes too long counts as having a solution.

One without a solution may have one by the time that Prolog would try it. So if it has read facts, its choice is kept as
if_changed(Calls, Choice), and throws only if these calls have other answers then.

Each engine defines:

- search(-State) and set_search(+State), which backtracking does not undo. State is `no`, or at(Depth, Choice, Found);
- scope_handle(-Handle), limit_search(+Handle), and end_limit/0, which fails if the limit was passed;
- flush_search(-Is), so that the host has all that the program has printed, if it prints by itself;
- call_noting_last(+Module, +Goal, -IsLast), where IsLast is `true` if no choice point is left.
*/

max_search_inferences(200000).

% solve_step(+Answer, +Rest, -Out): Out is done(Answer), or wait(Request, Place, k(Answer, Outcome, Rest)).
solve_step(Answer, Rest, Out) :-
    set_search(no),
    findall(First, first_outcome(Answer, Rest, First), Outs),
    search(State),
    (   State = at(_, _, Found) ->
        set_search(no),
        flush_search(_),
        host_do(workflow(end_search)),
        Outs = [wait(Request, Place, k(Copy, Outcome, Whole))],
        % Version 0.4.0 would take the alternative for a call of an unknown predicate.
        ( Found \== [], is_current -> Lost = Found ; Lost = [] ),
        settled(Whole, Lost, Place, Kept),
        Out = wait(Request, Place, k(Copy, Outcome, Kept))
    ;   Outs = [Out]
    ).

first_outcome(Answer, Rest, First) :-
    scope(goal(Rest, _), 0-none, Out),
    (   Out = wait(w(Request, Outcome, Place, Depth-Handle), Whole) ->
        must_be_storable(Answer-Request),
        % A copy may lose constraints.
        ( has_constraints(Whole) -> without_bindings(Whole, Kept), must_be_storable(Kept) ; Kept = Whole ),
        ( var(Place) -> Place = none ; true ),
        First = wait(Request, Place, k(Answer, Outcome, Kept)),
        flush_search(Prints),
        host(workflow(begin_search(Prints)), _),
        set_search(at(Depth, unknown, [])),
        limit_search(Handle)
    ;   !, must_be_storable(Answer), First = done(Answer)
    ).

scope(Task, Outer, Out) :-
    Outer = Above-_,
    Depth is Above+1,
    (   catch(synod_workflow:in_scope(Task, Depth, Out0), Ball, Out0 = threw(Ball)),
        (   search(at(Depth, _, _)) -> !, end_scope(Outer, true)
        ;   Out0 = threw(Ball) -> throw(Ball)
        ;   Out = Out0
        )
    ;   search(at(Depth, _, _)), end_scope(Outer, false)
    ).

in_scope(Task, Depth, Out) :-
    scope_handle(Handle),
    solve_task(Task, Depth-Handle, Out).

% Always fails, into the choices of the scope around.
end_scope(Above-Handle, HasSolution) :-
    ( end_limit -> IsWhole = true ; IsWhole = false ),
    search(at(Depth, Choice, Found0)),
    host(workflow(searched), What),
    ( What == written -> host_do(workflow(undo_search)), fresh_tables ; true ),
    (   HasSolution-IsWhole == false-true, What = read(Calls) -> ( Calls == [] -> Found = Found0 ; Found = [Depth-if_changed(Calls, Choice)|Found0] )
    ;   Found = [Depth-Choice|Found0]
    ),
    set_search(at(Above, unknown, Found)),
    Above > 0,
    limit_search(Handle),
    fail.

% Follows what may leave a choice point, so that the error can name it.
choice(Name) :-
    ( search(no) -> ( true ; name_choice(Name), fail ) ; true ).

name_choice(Name) :-
    ( search(at(Depth, _, Found)) -> set_search(at(Depth, Name, Found)) ; true ).

% Nothing can undo a file, a process or a local clause, so the search enters no goal that may change one.
call_acting(Module, Goal, Name) :-
    ( search(no) -> true ; throw(acts) ),
    call_noting_last(Module, Goal, IsLast),
    ( IsLast == true -> true ; true ; \+ search(no), name_choice(Name), throw(acts) ).

% Fails if the choice still has no solution. A search notes the calls of that check, and so keeps the choice.
take_lost_choice(Choice, Place) :-
    ( Choice = if_changed(Calls, Name) -> true ; Name = Choice ),
    name_choice(lost(Name, Place)),
    ( var(Calls) -> true ; host(workflow(has_changed(Calls)), true) ),
    ( Place = place(Predicate, File, Line) -> Wait = wait(Predicate, File:Line) ; Wait = wait ),
    throw(error(permission_error(backtrack, Name, Wait),
                'this wait has discarded a choice with another solution: loop by forall/2 or recursion, or commit by once/1')).

is_lost_choice(Ball) :-
    nonvar(Ball), Ball = error(Formal, _), nonvar(Formal), Formal = permission_error(Action, _, _), Action == backtrack.

% settled(+Rest, +Found, +Place, -Kept): Found has Depth-Choice for the scopes with another solution, the outermost first.
settled(Rest, Found, Place, Kept) :-
    settled_scope(Rest, 1, Found, Place, Kept).

settled_scope(Rest, Depth, Found0, Place, Kept) :-
    choice_at(Depth, Found0, Found, none, Own),
    settled_within(Rest, Depth, Found, Place, Inner, Own, Choice),
    (   Choice == none -> Kept = Inner
    ;   Choice = if_changed(Calls, lost(Name, Earlier)) -> Kept = ( Inner ; '$lost'(if_changed(Calls, Name), Earlier) )
    ;   Choice = lost(Name, Earlier) -> Kept = ( Inner ; '$lost'(Name, Earlier) )
    ;   Kept = ( Inner ; '$lost'(Choice, Place) )
    ).

choice_at(Depth, Found0, Found, Choice0, Choice) :-
    ( Found0 = [Depth-Own|Found] -> either_choice(Choice0, Own, Choice) ; Found = Found0, Choice = Choice0 ).

either_choice(Outer, Inner, Choice) :-
    (   ( Outer == none ; Inner \= if_changed(_, _) ) -> Choice = Inner
    ;   Outer = if_changed(Earlier, _) -> Inner = if_changed(Later, Name), append(Earlier, Later, Calls), Choice = if_changed(Calls, Name)
    ;   Choice = Outer
    ).

% Nothing is kept of a clause that is in its last call, so a loop needs constant space. Its choice goes to the scope around.
settled_within(Rest, Depth, Found0, Place, Kept, Choice0, Choice) :-
    Below is Depth+1,
    (   Rest = '$in'(_, Goal), ( Goal = '$at'(_, _, Last) -> true ; Last = Goal ), Last = '$in'(_, _) ->
        choice_at(Below, Found0, Found, Choice0, Choice1),
        settled_within(Last, Below, Found, Place, Kept, Choice1, Choice)
    ;   ( Rest = '$in'(Env, Inner), Kept = '$in'(Env, New) ; ( Rest = ( _ -> _ ; _ ) ; Rest = catch(_, _, _) ), focus(Rest, Inner, New, Kept) ) ->
        Choice = Choice0,
        settled_scope(Inner, Below, Found0, Place, New)
    ;   focus(Rest, Inner, New, Kept) -> settled_within(Inner, Depth, Found0, Place, New, Choice0, Choice)
    ;   Kept = Rest, Choice = Choice0
    ).
